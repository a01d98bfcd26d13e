#include "src/operations/imports/s3/user_policy.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <span>
#include <utility>

#include "src/base/text.h"
#include "src/objects/catalog/policy.h"
#include "src/operations/imports/s3/minio_policy.h"
#include "src/operations/users/right.h"
#include "src/services/s3/gateway/policy_document.h"

namespace cairn::s3_import {
namespace {

namespace json = boost::json;
using Level = BucketPermissions::Level;

constexpr std::string_view kS3Arn = "arn:aws:s3:::";

// The permission that a call needs here, beside the policy of its key.
enum class Need : uint8_t {
  kNothing,  // another row sees to it
  kRead,
  kList,
  kObjects,
  kWhole,
  // To read a setting is no reason to give a user the bucket. So these two only want a permission.
  kAnyIfGiven,
  kWholeIfGiven,
  kOnlyDenied,   // MinIO asks only whether this action is denied
  kOnlyAllowed,  // a Deny of it takes nothing from other actions
};

struct ActionRule {
  std::string_view asked;  // the action that MinIO asks for
  Need need;
  std::string_view own = {};  // those that Cairn asks for in its place; empty: the same
};

constexpr auto kObjectRules = std::to_array<ActionRule>({
    {"GetObject", Need::kRead, "GetObject GetObjectVersion"},
    {"GetObjectAttributes", Need::kNothing},
    {"GetObjectVersionAttributes", Need::kNothing},
    {"GetObjectTagging", Need::kRead, "GetObjectTagging GetObjectVersionTagging"},
    {"GetObjectRetention", Need::kRead},
    {"GetObjectLegalHold", Need::kRead},
    {"ListMultipartUploadParts", Need::kRead},
    {"PutObject", Need::kObjects},
    {"DeleteObject", Need::kObjects, "DeleteObject DeleteObjectVersion"},
    {"DeleteObjectVersion", Need::kOnlyDenied},
    {"AbortMultipartUpload", Need::kObjects},
    {"PutObjectTagging", Need::kObjects, "PutObjectTagging PutObjectVersionTagging"},
    {"DeleteObjectTagging", Need::kObjects, "DeleteObjectTagging DeleteObjectVersionTagging"},
    {"PutObjectRetention", Need::kObjects},
    {"PutObjectLegalHold", Need::kObjects},
    {"BypassGovernanceRetention", Need::kWhole},
});

constexpr auto kBucketRules = std::to_array<ActionRule>({
    {"ListBucket", Need::kList, "ListBucket ListBucketVersions"},
    {"ListBucketVersions", Need::kList},
    {"ListBucketMultipartUploads", Need::kList},
    {"ListAllMyBuckets", Need::kOnlyAllowed},
    {"ListenBucketNotification", Need::kNothing},
    {"GetBucketLocation", Need::kAnyIfGiven},
    {"GetBucketVersioning", Need::kAnyIfGiven},
    {"GetBucketTagging", Need::kAnyIfGiven},
    {"GetBucketCors", Need::kAnyIfGiven},
    {"GetBucketNotification", Need::kAnyIfGiven},
    {"GetLifecycleConfiguration", Need::kAnyIfGiven},
    {"GetBucketObjectLockConfiguration", Need::kAnyIfGiven},
    {"GetEncryptionConfiguration", Need::kAnyIfGiven},
    {"GetBucketPolicyStatus", Need::kWholeIfGiven},
    {"GetBucketPolicy", Need::kWholeIfGiven,
     "GetBucketPolicy GetBucketAcl GetBucketPublicAccessBlock GetBucketOwnershipControls"},
    {"CreateBucket", Need::kWhole},
    {"DeleteBucket", Need::kWhole},
    {"PutBucketVersioning", Need::kWhole},
    {"PutBucketTagging", Need::kWhole},
    {"PutBucketCors", Need::kWhole},
    {"DeleteBucketCors", Need::kOnlyDenied, "PutBucketCors"},
    {"PutBucketNotification", Need::kWhole},
    {"PutLifecycleConfiguration", Need::kWhole},
    {"PutBucketObjectLockConfiguration", Need::kWhole},
    {"PutEncryptionConfiguration", Need::kWhole},
    {"PutBucketPolicy", Need::kWhole,
     "PutBucketPolicy PutBucketAcl PutBucketPublicAccessBlock PutBucketOwnershipControls"},
    {"DeleteBucketPolicy", Need::kWhole},
});

constexpr auto kAclRules = std::to_array<ActionRule>({
    {"GetBucketPolicy", Need::kNothing, "GetObjectAcl GetObjectVersionAcl"},
    {"PutBucketPolicy", Need::kNothing, "PutObjectAcl PutObjectVersionAcl"},
});

// Each becomes a statement of its own, because their resources differ.
struct ActionGroup {
  std::span<const ActionRule> rules;
  std::string_view all;  // patterns for just their own actions
  bool asks_bucket;      // MinIO matches the bucket
  bool on_objects;       // Cairn matches the object
};

constexpr auto kActionGroups = std::to_array<ActionGroup>({
    {kObjectRules,
     "*Object *ObjectVersion *Attributes *Object*Tagging *Retention *LegalHold *Upload *Parts",
     false, true},
    {kBucketRules, "*Bucket* *Configuration", true, false},
    {kAclRules, "*Object*Acl", true, true},
});

// They come with other actions, or have no effect at MinIO either.
constexpr std::string_view kImpliedActions =
    "s3:HeadBucket s3:GetObjectVersion s3:GetObjectVersionTagging "
    "s3:PutObjectVersionTagging s3:DeleteObjectVersionTagging sts:AssumeRole";

// Both stores find the same value for these in a request.
constexpr std::string_view kEncryptionKey = "s3:x-amz-server-side-encryption";
constexpr auto kCommonKeys = std::to_array<std::string_view>(
    {"aws:SourceIp", "aws:SecureTransport", "s3:prefix", "s3:delimiter", kEncryptionKey});

std::string LiteralPart(const std::string& pattern) {
  return pattern.substr(0, pattern.find_first_of("*?"));
}
bool IsLiteral(const std::string& pattern) { return LiteralPart(pattern) == pattern; }
bool HasSlash(const std::string& pattern) { return pattern.find('/') != pattern.npos; }
std::string BucketOfPlace(const std::string& place) { return place.substr(0, place.find('/') + 1); }

std::string PlaceOfPattern(const std::string& pattern) {
  const std::string literal = LiteralPart(pattern);
  if (HasSlash(literal)) return literal;
  return literal == pattern ? pattern + "/" : "";
}

std::string RightOfPlace(const std::string& place) {
  if (place.empty()) return "bucket:*";
  return "bucket:" + (BucketOfPlace(place) == place ? place.substr(0, place.size() - 1) : place);
}

json::array JsonWords(const PolicyWords& words, std::string_view prefix) {
  json::array list;
  for (const std::string& word : words) list.emplace_back(json::string(std::string(prefix) + word));
  return list;
}

// MinIO matches a pattern with "BUCKET/", so photos/* is the bucket too. A pattern such as *-old
// matches a bucket only in newer releases.
PolicyWords BucketPatterns(const PolicyWords& patterns, bool restricts) {
  PolicyWords buckets;
  for (const std::string& pattern : patterns) {
    if (restricts || IsLiteral(pattern) || pattern.ends_with('*')) buckets.insert(pattern);
    const std::string stem = pattern.substr(0, pattern.find_last_not_of('*') + 1);
    if (stem.size() > 1 && (stem.ends_with('/') || stem.ends_with('?')))
      buckets.insert(stem.substr(0, stem.size() - 1));
  }
  std::erase_if(buckets, HasSlash);
  return buckets;
}

// MinIO also takes the folder a/ for the key a.
PolicyWords ObjectPatterns(const PolicyWords& patterns, bool restricts) {
  PolicyWords keys;
  for (const std::string& pattern : patterns) {
    if (IsLiteral(pattern) && !HasSlash(pattern)) continue;
    keys.insert(pattern);
    if (restricts && IsLiteral(pattern) && !pattern.ends_with('/')) keys.insert(pattern + "/");
  }
  return keys;
}

PolicyWords PatternsFor(const ActionGroup& group, const PolicyWords& patterns, bool restricts) {
  if (!group.asks_bucket) return ObjectPatterns(patterns, restricts);
  PolicyWords found;
  for (const std::string& bucket : BucketPatterns(patterns, restricts))
    found.insert(group.on_objects && !bucket.ends_with('*') ? bucket + "/*" : bucket);
  return found;
}

bool IsCommonCondition(const std::string& test, const std::string& key, const json::array& values) {
  // The stores differ in when such a key counts as missing.
  const bool asks_if_missing = test.ends_with("IfExists") || test.find(':') != test.npos ||
                               (test == "Null" && key != kEncryptionKey);
  if (asks_if_missing || std::ranges::count(kCommonKeys, key) == 0) return false;
  const std::string text = json::serialize(values);
  catalogpb::Policy parsed;
  return text.find("${") == text.npos &&
         !s3::ParseKeyPolicy(
             R"({"Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":{)" +
                 Quoted(test) + ":{" + Quoted(key) + ":" + text + "}}}}",
             &parsed);
}

// A permission that some calls need, and that no statement may have given.
struct Wish {
  Need need;
  std::string place;
};

class StatementTranslator {
 public:
  StatementTranslator(const json::object& written, const std::string& user, UserPolicy* result,
                      std::vector<Wish>* wishes)
      : written_(written), user_(user), result_(*result), wishes_(*wishes) {}

  void Run() {
    if (!denies_) NameForeignActions();
    const auto is_named = [this](const ActionGroup& group) { return !OwnActions(group).empty(); };
    if (std::ranges::none_of(kActionGroups, is_named) || !TranslateConditions()) return;
    const PolicyWords patterns = Resources();
    bool all_actions = true;
    for (const ActionGroup& group : kActionGroups) {
      all_actions = all_actions && NamesAll(group);
      AddStatement(group, PatternsFor(group, patterns, restricts()));
    }
    const auto is_whole = [&patterns](const std::string& pattern) {
      const std::string all = BucketOfPlace(PlaceOfPattern(pattern)) + "*";
      return patterns.contains(all) && (pattern == all || pattern + "/*" == all);
    };
    if (denies_ || negated_ || !all_actions || !conditions_.empty() ||
        !std::ranges::all_of(patterns, is_whole))
      result_.needs_statements = true;
  }

 private:
  // Whether more resources mean fewer calls.
  bool restricts() const { return denies_ != negated_; }

  void Lose(const std::string& what) {
    result_.losses.insert(what + " does not translate, so " +
                          (denies_ ? "its Deny refuses more" : "its Allow allows less"));
  }

  bool Names(const ActionRule& rule) const {
    if (rule.need == (denies_ ? Need::kOnlyAllowed : Need::kOnlyDenied)) return false;
    const std::string action = "s3:" + std::string(rule.asked);
    const auto matches = [&action](const std::string& pattern) {
      return objects::MatchesPattern(pattern, action) ||
             (pattern == "s3:GetObjectVersion" && action == "s3:GetObject");
    };
    if (std::ranges::any_of(not_actions_, matches)) return false;
    return actions_.empty() ? denies_ || !not_actions_.empty()
                            : std::ranges::any_of(actions_, matches);
  }

  bool NamesAll(const ActionGroup& group) const {
    return std::ranges::all_of(group.rules, [this](const ActionRule& rule) {
      return rule.need == Need::kOnlyDenied || rule.need == Need::kOnlyAllowed || Names(rule);
    });
  }

  PolicyWords OwnActions(const ActionGroup& group) const {
    PolicyWords own;
    const auto add = [&own](std::string_view names) {
      for (const std::string_view name : Split(names, ' ')) own.emplace(name);
    };
    if (NamesAll(group)) {
      add(group.all);
      return own;
    }
    for (const ActionRule& rule : group.rules) {
      if (Names(rule)) add(rule.own.empty() ? rule.asked : rule.own);
    }
    return own;
  }

  void NameForeignActions() {
    if (actions_.contains("s3:ListAllMyBuckets"))
      result_.losses.insert("a key sees only the names of buckets that it may list or locate");
    for (const std::string& pattern : actions_) {
      bool known = std::ranges::count(Split(kImpliedActions, ' '), pattern) > 0;
      for (const ActionGroup& group : kActionGroups) {
        for (const ActionRule& rule : group.rules)
          known = known || objects::MatchesPattern(pattern, "s3:" + std::string(rule.asked));
      }
      if (known) continue;
      result_.losses.insert(
          pattern.starts_with("admin:")
              ? "its actions admin:* are left out; only the role root administers Cairn"
              : "its action " + Quoted(pattern) + " is left out, because Cairn has no such action");
    }
  }

  std::string WithUser(const std::string& text) const {
    if (user_.empty()) return text;
    return absl::StrReplaceAll(text, {{"${aws:username}", user_}, {"${aws:userid}", user_}});
  }

  // False: the statement is left out.
  bool TranslateConditions() {
    const json::value* const written = written_.if_contains("Condition");
    if (written == nullptr || written->is_null()) return true;
    bool whole = written->is_object();
    for (const auto& test : ObjectOf(written)) {
      whole = whole && test.value().is_object();
      for (const auto& key : ObjectOf(&test.value())) {
        json::array values =
            key.value().is_array() ? key.value().get_array() : json::array(1, key.value());
        for (json::value& value : values) {
          if (value.is_string()) value = json::string(WithUser(TextOf(&value)));
        }
        const std::string test_name(test.key()), key_name(key.key());
        if (IsCommonCondition(test_name, key_name, values)) {
          AddCondition(test_name, key_name, std::move(values));
        } else {
          Lose("the condition " + Quoted(test_name + " " + key_name));
          whole = false;
        }
      }
    }
    return whole || denies_;
  }

  void AddCondition(const std::string& test, const std::string& key, json::array values) {
    if (key == "aws:SourceIp")
      result_.losses.insert("behind a proxy, its aws:SourceIp needs --s3-trusted-proxies");
    json::value& keys = conditions_[test];
    (keys.is_object() ? keys.get_object() : keys.emplace_object())[key] = std::move(values);
  }

  PolicyWords Resources() {
    const PolicyWords written = WordsIn(written_, negated_ ? "NotResource" : "Resource");
    if (written.empty()) return denies_ ? PolicyWords{"*"} : PolicyWords();
    PolicyWords patterns;
    for (const std::string& resource : written) {
      // MinIO writes the resource * back as **.
      const bool is_all = resource == "*" || resource == "**";
      const bool known = is_all || resource.starts_with(kS3Arn);
      const std::string pattern = is_all || !known ? "*" : WithUser(resource.substr(kS3Arn.size()));
      const size_t variable = pattern.find("${");
      if (known && variable == pattern.npos) {
        if (!pattern.empty()) patterns.insert(pattern);
        continue;
      }
      Lose("the resource " + Quoted(resource));
      if (restricts()) patterns.insert(known ? pattern.substr(0, variable) + "*" : pattern);
    }
    return patterns;
  }

  void AddStatement(const ActionGroup& group, const PolicyWords& patterns) {
    const PolicyWords actions = OwnActions(group), all = {"*"};
    if (actions.empty() || (patterns.empty() && !negated_)) return;
    json::object statement;
    statement["Effect"] = denies_ ? "Deny" : "Allow";
    statement["Action"] = JsonWords(actions, "s3:");
    statement[negated_ && !patterns.empty() ? "NotResource" : "Resource"] =
        JsonWords(patterns.empty() ? all : patterns, kS3Arn);
    if (!conditions_.empty()) statement["Condition"] = conditions_;
    result_.statements.push_back(json::serialize(statement));
    if (denies_) return;
    for (const ActionRule& rule : group.rules) {
      if (!Names(rule)) continue;
      for (const std::string& pattern : negated_ ? all : patterns)
        Permit(rule.need, PlaceOfPattern(pattern));
    }
  }

  PolicyWords ListedPrefixes() const {
    for (const char* test : {"StringLike", "StringEquals"}) {
      PolicyWords prefixes = WordsIn(ObjectOf(conditions_.if_contains(test)), "s3:prefix");
      if (!prefixes.empty()) return prefixes;
    }
    return {""};
  }

  void Permit(Need need, const std::string& place) {
    BucketPermissions& permissions = result_.permissions;
    if (need == Need::kRead || need == Need::kObjects) {
      permissions.Add(place, need == Need::kRead ? Level::kRead : Level::kObjects);
    } else if (need == Need::kList) {
      for (const std::string& prefix : ListedPrefixes())
        permissions.Add(place.empty() ? place : place + LiteralPart(prefix), Level::kRead);
    } else if (need == Need::kWhole && place == BucketOfPlace(place)) {
      permissions.Add(place, Level::kReadWrite);
    } else if (need != Need::kNothing && need != Need::kOnlyAllowed) {
      wishes_.push_back({need, BucketOfPlace(place)});
    }
  }

  const json::object& written_;
  const std::string& user_;
  UserPolicy& result_;
  std::vector<Wish>& wishes_;
  const bool denies_ = TextOf(written_.if_contains("Effect")) != "Allow";
  const bool negated_ =
      WordsIn(written_, "Resource").empty() && !WordsIn(written_, "NotResource").empty();
  const PolicyWords actions_ = WordsIn(written_, "Action");
  const PolicyWords not_actions_ = WordsIn(written_, "NotAction");
  json::object conditions_;
};

void NameIfUnmet(const Wish& wish, UserPolicy* policy) {
  const BucketPermissions& given = policy->permissions;
  const std::string where = Quoted(RightOfPlace(wish.place));
  if (wish.need != Need::kAnyIfGiven) {
    if (given.Covers(wish.place, Level::kReadWrite)) return;
    policy->losses.insert(
        (wish.need == Need::kWhole ? "to bypass a retention" : "to read a bucket's policy") +
        (" needs readwrite on " + where + ", which it does not give"));
  } else if (!given.Covers(wish.place, Level::kRead) &&
             (wish.place.empty() || !given.HasAnyBelow(wish.place))) {
    policy->losses.insert("in " + where +
                          ", a key sees only the settings of buckets whose objects it may use");
  }
}

}  // namespace

void BucketPermissions::Add(const std::string& place, Level level) {
  if (Covers(place, level)) return;
  const std::string right = RightOfPlace(place);
  if (!users::ParseRight("read", right).ok() || !users::CheckGrantable(right).ok()) {
    // Cairn takes no such prefix, or no bucket can have this name.
    if (place != BucketOfPlace(place)) Add(BucketOfPlace(place), level);
    return;
  }
  std::erase_if(levels_, [&](const auto& other) {
    return other.first.starts_with(place) && other.second <= level;
  });
  levels_[place] = level;
}

void BucketPermissions::Add(const BucketPermissions& other) {
  for (const auto& [place, level] : other.levels_) Add(place, level);
}

bool BucketPermissions::Covers(const std::string& place, Level level) const {
  return std::ranges::any_of(levels_, [&](const auto& wider) {
    return place.starts_with(wider.first) && wider.second >= level;
  });
}

bool BucketPermissions::HasAnyBelow(const std::string& place) const {
  const auto next = levels_.lower_bound(place);
  return next != levels_.end() && next->first.starts_with(place);
}

std::vector<std::string> BucketPermissions::Spelled(const BucketPermissions& given) const {
  constexpr std::array<const char*, 3> kWords = {"read ", "objects ", "readwrite "};
  std::vector<std::string> spelled;
  for (const auto& [place, level] : levels_) {
    if (!given.Covers(place, level))
      spelled.push_back(kWords.at(static_cast<size_t>(level)) + RightOfPlace(place));
  }
  return spelled;
}

void UserPolicy::Add(const UserPolicy& other) {
  permissions.Add(other.permissions);
  for (const std::string& statement : other.statements) {
    if (std::ranges::count(statements, statement) == 0) statements.push_back(statement);
  }
  needs_statements = needs_statements || other.needs_statements;
}

std::string UserPolicy::Text() const {
  return "{\"Version\":\"2012-10-17\",\"Statement\":[\n" +
         (statements.empty() ? R"({"Effect":"Deny","Action":"s3:*","Resource":"*"})"
                             : Join(statements, ",\n")) +
         "\n]}\n";
}

UserPolicy TranslateUserPolicy(const json::value& policy, const std::string& user) {
  UserPolicy result;
  const json::value* const written = ObjectOf(&policy).if_contains("Statement");
  if (written == nullptr || written->is_null()) return result;
  std::vector<Wish> wishes;
  // A statement that is no object has no Effect, and so denies everything.
  const json::array statements =
      written->is_array() ? written->get_array() : json::array(1, *written);
  for (const json::value& statement : statements)
    StatementTranslator(ObjectOf(&statement), user, &result, &wishes).Run();
  for (const Wish& wish : wishes) NameIfUnmet(wish, &result);
  return result;
}

}  // namespace cairn::s3_import
