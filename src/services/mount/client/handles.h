// Handles: the open files and directories.
#pragma once

#include <absl/container/node_hash_map.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "src/services/mount/client/journal.h"

namespace cairn::mount {

struct Handle {
  Ino ino{};
  uint64_t last_item = 0;  // of the changes through it
  bool direct_io = false;
  bool lost_file_lock = false;

  // A directory's last reply: the names that its offsets stand for, from `first_offset` on.
  uint64_t first_offset = 0;
  std::vector<std::string> names{};
};

class Handles {
 public:
  explicit Handles(const Journal& journal) : journal_(journal) {}

  HandleId Add(Ino ino) {
    handles_[HandleId(++last_)].ino = ino;
    return HandleId(last_);
  }
  void Remove(HandleId id) {
    if (handles_.at(id).lost_file_lock) --lost_file_locks_;
    handles_.erase(id);
  }
  Handle* Find(HandleId id) {
    const auto it = handles_.find(id);
    return it == handles_.end() ? nullptr : &it->second;
  }
  // Null also if the handle has lost a write or a file lock. Its calls then get EIO.
  Handle* FindSound(HandleId id) {
    Handle* handle = Find(id);
    const bool sound =
        handle != nullptr && !handle->lost_file_lock && !journal_.WasLost(handle->last_item);
    return sound ? handle : nullptr;
  }

  void OnFileLockLost(HandleId id) {
    Handle* handle = Find(id);
    if (handle != nullptr && !std::exchange(handle->lost_file_lock, true)) ++lost_file_locks_;
  }
  bool HasLostFileLock() const { return lost_file_locks_ > 0; }

 private:
  const Journal& journal_;
  absl::node_hash_map<HandleId, Handle> handles_;
  uint64_t last_ = 0;
  size_t lost_file_locks_ = 0;  // handles
};

}  // namespace cairn::mount
