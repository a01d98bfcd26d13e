// Object lock, as requests and answers write it.
#pragma once

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// Each operation that obeys one of these headers gets it through Call::NewWrite.
MaybeError ReadLockHeaders(const Request& request, int64_t now_ms, catalogpb::Write* write);
void AddLockFields(const catalogpb::Lock& lock, http::AnswerFields& fields);

}  // namespace cairn::s3
