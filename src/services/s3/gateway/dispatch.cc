#include "src/services/s3/gateway/dispatch.h"

#include <algorithm>
#include <array>
#include <tuple>

#include "src/base/quoted.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/names.h"

namespace cairn::s3 {
namespace {

// This file refers to no handler, so that the fuzzer can link it without the rest of the gateway.
constexpr auto kRowsWithoutHandlers = [] {
  auto rows = kOperationRows;
  for (OperationRow& row : rows) row.handler = {};
  return rows;
}();

struct RouteEntry {
  std::string_view sub_resource;
  Resource resource = {};
  std::string_view method;
  Operation operation = {};

  constexpr auto key() const { return std::tuple(sub_resource, resource, method); }
};

constexpr bool HasRoute(const OperationRow& row) { return !row.route.method.empty(); }

// In order of their keys.
constexpr auto kSortedRoutes = [] {
  std::array<RouteEntry, std::ranges::count_if(kOperationRows, HasRoute)> entries = {};
  size_t count = 0;
  for (size_t i = 0; i < kOperationRows.size(); ++i) {
    if (!HasRoute(kOperationRows[i])) continue;
    const OperationRoute route = kOperationRows[i].route;
    entries[count++] = {route.sub_resource, route.resource, route.method,
                        static_cast<Operation>(i)};
  }
  std::ranges::sort(entries, {}, &RouteEntry::key);
  return entries;
}();
static_assert(std::ranges::adjacent_find(kSortedRoutes, {}, &RouteEntry::key) ==
                  kSortedRoutes.end(),
              "two operations have the same route");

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

// These change what a write does, so only the writes that obey them may have them.
struct WriteHeader {
  std::string_view name;
  uint32_t traits;  // a write needs one of these
};

constexpr uint32_t kNoWrite = 0, kEveryWrite = UINT32_MAX;
constexpr auto kWriteHeaders = std::to_array<WriteHeader>({
    {"content-range", kNoWrite},
    {"if-match", kTakesConditions | kTakesDeleteConditions},
    {"if-none-match", kTakesConditions},
    {"if-unmodified-since", kNoWrite},
    {"x-amz-bucket-object-lock-enabled", kTakesBucketOptions},
    {"x-amz-copy-source", kTakesCopySource},
    {"x-amz-copy-source-range", kTakesCopyRange},
    {"x-amz-if-match-initiated-time", kTakesInitiatedTime},
    {"x-amz-if-match-last-modified-time", kTakesDeleteConditions},
    {"x-amz-if-match-size", kTakesDeleteConditions},
    {"x-amz-object-lock-legal-hold", kTakesLock},
    {"x-amz-object-lock-mode", kTakesLock},
    {"x-amz-object-lock-retain-until-date", kTakesLock},
    {"x-amz-tagging", kTakesTags},
    {"x-amz-write-offset-bytes", kTakesAppend},
    {"x-cairn-append", kTakesAppend},
    {kImportSource, kEveryWrite},
    {kImportEtag, kTakesOrigin},
    {kImportFinished, kTakesBucketOptions},
    {kImportQuota, kTakesBucketOptions},
    {kImportTime, kTakesOrigin | kTakesBucketOptions},
    {kImportVersion, kTakesOrigin},
    {"x-cairn-producer", kTakesAppend},
    {"x-cairn-sequence", kTakesAppend},
});

bool IsSetting(std::string_view name) {
  return std::ranges::count(kSettingRows, name, &SettingRow::sub_resource) > 0;
}

MaybeError FindSubResource(const Request& request, std::string_view* found) {
  for (const auto& parameter : request.query) {
    const std::string_view name = parameter.first;
    if (name.empty() || name == *found) continue;
    if (!IsSetting(name) && std::ranges::count(kUnservedSubResources, name) == 0 &&
        !std::ranges::binary_search(kSortedRoutes, name, {}, &RouteEntry::sub_resource)) {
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
  const std::tuple key(sub_resource, resource, method);
  const auto route = std::ranges::lower_bound(kSortedRoutes, key, {}, &RouteEntry::key);
  if (route != kSortedRoutes.end() && route->key() == key) {
    *operation = route->operation;
    return {};
  }
  if (method == "GET" && resource == Resource::kBucket && IsSetting(sub_resource)) {
    *operation = OperationNamed("GetBucketSetting");
    return {};
  }
  if (!sub_resource.empty()) {
    return Error{ErrorCode::kNotImplemented,
                 std::string(method) + " with ?" + std::string(sub_resource) + " is not served"};
  }
  return Error{ErrorCode::kMethodNotAllowed, "this resource has no method " + Quoted(method)};
}

MaybeError Refine(const Request& request, bool writes, Operation* operation) {
  if (writes &&
      request.Query("partNumber").has_value() != (*operation == OperationNamed("UploadPart"))) {
    return Error{ErrorCode::kInvalidArgument, "a part needs PUT, partNumber and uploadId"};
  }
  if (*operation == OperationNamed("PutObject") && request.Header("x-amz-copy-source"))
    *operation = OperationNamed("CopyObject");
  if (*operation == OperationNamed("UploadPart") && request.Header("x-amz-copy-source"))
    *operation = OperationNamed("UploadPartCopy");
  if (*operation == OperationNamed("ListObjects")) {
    const std::string_view type = request.Query("list-type").value_or("1");
    if (type == "2") *operation = OperationNamed("ListObjectsV2");
    if (type != "1" && type != "2")
      return Error{ErrorCode::kInvalidArgument, "list-type can only be 2"};
  }
  if (*operation == OperationNamed("CreateBucket")) return CheckBucketName(request.bucket);
  return {};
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

MaybeError CheckObeyed(std::string_view name, const OperationRow& write) {
  const auto header = std::ranges::find(kWriteHeaders, name, &WriteHeader::name);
  if (header == kWriteHeaders.end() || header->traits == kEveryWrite ||
      (header->traits & write.traits) != 0)
    return {};
  return Error{ErrorCode::kNotImplemented,
               std::string(write.name) + " does not take the header " + std::string(name)};
}

}  // namespace

MaybeError Dispatch(const Request& request, Operation* operation) {
  const bool writes = request.raw.method != "GET" && request.raw.method != "HEAD";
  if (MaybeError error = FindOperation(request, operation)) return error;
  if (MaybeError error = Refine(request, writes, operation)) return error;
  if (MaybeError error = CheckEncryptionHeader(request, writes)) return error;
  const OperationRow& row = kRowsWithoutHandlers[static_cast<size_t>(*operation)];
  if (writes && request.Query("versionId") && !row.Has(kTakesVersion)) {
    return Error{ErrorCode::kInvalidArgument, std::string(row.name) + " takes no versionId"};
  }
  return request.ForEachHeader([&](std::string_view name, std::string_view value) {
    if (MaybeError error = CheckServed(name, value)) return error;
    if (MaybeError error = CheckSingle(request, name, value)) return error;
    // Some clients send empty tags with each part.
    const bool idle = !writes || (name == "x-amz-tagging" && value.empty());
    return idle ? MaybeError() : CheckObeyed(name, row);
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
