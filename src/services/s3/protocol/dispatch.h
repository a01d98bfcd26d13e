// Chooses the operation of a request, and refuses whatever is not served.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "src/services/s3/protocol/errors.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

enum class Operation : uint8_t {
  kListBuckets,
  kCreateBucket,
  kHeadBucket,
  kDeleteBucket,
  kGetBucketLocation,
  kListObjects,
  kListObjectsV2,
  kListObjectVersions,
  kPutObject,
  kGetObject,
  kHeadObject,
  kDeleteObject,
  kDeleteObjects,
  kCopyObject,
  kCreateMultipartUpload,
  kUploadPart,
  kUploadPartCopy,
  kCompleteMultipartUpload,
  kAbortMultipartUpload,
  kListParts,
  kListMultipartUploads,
  kGetBucketAcl,
  kGetObjectAcl,
  kPutBucketAcl,
  kPutObjectAcl,
  kGetObjectTagging,
  kPutObjectTagging,
  kDeleteObjectTagging,
  kGetObjectAttributes,
  kPostObject,
  kGetBucketVersioning,
  kPutBucketVersioning,
  kGetObjectLockConfiguration,
  kPutObjectLockConfiguration,
  kGetObjectRetention,
  kPutObjectRetention,
  kGetObjectLegalHold,
  kPutObjectLegalHold,
  kGetBucketTagging,
  kPutBucketTagging,
  kDeleteBucketTagging,
  kGetBucketEncryption,
  kPutBucketEncryption,
  kDeleteBucketEncryption,
  kGetBucketNotification,
  kPutBucketNotification,
  kListenBucketNotification,  // also of all buckets
  kGetBucketCors,
  kPutBucketCors,
  kDeleteBucketCors,
  kGetBucketPolicy,
  kPutBucketPolicy,
  kDeleteBucketPolicy,
  kGetBucketPolicyStatus,
  kGetPublicAccessBlock,
  kPutPublicAccessBlock,
  kDeletePublicAccessBlock,
  kGetBucketOwnershipControls,
  kPutBucketOwnershipControls,
  kDeleteBucketOwnershipControls,
  kGetBucketLifecycle,
  kPutBucketLifecycle,
  kDeleteBucketLifecycle,
  kGetBucketSetting,  // one that no bucket has: see UnsetSetting
};
inline constexpr size_t kOperations = static_cast<size_t>(Operation::kGetBucketSetting) + 1;

// After Dispatch, its value can only be empty or AES256.
inline constexpr std::string_view kEncryptionHeader = "x-amz-server-side-encryption";

std::string_view NameOf(Operation operation);  // such as "PutObject"

// After Ok, the request has no sub-resource and no header that would have to be ignored. So these
// are refused here: SSE-C, KMS, grants, most ACLs, most storage classes and
// redirects. So are an offset, tags, a copy source, a version or a condition on a write that does not
// take it. The name for CreateBucket is valid.
//
// The caller checks the values of the operation's own parameters, and x-amz-expected-bucket-owner.
MaybeError Dispatch(const Request& request, Operation* operation);

// For a canned ACL. The caller must check that a policy grants what "public-read" asks for.
MaybeError CheckCannedAcl(std::string_view acl);

// For kGetBucketSetting (logging, website, ...), once the bucket is known to exist.
// Returns the error, or else gives the name of the empty element that is the answer.
MaybeError UnsetSetting(const Request& request, std::string_view* element);

}  // namespace cairn::s3
