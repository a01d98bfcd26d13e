// The fields of records and items, in the order of their encoding. Other formats embed them.
#pragma once

#include "src/base/fields.h"
#include "src/services/mount/tree/item.h"
#include "src/services/mount/tree/records.h"

namespace cairn::mount {

void Fields(auto& io, Is<Inode> auto& v) {
  io(v.mode, v.uid, v.gid, v.links, v.device, v.xattr_bytes, v.size, v.stored,
     codec::Fixed(v.atime), codec::Fixed(v.mtime), codec::Fixed(v.ctime), v.parent, v.target);
}
void Fields(auto& io, Is<Entry> auto& v) { io(v.ino, v.type); }
void Fields(auto& io, Is<FileLock> auto& v) {
  io(v.session, v.owner, v.pid, v.flock, v.exclusive, v.first, v.last);
}
void Fields(auto& io, Is<LockId> auto& v) { io(v.ino, v.part); }
void Fields(auto& io, Is<Item> auto& v) { io(codec::Fixed(v.time), v.change); }

namespace item {

void Fields(auto& io, Is<Make> auto& v) {
  io(v.parent, v.name, v.ino, v.mode, v.uid, v.gid, v.device, v.target);
}
void Fields(auto& io, Is<Link> auto& v) { io(v.parent, v.name, v.ino); }
void Fields(auto& io, Is<Unlink> auto& v) { io(v.parent, v.name, v.directory); }
void Fields(auto& io, Is<Rename> auto& v) {
  io(v.from_parent, v.from_name, v.to_parent, v.to_name, v.how);
}
void Fields(auto& io, Is<Write> auto& v) { io(v.ino, v.offset, v.length); }
void Fields(auto& io, Is<Punch> auto& v) { io(v.ino, v.offset, v.length); }
void Fields(auto& io, Is<SetAttributes> auto& v) {
  io(v.ino, v.mode, v.uid, v.gid, v.size, codec::Fixed(v.atime), codec::Fixed(v.mtime));
}
void Fields(auto& io, Is<SetXattr> auto& v) { io(v.ino, v.name, v.value, v.how); }
void Fields(auto& io, Is<SetFileLock> auto& v) { io(v.ino, v.lock, v.unlock); }

}  // namespace item
}  // namespace cairn::mount
