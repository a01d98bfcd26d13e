#include "src/services/s3/gateway/policy_fit.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <optional>

#include "src/base/quoted.h"
#include "src/objects/catalog/policy.h"

namespace cairn::s3 {
namespace {

using catalogpb::Action;
using catalogpb::Policy;

bool IsAnyAction(Action::Name) { return true; }
bool IsObjectAction(Action::Name action) { return !objects::IsOnBucket(action); }
bool IsListAction(Action::Name action) {
  return action >= Action::ListBucket && action <= Action::ListBucketMultipartUploads;
}
bool IsPutAction(Action::Name action) { return Action::Name_Name(action).starts_with("PutObject"); }
bool IsAclAction(Action::Name action) {
  return IsPutAction(action) || action == Action::PutBucketAcl || action == Action::CreateBucket;
}
bool IsCopyAction(Action::Name action) {
  return IsPutAction(action) || action == Action::GetObject || action == Action::GetObjectVersion;
}
bool IsLockAction(Action::Name action) {
  return action == Action::PutObject || action == Action::PutObjectRetention ||
         action == Action::PutObjectLegalHold;
}
bool IsVersionAction(Action::Name action) {
  const std::string& name = Action::Name_Name(action);
  return name.find("ObjectVersion") != name.npos || name.ends_with("Retention") ||
         name.ends_with("LegalHold");
}

using KeyType = KeyOfCondition::Type;

constexpr auto kKeysOfConditions = std::to_array<KeyOfCondition>({
    {objects::kPrincipalType, IsAnyAction, KeyType::kText, false, "Anonymous User Account"},
    {"aws:referer", IsAnyAction},
    {"aws:securetransport", IsAnyAction, KeyType::kText, false, "true false"},
    {"aws:sourceip", IsAnyAction, KeyType::kAddress},
    {"aws:username", IsAnyAction},
    {"s3:delimiter", IsListAction},
    {"s3:prefix", IsListAction},
    {objects::kExistingTag, IsObjectAction},
    {objects::kRequestTag, IsPutAction},
    {objects::kCannedAcl, IsAclAction},
    {"s3:x-amz-copy-source", IsCopyAction},
    {"s3:x-amz-metadata-directive", IsPutAction},
    {"s3:x-amz-server-side-encryption", IsPutAction},
    {"s3:x-amz-storage-class", IsPutAction},
    {objects::kRequestTagKeys, IsPutAction, KeyType::kTexts, true},
    {objects::kVersionId, IsVersionAction, KeyType::kVersion, true},
    {objects::kLockMode, IsLockAction, KeyType::kText, true, "GOVERNANCE COMPLIANCE"},
    {objects::kLegalHold, IsLockAction, KeyType::kText, true, "ON OFF"},
    {objects::kRetentionDays, IsLockAction, KeyType::kNumber, true},
    {objects::kMaxKeys, IsListAction, KeyType::kNumber, true},
    {objects::kAuthType, IsAnyAction, KeyType::kText, true, "REST-HEADER REST-QUERY-STRING POST"},
    {objects::kSignatureAge, IsAnyAction, KeyType::kNumber, true},
    {objects::kSignatureVersion, IsAnyAction, KeyType::kText, true, "AWS AWS4-HMAC-SHA256"},
    // Dispatch refuses requests with these headers, so a policy always finds them missing.
    {"s3:x-amz-server-side-encryption-aws-kms-key-id", IsPutAction},
    {"s3:x-amz-server-side-encryption-customer-algorithm", IsCopyAction},
    {"s3:x-amz-grant-full-control", IsAclAction},
    {"s3:x-amz-grant-read", IsAclAction},
    {"s3:x-amz-grant-read-acp", IsAclAction},
    {"s3:x-amz-grant-write", IsAclAction},
    {"s3:x-amz-grant-write-acp", IsAclAction},
    {"s3:x-amz-website-redirect-location", IsPutAction},
});

struct ForeignAction {
  std::string_view name;
  // Nothing: Cairn refuses all such requests. Unnamed: no bucket's policy is asked about them.
  std::optional<Action::Name> judged_as = {};
};

constexpr auto kForeignActions = std::to_array<ForeignAction>({
    {"deletebucketwebsite"},
    {"getbucketlogging", Action::ListBucket},
    {"getbucketwebsite", Action::ListBucket},
    {"getobjectattributes", Action::GetObject},
    {"getobjectversionattributes", Action::GetObjectVersion},
    {"getobjectversionforreplication"},
    {"getreplicationconfiguration"},
    {"headbucket", Action::ListBucket},
    {"listallmybuckets", Action::Unnamed},
    {"putbucketlogging"},
    {"putbucketwebsite"},
    {"putreplicationconfiguration"},
    {"replicatedelete"},
    {"replicateobject"},
    {"replicatetags"},
    {"restoreobject"},
});

// A statement cannot withhold a foreign action alone if its requests pass under another name.
std::string MisfitOfForeign(const Policy::Statement& statement,
                            const std::vector<Action::Name>& named) {
  if (statement.deny() == statement.not_action()) return {};
  for (const ForeignAction& foreign : kForeignActions) {
    if (!foreign.judged_as || std::ranges::count(statement.actions(), foreign.name) == 0) continue;
    const Action::Name own = *foreign.judged_as;
    const std::string name = "s3:" + std::string(foreign.name);
    if (own == Action::Unnamed) return "a bucket's policy cannot deny " + name + "; leave it out";
    if (std::ranges::count(named, own) == 0)
      return name + " is judged as s3:" + Action::Name_Name(own) + ", so name that too";
  }
  return {};
}

// The part of each pattern before its first slash is known to match the bucket.
bool HasResourceFor(Action::Name action, const Policy::Statement& statement,
                    const std::string& bucket) {
  const auto matches = [&](const std::string& pattern) {
    if (objects::IsOnBucket(action)) return objects::MatchesPattern(pattern, bucket);
    // NotResource leaves nothing if it names all objects. Resource needs only one.
    if (statement.not_resource())
      return pattern.ends_with('*') && objects::MatchesPattern(pattern, bucket + "/");
    return pattern.find('*') != pattern.npos || pattern.size() > bucket.size() + 1;
  };
  return std::ranges::any_of(statement.resources(), matches) != statement.not_resource();
}

// Whether the author has said that the condition holds for requests without its key.
bool ExpectsNoValue(const Policy::Condition& condition) {
  return condition.if_exists() ||
         (condition.test() == Policy::Condition::IS_MISSING &&
          std::ranges::count(condition.values(), std::string_view("true")) > 0);
}

// One of the actions must fit.
std::string MisfitOf(std::vector<Action::Name> actions, const Policy::Statement& statement,
                     const std::string& bucket) {
  if (actions.empty()) return "NotAction leaves no action";
  Action::Name example = actions.front();
  std::erase_if(actions,
                [&](Action::Name action) { return !HasResourceFor(action, statement, bucket); });
  if (actions.empty()) {
    return "s3:" + Action::Name_Name(example) +
           " applies to no resource of its statement; it needs one such as arn:aws:s3:::" + bucket +
           (objects::IsOnBucket(example) ? "" : "/*");
  }
  for (const Policy::Condition& condition : statement.conditions()) {
    const KeyOfCondition* const key = FindKeyOfCondition(condition.key());
    if (key == nullptr || ExpectsNoValue(condition)) continue;
    example = actions.front();
    std::erase_if(actions, [key](Action::Name action) { return !key->comes_with(action); });
    if (!actions.empty()) continue;
    return "requests for s3:" + Action::Name_Name(example) + " have no " + Quoted(condition.key()) +
           "; give this action a statement without that condition, and choose objects by Resource";
  }
  return {};
}

}  // namespace

std::vector<Action::Name> ActionsMatching(std::string_view pattern) {
  std::vector<Action::Name> actions;
  for (int action = 1; action < Action::Name_ARRAYSIZE; ++action) {
    if (Action::Name_IsValid(action) &&
        objects::MatchesPattern(pattern, absl::AsciiStrToLower(Action::Name_Name(action))))
      actions.push_back(static_cast<Action::Name>(action));
  }
  return actions;
}

bool IsForeignAction(std::string_view pattern) {
  return std::ranges::count(kForeignActions, pattern, &ForeignAction::name) > 0;
}

const KeyOfCondition* FindKeyOfCondition(std::string_view key) {
  for (const KeyOfCondition& known : kKeysOfConditions) {
    if (known.name.ends_with('/') ? key.starts_with(known.name) && key != known.name
                                  : key == known.name)
      return &known;
  }
  return nullptr;
}

std::string FindMisfit(const Policy::Statement& statement, const std::string& bucket) {
  if (statement.not_principal() && statement.everybody())
    return "NotPrincipal with * leaves nobody; name those who are exempt";
  // A spare action in an Allow does no harm, unless a negated condition then always holds for it.
  const bool each_must_fit =
      statement.deny() || std::ranges::any_of(statement.conditions(), &Policy::Condition::negated);
  std::vector<Action::Name> unnamed = ActionsMatching("*"), named;
  for (const std::string& pattern : statement.actions()) {
    const std::vector<Action::Name> actions = ActionsMatching(pattern);
    for (const Action::Name action : actions) {
      if (std::erase(unnamed, action) > 0) named.push_back(action);
    }
    if (!each_must_fit || statement.not_action() || actions.empty()) continue;
    if (std::string misfit = MisfitOf(actions, statement, bucket); !misfit.empty()) return misfit;
  }
  if (std::string misfit = MisfitOfForeign(statement, named); !misfit.empty()) return misfit;
  if (named.empty() && !statement.not_action()) return {};
  return MisfitOf(statement.not_action() ? unnamed : named, statement, bucket);
}

}  // namespace cairn::s3
