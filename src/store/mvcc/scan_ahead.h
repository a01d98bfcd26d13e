// ScanAhead: reads the files for a RangeScan on a worker, where the loop would have to wait for the
// disk. The scan merges the keys and values that the worker has copied with the windows. So it gets
// on even if no cache keeps what was read.
//
// On the store's thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/store/mvcc/key_block.h"
#include "src/store/mvcc/memory/lookahead.h"

namespace cairn::mvcc {

// The threads for the scans of one store, which ends them before the files.
class ScanWorkers {
 public:
  explicit ScanWorkers(env::Executor& executor) : executor_(executor) {}
  // As env::Worker::Run, on the thread with the fewest jobs.
  void Run(env::Task work, env::Task done);

 private:
  struct Thread {
    size_t jobs = 0;
    std::unique_ptr<env::Worker> worker;  // made for its first job
  };

  env::Executor& executor_;
  std::array<Thread, Lookahead::kThreads> threads_;
};

// For one spec. Destroying it ends the reading.
class ScanAhead {
 public:
  // The references outlive it. `revision` is pinned, or INT64_MAX for the newest one at each Take.
  ScanAhead(ScanWorkers& workers, const ReadView& view, int64_t revision)
      : workers_(workers), view_(view), revision_(revision) {}

  // Begins to read the first keys of [from, to), with as much of each as `spec` shows. Its own keys
  // are ignored, and its limit is what the scan has yet to visit.
  void Read(const RangeSpec& spec, WalkOver over, std::string_view from, std::string_view to);
  bool reading() const { return reading_; }
  // `done` runs when the reading has ended, and may destroy this object.
  void Await(env::Task done) { done_ = std::move(done); }
  // The error of the last reading.
  const Status& status() const { return status_; }
  // The files' keys from `from` on. Null: they have not been read, or a flush has outdated them.
  std::unique_ptr<FileKeys> Take(std::string_view from) const;

 private:
  // A block is valid while this stays the same. A finished flush takes versions out of memory that
  // the block may lack. One that has begun may bring the family `latest` past the scan's revision.
  using FilesState = std::pair<int64_t, bool>;
  FilesState StateOfFiles() const;

  ScanWorkers& workers_;
  const ReadView& view_;
  const int64_t revision_;
  size_t most_keys_ = 0;  // of the last block
  bool reading_ = false;
  env::Task done_;
  Status status_;
  std::shared_ptr<const KeyBlock> block_;
  FilesState state_;  // when its reading began
  Lifetime lifetime_;
};

}  // namespace cairn::mvcc
