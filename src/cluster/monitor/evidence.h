// Evidence in its wire form.
#pragma once

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/promises.h"

namespace cairn::monitor {

// For each promise, in vitals and in a report.
inline constexpr int kMostEvidence = 16;

cairnpb::Evidence ToMessage(const Evidence& evidence);
// By the state, and then by the share of its quota that is used.
bool IsWorse(const cairnpb::Evidence& a, const cairnpb::Evidence& b);

}  // namespace cairn::monitor
