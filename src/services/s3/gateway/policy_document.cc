#include "src/services/s3/gateway/policy_document.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <boost/json/parser.hpp>
#include <boost/json/serialize.hpp>
#include <string>
#include <vector>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/membership/ip_address.h"
#include "src/objects/catalog/policy.h"
#include "src/services/s3/gateway/policy_fit.h"
#include "src/services/s3/gateway/records.h"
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
  int shift = 0;  // added to a number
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
    {"NumericEquals", StatementCondition::EQUALS},
    {"NumericNotEquals", StatementCondition::EQUALS, true},
    {"NumericLessThan", StatementCondition::LESS},
    {"NumericLessThanEquals", StatementCondition::LESS, false, 1},
    {"NumericGreaterThan", StatementCondition::GREATER},
    {"NumericGreaterThanEquals", StatementCondition::GREATER, false, -1},
    {"Bool", StatementCondition::EQUALS},
    {"Null", StatementCondition::IS_MISSING},
});

bool SuitsKey(const ConditionOperator& test, const KeyOfCondition& key) {
  using enum KeyOfCondition::Type;
  if (test.test == StatementCondition::IS_MISSING) return true;
  if (test.name.starts_with("Numeric")) return key.type == kNumber;
  if (key.type == kVersion || key.type == kNumber)
    return test.test == StatementCondition::EQUALS && test.name != "Bool";
  return (test.test == StatementCondition::IN_NETWORK) == (key.type == kAddress);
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

// Such as kms:Decrypt. With a wildcard before the colon, it could be one of S3.
bool IsOfAnotherService(const Json& action) {
  if (!action.is_string()) return false;
  const std::string lower = absl::AsciiStrToLower(action.get_string().c_str());
  const size_t colon = lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-");
  return colon != 0 && colon != lower.npos && lower[colon] == ':' && !lower.starts_with("s3:");
}

bool IsOnlyForOtherServices(const Json& statement) {
  const auto* const members = statement.if_object();
  if (members == nullptr || members->contains("NotAction")) return false;
  const Json* const actions = members->if_contains("Action");
  if (actions == nullptr) return false;
  const auto* const list = actions->if_array();
  return list == nullptr ? IsOfAnotherService(*actions)
                         : !list->empty() && std::ranges::all_of(*list, IsOfAnotherService);
}

// Programs write one policy for S3 and other services, whose names have become empty patterns.
// What matches nothing does no harm where it allows. Where it forbids, it may be misspelled.
std::string FindSessionMisfit(const Statement& statement, bool stored) {
  for (const std::string& action : statement.actions()) {
    if (action.empty()) continue;
    const bool is_alias =
        action == objects::kListAllBuckets ||
        (stored && (objects::MatchesPattern(action, objects::kGetAttributes) ||
                    objects::MatchesPattern(action, objects::kGetVersionAttributes)));
    if (statement.deny() != statement.not_action() && ActionsMatching(action).empty() && !is_alias)
      return "the action " + Quoted("s3:" + action) + " is not understood";
    if (statement.deny() != statement.not_resource() &&
        std::ranges::count(statement.resources(), std::string_view()) > 0)
      return "a forbidden resource must be *, or begin with arn:aws:s3:::";
  }
  return {};
}

// After a fault it reads on, and keeps the first.
class PolicyReader {
 public:
  // Without a bucket, the policy is that of a key, which is `stored` or temporary.
  explicit PolicyReader(std::string_view bucket, bool stored = false)
      : bucket_(bucket), stored_(stored) {}

  MaybeError Read(std::string_view text, catalogpb::Policy* policy) {
    ReadPolicy(text, policy);
    if (fault_.empty()) return std::nullopt;
    return Error{ErrorCode::kMalformedPolicy,
                 "the policy is refused: " + fault_ + "; see docs/using/s3-policies.md"};
  }

 private:
  void ReadPolicy(std::string_view text, catalogpb::Policy* policy) {
    if (text.size() > kMaxPolicyBytes) return Refuse("it has more than 20 KiB");
    boost::system::error_code failure;
    boost::json::parser parser;
    const size_t parsed = parser.write(text.data(), text.size(), failure);
    if (failure) {
      const auto line = 1 + std::ranges::count(text.substr(0, parsed), '\n');
      return Refuse("it is not JSON: " + failure.message() + " in its line " +
                    std::to_string(line));
    }
    const Json root = parser.release();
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
        // At Amazon, this version takes a variable for plain text.
        if (version == "2008-10-17" && text.find("${") != text.npos)
          Refuse("variables need the Version 2012-10-17");
      } else if (name != "Id" && name != "ID") {  // MinIO writes the second
        Unknown("element", name);
      }
    }
    if (policy->statements().empty()) Refuse("it has no Statement");
  }

  bool for_session() const { return bucket_.empty(); }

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
    if (value.is_int64()) return std::to_string(value.get_int64());
    if (!value.is_string()) {
      Refuse(Quoted(name) + " needs a string");
      return {};
    }
    return {value.get_string().data(), value.get_string().size()};
  }

  std::string TextWithVariables(const std::string& name, const Json& value, Statement* statement) {
    std::string text = Text(name, value);
    if (text.find("${") != text.npos) statement->set_extended(true);
    if (!objects::KnowsVariablesIn(text)) Unknown("variable in", text);
    return text;
  }

  void ReadStatement(const Json& written, Statement* statement) {
    if (for_session() && IsOnlyForOtherServices(written)) {
      // Its conditions have that service's keys. It stays as one that matches nothing, so that
      // the policy is never empty.
      statement->set_everybody(true);
      statement->add_actions("");
      return statement->add_resources("");
    }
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
          statement->add_resources(ResourcePattern(TextWithVariables(name, *item, statement)));
      } else if (name == "Condition") {
        if (value->is_object() && value->get_object().empty()) continue;
        for (const auto& [test, keys] : Members(name, *value))
          ReadConditions(test, *keys, statement);
      } else if (name != "Sid") {
        Unknown("element", name);
      }
    }
    if (for_session()) {
      if (effects != 1 || principals != 0 || actions != 1 || resources != 1)
        Refuse("a Statement needs one each of Effect, Action and Resource, and no Principal");
      statement->set_everybody(true);
      return Refuse(FindSessionMisfit(*statement, stored_));
    }
    if (effects != 1 || principals != 1 || actions != 1 || resources != 1)
      Refuse("a Statement needs one each of Effect, Principal, Action and Resource");
    // At Amazon, user/anna/ci is the user ci. Here a name may have slashes, so only a Deny takes both.
    if (statement->deny() && !statement->not_principal()) statement->MergeFrom(without_paths_);
    without_paths_.Clear();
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
    constexpr std::string_view kIam = "arn:aws:iam::";
    constexpr size_t kAccountDigits = 12;
    if (name == "*") return statement->set_everybody(true);
    if (name.size() == kAccountDigits && ParseNumber(name))
      return statement->add_accounts(std::string(name));
    if (name.starts_with(kIam) && name.find('*') == name.npos && name.find("${") == name.npos) {
      std::string_view rest = name.substr(kIam.size());
      const std::string_view account = TakeUntil(':', rest);
      if (rest == "root" && !account.empty()) return statement->add_accounts(std::string(account));
      const std::string_view kind = TakeUntil('/', rest);
      // Users and roles belong to the cluster, so Amazon's account says nothing here.
      if (const size_t slash = rest.rfind('/'); !account.empty() && slash != rest.npos)
        *(kind == "user" ? without_paths_.add_users() : without_paths_.add_roles()) =
            rest.substr(slash + 1);
      if (kind == "user" && !rest.empty()) return statement->add_users(std::string(rest));
      if (kind == "role" && !rest.empty()) {
        statement->set_extended(true);
        return statement->add_roles(std::string(rest));
      }
    }
    Refuse("the principal " + Quoted(name) +
           " must be *, arn:aws:iam:::user/NAME, arn:aws:iam:::role/NAME or "
           "arn:aws:iam::ACCOUNT:root");
  }

  std::string ActionPattern(const std::string& written) {
    if (written == "*") return written;
    const std::string lower = absl::AsciiStrToLower(written);
    std::string pattern = lower.starts_with("s3:") ? lower.substr(3) : "";
    if (for_session() && (lower.starts_with("s3:") || IsOfAnotherService(Json(lower.c_str()))))
      return pattern;
    if (ActionsMatching(pattern).empty() && !IsForeignAction(pattern)) Unknown("action", written);
    return pattern;
  }

  // With a misspelled bucket, a Deny would protect nothing.
  std::string ResourcePattern(const std::string& written) {
    constexpr std::string_view kArn = "arn:aws:s3:::";
    if (written == "*") return written;
    std::string pattern = written.starts_with(kArn) ? written.substr(kArn.size()) : "";
    if (for_session()) return pattern;
    if (!objects::MatchesPattern(pattern.substr(0, pattern.find('/')), bucket_)) {
      Refuse("the resource " + Quoted(written) + " is not within " + std::string(kArn) + bucket_);
    }
    return pattern;
  }

  static std::string ConditionKey(const std::string& written) {
    std::string key = absl::AsciiStrToLower(written);
    for (const std::string_view tag : {objects::kExistingTag, objects::kRequestTag}) {
      if (key.starts_with(tag)) key = std::string(tag) + written.substr(tag.size());
    }
    return key == "aws:userid" ? "aws:username" : key;
  }

  // Sets all but the key and the values. Null: it is not known.
  static const ConditionOperator* ReadOperator(std::string_view name,
                                               StatementCondition* condition) {
    constexpr std::string_view kIfExists = "IfExists";
    const size_t size = name.size();
    const bool for_all = name.starts_with("ForAllValues:");
    if (for_all || name.starts_with("ForAnyValue:")) {
      condition->set_quantifier(for_all ? StatementCondition::FOR_ALL_VALUES
                                        : StatementCondition::FOR_ANY_VALUE);
      name.remove_prefix(name.find(':') + 1);
    }
    condition->set_if_exists(for_all || name.ends_with(kIfExists));
    if (name.ends_with(kIfExists)) name.remove_suffix(kIfExists.size());
    const auto known = std::ranges::find(kConditionOperators, name, &ConditionOperator::name);
    if (known == kConditionOperators.end() || (name == "Null" && name.size() != size))
      return nullptr;
    condition->set_test(known->test);
    condition->set_negated(known->negated);
    return &*known;
  }

  std::string ConditionValue(const ConditionOperator& test, const KeyOfCondition& key,
                             std::string text) {
    using enum KeyOfCondition::Type;
    constexpr int64_t kLargest = int64_t{1} << 60;
    if (test.name == "Bool" || test.name == "Null") {
      absl::AsciiStrToLower(&text);
      if (text != "true" && text != "false")
        Refuse(std::string(test.name) + " needs true or false");
      if (test.name == "Null") return text;
    }
    if (key.type == kAddress) {
      std::string network = membership::IpNetworkBytes(text);
      if (network.empty()) Unknown("network", text);
      return network;
    }
    if (int64_t number = 0; key.type == kNumber) {
      if (!absl::SimpleAtoi(text, &number) || number < 0)
        Refuse(Quoted(key.name) + " needs a whole number from 0 on, not " + Quoted(text));
      return std::to_string(std::clamp<int64_t>(number, 0, kLargest) + test.shift);
    }
    if (key.type == kVersion) {
      const std::optional<uint64_t> version = VersionOfText(text);
      if (!version || text.find("${") != text.npos) Unknown("version id", text);
      return std::to_string(version.value_or(0));
    }
    if (test.test == StatementCondition::EQUALS && !key.values.empty() &&
        std::ranges::count(Split(key.values, ' '), text) == 0)
      Refuse(Quoted(key.name) + " is never " + Quoted(text));
    // The gateway leaves this slash out too.
    if (key.name == "s3:x-amz-copy-source" && text.starts_with('/')) text.erase(0, 1);
    return text;
  }

  void ReadConditions(const std::string& written, const Json& keys, Statement* statement) {
    for (const auto& [name, values] : Members(written, keys)) {
      StatementCondition& condition = *statement->add_conditions();
      const ConditionOperator* const test = ReadOperator(written, &condition);
      if (test == nullptr) return Unknown("condition operator", written);
      condition.set_key(ConditionKey(name));
      const KeyOfCondition* const key = FindKeyOfCondition(condition.key());
      if (key == nullptr) return Unknown("condition key", name);
      if (!SuitsKey(*test, *key)) Unknown("operator " + written + " for", name);
      const bool single = condition.quantifier() == StatementCondition::SINGLE;
      if (key->type == KeyOfCondition::Type::kTexts && single && test->name != "Null")
        Refuse(Quoted(name) + " has several values, so it needs ForAnyValue: or ForAllValues:");
      if (key->extended || !single) statement->set_extended(true);
      for (const Json* item : Items(name, *values))
        condition.add_values(
            ConditionValue(*test, *key, TextWithVariables(name, *item, statement)));
    }
  }

  const std::string bucket_;
  const bool stored_;
  std::string fault_;
  Statement without_paths_;  // the last parts of the present statement's principals
};

}  // namespace

MaybeError ParseBucketPolicy(std::string_view text, std::string_view bucket,
                             catalogpb::Policy* policy) {
  if (MaybeError error = PolicyReader(bucket).Read(text, policy)) return error;
  policy->set_text(std::string(text));
  return std::nullopt;
}

MaybeError ParseSessionPolicy(std::string_view text, catalogpb::Policy* policy) {
  return PolicyReader("").Read(text, policy);
}

MaybeError ParseKeyPolicy(std::string_view text, catalogpb::Policy* policy) {
  return PolicyReader("", /*stored=*/true).Read(text, policy);
}

}  // namespace cairn::s3
