// RefillPlanner: decides where an extent from a backup goes, and whether it becomes a stripe at once.
// It uses the records alone.
//
// The machines of a restored cluster join one by one. Copies on the first of them could fill these,
// and a stripe over too few would stay narrow for good. So a saved stripe comes back as a stripe once
// the machines are there. Until then it becomes copies if all bytes would fit so, and else it waits.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "src/objects/ledger/placement.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

struct RefillPlan {
  Scheme scheme;
  std::vector<uint64_t> disks;  // one for each fragment, or one for the first copy
};

class RefillPlanner {
 public:
  RefillPlanner(const pb::LedgerState& state, NodeRecords nodes);

  // For an extent without a good copy. Unavailable: it waits for disks. ResourceExhausted: they are
  // full.
  Result<RefillPlan> Plan(const pb::ExtentRecord& extent, std::span<const BlockRange> live) const;
  Result<RefillPlan> PlanCopy(const pb::ExtentRecord& extent) const;

 private:
  bool HasMachinesFor(const pb::ExtentRecord& extent) const;
  // Whether all named bytes fit onto the disks that are up, at `files` for each `data` of them.
  bool AllFit(uint32_t files, uint32_t data) const;

  const NodeRecords nodes_;
  const pb::Coding coding_;
  const uint64_t named_blocks_;
  NodeRecords present_;  // only the disks that take new files
  Scheme scheme_;        // on those
  uint64_t capacity_ = 0;
  size_t absent_machines_ = 0;
  bool lacks_zones_ = false;
};

}  // namespace cairn::objects
