// Turns a submission into a job. It finds the inputs, cuts them into splits, and proposes the steps
// that freeze them.
#pragma once

#include <string_view>

#include "src/services/jobs/api/api.h"
#include "src/services/s3/gateway/call.h"

namespace cairn::jobs {

// Answers the call. `body` is a jobspb::Submission. The gateway's session holds the slices of `bundle`.
env::Routine<> SubmitJob(s3::Call& call, const ApiOptions& options, std::string_view body,
                         const catalogpb::Body& bundle);

}  // namespace cairn::jobs
