#include "src/services/mount/tree/apply.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::mount {
namespace {

constexpr uint32_t kSetGroupId = 02000;
// Only a damaged tree has a cycle, but that must not hang a member.
constexpr int kMaxTreeDepth = 1 << 16;

bool IsKnownType(FileType type) {
  return type == FileType::kRegular || type == FileType::kDirectory || type == FileType::kSymlink ||
         type == FileType::kFifo || type == FileType::kSocket || type == FileType::kCharDevice ||
         type == FileType::kBlockDevice;
}

int CheckRegular(const Inode& inode) {
  if (inode.type() == FileType::kRegular) return 0;
  return inode.is_directory() ? EISDIR : EINVAL;
}

size_t SizeOfXattrs(const Xattrs& xattrs) {
  size_t bytes = 0;
  for (const auto& [name, value] : xattrs) bytes += name.size() + value.size();
  return bytes;
}

bool HaveSameHolder(const FileLock& a, const FileLock& b) {
  return a.session == b.session && a.owner == b.owner && a.flock == b.flock;
}

// Removes the range of `lock` from its holder's locks. Unless it unlocks, it then takes that range,
// and joins its neighbours of the same type.
FileLocks WithFileLock(const FileLocks& before, FileLock lock, bool unlock) {
  const uint64_t first = lock.first, last = lock.last;
  FileLocks after;
  for (const FileLock& old : before) {
    if (!HaveSameHolder(old, lock) || old.last + 1 < first || last + 1 < old.first) {
      after.push_back(old);
    } else if (!unlock && old.exclusive == lock.exclusive) {
      lock.first = std::min(lock.first, old.first);
      lock.last = std::max(lock.last, old.last);
    } else {
      if (old.first < first) after.emplace_back(old).last = first - 1;
      if (old.last > last) after.emplace_back(old).first = last + 1;
    }
  }
  if (!unlock) after.push_back(lock);
  return after;
}

// Its functions return as Apply does.
class ItemApplier {
 public:
  ItemApplier(Timestamp time, SessionId session, Records& records)
      : time_(time), session_(session), records_(records) {}

  int operator()(const item::Make& make);
  int operator()(const item::Link& link, bool first = false);
  int operator()(const item::FirstLink& link) { return (*this)(link, true); }
  int operator()(const item::Unlink& unlink);
  int operator()(const item::Rename& rename);
  int operator()(const item::Write& write);
  int operator()(const item::Punch& punch);
  int operator()(const item::SetAttributes& set);
  int operator()(const item::SetXattr& set);
  int operator()(const item::SetFileLock& set);

 private:
  // A name in a directory, as it is before the item.
  struct Place {
    Inode directory;
    std::optional<Entry> entry;
  };

  int Take(Ino ino, Inode* inode);
  int Find(Ino parent, std::string_view name, Place* place);
  void AddInode(const item::Make& make, const Inode& directory);
  int CheckOutside(Ino directory, Ino moved, Ino moved_from, Ino subtree);
  int CheckRename(const item::Rename& rename, const Place& from, const Place& to,
                  const Inode& replaced);
  void SaveChanged(Ino ino, Inode inode) {
    inode.ctime = time_;
    records_.PutInode(ino, std::move(inode));
  }
  void SaveModified(Ino ino, Inode inode) {
    inode.mtime = time_;
    SaveChanged(ino, std::move(inode));
  }
  // The directory gains or loses a name for an inode of this type.
  static void Enter(Inode& directory, FileType type) {
    ++directory.size;
    if (type == FileType::kDirectory) ++directory.links;
  }
  static void Leave(Inode& directory, FileType type) {
    --directory.size;
    if (type == FileType::kDirectory) --directory.links;
  }
  static void DropName(Inode& inode) { inode.links = inode.is_directory() ? 0 : inode.links - 1; }
  // For a call that expects a directory, or anything else.
  static int CheckRemovable(const Inode& inode, bool directory) {
    if (inode.is_directory() != directory) return directory ? ENOTDIR : EISDIR;
    return directory && inode.size > 0 ? ENOTEMPTY : 0;
  }

  const Timestamp time_;
  const SessionId session_;
  Records& records_;
};

int ItemApplier::Take(Ino ino, Inode* inode) {
  const Inode* found = records_.GetInode(ino, LockMode::kExclusive);
  if (found == nullptr) return kLacking;
  *inode = *found;
  return 0;
}

int ItemApplier::Find(Ino parent, std::string_view name, Place* place) {
  if (!IsValidName(name)) return name.size() > kMaxNameBytes ? ENAMETOOLONG : EINVAL;
  if (const int error = Take(parent, &place->directory)) return error;
  if (!place->directory.is_directory()) return ENOTDIR;
  if (place->directory.links == 0) return ENOENT;
  if (place->directory.size == 0) return 0;
  return records_.GetEntry(parent, name, &place->entry) ? 0 : kLacking;
}

int ItemApplier::operator()(const item::Make& make) {
  const FileType type = TypeOf(make.mode);
  if (!IsKnownType(type) || CreatorOf(make.ino) != session_) return EINVAL;
  if (make.target.size() > kMaxTargetBytes) return ENAMETOOLONG;
  if (make.target.empty() == (type == FileType::kSymlink)) return EINVAL;
  if (SizeOfXattrs(make.xattrs) > kMaxXattrBytes || make.xattrs.contains("")) return EINVAL;
  if (make.nameless) {
    const Inode* directory = records_.GetInode(make.parent, LockMode::kShared);
    if (directory == nullptr) return kLacking;
    if (!directory->is_directory() || type != FileType::kRegular) return EINVAL;
    AddInode(make, *directory);
    return 0;
  }
  Place place;
  if (const int error = Find(make.parent, make.name, &place)) return error;
  if (place.entry) return EEXIST;

  AddInode(make, place.directory);
  records_.PutEntry(make.parent, make.name, Entry{make.ino, type});
  Enter(place.directory, type);
  SaveModified(make.parent, std::move(place.directory));
  return 0;
}

void ItemApplier::AddInode(const item::Make& make, const Inode& directory) {
  Inode inode{.mode = ModeOf(TypeOf(make.mode), make.mode),
              .uid = make.uid,
              .gid = make.gid,
              .links = make.nameless ? 0U : 1U,
              .device = make.device,
              .xattr_bytes = static_cast<uint32_t>(SizeOfXattrs(make.xattrs)),
              .size = make.target.size(),
              .atime = time_,
              .mtime = time_,
              .ctime = time_,
              .target = make.target,
              .subtree = directory.subtree};
  if ((directory.mode & kSetGroupId) != 0) inode.gid = directory.gid;
  if (inode.is_directory()) {
    inode.mode |= directory.mode & kSetGroupId;
    inode.links = 2;
    inode.parent = make.parent;
  }
  records_.AddInode(make.ino, std::move(inode));
  if (!make.xattrs.empty()) records_.PutXattrs(make.ino, make.xattrs);
}

int ItemApplier::operator()(const item::Link& link, bool first) {
  Place place;
  Inode inode;
  if (const int error = Find(link.parent, link.name, &place)) return error;
  if (place.entry) return EEXIST;
  if (const int error = Take(link.ino, &inode)) return error;
  if (inode.is_directory()) return EPERM;
  if (inode.links == 0 && !first) return ENOENT;
  if (inode.subtree != place.directory.subtree) return EXDEV;
  if (inode.links >= kMaxLinks) return EMLINK;

  records_.PutEntry(link.parent, link.name, Entry{link.ino, inode.type()});
  Enter(place.directory, inode.type());
  SaveModified(link.parent, std::move(place.directory));
  ++inode.links;
  SaveChanged(link.ino, std::move(inode));
  return 0;
}

int ItemApplier::operator()(const item::Unlink& unlink) {
  Place place;
  Inode inode;
  if (const int error = Find(unlink.parent, unlink.name, &place)) return error;
  if (!place.entry) return ENOENT;
  if (const int error = Take(place.entry->ino, &inode)) return error;
  if (const int error = CheckRemovable(inode, unlink.directory)) return error;

  records_.PutEntry(unlink.parent, unlink.name, std::nullopt);
  Leave(place.directory, inode.type());
  SaveModified(unlink.parent, std::move(place.directory));
  DropName(inode);
  SaveChanged(place.entry->ino, std::move(inode));
  return 0;
}

// EINVAL: `directory` is `moved`, or lies below it. A rename within `subtree` moves nothing above that.
int ItemApplier::CheckOutside(Ino directory, Ino moved, Ino moved_from, Ino subtree) {
  for (int depth = 0; directory != kRootIno && directory != moved_from; ++depth) {
    if (directory == moved) return EINVAL;
    if (MUTATION("mount-ancestors-unlocked")) break;
    if (depth == kMaxTreeDepth) return ELOOP;
    const Inode* inode = records_.GetInode(directory, LockMode::kShared);
    if (inode == nullptr) return kLacking;
    if (directory == subtree) break;
    directory = inode->parent;
  }
  return 0;
}

int ItemApplier::CheckRename(const item::Rename& rename, const Place& from, const Place& to,
                             const Inode& replaced) {
  const bool moves_directory = from.entry->type == FileType::kDirectory;
  const Ino subtree = from.directory.subtree;
  if (moves_directory) {
    const int error = CheckOutside(rename.to_parent, from.entry->ino, rename.from_parent, subtree);
    if (error != 0) return error;
  }
  if (!to.entry) return 0;
  if (rename.how != item::Rename::How::kExchange) return CheckRemovable(replaced, moves_directory);
  if (!replaced.is_directory()) return 0;
  return CheckOutside(rename.from_parent, to.entry->ino, rename.to_parent, subtree);
}

int ItemApplier::operator()(const item::Rename& rename) {
  using How = item::Rename::How;
  if (rename.how > How::kExchange) return EINVAL;
  const bool exchange = rename.how == How::kExchange;
  if (rename.extended() && (exchange || CreatorOf(rename.whiteout) != session_)) return EINVAL;
  Place from, to;
  Inode moved, replaced;
  if (const int error = Find(rename.from_parent, rename.from_name, &from)) return error;
  if (const int error = Find(rename.to_parent, rename.to_name, &to)) return error;
  if (!from.entry || (exchange && !to.entry)) return ENOENT;
  if (to.entry && rename.how == How::kNoReplace) return EEXIST;
  if (to.entry == from.entry) return 0;
  if (from.directory.subtree != to.directory.subtree) return EXDEV;
  if (const int error = Take(from.entry->ino, &moved)) return error;
  if (const int error = to.entry ? Take(to.entry->ino, &replaced) : 0) return error;
  if (moved.subtree == from.entry->ino || (to.entry && replaced.subtree == to.entry->ino))
    return EBUSY;
  if (const int error = CheckRename(rename, from, to, replaced)) return error;

  const bool one_directory = rename.from_parent == rename.to_parent;
  Inode& to_directory = one_directory ? from.directory : to.directory;
  std::optional<Entry> left = exchange ? to.entry : std::nullopt;
  if (rename.extended()) {
    left = {rename.whiteout, FileType::kCharDevice};
    AddInode(
        {.ino = left->ino, .mode = ModeOf(left->type, 0), .uid = rename.uid, .gid = rename.gid},
        from.directory);
    Enter(from.directory, left->type);
  }
  records_.PutEntry(rename.from_parent, rename.from_name, left);
  records_.PutEntry(rename.to_parent, rename.to_name, from.entry);
  Leave(from.directory, moved.type());
  Enter(to_directory, moved.type());
  if (moved.is_directory()) moved.parent = rename.to_parent;
  SaveChanged(from.entry->ino, std::move(moved));
  if (to.entry) {
    Leave(to_directory, replaced.type());
    exchange ? Enter(from.directory, replaced.type()) : DropName(replaced);
    if (exchange && replaced.is_directory()) replaced.parent = rename.from_parent;
    SaveChanged(to.entry->ino, std::move(replaced));
  }
  SaveModified(rename.from_parent, std::move(from.directory));
  if (!one_directory) SaveModified(rename.to_parent, std::move(to.directory));
  return 0;
}

int ItemApplier::operator()(const item::Write& write) {
  if (write.length == 0 || write.length > kMaxWriteBytes) return EINVAL;
  if (write.offset > kMaxFileBytes - write.length) return EFBIG;
  Inode inode;
  if (const int error = Take(write.ino, &inode)) return error;
  if (const int error = CheckRegular(inode)) return error;

  records_.WriteBytes(write.ino, write.offset, write.length);
  inode.size = std::max(inode.size, write.offset + write.length);
  inode.stored = std::min(inode.size, inode.stored + write.length);
  SaveModified(write.ino, std::move(inode));
  return 0;
}

int ItemApplier::operator()(const item::Punch& punch) {
  if (punch.length == 0) return EINVAL;
  Inode inode;
  if (const int error = Take(punch.ino, &inode)) return error;
  if (const int error = CheckRegular(inode)) return error;

  if (punch.offset < inode.size) {
    const uint64_t length = std::min(punch.length, inode.size - punch.offset);
    records_.EraseBytes(punch.ino, punch.offset, length);
    inode.stored = std::min(inode.stored, inode.size - length);
  }
  SaveModified(punch.ino, std::move(inode));
  return 0;
}

int ItemApplier::operator()(const item::SetAttributes& set) {
  if (set.size.value_or(0) > kMaxFileBytes) return EFBIG;
  Inode inode;
  if (const int error = Take(set.ino, &inode)) return error;
  if (const int error = set.size ? CheckRegular(inode) : 0) return error;

  if (set.size) {
    if (*set.size < inode.size) records_.EraseBytes(set.ino, *set.size, inode.size - *set.size);
    inode.size = *set.size;
    inode.stored = std::min(inode.stored, inode.size);
    inode.mtime = time_;
  }
  inode.mode = ModeOf(inode.type(), set.mode.value_or(inode.mode));
  inode.uid = set.uid.value_or(inode.uid);
  inode.gid = set.gid.value_or(inode.gid);
  inode.atime = set.atime.value_or(inode.atime);
  inode.mtime = set.mtime.value_or(inode.mtime);
  SaveChanged(set.ino, std::move(inode));
  return 0;
}

int ItemApplier::operator()(const item::SetXattr& set) {
  using How = item::SetXattr::How;
  if (set.how > How::kRemove || set.name.find('\0') != std::string::npos) return EINVAL;
  if (set.name.empty() || set.name.size() > kMaxNameBytes) return ERANGE;
  Inode inode;
  if (const int error = Take(set.ino, &inode)) return error;
  Xattrs xattrs;
  if (inode.xattr_bytes > 0) {
    const Xattrs* found = records_.GetXattrs(set.ino);
    if (found == nullptr) return kLacking;
    xattrs = *found;
  }
  const bool existed = xattrs.erase(set.name) > 0;
  if (existed && set.how == How::kCreate) return EEXIST;
  if (!existed && (set.how == How::kReplace || set.how == How::kRemove)) return ENODATA;
  if (set.how != How::kRemove) xattrs.emplace(set.name, set.value);
  const size_t bytes = SizeOfXattrs(xattrs);
  if (bytes > kMaxXattrBytes) return ENOSPC;

  records_.PutXattrs(set.ino, std::move(xattrs));
  inode.xattr_bytes = static_cast<uint32_t>(bytes);
  if (set.mode) inode.mode = ModeOf(inode.type(), *set.mode);
  SaveChanged(set.ino, std::move(inode));
  return 0;
}

int ItemApplier::operator()(const item::SetFileLock& set) {
  const FileLock& lock = set.lock;
  if (lock.session != session_ || lock.first > lock.last || lock.last > kMaxFileBytes)
    return EINVAL;
  const FileLocks* found = records_.GetFileLocks(set.ino);
  if (found == nullptr) return kLacking;
  FileLocks locks = *found;
  std::erase_if(locks, [this](const FileLock& held) { return records_.HasEnded(held.session); });
  if (!set.unlock && FindConflict(locks, lock) != nullptr) return EAGAIN;
  FileLocks after = WithFileLock(locks, lock, set.unlock);
  if (after.size() > kMaxFileLocks) return ENOLCK;
  records_.PutFileLocks(set.ino, std::move(after));
  return 0;
}

}  // namespace

int Apply(const Item& item, SessionId session, Records& records) {
  return std::visit(ItemApplier(item.time, session, records), item.change);
}

const FileLock* FindConflict(const FileLocks& locks, const FileLock& wanted) {
  const auto found = std::ranges::find_if(locks, [&](const FileLock& held) {
    return held.flock == wanted.flock && !HaveSameHolder(held, wanted) &&
           (held.exclusive || wanted.exclusive) && held.first <= wanted.last &&
           wanted.first <= held.last;
  });
  return found != locks.end() ? &*found : nullptr;
}

}  // namespace cairn::mount
