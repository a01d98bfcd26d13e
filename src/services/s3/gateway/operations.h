// The operations, with one file for each family. Each gets a call whose signature is right, and
// answers it at once or later.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "src/services/s3/gateway/call.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/body.h"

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
void GetBucketVersioning(Call& call);
void PutBucketVersioning(Call& call);

// settings.cc: a bucket's tags, CORS rules and lifecycle rules
void GetSetting(Call& call, catalogpb::Setting::Kind kind);
void PutSetting(Call& call, catalogpb::Setting::Kind kind);
void DeleteSetting(Call& call, catalogpb::Setting::Kind kind);

// tags.cc
void GetObjectTagging(Call& call);
void PutObjectTagging(Call& call);
void DeleteObjectTagging(Call& call);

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
void GetObjectAttributes(Call& call);

// put.cc
void PutObject(Call& call);  // also UploadPart
// For an OwnPath. The last `stored_bytes` of the body go to the disks, and those before them stay in
// memory. `then` runs if all hashes are right. The session holds the slices until the call ends.
using OnBodyReceived = absl::AnyInvocable<void(std::string_view head, catalogpb::Body stored)>;
void ReceiveBody(Call& call, uint64_t stored_bytes, OnBodyReceived then);
// For a body that the caller takes apart. It passes the content to the result once `on_ready` has run,
// and calls ReadBody there. `on_stored` answers.
using OnStored = absl::AnyInvocable<void(const catalogpb::Object&, http::AnswerFields&)>;
std::unique_ptr<Progress> StoreContent(Call& call, catalogpb::Write write, BodyPlan plan,
                                       env::Task on_ready, OnStored on_stored);

// page.cc. False: the request is not for the page, and has no answer yet.
bool ServePage(Call& call);

// post.cc
bool IsForm(const Request& request);
void PostObject(Call& call);  // before the signature is checked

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

// Reads the object or version that the request names. `then` gets the reply if it is there.
void ReadHead(Call& call, absl::AnyInvocable<void(const catalogpb::ReadReply&)> then);
void FailToFind(Call& call, const catalogpb::ReadReply& reply);

// Sets the field `version` of `message`, unless `text` is missing.
template <class Message>
MaybeError ReadVersion(std::optional<std::string_view> text, Message* message) {
  if (!text) return std::nullopt;
  const std::optional<uint64_t> version = VersionOfText(*text);
  if (!version) return Error{ErrorCode::kInvalidArgument, "the version id does not come from here"};
  message->set_version(*version);
  return std::nullopt;
}
uint64_t UploadIdOf(const Request& request);
MaybeError ReadPartNumber(const Request& request, uint32_t* number);
// Sets the upload and the number.
MaybeError DescribePart(const Request& request, catalogpb::PutPart* part);
// A parameter such as max-keys. Without it, or if it is larger, `limit` stays as it is.
MaybeError ReadLimit(const Request& request, std::string_view name, uint32_t* limit);

}  // namespace cairn::s3
