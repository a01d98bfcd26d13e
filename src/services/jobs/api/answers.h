// How a request of the API reaches the store, and how it is answered. If the store does not answer, the
// call fails, and `then` does not run.
#pragma once

#include <absl/functional/any_invocable.h>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/services/s3/gateway/call.h"

namespace cairn::jobs {

void ReplyWith(s3::Call& call, const jobspb::Answer& answer);
void ReplyWith(s3::Call& call, jobspb::Trouble trouble);
jobspb::Trouble TroubleOfStore(const Status& error);

// In the name of the request's key. Trouble fails the call too.
void AskPlanner(s3::Call& call, jobspb::Inquiry inquiry,
                absl::AnyInvocable<void(jobspb::Answer&)> then);
// Answers the call with what the planner says of that job.
void ReplyWithJob(s3::Call& call, std::string id, bool wait = false);
void ProposeForCall(s3::Call& call, jobspb::Command command,
                    absl::AnyInvocable<void(jobspb::Reply&)> then);

}  // namespace cairn::jobs
