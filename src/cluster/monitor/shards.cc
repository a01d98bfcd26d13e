#include "src/cluster/monitor/shards.h"

#include <algorithm>
#include <utility>

namespace cairn::monitor {
namespace {

using ShardRange = cairnpb::Store::Range;
using ToldShards = cairnpb::Vitals::Shards;

const ToldShards& NewestList(uint64_t root, const std::map<NodeId, Holder>& members) {
  const ToldShards* newest = &ToldShards::default_instance();
  for (const auto& [id, member] : members) {
    if (member.vitals == nullptr) continue;
    for (const ToldShards& told : member.vitals->shards()) {
      if (told.root() == root &&
          std::pair(told.leads(), told.revision()) > std::pair(newest->leads(), newest->revision()))
        newest = &told;
    }
  }
  return *newest;
}

void CountShard(const cairnpb::Store& shard, cairnpb::Store* store) {
  store->set_state(std::max(store->state(), shard.state()));
  store->set_revision(std::max(store->revision(), shard.revision()));
  store->set_keys(store->keys() + shard.keys());
  store->set_data_bytes(store->data_bytes() + shard.data_bytes());
  for (const std::string& alarm : shard.alarms()) {
    if (std::ranges::count(store->alarms(), alarm) == 0) store->add_alarms(alarm);
  }
}

}  // namespace

void AddShards(std::vector<cairnpb::Store> shards, const std::map<NodeId, Holder>& members,
               cairnpb::Store* store) {
  const ToldShards& list = NewestList(store->id(), members);
  if (std::ranges::any_of(shards, &cairnpb::Store::moving)) store->set_moving(true);
  if (list.shards().empty()) store->set_state(std::max(store->state(), cairnpb::Store::DEGRADED));
  for (const ToldShards::Shard& told : list.shards()) {
    const auto shard = std::ranges::find(shards, told.group(), &cairnpb::Store::id);
    if (shard == shards.end()) continue;
    *shard->mutable_range() = told.range();
    if (told.range().role() != ShardRange::NEW) CountShard(*shard, store);
    *store->add_shards() = std::move(*shard);
    shards.erase(shard);
  }
  for (cairnpb::Store& shard : shards) {
    shard.mutable_range()->set_role(list.shards().empty() ? ShardRange::UNKNOWN
                                                          : ShardRange::UNUSED);
    *store->add_shards() = std::move(shard);
  }
}

void HideKeysOfShards(cairnpb::Report* report) {
  for (cairnpb::Store& store : *report->mutable_stores()) {
    if (store.has_users() && !store.users()) continue;
    for (cairnpb::Store& shard : *store.mutable_shards()) shard.mutable_range()->clear_first_key();
  }
}

}  // namespace cairn::monitor
