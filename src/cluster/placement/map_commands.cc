#include "src/cluster/placement/map_commands.h"

namespace cairn::placement {
namespace {

// Part of the log's format: a number never gets a second meaning.
enum Operation : uint8_t {
  kCreate = 1,
  kRemove,
  kSetQuota,
  kMove,
  kAnnounce,
  kSettle,
  kReplace,
  kSetBalanced
};

struct CommandWriter {
  WireWriter w;

  void Begin(Operation operation, GroupId group) {
    w.U8(operation);
    w.Varint(group.value);
  }
  void operator()(const Create& c) {
    w.U8(kCreate);
    w.String(c.name);
    w.String(c.kind);
    PutPlacement(w, c.first);
    w.U32(c.copies);
    w.U64(static_cast<uint64_t>(c.quota_bytes));
    w.Varint(c.seed);
    if (c.owner == GroupId() && c.origin.empty() && c.shards.empty()) return;
    w.Varint(c.owner.value);
    w.String(c.origin);
    for (const Placement& shard : c.shards) PutPlacement(w, shard);
  }
  void operator()(const Replace& c) {
    w.U8(kReplace);
    w.String(EncodeMap(c.map));
  }
  void operator()(const Remove& c) { Begin(kRemove, c.group); }
  void operator()(const SetQuota& c) {
    Begin(kSetQuota, c.group);
    w.U64(static_cast<uint64_t>(c.bytes));
  }
  void operator()(const SetBalanced& c) {
    Begin(kSetBalanced, c.group);
    w.U8(c.on ? 1 : 0);
  }
  void operator()(const Move& c) {
    Begin(kMove, c.group);
    w.Varint(c.generation);
    PutPlacement(w, c.wanted);
    w.U32(c.copies);
  }
  void operator()(const Announce& c) {
    Begin(kAnnounce, c.group);
    w.Varint(c.generation);
    w.U64(c.member.value);
  }
  void operator()(const Settle& c) {
    Begin(kSettle, c.group);
    w.Varint(c.generation);
  }
};

// The items of a braced list are evaluated in order.
std::optional<MapCommand> ReadCreate(WireReader& r) {
  const std::string name(r.String());
  const std::string kind(r.String());
  const auto first = ReadPlacement(r);
  if (!first) return std::nullopt;
  Create create{name, kind, *first, r.U32(), static_cast<int64_t>(r.U64()), r.Varint()};
  if (r.rest().empty()) return create;
  create.owner = GroupId(r.Varint());
  create.origin = r.String();
  while (!r.rest().empty()) {
    const auto shard = ReadPlacement(r);
    if (!shard) return std::nullopt;
    create.shards.push_back(*shard);
  }
  return create;
}

std::optional<MapCommand> ReadCommand(WireReader& r) {
  switch (r.U8()) {
    case kCreate:
      return ReadCreate(r);
    case kRemove:
      return Remove{GroupId(r.Varint())};
    case kSetQuota:
      return SetQuota{GroupId(r.Varint()), static_cast<int64_t>(r.U64())};
    case kSetBalanced:
      return SetBalanced{GroupId(r.Varint()), r.U8() != 0};
    case kMove: {
      const GroupId group(r.Varint());
      const uint64_t generation = r.Varint();
      const auto wanted = ReadPlacement(r);
      if (!wanted) return std::nullopt;
      return Move{group, generation, *wanted, r.U32()};
    }
    case kAnnounce:
      return Announce{GroupId(r.Varint()), r.Varint(), NodeId(r.U64())};
    case kSettle:
      return Settle{GroupId(r.Varint()), r.Varint()};
    case kReplace:
      if (const auto map = DecodeMap(r.String())) return Replace{*map};
      return std::nullopt;
    default:
      return std::nullopt;
  }
}

}  // namespace

std::string EncodeMapCommand(const MapCommand& command) {
  std::string bytes;
  std::visit(CommandWriter{WireWriter(&bytes)}, command);
  return bytes;
}

std::optional<MapCommand> DecodeMapCommand(std::string_view bytes) {
  WireReader reader(bytes);
  std::optional<MapCommand> command = ReadCommand(reader);
  if (!reader.done()) return std::nullopt;
  return command;
}

}  // namespace cairn::placement
