// What `cairn status` and the metrics say of the bytes. It takes no scan, and works on every member.
#pragma once

#include <cstdint>
#include <vector>

#include "src/base/types.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

struct Figures {
  // With their disks' states. A disk's free space may be off by 1/64 of its size.
  NodeRecords nodes;
  uint32_t wanted_copies = 0;  // of each extent
  uint64_t extents = 0;
  uint64_t missing_copies = 0;  // away, damaged or never made
  uint64_t extents_without_good_copy = 0;
  // A disk has come or gone, and its copies are still being counted. `missing_copies` may be wrong.
  bool counting = false;
  uint64_t named_bytes = 0;  // of all slices, also those in the trash
  uint64_t trash_bytes = 0;
  uint64_t backup_bytes = 0;  // the part of the trash that backups hold
  int64_t backup_until_ms = 0;
  uint64_t queued_extents = 0;  // that wait for the collector
  uint64_t moving_copies = 0, moved_copies = 0, repaired_copies = 0, bad_blocks = 0;
  pb::ScrubRecord scrub;
  pb::Coding coding;
  std::vector<pb::Stripe> stripes;
  uint64_t recoding_extents = 0;
  uint64_t dead_bytes = 0;  // that packing would give back to the disks
  pb::Stripe weakest;       // the least of each figure, over stripes and copies
  bool frozen = false;      // nothing is freed until `cairn objects resume`
};

Figures ReadFigures(const mvcc::Store& store, ClusterId cluster);

}  // namespace cairn::objects
