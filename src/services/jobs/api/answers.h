// How a request of the API reaches the store, and how it is answered. If the store does not answer, the
// call fails, and its routine never goes on.
#pragma once

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/services/s3/gateway/call.h"

namespace cairn::jobs {

void ReplyWith(s3::Call& call, const jobspb::Answer& answer);
void ReplyWith(s3::Call& call, jobspb::Trouble trouble);
jobspb::Trouble TroubleOfStore(const Status& error);

// In the name of the request's key. Trouble fails the call too.
env::Future<jobspb::Answer> AskPlanner(s3::Call& call, jobspb::Inquiry inquiry);
env::Future<jobspb::Answer> AskAboutJob(s3::Call& call, std::string id);
env::Future<jobspb::Answer> AskAboutToken(s3::Call& call, std::string token);
env::Future<jobspb::Reply> ProposeForCall(s3::Call& call, jobspb::Command command);

}  // namespace cairn::jobs
