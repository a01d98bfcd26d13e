#include "src/cluster/placement/map_records.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/base/quoted.h"
#include "src/store/auth/records.h"

namespace cairn::placement {
namespace {

using membership::Cluster;

constexpr std::string_view kHeadKey = "stores";
constexpr std::string_view kGroupPrefix = "group/";

std::string GroupKey(GroupId id) { return std::string(kGroupPrefix) + std::to_string(id.value); }
std::string NameKey(std::string_view name) { return "store/" + std::string(name); }

// The files are checksummed and only Save writes records, so an unreadable one is our own bug.
StoreRecord Decoded(std::string_view bytes) {
  std::optional<StoreRecord> record = DecodeRecord(bytes);
  CHECK(record.has_value(), "record of a store");
  return *std::move(record);
}

Status CheckMembers(const Placement& placement, const Cluster& cluster) {
  for (const NodeId id : placement.members) {
    const std::optional<membership::Member> member = cluster.Find(id);
    const std::string who = "member " + log::Hex(id.value);
    if (!member) return Invalid("the cluster has no " + who);
    if (member->is_witness) return Invalid(who + " is a witness, which holds no data");
    if (member->is_learner) return Invalid(who + " is a learner; promote it first");
    if (member->joining) return Invalid(who + " has not finished joining the cluster");
  }
  if (placement.witness == kNobody || cluster.Find(placement.witness)) return OkStatus();
  return Invalid("the witness has just been removed; try again");
}

Status Removed() { return {StatusCode::kNotFound, "the store has been removed"}; }

Status CheckNewName(const Create& create, const mvcc::Store& store) {
  if (create.owner == GroupId()) return CheckName(create.name);
  const std::optional<std::string> owner = store.System(GroupKey(create.owner));
  if (!owner) return Removed();
  if (create.name.starts_with(Decoded(*owner).name + ".")) return OkStatus();
  return Invalid(Quoted(create.name) + " is not the name of a shard of this store");
}

StoreRecord FirstShard(const StoreRecord& root, uint64_t number, const Placement& placement) {
  return {.group = GroupId(root.group.value + number),
          .name = ShardName(root.name, number),
          .kind = std::string(kShardKind),
          .first = placement,
          .copies = root.copies,
          .wanted = placement,
          .holders = placement.members,
          .owner = root.group};
}

Status Overtaken() { return {StatusCode::kAborted, "the store has been moved meanwhile"}; }

template <class Command>
bool MeansAnother(const Command& command, const StoreRecord& record) {
  if constexpr (NamedChange<Command>) {
    return !command.if_named.empty() && command.if_named != record.name;
  }
  return false;
}

Status Edit(const Remove&, const Cluster&, StoreRecord*) { return OkStatus(); }

Status Edit(const SetQuota& quota, const Cluster&, StoreRecord* record) {
  record->quota_bytes = quota.bytes;
  return OkStatus();
}

Status Edit(const SetBalanced& balanced, const Cluster&, StoreRecord* record) {
  record->balanced = balanced.on;
  return OkStatus();
}

Status Edit(const SetPort& port, const Cluster&, StoreRecord* record) {
  if (!HasEtcdApi(record->kind) && record->kind != kShardedKind)
    return Invalid(Quoted(record->name) + " takes no clients of etcd, so it can have no port");
  record->port = port.port;
  return OkStatus();
}

// Apply gives the record its new group.
Status Edit(const Reseed& reseed, const Cluster& cluster, StoreRecord* record) {
  if (record->kind != kEtcdKind) return Invalid(Quoted(record->name) + " is not a plain store");
  if (Status s = CheckMembers(reseed.first, cluster); !s.ok()) return s;
  record->first = record->wanted = reseed.first;
  record->holders = reseed.first.members;
  record->seed = reseed.seed;
  record->generation = 1;
  record->least_voters = 0;
  return OkStatus();
}

Status Edit(const MakeSharded&, const Cluster& cluster, StoreRecord* record) {
  if (record->kind == kShardedKind || record->is_shard()) return OkStatus();
  if (record->kind != kEtcdKind)
    return Invalid(Quoted(record->name) + " is for " + record->kind + ", and cannot be sharded");
  // The root begins on the same members, so that it has a majority whenever the store has one.
  if (!record->moving() && CheckMembers(record->wanted, cluster).ok()) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the store " + Quoted(record->name) + " is moving; try again when that has ended"};
}

// Makes `plain` a shard, and returns its root.
StoreRecord PutRootAbove(StoreRecord* plain, GroupId root) {
  plain->kind = kShardKind;
  plain->owner = root;
  plain->balanced = false;
  return {.group = root,
          .name = std::exchange(plain->name, ShardName(plain->name, 0)),
          .kind = std::string(kShardedKind),
          .first = plain->wanted,
          .quota_bytes = std::exchange(plain->quota_bytes, 0),
          .copies = plain->copies,
          .wanted = plain->wanted,
          .holders = plain->holders,
          .origin = OriginInPlain(plain->group),
          .balanced = true,
          .port = std::exchange(plain->port, uint16_t{0})};
}

Status Edit(const Move& move, const Cluster& cluster, StoreRecord* record) {
  if (move.generation != 0 && move.generation != record->generation) return Overtaken();
  if (Status s = CheckMembers(move.wanted, cluster); !s.ok()) return s;
  record->generation += 1;
  record->copies = move.copies;
  if (move.wanted == record->wanted) return OkStatus();
  if (record->moving()) PROBE("keys", "a moving store is moved elsewhere");
  // A move adds all wanted members before it removes one.
  const size_t before = record->moving() ? record->least_voters : record->wanted.voters();
  record->least_voters = static_cast<uint32_t>(std::min(before, move.wanted.members.size()));
  record->wanted = move.wanted;
  return OkStatus();
}

Status Edit(const Announce& announce, const Cluster&, StoreRecord* record) {
  const NodeId member = announce.member;
  if (announce.generation != record->generation || !record->wanted.Has(member)) return Overtaken();
  if (record->IsHolder(member)) return OkStatus();
  record->holders.insert(std::ranges::upper_bound(record->holders, member), member);
  return OkStatus();
}

Status Edit(const Settle& settle, const Cluster&, StoreRecord* record) {
  if (settle.generation != record->generation && !MUTATION("move-ended-by-an-earlier-one")) {
    RARE_PROBE("keys", "the end of a move comes after the next move");
    return Overtaken();
  }
  record->holders = record->wanted.members;
  record->least_voters = 0;
  return OkStatus();
}

}  // namespace

StoreMap MapRecords::ReadHead() const {
  const std::optional<std::string> bytes = store_.System(kHeadKey);
  if (!bytes) return {};
  std::optional<StoreMap> head = DecodeMap(*bytes);
  CHECK(head.has_value(), "head of the map of stores");
  return *std::move(head);
}

StoreMap MapRecords::Read() const {
  StoreMap map = ReadHead();
  map.SetClosed(store_.System(auth::kClosedKey).has_value());
  store_.VisitSystem(kGroupPrefix, [&map](std::string_view, std::string_view bytes) {
    CHECK(map.Add(Decoded(bytes)), "two stores with one name");
  });
  return map;
}

Result<StoreRecord> MapRecords::After(const Create& create, const Cluster& cluster) const {
  if (Status s = CheckNewName(create, store_); !s.ok()) return s;
  if (create.name == kDefaultStore || store_.System(NameKey(create.name))) {
    return Status(StatusCode::kAlreadyExists,
                  "the store " + Quoted(create.name) + " already exists");
  }
  if (Status s = CheckMembers(create.first, cluster); !s.ok()) return s;
  for (const Placement& shard : create.shards) {
    if (Status s = CheckMembers(shard, cluster); !s.ok()) return s;
  }
  GroupId group(ReadHead().last_group().value + 1);
  if (MUTATION("group-id-reused")) {
    for (group.value = 2; store_.System(GroupKey(group));) group.value += 1;
  }
  return StoreRecord{.group = group,
                     .name = create.name,
                     .kind = create.kind,
                     .first = create.first,
                     .seed = create.seed,
                     .quota_bytes = create.quota_bytes,
                     .copies = create.copies,
                     .wanted = create.first,
                     .holders = create.first.members,
                     .owner = create.owner,
                     .origin = create.origin,
                     .balanced = create.kind == kShardedKind};
}

template <class Change>
Result<StoreRecord> MapRecords::After(const Change& change, const Cluster& cluster) const {
  const std::optional<std::string> bytes = store_.System(GroupKey(change.group));
  if (!bytes) return Removed();
  StoreRecord record = Decoded(*bytes);
  if (MeansAnother(change, record)) return record;
  if (Status s = Edit(change, cluster, &record); !s.ok()) return s;
  return record;
}

Result<StoreRecord> MapRecords::Apply(const MapCommand& command, const Cluster& cluster,
                                      mvcc::WriteTxn& txn) const {
  Result<StoreRecord> record =
      std::visit([&](const auto& c) { return After(c, cluster); }, command);
  if (!record.ok()) return record;
  if (std::visit([&](const auto& c) { return MeansAnother(c, *record); }, command)) return record;
  if (std::holds_alternative<SetPort>(command)) {
    if (Status s = Read().CheckPortIsFree(record->port, record->name); !s.ok()) return s;
  }
  if (std::holds_alternative<Remove>(command)) {
    const StoreMap before = record->kind == kShardedKind ? Read() : StoreMap();
    for (const auto& [group, store] : before.all()) {
      if (store.owner == record->group) Erase(store, txn);
    }
    Erase(*record, txn);
  } else if (const auto* replace = std::get_if<Replace>(&command)) {
    const StoreMap before = Read();
    for (const auto& [group, store] : before.all()) Erase(store, txn);
    for (const auto& [group, store] : replace->map.all()) Save(store, txn);
    txn.SetSystem(kHeadKey, EncodeMap({replace->map.version(), replace->map.last_group()}));
  } else if (std::holds_alternative<MakeSharded>(command) && record->kind == kEtcdKind) {
    StoreRecord shard = *record;
    record = PutRootAbove(&shard, GroupId(ReadHead().last_group().value + 1));
    Save(shard, txn);
    Save(*record, txn);
  } else if (std::holds_alternative<Reseed>(command)) {
    Erase(*record, txn);
    record->group = GroupId(ReadHead().last_group().value + 1);
    Save(*record, txn);
  } else {
    Save(*record, txn);
  }
  if (const auto* create = std::get_if<Create>(&command)) {
    uint64_t number = 0;
    for (const Placement& shard : create->shards) Save(FirstShard(*record, ++number, shard), txn);
  }
  return record;
}

void MapRecords::Save(const StoreRecord& record, mvcc::WriteTxn& txn) const {
  txn.SetSystem(GroupKey(record.group), EncodeRecord(record));
  txn.SetSystem(NameKey(record.name), std::to_string(record.group.value));
  CountChange(record.group, txn);
}

void MapRecords::Erase(const StoreRecord& record, mvcc::WriteTxn& txn) const {
  txn.EraseSystem(GroupKey(record.group));
  txn.EraseSystem(NameKey(record.name));
  CountChange(record.group, txn);
}

void MapRecords::CountChange(GroupId group, mvcc::WriteTxn& txn) const {
  const StoreMap head = ReadHead();
  txn.SetSystem(kHeadKey, EncodeMap({head.version() + 1, std::max(head.last_group(), group)}));
}

}  // namespace cairn::placement
