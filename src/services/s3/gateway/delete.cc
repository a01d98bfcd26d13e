// DeleteObject and DeleteObjects.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/services/s3/gateway/conditions.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

MaybeError ReadSizeAndTime(std::optional<std::string_view> size,
                           std::optional<std::string_view> time,
                           catalogpb::Conditions* conditions) {
  if (size) {
    const auto bytes = ParseNumber(Trim(*size));
    if (!bytes) return Error{ErrorCode::kInvalidArgument, "the size to match is not a number"};
    conditions->set_if_size(*bytes);
  }
  if (time) {
    auto second = ParseHttpTime(Trim(*time));
    if (!second) second = ParseXmlTime(Trim(*time));
    if (!second) return Error{ErrorCode::kInvalidArgument, "the time to match cannot be read"};
    conditions->set_if_modified_second(*second);
  }
  return std::nullopt;
}

// One key of DeleteObjects.
struct Deletion {
  std::string key;
  std::optional<std::string> version;
  MaybeError error;  // set: it is not sent to the store
};

MaybeError ReadTarget(const XmlElement& object, const Deletion& deletion,
                      catalogpb::Delete::Target* target) {
  if (auto error = CheckKey(deletion.key)) return error;
  if (!deletion.version.value_or("").empty() && ReadVersion(*deletion.version, target)) {
    return ErrorOfOutcome(catalogpb::NO_SUCH_VERSION);
  }
  target->set_key(deletion.key);
  catalogpb::Conditions& conditions = *target->mutable_conditions();
  if (const auto etag = object.TextOf("ETag")) {
    conditions.add_if_match(std::string(BareEtag(Trim(*etag))));
  }
  return ReadSizeAndTime(object.TextOf("Size"), object.TextOf("LastModifiedTime"), &conditions);
}

MaybeError ReadDeletions(const XmlElement& root, std::vector<Deletion>* deletions,
                         catalogpb::Delete* order) {
  for (const XmlElement& object : root.children) {
    if (object.name != "Object") continue;
    const auto key = object.TextOf("Key");
    if (!key) return Error{ErrorCode::kMalformedXML, "an Object has no Key"};
    if (deletions->size() == kMaxDeleted) {
      return Error{ErrorCode::kMalformedXML, "one request deletes at most 1000 objects"};
    }
    Deletion& deletion = deletions->emplace_back();
    deletion.key = *key;
    if (const auto version = object.TextOf("VersionId")) deletion.version = *version;
    catalogpb::Delete::Target target;
    deletion.error = ReadTarget(object, deletion, &target);
    if (!deletion.error) *order->add_targets() = std::move(target);
  }
  if (deletions->empty()) return Error{ErrorCode::kMalformedXML, "Delete names no Object"};
  return std::nullopt;
}

}  // namespace

env::Routine<> DeleteObject(Call& call) {
  const Request& request = call.request();
  catalogpb::Write write = call.NewWrite();
  catalogpb::Delete::Target& target = *write.mutable_delete_objects()->add_targets();
  target.mutable_key()->swap(*write.mutable_key());
  if (auto error = ReadVersion(request.Query("versionId"), &target)) co_return call.Fail(*error);
  ReadWriteConditions(request, target.mutable_conditions());
  if (auto error = ReadSizeAndTime(request.Header("x-amz-if-match-size"),
                                   request.Header("x-amz-if-match-last-modified-time"),
                                   target.mutable_conditions())) {
    co_return call.Fail(*error);
  }
  const catalogpb::WriteReply reply = co_await call.Write(std::move(write));
  if (reply.deleted(0) != catalogpb::OK) co_return call.Fail(reply.deleted(0));
  http::AnswerFields& fields = call.Fields();
  for (const catalogpb::Object& version : reply.versions()) {
    AddVersionFields(version, version.id() != 0, fields);
  }
  call.Reply(204, fields);
}

env::Routine<> DeleteObjects(Call& call) {
  catalogpb::Write write = call.NewWrite();
  std::vector<Deletion> deletions;
  bool quiet = false;
  const auto parse = [&](const XmlElement& root) {
    quiet = Trim(root.TextOf("Quiet").value_or("")) == "true";
    return ReadDeletions(root, &deletions, write.mutable_delete_objects());
  };
  co_await ReadXml(call, "Delete", parse);
  const catalogpb::WriteReply reply = co_await call.Write(std::move(write));

  XmlWriter xml("DeleteResult");
  int next = 0;
  for (const Deletion& deletion : deletions) {
    MaybeError error = deletion.error;
    catalogpb::Object version;
    if (!error) {
      if (next < reply.versions_size()) version = reply.versions(next);
      const catalogpb::Outcome outcome = reply.deleted(next++);
      if (outcome != catalogpb::OK) error = ErrorOfOutcome(outcome);
    }
    call.Audit(deletion.key, error ? HttpStatusOf(error->code) : 200,
               error ? NameOf(error->code) : "");
    if (!error && quiet) continue;
    xml.Open(error ? "Error" : "Deleted").Text("Key", deletion.key);
    if (deletion.version) xml.Text("VersionId", *deletion.version);
    if (version.delete_marker()) {
      xml.Bool("DeleteMarker", true).Text("DeleteMarkerVersionId", VersionText(version));
    }
    if (error) xml.Text("Code", NameOf(error->code)).Text("Message", error->message);
    xml.Close();
  }
  call.ReplyXml(xml);
}

}  // namespace cairn::s3
