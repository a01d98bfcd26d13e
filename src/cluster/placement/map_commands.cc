#include "src/cluster/placement/map_commands.h"

#include <utility>
#include <variant>

#include "src/base/file_fields.h"
#include "src/cluster/placement/placement_fields.h"

namespace cairn::placement {

void Fields(auto& io, Is<Create> auto& v) {
  io(v.name, v.kind, v.first, codec::Fixed(v.copies), codec::Fixed(v.quota_bytes), v.seed);
  const bool sharded = v.owner != GroupId() || !v.origin.empty() || !v.shards.empty();
  io.Tail(sharded, v.owner, v.origin, codec::Rest(v.shards));
}
void Fields(auto& io, Is<Remove> auto& v) {
  io(v.group);
  io.Tail(!v.if_named.empty(), v.if_named);
}
void Fields(auto& io, Is<MakeSharded> auto& v) { io(v.group); }
void Fields(auto& io, Is<SetQuota> auto& v) {
  io(v.group, codec::Fixed(v.bytes));
  io.Tail(!v.if_named.empty(), v.if_named);
}
void Fields(auto& io, Is<SetBalanced> auto& v) {
  io(v.group, codec::Loose(v.on));
  io.Tail(!v.if_named.empty(), v.if_named);
}
void Fields(auto& io, Is<SetPort> auto& v) { io(v.group, v.port, v.if_named); }
void Fields(auto& io, Is<Reseed> auto& v) { io(v.group, v.first, v.seed); }
void Fields(auto& io, Is<Move> auto& v) {
  io(v.group, v.generation, v.wanted, codec::Fixed(v.copies));
  io.Tail(!v.if_named.empty(), v.if_named);
}
void Fields(auto& io, Is<Announce> auto& v) { io(v.group, v.generation, codec::Fixed(v.member)); }
void Fields(auto& io, Is<Settle> auto& v) { io(v.group, v.generation); }

void Fields(auto& io, const Replace& v) { io(EncodeMap(v.map)); }
void Fields(auto& io, Replace& v) {
  std::string_view bytes;
  io(bytes);
  std::optional<StoreMap> map = DecodeMap(bytes);
  io.Check(map.has_value());
  if (map) v.map = *std::move(map);
}

namespace {

template <size_t kIndex = 0>
std::optional<MapCommand> ParseOperation(uint8_t operation, std::string_view body) {
  if constexpr (kIndex == std::variant_size_v<MapCommand>) {
    return std::nullopt;
  } else {
    if (operation != kIndex + 1) return ParseOperation<kIndex + 1>(operation, body);
    return codec::Parse<std::variant_alternative_t<kIndex, MapCommand>>(body);
  }
}

}  // namespace

std::string EncodeMapCommand(const MapCommand& command) {
  std::string bytes(1, static_cast<char>(command.index() + 1));
  std::visit([&bytes](const auto& body) { codec::Append(&bytes, body); }, command);
  return bytes;
}

std::optional<MapCommand> DecodeMapCommand(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  return ParseOperation(static_cast<uint8_t>(bytes.front()), bytes.substr(1));
}

}  // namespace cairn::placement
