// Handles: the open files and directories, and the losses that they have yet to report.
#pragma once

#include <absl/container/flat_hash_set.h>
#include <absl/container/node_hash_map.h>

#include <cstdint>
#include <set>
#include <utility>

#include "src/base/mutation.h"
#include "src/services/mount/client/journal.h"
#include "src/services/mount/client/offsets.h"

namespace cairn::mount {

struct Handle {
  Ino ino{};
  uint64_t last_item = 0;  // of the changes through it
  bool writable = false;
  bool direct_io = false;
  bool lost_file_lock = false;
  bool saw_loss = false;         // of any change, while it was open
  bool shows_snapshots = false;  // see ClientParts::seeking_snapshots
  Stems
      stems{};  // of a directory's last reply, in case other listings push them out of RecentStems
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
  std::set<Ino> OpenInodes() const {
    std::set<Ino> inodes;
    for (const auto& [id, handle] : handles_) inodes.insert(handle.ino);
    return inodes;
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

  // Changes are lost. One program's `fsync` must not hide that from another. So it fails once for each
  // open handle, once for each of `inodes`, and once for whoever asks first.
  void OnLoss(const std::set<Ino>& inodes) {
    for (auto& [id, handle] : handles_) handle.saw_loss = true;
    lost_inodes_.insert(inodes.begin(), inodes.end());
    loss_unreported_ = loss_before_close_ = true;
  }
  // Whether the inode has lost a change since this was last asked.
  bool TakeLoss(Ino ino) { return lost_inodes_.erase(ino) > 0; }
  // Whether this `fsync` fails.
  bool TakeLoss(Handle& handle) {
    loss_before_close_ = false;
    const bool first = std::exchange(loss_unreported_, false);
    const bool seen = std::exchange(handle.saw_loss, false);
    return TakeLoss(handle.ino) || ((first || seen) && !MUTATION("mount-loss-only-of-own-file"));
  }
  // Whether this `close` of a changed file fails. Many callers ignore the result, as a shell does after
  // `dup2`. So the handle's next `close` fails too, and `fsync` still has all its losses to report.
  bool FailsClose(Handle& handle) {
    if (std::exchange(loss_before_close_, false)) handle.saw_loss = true;
    return handle.saw_loss;
  }
  // Whether no `fsync` has failed since the last loss.
  bool HasUnreportedLoss() const { return loss_unreported_; }

 private:
  const Journal& journal_;
  absl::node_hash_map<HandleId, Handle> handles_;
  uint64_t last_ = 0;
  size_t lost_file_locks_ = 0;  // handles
  absl::flat_hash_set<Ino> lost_inodes_;
  bool loss_unreported_ = false;
  bool loss_before_close_ = false;  // no `close` has reported it either
};

}  // namespace cairn::mount
