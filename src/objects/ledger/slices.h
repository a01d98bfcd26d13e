// Slices in messages.
#pragma once

#include "proto/cairn/ledger.pb.h"
#include "src/objects/extent.h"

namespace cairn::objects {

inline Slice SliceOf(const pb::Slice& slice) {
  return {{slice.extent(), slice.random()}, slice.offset(), slice.length()};
}

inline void SetSlice(const Slice& slice, pb::Slice* to) {
  to->set_extent(slice.extent.number);
  to->set_random(slice.extent.random);
  to->set_offset(slice.offset);
  to->set_length(slice.length);
}

}  // namespace cairn::objects
