// Where a writer's new extent goes: pure functions of the records. The state machine calls them, so
// their results are part of the log's format.
#pragma once

#include <cstdint>
#include <vector>

#include "src/objects/ledger/placement.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

struct NewExtent {
  Scheme scheme;
  std::vector<uint64_t>
      disks;  // a chain from its head on, or a stripe in the order of its fragments

  uint32_t GenerationOf(uint32_t i) const {
    return Fragment{scheme, scheme.coded() ? i : 0}.bits() + 1;
  }
};

// FailedPrecondition: the writer wants a stripe, and should take a chain. Other errors are as for
// ChooseChain.
Result<NewExtent> PlaceNewExtent(const pb::LedgerCommand::CreateExtent& request,
                                 const pb::LedgerState& state, const NodeRecords& nodes);
// Those that would take a part of a new extent.
uint32_t CountUsableDisks(const NodeRecords& nodes);
// As ShouldRetire, for an open stripe.
bool ShouldRetireStripe(const pb::ExtentRecord& extent, const pb::Coding& coding,
                        const NodeRecords& nodes);

}  // namespace cairn::objects
