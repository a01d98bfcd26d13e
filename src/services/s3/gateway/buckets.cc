// The operations on buckets themselves.
#include <string>
#include <utility>

#include "src/base/text.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// Runs `then` if the bucket exists, and the caller may see it.
template <class Then>
void WithBucket(Call& call, Then then) {
  catalogpb::Read read = call.NewRead();
  read.set_get_bucket(true);
  call.Read(std::move(read), [then](const catalogpb::ReadReply&) { then(); });
}

MaybeError CheckLocation(std::string_view document, std::string_view region) {
  if (document.empty()) return std::nullopt;
  XmlElement root;
  if (auto error = ParseXml(document, "CreateBucketConfiguration", &root)) return error;
  if (root.Child("Tags") != nullptr) {
    return Error{ErrorCode::kNotImplemented, "make the bucket first, and then set its tags"};
  }
  const std::string_view wanted = root.TextOf("LocationConstraint").value_or("");
  if (region.empty() || wanted.empty() || wanted == region || wanted == "us-east-1") {
    return std::nullopt;
  }
  return Error{ErrorCode::kInvalidLocationConstraint,
               "this cluster serves only the region " + std::string(region)};
}

void AnswerBuckets(Call& call, const catalogpb::ReadReply& reply, uint32_t limit) {
  const Request& request = call.request();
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
  call.ReplyXml(xml);
}

}  // namespace

void ListBuckets(Call& call) {
  uint32_t limit = UINT32_MAX;
  if (auto error = ReadLimit(call.request(), "max-buckets", &limit)) return call.Fail(*error);
  if (limit == 0) return call.Fail(ErrorCode::kInvalidArgument, "max-buckets must be at least 1");
  catalogpb::Read read = call.NewRead();
  read.set_list_buckets(true);
  call.Read(std::move(read), [&call, limit](const catalogpb::ReadReply& reply) {
    AnswerBuckets(call, reply, limit);
  });
}

void CreateBucket(Call& call) {
  ReadDocument(call, [&call](std::string_view document) {
    if (auto error = CheckLocation(document, call.context().options.region)) {
      return call.Fail(*error);
    }
    catalogpb::Write write = call.NewWrite();
    write.set_create_bucket(true);
    call.Write(std::move(write), [&call](const catalogpb::WriteReply&) {
      call.Reply(200, call.Fields().Add("Location", "/" + call.request().bucket));
    });
  });
}

void HeadBucket(Call& call) {
  WithBucket(call, [&call] {
    call.Reply(200, call.Fields().Add("x-amz-bucket-region", call.context().region()));
  });
}

void DeleteBucket(Call& call) {
  catalogpb::Write write = call.NewWrite();
  write.set_delete_bucket(true);
  call.Write(std::move(write), [&call](const catalogpb::WriteReply&) { call.Reply(204); });
}

void GetBucketLocation(Call& call) {
  WithBucket(call, [&call] {
    XmlWriter xml("LocationConstraint");
    if (call.context().region() != "us-east-1") xml.Content(call.context().region());
    call.ReplyXml(xml);
  });
}

void GetBucketVersioning(Call& call) {
  catalogpb::Read read = call.NewRead();
  read.set_get_bucket(true);
  call.Read(std::move(read), [&call](const catalogpb::ReadReply& reply) {
    XmlWriter xml("VersioningConfiguration");
    if (const auto state = reply.buckets(0).versioning(); state != catalogpb::UNVERSIONED) {
      xml.Text("Status", state == catalogpb::ENABLED ? "Enabled" : "Suspended");
    }
    call.ReplyXml(xml);
  });
}

void PutBucketVersioning(Call& call) {
  ReadDocument(call, [&call](std::string_view document) {
    XmlElement root;
    if (auto error = ParseXml(document, "VersioningConfiguration", &root)) return call.Fail(*error);
    for (const XmlElement& element : root.children) {
      const bool harmless = element.name == "MfaDelete" && Trim(element.text) == "Disabled";
      if (element.name == "Status" || harmless) continue;
      return call.Fail(ErrorCode::kNotImplemented, "versioning has no " + element.name + " here");
    }
    const std::string_view status = Trim(root.TextOf("Status").value_or(""));
    if (status != "Enabled" && status != "Suspended") {
      return call.Fail(ErrorCode::kMalformedXML, "Status must be Enabled or Suspended");
    }
    catalogpb::Write write = call.NewWrite();
    write.set_set_versioning(status == "Enabled" ? catalogpb::ENABLED : catalogpb::SUSPENDED);
    call.Write(std::move(write), [&call](const catalogpb::WriteReply&) { call.Reply(200); });
  });
}

void GetBucketSetting(Call& call) {
  WithBucket(call, [&call] {
    std::string_view element;
    if (auto error = UnsetSetting(call.request(), &element)) return call.Fail(*error);
    XmlWriter xml(element);
    call.ReplyXml(xml);
  });
}

}  // namespace cairn::s3
