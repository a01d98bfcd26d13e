// The map of stores: which stores a cluster has beside the default one, and where their copies are.
// It is part of the first group's state. docs/internals/leadership.md#groups explains it, and
// docs/reference/formats/records.md#map-of-stores has the bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/base/wire.h"
#include "src/raft/types.h"

namespace cairn::placement {

// The store of the first group. It is not in the map.
inline constexpr std::string_view kDefaultStore = "default";
inline constexpr std::string_view kEtcdKind = "etcd";
inline constexpr std::string_view kVolumeKind = "volume";
// A sharded store is one record of the first kind, its root, and one of the second for each shard.
inline constexpr std::string_view kShardedKind = "sharded";
inline constexpr std::string_view kShardKind = "shard";
// Whether stores of this kind are served on etcd's port, and have its users.
constexpr bool HasEtcdApi(std::string_view kind) {
  return kind == kEtcdKind || kind == kVolumeKind;
}
inline constexpr uint32_t kDefaultCopies = 3;
// As a number of copies: one on each member that votes and holds data.
inline constexpr uint32_t kEverywhere = 0;

// The voters of a group.
struct Placement {
  std::vector<NodeId> members = {};  // those with data; sorted
  NodeId witness = kNobody;

  bool Has(NodeId member) const;  // with data
  size_t voters() const { return members.size() + (witness == kNobody ? 0 : 1); }
  friend bool operator==(const Placement&, const Placement&) = default;
};

raft::ConfState ConfOf(const Placement& placement);

struct StoreRecord {
  // No other store ever gets the same group, not even one of the same name. These change only when
  // a plain store becomes the first shard of a new root.
  GroupId group = {};
  std::string name = {};
  std::string kind = {};
  Placement first = {};  // the group's first configuration
  uint64_t seed = 0;     // not 0: its only first member had prepared a state under this number

  int64_t quota_bytes = 0;  // 0: each member's --quota-backend-bytes; negative: no limit
  // The controller keeps this many copies, as far as the cluster has members.
  uint32_t copies = kDefaultCopies;
  Placement wanted = {};
  uint64_t generation = 1;  // rises whenever `copies` and `wanted` are set
  // The members with data that the group's configuration may name; sorted. A wanted member enters
  // when it has announced its copy. The others leave when the move ends.
  std::vector<NodeId> holders = {};
  // During a move: the group has at least this many voters. Otherwise 0.
  uint32_t least_voters = 0;

  // These never change either. A shard is removed with its owner, and clients cannot name it.
  GroupId owner = {};       // of a shard: the group of its root
  std::string origin = {};  // how its kind makes the first state

  bool balanced = false;  // the balancer may move it, and split or merge its shards
  uint16_t port = 0;      // at which every member takes its clients; 0: none

  bool is_shard() const { return owner != GroupId(); }
  // The group in which the store began. It is another one for the root of a store that was plain.
  GroupId began_in() const;
  bool moving() const { return least_voters != 0; }
  bool IsHolder(NodeId member) const;
  // Whether this member must keep a copy with data.
  bool HasCopyOn(NodeId member) const { return wanted.Has(member) || IsHolder(member); }
  friend bool operator==(const StoreRecord&, const StoreRecord&) = default;
};

// The map at one moment.
class StoreMap {
 public:
  StoreMap() = default;
  StoreMap(uint64_t version, GroupId last_group) : version_(version), last_group_(last_group) {}
  // False: the name or the group is there already.
  bool Add(StoreRecord record);

  // Counts the changes. 0: the cluster has never had a second store.
  uint64_t version() const { return version_; }
  // The newest group. A group up to here that the map lacks was removed for good.
  GroupId last_group() const { return last_group_; }

  // Whether the cluster was closed when this map was read. Its new stores must not begin open.
  bool closed() const { return closed_; }
  void SetClosed(bool closed) { closed_ = closed; }
  const std::map<GroupId, StoreRecord>& all() const { return stores_; }
  // Null: there is no such store.
  const StoreRecord* Find(GroupId group) const;
  const StoreRecord* Find(std::string_view name) const;
  // AlreadyExists: a store of another name has this port.
  Status CheckPortIsFree(uint16_t port, std::string_view name) const;

 private:
  uint64_t version_ = 0;
  GroupId last_group_ = kFirstGroup;
  bool closed_ = false;
  std::map<GroupId, StoreRecord> stores_;
  std::map<std::string, GroupId, std::less<>> names_;
};

// A name must be usable as a label of a host name. InvalidArgument says what is wrong.
Status CheckName(std::string_view name);
// A number, or "none" for 0. InvalidArgument says what is wrong.
Result<uint16_t> ParsePort(std::string_view text);
// Such as "shop.3". It never passes CheckName.
std::string ShardName(std::string_view store, uint64_t number);

// For StoreRecord::origin of a root whose first shard is the plain store `group`.
std::string OriginInPlain(GroupId group);

// The readers return nothing if the bytes are malformed.
std::string EncodeRecord(const StoreRecord& record);
std::optional<StoreRecord> DecodeRecord(std::string_view bytes);
std::string EncodeMap(const StoreMap& map);
std::optional<StoreMap> DecodeMap(std::string_view bytes);

}  // namespace cairn::placement
