#include "src/objects/manager/figures.h"

#include <algorithm>

#include "src/objects/ledger/stripes.h"

namespace cairn::objects {

Figures ReadFigures(const mvcc::Store& store, ClusterId cluster) {
  const pb::LedgerState state = ReadLedgerState(store);
  Figures figures;
  figures.nodes = ReadNodes(store);
  figures.wanted_copies = WantedCopies(figures.nodes);
  for (const uint64_t count : state.extents()) figures.extents += count;
  figures.missing_copies = MissingCopies(state, figures.nodes);
  figures.extents_without_good_copy = state.extents(0);
  for (const pb::NodeRecord& node : figures.nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      figures.counting |= disk.surveyed() != disk.turn() && disk.copies() > 0;
    }
  }
  figures.named_bytes = state.named_bytes();
  figures.trash_bytes = state.dropped_bytes() - state.purged_bytes();
  for (const pb::BackupHold& hold : state.holds()) {
    figures.backup_bytes =
        std::max(figures.backup_bytes, state.dropped_bytes() - hold.dropped_bytes());
    figures.backup_until_ms = std::max(figures.backup_until_ms, hold.until_ms());
  }
  figures.queued_extents = state.queued_extents();
  figures.moving_copies = state.moving_copies();
  figures.moved_copies = state.moved_copies();
  figures.repaired_copies = state.repaired_copies();
  figures.bad_blocks = state.bad_blocks();
  figures.scrub = state.scrub();
  figures.coding = state.coding();
  figures.stripes.assign(state.stripes().begin(), state.stripes().end());
  figures.recoding_extents = state.recoding_extents();
  figures.dead_bytes = state.reclaimable_blocks() * kBlockBytes;
  figures.weakest = FindWeakest(state, figures.nodes);
  figures.frozen = state.store_id() != 0 && IsFrozen(state, cluster);
  return figures;
}

}  // namespace cairn::objects
