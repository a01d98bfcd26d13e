#include "src/cluster/member/snapshots/snapshot_search.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn::member {

SnapshotSearch::SnapshotSearch(const SnapshotMember& member, std::function<bool()> fetching)
    : member_(member), fetching_(std::move(fetching)) {}

SnapshotSearch::~SnapshotSearch() { End(); }

void SnapshotSearch::Begin(LogIndex least) {
  if (need_) {
    need_->least = std::max(need_->least, least);
    return;
  }
  need_ = Need{least};
  timer_.At(member_.Now(), [this] { AskNext(); });
}

void SnapshotSearch::End() {
  need_.reset();
  timer_.Cancel();
}

void SnapshotSearch::AskNext() {
  timer_.At(member_.Now() + member_.options.ask_again, [this] { AskNext(); });
  if (fetching_()) return;
  const raft::NodeStatus status = member_.replica.status();
  std::set<NodeId> peers(member_.first_conf.voters.begin(), member_.first_conf.voters.end());
  peers.insert(status.conf.voters.begin(), status.conf.voters.end());
  peers.insert(status.conf.learners.begin(), status.conf.learners.end());
  peers.insert(strangers_.begin(), strangers_.end());
  peers.erase(status.id);
  for (const NodeId witness : status.conf.witnesses) peers.erase(witness);
  // These lists may be old. The leader is a member that this one hears from, so it is asked every
  // other time.
  const size_t turn = need_->asked++;
  NodeId to = member_.replica.leader();
  if (turn % 2 == 0 || to == kNobody) {
    if (peers.empty()) return;
    to = *std::next(peers.begin(), static_cast<std::ptrdiff_t>(turn / 2 % peers.size()));
  }
  member_.link.AskFor(to, need_->least);
}

}  // namespace cairn::member
