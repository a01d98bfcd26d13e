// `cairn job ls`, `status`, `log` and `rm`.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/services/frontend/command.h"
#include "src/services/jobs/core/counters.h"
#include "src/services/jobs/spec/spec.h"
#include "src/services/jobs/wiring/api_link.h"

namespace cairn::jobs {

using PrintText = std::function<void(std::string_view)>;

// Without a gateway, it acts as the operator.
Status DoJobVerb(GatewayLink* gateway, const frontend::Invocation& call, const PrintText& print);

// The notes that a local job would have, besides JobInfo::warnings. `job` has succeeded. Without
// `spec`, there is no advice on its speed.
std::vector<std::string> NotesOnJob(GatewayLink& gateway, const Spec* spec,
                                    const jobspb::JobInfo& job);

Counters CountersOf(const jobspb::JobInfo& job);

}  // namespace cairn::jobs
