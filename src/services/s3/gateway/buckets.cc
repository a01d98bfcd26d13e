// The operations on buckets themselves.
#include <string>
#include <utility>

#include "src/base/text.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/outcomes.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

MaybeError ReadNewBucket(std::string_view document, std::string_view region, StoredHeaders* tags) {
  if (document.empty()) return std::nullopt;
  XmlElement root;
  if (auto error = ParseXml(document, "CreateBucketConfiguration", &root)) return error;
  if (const XmlElement* written = root.Child("Tags")) {
    for (const XmlElement& tag : written->children) {
      if (auto error = ReadTag(tag, tags)) return error;
    }
  }
  const std::string_view wanted = root.TextOf("LocationConstraint").value_or("");
  if (region.empty() || wanted.empty() || wanted == region || wanted == "us-east-1") {
    return std::nullopt;
  }
  return Error{ErrorCode::kInvalidLocationConstraint,
               "this cluster serves only the region " + std::string(region)};
}

MaybeError ReadVersioning(const XmlElement& root, catalogpb::Write* write) {
  for (const XmlElement& element : root.children) {
    const bool harmless = element.name == "MfaDelete" && Trim(element.text) == "Disabled";
    if (element.name == "Status" || harmless) continue;
    return Error{ErrorCode::kNotImplemented, "versioning has no " + element.name + " here"};
  }
  const std::string_view status = Trim(root.TextOf("Status").value_or(""));
  if (status != "Enabled" && status != "Suspended") {
    return Error{ErrorCode::kMalformedXML, "Status must be Enabled or Suspended"};
  }
  write->set_set_versioning(status == "Enabled" ? catalogpb::ENABLED : catalogpb::SUSPENDED);
  return std::nullopt;
}

// Quotas are the operator's, so an import only gives one to its bucket if that has none. Returns the
// quota that the bucket has then.
env::Routine<Result<uint64_t>> TakeImportedQuota(Call& call, uint64_t quota) {
  const catalogpb::ReadReply reply = co_await ReadBucket(call);
  const catalogpb::Bucket& bucket = reply.buckets(0);
  const bool imports = bucket.imported().running() &&
                       call.request().Header(kImportSource) == bucket.imported().source();
  if (!imports || bucket.quota() != 0) co_return imports ? bucket.quota() : uint64_t{0};
  catalogpb::Write write;
  write.mutable_caller()->set_is_operator(true);
  write.set_bucket(bucket.name());
  write.set_set_quota(quota);
  const env::Future<Result<catalogpb::WriteReply>> applied;
  call.context().client.Write(std::move(write), applied.Setter());
  const Result<catalogpb::WriteReply> set = co_await applied;
  // The gateway of a data node may not act as the operator.
  if (!set.ok() && set.status().code() != StatusCode::kPermissionDenied) co_return set.status();
  co_return set.ok() && set->outcome() == catalogpb::OK ? quota : uint64_t{0};
}

}  // namespace

env::Future<catalogpb::ReadReply> ReadBucket(Call& call) {
  catalogpb::Read read = call.NewRead();
  read.set_get_bucket(true);
  return call.Read(std::move(read));
}

env::Routine<> ListBuckets(Call& call) {
  const Request& request = call.request();
  uint32_t limit = UINT32_MAX;
  if (auto error = ReadLimit(request, "max-buckets", &limit)) co_return call.Fail(*error);
  if (limit == 0)
    co_return call.Fail(ErrorCode::kInvalidArgument, "max-buckets must be at least 1");
  catalogpb::Read read = call.NewRead();
  read.set_list_buckets(true);
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));

  const auto prefix = request.Query("prefix");
  const std::string_view after = request.Query("continuation-token").value_or("");
  const std::string_view region = call.context().region();
  const bool other_region = request.Query("bucket-region").value_or(region) != region;
  XmlWriter xml("ListAllMyBucketsResult");
  AddAccount("Owner", reply.account(), xml);
  xml.Open("Buckets");
  std::string_view last;
  bool truncated = false;
  for (const catalogpb::Bucket& bucket : reply.buckets()) {
    if (other_region || bucket.name() <= after) continue;
    if (!bucket.name().starts_with(prefix.value_or(""))) continue;
    truncated = limit-- == 0;
    if (truncated) break;
    xml.Open("Bucket").Text("Name", bucket.name()).Text("CreationDate", XmlTime(bucket.created()));
    xml.Text("BucketRegion", region).Close();
    last = bucket.name();
  }
  xml.Close();
  if (truncated) xml.Text("ContinuationToken", last);
  if (prefix) xml.Text("Prefix", *prefix);
  call.ReplyXml(xml, call.Fields().Add(kRegionHeader, region));
}

// This ignores x-amz-object-ownership. The bucket's account owns every object anyway, and programs
// may send BucketOwnerEnforced and then an ACL.
env::Routine<> CreateBucket(Call& call) {
  StoredHeaders tags;
  const auto check = [&](std::string_view document) {
    return ReadNewBucket(document, call.context().options.region, &tags);
  };
  co_await ReadDocument(call, check);
  const uint64_t asked = ParseNumber(call.request().Header(kImportQuota).value_or("")).value_or(0);
  Result<uint64_t> quota = uint64_t{0};
  if (asked != 0) quota = co_await TakeImportedQuota(call, asked);
  if (!quota.ok()) co_return call.Fail(ErrorOfStore(quota.status()));
  catalogpb::Write write = call.NewWrite();
  write.set_create_bucket(true);
  co_await call.Write(std::move(write));
  // If this fails, the client repeats both.
  if (!tags.empty()) {
    catalogpb::Write tagging = call.NewWrite();
    tagging.mutable_set_setting()->mutable_tags()->Swap(&tags);
    co_await call.Write(std::move(tagging));
  }
  http::AnswerFields& fields = call.Fields().Add("Location", "/" + call.request().bucket);
  if (*quota != 0) fields.Add(kImportQuota, *quota);
  call.Reply(200, fields);
}

env::Routine<> HeadBucket(Call& call) {
  const catalogpb::ReadReply reply = co_await ReadBucket(call);
  http::AnswerFields& fields = call.Fields().Add(kRegionHeader, call.context().region());
  if (const auto& imported = reply.buckets(0).imported(); !imported.source().empty()) {
    fields.Add(kImportSource, imported.source());
    fields.Add(kImportFinished, imported.running() ? "false" : "true");
  }
  call.Reply(200, fields);
}

env::Routine<> DeleteBucket(Call& call) {
  catalogpb::Write write = call.NewWrite();
  write.set_delete_bucket(true);
  co_await call.Write(std::move(write));
  call.Reply(204);
}

env::Routine<> GetBucketLocation(Call& call) {
  co_await ReadBucket(call);
  XmlWriter xml("LocationConstraint");
  if (call.context().region() != "us-east-1") xml.Content(call.context().region());
  call.ReplyXml(xml);
}

env::Routine<> GetBucketVersioning(Call& call) {
  const catalogpb::ReadReply reply = co_await ReadBucket(call);
  XmlWriter xml("VersioningConfiguration");
  if (const auto state = reply.buckets(0).versioning(); state != catalogpb::UNVERSIONED) {
    xml.Text("Status", state == catalogpb::ENABLED ? "Enabled" : "Suspended");
  }
  call.ReplyXml(xml);
}

env::Routine<> PutBucketVersioning(Call& call) {
  catalogpb::Write write = call.NewWrite();
  const auto parse = [&write](const XmlElement& root) { return ReadVersioning(root, &write); };
  co_await ReadXml(call, "VersioningConfiguration", parse);
  co_await call.Write(std::move(write));
  call.Reply(200);
}

env::Routine<> GetBucketSetting(Call& call) {
  co_await ReadBucket(call);
  std::string_view element;
  if (auto error = UnsetSetting(call.request(), &element)) co_return call.Fail(*error);
  XmlWriter xml(element);
  call.ReplyXml(xml);
}

}  // namespace cairn::s3
