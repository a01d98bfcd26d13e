#include "src/objects/catalog/policy.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <string>

namespace cairn::objects {
namespace {

using PolicyCondition = catalogpb::Policy::Condition;
using PolicyStatement = catalogpb::Policy::Statement;

constexpr int kStepsOfQuestion = 1 << 17;

// With `goes_on`, it is enough that some text which begins with `text` matches.
bool MatchWithin(std::string_view pattern, std::string_view text, bool goes_on, int* steps) {
  size_t p = 0, t = 0, after_star = 0, star_end = 0;
  while (t < text.size()) {
    if (--*steps < 0) return false;
    if (p < pattern.size() && pattern[p] == '*') {
      after_star = ++p;
      star_end = t;
      if (p == pattern.size()) return true;
    } else if (p < pattern.size() && (pattern[p] == '?' || pattern[p] == text[t])) {
      ++t;
      if (pattern[p++] != '?') continue;
      while (t < text.size() && (static_cast<uint8_t>(text[t]) & 0xc0) == 0x80) ++t;
    } else if (after_star == 0) {
      return false;
    } else {
      p = after_star;
      t = ++star_end;
    }
  }
  return goes_on || pattern.find_first_not_of('*', p) == std::string_view::npos;
}

std::optional<std::string_view> ValueAmong(const TagList& pairs, std::string_view name) {
  for (const catalogpb::Header& pair : pairs) {
    if (pair.name() == name) return pair.value();
  }
  return std::nullopt;
}

class PolicyJudge {
 public:
  explicit PolicyJudge(const PolicyQuestion& question)
      : asked_(question),
        action_(absl::AsciiStrToLower(Action::Name_Name(question.action))),
        resource_(question.bucket) {
    if (!IsOnBucket(asked_.action)) resource_.append("/").append(asked_.scope.value_or(""));
  }

  bool Applies(const PolicyStatement& statement) {
    const auto is_action = [this](const std::string& pattern) {
      return MatchWithin(pattern, action_, false, &steps_);
    };
    const auto holds = [&](const PolicyCondition& condition) {
      return IsJudgedElsewhere(condition.key()) ? !statement.deny() : Holds(condition);
    };
    return NamesCaller(statement) != statement.not_principal() &&
           std::ranges::any_of(statement.actions(), is_action) != statement.not_action() &&
           CoversResource(statement) && std::ranges::all_of(statement.conditions(), holds);
  }

  bool exhausted() const { return steps_ < 0; }

 private:
  bool for_any_object() const { return !asked_.scope && !IsOnBucket(asked_.action); }

  // A user's key gains nothing by its account, but is denied with it.
  bool NamesCaller(const PolicyStatement& statement) const {
    const catalogpb::AccessKey& key = asked_.key;
    if (statement.everybody() || key.id().empty()) return statement.everybody();
    const bool as_account = key.user().empty() || (statement.deny() && !statement.not_principal());
    return (as_account && std::ranges::count(statement.accounts(), key.account()) > 0) ||
           (!key.user().empty() && std::ranges::count(statement.users(), key.user()) > 0);
  }

  // Of many objects, an Allow must cover all, and a Deny only one.
  bool CoversResource(const PolicyStatement& statement) {
    if (for_any_object()) return !statement.deny();
    const bool one_is_enough = asked_.all_below && statement.deny() != statement.not_resource();
    const auto matches = [&](const std::string& pattern) {
      if (asked_.all_below && !one_is_enough && !pattern.ends_with('*')) return false;
      return MatchWithin(pattern, resource_, one_is_enough, &steps_);
    };
    return std::ranges::any_of(statement.resources(), matches) != statement.not_resource();
  }

  bool IsJudgedElsewhere(std::string_view key) const {
    const bool continues = asked_.caller.continues_upload();
    if (key.starts_with(kRequestTag)) return continues || asked_.request_tags == nullptr;
    if (key.starts_with(kExistingTag)) return for_any_object();
    return continues && key.starts_with("s3:x-amz-") && key != "s3:x-amz-copy-source";
  }

  std::optional<std::string_view> ValueOf(std::string_view key) const {
    const catalogpb::Caller& caller = asked_.caller;
    if (key == "aws:securetransport") return caller.tls() ? "true" : "false";
    if (key == "aws:sourceip" && !caller.address().empty()) return caller.address();
    if (key == "aws:username" && !asked_.key.user().empty()) return asked_.key.user();
    if (key == kPrincipalType) {
      if (caller.anonymous()) return "Anonymous";
      return asked_.key.user().empty() ? "Account" : "User";
    }
    if (key == "s3:prefix" && asked_.action >= Action::ListBucket &&
        asked_.action <= Action::ListBucketMultipartUploads) {
      return asked_.scope;
    }
    if (key.starts_with(kRequestTag))
      return ValueAmong(*asked_.request_tags, key.substr(kRequestTag.size()));
    if (key.starts_with(kExistingTag))
      return ValueAmong(asked_.existing_tags(), key.substr(kExistingTag.size()));
    return ValueAmong(caller.facts(), key);
  }

  bool Holds(const PolicyCondition& condition) {
    std::optional<std::string_view> found = ValueOf(condition.key());
    if (condition.test() == PolicyCondition::IS_MISSING) found = found ? "false" : "true";
    if (!found) return condition.if_exists() || condition.negated();
    const auto matches = [&, value = *found](const std::string& wanted) {
      switch (condition.test()) {
        case PolicyCondition::LIKE:
          return MatchWithin(wanted, value, false, &steps_);
        case PolicyCondition::IN_NETWORK:
          return IsInNetwork(value, wanted);
        case PolicyCondition::EQUALS_IN_ANY_CASE:
          return absl::EqualsIgnoreCase({value.data(), value.size()}, wanted);
        default:
          return value == wanted;
      }
    };
    return std::ranges::any_of(condition.values(), matches) != condition.negated();
  }

  const PolicyQuestion& asked_;
  const std::string action_;
  std::string resource_;
  int steps_ = kStepsOfQuestion;
};

// A stranger can fulfil any other condition.
bool KeepsStrangersOut(const PolicyCondition& condition) {
  if (condition.key() == kPrincipalType && condition.test() == PolicyCondition::EQUALS)
    return (std::ranges::count(condition.values(), std::string_view("Anonymous")) > 0) ==
           condition.negated();
  if (condition.negated() || condition.if_exists()) return false;
  if (condition.key() == "aws:username") return condition.test() != PolicyCondition::IS_MISSING;
  return condition.test() == PolicyCondition::IN_NETWORK &&
         std::ranges::all_of(condition.values(), [](const std::string& network) {
           return !network.empty() && static_cast<uint8_t>(network.back()) >= 8;
         });
}

}  // namespace

PolicyAnswer AskPolicy(const catalogpb::Policy& policy, const PolicyQuestion& question) {
  PolicyJudge judge(question);
  bool allowed = false;
  for (const PolicyStatement& statement : policy.statements()) {
    if ((allowed && !statement.deny()) || !judge.Applies(statement)) continue;
    if (statement.deny()) return PolicyAnswer::kDenies;
    allowed = true;
  }
  if (judge.exhausted()) return PolicyAnswer::kDenies;
  return allowed ? PolicyAnswer::kAllows : PolicyAnswer::kSilent;
}

bool IsPublic(const catalogpb::Policy& policy) {
  return std::ranges::any_of(policy.statements(), [](const PolicyStatement& statement) {
    return !statement.deny() && statement.everybody() &&
           std::ranges::none_of(statement.conditions(), KeepsStrangersOut);
  });
}

bool MatchesPattern(std::string_view pattern, std::string_view text) {
  int steps = kStepsOfQuestion;
  return MatchWithin(pattern, text, false, &steps);
}

bool IsInNetwork(std::string_view address, std::string_view network) {
  if (address.empty() || network.size() != address.size() + 1) return false;
  int bits = static_cast<uint8_t>(network.back());
  for (size_t i = 0; i < address.size() && bits > 0; ++i, bits -= 8) {
    if (static_cast<uint8_t>(address[i] ^ network[i]) >> std::max(8 - bits, 0) != 0) return false;
  }
  return true;
}

}  // namespace cairn::objects
