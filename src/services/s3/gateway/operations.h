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
env::Routine<> ListBuckets(Call& call);
env::Routine<> CreateBucket(Call& call);
env::Routine<> HeadBucket(Call& call);
env::Routine<> DeleteBucket(Call& call);
env::Routine<> GetBucketLocation(Call& call);
env::Routine<> GetBucketSetting(Call& call);
env::Routine<> GetBucketVersioning(Call& call);
env::Routine<> PutBucketVersioning(Call& call);

// settings.cc: a bucket's tags, CORS rules and lifecycle rules
env::Routine<> GetSetting(Call& call, catalogpb::Setting::Kind kind);
env::Routine<> PutSetting(Call& call, catalogpb::Setting::Kind kind);
env::Routine<> DeleteSetting(Call& call, catalogpb::Setting::Kind kind);

// object_tagging.cc
env::Routine<> GetObjectTagging(Call& call);
env::Routine<> PutObjectTagging(Call& call);
env::Routine<> DeleteObjectTagging(Call& call);

// acl.cc
env::Routine<> GetAcl(Call& call);
env::Routine<> PutAcl(Call& call);

// access_controls.cc. A change is a put or a delete.
env::Routine<> GetAccessBlock(Call& call);
env::Routine<> ChangeAccessBlock(Call& call);
env::Routine<> GetOwnership(Call& call);
env::Routine<> ChangeOwnership(Call& call);

// lists.cc
env::Routine<> ListObjects(Call& call);
env::Routine<> ListObjectsV2(Call& call);
env::Routine<> ListObjectVersions(Call& call);
env::Routine<> ListMultipartUploads(Call& call);
env::Routine<> ListParts(Call& call);

// get.cc
void GetObject(Call& call);  // also HeadObject
env::Routine<> GetObjectAttributes(Call& call);

// put.cc
void PutObject(Call& call);  // also UploadPart
// For an OwnPath. The last `stored_bytes` of the body go to the disks, and those before them stay in
// memory. The call fails unless all hashes are right. Both parts stay valid until the call ends.
struct ReceivedBody {
  std::string_view head;
  catalogpb::Body stored;
};
env::Future<ReceivedBody> ReceiveBody(Call& call, uint64_t stored_bytes);
// For a body that the caller takes apart. It passes the content to the result once `on_ready` has run,
// and calls ReadBody there. `on_stored` answers.
using OnStored = absl::AnyInvocable<void(const catalogpb::Object&, http::AnswerFields&)>;
std::unique_ptr<Progress> StoreContent(Call& call, catalogpb::Write write, BodyPlan plan,
                                       env::Task on_ready, OnStored on_stored);

// page.cc. False: the request is not for the page, and has no answer yet.
bool ServePage(Call& call);
// Sends a browser that asks for / without a signature to the page. False: as above.
bool RedirectToPage(Call& call);

// post.cc
bool IsForm(const Request& request);
void PostObject(Call& call);  // before the signature is checked

// copy.cc
env::Routine<> CopyObject(Call& call);  // also UploadPartCopy

// delete.cc
env::Routine<> DeleteObject(Call& call);
env::Routine<> DeleteObjects(Call& call);

// multipart.cc
env::Routine<> CreateMultipartUpload(Call& call);
env::Routine<> CompleteMultipartUpload(Call& call);
env::Routine<> AbortMultipartUpload(Call& call);

// ---- What several families need

// How often an operation reads and writes before it gives up, if the outcome is CHANGED.
inline constexpr int kMaxAttempts = 4;

// These two fail the call unless the bucket, or the object or version that it names, is there.
env::Future<catalogpb::ReadReply> ReadBucket(Call& call);
env::Future<catalogpb::ReadReply> ReadHead(Call& call);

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
