// The fields of the words in extent.h, in the order of their encoding.
#pragma once

#include "src/base/fields.h"
#include "src/objects/extent.h"

namespace cairn::objects {

void Fields(auto& io, Is<ExtentId> auto& v) { io(v.number, v.random); }
void Fields(auto& io, Is<Slice> auto& v) { io(v.extent, v.offset, v.length); }
void Fields(auto& io, Is<CopyId> auto& v) { io(v.extent, v.generation); }
void Fields(auto& io, Is<Place> auto& v) { io(v.disk, v.generation, v.address.text); }
void Fields(auto& io, Is<BlockRange> auto& v) {
  io(v.begin, v.end);
  io.Check(v.begin <= v.end);
}

}  // namespace cairn::objects
