// The Security Token Service: AssumeRole and AssumeRoleWithWebIdentity, which give temporary keys.
#pragma once

#include <string>
#include <string_view>

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// Before the signature is checked.
void ServeSts(Call& call);
std::string StsErrorDocument(const Error& error, std::string_view request_id);

// Takes x-amz-security-token from the headers, the link or the form, if it is there.
MaybeError ReadSessionToken(const Request& request, const Credentials& credentials,
                            catalogpb::Caller* caller);
Error TemporaryKeyHasEnded();

}  // namespace cairn::s3
