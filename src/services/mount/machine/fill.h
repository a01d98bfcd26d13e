// How a new file system is filled with the files of another one: see cmd::Fill.
#pragma once

#include <cstdint>
#include <string>

#include "src/services/mount/machine/step_work.h"

namespace cairn::mount {

namespace cmd {
void Fields(auto& io, Is<Fill::Name> auto& v) {
  io(v.parent, v.name, v.ino, v.inode, v.xattrs, v.subtree, v.quota);
}
void Fields(auto& io, Is<Fill::Range> auto& v) { io(v.ino, v.offset, v.length, v.cipher_head); }
void Fields(auto& io, Is<Fill> auto& v) {
  io(v.number, v.cursor, v.names, v.ranges, v.segments, v.inline_ranges, v.inline_data, v.cluster,
     v.life);
}
}  // namespace cmd

// The record of an incomplete file system, with these fields of the last cmd::Fill.
struct FillProgress {
  uint64_t number = 0;
  std::string cursor{};
};
void Fields(auto& io, Is<FillProgress> auto& v) { io(v.number, v.cursor); }

// Returns whether the file system is complete now, and must be opened.
Result<bool> ApplyFill(MachineTables& tables, const cmd::Fill& fill);

}  // namespace cairn::mount
