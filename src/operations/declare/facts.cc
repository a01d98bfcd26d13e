#include "src/operations/declare/facts.h"

#include <functional>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/cluster/placement/store_map.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/default_key.h"
#include "src/operations/common/volume_history.h"
#include "src/operations/declare/chains.h"
#include "src/operations/settings/calls.h"
#include "src/operations/users/user_calls.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/frontend/traffic/calls.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/wiring/webhook_command.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

using client::BlockingClient;
using RawAnswer = Result<std::string>;

Link AuthLink(std::string_view method, const std::vector<std::string>& fields,
              std::function<Status(const RawAnswer&)> take) {
  return {users::AuthPath(method), users::AuthRequest(fields), std::move(take)};
}

// `take` gets the reply, unless the call fails.
Link CatalogLink(const catalogpb::Read& read,
                 std::function<void(const catalogpb::ReadReply&)> take) {
  return {objects::calls::kRead.path, read.SerializeAsString(),
          [take = std::move(take)](const RawAnswer& answer) {
            const auto reply = frontend::ParseAnswer<catalogpb::ReadReply>(answer);
            if (reply.ok()) take(*reply);
            return reply.status();
          }};
}

void AskForPermissions(const std::string& role, UserFacts* facts, Chain* chain) {
  const auto found = facts->permissions_of_role.find(role);
  if (found == facts->permissions_of_role.end()) return;
  chain->push_back(AuthLink("RoleGet", {role}, [found](const RawAnswer& answer) {
    const auto permissions = users::PermissionsIn(answer);
    if (permissions.ok()) found->second = *permissions;
    return permissions.status();
  }));
}

void AskForRoles(const std::string& user, UserFacts* facts, Chain* chain) {
  const auto found = facts->roles_of_user.find(user);
  if (found == facts->roles_of_user.end()) return;
  chain->push_back(AuthLink("UserGet", {user}, [found](const RawAnswer& answer) {
    const auto roles = users::ListIn(answer);
    if (roles.ok()) found->second = *roles;
    return roles.status();
  }));
}

Link TryPassword(const std::string& user, const std::string& password, UserFacts* facts) {
  Link login = AuthLink("Authenticate", {user, password}, [user, facts](const RawAnswer& answer) {
    if (etcd::IsEtcdError(answer.status(), Reason::kAuthFailed)) return OkStatus();
    if (!answer.ok() && !etcd::IsEtcdError(answer.status(), Reason::kAuthNotEnabled))
      return answer.status();
    facts->same_password.insert(user);
    return OkStatus();
  });
  login.hashes = true;
  return login;
}

Status ReadDeclaredUsers(const Declaration& all, BlockingClient& cluster, UserFacts* facts) {
  std::vector<Chain> chains;
  for (const Role& role : all.roles) AskForPermissions(role.name, facts, &chains.emplace_back());
  size_t passwords = 0;  // of users that exist
  for (const User& user : all.users) {
    Chain& chain = chains.emplace_back();
    AskForRoles(user.name, facts, &chain);
    if (!user.permissions.empty()) AskForPermissions(users::OwnRole(user.name), facts, &chain);
    if (!user.password || !facts->roles_of_user.contains(user.name)) continue;
    ++passwords;
    if (facts->checks_passwords) chain.push_back(TryPassword(user.name, *user.password, facts));
  }
  if (Status s = RunChains(std::move(chains), cluster); !s.ok()) return s;
  if (facts->same_password.size() == passwords) return OkStatus();
  const auto listed = cluster.Tell(frontend::kListPasswordlessCall);
  if (listed.ok()) facts->passwordless = {listed->users().begin(), listed->users().end()};
  return listed.status();
}

Status ReadUsers(const Declaration& all, BlockingClient& cluster, UserFacts* facts) {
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
  if (std::ranges::any_of(all.users, [](const User& user) { return user.limit.has_value(); })) {
    const Result<auth::Limits> limits = cluster.Ask(traffic::kLimitsCall);
    if (!limits.ok()) return limits.status();
    facts->limits = *limits;
  }
  return ReadDeclaredUsers(all, cluster, facts);
}

Status CompareSettings(const ClusterSettings& settings, BlockingClient& cluster,
                       SettingFacts* facts) {
  if (settings.values.empty()) return OkStatus();
  const frontend::SettingsChange change{.values = settings.values, .dry_run = true};
  const auto answer = cluster.Ask(frontend::kChangeSettingsCall, change);
  if (!answer.ok())
    return {answer.status().code(), settings.where + ": " + answer.status().message()};
  *facts = {answer->refusal, answer->changed};
  return OkStatus();
}

Status ReadContents(const Store& wanted, const cairnpb::Store& present, BlockingClient& cluster,
                    ContentFacts* facts) {
  if (wanted.keep_ms && present.kind() == placement::kVolumeKind && present.has_leader()) {
    const Result<volumes::Kept> kept = volumes::KeepHistory(cluster.options(), wanted.name, 0);
    if (kept.ok()) facts->keep_ms[wanted.name] = kept->keep_ms;
    return kept.status();
  }
  if (present.kind() != mount::kStoreKind || (!wanted.schedule && wanted.subtrees.empty()))
    return OkStatus();
  const auto answer =
      cluster.Ask(mount::kOperatorCall, {mount::OperatorRequest::Verb::kSetup, wanted.name});
  if (!answer.ok()) return answer.status();
  if (!answer->setup) return Invalid(answer->refusal);
  facts->file_systems[wanted.name] = *answer->setup;
  return OkStatus();
}

Status ReadStores(const Declaration& all, BlockingClient& cluster, Facts* facts) {
  if (all.stores.empty()) return OkStatus();
  const Result<cairnpb::StoreList> list = ListStores(cluster);
  if (!list.ok()) return list.status();
  facts->stores = *list;
  const StoresByName listed(*list);
  for (const Store& wanted : all.stores) {
    const cairnpb::Store* present = listed.Find(wanted.name);
    if (present == nullptr) continue;
    if (const Status s = ReadContents(wanted, *present, cluster, &facts->contents); !s.ok())
      return {s.code(), wanted.where + ": " + s.message()};
  }
  return OkStatus();
}

Status ReadWebhooks(const Declaration& all, BlockingClient& cluster, ObjectFacts* facts) {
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

void AskForSettings(const Bucket& wanted, BucketFacts* facts, std::vector<Chain>* chains) {
  catalogpb::Read read;
  read.set_bucket(wanted.name);
  if (wanted.policy && facts->bucket.has_policy()) {
    read.set_get_policy(true);
    chains->push_back({CatalogLink(
        read, [facts](const catalogpb::ReadReply& reply) { facts->policy = reply.policy(); })});
  }
  for (const catalogpb::Setting& setting : wanted.settings) {
    read.set_get_setting(setting.kind());
    const auto take = [facts, kind = setting.kind()](const catalogpb::ReadReply& reply) {
      facts->settings[kind] = reply.setting();
    };
    chains->push_back({CatalogLink(read, take)});
  }
  if (!wanted.events) return;
  read.mutable_events()->set_rules(true);
  chains->push_back({CatalogLink(read, [facts](const catalogpb::ReadReply& reply) {
    facts->events = reply.event_answer().rules();
  })});
}

// Lists the keys, and adds the calls that try their secrets.
Status ReadKeys(const Declaration& all, BlockingClient& cluster, ObjectFacts* facts,
                std::vector<Chain>* chains) {
  catalogpb::Read list;
  list.set_list_access_keys(true);
  const auto listed = cluster.Ask(objects::calls::kRead, list);
  if (!listed.ok()) return listed.status();
  facts->keys.assign(listed->access_keys().begin(), listed->access_keys().end());
  std::set<std::string_view> ids;
  for (const catalogpb::AccessKey& key : facts->keys) ids.insert(key.id());
  const auto prove = [&](const std::string& id, const std::string& secret, const auto& works) {
    if (!ids.contains(id)) return;
    catalogpb::Read read;
    read.set_get_access_key(true);
    read.mutable_caller()->set_access_key(id);
    read.mutable_caller()->set_key_serial(objects::SerialOfSecret(secret));
    chains->push_back({CatalogLink(read, [works](const catalogpb::ReadReply& proof) {
      if (proof.outcome() == catalogpb::OK) works();
    })});
  };
  for (const Key& wanted : all.keys) {
    prove(wanted.key.id(), wanted.key.secret(),
          [facts, &wanted] { facts->working_keys.insert(wanted.name); });
  }
  prove(objects::kDefaultKeyIdAndSecret, objects::kDefaultKeyIdAndSecret,
        [facts] { facts->default_key_works = true; });
  return OkStatus();
}

Status ReadObjects(const Declaration& all, BlockingClient& cluster, ObjectFacts* facts) {
  if (all.webhooks.empty() && all.buckets.empty() && !all.mentions_keys()) return OkStatus();
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto listed = cluster.Ask(objects::calls::kRead, read);
  if (!listed.ok()) return listed.status();
  for (const Bucket& bucket : all.buckets) facts->buckets.try_emplace(bucket.name);
  for (const catalogpb::Bucket& bucket : listed->buckets()) {
    if (const auto found = facts->buckets.find(bucket.name()); found != facts->buckets.end())
      found->second.bucket = bucket;
    facts->bucket_names.insert(bucket.name());
    if (bucket.objects() > 0 || bucket.versions() > 0) facts->has_objects = true;
  }
  if (Status s = ReadWebhooks(all, cluster, facts); !s.ok()) return s;
  std::vector<Chain> chains;
  if (Status s = all.mentions_keys() ? ReadKeys(all, cluster, facts, &chains) : OkStatus(); !s.ok())
    return s;
  for (const Bucket& bucket : all.buckets) {
    if (facts->bucket_names.contains(bucket.name))
      AskForSettings(bucket, &facts->buckets[bucket.name], &chains);
  }
  return RunChains(std::move(chains), cluster);
}

}  // namespace

Result<cairnpb::StoreList> ListStores(BlockingClient& cluster) {
  auto list = cluster.Ask(frontend::kListStoresCall);
  if (list.ok() && list->outdated())
    return Status(StatusCode::kUnavailable, "the cluster has no leader");
  return list;
}

Result<Facts> ReadFacts(const Declaration& all, BlockingClient& cluster) {
  Facts facts;
  if (Status s = ReadUsers(all, cluster, &facts.users); !s.ok()) return s;
  if (Status s = CompareSettings(all.settings, cluster, &facts.settings); !s.ok()) return s;
  if (Status s = ReadStores(all, cluster, &facts); !s.ok()) return s;
  if (Status s = ReadObjects(all, cluster, &facts.objects); !s.ok()) return s;
  return facts;
}

}  // namespace cairn::declare
