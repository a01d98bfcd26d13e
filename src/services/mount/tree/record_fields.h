// The fields of records and items, in the order of their encoding. Other formats embed them.
#pragma once

#include "src/services/mount/tree/fields.h"
#include "src/services/mount/tree/item.h"
#include "src/services/mount/tree/records.h"

namespace cairn::mount {

void Fields(auto& io, Is<Inode> auto& v) {
  io(v.mode, v.uid, v.gid, v.links, v.device, v.xattr_bytes, v.size, v.stored, v.atime, v.mtime,
     v.ctime, v.parent, v.target);
}
void Fields(auto& io, Is<Entry> auto& v) { io(v.ino, v.type); }
void Fields(auto& io, Is<FileLock> auto& v) {
  io(v.session, v.owner, v.pid, v.flock, v.exclusive, v.first, v.last);
}
void Fields(auto& io, Is<LockId> auto& v) { io(v.ino, v.part); }

void Fields(auto& io, Is<Item> auto& v) { io(v.time, v.change); }
void Fields(auto& io, Is<item::Make> auto& v) {
  io(v.parent, v.name, v.ino, v.mode, v.uid, v.gid, v.device, v.target);
}
void Fields(auto& io, Is<item::Link> auto& v) { io(v.parent, v.name, v.ino); }
void Fields(auto& io, Is<item::Unlink> auto& v) { io(v.parent, v.name, v.directory); }
void Fields(auto& io, Is<item::Rename> auto& v) {
  io(v.from_parent, v.from_name, v.to_parent, v.to_name, v.how);
}
void Fields(auto& io, Is<item::Write> auto& v) { io(v.ino, v.offset, v.length); }
void Fields(auto& io, Is<item::Punch> auto& v) { io(v.ino, v.offset, v.length); }
void Fields(auto& io, Is<item::SetAttributes> auto& v) {
  io(v.ino, v.mode, v.uid, v.gid, v.size, v.atime, v.mtime);
}
void Fields(auto& io, Is<item::SetXattr> auto& v) { io(v.ino, v.name, v.value, v.how); }
void Fields(auto& io, Is<item::SetFileLock> auto& v) { io(v.ino, v.lock, v.unlock); }

}  // namespace cairn::mount
