#include "src/raft/tracker/tracker.h"

#include <algorithm>
#include <utility>

namespace cairn::raft::tracker {

std::vector<NodeId> Members(const ConfState& conf) {
  std::vector<NodeId> all = conf.voters;
  all.insert(all.end(), conf.voters_outgoing.begin(), conf.voters_outgoing.end());
  all.insert(all.end(), conf.learners.begin(), conf.learners.end());
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

quorum::JointConfig Voters(const ConfState& conf) {
  return {quorum::MajorityConfig(conf.voters), quorum::MajorityConfig(conf.voters_outgoing)};
}

ProgressTracker::ProgressTracker(const ConfState& conf, LogIndex next, uint64_t now,
                                 const Config& config) {
  all_.emplace_back(config.id, next, now, config);
  Reconfigure(conf, next, now, config);
}

void ProgressTracker::Reconfigure(const ConfState& conf, LogIndex next, uint64_t now,
                                  const Config& config) {
  const quorum::JointConfig before = std::exchange(voters_, Voters(conf));
  const std::vector<NodeId> members = Members(conf);
  for (Progress& p : all_) {
    // Its promotion may have been undone because it was too slow.
    if (before.contains(p.id) && !voters_.contains(p.id)) p.BeginRound(next.Prev(), now);
    const bool member = std::ranges::binary_search(members, p.id);
    if (!member && !p.leaving) p.left_at = now;
    p.leaving = !member;
  }
  for (const NodeId id : members) {
    const auto at = std::ranges::lower_bound(all_, id, {}, &Progress::id);
    if (at == all_.end() || at->id != id) all_.emplace(at, id, next, now, config);
    Find(id)->SetWitness(std::ranges::binary_search(conf.witnesses, id));
  }
}

void ProgressTracker::ForgetLeavers(NodeId self, LogIndex conf_index, uint64_t before) {
  std::erase_if(all_, [&](const Progress& p) {
    const bool told = p.match >= conf_index && p.commit_sent >= conf_index;
    return p.leaving && p.id != self && (told || p.left_at < before);
  });
}

const Progress* ProgressTracker::Find(NodeId id) const {
  for (const Progress& p : all_) {
    if (p.id == id) return &p;
  }
  return nullptr;
}

Progress* ProgressTracker::Find(NodeId id) {
  return const_cast<Progress*>(std::as_const(*this).Find(id));
}

LogIndex ProgressTracker::CommittedIndex() const {
  return voters_.CommittedIndex([this](NodeId id) { return Find(id)->Counted(); });
}

LogIndex ProgressTracker::CommittedIfNoted(LogIndex index) const {
  return voters_.CommittedIndex([&](NodeId id) {
    const Progress& p = *Find(id);
    return p.witness && p.rejoin_nonce == 0 ? index : p.Counted();
  });
}

LogIndex ProgressTracker::Everywhere() const {
  LogIndex least(UINT64_MAX);
  for (const Progress& p : all_) {
    if (!p.leaving && !p.witness) least = std::min(least, p.match);
  }
  return all_.empty() ? LogIndex() : least;
}

uint64_t ProgressTracker::ConfirmedRound() const {
  return voters_.ReachedBy([this](NodeId id) { return Find(id)->round_acked; });
}

uint64_t ProgressTracker::PromisedRound() const {
  return voters_.ReachedBy([this](NodeId id) { return Find(id)->round_promised; });
}

bool ProgressTracker::QuorumActive(NodeId self, uint64_t since) const {
  const auto active = [&](NodeId id) -> std::optional<bool> {
    return id == self || Find(id)->last_heard > since;
  };
  return voters_.Result(active) == quorum::VoteResult::kWon;
}

}  // namespace cairn::raft::tracker
