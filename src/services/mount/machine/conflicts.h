// Which changes of two mounts conflict. It matters only when a mount returns with a journal, and
// another has used its locks meanwhile. Each item changes some *aspects* of the records under a lock.
#pragma once

#include <cstdint>

#include "src/services/mount/machine/stored.h"
#include "src/services/mount/tree/item.h"

namespace cairn::mount {

// A set of these bits. Records store their positions.
using Aspects = uint32_t;

namespace aspect {
inline constexpr Aspects kAnything = 1 << 0;  // it only makes a cache stale
inline constexpr Aspects kBytes = 1 << 1;     // also the size, and the removal of the last name
inline constexpr Aspects kAccess = 1 << 2;    // the mode, the owner and xattrs
inline constexpr Aspects kNames = 1 << 3;     // those that lead to the inode
inline constexpr Aspects kGroup = 1 << 4;     // that a setgid directory passes on
inline constexpr Aspects kSharedLock = 1 << 5;
inline constexpr Aspects kExclusiveLock = 1 << 6;
}  // namespace aspect

struct Footprint {
  Aspects changes = 0;
  Aspects conflicts = 0;  // the item must not follow another mount's unseen change of these
};

// On an inode that Apply has asked for, as it is before the item. `replaced`: a Rename's new name
// leads to it. A directory's entries are no aspect, because each item checks its own names.
Footprint FootprintOf(const Item& item, Ino ino, const Inode& inode, bool replaced);
Footprint FootprintOf(const item::SetFileLock& set);

// Call it after LockState::changes has counted the item.
void NoteAspects(LockState& lock, Aspects changed);
Aspects AspectsSince(const LockState& lock, uint64_t changes);

}  // namespace cairn::mount
