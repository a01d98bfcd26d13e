// S3's view of encryption at rest. An encrypted store encrypts every new byte, so neither the
// header nor a bucket's default chooses anything. Both are refused where they would not be true.
#pragma once

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// Refuses a request that asks for encryption, unless the store is encrypted.
MaybeError CheckEncryption(const Request& request, Operation operation, objects::Session& session);
void AddEncryptionField(const catalogpb::Object& object, http::AnswerFields& fields);

}  // namespace cairn::s3
