#include "src/operations/imports/s3/minio_policy.h"

#include <fnmatch.h>

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <utility>

#include "src/base/invalid.h"

namespace cairn::s3_import {
namespace {

namespace json = boost::json;

// MinIO judges a request for the second action by the first.
struct ActionTwins {
  const char* plain;
  const char* on_version;
  bool counts_alone;  // whether naming only the second has an effect there
};

constexpr auto kActionTwins = std::to_array<ActionTwins>({
    {"s3:GetObject", "s3:GetObjectVersion", true},
    {"s3:ListBucket", "s3:ListBucketVersions", true},
    {"s3:DeleteObject", "s3:DeleteObjectVersion", false},
    {"s3:GetObjectTagging", "s3:GetObjectVersionTagging", false},
    {"s3:PutObjectTagging", "s3:PutObjectVersionTagging", false},
    {"s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging", false},
});

bool IsDeny(const json::value& statement) {
  return WordsIn(statement.get_object(), "Effect").contains("Deny");
}

bool IsForEverybody(const json::object& statement) {
  const json::value* const who = statement.if_contains("Principal");
  return (who != nullptr && who->is_object() ? WordsIn(who->get_object(), "AWS")
                                             : WordsIn(statement, "Principal"))
      .contains("*");
}

json::object& ObjectIn(json::object& parent, const char* name) {
  json::value& child = parent[name];
  return child.is_object() ? child.get_object() : child.emplace_object();
}

// False: the statement has no action left.
Result<bool> TranslateActions(json::object& statement, bool denies, PolicyWords* changes) {
  const bool negated = statement.contains("NotAction");
  const char* const element = negated ? "NotAction" : "Action";
  PolicyWords actions = WordsIn(statement, element);
  const auto names = [&](const char* action) {
    return std::ranges::any_of(actions, [action](const std::string& pattern) {
      return fnmatch(pattern.c_str(), action, 0) == 0;
    });
  };
  const auto add = [&](const char* action, const std::string& beside) {
    if (names(action)) return;
    actions.insert(action);
    changes->insert(beside + " also covers " + action);
  };
  if (names("s3:GetObjectVersion")) add("s3:GetObject", "s3:GetObjectVersion");
  for (const ActionTwins& twins : kActionTwins) {
    if (names(twins.plain)) {
      add(twins.on_version, twins.plain);
    } else if (denies == negated && !twins.counts_alone && names(twins.on_version)) {
      const std::string name = twins.on_version;
      actions.erase(name);
      if (names(twins.on_version) || (negated && actions.empty()))
        return Invalid("its policy would allow " + name + " here, but does not at MinIO");
      changes->insert(name + " alone allows nothing, and is left out");
    }
  }
  json::array& list = statement[element].emplace_array();
  for (const std::string& action : actions) list.emplace_back(action.c_str());
  return !actions.empty();
}

}  // namespace

const json::object& ObjectOf(const json::value* value) {
  static const json::object kNone;
  return value != nullptr && value->is_object() ? value->get_object() : kNone;
}

std::string TextOf(const json::value* value) {
  if (value == nullptr || !value->is_string()) return {};
  return {value->get_string().data(), value->get_string().size()};
}

PolicyWords WordsIn(const json::object& parent, const char* name) {
  PolicyWords words;
  const json::value* const value = parent.if_contains(name);
  if (value == nullptr) return words;
  const json::array items = value->is_array() ? value->get_array() : json::array(1, *value);
  for (const json::value& item : items) {
    if (item.is_string()) words.insert(TextOf(&item));
  }
  return words;
}

Result<TranslatedPolicy> TranslateMinioPolicy(const std::string& text) {
  boost::system::error_code failure;
  json::value root = json::parse(text, failure);
  json::array* const statements =
      root.is_object() ? root.get_object()["Statement"].if_array() : nullptr;
  if (statements == nullptr || !std::ranges::all_of(*statements, &json::value::is_object))
    return Invalid("its policy is not like MinIO's");
  PolicyWords changes;
  json::array kept;
  for (json::value& statement : *statements) {
    if (!IsForEverybody(statement.get_object())) {
      changes.insert("statements for named principals have no effect, and are left out");
      continue;
    }
    const Result<bool> stays =
        TranslateActions(statement.get_object(), IsDeny(statement), &changes);
    if (!stays.ok()) return stays.status();
    if (*stays) kept.push_back(statement);
  }
  // Each Allow gets the condition too. Otherwise any access key would have it without the Deny.
  // And a variable would give users what MinIO gives to nobody.
  if (std::ranges::any_of(kept, IsDeny) || text.find("${") != text.npos) {
    changes.insert("it binds only unsigned requests");
    for (json::value& statement : kept)
      ObjectIn(ObjectIn(statement.get_object(), "Condition"), "StringEquals")["aws:PrincipalType"] =
          "Anonymous";
  }
  if (kept.empty()) return TranslatedPolicy{"", changes};
  *statements = std::move(kept);
  return TranslatedPolicy{changes.empty() ? text : json::serialize(root), changes};
}

}  // namespace cairn::s3_import
