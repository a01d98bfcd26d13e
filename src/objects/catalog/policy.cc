#include "src/objects/catalog/policy.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <string>

#include "src/base/text.h"
#include "src/cluster/membership/ip_address.h"
#include "src/objects/catalog/limits.h"

namespace cairn::objects {
namespace {

using PolicyCondition = catalogpb::Policy::Condition;
using PolicyStatement = catalogpb::Policy::Statement;

constexpr int kStepsOfQuestion = 1 << 17;
// In a pattern, the byte after it stands for itself. Policies are UTF-8, which never has this byte.
constexpr char kLiteralMark = '\xff';

bool HasVariable(std::string_view text) { return text.find("${") != text.npos; }

// For NAME or NAME, 'DEFAULT'. Nothing: it has no value.
std::optional<std::string_view> ValueOfVariable(std::string_view written, std::string_view user) {
  if (written == "*" || written == "?" || written == "$") return written;
  const size_t comma = written.find(',');
  const std::string name = absl::AsciiStrToLower(std::string(Trim(written.substr(0, comma))));
  if (name != "aws:username" && name != "aws:userid") return std::nullopt;
  if (comma == written.npos) return user.empty() ? std::nullopt : std::optional(user);
  const std::string_view quoted = Trim(written.substr(comma + 1));
  if (quoted.size() < 2 || quoted.front() != '\'' || quoted.back() != '\'') return std::nullopt;
  return user.empty() ? quoted.substr(1, quoted.size() - 2) : user;
}

// Nothing: a variable has no value, so the text matches nothing. A user named * gets no wildcard.
std::optional<std::string> WithVariables(std::string_view text, std::string_view user,
                                         bool is_pattern) {
  std::string result;
  for (size_t begin = text.find("${"); begin != text.npos; begin = text.find("${")) {
    const size_t end = text.find('}', begin);
    if (end == text.npos) return std::nullopt;
    const auto value = ValueOfVariable(text.substr(begin + 2, end - begin - 2), user);
    if (!value) return std::nullopt;
    result += text.substr(0, begin);
    for (const char c : *value) {
      if (is_pattern && (c == '*' || c == '?' || c == kLiteralMark)) result += kLiteralMark;
      result += c;
    }
    text.remove_prefix(end + 1);
  }
  result += text;
  return result;
}

bool NeedsUser(const std::string& text) { return !WithVariables(text, "", false); }

bool CoversOnlyUsers(const PolicyStatement& statement) {
  return statement.extended() && !statement.not_resource() &&
         std::ranges::all_of(statement.resources(), NeedsUser);
}

bool IsLess(std::string_view left, std::string_view right) {
  int64_t a = 0, b = 0;
  return absl::SimpleAtoi({left.data(), left.size()}, &a) &&
         absl::SimpleAtoi({right.data(), right.size()}, &b) && a < b;
}

// With `goes_on`, it is enough that some text which begins with `text` matches.
bool MatchWithin(std::string_view pattern, std::string_view text, bool goes_on, int* steps) {
  size_t p = 0, t = 0, after_star = 0, star_end = 0;
  while (t < text.size()) {
    if (--*steps < 0) return false;
    const bool literal = p + 1 < pattern.size() && pattern[p] == kLiteralMark;
    if (literal && pattern[p + 1] == text[t]) {
      p += 2;
      ++t;
    } else if (p < pattern.size() && pattern[p] == '*') {
      after_star = ++p;
      star_end = t;
      if (p == pattern.size()) return true;
    } else if (!literal && p < pattern.size() && (pattern[p] == '?' || pattern[p] == text[t])) {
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
        action_(question.alias.empty() ? absl::AsciiStrToLower(Action::Name_Name(question.action))
                                       : std::string(question.alias)),
        resource_(question.bucket) {
    if (!IsOnBucket(asked_.action)) resource_.append("/").append(asked_.scope.value_or(""));
  }

  bool Applies(const PolicyStatement& statement) {
    const auto is_action = [this](const std::string& pattern) {
      return MatchWithin(pattern, action_, false, &steps_);
    };
    const auto holds = [&](const PolicyCondition& condition) {
      if (IsUntold(condition.key())) return statement.deny();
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
    for (const std::string& role : statement.roles()) {
      if (std::ranges::count(asked_.roles, role) > 0) return true;
    }
    const bool as_account = key.user().empty() || (statement.deny() && !statement.not_principal());
    return (as_account && std::ranges::count(statement.accounts(), key.account()) > 0) ||
           (!key.user().empty() && std::ranges::count(statement.users(), key.user()) > 0);
  }

  // Of many objects, an Allow must cover all, and a Deny only one.
  bool CoversResource(const PolicyStatement& statement) {
    if (for_any_object())
      return !statement.deny() && (!asked_.key.user().empty() || !CoversOnlyUsers(statement));
    const bool one_is_enough = asked_.all_below && statement.deny() != statement.not_resource();
    const auto matches = [&](const std::string& pattern) {
      if (asked_.all_below && !one_is_enough && !pattern.ends_with('*')) return false;
      if (!HasVariable(pattern)) return MatchWithin(pattern, resource_, one_is_enough, &steps_);
      const auto filled = Fill(pattern, /*is_pattern=*/true);
      return filled && MatchWithin(*filled, resource_, one_is_enough, &steps_);
    };
    return std::ranges::any_of(statement.resources(), matches) != statement.not_resource();
  }

  std::optional<std::string> Fill(std::string_view text, bool is_pattern) {
    if (exhausted()) return std::nullopt;
    std::optional<std::string> filled = WithVariables(text, asked_.key.user(), is_pattern);
    if (filled) steps_ -= static_cast<int>(std::min<size_t>(filled->size(), kStepsOfQuestion));
    return filled;
  }

  static bool IsOnLock(std::string_view key) { return key.starts_with("s3:object-lock-"); }
  static bool IsOnSignature(std::string_view key) {
    return key == kAuthType || key == kSignatureAge || key == kSignatureVersion;
  }
  bool is_list() const {
    return asked_.action >= Action::ListBucket &&
           asked_.action <= Action::ListBucketMultipartUploads;
  }

  bool IsUntold(std::string_view key) const {
    return asked_.caller.signing() == catalogpb::Caller::UNTOLD &&
           ((IsOnSignature(key) && !asked_.caller.anonymous()) || (key == kMaxKeys && is_list()));
  }

  bool IsJudgedElsewhere(std::string_view key) {
    const bool continues = asked_.caller.continues_upload();
    // The end of an upload may bring another lock than its beginning.
    if (IsOnLock(key) && IsChange(asked_.action))
      return asked_.request_lock.lock == nullptr || (continues && !ValueOfLock(key));
    if (key.starts_with(kRequestTag) || key == kRequestTagKeys)
      return continues || asked_.request_tags == nullptr;
    if (key.starts_with(kExistingTag) || key == kVersionId) return for_any_object();
    return continues && key.starts_with("s3:x-amz-") && key != "s3:x-amz-copy-source";
  }

  // The result is valid until the next call.
  std::string_view Decimal(auto number) {
    number_ = std::to_string(number);
    return number_;
  }

  std::optional<std::string_view> ValueOfLock(std::string_view key) {
    const catalogpb::Lock* const lock = asked_.request_lock.lock;
    if (lock == nullptr) return std::nullopt;
    if (key == kLegalHold && lock->has_legal_hold()) return lock->legal_hold() ? "ON" : "OFF";
    if (key == kLegalHold || lock->mode() == catalogpb::Lock::NONE) return std::nullopt;
    if (key == kLockMode) return catalogpb::Lock::Mode_Name(lock->mode());
    const int64_t now = asked_.request_lock.now;
    return Decimal(lock->until() > now ? (lock->until() - now - 1) / kDayMillis + 1 : 0);
  }

  std::optional<std::string_view> ValueOfSignature(std::string_view key) {
    using catalogpb::Caller;
    const Caller::Signing signing = asked_.caller.signing();
    if (signing <= Caller::UNSIGNED) return std::nullopt;
    if (key == kSignatureVersion) return asked_.caller.signature_v2() ? "AWS" : "AWS4-HMAC-SHA256";
    if (key == kAuthType && signing == Caller::HEADER) return "REST-HEADER";
    if (key == kAuthType) return signing == Caller::LINK ? "REST-QUERY-STRING" : "POST";
    if (signing == Caller::HEADER) return std::nullopt;
    return Decimal(asked_.caller.signature_age());
  }

  std::optional<std::string_view> ValueOf(std::string_view key) {
    if (IsOnLock(key)) return ValueOfLock(key);
    if (IsOnSignature(key)) return ValueOfSignature(key);
    if (key == kVersionId && asked_.version) return Decimal(*asked_.version);
    if (key == kRequestTagKeys && !asked_.request_tags->empty())
      return asked_.request_tags->Get(0).name();
    if (key == kMaxKeys && !is_list()) return std::nullopt;
    const catalogpb::Caller& caller = asked_.caller;
    if (key == "aws:securetransport") return caller.tls() ? "true" : "false";
    if (key == "aws:sourceip" && !caller.address().empty()) return caller.address();
    if (key == "aws:username" && !asked_.key.user().empty()) return asked_.key.user();
    if (key == kPrincipalType) {
      if (caller.anonymous()) return "Anonymous";
      return asked_.key.user().empty() ? "Account" : "User";
    }
    if (key == "s3:prefix" && is_list()) return asked_.scope;
    if (key.starts_with(kRequestTag))
      return ValueAmong(*asked_.request_tags, key.substr(kRequestTag.size()));
    if (key.starts_with(kExistingTag))
      return ValueAmong(asked_.existing_tags(), key.substr(kExistingTag.size()));
    return ValueAmong(caller.facts(), key);
  }

  bool Passes(PolicyCondition::Test test, std::string_view value, const std::string& wanted) {
    switch (test) {
      case PolicyCondition::LIKE:
        return MatchWithin(wanted, value, false, &steps_);
      case PolicyCondition::IN_NETWORK:
        return membership::IsInNetwork(value, wanted);
      case PolicyCondition::EQUALS_IN_ANY_CASE:
        return absl::EqualsIgnoreCase({value.data(), value.size()}, wanted);
      case PolicyCondition::LESS:
        return IsLess(value, wanted);
      case PolicyCondition::GREATER:
        return IsLess(wanted, value);
      default:
        return value == wanted;
    }
  }

  bool HoldsFor(const PolicyCondition& condition, std::string_view value) {
    const PolicyCondition::Test test = condition.test();
    const auto matches = [&](const std::string& wanted) {
      // The bytes of a network may look like a variable.
      if (test == PolicyCondition::IN_NETWORK || !HasVariable(wanted))
        return Passes(test, value, wanted);
      const auto filled = Fill(wanted, test == PolicyCondition::LIKE);
      return filled && Passes(test, value, *filled);
    };
    return std::ranges::any_of(condition.values(), matches) != condition.negated();
  }

  bool Holds(const PolicyCondition& condition) {
    const std::optional<std::string_view> found = ValueOf(condition.key());
    if (condition.test() == PolicyCondition::IS_MISSING)
      return HoldsFor(condition, found ? "false" : "true");
    const bool for_any = condition.quantifier() == PolicyCondition::FOR_ANY_VALUE;
    if (!found) return condition.if_exists() || (condition.negated() && !for_any);
    if (condition.key() != kRequestTagKeys) return HoldsFor(condition, *found);
    const auto holds = [&](const catalogpb::Header& tag) {
      return HoldsFor(condition, tag.name());
    };
    return for_any ? std::ranges::any_of(*asked_.request_tags, holds)
                   : std::ranges::all_of(*asked_.request_tags, holds);
  }

  const PolicyQuestion& asked_;
  const std::string action_;
  std::string resource_, number_;
  int steps_ = kStepsOfQuestion;
};

// A stranger can fulfil any other condition.
bool KeepsStrangersOut(const PolicyCondition& condition) {
  if (condition.key() == kPrincipalType && condition.test() == PolicyCondition::EQUALS)
    return (std::ranges::count(condition.values(), std::string_view("Anonymous")) > 0) ==
           condition.negated();
  if (condition.negated() || condition.if_exists()) return false;
  if (condition.key() == "aws:username") return condition.test() != PolicyCondition::IS_MISSING;
  if (condition.test() != PolicyCondition::IN_NETWORK)
    return std::ranges::all_of(condition.values(), NeedsUser);
  return std::ranges::all_of(condition.values(), [](const std::string& network) {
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
    return !statement.deny() && statement.everybody() && !CoversOnlyUsers(statement) &&
           std::ranges::none_of(statement.conditions(), KeepsStrangersOut);
  });
}

bool KnowsVariablesIn(std::string_view text) {
  return WithVariables(text, "anybody", false).has_value();
}

bool MatchesPattern(std::string_view pattern, std::string_view text) {
  int steps = kStepsOfQuestion;
  return MatchWithin(pattern, text, false, &steps);
}

}  // namespace cairn::objects
