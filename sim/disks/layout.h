// Checks where the copies are, by plain search and without the manager's plan.
#pragma once

#include <string>

#include "sim/objects/records.h"

namespace cairn::sim::fleet {

// Each says what is wrong, or nothing. This one holds at every moment.
std::string EarlyDrop(const bucket::Records& records);
// At rest, drains have ended, and no single move would gain a zone or much balance.
std::string Misplaced(const bucket::Records& records);

}  // namespace cairn::sim::fleet
