#include "src/services/s3/gateway/policy_fit.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>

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

struct KeyOfCondition {
  std::string_view name;  // after a slash at its end, the name of a tag follows
  bool (*comes_with)(Action::Name);
};

constexpr auto kKeysOfConditions = std::to_array<KeyOfCondition>({
    {objects::kPrincipalType, IsAnyAction},
    {"aws:referer", IsAnyAction},
    {"aws:securetransport", IsAnyAction},
    {"aws:sourceip", IsAnyAction},
    {"aws:username", IsAnyAction},
    {"s3:delimiter", IsListAction},
    {"s3:prefix", IsListAction},
    {objects::kExistingTag, IsObjectAction},
    {objects::kRequestTag, IsPutAction},
    {"s3:x-amz-acl", IsAclAction},
    {"s3:x-amz-copy-source", IsCopyAction},
    {"s3:x-amz-metadata-directive", IsPutAction},
    {"s3:x-amz-server-side-encryption", IsPutAction},
    {"s3:x-amz-storage-class", IsPutAction},
});

const KeyOfCondition* FindKeyOfCondition(std::string_view key) {
  for (const KeyOfCondition& known : kKeysOfConditions) {
    if (known.name.ends_with('/') ? key.starts_with(known.name) && key != known.name
                                  : key == known.name)
      return &known;
  }
  return nullptr;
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

bool IsConditionKey(std::string_view key) { return FindKeyOfCondition(key) != nullptr; }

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
    if (!each_must_fit || statement.not_action()) continue;
    if (std::string misfit = MisfitOf(actions, statement, bucket); !misfit.empty()) return misfit;
  }
  return MisfitOf(statement.not_action() ? unnamed : named, statement, bucket);
}

}  // namespace cairn::s3
