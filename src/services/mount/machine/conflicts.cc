#include "src/services/mount/machine/conflicts.h"

#include <cstddef>
#include <optional>
#include <variant>

namespace cairn::mount {
namespace {

constexpr uint32_t kSetUidBit = 04000, kSetGidBit = 02000;

struct FootprintFinder {
  static Footprint Changing(Aspects aspects) { return {aspects, aspects}; }
  Footprint Removing() const {
    return Changing(aspect::kNames | (inode.links == 1 ? aspect::kBytes : 0));
  }
  Footprint SettingAccess(uint32_t mode, uint32_t gid) const {
    // A late write must not get into a program that has become setuid.
    if (!inode.is_directory())
      return Changing(aspect::kAccess |
                      ((mode & (kSetUidBit | kSetGidBit)) != 0 ? aspect::kBytes : 0));
    const bool passed = (inode.mode & kSetGidBit) != 0, passes = (mode & kSetGidBit) != 0;
    const bool same = passed == passes && (!passes || gid == inode.gid);
    return Changing(aspect::kAccess | (same ? 0 : aspect::kGroup));
  }

  Footprint operator()(const item::Make&) const { return {.conflicts = aspect::kGroup}; }
  Footprint operator()(const item::Link& link) const {
    return ino == link.parent ? Footprint() : Changing(aspect::kNames);
  }
  Footprint operator()(const item::Unlink& unlink) const {
    return ino == unlink.parent ? Footprint() : Removing();
  }
  Footprint operator()(const item::Rename& rename) const {
    if (ino == rename.from_parent && rename.whiteout != Ino()) return {.conflicts = aspect::kGroup};
    if (ino == rename.from_parent || ino == rename.to_parent) return {};
    return replaced && rename.how != item::Rename::How::kExchange ? Removing()
                                                                  : Changing(aspect::kNames);
  }
  Footprint operator()(const item::Write&) const { return Changing(aspect::kBytes); }
  Footprint operator()(const item::Punch&) const { return Changing(aspect::kBytes); }
  // Times conflict with nothing, and nor does a value that the inode has already. So two mounts may
  // both touch or truncate an empty lock file.
  Footprint operator()(const item::SetAttributes& set) const {
    const uint32_t mode = ModeOf(inode.type(), set.mode.value_or(inode.mode));
    const uint32_t gid = set.gid.value_or(inode.gid);
    const bool same =
        mode == inode.mode && gid == inode.gid && set.uid.value_or(inode.uid) == inode.uid;
    return Changing((same ? 0 : SettingAccess(mode, gid).changes) |
                    (set.size.value_or(inode.size) != inode.size ? aspect::kBytes : 0));
  }
  Footprint operator()(const item::SetXattr& set) const {
    return Changing(SettingAccess(set.mode.value_or(inode.mode), inode.gid).changes |
                    (set.name == "security.capability" ? aspect::kBytes : 0));
  }
  Footprint operator()(const item::SetFileLock&) const { return {}; }

  Ino ino;
  const Inode& inode;
  bool replaced;
};

}  // namespace

Footprint FootprintOf(const Item& item, Ino ino, const Inode& inode, bool replaced) {
  return std::visit(FootprintFinder{ino, inode, replaced}, item.change);
}

Footprint FootprintOf(const item::SetFileLock& set) {
  if (set.unlock) return {};
  if (!set.lock.exclusive) return {aspect::kSharedLock, aspect::kExclusiveLock};
  return {aspect::kExclusiveLock, aspect::kSharedLock | aspect::kExclusiveLock};
}

void NoteAspects(LockState& lock, Aspects changed) {
  for (size_t bit = 0; changed != 0; ++bit, changed >>= 1) {
    if (lock.last_changes.size() == bit) lock.last_changes.push_back(0);
    if ((changed & 1) != 0) lock.last_changes[bit] = lock.changes;
  }
}

Aspects AspectsSince(const LockState& lock, uint64_t changes) {
  Aspects changed = lock.changes != changes ? aspect::kAnything : 0, bit = 1;
  for (const uint64_t last : lock.last_changes) {
    if (last > changes) changed |= bit;
    bit <<= 1;
  }
  return changed;
}

}  // namespace cairn::mount
