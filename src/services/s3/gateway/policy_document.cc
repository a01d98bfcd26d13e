#include "src/services/s3/gateway/policy_document.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <string>
#include <vector>

#include "src/base/quoted.h"
#include "src/cluster/membership/ip_address.h"
#include "src/objects/catalog/policy.h"
#include "src/services/s3/gateway/policy_fit.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

using Json = boost::json::value;
using Statement = catalogpb::Policy::Statement;
using StatementCondition = catalogpb::Policy::Condition;

constexpr size_t kMaxPolicyBytes = 20 << 10;

struct ConditionOperator {
  std::string_view name;
  StatementCondition::Test test;
  bool negated = false;
};

constexpr auto kConditionOperators = std::to_array<ConditionOperator>({
    {"StringEquals", StatementCondition::EQUALS},
    {"StringNotEquals", StatementCondition::EQUALS, true},
    {"StringEqualsIgnoreCase", StatementCondition::EQUALS_IN_ANY_CASE},
    {"StringNotEqualsIgnoreCase", StatementCondition::EQUALS_IN_ANY_CASE, true},
    {"StringLike", StatementCondition::LIKE},
    {"StringNotLike", StatementCondition::LIKE, true},
    {"IpAddress", StatementCondition::IN_NETWORK},
    {"NotIpAddress", StatementCondition::IN_NETWORK, true},
    {"Bool", StatementCondition::EQUALS},
    {"Null", StatementCondition::IS_MISSING},
});

// False if no request has this value.
bool CanEqual(std::string_view key, std::string_view value) {
  if (key == "aws:securetransport") return value == "true" || value == "false";
  return key != objects::kPrincipalType || value == "Anonymous" || value == "User" ||
         value == "Account";
}

// Each member has one colon outside of strings.
size_t CountJsonMembers(std::string_view text) {
  size_t members = 0;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') in_string = !in_string;
    if (text[i] == ':' && !in_string) ++members;
    if (text[i] == '\\') ++i;
  }
  return members;
}

// After a fault it reads on, and keeps the first.
class PolicyReader {
 public:
  explicit PolicyReader(std::string_view bucket) : bucket_(bucket) {}

  const std::string& fault() const { return fault_; }

  void Read(std::string_view text, catalogpb::Policy* policy) {
    if (text.size() > kMaxPolicyBytes) return Refuse("it has more than 20 KiB");
    boost::json::error_code failure;
    const Json root = boost::json::parse({text.data(), text.size()}, failure);
    if (failure) return Refuse("it is not JSON: " + failure.message());
    // The parser would keep only one of them.
    if (CountJsonMembers(text) != CountJsonMembers(boost::json::serialize(root)))
      return Refuse("an object has the same name twice");
    for (const auto& [name, value] : Members("the document", root)) {
      if (name == "Statement") {
        for (const Json* statement : Items(name, *value))
          ReadStatement(*statement, policy->add_statements());
      } else if (name == "Version") {
        const std::string version = Text(name, *value);
        if (version != "2012-10-17" && version != "2008-10-17") Unknown("version", version);
      } else if (name != "Id" && name != "ID") {  // MinIO writes the second
        Unknown("element", name);
      }
    }
    if (policy->statements().empty()) Refuse("it has no Statement");
  }

 private:
  void Refuse(std::string why) {
    if (fault_.empty()) fault_ = std::move(why);
  }
  void Unknown(const std::string& what, std::string_view name) {
    Refuse("the " + what + " " + Quoted(name) + " is not understood");
  }

  std::vector<std::pair<std::string, const Json*>> Members(const std::string& name,
                                                           const Json& value) {
    std::vector<std::pair<std::string, const Json*>> members;
    if (const auto* object = value.if_object()) {
      for (const auto& member : *object)
        members.emplace_back(std::string(member.key()), &member.value());
    }
    if (members.empty()) Refuse(name + " must be an object that is not empty");
    return members;
  }

  // A single value counts as a list.
  std::vector<const Json*> Items(const std::string& name, const Json& value) {
    if (!value.is_array()) return {&value};
    std::vector<const Json*> items;
    for (const Json& item : value.get_array()) items.push_back(&item);
    if (items.empty()) Refuse("the list of " + Quoted(name) + " is empty");
    return items;
  }

  std::string Text(const std::string& name, const Json& value) {
    if (value.is_bool()) return value.get_bool() ? "true" : "false";
    if (!value.is_string()) {
      Refuse(Quoted(name) + " needs a string");
      return {};
    }
    std::string text(value.get_string().data(), value.get_string().size());
    if (text.find("${") != std::string::npos) Unknown("variable in", text);
    return text;
  }

  void ReadStatement(const Json& written, Statement* statement) {
    int effects = 0, principals = 0, actions = 0, resources = 0;
    for (const auto& [name, value] : Members("a Statement", written)) {
      const bool negated = name.starts_with("Not");
      if (name == "Effect") {
        ++effects;
        const std::string effect = Text(name, *value);
        if (effect != "Allow" && effect != "Deny") Unknown("effect", effect);
        statement->set_deny(effect != "Allow");
      } else if (name == "Principal" || name == "NotPrincipal") {
        ++principals;
        statement->set_not_principal(negated);
        ReadPrincipals(*value, statement);
      } else if (name == "Action" || name == "NotAction") {
        ++actions;
        statement->set_not_action(negated);
        for (const Json* item : Items(name, *value))
          statement->add_actions(ActionPattern(Text(name, *item)));
      } else if (name == "Resource" || name == "NotResource") {
        ++resources;
        statement->set_not_resource(negated);
        for (const Json* item : Items(name, *value))
          statement->add_resources(ResourcePattern(Text(name, *item)));
      } else if (name == "Condition") {
        if (value->is_object() && value->get_object().empty()) continue;
        for (const auto& [test, keys] : Members(name, *value))
          ReadConditions(test, *keys, statement);
      } else if (name != "Sid") {
        Unknown("element", name);
      }
    }
    if (effects != 1 || principals != 1 || actions != 1 || resources != 1)
      Refuse("a Statement needs one each of Effect, Principal, Action and Resource");
    if (statement->not_principal() && !statement->deny())
      Refuse("NotPrincipal needs the effect Deny");
    if (fault_.empty()) fault_ = FindMisfit(*statement, bucket_);
  }

  void ReadPrincipals(const Json& written, Statement* statement) {
    if (!written.is_object()) return AddPrincipal(Text("Principal", written), statement);
    for (const auto& [kind, names] : Members("Principal", written)) {
      if (kind != "AWS") Unknown("kind of principal", kind);
      for (const Json* name : Items(kind, *names)) AddPrincipal(Text(kind, *name), statement);
    }
  }

  void AddPrincipal(std::string_view name, Statement* statement) {
    constexpr std::string_view kIam = "arn:aws:iam::", kUser = "user/";
    if (name == "*") return statement->set_everybody(true);
    if (name.starts_with(kIam) && name.find('*') == std::string_view::npos) {
      std::string_view rest = name.substr(kIam.size());
      const std::string_view account = TakeUntil(':', rest);
      if (rest == "root" && !account.empty()) return statement->add_accounts(std::string(account));
      if (rest.starts_with(kUser) && rest != kUser && account.empty())
        return statement->add_users(std::string(rest.substr(kUser.size())));
    }
    Refuse("the principal " + Quoted(name) +
           " must be *, arn:aws:iam:::user/NAME or arn:aws:iam::ACCOUNT:root");
  }

  std::string ActionPattern(const std::string& written) {
    if (written == "*") return written;
    const std::string lower = absl::AsciiStrToLower(written);
    std::string pattern = lower.starts_with("s3:") ? lower.substr(3) : "";
    if (ActionsMatching(pattern).empty()) Unknown("action", written);
    return pattern;
  }

  // With a misspelled bucket, a Deny would protect nothing.
  std::string ResourcePattern(const std::string& written) {
    constexpr std::string_view kArn = "arn:aws:s3:::";
    if (written == "*") return written;
    std::string pattern = written.starts_with(kArn) ? written.substr(kArn.size()) : "";
    if (!objects::MatchesPattern(pattern.substr(0, pattern.find('/')), bucket_)) {
      Refuse("the resource " + Quoted(written) + " is not within " + std::string(kArn) + bucket_);
    }
    return pattern;
  }

  std::string ConditionKey(const std::string& written) {
    std::string key = absl::AsciiStrToLower(written);
    for (const std::string_view tag : {objects::kExistingTag, objects::kRequestTag}) {
      if (key.starts_with(tag)) key = std::string(tag) + written.substr(tag.size());
    }
    if (!IsConditionKey(key)) Unknown("condition key", written);
    return key;
  }

  void ReadConditions(const std::string& written, const Json& keys, Statement* statement) {
    constexpr std::string_view kIfExists = "IfExists";
    std::string_view name = written;
    if (name.ends_with(kIfExists) && !name.starts_with("Null"))
      name.remove_suffix(kIfExists.size());
    const auto known = std::ranges::find(kConditionOperators, name, &ConditionOperator::name);
    if (known == kConditionOperators.end()) return Unknown("condition operator", written);
    const bool networks = known->test == StatementCondition::IN_NETWORK;
    for (const auto& [key, values] : Members(written, keys)) {
      StatementCondition& condition = *statement->add_conditions();
      condition.set_test(known->test);
      condition.set_negated(known->negated);
      condition.set_if_exists(name != written);
      condition.set_key(ConditionKey(key));
      if (name != "Null" && networks != (condition.key() == "aws:sourceip"))
        Unknown("operator " + written + " for", key);
      for (const Json* item : Items(key, *values)) {
        const std::string text = Text(key, *item);
        std::string value = networks ? membership::IpNetworkBytes(text) : text;
        if (networks && value.empty()) Unknown("network", text);
        if (name == "Bool" || name == "Null") {
          absl::AsciiStrToLower(&value);
          if (value != "true" && value != "false") Refuse(written + " needs true or false");
        }
        if (known->test == StatementCondition::EQUALS && !CanEqual(condition.key(), value))
          Refuse(Quoted(key) + " is never " + Quoted(value));
        // The gateway leaves this slash out too.
        if (condition.key() == "s3:x-amz-copy-source" && value.starts_with('/')) value.erase(0, 1);
        condition.add_values(std::move(value));
      }
    }
  }

  const std::string bucket_;
  std::string fault_;
};

}  // namespace

MaybeError ParseBucketPolicy(std::string_view text, std::string_view bucket,
                             catalogpb::Policy* policy) {
  PolicyReader reader(bucket);
  reader.Read(text, policy);
  if (!reader.fault().empty()) {
    return Error{ErrorCode::kMalformedPolicy,
                 "the policy is refused: " + reader.fault() + "; see docs/using/s3-policies.md"};
  }
  policy->set_text(std::string(text));
  return std::nullopt;
}

}  // namespace cairn::s3
