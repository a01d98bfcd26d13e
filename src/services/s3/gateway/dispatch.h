// Chooses the operation of a request, and refuses whatever is not served.
#pragma once

#include <string_view>

#include "src/services/s3/gateway/operation_table.h"
#include "src/services/s3/protocol/errors.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

// After Dispatch, its value can only be empty or AES256.
inline constexpr std::string_view kEncryptionHeader = "x-amz-server-side-encryption";

// After Ok, the request has no sub-resource and no header that would have to be ignored. So these
// are refused here: SSE-C, KMS, grants, most ACLs, most storage classes and
// redirects. So are an offset, tags, a copy source, a version or a condition on a write that does not
// take it. The name for CreateBucket is valid.
//
// The caller checks the values of the operation's own parameters, and x-amz-expected-bucket-owner.
MaybeError Dispatch(const Request& request, Operation* operation);

// For a canned ACL. The caller must check that a policy grants what "public-read" asks for.
MaybeError CheckCannedAcl(std::string_view acl);

// For GetBucketSetting (logging, website, ...), once the bucket is known to exist.
// Returns the error, or else gives the name of the empty element that is the answer.
MaybeError UnsetSetting(const Request& request, std::string_view* element);

}  // namespace cairn::s3
