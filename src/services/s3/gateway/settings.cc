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

void SaveSetting(Call& call, catalogpb::Setting::Kind kind, catalogpb::Setting setting,
                 int status) {
  catalogpb::Write write = call.NewWrite();
  setting.set_kind(kind);
  *write.mutable_set_setting() = std::move(setting);
  call.Write(std::move(write),
             [&call, status](const catalogpb::WriteReply&) { call.Reply(status); });
}

}  // namespace

void GetSetting(Call& call, catalogpb::Setting::Kind kind) {
  catalogpb::Read read = call.NewRead();
  read.set_get_setting(kind);
  call.Read(std::move(read), [&call, kind](const catalogpb::ReadReply& reply) {
    const SettingForm& form = kSettingForms.at(kind);
    if (reply.setting().ByteSizeLong() == 0) {
      return call.Fail(form.missing, "the bucket has no " + std::string(form.root));
    }
    XmlWriter xml(form.root);
    form.write(reply.setting(), xml);
    call.ReplyXml(xml);
  });
}

void PutSetting(Call& call, catalogpb::Setting::Kind kind) {
  ReadDocument(call, [&call, kind](std::string_view document) {
    const SettingForm& form = kSettingForms.at(kind);
    XmlElement root;
    catalogpb::Setting setting;
    if (auto error = ParseXml(document, form.root, &root)) return call.Fail(*error);
    if (auto error = form.read(root, &setting)) return call.Fail(*error);
    SaveSetting(call, kind, std::move(setting), form.status_of_put);
  });
}

void DeleteSetting(Call& call, catalogpb::Setting::Kind kind) { SaveSetting(call, kind, {}, 204); }

}  // namespace cairn::s3
