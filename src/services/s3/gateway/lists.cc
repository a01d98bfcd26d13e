// The lists of a bucket's objects, versions and uploads, and of an upload's parts.
#include <string>
#include <utility>

#include "src/base/hex.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// The answer to a list of keys.
class ListPage {
 public:
  ListPage(Call& call, std::string_view root, const catalogpb::ReadReply& reply, uint32_t limit)
      : call_(call),
        reply_(reply),
        limit_(limit),
        encoded_(call.request().Query("encoding-type").has_value()),
        xml_(root) {}

  XmlWriter& xml() { return xml_; }
  const catalogpb::ReadReply& reply() const { return reply_; }
  std::optional<std::string_view> Query(std::string_view name) const {
    return call_.request().Query(name);
  }
  bool truncated() const { return reply_.truncated() && limit_ > 0; }

  // A key, or a part of one.
  void Name(std::string_view element, std::string_view name) {
    if (!encoded_) {
      xml_.Text(element, name);
      return;
    }
    scratch_.clear();
    AppendPercentEncoded(name, UrlPart::kPath, &scratch_);
    xml_.Text(element, scratch_);
  }

  void Head(std::string_view bucket_element, std::string_view limit_element) {
    xml_.Text(bucket_element, call_.request().bucket);
    // In the first kind of list, some clients decode it and others do not.
    const std::string_view prefix = Query("prefix").value_or("");
    if (call_.operation() == OperationNamed("ListObjects") &&
        prefix.find_first_of("%+") == prefix.npos && XmlWriter("Prefix").Content(prefix).exact()) {
      xml_.Text("Prefix", prefix);
    } else {
      Name("Prefix", prefix);
    }
    if (const auto text = Query("delimiter"); text && !text->empty()) Name("Delimiter", *text);
    xml_.Number(limit_element, limit_).Bool("IsTruncated", truncated());
    if (encoded_) xml_.Text("EncodingType", "url");
  }

  void Objects(std::string_view element, bool with_owner) {
    for (const catalogpb::Listed& listed : reply_.objects()) {
      const catalogpb::Object& object = listed.object();
      xml_.Open(object.delete_marker() ? "DeleteMarker" : element);
      Name("Key", listed.key());
      if (element == "Version") {
        xml_.Text("VersionId", VersionText(object)).Bool("IsLatest", object.superseded() == 0);
      }
      xml_.Text("LastModified", XmlTime(object.modified()));
      if (!object.delete_marker()) {
        AddChecksumKind(object.checksum(), xml_.Text("ETag", QuotedEtag(object.etag())));
        xml_.Number("Size", object.size()).Text("StorageClass", "STANDARD");
      }
      if (with_owner) AddAccount("Owner", reply_.account(), xml_);
      xml_.Close();
    }
  }

  void Finish() {
    for (const std::string& prefix : reply_.prefixes()) {
      xml_.Open("CommonPrefixes");
      Name("Prefix", prefix);
      xml_.Close();
    }
    // A client would take a changed name for the real one.
    if (!xml_.exact()) {
      return call_.Fail(ErrorCode::kInvalidArgument,
                        "a name has characters that XML cannot hold; use encoding-type=url");
    }
    call_.ReplyXml(xml_);
  }

 private:
  Call& call_;
  const catalogpb::ReadReply& reply_;
  const uint32_t limit_;
  const bool encoded_;
  XmlWriter xml_;
  std::string scratch_;
};

// Reads the page after `after`. `fill` writes all but its common prefixes.
env::Routine<> ListKeys(Call& call, std::string_view root, std::string_view after,
                        void (*fill)(ListPage&)) {
  const Request& request = call.request();
  const bool uploads = call.operation() == OperationNamed("ListMultipartUploads");
  uint32_t limit = kMaxListed;
  if (auto error = ReadLimit(request, uploads ? "max-uploads" : "max-keys", &limit)) {
    co_return call.Fail(*error);
  }
  if (request.Query("encoding-type").value_or("url") != "url") {
    co_return call.Fail(ErrorCode::kInvalidArgument, "the only encoding-type is url");
  }
  catalogpb::Read read = call.NewRead();
  const bool versions = call.operation() == OperationNamed("ListObjectVersions");
  catalogpb::List& list = uploads    ? *read.mutable_list_uploads()
                          : versions ? *read.mutable_list_versions()
                                     : *read.mutable_list_objects();
  list.set_prefix(std::string(request.Query("prefix").value_or("")));
  list.set_delimiter(std::string(request.Query("delimiter").value_or("")));
  list.set_after(std::string(after));
  list.set_limit(limit);
  const std::string_view after_upload = request.Query("upload-id-marker").value_or("");
  if (uploads && !after.empty() && !after_upload.empty()) {
    list.set_after_upload(UploadIdOfText(after_upload));
  }
  if (const auto marker = request.Query("version-id-marker");
      versions && !marker.value_or("").empty()) {
    const std::optional<uint64_t> version = VersionOfText(*marker);
    if (!version || after.empty()) {
      co_return call.Fail(ErrorCode::kInvalidArgument,
                          "version-id-marker must come from a list, and needs its key-marker");
    }
    list.set_after_version(*version);
  }
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));
  ListPage page(call, root, reply, limit);
  fill(page);
  page.Finish();
}

void FillV1(ListPage& page) {
  page.Head("Name", "MaxKeys");
  page.Name("Marker", page.Query("marker").value_or(""));
  if (page.truncated()) page.Name("NextMarker", page.reply().next());
  page.Objects("Contents", true);
}

void FillV2(ListPage& page) {
  page.Head("Name", "MaxKeys");
  XmlWriter& xml = page.xml();
  xml.Number("KeyCount", page.reply().objects_size() + page.reply().prefixes_size());
  if (const auto token = page.Query("continuation-token")) xml.Text("ContinuationToken", *token);
  if (page.truncated()) xml.Text("NextContinuationToken", "t" + Hex(page.reply().next()));
  if (const auto after = page.Query("start-after")) page.Name("StartAfter", *after);
  page.Objects("Contents", page.Query("fetch-owner") == "true");
}

void FillVersions(ListPage& page) {
  page.Head("Name", "MaxKeys");
  page.Name("KeyMarker", page.Query("key-marker").value_or(""));
  page.xml().Text("VersionIdMarker", page.Query("version-id-marker").value_or(""));
  if (page.truncated()) {
    page.Name("NextKeyMarker", page.reply().next());
    // The id also marks the place of the version null, which the client may delete meanwhile.
    page.xml().Text("NextVersionIdMarker", VersionText(page.reply().next_id()));
  }
  page.Objects("Version", true);
}

void FillUploads(ListPage& page) {
  const catalogpb::ReadReply& reply = page.reply();
  XmlWriter& xml = page.xml();
  page.Head("Bucket", "MaxUploads");
  page.Name("KeyMarker", page.Query("key-marker").value_or(""));
  xml.Text("UploadIdMarker", page.Query("upload-id-marker").value_or(""));
  if (page.truncated()) {
    page.Name("NextKeyMarker", reply.next());
    xml.Text("NextUploadIdMarker", reply.next_id() == 0 ? "" : UploadIdText(reply.next_id()));
  }
  for (const catalogpb::Upload& upload : reply.uploads()) {
    xml.Open("Upload");
    page.Name("Key", upload.key());
    xml.Text("UploadId", UploadIdText(upload.id()));
    AddAccount("Initiator", reply.account(), xml);
    AddAccount("Owner", reply.account(), xml);
    xml.Text("StorageClass", "STANDARD").Text("Initiated", XmlTime(upload.created()));
    AddChecksumKind(upload.checksum(), xml);
    xml.Close();
  }
}

}  // namespace

env::Routine<> ListObjects(Call& call) {
  return ListKeys(call, "ListBucketResult", call.request().Query("marker").value_or(""), FillV1);
}

// A token is the position in hex, so it works on every member. A letter comes first, so that no
// client takes it for a number.
env::Routine<> ListObjectsV2(Call& call) {
  std::string_view token = call.request().Query("continuation-token").value_or("");
  if (token.starts_with('t')) token.remove_prefix(1);
  const auto position = FromHex(token);
  if (!position) {
    co_return call.Fail(ErrorCode::kInvalidArgument,
                        "continuation-token does not come from a list");
  }
  std::string_view after = *position;
  if (after.empty()) after = call.request().Query("start-after").value_or("");
  co_await ListKeys(call, "ListBucketResult", after, FillV2);
}

env::Routine<> ListObjectVersions(Call& call) {
  return ListKeys(call, "ListVersionsResult", call.request().Query("key-marker").value_or(""),
                  FillVersions);
}

env::Routine<> ListMultipartUploads(Call& call) {
  return ListKeys(call, "ListMultipartUploadsResult",
                  call.request().Query("key-marker").value_or(""), FillUploads);
}

env::Routine<> ListParts(Call& call) {
  const Request& request = call.request();
  uint32_t limit = kMaxListed;
  if (auto error = ReadLimit(request, "max-parts", &limit)) co_return call.Fail(*error);
  uint32_t after = 0;
  if (!request.Query("part-number-marker").value_or("").empty()) {
    after = kMaxParts;
    if (auto error = ReadLimit(request, "part-number-marker", &after)) co_return call.Fail(*error);
  }
  catalogpb::Read read = call.NewRead();
  read.mutable_list_parts()->set_upload(UploadIdOf(request));
  read.mutable_list_parts()->set_after(after);
  read.mutable_list_parts()->set_limit(limit);
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));

  XmlWriter xml("ListPartsResult");
  xml.Text("Bucket", request.bucket).Text("Key", request.key);
  xml.Text("UploadId", UploadIdText(reply.upload().id()));
  AddAccount("Initiator", reply.account(), xml);
  AddAccount("Owner", reply.account(), xml);
  xml.Text("StorageClass", "STANDARD");
  AddChecksumKind(reply.upload().checksum(), xml);
  xml.Number("PartNumberMarker", after);
  xml.Number("NextPartNumberMarker",
             reply.parts().empty() ? after : reply.parts().rbegin()->number());
  xml.Number("MaxParts", limit).Bool("IsTruncated", reply.truncated() && limit > 0);
  for (const catalogpb::Part& part : reply.parts()) {
    xml.Open("Part").Number("PartNumber", part.number());
    xml.Text("LastModified", XmlTime(part.modified())).Text("ETag", QuotedEtag(part.etag()));
    xml.Number("Size", part.list().bytes());
    // Without a chosen algorithm it is ours, and a client that resumes would send it back.
    if (AlgorithmOf(reply.upload().checksum())) AddChecksumValue(part.checksum(), {}, xml);
    xml.Close();
  }
  call.ReplyXml(xml);
}

}  // namespace cairn::s3
