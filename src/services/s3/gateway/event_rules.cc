// A bucket's notification configuration. It names webhooks by their ARNs, and never a URL.
#include <absl/strings/ascii.h>

#include <string>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/event_json.h"
#include "src/services/s3/gateway/events.h"

namespace cairn::s3 {
namespace {

constexpr std::string_view kEventRulesRoot = "NotificationConfiguration";

Error BadEventRule(std::string why) { return {ErrorCode::kInvalidArgument, std::move(why)}; }

MaybeError ReadKeyFilter(const XmlElement& element, catalogpb::EventFilter* filter) {
  for (const XmlElement& key : element.children) {
    if (key.name != "S3Key") return BadEventRule("a Filter can only have S3Key");
    for (const XmlElement& rule : key.children) {
      const std::string name = absl::AsciiStrToLower(std::string(rule.TextOf("Name").value_or("")));
      std::string& value = name == "prefix" ? *filter->mutable_prefix() : *filter->mutable_suffix();
      if ((name != "prefix" && name != "suffix") || !value.empty())
        return BadEventRule("a Filter can have one FilterRule named prefix, and one named suffix");
      value = rule.TextOf("Value").value_or("");
      if (value.size() > objects::kMaxKeyBytes)
        return BadEventRule("the " + name + " is longer than a key can be");
    }
  }
  return RemoveWildcards(filter);
}

MaybeError ReadEventRule(const XmlElement& element, catalogpb::EventRules::Rule* rule) {
  if (element.name != "QueueConfiguration")
    return BadEventRule("events go only to webhooks; name one in a QueueConfiguration");
  rule->set_id(std::string(element.TextOf("Id").value_or("")));
  rule->set_arn(std::string(Trim(element.TextOf("Queue").value_or(""))));
  const std::vector<std::string_view> parts = Split(rule->arn(), ':');
  if (!rule->arn().starts_with("arn:minio:sqs:") || parts.size() != 6 || parts[5] != "webhook")
    return BadEventRule("a Queue must be arn:minio:sqs::NAME:webhook; see `cairn webhook ls`");
  rule->set_webhook(std::string(parts[4]));
  for (const XmlElement& child : element.children) {
    MaybeError error;
    if (child.name == "Filter") {
      error = ReadKeyFilter(child, rule->mutable_filter());
    } else if (child.name == "Event") {
      rule->add_names(std::string(Trim(child.text)));
      error = AddEventName(Trim(child.text), rule->mutable_filter());
    }
    if (error) return error;
  }
  if (rule->names().empty()) return BadEventRule("a QueueConfiguration needs an Event");
  return std::nullopt;
}

void WriteEventRule(const catalogpb::EventRules::Rule& rule, XmlWriter& xml) {
  xml.Open("QueueConfiguration").Text("Id", rule.id()).Text("Queue", rule.arn());
  for (const std::string& name : rule.names()) xml.Text("Event", name);
  const catalogpb::EventFilter& filter = rule.filter();
  if (!filter.prefix().empty() || !filter.suffix().empty()) {
    xml.Open("Filter").Open("S3Key");
    const auto add = [&xml](std::string_view name, std::string_view value) {
      if (!value.empty()) xml.Open("FilterRule").Text("Name", name).Text("Value", value).Close();
    };
    add("prefix", filter.prefix());
    add("suffix", filter.suffix());
    xml.Close().Close();
  }
  xml.Close();
}

}  // namespace

MaybeError AddEventName(std::string_view name, catalogpb::EventFilter* filter) {
  const std::optional<uint32_t> kinds = KindsOfEventName(name);
  if (!kinds) {
    return BadEventRule("there is no event " + Quoted(name) +
                        "; try s3:ObjectCreated:* or s3:ObjectRemoved:*");
  }
  filter->set_kinds(filter->kinds() | *kinds);
  return std::nullopt;
}

MaybeError RemoveWildcards(catalogpb::EventFilter* filter) {
  std::string& prefix = *filter->mutable_prefix();
  std::string& suffix = *filter->mutable_suffix();
  prefix.erase(prefix.find_last_not_of('*') + 1);
  suffix.erase(0, suffix.find_first_not_of('*'));
  for (const std::string* text : {&prefix, &suffix}) {
    if (text->find_first_of("*?") == std::string::npos) continue;
    return BadEventRule("the filter " + Quoted(*text) +
                        " has a wildcard; give the text before it as the prefix, and the text "
                        "after it as the suffix");
  }
  return std::nullopt;
}

env::Routine<> GetEventRules(Call& call) {
  catalogpb::Read read = call.NewRead();
  read.mutable_events()->set_rules(true);
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));
  XmlWriter xml(kEventRulesRoot);
  for (const auto& rule : reply.event_answer().rules().rules()) WriteEventRule(rule, xml);
  call.ReplyXml(xml);
}

env::Routine<> PutEventRules(Call& call) {
  catalogpb::Write write = call.NewWrite();
  catalogpb::EventRules* rules = write.mutable_events()->mutable_set_rules();
  const auto parse = [rules](const XmlElement& root) -> MaybeError {
    for (const XmlElement& child : root.children) {
      if (MaybeError error = ReadEventRule(child, rules->add_rules())) return error;
    }
    if (rules->rules_size() <= objects::kMaxEventRules) return std::nullopt;
    return BadEventRule("a bucket has at most " + std::to_string(objects::kMaxEventRules) +
                        " QueueConfigurations");
  };
  co_await ReadXml(call, kEventRulesRoot, parse);
  co_await call.Write(std::move(write));
  call.Reply(200);
}

}  // namespace cairn::s3
