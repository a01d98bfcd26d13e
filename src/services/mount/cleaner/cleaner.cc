#include "src/services/mount/cleaner/cleaner.h"

#include <algorithm>
#include <vector>

namespace cairn::mount {

void Cleaner::Tick() {
  if (parts_.replica.leader() == kNobody) return;
  Announce();
  if (parts_.replica.leader() == parts_.self) collector_.Tick();
  if (parts_.machine.IsOpenIn(parts_.cluster) && IsCopier()) compactor_.Tick();
}

void Cleaner::Announce() {
  const auto known = parts_.machine.gateways().find(parts_.self.value);
  const bool right = known != parts_.machine.gateways().end() && known->second == urls_;
  if (right || std::exchange(announcing_, true)) return;
  parts_.Propose(cmd::Announce{parts_.self.value, urls_},
                 lifetime_.Guard([this](const Status&) { announcing_ = false; }));
}

// Only a gateway can copy. If the leader has none, the others take turns by the clock.
bool Cleaner::IsCopier() const {
  if (!parts_.copy) return false;
  const NodeId leader = parts_.replica.leader();
  std::vector<NodeId> gateways;
  for (const auto& [member, urls] : parts_.machine.gateways()) {
    if (!urls.empty()) gateways.emplace_back(member);
  }
  if (leader == parts_.self || gateways.empty() || std::ranges::count(gateways, leader) > 0) {
    return leader == parts_.self;
  }
  const int64_t turn = parts_.executor.UnixNanos() / parts_.options.quiet.count();
  return gateways[static_cast<uint64_t>(turn) % gateways.size()] == parts_.self;
}

}  // namespace cairn::mount
