// Risks: what will cause an outage or a loss unless somebody acts. docs/operating/monitoring.md has
// the limits.
//
// A risk is a note while everything works, so that a script that waits for a healthy cluster goes
// on. It is a warning once some clients fail or are about to, and it is never critical.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/finding.h"

namespace cairn::monitor {

struct Risk {
  const char* headline;  // for the log; the same for all risks of one code
  std::string subject;   // tells lasting risks of one code apart
  Finding finding;
};
using Risks = std::vector<Risk>;

// Whether any store has its users switched on. Then somebody may think that all is protected.
bool HasUsers(const cairnpb::Report& report);

// Those of one member's certificates and disks.
Risks RisksOfMachine(const std::string& name, const cairnpb::Machine& machine, int64_t now_ms);
// Clocks, and what is open to everybody. The report must have all stores.
Risks RisksOfCluster(const cairnpb::Report& report);

}  // namespace cairn::monitor
