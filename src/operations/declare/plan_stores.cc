// Plans stores, volumes and file systems.
#include <array>

#include "proto/cairn/stores.pb.h"
#include "src/cluster/placement/limits.h"
#include "src/cluster/placement/store_map.h"
#include "src/operations/declare/plan.h"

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

const Store* FirstNotServing(const cairnpb::StoreList& list, const std::vector<Store>& stores) {
  const StoresByName listed(list);
  for (const Store& store : stores) {
    const cairnpb::Store* present = listed.Find(store.name);
    if (present == nullptr || !present->has_leader() || !HasQuota(*present, store)) return &store;
  }
  return nullptr;
}

Status PlanStores(const Declaration& all, const cairnpb::StoreList& list, Plan* plan) {
  const StoresByName listed(list);
  std::vector<Store> awaited;
  // They form one chain, because the place of each new store depends on those before it.
  plan->BeginStage();
  size_t count = CountNamedStores(list);
  for (const Store& store : all.stores) {
    const StoreKind& kind = kStoreKinds.at(static_cast<size_t>(store.kind));
    const cairnpb::Store* present = listed.Find(store.name);
    const bool creates = present == nullptr;
    if (creates) count += store.sharded == true ? 2U : 1U;
    if (Status s = creates ? CheckLimit(store, count, placement::kMaxStores, "stores and shards")
                           : CheckKind(*present, store, kind);
        !s.ok())
      return s;
    if (!creates && HasQuota(*present, store)) continue;
    const std::string what = "the " + std::string(kind.noun) + " " + store.name,
                      quota = QuotaText(store.quota.value_or(0));
    plan->Add(store,
              creates ? "create " + what + (store.quota ? " with the quota " + quota : "")
                      : "set the quota of " + what + " to " + quota,
              ChangeStore{store, creates});
    // A store whose members are all down tells no quota. It must not keep this pod from being ready.
    if (creates || present->has_leader()) awaited.push_back(store);
  }
  for (const Store& store : all.stores) {
    const cairnpb::Store* present = listed.Find(store.name);
    const uint32_t before = present != nullptr ? present->port() : 0;
    if (!store.port || *store.port == before) continue;
    const std::string port = *store.port != 0 ? std::to_string(*store.port) : "none";
    plan->Add(store, "set the port of the store " + store.name + " to " + port,
              ChangePort{store.name, *store.port});
  }
  plan->BeginStage();
  if (!awaited.empty()) plan->Add(awaited.front(), "", AwaitStores{awaited});
  return OkStatus();
}

}  // namespace cairn::declare
