// The part of Preconditions that judges callers. An action must be within the limits of the key, and
// the bucket's policy must not deny it. Then the policy, or the key's user or account, must allow it.
// The policies of a key are among its limits.
#include "src/store/auth/rights.h"

#include <algorithm>
#include <string>

#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/preconditions.h"
#include "src/objects/catalog/removed_users.h"
#include "src/objects/catalog/temporary_keys.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/object_access.h"

namespace cairn::objects {
namespace {

Action::Name ActionOnVersion(Action::Name action) {
  switch (action) {
    case Action::GetObject:
    case Action::GetObjectTagging:
    case Action::GetObjectAcl:
    case Action::DeleteObject:
    case Action::PutObjectTagging:
    case Action::DeleteObjectTagging:
    case Action::PutObjectAcl:
      return static_cast<Action::Name>(action + 1);
    default:
      return action;
  }
}

bool IsOnPolicy(Action::Name action) {
  return action == Action::GetBucketPolicy || action == Action::PutBucketPolicy ||
         action == Action::DeleteBucketPolicy || action == Action::GetBucketPolicyStatus;
}

// Whoever may do it can open the bucket to everybody.
bool CanPublish(Action::Name action) {
  return (IsOnPolicy(action) && IsChange(action)) || action == Action::PutBucketPublicAccessBlock;
}

// Tags count, because a lifecycle rule may delete by them.
bool CanDestroy(Action::Name action, const catalogpb::Bucket& bucket) {
  if (action == Action::PutObject || action == Action::DeleteObject)
    return bucket.versioning() != catalogpb::ENABLED;
  return IsChange(action) && action != Action::AbortMultipartUpload &&
         action != Action::PutObjectRetention && action != Action::PutObjectAcl &&
         action != Action::CreateBucket;
}

bool IsWithinLimits(const catalogpb::AccessKey& key, Action::Name action, std::string_view bucket,
                    GrantScope scope) {
  if (key.read_only() && IsChange(action)) return false;
  return key.grants().empty() ||
         std::ranges::any_of(key.grants(), [&](const catalogpb::Grant& grant) {
           return grant.bucket() == bucket && (!scope || scope->starts_with(grant.prefix()));
         });
}

// Unless it asks for `changes`, any right will do: a writer needs the bucket's region too.
bool HasRightInBucket(const auth::Directory& users, const std::string& name,
                      std::string_view bucket, bool changes, bool with_object_access) {
  const auth::User* user = users.FindUser(name);
  if (user == nullptr) return false;
  const std::string begin = auth::BucketRights(bucket), end = catalog_keys::Behind(begin);
  const auto overlaps = [&](const auth::Permission& right) {
    const bool writes = right.access == auth::Access::kWrite ||
                        right.access == auth::Access::kReadWrite ||
                        (with_object_access && right.access == auth::kObjectAccess);
    return (writes || (!changes && right.access == auth::Access::kRead)) && right.key < end &&
           (right.key >= begin || right.range_end > begin || right.range_end == auth::kOpenEnd);
  };
  return std::ranges::any_of(user->roles, [&](const std::string& role_name) {
    const auth::Role* role = users.FindRole(role_name);
    return role_name == auth::kRoot ||
           (role != nullptr && std::ranges::any_of(role->permissions, overlaps));
  });
}

// A bucket's name is no secret to a key that may list or locate it.
bool OwnPoliciesShow(const catalogpb::Caller& caller, const catalogpb::AccessKey& key,
                     std::string_view bucket) {
  const TagList& none = catalogpb::SetTags::default_instance().tags();
  const auto no_tags = [&none]() -> const TagList& { return none; };
  return std::ranges::all_of(key.own_policies(), [&](const catalogpb::Policy& policy) {
    const auto ask = [&](Action::Name action, std::string_view alias) {
      PolicyQuestion question{caller, key, action, bucket, "", false, &none, no_tags};
      question.alias = alias;
      return AskPolicy(policy, question);
    };
    return (ask(Action::ListBucket, {}) == PolicyAnswer::kAllows ||
            ask(Action::GetBucketLocation, {}) == PolicyAnswer::kAllows) &&
           ask(Action::ListBucket, kListAllBuckets) != PolicyAnswer::kDenies;
  });
}

}  // namespace

const auth::Directory* ClusterUsers(const CatalogRecords& records) {
  return records.directory != nullptr ? records.directory->cluster() : nullptr;
}

bool IsListedFor(const catalogpb::Caller& caller, const catalogpb::AccessKey& key,
                 const auth::Directory* directory, const catalogpb::Bucket& bucket) {
  if (!IsWithinLimits(key, Action::ListBucket, bucket.name(), std::nullopt)) return false;
  if (key.has_policy() && !ShowsBucket(key.policy(), bucket.name())) return false;
  if (!OwnPoliciesShow(caller, key, bucket.name())) return false;
  if (key.user().empty()) return key.id().empty() || key.account() == bucket.account();
  const auth::Directory* users = directory->cluster();
  return users != nullptr && HasRightInBucket(*users, key.user(), bucket.name(), /*changes=*/false,
                                              /*with_object_access=*/true);
}

Action::Name ActionOfSetting(catalogpb::Setting::Kind kind, bool changes) {
  switch (kind) {
    case catalogpb::Setting::TAGS:
      return changes ? Action::PutBucketTagging : Action::GetBucketTagging;
    case catalogpb::Setting::CORS:
      return changes ? Action::PutBucketCORS : Action::GetBucketCORS;
    case catalogpb::Setting::LIFECYCLE:
      return changes ? Action::PutLifecycleConfiguration : Action::GetLifecycleConfiguration;
    case catalogpb::Setting::ENCRYPTION:
      return changes ? Action::PutEncryptionConfiguration : Action::GetEncryptionConfiguration;
    default:
      return changes ? Action::PutBucketPolicy : Action::GetBucketPolicy;
  }
}

bool Preconditions::FindKey() {
  if (caller_.session_token().empty())
    return records_.Find(catalog_keys::AccessKey(caller_.access_key()), &access_key);
  return FindTemporaryKey(records_, caller_.session_token(), &access_key) &&
         access_key.id() == caller_.access_key() && records_.now < access_key.until();
}

// An import locks its bucket and passes that bucket's policy, and no action stands for that.
bool Preconditions::KeyAllows(Action::Name action, std::string_view bucket_name, GrantScope scope,
                              std::optional<uint64_t> version) {
  if (!HasPolicy(access_key)) return true;
  return caller_.import_source().empty() && OwnPoliciesAllow(action, bucket_name, scope, version) &&
         (!access_key.has_policy() ||
          Ask(access_key.policy(), action, bucket_name, scope, version) == PolicyAnswer::kAllows);
}

bool Preconditions::OwnPoliciesAllow(Action::Name action, std::string_view bucket_name,
                                     GrantScope scope, std::optional<uint64_t> version,
                                     std::string_view alias) {
  return std::ranges::all_of(access_key.own_policies(), [&](const catalogpb::Policy& policy) {
    return Ask(policy, action, bucket_name, scope, version, alias) == PolicyAnswer::kAllows;
  });
}

catalogpb::Outcome Preconditions::Identify() {
  if (caller_.is_operator()) return catalogpb::OK;
  if (caller_.anonymous()) return catalogpb::ACCESS_DENIED;
  bool known =
      FindKey() && (caller_.key_serial() == 0 || caller_.key_serial() == access_key.serial());
  if (known && !access_key.user().empty()) {
    const auth::Directory* users = ClusterUsers(records_);
    const auth::User* user = users != nullptr ? users->FindUser(access_key.user()) : nullptr;
    known = user != nullptr && user->id == access_key.user_id();
  }
  return known ? catalogpb::OK : catalogpb::NO_SUCH_ACCESS_KEY;
}

// A key with limits of its own gets no jobs through its user, unless it asks for them.
bool Preconditions::MayUseJobs() const {
  if (HasPolicy(access_key)) return false;
  if (access_key.user().empty()) return access_key.jobs();
  const bool limited =
      access_key.read_only() || access_key.keep_versions() || !access_key.grants().empty();
  return (access_key.jobs() || !limited) &&
         ClusterUsers(records_)->MayWrite({access_key.user()}, {auth::kJobsRight, {}}).ok();
}

bool Preconditions::MayReadAllBuckets() const {
  return access_key.grants().empty() &&
         (access_key.user().empty() ||
          ClusterUsers(records_)->MayAdminister({access_key.user()}).ok());
}

bool Preconditions::HasOwnRight(Action::Name action, std::string_view bucket_name,
                                GrantScope scope) const {
  if (caller_.anonymous()) return false;
  // These open the way to all else, so they need all of the bucket.
  const bool governs =
      IsOnPolicy(action) || CanPublish(action) || action == Action::BypassGovernanceRetention;
  if (governs) scope = "";
  if (!IsWithinLimits(access_key, action, bucket_name, scope)) return false;
  if (access_key.user().empty())
    return bucket.id() == 0 || bucket.account() == access_key.account();

  const auth::Directory& users = *ClusterUsers(records_);
  const auto knows_object_access = [this] { return records_.HasSystem(kSeenUsersRecord); };
  if (!scope) {
    return HasRightInBucket(users, access_key.user(), bucket_name, IsChange(action),
                            knows_object_access());
  }
  const std::string begin = auth::BucketRights(bucket_name).append(*scope);
  const std::string end =
      governs || all_below_ || IsOnBucket(action) ? catalog_keys::Behind(begin) : "";
  const auth::Caller user{access_key.user()};
  const auto reads = [&] { return users.MayRead(user, {begin, end}).ok(); };
  const auto writes = [&] { return users.MayWrite(user, {begin, end}).ok(); };
  if (governs) return writes() && reads();
  if (IsChange(action) && IsOnBucket(action)) return writes();
  return (IsChange(action) ? writes() : reads()) ||
         (action == Action::ListMultipartUploadParts && writes()) ||
         (auth::HasObjectAccess(users, user.name, {begin, end}) && knows_object_access());
}

bool Preconditions::May(Action::Name action, GrantScope scope, std::optional<uint64_t> version) {
  if (caller_.is_operator()) return true;
  // Without versioning, the version null is just the object.
  if (version && bucket.versioning() == catalogpb::UNVERSIONED && IsDenied(action, scope))
    return false;
  if (version) action = ActionOnVersion(action);
  if (!KeyAllows(action, bucket.name(), scope, version)) return false;
  if (access_key.keep_versions() && CanDestroy(action, bucket)) return false;
  if (IsImporting()) return HasOwnRight(Action::PutBucketPolicy, bucket.name(), "");
  const bool own = HasOwnRight(action, bucket.name(), scope);
  if (!bucket.has_policy() || action == Action::CreateBucket) return own;
  // No policy locks out those who must be able to mend it.
  if (own && IsOnPolicy(action) && MayReadAllBuckets()) return true;
  // Otherwise an Allow of s3:Put* would give the whole bucket away.
  if (!predates_format6 && !own && CanPublish(action)) return false;
  if (!IsWithinLimits(access_key, action, bucket.name(), scope)) return false;
  const PolicyAnswer answer = Ask(action, scope, version);
  const bool outsider = caller_.anonymous() || access_key.account() != bucket.account();
  if (!own && outsider && bucket.is_public() && bucket.access_block().restrict_policy())
    return false;
  return answer == PolicyAnswer::kSilent ? own : answer == PolicyAnswer::kAllows;
}

// The policy that an import brings along must not stop it.
bool Preconditions::IsImporting() const {
  return !caller_.import_source().empty() && bucket.imported().running();
}

bool Preconditions::IsDenied(Action::Name action, GrantScope scope) {
  const auto denies = [&](const catalogpb::Policy& policy) {
    return Ask(policy, action, bucket.name(), scope, std::nullopt) == PolicyAnswer::kDenies;
  };
  if (!IsOnBucket(action) && ((access_key.has_policy() && denies(access_key.policy())) ||
                              std::ranges::any_of(access_key.own_policies(), denies)))
    return true;
  return !predates_format6 && bucket.has_policy() && !caller_.is_operator() && !IsImporting() &&
         !IsOnBucket(action) && Ask(action, scope, std::nullopt) == PolicyAnswer::kDenies;
}

PolicyAnswer Preconditions::Ask(Action::Name action, GrantScope scope,
                                std::optional<uint64_t> version) {
  if (policy_bucket_ != bucket.id() && !records_.Find(catalog_keys::Policy(bucket.id()), &policy_))
    return PolicyAnswer::kDenies;
  policy_bucket_ = bucket.id();
  return Ask(policy_, action, bucket.name(), scope, version);
}

PolicyAnswer Preconditions::Ask(const catalogpb::Policy& policy, Action::Name action,
                                std::string_view bucket_name, GrantScope scope,
                                std::optional<uint64_t> version, std::string_view alias) {
  std::optional<Preconditions> tagged;  // another one, so that `object` stays as it is
  const auto existing_tags = [&]() -> const TagList& {
    if (!tagged) {
      tagged.emplace(records_, caller_).bucket.set_id(bucket.id());
      if (scope && !IsOnBucket(action)) tagged->FindVersion(*scope, version);
    }
    return tagged->object.tags();
  };
  const auth::Directory* users = access_key.user().empty() ? nullptr : ClusterUsers(records_);
  const auth::User* user = users != nullptr ? users->FindUser(access_key.user()) : nullptr;
  std::span<const std::string> roles;
  if (user != nullptr) roles = user->roles;
  return AskPolicy(policy, {caller_, access_key, action, bucket_name, scope, all_below_,
                            request_tags, existing_tags, version, request_lock, roles, alias});
}

catalogpb::Outcome Preconditions::Enter(std::string_view bucket_name, GrantScope scope,
                                        Action::Name action, std::optional<uint64_t> version) {
  if (!caller_.anonymous()) {
    if (const catalogpb::Outcome outcome = Identify(); outcome != catalogpb::OK) return outcome;
  }
  if (!records_.FindBucket(bucket_name, &bucket)) {
    bucket.Clear();
    const bool may =
        HasOwnRight(action, bucket_name, scope) && KeyAllows(action, bucket_name, scope);
    return may ? catalogpb::NO_SUCH_BUCKET : catalogpb::ACCESS_DENIED;
  }
  const bool expected =
      caller_.expected_owner().empty() || caller_.expected_owner() == bucket.account();
  if (!expected || !May(action, scope, version)) return catalogpb::ACCESS_DENIED;
  const catalogpb::ImportState& imported = bucket.imported();
  if (!caller_.import_source().empty()) {
    if (!imported.running() || imported.source() != caller_.import_source())
      return catalogpb::NOT_IMPORTING;
  } else if (imported.running() && IsChange(action) && !caller_.is_operator()) {
    return catalogpb::IMPORTING;
  }
  const bool locked = bucket.restore().running() && (IsChange(action) || !caller_.is_operator());
  return locked ? catalogpb::RESTORING : JudgeAcl(action);
}

catalogpb::Outcome Preconditions::JudgeAcl(Action::Name action) const {
  const bool disabled = bucket.ownership() == catalogpb::Ownership::BucketOwnerEnforced;
  const bool blocked = bucket.access_block().block_acls();
  if (!IsChange(action) || !(disabled || blocked)) return catalogpb::OK;
  bool sets_acl = action == Action::PutObjectAcl || action == Action::PutBucketAcl;
  for (const catalogpb::Header& fact : caller_.facts()) {
    if (fact.name() != kCannedAcl) continue;
    if (blocked && fact.value() == "public-read") return Refusal(catalogpb::PUBLIC_ACCESS_BLOCKED);
    sets_acl |= fact.value() != "private" && fact.value() != "bucket-owner-full-control";
  }
  return disabled && sets_acl ? Refusal(catalogpb::ACLS_DISABLED) : catalogpb::OK;
}

catalogpb::Outcome Preconditions::Refusal(catalogpb::Outcome outcome) const {
  const bool known = caller_.is_operator() || caller_.signing() != catalogpb::Caller::UNTOLD;
  return known ? outcome : catalogpb::ACCESS_DENIED;
}

catalogpb::Outcome Preconditions::CreateBucketFor(const std::string& account,
                                                  std::string_view name) {
  if (!caller_.is_operator()) return catalogpb::ACCESS_DENIED;
  if (account.size() > kMaxNameBytes) return catalogpb::MALFORMED;
  access_key.set_account(account);
  if (!records_.FindBucket(name, &bucket)) bucket.Clear();
  return bucket.id() == 0 || bucket.account() == account ? catalogpb::OK
                                                         : catalogpb::ALREADY_EXISTS;
}

catalogpb::Outcome Preconditions::EnterBelow(std::string_view bucket_name,
                                             std::string_view prefix) {
  all_below_ = true;
  const catalogpb::Outcome outcome = Enter(bucket_name, prefix, Action::PutObject);
  all_below_ = false;
  return outcome;
}

// Some clients create the bucket before each upload. So a right to one prefix is enough if the
// bucket exists.
catalogpb::Outcome Preconditions::CreateBucket(std::string_view name) {
  const catalogpb::Outcome outcome = Enter(name, std::nullopt, Action::CreateBucket);
  if (outcome == catalogpb::NO_SUCH_BUCKET) {
    const bool may = !caller_.is_operator() && HasOwnRight(Action::CreateBucket, name, "");
    return may ? catalogpb::OK : catalogpb::ACCESS_DENIED;
  }
  const bool by_account = !caller_.anonymous() && access_key.user().empty() &&
                          IsWithinLimits(access_key, Action::CreateBucket, name, std::nullopt);
  const bool taken = bucket.id() != 0 && bucket.account() != access_key.account();
  return by_account && taken ? catalogpb::ALREADY_EXISTS : outcome;
}

}  // namespace cairn::objects
