// S3's operations, one row each: its name, route, permission and handler
// (docs/internals/adding.md#an-s3-operation).
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <variant>

#include "proto/cairn/objects.pb.h"
#include "src/env/routine.h"

namespace cairn::s3 {

class Call;

// ---- The handlers. Each gets a call whose signature is right, and answers it at once or later.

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

// post.cc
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

// locks.cc
env::Routine<> GetLockRule(Call& call);
env::Routine<> PutLockRule(Call& call);
// For a retention or a legal hold.
env::Routine<> GetLock(Call& call);
env::Routine<> PutLock(Call& call);

// encryption.cc
env::Routine<> GetBucketEncryption(Call& call);
env::Routine<> PutBucketEncryption(Call& call);

// rights.cc
env::Routine<> GetBucketPolicy(Call& call);
env::Routine<> ChangeBucketPolicy(Call& call);  // put and delete
env::Routine<> GetBucketPolicyStatus(Call& call);

// event_rules.cc
env::Routine<> GetEventRules(Call& call);
env::Routine<> PutEventRules(Call& call);

// event_stream.cc: MinIO's stream, of one bucket or of all.
env::Routine<> StreamEvents(Call& call);

template <auto handler, catalogpb::Setting::Kind kind>
env::Routine<> OfKind(Call& call) {
  return handler(call, kind);
}

// ---- The table

enum class Resource : uint8_t { kService, kBucket, kObject };

struct OperationRoute {
  std::string_view method = {};  // empty: Dispatch has a rule of its own for this operation
  Resource resource = Resource::kObject;
  std::string_view sub_resource = {};  // a parameter, such as ?acl
};

enum OperationTrait : uint32_t {
  // Some headers change what a write does, so a write is refused if it has one that it does not
  // take. dispatch.cc says which headers belong to each of these.
  kTakesConditions = 1 << 0,
  kTakesDeleteConditions = 1 << 1,
  kTakesInitiatedTime = 1 << 2,
  kTakesBucketOptions = 1 << 3,
  kTakesCopySource = 1 << 4,
  kTakesCopyRange = 1 << 5,
  kTakesLock = 1 << 6,  // also an upload's later steps, in which some clients repeat its lock
  kTakesTags = 1 << 7,
  kTakesAppend = 1 << 8,
  kTakesOrigin = 1 << 9,    // of an imported version
  kTakesVersion = 1 << 10,  // the parameter versionId

  // Without these, the audit log calls a write to a bucket a change, and one to a key an access.
  kAuditedAsChange = 1 << 11,
  kAuditedAsAccess = 1 << 12,

  // The client chooses how long it takes, so metrics leave its time out.
  kUntimed = 1 << 13,
};

struct OperationRow {
  std::string_view name;  // in metrics, the audit log and messages
  OperationRoute route;
  // The permission that the call's reads ask the store for. The store judges a write by its content.
  catalogpb::Action::Name action;
  std::variant<void (*)(Call&), env::Routine<> (*)(Call&)> handler;
  uint32_t traits = 0;

  bool Has(OperationTrait trait) const { return (traits & trait) != 0; }
};

inline constexpr auto kOperationRows = [] {
  using enum Resource;
  using catalogpb::Action;
  using catalogpb::Setting;
  // clang-format off
  return std::to_array<OperationRow>({
      {"ListBuckets", {"GET", kService}, Action::Unnamed, ListBuckets},
      {"CreateBucket", {"PUT", kBucket}, Action::CreateBucket, CreateBucket, kTakesBucketOptions},
      {"HeadBucket", {"HEAD", kBucket}, Action::ListBucket, HeadBucket},
      {"DeleteBucket", {"DELETE", kBucket}, Action::DeleteBucket, DeleteBucket},
      {"GetBucketLocation", {"GET", kBucket, "location"}, Action::GetBucketLocation,
       GetBucketLocation},
      {"ListObjects", {"GET", kBucket}, Action::ListBucket, ListObjects},
      {"ListObjectsV2", {}, Action::ListBucket, ListObjectsV2},
      {"ListObjectVersions", {"GET", kBucket, "versions"}, Action::ListBucketVersions,
       ListObjectVersions},
      {"PutObject", {"PUT", kObject}, Action::PutObject, PutObject,
       kTakesConditions | kTakesLock | kTakesTags | kTakesAppend | kTakesOrigin},
      {"GetObject", {"GET", kObject}, Action::GetObject, GetObject},
      {"HeadObject", {"HEAD", kObject}, Action::GetObject, GetObject},
      {"DeleteObject", {"DELETE", kObject}, Action::DeleteObject, DeleteObject,
       kTakesDeleteConditions | kTakesOrigin | kTakesVersion},
      {"DeleteObjects", {"POST", kBucket, "delete"}, Action::DeleteObject, DeleteObjects,
       kAuditedAsAccess},
      {"CopyObject", {}, Action::PutObject, CopyObject,
       kTakesConditions | kTakesCopySource | kTakesLock | kTakesTags},
      {"CreateMultipartUpload", {"POST", kObject, "uploads"}, Action::PutObject,
       CreateMultipartUpload, kTakesConditions | kTakesLock | kTakesTags},
      {"UploadPart", {"PUT", kObject, "uploadId"}, Action::PutObject, PutObject, kTakesLock},
      {"UploadPartCopy", {}, Action::PutObject, CopyObject,
       kTakesCopySource | kTakesCopyRange | kTakesLock},
      {"CompleteMultipartUpload", {"POST", kObject, "uploadId"}, Action::PutObject,
       CompleteMultipartUpload, kTakesConditions | kTakesLock | kTakesOrigin},
      {"AbortMultipartUpload", {"DELETE", kObject, "uploadId"}, Action::AbortMultipartUpload,
       AbortMultipartUpload, kTakesInitiatedTime},
      {"ListParts", {"GET", kObject, "uploadId"}, Action::ListMultipartUploadParts, ListParts},
      {"ListMultipartUploads", {"GET", kBucket, "uploads"}, Action::ListBucketMultipartUploads,
       ListMultipartUploads},
      {"GetBucketAcl", {"GET", kBucket, "acl"}, Action::GetBucketAcl, GetAcl},
      {"GetObjectAcl", {"GET", kObject, "acl"}, Action::GetObjectAcl, GetAcl},
      {"PutBucketAcl", {"PUT", kBucket, "acl"}, Action::PutBucketAcl, PutAcl},
      {"PutObjectAcl", {"PUT", kObject, "acl"}, Action::PutObjectAcl, PutAcl, kTakesVersion},
      {"GetObjectTagging", {"GET", kObject, "tagging"}, Action::GetObjectTagging, GetObjectTagging},
      {"PutObjectTagging", {"PUT", kObject, "tagging"}, Action::PutObjectTagging, PutObjectTagging,
       kTakesVersion},
      {"DeleteObjectTagging", {"DELETE", kObject, "tagging"}, Action::DeleteObjectTagging,
       DeleteObjectTagging, kTakesVersion},
      {"GetObjectAttributes", {"GET", kObject, "attributes"}, Action::GetObject,
       GetObjectAttributes},
      {"PostObject", {"POST", kBucket}, Action::PutObject, PostObject, kTakesLock},
      {"GetBucketVersioning", {"GET", kBucket, "versioning"}, Action::GetBucketVersioning,
       GetBucketVersioning},
      {"PutBucketVersioning", {"PUT", kBucket, "versioning"}, Action::PutBucketVersioning,
       PutBucketVersioning},
      {"GetObjectLockConfiguration", {"GET", kBucket, "object-lock"},
       Action::GetBucketObjectLockConfiguration, GetLockRule},
      {"PutObjectLockConfiguration", {"PUT", kBucket, "object-lock"},
       Action::PutBucketObjectLockConfiguration, PutLockRule},
      {"GetObjectRetention", {"GET", kObject, "retention"}, Action::GetObjectRetention, GetLock},
      {"PutObjectRetention", {"PUT", kObject, "retention"}, Action::PutObjectRetention, PutLock,
       kTakesVersion},
      {"GetObjectLegalHold", {"GET", kObject, "legal-hold"}, Action::GetObjectLegalHold, GetLock},
      {"PutObjectLegalHold", {"PUT", kObject, "legal-hold"}, Action::PutObjectLegalHold, PutLock,
       kTakesVersion | kAuditedAsChange},
      {"GetBucketTagging", {"GET", kBucket, "tagging"}, Action::GetBucketTagging,
       OfKind<GetSetting, Setting::TAGS>},
      {"PutBucketTagging", {"PUT", kBucket, "tagging"}, Action::PutBucketTagging,
       OfKind<PutSetting, Setting::TAGS>},
      {"DeleteBucketTagging", {"DELETE", kBucket, "tagging"}, Action::PutBucketTagging,
       OfKind<DeleteSetting, Setting::TAGS>},
      {"GetBucketEncryption", {"GET", kBucket, "encryption"}, Action::GetEncryptionConfiguration,
       GetBucketEncryption},
      {"PutBucketEncryption", {"PUT", kBucket, "encryption"}, Action::PutEncryptionConfiguration,
       PutBucketEncryption},
      {"DeleteBucketEncryption", {"DELETE", kBucket, "encryption"},
       Action::PutEncryptionConfiguration, OfKind<DeleteSetting, Setting::ENCRYPTION>},
      {"GetBucketNotification", {"GET", kBucket, "notification"}, Action::GetBucketNotification,
       GetEventRules},
      {"PutBucketNotification", {"PUT", kBucket, "notification"}, Action::PutBucketNotification,
       PutEventRules},
      // Also for all buckets.
      {"ListenBucketNotification", {"GET", kBucket, "events"}, Action::ListenBucketNotification,
       StreamEvents, kUntimed},
      {"GetBucketCors", {"GET", kBucket, "cors"}, Action::GetBucketCORS,
       OfKind<GetSetting, Setting::CORS>},
      {"PutBucketCors", {"PUT", kBucket, "cors"}, Action::PutBucketCORS,
       OfKind<PutSetting, Setting::CORS>},
      {"DeleteBucketCors", {"DELETE", kBucket, "cors"}, Action::PutBucketCORS,
       OfKind<DeleteSetting, Setting::CORS>},
      {"GetBucketPolicy", {"GET", kBucket, "policy"}, Action::GetBucketPolicy, GetBucketPolicy},
      {"PutBucketPolicy", {"PUT", kBucket, "policy"}, Action::PutBucketPolicy, ChangeBucketPolicy},
      {"DeleteBucketPolicy", {"DELETE", kBucket, "policy"}, Action::DeleteBucketPolicy,
       ChangeBucketPolicy},
      {"GetBucketPolicyStatus", {"GET", kBucket, "policyStatus"}, Action::GetBucketPolicyStatus,
       GetBucketPolicyStatus},
      {"GetPublicAccessBlock", {"GET", kBucket, "publicAccessBlock"},
       Action::GetBucketPublicAccessBlock, GetAccessBlock},
      {"PutPublicAccessBlock", {"PUT", kBucket, "publicAccessBlock"},
       Action::PutBucketPublicAccessBlock, ChangeAccessBlock},
      {"DeletePublicAccessBlock", {"DELETE", kBucket, "publicAccessBlock"},
       Action::PutBucketPublicAccessBlock, ChangeAccessBlock},
      {"GetBucketOwnershipControls", {"GET", kBucket, "ownershipControls"},
       Action::GetBucketOwnershipControls, GetOwnership},
      {"PutBucketOwnershipControls", {"PUT", kBucket, "ownershipControls"},
       Action::PutBucketOwnershipControls, ChangeOwnership},
      {"DeleteBucketOwnershipControls", {"DELETE", kBucket, "ownershipControls"},
       Action::PutBucketOwnershipControls, ChangeOwnership},
      {"GetBucketLifecycleConfiguration", {"GET", kBucket, "lifecycle"},
       Action::GetLifecycleConfiguration, OfKind<GetSetting, Setting::LIFECYCLE>},
      {"PutBucketLifecycleConfiguration", {"PUT", kBucket, "lifecycle"},
       Action::PutLifecycleConfiguration, OfKind<PutSetting, Setting::LIFECYCLE>},
      {"DeleteBucketLifecycle", {"DELETE", kBucket, "lifecycle"}, Action::PutLifecycleConfiguration,
       OfKind<DeleteSetting, Setting::LIFECYCLE>},
      // For the settings that no bucket has: see UnsetSetting.
      {"GetBucketSetting", {}, Action::ListBucket, GetBucketSetting},
      // Requests that are no operation of S3, or that end before theirs is known.
      {"Other", {}, Action::Unnamed, {}},
  });
  // clang-format on
}();

// The number of a row. It is never stored or sent.
enum class Operation : uint8_t {};
static_assert(kOperationRows.size() <= 256);

// A name without a row does not compile.
consteval Operation OperationNamed(std::string_view name) {
  uint8_t row = 0;
  while (kOperationRows.at(row).name != name) ++row;
  return Operation{row};
}

inline constexpr Operation kNoOperation = OperationNamed("Other");

inline const OperationRow& RowOf(Operation operation) {
  return kOperationRows[static_cast<size_t>(operation)];
}

}  // namespace cairn::s3
