// Lifecycle rules in XML. A rule deletes data, so an element that is not known is never ignored.
#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/objects/catalog/limits.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

using catalogpb::LifecycleRule;

constexpr uint64_t kMaxRuleDays = 1'000'000;

Error Misplaced(const XmlElement& element) {
  if (element.name.ends_with("Transition")) {
    return {ErrorCode::kNotImplemented, "there are no transitions: the only class is STANDARD"};
  }
  return {ErrorCode::kMalformedXML, "a rule cannot have this " + element.name + " here"};
}

MaybeError CheckNoneTwice(const XmlElement& parent) {
  std::set<std::string_view> names;
  for (const XmlElement& child : parent.children) {
    if (!names.insert(child.name).second && child.name != "Tag") return Misplaced(child);
  }
  return std::nullopt;
}

MaybeError ReadCondition(const XmlElement& element, LifecycleRule* rule) {
  const std::optional<uint64_t> size = ParseNumber(Trim(element.text));
  if (element.children.size() > (element.name == "Tag" ? 2U : 0U)) {
    return Misplaced(element.children.back());
  }
  if (element.name == "Tag") return ReadTag(element, rule->mutable_tags());
  // Of two prefixes both must hold, so one must begin with the other.
  if (element.name == "Prefix" && rule->has_prefix() && rule->prefix().starts_with(element.text)) {
    return std::nullopt;
  }
  if (element.name == "Prefix" && element.text.starts_with(rule->prefix()) &&
      element.text.size() <= kMaxKeyBytes) {
    rule->set_prefix(element.text);
  } else if (element.name == "ObjectSizeGreaterThan" && size && !rule->has_larger_than()) {
    rule->set_larger_than(*size);
  } else if (element.name == "ObjectSizeLessThan" && size && !rule->has_smaller_than()) {
    rule->set_smaller_than(*size);
  } else {
    return Misplaced(element);
  }
  return std::nullopt;
}

// For a Filter, or its And.
MaybeError ReadFilter(const XmlElement& filter, LifecycleRule* rule) {
  if (const std::string_view text = Trim(filter.text); !text.empty()) {
    return Error{ErrorCode::kMalformedXML, filter.name + " cannot have the text " + Quoted(text) +
                                               "; put a prefix into the element Prefix"};
  }
  rule->set_has_filter(true);
  for (const XmlElement& element : filter.children) {
    const bool joins = element.name == "And" && filter.name != "And";
    if (auto error = joins ? ReadFilter(element, rule) : ReadCondition(element, rule)) return error;
  }
  return std::nullopt;
}

MaybeError ReadDate(std::string_view text, LifecycleRule* rule) {
  const int64_t date = ParseXmlTime(text).value_or(0) * 1000;
  if (date <= 0 || date % objects::kDayMillis != 0) {
    return Error{ErrorCode::kInvalidArgument, "Date must be a midnight, like 2026-01-02T00:00:00Z"};
  }
  rule->set_date(date);
  return std::nullopt;
}

MaybeError ReadAction(const XmlElement& action, const XmlElement& element, LifecycleRule* rule) {
  const std::string path = action.name + "/" + element.name;
  const std::string_view text = Trim(element.text);
  if (path == "Expiration/Date") return ReadDate(text, rule);
  if (path == "Expiration/ExpiredObjectDeleteMarker" && (text == "true" || text == "false")) {
    rule->set_lone_markers(text == "true");
    return std::nullopt;
  }
  if (path == "Expiration/ExpiredObjectAllVersions" && (text == "true" || text == "false")) {
    rule->set_all_versions(text == "true");
    return std::nullopt;
  }
  // The second is MinIO's earlier name.
  const bool keeps = path == "NoncurrentVersionExpiration/NewerNoncurrentVersions" ||
                     path == "NoncurrentVersionExpiration/MaxNoncurrentVersions";
  const auto set = keeps                                ? &LifecycleRule::set_kept_versions
                   : path == "Expiration/Days"          ? &LifecycleRule::set_days
                   : path == "DelMarkerExpiration/Days" ? &LifecycleRule::set_marker_days
                   : path == "NoncurrentVersionExpiration/NoncurrentDays"
                       ? &LifecycleRule::set_noncurrent_days
                   : path == "AbortIncompleteMultipartUpload/DaysAfterInitiation"
                       ? &LifecycleRule::set_upload_days
                       : nullptr;
  if (set == nullptr) return Misplaced(element);
  const uint64_t number = ParseNumber(text).value_or(0),
                 most = keeps ? kMaxKeptVersions : kMaxRuleDays;
  if (number < 1 || number > most) {
    return Error{ErrorCode::kInvalidArgument,
                 element.name + " must be a number from 1 to " + std::to_string(most)};
  }
  (rule->*set)(static_cast<uint32_t>(number));
  return std::nullopt;
}

MaybeError ReadRuleElement(const XmlElement& element, LifecycleRule* rule) {
  if (auto error = CheckNoneTwice(element)) return error;
  if (element.name == "Filter") return ReadFilter(element, rule);
  if (element.name == "Prefix") return ReadCondition(element, rule);
  if (element.name == "ID" || element.name == "Status") return std::nullopt;
  if (element.children.empty() || element.name.ends_with("Transition")) return Misplaced(element);
  for (const XmlElement& detail : element.children) {
    if (auto error = ReadAction(element, detail, rule)) return error;
  }
  return std::nullopt;
}

MaybeError CheckRule(const LifecycleRule& rule) {
  const auto refuse = [&](const char* why) {
    return Error{ErrorCode::kInvalidRequest, "the rule " + Quoted(rule.id()) + " " + why};
  };
  const bool picks = !rule.tags().empty() || rule.has_larger_than() || rule.has_smaller_than();
  if (rule.days() != 0 && rule.date() != 0) return refuse("has both Days and Date");
  if (rule.all_versions() && rule.days() == 0)
    return refuse("needs Days for ExpiredObjectAllVersions");
  if (picks && (rule.upload_days() != 0 || rule.lone_markers() || rule.marker_days() != 0)) {
    return refuse("can choose uploads and delete markers only by a prefix");
  }
  if (rule.days() == 0 && rule.date() == 0 && !rule.has_lone_markers() &&
      rule.noncurrent_days() == 0 && rule.upload_days() == 0 && rule.kept_versions() == 0 &&
      rule.marker_days() == 0) {
    return refuse("has no action");
  }
  return std::nullopt;
}

MaybeError ReadRule(const XmlElement& written, LifecycleRule* rule) {
  if (written.name != "Rule") return Misplaced(written);
  if (auto error = CheckNoneTwice(written)) return error;
  const std::string_view status = Trim(written.TextOf("Status").value_or(""));
  if (status != "Enabled" && status != "Disabled") {
    return Error{ErrorCode::kMalformedXML, "a rule's Status must be Enabled or Disabled"};
  }
  rule->set_enabled(status == "Enabled");
  for (const XmlElement& element : written.children) {
    if (auto error = ReadRuleElement(element, rule)) return error;
  }
  return CheckRule(*rule);
}

void WriteFilter(const LifecycleRule& rule, XmlWriter& xml) {
  const int conditions = rule.tags_size() + int{rule.has_prefix()} + int{rule.has_larger_than()} +
                         int{rule.has_smaller_than()};
  const bool has_filter = rule.has_filter() || conditions == 0;
  if (has_filter) xml.Open("Filter");
  if (conditions > 1) xml.Open("And");
  if (rule.has_prefix()) xml.Text("Prefix", rule.prefix());
  WriteTags(rule.tags(), xml);
  if (rule.has_larger_than()) xml.Number("ObjectSizeGreaterThan", rule.larger_than());
  if (rule.has_smaller_than()) xml.Number("ObjectSizeLessThan", rule.smaller_than());
  if (conditions > 1) xml.Close();
  if (has_filter) xml.Close();
}

void WriteActions(const LifecycleRule& rule, XmlWriter& xml) {
  if (rule.days() != 0 || rule.date() != 0 || rule.has_lone_markers()) {
    xml.Open("Expiration");
    if (rule.days() != 0) xml.Number("Days", rule.days());
    if (rule.date() != 0) xml.Text("Date", XmlTime(rule.date()));
    if (rule.all_versions()) xml.Bool("ExpiredObjectAllVersions", true);
    if (rule.has_lone_markers()) xml.Bool("ExpiredObjectDeleteMarker", rule.lone_markers());
    xml.Close();
  }
  if (rule.marker_days() != 0)
    xml.Open("DelMarkerExpiration").Number("Days", rule.marker_days()).Close();
  if (rule.noncurrent_days() != 0 || rule.kept_versions() != 0) {
    xml.Open("NoncurrentVersionExpiration");
    if (rule.noncurrent_days() != 0) xml.Number("NoncurrentDays", rule.noncurrent_days());
    if (rule.kept_versions() != 0) xml.Number("NewerNoncurrentVersions", rule.kept_versions());
    xml.Close();
  }
  if (rule.upload_days() != 0) {
    xml.Open("AbortIncompleteMultipartUpload");
    xml.Number("DaysAfterInitiation", rule.upload_days()).Close();
  }
}

}  // namespace

MaybeError ReadLifecycleRules(const XmlElement& root, catalogpb::Setting* setting) {
  if (root.children.empty() || root.children.size() > kMaxLifecycleRules) {
    return Error{ErrorCode::kMalformedXML, "there must be 1 to 1000 elements Rule"};
  }
  std::set<std::string> ids;
  for (const XmlElement& written : root.children) {
    if (written.name == "ExpiryUpdatedAt" && root.Child("Rule") != nullptr)
      continue;  // MinIO's note
    LifecycleRule& rule = *setting->add_lifecycle();
    rule.set_id(std::string(written.TextOf("ID").value_or("")));
    if (rule.id().empty()) rule.set_id("unnamed-" + std::to_string(setting->lifecycle_size()));
    if (rule.id().size() > kMaxRuleIdBytes || !ids.insert(rule.id()).second) {
      return Error{ErrorCode::kInvalidArgument, "each rule needs another ID, of 255 bytes at most"};
    }
    if (auto error = ReadRule(written, &rule)) return error;
  }
  return std::nullopt;
}

void WriteLifecycleRules(const catalogpb::Setting& setting, XmlWriter& xml) {
  for (const LifecycleRule& rule : setting.lifecycle()) {
    WriteFilter(rule, xml.Open("Rule").Text("ID", rule.id()));
    WriteActions(rule, xml.Text("Status", rule.enabled() ? "Enabled" : "Disabled"));
    xml.Close();
  }
}

}  // namespace cairn::s3
