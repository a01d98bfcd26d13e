// Roster: the tokens that work, as one process knows them, and the secrets by which they prove
// themselves (docs/reference/formats/wire.md#secrets).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "src/objects/chain/port.h"

namespace cairn::objects {

struct Roster {
  struct Holder {
    std::string name;
    PeerKind kind = PeerKind::kUnused;
    std::string secret{};  // that only it and this process have; members derive it instead
  };

  uint64_t version = 0;
  uint64_t last_id = 0;
  std::string members_secret;  // only on members
  std::map<uint64_t, Holder> holders;
};

std::string TokenSecret(std::string_view members_secret, ClusterId cluster, uint64_t id);

// What a member tells a token's holder. Only that token unmasks the secrets in it.
std::string EncodeRoster(const Roster& roster, ClusterId cluster, uint64_t id);
// Null if the bytes are malformed.
std::shared_ptr<const Roster> DecodeRoster(std::string_view bytes, const PortKey& key);
// Does nothing with null, or with an older one than the port has.
void AdoptRoster(Port& port, std::shared_ptr<const Roster> roster);
inline uint64_t RosterVersion(const Port& port) { return port.roster ? port.roster->version : 0; }

// Whether this token, or its first use, may be newer than the port's roster.
bool MayBeNewer(const Port& port, uint64_t id);
// Empty: the port has none in common with that peer.
std::string SecretWith(const Port& port, uint64_t id);
// Fills in all but the address. False: that token has ended.
bool Identify(const Port& port, uint64_t id, Peer* peer);

}  // namespace cairn::objects
