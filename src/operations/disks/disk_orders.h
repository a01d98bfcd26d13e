// Whether an operator may drain or remove disks: pure functions of the records.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/cairn/disks.pb.h"
#include "src/objects/manager/figures.h"

namespace cairn::objects {

struct DiskOrder {
  std::vector<uint64_t> disks;
  pb::LedgerCommand command;
};

// An error says what to do.
Result<DiskOrder> OrderDrain(const Figures& figures, const diskspb::Choice& choice);
Result<DiskOrder> OrderRemoval(const Figures& figures, const diskspb::Choice& choice);

}  // namespace cairn::objects
