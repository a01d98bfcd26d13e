#include "src/cluster/witness/frames.h"

#include <algorithm>

#include "src/base/fields.h"

namespace cairn::witness {

bool Roster::HasEnded(GroupId group) const {
  return group > kFirstGroup && group <= last_group && !std::ranges::binary_search(groups, group);
}

void Fields(auto& io, Is<Greeting> auto& v) {
  auto& [lowest, highest] = v.speaks;
  io(codec::Fixed(v.incarnation), v.name, codec::Fixed(lowest.value), codec::Fixed(highest.value),
     codec::Fixed(v.roster), v.noted.term, v.noted.index);
  io.Check(!v.name.empty() && lowest >= version::kManyGroups && lowest <= highest);
  io.SkipRest();
}

void Fields(auto& io, Is<Roster> auto& v) {
  io(codec::Fixed(v.incarnation), v.map_version, v.last_group, v.groups, codec::Fixed(v.members));
  io.Check(v.last_group >= kFirstGroup && std::ranges::is_sorted(v.groups));
  io.SkipRest();
}

std::string Encode(const Greeting& greeting) { return codec::Encode(greeting); }

std::optional<Greeting> DecodeGreeting(std::string_view bytes) {
  return codec::Parse<Greeting>(bytes);
}

std::string Encode(const Roster& roster) { return codec::Encode(roster); }

std::optional<Roster> DecodeRoster(std::string_view bytes) { return codec::Parse<Roster>(bytes); }

}  // namespace cairn::witness
