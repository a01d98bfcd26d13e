#include "src/operations/declare/facts.h"

#include <algorithm>

#include "proto/etcd/rpc.pb.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/default_key.h"
#include "src/operations/settings/calls.h"
#include "src/operations/users/user_calls.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/wiring/webhook_command.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

using frontend::RootClient;

Status ReadPermissions(users::UserCalls& calls, const std::string& role, UserFacts* facts) {
  if (!facts->permissions_of_role.contains(role)) return OkStatus();
  const auto permissions = calls.PermissionsOf(role);
  if (permissions.ok()) facts->permissions_of_role[role] = *permissions;
  return permissions.status();
}

Status ReadUser(users::UserCalls& calls, const User& user, UserFacts* facts) {
  const auto roles = calls.RolesOf(user.name);
  if (!roles.ok()) return roles.status();
  facts->roles_of_user[user.name] = *roles;
  if (!user.password) return OkStatus();
  if (facts->checks_passwords) {
    Status login =
        calls.Change("Authenticate", {user.name, *user.password}, Reason::kAuthNotEnabled);
    if (login.ok()) facts->same_password.insert(user.name);
    if (!etcd::IsEtcdError(login, Reason::kAuthFailed)) return login;
  }
  const auto listed = calls.cluster().Tell(frontend::kListPasswordlessCall);
  if (listed.ok()) facts->passwordless = {listed->users().begin(), listed->users().end()};
  return listed.status();
}

Status ReadUsers(const Declaration& all, RootClient& cluster, UserFacts* facts) {
  const Result<std::string> closed = cluster.Ask(frontend::kGetClosedCall);
  if (!closed.ok()) return closed.status();
  facts->closed = *closed == auth::kClosedMessage;
  const auto status = frontend::ParseAnswer<etcdserverpb::AuthStatusResponse>(
      cluster.Ask("/etcdserverpb.Auth/AuthStatus", {}));
  if (!status.ok()) return status.status();
  facts->checks_passwords = status->enabled();
  users::UserCalls calls(cluster);
  if (Status s = calls.Begin(); !s.ok()) return s;
  for (const std::string& name : calls.users()) facts->roles_of_user.try_emplace(name);
  for (const std::string& name : calls.roles()) facts->permissions_of_role.try_emplace(name);
  for (const Role& role : all.roles) {
    if (Status s = ReadPermissions(calls, role.name, facts); !s.ok()) return s;
  }
  for (const User& user : all.users) {
    Status read =
        facts->roles_of_user.contains(user.name) ? ReadUser(calls, user, facts) : OkStatus();
    if (read.ok() && !user.permissions.empty())
      read = ReadPermissions(calls, users::OwnRole(user.name), facts);
    if (!read.ok()) return read;
  }
  return OkStatus();
}

Status CompareSettings(const ClusterSettings& settings, RootClient& cluster, SettingFacts* facts) {
  if (settings.values.empty()) return OkStatus();
  const frontend::SettingsChange change{.values = settings.values, .dry_run = true};
  const auto answer = cluster.Ask(frontend::kChangeSettingsCall, change);
  if (!answer.ok())
    return {answer.status().code(), settings.where + ": " + answer.status().message()};
  *facts = {answer->refusal, answer->changed};
  return OkStatus();
}

Status ReadWebhooks(const Declaration& all, RootClient& cluster, ObjectFacts* facts) {
  catalogpb::Read read;
  read.mutable_events()->set_webhooks(true);
  const auto listed = cluster.Ask(objects::calls::kRead, read);
  if (!listed.ok()) return listed.status();
  for (const catalogpb::EventQueue& queue : listed->event_answer().webhooks())
    facts->webhook_names.insert(queue.webhook().name());
  for (const Webhook& wanted : all.webhooks) {
    const Result<s3::WebhookState> state = s3::CompareWebhook(cluster, wanted.webhook);
    if (!state.ok()) return state.status();
    if (*state == s3::WebhookState::kSame) facts->same_webhooks.insert(wanted.name);
  }
  return OkStatus();
}

Status ReadBucket(const Bucket& wanted, RootClient& cluster, BucketFacts* facts) {
  catalogpb::Read read;
  read.set_bucket(wanted.name);
  read.set_get_bucket(true);
  const auto found = cluster.Ask(objects::calls::kRead, read);
  if (!found.ok() || found->buckets().empty()) return found.status();
  facts->bucket = found->buckets(0);
  if (wanted.policy) {
    read.set_get_policy(true);
    const auto stored = cluster.Ask(objects::calls::kRead, read);
    if (!stored.ok()) return stored.status();
    facts->policy = stored->policy();
  }
  for (const catalogpb::Setting& setting : wanted.settings) {
    read.set_get_setting(setting.kind());
    const auto stored = cluster.Ask(objects::calls::kRead, read);
    if (!stored.ok()) return stored.status();
    facts->settings[setting.kind()] = stored->setting();
  }
  return OkStatus();
}

Result<bool> KeyWorks(RootClient& cluster, const ObjectFacts& facts, const std::string& id,
                      const std::string& secret) {
  if (std::ranges::count(facts.keys, id, &catalogpb::AccessKey::id) == 0) return false;
  catalogpb::Read read;
  read.set_get_access_key(true);
  read.mutable_caller()->set_access_key(id);
  read.mutable_caller()->set_key_serial(objects::SerialOfSecret(secret));
  const auto proof = cluster.Ask(objects::calls::kRead, read);
  if (!proof.ok()) return proof.status();
  return proof->outcome() == catalogpb::OK;
}

Status ReadKeys(const Declaration& all, RootClient& cluster, ObjectFacts* facts) {
  catalogpb::Read read;
  read.set_list_access_keys(true);
  const auto listed = cluster.Ask(objects::calls::kRead, read);
  if (!listed.ok()) return listed.status();
  facts->keys.assign(listed->access_keys().begin(), listed->access_keys().end());
  for (const Key& wanted : all.keys) {
    const Result<bool> works = KeyWorks(cluster, *facts, wanted.key.id(), wanted.key.secret());
    if (!works.ok()) return works.status();
    if (*works) facts->working_keys.insert(wanted.name);
  }
  const Result<bool> guessable =
      KeyWorks(cluster, *facts, objects::kDefaultKeyIdAndSecret, objects::kDefaultKeyIdAndSecret);
  facts->default_key_works = guessable.ok() && *guessable;
  return guessable.status();
}

Status ReadObjects(const Declaration& all, RootClient& cluster, ObjectFacts* facts) {
  if (all.webhooks.empty() && all.buckets.empty() && !all.mentions_keys()) return OkStatus();
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto listed = cluster.Ask(objects::calls::kRead, read);
  if (!listed.ok()) return listed.status();
  for (const catalogpb::Bucket& bucket : listed->buckets()) {
    facts->bucket_names.insert(bucket.name());
    if (bucket.objects() > 0 || bucket.versions() > 0) facts->has_objects = true;
  }
  if (Status s = ReadWebhooks(all, cluster, facts); !s.ok()) return s;
  for (const Bucket& bucket : all.buckets) {
    BucketFacts& found = facts->buckets[bucket.name];
    if (!facts->bucket_names.contains(bucket.name)) continue;
    if (Status s = ReadBucket(bucket, cluster, &found); !s.ok()) return s;
  }
  return all.mentions_keys() ? ReadKeys(all, cluster, facts) : OkStatus();
}

}  // namespace

Result<cairnpb::StoreList> ListStores(RootClient& cluster) {
  auto list = cluster.Ask(frontend::kListStoresCall);
  if (list.ok() && list->outdated())
    return Status(StatusCode::kUnavailable, "the cluster has no leader");
  return list;
}

Result<Facts> ReadFacts(const Declaration& all, RootClient& cluster) {
  Facts facts;
  if (Status s = ReadUsers(all, cluster, &facts.users); !s.ok()) return s;
  if (Status s = CompareSettings(all.settings, cluster, &facts.settings); !s.ok()) return s;
  if (!all.stores.empty()) {
    const Result<cairnpb::StoreList> list = ListStores(cluster);
    if (!list.ok()) return list.status();
    facts.stores = *list;
  }
  if (Status s = ReadObjects(all, cluster, &facts.objects); !s.ok()) return s;
  return facts;
}

}  // namespace cairn::declare
