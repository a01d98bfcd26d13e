// The commands by which a plain store becomes the first shard of a new root
// (docs/internals/sharding.md#replacing-shards). They need no stamp, and may be repeated.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/feed.h"

namespace cairn::sharding {

// The system record of a shard. A plain store gets it when it is frozen.
inline constexpr std::string_view kShardRecord = "shard";

struct Conversion {
  bool freeze = false;
  // A shard notes its leases as endless, because only the root knows their TTLs. A thaw of format 5
  // lacks this, and sets only their remaining time, which a keep-alive undoes.
  bool sets_ttls = false;
};
void Fields(auto& io, Is<Conversion> auto& v) {
  io(v.freeze);
  io.Tail(v.sets_ttls, v.sets_ttls);
}

// For a plain store. It refuses etcd's commands from then on, and waits for its first item.
inline std::string FreezeCommand() { return coding::Command(kConvert, Conversion{.freeze = true}); }
// Makes it plain again, also after items. Only `cairn recover` writes this.
inline std::string ThawCommand() {
  return coding::Command(kConvert, Conversion{.sets_ttls = true});
}

// A piece of what the root takes over from the frozen store. A root with shards ignores it.
struct Adoption {
  struct Lease {
    int64_t id = 0, ttl = 0, remaining = 0;
  };
  std::vector<Lease> leases;
  std::string requests;  // those without keys, from etcd::RequestRecords::Export
  // Only in the last piece, which opens the shard at the next revision.
  int64_t revision = 0;
  Opening opening;
};
void Fields(auto& io, Is<Adoption::Lease> auto& v) { io(v.id, v.ttl, v.remaining); }
void Fields(auto& io, Is<Adoption> auto& v) { io(v.leases, v.requests, v.revision, v.opening); }
inline std::string AdoptCommand(const Adoption& piece) { return coding::Command(kConvert, piece); }

}  // namespace cairn::sharding
