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
#include <vector>

#include "src/env/executor.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/key_walk.h"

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
  // The entries of the keys in [from, to). An empty `to` means no end.
  struct Block {
    struct Entry {
      size_t key_end;  // in `keys`, where the next one begins
      LatestMeta latest;
    };
    std::string_view key(size_t i) const {
      const size_t begin = i == 0 ? 0 : entries[i - 1].key_end;
      return std::string_view(keys).substr(begin, entries[i].key_end - begin);
    }
    bool EndsBy(std::string_view key) const { return !to.empty() && to <= key; }
    std::string from, to;
    bool complete = false;  // false: there is nothing more to read, or it could not be read
    std::string keys;
    std::vector<Entry> entries;
  };
  class Keys;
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
