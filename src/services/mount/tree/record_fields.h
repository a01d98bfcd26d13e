// The fields of records and items, in the order of their encoding. Other formats embed them.
#pragma once

#include "src/base/fields.h"
#include "src/services/mount/tree/item.h"
#include "src/services/mount/tree/records.h"

namespace cairn::mount {

// Fields of format 5 in the middle of a list. If they are `used`, they follow `number`, which then
// has the bit 32.
template <class T>
void ExtendedBy(auto& io, T& number, bool used, auto&... fields) {
  constexpr uint64_t kMore = uint64_t{1} << 32;
  uint64_t word = static_cast<uint64_t>(number) | (used ? kMore : 0);
  io(word);
  if constexpr (!std::is_const_v<T>) {
    io.Check((word & ~kMore) >> (8 * sizeof(T)) == 0);
    number = static_cast<T>(word & ~kMore);
    ((fields = {}), ...);
  }
  if ((word & kMore) != 0) io(fields...);
}

void Fields(auto& io, Is<Inode> auto& v) {
  ExtendedBy(io, v.mode, v.subtree != Ino(), v.subtree);
  io(v.uid, v.gid, v.links, v.device, v.xattr_bytes, v.size, v.stored, codec::Fixed(v.atime),
     codec::Fixed(v.mtime), codec::Fixed(v.ctime), v.parent, v.target);
}
void Fields(auto& io, Is<Entry> auto& v) { io(v.ino, v.type); }
void Fields(auto& io, Is<FileLock> auto& v) {
  io(v.session, v.owner, v.pid, v.flock, v.exclusive, v.first, v.last);
}
void Fields(auto& io, Is<LockId> auto& v) { io(v.ino, v.part); }
void Fields(auto& io, Is<Item> auto& v) { io(codec::Fixed(v.time), v.change); }

namespace item {

void Fields(auto& io, Is<Make> auto& v) {
  io(v.parent, v.name, v.ino);
  ExtendedBy(io, v.mode, v.extended(), v.xattrs, v.nameless);
  io(v.uid, v.gid, v.device, v.target);
}
void Fields(auto& io, Is<Link> auto& v) { io(v.parent, v.name, v.ino); }
void Fields(auto& io, Is<FirstLink> auto& v) { io(v.parent, v.name, v.ino); }
void Fields(auto& io, Is<Unlink> auto& v) { io(v.parent, v.name, v.directory); }
void Fields(auto& io, Is<RemoveSubtree> auto& v) { io(v.parent, v.name, v.directory); }
void Fields(auto& io, Is<Rename> auto& v) {
  io(v.from_parent, v.from_name, v.to_parent, v.to_name);
  ExtendedBy(io, v.how, v.extended(), v.whiteout, v.uid, v.gid);
}
void Fields(auto& io, Is<Write> auto& v) { io(v.ino, v.offset, v.length); }
void Fields(auto& io, Is<Punch> auto& v) { io(v.ino, v.offset, v.length); }
void Fields(auto& io, Is<SetAttributes> auto& v) {
  io(v.ino, v.mode, v.uid, v.gid, v.size, codec::Fixed(v.atime), codec::Fixed(v.mtime));
}
void Fields(auto& io, Is<SetXattr> auto& v) {
  io(v.ino, v.name, v.value);
  ExtendedBy(io, v.how, v.extended(), v.mode);
}
void Fields(auto& io, Is<SetFileLock> auto& v) { io(v.ino, v.lock, v.unlock); }

}  // namespace item
}  // namespace cairn::mount
