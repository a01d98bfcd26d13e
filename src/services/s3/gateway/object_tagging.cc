// The operations on the tags of an object.
#include <utility>

#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

env::Routine<> SaveTags(Call& call, catalogpb::Write write, int status) {
  if (auto error = ReadVersion(call.request().Query("versionId"), write.mutable_set_tags())) {
    co_return call.Fail(*error);
  }
  const catalogpb::WriteReply reply = co_await call.Write(std::move(write));
  http::AnswerFields& fields = call.Fields();
  AddVersionFields(reply.object(), false, fields);
  call.Reply(status, fields);
}

}  // namespace

env::Routine<> GetObjectTagging(Call& call) {
  const catalogpb::ReadReply found = co_await ReadHead(call);
  XmlWriter xml("Tagging");
  WriteTags(found.tags(), xml.Open("TagSet"));
  http::AnswerFields& fields = call.Fields();
  AddVersionFields(found.object(), found.versioned(), fields);
  call.ReplyXml(xml, fields);
}

env::Routine<> PutObjectTagging(Call& call) {
  catalogpb::Write write = call.NewWrite();
  const auto parse = [&write](const XmlElement& root) {
    return ReadTagging(root, kMaxObjectTags, write.mutable_set_tags()->mutable_tags());
  };
  co_await ReadXml(call, "Tagging", parse);
  // The catalog takes a write without tags for DeleteObjectTagging, so ask for this action first.
  if (write.set_tags().tags().empty()) co_await call.Read(QuestionOf(call));
  co_await SaveTags(call, std::move(write), 200);
}

env::Routine<> DeleteObjectTagging(Call& call) { return SaveTags(call, call.NewWrite(), 204); }

}  // namespace cairn::s3
