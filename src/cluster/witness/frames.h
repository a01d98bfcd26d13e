// What a witness and the members with data tell each other beside Raft's messages. Any of it may be
// lost. Format: docs/reference/formats/wire.md#witnesses.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/version/version.h"
#include "src/raft/types.h"

namespace cairn::witness {

inline constexpr uint8_t kGreetingFrame = 48;
inline constexpr uint8_t kRosterFrame = 49;

// A witness cannot propose, so it says who it is to every member, again and again.
struct Greeting {
  uint64_t incarnation = 0;  // drawn at each start
  std::string name = {};
  version::Range speaks = {};
  uint64_t roster = 0;       // the checksum of the last encoded Roster that it took
  raft::EntryId noted = {};  // in the first group
  friend bool operator==(const Greeting&, const Greeting&) = default;
};

// The leader's answer, if the witness does not have it yet.
struct Roster {
  uint64_t incarnation = 0;  // the lists were read linearizably after this one had started
  uint64_t map_version = 0;
  GroupId last_group = kFirstGroup;  // the newest that ever existed
  std::vector<GroupId> groups = {};  // those that exist beside the first; sorted
  std::vector<NodeId> members = {};

  bool HasEnded(GroupId group) const;
  friend bool operator==(const Roster&, const Roster&) = default;
};

// The decoders return nothing if the bytes are malformed. They ignore what later versions append.
std::string Encode(const Greeting& greeting);
std::optional<Greeting> DecodeGreeting(std::string_view bytes);
std::string Encode(const Roster& roster);
std::optional<Roster> DecodeRoster(std::string_view bytes);

}  // namespace cairn::witness
