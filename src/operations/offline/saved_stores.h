// The records that the stores of a backup get in the map of a restored or promoted cluster.
#pragma once

#include <utility>
#include <vector>

#include "proto/cairn/backup.pb.h"
#include "src/cluster/placement/store_map.h"

namespace cairn::offline {

// `members` are in order.
inline placement::StoreRecord RecordOfSaved(const cairnpb::BackupStore& store,
                                            const std::vector<NodeId>& members) {
  return {.group = GroupId(store.group()),
          .name = store.name(),
          .kind = store.kind(),
          .first = {members},
          .quota_bytes = store.quota_bytes(),
          .copies = store.copies(),
          .wanted = {members},
          .holders = members,
          // A clone that was saved before its first entry must not open as an empty file system.
          .origin = store.kind() == "file_system" ? "restored" : "",
          .balanced = store.kind() == placement::kShardedKind,
          .port = static_cast<uint16_t>(store.port())};
}

// A sharded store comes back with one shard, which gets all keys.
inline placement::StoreRecord OnlyShardOf(placement::StoreRecord store, GroupId group) {
  store.owner = std::exchange(store.group, group);
  store.name = placement::ShardName(store.name, 1);
  store.kind = placement::kShardKind;
  store.quota_bytes = 0;
  store.balanced = false;
  store.port = 0;
  return store;
}

}  // namespace cairn::offline
