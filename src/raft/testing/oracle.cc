#include "src/raft/testing/oracle.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/quorum/quorum.h"
#include "src/raft/tracker/tracker.h"

namespace cairn::raft::testing {

void Oracle::OnStep(const Node& node) {
  if (node.raw == nullptr) return;
  CheckElectionSafety(node);
  CheckCommitted(node);
  CheckLogMatching(node);
}

// Election safety (figure 3): at most one leader per term.
void Oracle::CheckElectionSafety(const Node& node) {
  if (node.raw->role() != Role::kLeader) return;
  CHECK(!node.witness, "a witness leads");
  const auto [it, fresh] = leaders_.emplace(node.raw->term(), node.id);
  CHECK_EQ(it->second, node.id);
  if (fresh) CheckLeaderCompleteness(node);
}

// Leader completeness (figure 3): every leader of a higher term has all committed entries.
void Oracle::CheckLeaderCompleteness(const Node& node) const {
  for (size_t i = 0; i < committed_.size(); ++i) {
    const LogIndex index(i + 1);
    if (index < node.raw->status().first_index) continue;
    CHECK(node.raw->TermAt(index) == committed_[i], "a leader lacks a committed entry");
  }
}

// An entry that one node considers committed is committed for all. At that moment a quorum of that
// node's configuration must hold it on disk. The first node to commit an entry is the leader.
void Oracle::CheckCommitted(const Node& node) {
  if (lives_[node.id] != node.lives) {
    lives_[node.id] = node.lives;
    checked_[node.id] = 0;
  }
  size_t& checked = checked_[node.id];
  for (; checked < node.raw->commit_index().value; ++checked) {
    const std::optional<Term> term = node.raw->TermAt(LogIndex(checked + 1));
    if (checked < committed_.size()) {
      if (term.has_value()) CHECK_EQ(*term, committed_[checked]);
      continue;
    }
    CHECK(term.has_value());
    CHECK(HeldByQuorum(node.raw->status().conf, {*term, LogIndex(checked + 1)}),
          "committed, but not durable on a quorum");
    committed_.push_back(*term);
  }
}

bool Oracle::HeldByQuorum(const ConfState& conf, EntryId id) {
  const auto held = [&](NodeId node) -> std::optional<bool> {
    const Node* n = cluster_.Find(node);
    // A node that lost its disk counts too, because its vote can no longer harm the entry.
    if (n != nullptr && n->witness) return std::max(n->disk.base, n->forgotten.base) >= id;
    return n != nullptr && (n->disk.Holds(id) || n->forgotten.Holds(id));
  };
  return tracker::Voters(conf).Result(held) == quorum::VoteResult::kWon;
}

// Log matching (figure 3): if two logs hold the same entry, all earlier entries are equal too.
void Oracle::CheckLogMatching(const Node& node) {
  const NodeStatus a = node.raw->status();
  // A log with the same last id as before has not changed, because every append ends in a new id.
  const std::pair<EntryId, uint64_t> now{{*node.raw->TermAt(a.last_index), a.last_index},
                                         node.lives};
  if (auto [it, fresh] = matched_.emplace(node.id, now); !fresh) {
    if (it->second == now) return;
    it->second = now;
  }
  for (const Node& other : cluster_.nodes()) {
    if (other.raw == nullptr || other.id == node.id) continue;
    const NodeStatus b = other.raw->status();
    const LogIndex low = std::max(a.first_index, b.first_index);
    bool same = false;
    for (LogIndex i = std::min(a.last_index, b.last_index); i >= low; i = i.Prev()) {
      const bool equal = node.raw->TermAt(i) == other.raw->TermAt(i);
      CHECK(equal || !same, "logs that meet at an entry differ before it");
      same = equal;
    }
  }
}

// State machine safety (figure 3): no node ever applies a different entry at the same index.
void Oracle::OnApplied(const Node& node, const Entry& entry) {
  CHECK(entry.index <= node.disk.last_index(), "applied, but not durable here");
  if (entry.index.value > applied_.size()) {
    CHECK_EQ(entry.index.value, applied_.size() + 1);
    applied_.push_back(entry);
  }
  CHECK(applied_[entry.index.value - 1] == entry, "two entries applied at one index");
}

// A snapshot holds everything applied up to its index, including the configuration.
void Oracle::OnInstalled(const Node& node) {
  CHECK_LE(node.applied.size(), applied_.size());
  CHECK(std::equal(node.applied.begin(), node.applied.end(), applied_.begin()));
  const ConfState* conf = nullptr;
  conf_change::ConfEntry change;
  for (const Entry& e : node.applied) {
    if (e.type != EntryType::kConfChange) continue;
    change = *conf_change::Decode(e.data);
    conf = &change.conf;
  }
  if (conf != nullptr)
    CHECK(node.raw->status().conf == *conf, "a snapshot with another membership");
}

void Oracle::OnReadAsked(ReadId id) { reads_[id] = committed_.size(); }

void Oracle::OnReadAnswered(const Node&, const ReadState& read) {
  CHECK_GE(read.index.value, reads_.at(read.id));
  ++reads_answered_;
}

}  // namespace cairn::raft::testing
