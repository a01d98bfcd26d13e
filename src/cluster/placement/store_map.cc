#include "src/cluster/placement/store_map.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "src/base/file_fields.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/placement/placement_fields.h"

namespace cairn::placement {
namespace {

constexpr uint8_t kRecordFormat = 1;
constexpr uint8_t kShardedRecordFormat = 2;
constexpr uint8_t kRecordFormatWithPort = 3;
constexpr size_t kLongestName = 63;
constexpr char kPlainOrigin = 2;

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

GroupId StoreRecord::began_in() const {
  if (!origin.starts_with(kPlainOrigin) || kind != kShardedKind) return group;
  return GroupId(WireReader(std::string_view(origin).substr(1)).Varint());
}

std::string OriginInPlain(GroupId group) { return kPlainOrigin + codec::Encode(group); }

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

Status StoreMap::CheckPortIsFree(uint16_t port, std::string_view name) const {
  for (const auto& [group, other] : stores_) {
    if (port == 0 || other.port != port || other.name == name) continue;
    return {StatusCode::kAlreadyExists, "the store " + Quoted(other.name) + " has the port " +
                                            std::to_string(port) + "; give another port, or none"};
  }
  return OkStatus();
}

Result<uint16_t> ParsePort(std::string_view text) {
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  const bool is_number = error == std::errc() && end == text.data() + text.size() && port != 0;
  if (is_number || text == "none") return port;
  return Invalid(Quoted(text) + " is no port; give a number such as 2401, or none");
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

void Fields(auto& io, Is<StoreRecord> auto& v) {
  const bool sharded = v.is_shard() || !v.origin.empty() || v.balanced;
  uint8_t format = sharded ? kShardedRecordFormat : kRecordFormat;
  if (v.port != 0) format = kRecordFormatWithPort;
  io(codec::Fixed(format), v.group, v.name, v.kind, v.first, v.seed, codec::Fixed(v.quota_bytes),
     codec::Fixed(v.copies), v.wanted, v.generation, codec::Fixed(v.holders),
     codec::Fixed(v.least_voters));
  if (format >= kShardedRecordFormat) io(v.owner, v.origin, codec::Loose(v.balanced));
  if (format == kRecordFormatWithPort) io(v.port);
  io.Check(format >= kRecordFormat && format <= kRecordFormatWithPort);
  io.Check(v.group > kFirstGroup && IsListOfMembers(v.holders));
}

std::string EncodeRecord(const StoreRecord& record) { return codec::Encode(record); }

std::optional<StoreRecord> DecodeRecord(std::string_view bytes) {
  return codec::Parse<StoreRecord>(bytes);
}

std::string EncodeMap(const StoreMap& map) {
  std::string bytes = codec::Encode(map.version(), map.last_group(), map.all().size());
  for (const auto& [group, record] : map.all()) codec::Append(&bytes, EncodeRecord(record));
  if (map.closed()) codec::Append(&bytes, true);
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
  map.SetClosed(r.rest() == "\1" && r.U8() == 1);
  if (!r.done()) return std::nullopt;
  return map;
}

}  // namespace cairn::placement
