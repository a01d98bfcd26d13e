// LatestAhead: reads the family `latest` on a thread of its own, ahead of a long deletion.
// Everybody waits for such an entry, and half of its time would go to the files.
//
// It never makes the loop wait. The loop itself reads what is not there in time. So it only changes
// how long a deletion takes, never its result. What it has read is valid for the files revision at
// which it began, because reads look in memory for everything above that.
//
// On the store's thread, which ends it before the files.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "src/env/executor.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/key_block.h"

namespace cairn::mvcc {

class LatestAhead {
 public:
  LatestAhead(env::Executor& executor, SortedFiles& files) : executor_(executor), files_(files) {}
  LatestAhead(const LatestAhead&) = delete;
  LatestAhead& operator=(const LatestAhead&) = delete;
  ~LatestAhead() { Stop(); }

  // The keys of [from, to) will be asked for soon, in order. An empty `to` means no end. Does
  // nothing if the keys up to `to` are being read already.
  void Start(std::string_view from, std::string_view to, int64_t files_revision);
  // The entries from `from` on, or null if they are not there yet. They may end early, see
  // FileKeys::paused.
  std::unique_ptr<FileKeys> Take(std::string_view from, int64_t files_revision);
  // Nothing more will be asked for.
  void Stop();

 private:
  struct Block : KeyBlock {
    bool complete = false;  // false: there is nothing more to read, or it could not be read
  };
  // How far the thread is. A finished job may outlive the files, so it keeps no cursor.
  struct Reading {
    std::string next, to;
    bool ended = false;
    std::atomic<bool> stop = false;  // set by the loop
  };
  static void ReadBlock(SortedFiles& files, Reading& reading, Block& block);
  void ReadNext();

  env::Executor& executor_;
  SortedFiles& files_;
  std::shared_ptr<Reading> reading_;  // null: none
  int64_t files_revision_ = 0;        // when it began
  std::deque<std::shared_ptr<const Block>> blocks_;
  std::unique_ptr<env::Worker> worker_;  // destroyed first: its work uses the files
};

}  // namespace cairn::mvcc
