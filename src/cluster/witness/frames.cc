#include "src/cluster/witness/frames.h"

#include <algorithm>

#include "src/base/wire.h"

namespace cairn::witness {

bool Roster::HasEnded(GroupId group) const {
  return group > kFirstGroup && group <= last_group && !std::ranges::binary_search(groups, group);
}

std::string Encode(const Greeting& greeting) {
  std::string bytes;
  WireWriter to(&bytes);
  to.U64(greeting.incarnation);
  to.String(greeting.name);
  to.U32(greeting.speaks.lowest.value);
  to.U32(greeting.speaks.highest.value);
  to.U64(greeting.roster);
  to.Varint(greeting.noted.term.value);
  to.Varint(greeting.noted.index.value);
  return bytes;
}

std::optional<Greeting> DecodeGreeting(std::string_view bytes) {
  WireReader from(bytes);
  Greeting greeting;
  greeting.incarnation = from.U64();
  greeting.name = from.String();
  greeting.speaks.lowest = version::Version(from.U32());
  greeting.speaks.highest = version::Version(from.U32());
  greeting.roster = from.U64();
  greeting.noted.term = Term(from.Varint());
  greeting.noted.index = LogIndex(from.Varint());
  const auto [lowest, highest] = greeting.speaks;
  if (!from.ok() || greeting.name.empty() || lowest < version::kManyGroups || highest < lowest) {
    return std::nullopt;
  }
  return greeting;
}

std::string Encode(const Roster& roster) {
  std::string bytes;
  WireWriter to(&bytes);
  to.U64(roster.incarnation);
  to.Varint(roster.map_version);
  to.Varint(roster.last_group.value);
  to.Varint(roster.groups.size());
  for (const GroupId group : roster.groups) to.Varint(group.value);
  to.Varint(roster.members.size());
  for (const NodeId member : roster.members) to.U64(member.value);
  return bytes;
}

std::optional<Roster> DecodeRoster(std::string_view bytes) {
  WireReader from(bytes);
  Roster roster;
  roster.incarnation = from.U64();
  roster.map_version = from.Varint();
  roster.last_group = GroupId(from.Varint());
  for (uint64_t n = from.Varint(); n > 0 && from.ok(); --n) {
    roster.groups.emplace_back(from.Varint());
  }
  for (uint64_t n = from.Varint(); n > 0 && from.ok(); --n) roster.members.emplace_back(from.U64());
  if (!from.ok() || roster.last_group < kFirstGroup || !std::ranges::is_sorted(roster.groups)) {
    return std::nullopt;
  }
  return roster;
}

}  // namespace cairn::witness
