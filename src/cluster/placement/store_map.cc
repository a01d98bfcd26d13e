#include "src/cluster/placement/store_map.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"

namespace cairn::placement {
namespace {

constexpr uint8_t kRecordFormat = 1;
constexpr uint8_t kShardedRecordFormat = 2;
constexpr size_t kLongestName = 63;

void PutIds(WireWriter& writer, const std::vector<NodeId>& ids) {
  writer.Varint(ids.size());
  for (const NodeId id : ids) writer.U64(id.value);
}

// There must be at least one, and they must rise.
std::optional<std::vector<NodeId>> ReadIds(WireReader& reader) {
  std::vector<NodeId> ids;
  for (uint64_t left = reader.Varint(); left > 0; --left) {
    const NodeId id(reader.U64());
    if (id <= (ids.empty() ? kNobody : ids.back())) return std::nullopt;
    ids.push_back(id);
  }
  if (ids.empty()) return std::nullopt;
  return ids;
}

}  // namespace

bool Placement::Has(NodeId member) const { return std::ranges::binary_search(members, member); }

raft::ConfState ConfOf(const Placement& placement) {
  raft::ConfState conf;
  conf.voters = placement.members;
  if (placement.witness == kNobody) return conf;
  conf.voters.insert(std::ranges::upper_bound(conf.voters, placement.witness), placement.witness);
  conf.witnesses.push_back(placement.witness);
  return conf;
}

bool StoreRecord::IsHolder(NodeId member) const {
  return std::ranges::binary_search(holders, member);
}

bool StoreMap::Add(StoreRecord record) {
  const GroupId group = record.group;
  if (stores_.contains(group) || !names_.emplace(record.name, group).second) return false;
  stores_.emplace(group, std::move(record));
  return true;
}

const StoreRecord* StoreMap::Find(GroupId group) const {
  const auto found = stores_.find(group);
  return found == stores_.end() ? nullptr : &found->second;
}

const StoreRecord* StoreMap::Find(std::string_view name) const {
  const auto found = names_.find(name);
  return found == names_.end() ? nullptr : Find(found->second);
}

Status CheckName(std::string_view name) {
  const bool plain = std::ranges::all_of(
      name, [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-'; });
  if (plain && !name.empty() && name.size() <= kLongestName && !name.starts_with('-') &&
      !name.ends_with('-')) {
    return OkStatus();
  }
  return Invalid(Quoted(name) +
                 " cannot be the name of a store: use 1 to 63 lowercase letters, digits and "
                 "hyphens, with no hyphen at either end");
}

std::string ShardName(std::string_view store, uint64_t number) {
  return std::string(store) + "." + std::to_string(number);
}

void PutPlacement(WireWriter& writer, const Placement& placement) {
  PutIds(writer, placement.members);
  writer.U64(placement.witness.value);
}

std::optional<Placement> ReadPlacement(WireReader& reader) {
  auto members = ReadIds(reader);
  if (!members) return std::nullopt;
  Placement placement{*std::move(members), NodeId(reader.U64())};
  if (!reader.ok() || placement.Has(placement.witness)) return std::nullopt;
  return placement;
}

std::string EncodeRecord(const StoreRecord& record) {
  std::string bytes;
  WireWriter w(&bytes);
  const bool sharded = record.is_shard() || !record.origin.empty() || record.balanced;
  w.U8(sharded ? kShardedRecordFormat : kRecordFormat);
  w.Varint(record.group.value);
  w.String(record.name);
  w.String(record.kind);
  PutPlacement(w, record.first);
  w.Varint(record.seed);
  w.U64(static_cast<uint64_t>(record.quota_bytes));
  w.U32(record.copies);
  PutPlacement(w, record.wanted);
  w.Varint(record.generation);
  PutIds(w, record.holders);
  w.U32(record.least_voters);
  if (!sharded) return bytes;
  w.Varint(record.owner.value);
  w.String(record.origin);
  w.U8(record.balanced ? 1 : 0);
  return bytes;
}

std::optional<StoreRecord> DecodeRecord(std::string_view bytes) {
  WireReader r(bytes);
  const uint8_t format = r.U8();
  if (format != kRecordFormat && format != kShardedRecordFormat) return std::nullopt;
  StoreRecord record;
  record.group = GroupId(r.Varint());
  record.name = r.String();
  record.kind = r.String();
  auto first = ReadPlacement(r);
  record.seed = r.Varint();
  record.quota_bytes = static_cast<int64_t>(r.U64());
  record.copies = r.U32();
  auto wanted = ReadPlacement(r);
  record.generation = r.Varint();
  auto holders = ReadIds(r);
  record.least_voters = r.U32();
  if (format == kShardedRecordFormat) {
    record.owner = GroupId(r.Varint());
    record.origin = r.String();
    record.balanced = r.U8() != 0;
  }
  if (!r.done() || !first || !wanted || !holders || record.group <= kFirstGroup)
    return std::nullopt;
  record.first = *std::move(first);
  record.wanted = *std::move(wanted);
  record.holders = *std::move(holders);
  return record;
}

std::string EncodeMap(const StoreMap& map) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Varint(map.version());
  w.Varint(map.last_group().value);
  w.Varint(map.all().size());
  for (const auto& [group, record] : map.all()) w.String(EncodeRecord(record));
  return bytes;
}

std::optional<StoreMap> DecodeMap(std::string_view bytes) {
  WireReader r(bytes);
  const uint64_t version = r.Varint();
  StoreMap map(version, GroupId(r.Varint()));
  for (uint64_t left = r.Varint(); left > 0; --left) {
    auto record = DecodeRecord(r.String());
    if (!record || record->group > map.last_group() || !map.Add(*std::move(record))) {
      return std::nullopt;
    }
  }
  if (!r.done()) return std::nullopt;
  return map;
}

}  // namespace cairn::placement
