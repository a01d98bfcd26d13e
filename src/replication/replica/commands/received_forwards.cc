#include "src/replication/replica/commands/received_forwards.h"

namespace cairn::replica {

Sight ReceivedForwards::See(uint64_t incarnation, uint64_t sequence, uint64_t settled_below) {
  Seen& seen = from_[incarnation];
  if (settled_below > seen.settled_below) {
    seen.settled_below = settled_below;
    seen.above.erase(seen.above.begin(), seen.above.lower_bound(settled_below));
  }
  if (sequence < seen.settled_below) return Sight::kCopy;
  const auto [at, first] = seen.above.emplace(sequence, Sight::kCopy);
  return first ? Sight::kFirst : at->second;
}

void ReceivedForwards::Refuse(uint64_t incarnation, uint64_t sequence) {
  const auto from = from_.find(incarnation);
  if (from == from_.end()) return;
  const auto at = from->second.above.find(sequence);
  if (at != from->second.above.end()) at->second = Sight::kRefused;
}

}  // namespace cairn::replica
