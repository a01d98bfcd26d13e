// The one function that applies an item. A mount runs it on its cache, and adds the item to its
// journal if it succeeds. The state machine runs it again on the store, with the same result.
//
// It checks the tree's rules and the locks. It checks no permissions, because the kernel does.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/services/mount/tree/item.h"
#include "src/services/mount/tree/records.h"

namespace cairn::mount {

// The records as one session has them: its cache, or the store. Apply makes all its reads before its
// first change, and copies each result before the next call.
class Records {
 public:
  // ---- Reads. Null or false: the session lacks the lock or the record. Apply then returns kLacking
  // at once. A cache notes what was asked for, fetches it, and applies the item again.

  // Needs the inode's content lock in `mode`, which is kShared or kExclusive. All locks that an item
  // uses pass through here or through GetFileLocks.
  virtual const Inode* GetInode(Ino ino, LockMode mode) = 0;
  // Follows a GetInode of the directory. No value in `entry`: the name does not exist.
  virtual bool GetEntry(Ino directory, std::string_view name, std::optional<Entry>* entry) = 0;
  // Follows a GetInode, and only if Inode::xattr_bytes is not 0.
  virtual const Xattrs* GetXattrs(Ino ino) = 0;
  // Needs the lock LockPart::kFileLocks exclusively.
  virtual const FileLocks* GetFileLocks(Ino ino) = 0;
  // The file locks of an ended session count as absent. A cache says false unless it knows better.
  virtual bool HasEnded(SessionId session) = 0;

  // ---- Changes

  // A new inode, without entries, bytes or xattrs. The session now has its lock: see kBirthGrant.
  virtual void AddInode(Ino ino, Inode inode) = 0;
  // With no links it stays until nobody has a lock or a pin on it.
  virtual void PutInode(Ino ino, Inode inode) = 0;
  // No value removes the name.
  virtual void PutEntry(Ino directory, std::string_view name, std::optional<Entry> entry) = 0;
  virtual void PutXattrs(Ino ino, Xattrs xattrs) = 0;
  virtual void PutFileLocks(Ino ino, FileLocks locks) = 0;
  // The range gets the bytes of the item, which is a Write.
  virtual void WriteBytes(Ino ino, uint64_t offset, uint32_t length) = 0;
  // The range becomes a hole, by a punch or a truncation. It is not empty, and lies within the old
  // size. So a file never has bytes beyond its size.
  virtual void EraseBytes(Ino ino, uint64_t offset, uint64_t length) = 0;

 protected:
  ~Records() = default;
};

inline constexpr int kLacking = -1;

// Returns 0, kLacking, or the errno for the caller. Only with 0 has anything changed.
//
// Each item needs the exclusive locks of the directories and inodes that it changes. That includes
// the inode whose name is added, moved or removed. A directory that gets another parent also needs
// shared locks on that parent's ancestors, which excludes cycles.
//
// EAGAIN: a file lock conflicts, and FindConflict says which.
int Apply(const Item& item, SessionId session, Records& records);

// The first of `locks` that keeps `wanted` from being set, or null. For F_GETLK too.
const FileLock* FindConflict(const FileLocks& locks, const FileLock& wanted);

}  // namespace cairn::mount
