// The one place that says what is wrong with a cluster, and what to do. docs/operating/status.md
// lists the problems.
#pragma once

#include <string>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/risks.h"

namespace cairn::monitor {

// Derives `problems`, `health` and `summary` from the other fields of the report, and from
// the risks of the whole cluster.
void Diagnose(const Risks& risks, cairnpb::Report* report);

// Adds a warning that only a client can give: another of its endpoints is of another cluster.
void WarnOfOtherCluster(const std::string& endpoint, const std::string& cluster_id,
                        cairnpb::Report* report);

}  // namespace cairn::monitor
