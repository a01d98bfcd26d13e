// Object lock, as requests and answers write it.
#pragma once

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// Each operation that obeys one of these headers gets it through Call::NewWrite.
MaybeError ReadLockHeaders(const Request& request, int64_t now_ms, catalogpb::Write* write);
void AddLockFields(const catalogpb::Lock& lock, http::AnswerFields& fields);

env::Routine<> GetLockRule(Call& call);
env::Routine<> PutLockRule(Call& call);
// For a retention or a legal hold.
env::Routine<> GetLock(Call& call);
env::Routine<> PutLock(Call& call);

}  // namespace cairn::s3
