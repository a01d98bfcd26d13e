#include "src/cluster/leader/comparison_round.h"

#include <algorithm>

namespace cairn::leader {

std::optional<uint64_t> ComparisonRound::Majority(
    const std::vector<membership::Member>& members) const {
  std::map<uint64_t, size_t> counts;
  size_t voters = 0;
  for (const membership::Member& member : members) {
    if (member.is_learner || member.joining || member.is_witness) continue;
    ++voters;
    if (const auto said = hashes_.find(member.id); said != hashes_.end()) ++counts[said->second];
  }
  for (const auto& [hash, count] : counts) {
    if (count > voters / 2) return hash;
  }
  return std::nullopt;
}

ComparisonRound::Verdict ComparisonRound::Judge(
    NodeId member, const std::vector<membership::Member>& members) const {
  const auto said = hashes_.find(member);
  const std::optional<uint64_t> majority = Majority(members);
  if (!majority || said == hashes_.end()) return Verdict::kOpen;
  return said->second == *majority ? Verdict::kSame : Verdict::kDiffers;
}

bool ComparisonRound::Complete(const std::vector<membership::Member>& members) const {
  return std::ranges::all_of(members, [this](const membership::Member& member) {
    return member.is_witness || hashes_.contains(member.id);
  });
}

bool ComparisonRound::Undecided(const std::vector<membership::Member>& members) const {
  std::set<uint64_t> different;
  for (const membership::Member& member : members) {
    if (const auto said = hashes_.find(member.id); said != hashes_.end()) {
      different.insert(said->second);
    }
  }
  return different.size() > 1 && !Majority(members);
}

}  // namespace cairn::leader
