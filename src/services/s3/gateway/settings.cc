// Gets, sets and removes a setting of a bucket.
#include "src/services/s3/gateway/settings.h"

#include <array>
#include <utility>

#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

struct SettingForm {
  std::string_view root;
  ErrorCode missing;
  int status_of_put;
  MaybeError (*read)(const XmlElement&, catalogpb::Setting*);
  void (*write)(const catalogpb::Setting&, XmlWriter&);
};

MaybeError ReadBucketTags(const XmlElement& root, catalogpb::Setting* setting) {
  return ReadTagging(root, kMaxBucketTags, setting->mutable_tags());
}

void WriteBucketTags(const catalogpb::Setting& setting, XmlWriter& xml) {
  WriteTags(setting.tags(), xml.Open("TagSet"));
}

// In the order of the kinds.
constexpr std::array<SettingForm, catalogpb::Setting::Kind_ARRAYSIZE> kSettingForms = {{
    {"Tagging", ErrorCode::kNoSuchTagSet, 204, ReadBucketTags, WriteBucketTags},
    {"CORSConfiguration", ErrorCode::kNoSuchCORSConfiguration, 200, ReadCorsRules, WriteCorsRules},
    {"LifecycleConfiguration", ErrorCode::kNoSuchLifecycleConfiguration, 200, ReadLifecycleRules,
     WriteLifecycleRules},
}};

}  // namespace

env::Routine<> GetSetting(Call& call, catalogpb::Setting::Kind kind) {
  catalogpb::Read read = call.NewRead();
  read.set_get_setting(kind);
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));
  const SettingForm& form = kSettingForms.at(kind);
  if (reply.setting().ByteSizeLong() == 0) {
    co_return call.Fail(form.missing, "the bucket has no " + std::string(form.root));
  }
  XmlWriter xml(form.root);
  form.write(reply.setting(), xml);
  http::AnswerFields& fields = call.Fields();
  // Terraform waits for this default, although there are no transitions.
  if (kind == catalogpb::Setting::LIFECYCLE)
    fields.Add("x-amz-transition-default-minimum-object-size", "all_storage_classes_128K");
  call.ReplyXml(xml, fields);
}

env::Routine<> PutSetting(Call& call, catalogpb::Setting::Kind kind) {
  const SettingForm& form = kSettingForms.at(kind);
  catalogpb::Write write = call.NewWrite();
  write.mutable_set_setting()->set_kind(kind);
  const auto parse = [&](const XmlElement& root) {
    return form.read(root, write.mutable_set_setting());
  };
  co_await ReadXml(call, form.root, parse);
  co_await call.Write(std::move(write));
  call.Reply(form.status_of_put);
}

env::Routine<> DeleteSetting(Call& call, catalogpb::Setting::Kind kind) {
  catalogpb::Write write = call.NewWrite();
  write.mutable_set_setting()->set_kind(kind);
  co_await call.Write(std::move(write));
  call.Reply(204);
}

}  // namespace cairn::s3
