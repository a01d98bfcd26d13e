// The shards of a store, and which keys each of them owns.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/types.h"
#include "src/store/mvcc/store.h"

namespace cairn::sharding {

// The keys from `begin` up to, but without, `end`. An empty `end` means no end.
struct Bounds {
  std::string begin;
  std::string end;

  bool Has(std::string_view key) const { return key >= begin && (end.empty() || key < end); }
  // An empty range, whose end is not above its key, belongs to the owner of its key.
  bool HasAll(mvcc::KeyRange range) const;
  // The keys of `range` within the bounds, as views of either. Nothing: there are none.
  std::optional<mvcc::KeyRange> Clip(mvcc::KeyRange range) const;
  // All of its keys. A key is never empty, so the lowest one is "\0".
  mvcc::KeyRange range() const;
  friend bool operator==(const Bounds&, const Bounds&) = default;
};
void Fields(auto& io, Is<Bounds> auto& v) { io(v.begin, v.end); }

// The bounds of a group never change.
struct Shard {
  GroupId group;
  Bounds bounds;
  friend bool operator==(const Shard&, const Shard&) = default;
};
void Fields(auto& io, Is<Shard> auto& v) { io(v.group, v.bounds); }

// The shards that serve, in key order. Together they own all keys, unless there are none yet.
struct ShardList {
  int64_t version = 0;  // rises with each change
  std::vector<Shard> shards;

  // These two need a list that is not empty.
  const Shard& Owner(std::string_view key) const;
  std::span<const Shard> Owners(mvcc::KeyRange range) const;  // at least one
  // Null: the group is not in the list.
  const Shard* Find(GroupId group) const;
  friend bool operator==(const ShardList&, const ShardList&) = default;
};

// Whether there is a shard, none is empty, each begins where the one before ends, and no group
// comes twice.
bool AreAdjacent(std::span<const Shard> shards);
bool OwnAllKeys(std::span<const Shard> shards);

void Fields(auto& io, Is<ShardList> auto& v) {
  io(v.version, v.shards);
  io.Check(v.shards.empty() || OwnAllKeys(v.shards));
}

}  // namespace cairn::sharding
