// Plans stores, volumes and file systems.
#include <algorithm>
#include <array>

#include "proto/cairn/stores.pb.h"
#include "src/cluster/placement/limits.h"
#include "src/cluster/placement/store_map.h"
#include "src/program/declare/plan.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/mount/wiring/calls.h"
#include "src/services/objects/verbs.h"

namespace cairn::declare {
namespace {

struct StoreKind {
  std::string_view in_map;
  const char* noun;
};
// By Store::Kind.
constexpr auto kStoreKinds = std::to_array<StoreKind>({{placement::kEtcdKind, "store"},
                                                       {placement::kVolumeKind, "volume"},
                                                       {"file_system", "file system"}});

Result<cairnpb::StoreList> ListStores(frontend::RootClient& cluster) {
  auto list = cluster.Ask(frontend::kListStoresCall);
  if (list.ok() && list->outdated())
    return Status(StatusCode::kUnavailable, "the cluster has no leader");
  return list;
}

const cairnpb::Store* FindStore(const cairnpb::StoreList& list, const std::string& name) {
  const auto found = std::ranges::find(list.stores(), name, &cairnpb::Store::name);
  return found != list.stores().end() ? &*found : nullptr;
}

size_t CountNamedStores(const cairnpb::StoreList& list) {
  size_t count = 0;
  for (const cairnpb::Store& store : list.stores()) {
    if (store.name() != placement::kDefaultStore)
      count += 1 + static_cast<size_t>(store.shards_size());
  }
  return count;
}

bool HasQuota(const cairnpb::Store& present, const Store& wanted) {
  return !wanted.quota || *wanted.quota == present.quota_bytes();
}

Status ChangeFileSystem(frontend::RootClient& cluster, const Store& store, bool creates) {
  using enum mount::OperatorRequest::Verb;
  const mount::OperatorRequest request{creates ? kCreate : kQuota, store.name,
                                       store.quota.value_or(0)};
  const Result<mount::OperatorAnswer> answer = cluster.Tell(mount::kOperatorCall, request);
  if (!answer.ok()) return answer.status();
  return answer->refusal.empty() ? OkStatus() : Invalid(answer->refusal);
}

Status ChangeStore(frontend::RootClient& cluster, const Store& store, bool creates) {
  if (store.kind == Store::Kind::kFileSystem) return ChangeFileSystem(cluster, store, creates);
  const bool volume = store.kind == Store::Kind::kVolume;
  cairnpb::StoreRequest request;
  request.set_name(store.name);
  if (store.quota || volume) request.set_quota_bytes(mount::QuotaInMap(store.quota.value_or(0)));
  const auto& change = !creates                ? frontend::kSetQuotaCall
                       : volume                ? frontend::kCreateVolumeCall
                       : store.sharded == true ? frontend::kCreateShardedCall
                                               : frontend::kCreateStoreCall;
  const Result<cairnpb::StoreChanged> changed = cluster.Tell(change, request);
  if (changed.ok() && changed->open())
    frontend::Complain(store.name + " is open to everybody until you run `cairn user close`", 0);
  return changed.status();
}

// Members report their stores once a second. Until then, a repetition would see the old state.
Status AwaitStore(frontend::RootClient& cluster, const Store& store, const ApplyOptions& options) {
  Status late(StatusCode::kUnavailable, store.name + " does not serve yet; see `cairn store ls`");
  for (;;) {
    const Result<cairnpb::StoreList> list = ListStores(cluster);
    if (!list.ok()) return list.status();
    const cairnpb::Store* present = FindStore(*list, store.name);
    if (present != nullptr && present->has_leader() && HasQuota(*present, store)) return OkStatus();
    if (!options.wait(late)) return late;
  }
}

Status CheckKind(const cairnpb::Store& present, const Store& wanted, const StoreKind& kind) {
  const bool sharded = present.kind() == placement::kShardedKind;
  if ((sharded ? placement::kEtcdKind : present.kind()) != kind.in_map)
    return Conflict(wanted,
                    wanted.name + " exists, but is no " + kind.noun + "; choose another name");
  if (wanted.sharded.value_or(sharded) == sharded) return OkStatus();
  return Conflict(wanted, sharded ? "the store is sharded, which cannot be undone"
                                  : "the store exists without shards; see `cairn store shard`");
}

}  // namespace

Status PlanStores(const Declaration& all, frontend::RootClient& cluster,
                  const ApplyOptions& options, Plan* plan) {
  if (all.stores.empty()) return OkStatus();
  const Result<cairnpb::StoreList> list = ListStores(cluster);
  if (!list.ok()) return list.status();
  Plan waits;
  size_t count = CountNamedStores(*list);
  for (const Store& store : all.stores) {
    const StoreKind& kind = kStoreKinds.at(static_cast<size_t>(store.kind));
    const cairnpb::Store* present = FindStore(*list, store.name);
    const bool creates = present == nullptr;
    if (creates) count += store.sharded == true ? 2U : 1U;
    if (Status s = creates ? CheckLimit(store, count, placement::kMaxStores, "stores and shards")
                           : CheckKind(*present, store, kind);
        !s.ok())
      return s;
    if (!creates && HasQuota(*present, store)) continue;
    const std::string what = "the " + std::string(kind.noun) + " " + store.name,
                      quota = QuotaText(store.quota.value_or(0));
    plan->push_back({store.where,
                     creates ? "create " + what + (store.quota ? " with the quota " + quota : "")
                             : "set the quota of " + what + " to " + quota,
                     [&cluster, &store, creates] { return ChangeStore(cluster, store, creates); }});
    // A store whose members are all down tells no quota. It must not keep this pod from being ready.
    if (creates || present->has_leader())
      waits.push_back({store.where, "", [&cluster, &store, &options] {
                         return AwaitStore(cluster, store, options);
                       }});
  }
  plan->insert(plan->end(), waits.begin(), waits.end());
  return OkStatus();
}

}  // namespace cairn::declare
