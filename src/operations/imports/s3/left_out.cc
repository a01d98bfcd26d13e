#include "src/operations/imports/s3/left_out.h"

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>

#include "src/base/invalid.h"
#include "src/operations/imports/s3/minio_policy.h"

namespace cairn::s3_import {
namespace {

struct UncopiedPart {
  const char* setting;
  const char* sign;  // in its document
  const char* text;
  bool at_minio = true;  // otherwise MinIO only pretends to have it
};

constexpr auto kUncopiedParts = std::to_array<UncopiedPart>({
    {"notification", "<Event>", "its notifications are left out; see docs/using/s3-events.md"},
    {"replication", "<Rule>", "its rules for replication are left out, because Cairn has none"},
    {"versioning", "<Exclude",
     "its exceptions from versioning are left out, because Cairn has none"},
    {"uploads", "<Upload>",
     "its open multipart uploads are left out; their clients must begin again"},
    {"publicAccessBlock", ">true</", "its public access block is left out; set it after `finish`",
     false},
    {"ownershipControls", "<ObjectOwnership>",
     "its ownership controls are left out; set them after `finish`", false},
    {"acl", "<URI>", "its ACL is left out; see docs/using/s3-policies.md", false},
    {"website", "<WebsiteConfiguration", "its website is left out, because Cairn has none", false},
    {"logging", "<TargetBucket>", "its logging is left out; see docs/operating/security.md", false},
});

}  // namespace

std::vector<std::string> WhatIsLeftOut(const Side& source, bool is_minio) {
  std::vector<std::string> texts;
  for (const UncopiedPart& part : kUncopiedParts) {
    if (is_minio && !part.at_minio) continue;
    const Result<std::string> document = source.Setting(part.setting);
    // A store that does not know the setting may answer with a list of the objects.
    if (document.ok() && document->find(part.sign) != std::string::npos &&
        document->find("<ListBucketResult") == std::string::npos)
      texts.emplace_back(part.text);
  }
  return texts;
}

Result<uint64_t> QuotaAtMinio(const Side& source) {
  const auto answer =
      source.client.Call({"GET", "/minio/admin/v3/get-bucket-quota", {{"bucket", source.bucket}}});
  boost::system::error_code failure;
  const boost::json::value root = boost::json::parse(answer.ok() ? answer->body : "", failure);
  if (!root.is_object())
    return Invalid("MinIO does not tell it; the source's key needs admin:GetBucketQuota");
  // Releases differ in which of them they fill.
  for (const char* field : {"size", "quota"}) {
    const boost::json::value* const bytes = root.get_object().if_contains(field);
    if (bytes == nullptr || !bytes->is_int64() || bytes->get_int64() <= 0) continue;
    if (TextOf(root.get_object().if_contains("quotatype")) != "hard")
      return Invalid("it is no hard quota, and Cairn has no other");
    return static_cast<uint64_t>(bytes->get_int64());
  }
  return uint64_t{0};
}

}  // namespace cairn::s3_import
