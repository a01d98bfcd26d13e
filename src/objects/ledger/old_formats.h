// The ledger's rules before formats 5 and 6. A store serves only once it has left them behind
// (node/node.cc), so they matter only for the replay of a stored log. Members flush at different
// entries, and must still reach one state.
#pragma once

#include "proto/cairn/ledger.pb.h"
#include "src/objects/ledger/nodes.h"

namespace cairn::objects {

// Until the command `refuse_twins`, a node may claim a disk that is up elsewhere.
inline bool PredatesFormat5(const pb::LedgerState& state) { return !state.refuses_twins(); }

// clang-format off
// Until the command `share_machines`:
// - Whole copies share a machine only if it is the only one. So there are no stand-ins, and no spread.
// - Each absence of a disk is written into each extent's record.
// - A new extent is always a chain, and ignores `beside`.
// - A copy that is left over cannot be cancelled, and `Collected.unread` is ignored.
// - Removed references and reclaimable blocks are not counted, and disks have no tallies.
// clang-format on
inline bool PredatesFormat6(const pb::LedgerState& state) { return !state.shares_machines(); }
// The same for placement, which sees only the nodes.
inline bool PredatesFormat6(const NodeRecords& nodes) {
  return nodes.empty() || !nodes.front().shares_machines();
}

}  // namespace cairn::objects
