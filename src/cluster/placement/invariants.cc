#include "src/cluster/placement/invariants.h"

#include <algorithm>
#include <functional>
#include <set>
#include <vector>

#include "src/cluster/placement/map_records.h"

namespace cairn::placement {
namespace {

bool AreSortedMembers(const std::vector<NodeId>& members) {
  return !members.empty() &&
         std::ranges::adjacent_find(members, std::greater_equal()) == members.end();
}

void AuditStore(mvcc::Audit& audit, const StoreMap& map, const StoreRecord& store) {
  const auto require = [&](bool holds, const char* rule) {
    audit.Require(holds, rule, store.name);
  };
  require(store.group > kFirstGroup && store.group <= map.last_group(),
          "a store's group has been handed out");
  require(AreSortedMembers(store.wanted.members) && AreSortedMembers(store.holders),
          "a store has members, each once and in order");
  require(!store.wanted.Has(store.wanted.witness), "a witness holds no data");
  require(store.moving() || store.holders == store.wanted.members,
          "a store at rest is where it is wanted");
  require(store.least_voters <= store.wanted.members.size(),
          "a move promises no more voters than it ends with");
  if (!store.is_shard()) return;
  const StoreRecord* root = map.Find(store.owner);
  require(root != nullptr && store.name.starts_with(root->name + "."),
          "a shard has a root, and is named after it");
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit, const mvcc::Store& store) {
  const MapRecords records(store);
  if (!audit.Differs(records.version(), "map")) return;
  const StoreMap map = records.Read();
  audit.RequireNoFall(map.version(), "the map's version never falls");
  audit.RequireNoFall(map.last_group().value, "the last group never falls");
  std::set<uint16_t> ports;
  for (const auto& [group, record] : map.all()) {
    AuditStore(audit, map, record);
    audit.Require(record.port == 0 || (!record.is_shard() && ports.insert(record.port).second),
                  "a port belongs to one whole store", record.name);
  }

  size_t names = 0;
  store.VisitSystem("store/", [&](std::string_view key, std::string_view group) {
    const StoreRecord* named = map.Find(key.substr(key.find('/') + 1));
    audit.Require(named != nullptr && std::to_string(named->group.value) == group,
                  "a taken name leads to its store", key);
    ++names;
  });
  audit.Require(names == map.all().size(), "the name of each store is taken");
}

}  // namespace cairn::placement
