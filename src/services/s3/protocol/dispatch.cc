#include "src/services/s3/protocol/dispatch.h"

#include <algorithm>
#include <array>

#include "src/base/quoted.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/names.h"

namespace cairn::s3 {
namespace {

enum class Resource : uint8_t { kService, kBucket, kObject };

struct OperationRow {
  std::string_view name;
  std::string_view method;  // empty: Refine chooses it
  Resource resource = Resource::kObject;
  std::string_view sub_resource = {};
};

// In the order of Operation.
constexpr std::array<OperationRow, kOperations> kOperationRows = {{
    {"ListBuckets", "GET", Resource::kService},
    {"CreateBucket", "PUT", Resource::kBucket},
    {"HeadBucket", "HEAD", Resource::kBucket},
    {"DeleteBucket", "DELETE", Resource::kBucket},
    {"GetBucketLocation", "GET", Resource::kBucket, "location"},
    {"ListObjects", "GET", Resource::kBucket},
    {"ListObjectsV2", ""},
    {"ListObjectVersions", "GET", Resource::kBucket, "versions"},
    {"PutObject", "PUT", Resource::kObject},
    {"GetObject", "GET", Resource::kObject},
    {"HeadObject", "HEAD", Resource::kObject},
    {"DeleteObject", "DELETE", Resource::kObject},
    {"DeleteObjects", "POST", Resource::kBucket, "delete"},
    {"CopyObject", ""},
    {"CreateMultipartUpload", "POST", Resource::kObject, "uploads"},
    {"UploadPart", "PUT", Resource::kObject, "uploadId"},
    {"UploadPartCopy", ""},
    {"CompleteMultipartUpload", "POST", Resource::kObject, "uploadId"},
    {"AbortMultipartUpload", "DELETE", Resource::kObject, "uploadId"},
    {"ListParts", "GET", Resource::kObject, "uploadId"},
    {"ListMultipartUploads", "GET", Resource::kBucket, "uploads"},
    {"GetBucketAcl", "GET", Resource::kBucket, "acl"},
    {"GetObjectAcl", "GET", Resource::kObject, "acl"},
    {"PutBucketAcl", "PUT", Resource::kBucket, "acl"},
    {"PutObjectAcl", "PUT", Resource::kObject, "acl"},
    {"GetObjectTagging", "GET", Resource::kObject, "tagging"},
    {"PutObjectTagging", "PUT", Resource::kObject, "tagging"},
    {"DeleteObjectTagging", "DELETE", Resource::kObject, "tagging"},
    {"GetObjectAttributes", "GET", Resource::kObject, "attributes"},
    {"PostObject", "POST", Resource::kBucket},
    {"GetBucketVersioning", "GET", Resource::kBucket, "versioning"},
    {"PutBucketVersioning", "PUT", Resource::kBucket, "versioning"},
    {"GetObjectLockConfiguration", "GET", Resource::kBucket, "object-lock"},
    {"PutObjectLockConfiguration", "PUT", Resource::kBucket, "object-lock"},
    {"GetObjectRetention", "GET", Resource::kObject, "retention"},
    {"PutObjectRetention", "PUT", Resource::kObject, "retention"},
    {"GetObjectLegalHold", "GET", Resource::kObject, "legal-hold"},
    {"PutObjectLegalHold", "PUT", Resource::kObject, "legal-hold"},
    {"GetBucketTagging", "GET", Resource::kBucket, "tagging"},
    {"PutBucketTagging", "PUT", Resource::kBucket, "tagging"},
    {"DeleteBucketTagging", "DELETE", Resource::kBucket, "tagging"},
    {"GetBucketEncryption", "GET", Resource::kBucket, "encryption"},
    {"PutBucketEncryption", "PUT", Resource::kBucket, "encryption"},
    {"DeleteBucketEncryption", "DELETE", Resource::kBucket, "encryption"},
    {"GetBucketNotification", "GET", Resource::kBucket, "notification"},
    {"PutBucketNotification", "PUT", Resource::kBucket, "notification"},
    {"ListenBucketNotification", "GET", Resource::kBucket, "events"},
    {"GetBucketCors", "GET", Resource::kBucket, "cors"},
    {"PutBucketCors", "PUT", Resource::kBucket, "cors"},
    {"DeleteBucketCors", "DELETE", Resource::kBucket, "cors"},
    {"GetBucketPolicy", "GET", Resource::kBucket, "policy"},
    {"PutBucketPolicy", "PUT", Resource::kBucket, "policy"},
    {"DeleteBucketPolicy", "DELETE", Resource::kBucket, "policy"},
    {"GetBucketPolicyStatus", "GET", Resource::kBucket, "policyStatus"},
    {"GetPublicAccessBlock", "GET", Resource::kBucket, "publicAccessBlock"},
    {"PutPublicAccessBlock", "PUT", Resource::kBucket, "publicAccessBlock"},
    {"DeletePublicAccessBlock", "DELETE", Resource::kBucket, "publicAccessBlock"},
    {"GetBucketOwnershipControls", "GET", Resource::kBucket, "ownershipControls"},
    {"PutBucketOwnershipControls", "PUT", Resource::kBucket, "ownershipControls"},
    {"DeleteBucketOwnershipControls", "DELETE", Resource::kBucket, "ownershipControls"},
    {"GetBucketLifecycleConfiguration", "GET", Resource::kBucket, "lifecycle"},
    {"PutBucketLifecycleConfiguration", "PUT", Resource::kBucket, "lifecycle"},
    {"DeleteBucketLifecycle", "DELETE", Resource::kBucket, "lifecycle"},
    {"GetBucketSetting", ""},
}};

// The answer is the error, or else the empty element.
struct SettingRow {
  std::string_view sub_resource;
  std::optional<ErrorCode> error;
  std::string_view element = {};
};

constexpr auto kSettingRows = std::to_array<SettingRow>({
    {"logging", std::nullopt, "BucketLoggingStatus"},
    {"website", ErrorCode::kNoSuchWebsiteConfiguration},
});

// Those that neither table has. "append" comes from other servers' clients.
// clang-format off
constexpr auto kUnservedSubResources = std::to_array<std::string_view>({
    "abac", "accelerate", "analytics", "annotation", "annotationName", "append",
    "intelligent-tiering", "inventory", "metadataAnnotationTable",
    "metadataConfiguration", "metadataInventoryTable", "metadataJournalTable", "metadataTable",
    "metrics", "renameObject", "replication", "requestPayment",
    "restore", "select", "session", "torrent"});
// clang-format on

// A header that begins like this is refused, unless it is empty or has the harmless value.
struct UnservedHeader {
  std::string_view prefix;
  std::string_view why;
  std::string_view harmless = {};
  ErrorCode code = ErrorCode::kNotImplemented;
};

constexpr auto kUnservedHeaders = std::to_array<UnservedHeader>({
    {"x-amz-grant-", "grant permissions with a bucket policy", "",
     ErrorCode::kAccessControlListNotSupported},
    {"x-amz-storage-class", "the only class is STANDARD", "STANDARD",
     ErrorCode::kInvalidStorageClass},
    {"x-amz-server-side-encryption-", "the server encrypts only with its own keys", "false"},
    {"x-amz-copy-source-server-side-encryption", "the server encrypts only with its own keys"},
    {"x-amz-website-redirect-location", "buckets are not websites"},
    {"x-amz-rename-source", "copy the object, and delete the old one"},
});

using OperationSet = __uint128_t;

template <class... Operations>
constexpr OperationSet SetOf(Operations... operations) {
  return (OperationSet{0} | ... | (OperationSet{1} << static_cast<int>(operations)));
}
static_assert(kOperations <= 128);

// These change what a write does, so only the writes that obey them may have them.
struct WriteHeader {
  std::string_view name;
  OperationSet operations;
};

constexpr OperationSet kObjectMakers =
    SetOf(Operation::kPutObject, Operation::kCopyObject, Operation::kCreateMultipartUpload,
          Operation::kCompleteMultipartUpload);
constexpr OperationSet kLockTakers =
    SetOf(Operation::kPutObject, Operation::kPostObject, Operation::kCopyObject,
          Operation::kCreateMultipartUpload);
// Some clients repeat an upload's lock in these.
constexpr OperationSet kUploadSteps =
    SetOf(Operation::kUploadPart, Operation::kUploadPartCopy, Operation::kCompleteMultipartUpload);
constexpr OperationSet kOriginTakers =
    SetOf(Operation::kPutObject, Operation::kCompleteMultipartUpload, Operation::kDeleteObject);
constexpr auto kWriteHeaders = std::to_array<WriteHeader>({
    {"content-range", SetOf()},
    {"if-match", kObjectMakers | SetOf(Operation::kDeleteObject)},
    {"if-none-match", kObjectMakers},
    {"if-unmodified-since", SetOf()},
    {"x-amz-bucket-object-lock-enabled", SetOf(Operation::kCreateBucket)},
    {"x-amz-copy-source", SetOf(Operation::kCopyObject, Operation::kUploadPartCopy)},
    {"x-amz-copy-source-range", SetOf(Operation::kUploadPartCopy)},
    {"x-amz-if-match-initiated-time", SetOf(Operation::kAbortMultipartUpload)},
    {"x-amz-if-match-last-modified-time", SetOf(Operation::kDeleteObject)},
    {"x-amz-if-match-size", SetOf(Operation::kDeleteObject)},
    {"x-amz-object-lock-legal-hold", kLockTakers | kUploadSteps},
    {"x-amz-object-lock-mode", kLockTakers | kUploadSteps},
    {"x-amz-object-lock-retain-until-date", kLockTakers | kUploadSteps},
    {"x-amz-tagging",
     SetOf(Operation::kPutObject, Operation::kCopyObject, Operation::kCreateMultipartUpload)},
    {"x-amz-write-offset-bytes", SetOf(Operation::kPutObject)},
    {"x-cairn-append", SetOf(Operation::kPutObject)},
    {kImportSource, ~OperationSet{0}},
    {kImportEtag, kOriginTakers},
    {kImportFinished, SetOf(Operation::kCreateBucket)},
    {kImportTime, kOriginTakers | SetOf(Operation::kCreateBucket)},
    {kImportVersion, kOriginTakers},
    {"x-cairn-producer", SetOf(Operation::kPutObject)},
    {"x-cairn-sequence", SetOf(Operation::kPutObject)},
});
constexpr OperationSet kVersionChangers =
    SetOf(Operation::kDeleteObject, Operation::kPutObjectAcl, Operation::kPutObjectTagging,
          Operation::kDeleteObjectTagging, Operation::kPutObjectRetention,
          Operation::kPutObjectLegalHold);

bool IsSetting(std::string_view name) {
  return std::ranges::count(kSettingRows, name, &SettingRow::sub_resource) > 0;
}

MaybeError FindSubResource(const Request& request, std::string_view* found) {
  for (const auto& parameter : request.query) {
    const std::string_view name = parameter.first;
    if (name.empty() || name == *found) continue;
    if (!IsSetting(name) && std::ranges::count(kUnservedSubResources, name) == 0 &&
        std::ranges::count(kOperationRows, name, &OperationRow::sub_resource) == 0) {
      continue;
    }
    if (!found->empty()) {
      return Error{ErrorCode::kNotImplemented,
                   "no operation has both ?" + std::string(*found) + " and ?" + std::string(name)};
    }
    *found = name;
  }
  return {};
}

MaybeError FindOperation(const Request& request, Operation* operation) {
  std::string_view sub_resource;
  if (MaybeError error = FindSubResource(request, &sub_resource)) return error;
  const std::string_view method = request.raw.method;
  const Resource resource = request.bucket.empty() && sub_resource != "events" ? Resource::kService
                            : request.key.empty()                              ? Resource::kBucket
                                                                               : Resource::kObject;
  for (size_t i = 0; i < kOperations; ++i) {
    const OperationRow& row = kOperationRows[i];
    if (row.resource != resource || row.method != method || row.sub_resource != sub_resource)
      continue;
    *operation = static_cast<Operation>(i);
    return {};
  }
  if (method == "GET" && resource == Resource::kBucket && IsSetting(sub_resource)) {
    *operation = Operation::kGetBucketSetting;
    return {};
  }
  if (!sub_resource.empty()) {
    return Error{ErrorCode::kNotImplemented,
                 std::string(method) + " with ?" + std::string(sub_resource) + " is not served"};
  }
  return Error{ErrorCode::kMethodNotAllowed, "this resource has no method " + Quoted(method)};
}

MaybeError Refine(const Request& request, bool writes, Operation* operation) {
  if (writes && request.Query("partNumber").has_value() != (*operation == Operation::kUploadPart)) {
    return Error{ErrorCode::kInvalidArgument, "a part needs PUT, partNumber and uploadId"};
  }
  switch (*operation) {
    case Operation::kPutObject:
      if (request.Header("x-amz-copy-source")) *operation = Operation::kCopyObject;
      return {};
    case Operation::kUploadPart:
      if (request.Header("x-amz-copy-source")) *operation = Operation::kUploadPartCopy;
      return {};
    case Operation::kListObjects: {
      const std::string_view type = request.Query("list-type").value_or("1");
      if (type == "2") *operation = Operation::kListObjectsV2;
      if (type == "1" || type == "2") return {};
      return Error{ErrorCode::kInvalidArgument, "list-type can only be 2"};
    }
    case Operation::kCreateBucket:
      return CheckBucketName(request.bucket);
    default:
      return {};
  }
}

MaybeError CheckServed(std::string_view name, std::string_view value) {
  if (!name.starts_with("x-") || value.empty()) return {};
  // It asks for less than STANDARD gives.
  if (name == "x-amz-storage-class" && value == "REDUCED_REDUNDANCY") return {};
  if (name == "x-amz-acl") return CheckCannedAcl(value);
  if ((name.starts_with("x-cairn-") || name.starts_with("x-amz-object-lock-")) &&
      std::ranges::count(kWriteHeaders, name, &WriteHeader::name) == 0) {
    return Error{ErrorCode::kNotImplemented, "the header " + std::string(name) + " is not known"};
  }
  for (const UnservedHeader& header : kUnservedHeaders) {
    if (!name.starts_with(header.prefix) || value == header.harmless) continue;
    return Error{header.code,
                 "the header " + std::string(name) + " is not served: " + std::string(header.why)};
  }
  return {};
}

MaybeError CheckEncryptionHeader(const Request& request, bool writes) {
  const std::string_view method = request.Header(kEncryptionHeader).value_or("");
  if (method.empty()) return {};
  const std::string name(kEncryptionHeader);
  const bool kms = method.starts_with("aws:kms");
  if (!writes) return Error{ErrorCode::kInvalidArgument, "only writes take the header " + name};
  if (request.Header(name + "-customer-algorithm") ||
      (!kms && request.Header(name + "-aws-kms-key-id")))
    return Error{ErrorCode::kInvalidArgument, "the headers name two kinds of encryption"};
  if (method == "AES256") return {};
  return Error{kms ? ErrorCode::kNotImplemented : ErrorCode::kInvalidArgument,
               name + " can only be AES256"};
}

// Only the first of these would be read. And a signature does not tell "a,b" from "a" and "b".
MaybeError CheckSingle(const Request& request, std::string_view name, std::string_view value) {
  const bool single = name.starts_with("x-amz-")
                          ? !name.starts_with(kMetadataPrefix) && name != "x-amz-object-attributes"
                          : name == "content-md5" || name.starts_with("x-cairn-");
  if (!single || request.Header(name) == value) return {};
  return Error{ErrorCode::kInvalidArgument, "the header " + std::string(name) + " has two values"};
}

MaybeError CheckObeyed(std::string_view name, Operation write) {
  const auto header = std::ranges::find(kWriteHeaders, name, &WriteHeader::name);
  if (header == kWriteHeaders.end() || (header->operations & SetOf(write)) != 0) return {};
  return Error{ErrorCode::kNotImplemented,
               std::string(NameOf(write)) + " does not take the header " + std::string(name)};
}

}  // namespace

std::string_view NameOf(Operation operation) {
  return kOperationRows.at(static_cast<size_t>(operation)).name;
}

MaybeError Dispatch(const Request& request, Operation* operation) {
  const bool writes = request.raw.method != "GET" && request.raw.method != "HEAD";
  if (MaybeError error = FindOperation(request, operation)) return error;
  if (MaybeError error = Refine(request, writes, operation)) return error;
  if (MaybeError error = CheckEncryptionHeader(request, writes)) return error;
  if (writes && request.Query("versionId") && (kVersionChangers & SetOf(*operation)) == 0) {
    return Error{ErrorCode::kInvalidArgument,
                 std::string(NameOf(*operation)) + " takes no versionId"};
  }
  return request.ForEachHeader([&](std::string_view name, std::string_view value) {
    if (MaybeError error = CheckServed(name, value)) return error;
    if (MaybeError error = CheckSingle(request, name, value)) return error;
    // Some clients send empty tags with each part.
    const bool idle = !writes || (name == "x-amz-tagging" && value.empty());
    return idle ? MaybeError() : CheckObeyed(name, *operation);
  });
}

// The bucket's owner owns all its objects, so the two ACLs for it add nothing.
MaybeError CheckCannedAcl(std::string_view acl) {
  if (acl == "private" || acl == "bucket-owner-full-control" || acl == "bucket-owner-read" ||
      acl == "public-read")
    return {};
  return Error{ErrorCode::kAccessControlListNotSupported,
               "the ACL " + Quoted(acl) + " is not served; grant permissions with a bucket policy"};
}

MaybeError UnsetSetting(const Request& request, std::string_view* element) {
  for (const SettingRow& row : kSettingRows) {
    if (!request.Query(row.sub_resource)) continue;
    *element = row.element;
    if (!row.error) return {};
    return Error{*row.error, "the bucket has no setting ?" + std::string(row.sub_resource)};
  }
  return Error{ErrorCode::kInvalidRequest, "the request names no setting"};
}

}  // namespace cairn::s3
