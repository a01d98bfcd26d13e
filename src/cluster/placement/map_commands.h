// The commands that change the map of stores (docs/reference/formats/records.md#map-of-stores).
// Changes of a store name its group, so a late one cannot hit a newer store of the same name.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "src/cluster/placement/store_map.h"
#include "src/cluster/version/version.h"

namespace cairn::placement {

// MakeSharded gives a store's name to another group, perhaps just before a change arrives. So a change
// may have `if_named`. It then does nothing to a group with another name.

struct Create {
  std::string name;
  std::string kind;
  Placement first;
  uint32_t copies = kDefaultCopies;
  int64_t quota_bytes = 0;
  uint64_t seed = 0;
  // These came with version::kObjects.
  GroupId owner = {};
  std::string origin = {};
  std::vector<Placement> shards = {};  // made with it: the next groups, with the numbers from 1 on
};

struct Remove {
  GroupId group;
  std::string if_named = {};
};

struct SetQuota {
  GroupId group;
  int64_t bytes = 0;
  std::string if_named = {};
};

// It came with version::kObjects.
struct SetBalanced {
  GroupId group;
  bool on = false;
  std::string if_named = {};
};

struct Move {
  GroupId group;
  uint64_t generation = 0;  // only if the store still has this one; 0: in any case
  Placement wanted;
  uint32_t copies = kDefaultCopies;
  std::string if_named = {};
};

// A wanted member has opened its copy, and will keep it for as long as this generation wants it.
struct Announce {
  GroupId group;
  uint64_t generation = 0;
  NodeId member;
};

// The group's leader has committed the configuration that this generation wants.
struct Settle {
  GroupId group;
  uint64_t generation = 0;
};

// Sets the whole map, with its version. Only `cairn recover` writes this.
struct Replace {
  StoreMap map;
};

// A new root takes the name and the members of a plain store, which becomes its shard 0. It came with
// version::kFifth.
struct MakeSharded {
  GroupId group;
};

// The next two came with this version.
inline constexpr version::Version kPortsAndReseeding = version::kSeventh;

// No two stores have the same port.
struct SetPort {
  GroupId group;
  uint16_t port = 0;
  std::string if_named = {};
};

// A plain store loses its state, and begins again in the next group, as after a Create with this seed.
// It keeps its name, quota, port and number of copies.
struct Reseed {
  GroupId group;
  Placement first;
  uint64_t seed = 0;
};

// The log has a command's position here, counted from 1. So add new ones at the end.
using MapCommand = std::variant<Create, Remove, SetQuota, Move, Announce, Settle, Replace,
                                SetBalanced, MakeSharded, SetPort, Reseed>;

template <class Command>
concept NamedChange = requires(Command command) {
  command.if_named;
};

std::string EncodeMapCommand(const MapCommand& command);
// Nothing if the bytes are malformed.
std::optional<MapCommand> DecodeMapCommand(std::string_view bytes);

}  // namespace cairn::placement
