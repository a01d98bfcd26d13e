// The operations, with one file for each family. Each gets a call whose signature is right, and
// answers it at once or later.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <string_view>

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// Calls the one that Dispatch has chosen.
void RunOperation(Call& call);

// buckets.cc
void ListBuckets(Call& call);
void CreateBucket(Call& call);
void HeadBucket(Call& call);
void DeleteBucket(Call& call);
void GetBucketLocation(Call& call);
void GetBucketSetting(Call& call);

// acl.cc
void GetAcl(Call& call);
void PutAcl(Call& call);

// lists.cc
void ListObjects(Call& call);
void ListObjectsV2(Call& call);
void ListObjectVersions(Call& call);
void ListMultipartUploads(Call& call);
void ListParts(Call& call);

// get.cc
void GetObject(Call& call);  // also HeadObject
void GetObjectTagging(Call& call);

// put.cc
void PutObject(Call& call);  // also UploadPart
// For an OwnPath. The last `stored_bytes` of the body go to the disks, and those before them stay in
// memory. `then` runs if all hashes are right. The session holds the slices until the call ends.
using OnBodyReceived = absl::AnyInvocable<void(std::string_view head, catalogpb::Body stored)>;
void ReceiveBody(Call& call, uint64_t stored_bytes, OnBodyReceived then);

// copy.cc
void CopyObject(Call& call);  // also UploadPartCopy

// delete.cc
void DeleteObject(Call& call);
void DeleteObjects(Call& call);

// multipart.cc
void CreateMultipartUpload(Call& call);
void CompleteMultipartUpload(Call& call);
void AbortMultipartUpload(Call& call);

// ---- What several families need

// How often an operation reads and writes before it gives up, if the outcome is CHANGED.
inline constexpr int kMaxAttempts = 4;

uint64_t UploadIdOf(const Request& request);
MaybeError ReadPartNumber(const Request& request, uint32_t* number);
// Sets the upload and the number.
MaybeError DescribePart(const Request& request, catalogpb::PutPart* part);
// A parameter such as max-keys. Without it, or if it is larger, `limit` stays as it is.
MaybeError ReadLimit(const Request& request, std::string_view name, uint32_t* limit);

}  // namespace cairn::s3
