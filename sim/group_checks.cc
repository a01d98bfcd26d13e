#include "sim/group_checks.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "src/base/checksum.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/batch.h"

namespace cairn::sim {
namespace {

bool OnMainLoop(const member::GroupMember& copy) {
  return copy.env().executor.lane() == env::kMainLoop;
}

}  // namespace

GroupChecks::GroupChecks(Violations& violations, std::string store, std::vector<NodeId> machines,
                         const raft::ConfState& first)
    : store_(std::move(store)),
      machines_(std::move(machines)),
      violations_(violations, store_ == placement::kDefaultStore ? "" : "store " + store_ + ": "),
      configurations_(violations_, first),
      copies_(machines_.size()),
      committed_conf_(first) {}

size_t GroupChecks::NumberOf(NodeId id) const {
  return static_cast<size_t>(std::ranges::find(machines_, id) - machines_.begin());
}

void GroupChecks::OnOpened(size_t i, member::GroupMember& member, wal::Wal& wal) {
  // A plain store may become the shard 0.
  if (member.name() != store_ && member.name() != placement::ShardName(store_, 0))
    violations_.Report("copies", "its group is also that of " + member.name());
  Copy& copy = copies_[i];
  copy.member = &member;
  copy.wal = &wal;
  copy.life += 1;
  copy.syncs_needed = 0;
  copy.fresh = true;
  copy.lost = member.lost_entries();
  if (!member.replica().status().pleading) return;
  promises_.Forget(i);
  copy.doubtful = true;
}

void GroupChecks::OnReopening(size_t i) {
  Copy& copy = copies_[i];
  if (copy.member == nullptr || !copy.member->replica().stopped().ok()) return;
  const LogIndex written = copy.wal->Recovered(copy.member->id()).log.last;
  // A group loop may just not have heard yet that the write is durable.
  if (written <= copy.member->replica().status().stable_index || !OnMainLoop(*copy.member)) return;
  copy.syncs_needed = copy.wal->stats().syncs + 1;
}

void GroupChecks::CheckWritesEnded(size_t i) {
  if (copies_[i].wal->stats().syncs >= copies_[i].syncs_needed) return;
  violations_.Report("copies", "member " + std::to_string(i) + " closes before its log is durable");
}

void GroupChecks::OnClosed(size_t i) {
  Copy& copy = copies_[i];
  if (copy.member != nullptr && copy.member->comparison_stats().differences > 0) {
    violations_.Report("comparison", "member " + std::to_string(i) +
                                         " has another state than a majority of the members");
  }
  if (copy.member != nullptr) CheckVersions(i);
  copy.member = nullptr;
  copy.lost.clear();
}

void GroupChecks::OnMovedAway(size_t i) {
  if (!raft::conf_change::Holds(committed_conf_, machines_[i])) return;
  violations_.Report("copies",
                     "member " + std::to_string(i) + " deletes a copy that the group counts on");
}

void GroupChecks::OnSent(size_t i, const raft::Message& m) {
  if (std::holds_alternative<raft::RequestPreVote>(m.body) ||
      std::holds_alternative<raft::RequestPreVoteReply>(m.body)) {
    return;  // these mention a term that may never begin
  }
  // These promise nothing, so they may be sent before the term is durable.
  if (std::holds_alternative<raft::ReadIndex>(m.body) ||
      std::holds_alternative<raft::InstallSnapshotReply>(m.body)) {
    return;
  }
  promises_.OnTermSent(i, m.term);
  if (std::holds_alternative<raft::RequestVote>(m.body)) {
    elections_.OnVote(i, m.term, i);
    impaired_.OnCampaign(i, m.term, ImpairmentOf(i));
  } else if (const auto* vote = std::get_if<raft::RequestVoteReply>(&m.body); vote != nullptr) {
    if (!vote->granted) return;
    elections_.OnVote(i, m.term, NumberOf(m.to));
    impaired_.OnVote(i, m.term, ImpairmentOf(i));
  } else if (std::holds_alternative<raft::AppendEntries>(m.body) ||
             std::holds_alternative<raft::Heartbeat>(m.body)) {
    elections_.OnLeader(i, m.term);
  } else if (const auto* reply = std::get_if<raft::AppendEntriesReply>(&m.body); reply != nullptr) {
    if (!reply->accepted) return;
    promises_.OnMatchSent(i, m.term, reply->match);
    leader_commit_.OnAcknowledged(i, m.term, reply->match);
    impaired_.OnMatchSent(i, reply->match, ImpairmentOf(i));
  }
}

// The member may have learned of lost or recovered log data only during this turn. So this counts
// only what was lost before the turn and still is.
Impairment GroupChecks::ImpairmentOf(size_t i) const {
  const Copy& copy = copies_[i];
  Impairment now;
  if (copy.member == nullptr) return now;
  now.state_lost = !copy.member->damage().ok();
  now.rejoins = copy.member->rejoining() && copy.member->replica().status().pleading;
  if (copy.lost.empty()) return now;
  // Losses that the durable state covers forbid nothing.
  const LogIndex held = now.state_lost ? LogIndex() : copy.member->store().durable().index;
  for (const raft::EntryId id : copy.wal->Lost(copy.member->id())) {
    if (id.index <= held || std::ranges::find(copy.lost, id) == copy.lost.end()) continue;
    now.lost_from = id.index;
    break;
  }
  return now;
}

std::optional<LogIndex> GroupChecks::Mirror(Copy& copy, const raft::NodeStatus& status) {
  // While a process runs, committed entries do not change, which the member checks itself. The
  // others change only with a new record. After a restart everything is read again.
  LogIndex next = status.first_index;
  if (!copy.fresh) {
    LogIndex settled = status.stable_index;
    if (copy.doubtful || copy.wal->stats().records != copy.records) {
      settled = std::min(settled, copy.status.commit_index);
    }
    next = std::max(next, std::min(settled, LogIndex(copy.log.size())).Next());
  }
  const auto changed = [&](LogIndex at) { copy.dirty_from = std::min(copy.dirty_from, at); };
  // The log no longer holds what a snapshot covers, but those entries were committed.
  const std::vector<LogEntry>& committed = committed_.entries();
  for (LogIndex at(1); at < status.first_index && copy.fresh; at = at.Next()) {
    CHECK(at.value <= committed.size(), "a snapshot of what nobody has committed");
    const LogEntry& entry = committed[at.value - 1];
    if (at.value <= copy.log.size() && copy.log[at.value - 1] == entry) continue;
    changed(at);
    if (at.value > copy.log.size()) {
      copy.log.push_back(entry);
    } else {
      copy.log[at.value - 1] = entry;
    }
  }
  CHECK_LE(next.value, copy.log.size() + 1);
  while (next <= status.stable_index) {
    auto entries = copy.wal->Read(copy.member->id(), next, status.stable_index, 1 << 20);
    if (!entries.ok()) return std::nullopt;
    for (const raft::Entry& e : *entries) {
      CHECK_EQ(e.index, next);
      if (e.type == raft::EntryType::kConfChange) {
        const auto change = raft::conf_change::Decode(e.data);
        CHECK(change.ok(), "a log holds a change of the members that cannot be read");
        configurations_.OnEntry(e.id(), change->conf);
        confs_.try_emplace(e.id(), change->conf);
      }
      if (!commands_.contains(e.id())) {
        replica::VisitCommands(e, [&](replica::CommandTag, std::string_view command) {
          commands_[e.id()].emplace_back(command);
          if (command_observer_) command_observer_(command);
        });
      }
      const LogEntry seen{e.id(), Checksum(e.data.view(), static_cast<uint64_t>(e.type))};
      if (e.index.value > copy.log.size()) {
        changed(e.index);
        copy.log.push_back(seen);
      } else if (LogEntry& known = copy.log[e.index.value - 1]; known != seen) {
        changed(e.index);
        known = seen;
      }
      next = next.Next();
    }
  }
  if (status.stable_index.value < copy.log.size()) {
    changed(status.stable_index.Next());
    copy.log.resize(status.stable_index.value);
  }
  return std::min(std::exchange(copy.dirty_from, LogIndex(UINT64_MAX)),
                  LogIndex(copy.log.size() + 1));
}

void GroupChecks::Observe(size_t i, env::sim::Process& process) {
  Copy& copy = copies_[i];
  if (copy.member == nullptr) return;
  std::vector<raft::EntryId> lost = copy.wal->Lost(copy.member->id());
  copy.has_lost = (copy.has_lost && !copy.fresh) || !lost.empty();
  // A group loop learns of new damage later, and its frames pass later. So there only counts what was
  // lost when the group opened.
  if (OnMainLoop(*copy.member)) copy.lost = std::move(lost);
  raft::NodeStatus status = copy.member->replica().status();
  const uint64_t records = copy.wal->stats().records;
  // Records of other groups change nothing in a log that is all committed.
  const bool written = records != copy.records && status.commit_index < status.last_index;
  const bool same = !copy.fresh && !written && status.term == copy.status.term &&
                    status.role == copy.status.role && status.pleading == copy.status.pleading &&
                    status.stable_index == copy.status.stable_index &&
                    status.commit_index == copy.status.commit_index &&
                    status.applied_index == copy.status.applied_index;
  if (same) return;
  CheckVersions(i);
  process.SetInspecting(true);
  const std::optional<LogIndex> changed_from = Mirror(copy, status);
  process.SetInspecting(false);
  if (!changed_from.has_value()) {
    // The member's disk failed, or it died in the middle of a write. It may have replaced entries
    // that were not committed.
    promises_.Doubt(i, std::min(status.commit_index, status.stable_index));
    copy.doubtful = true;
    return;
  }
  // Until a leader hears the rejoin request, its knowledge of this member is from before the loss.
  copy.doubtful = status.pleading;
  if (copy.status.pleading && !status.pleading) elections_.Readmitted(i, status.term);
  NodeView view;
  view.node = i;
  view.life = copy.life;
  view.restarted = copy.fresh;
  view.term = status.term;
  view.role = status.role;
  view.commit = std::min(status.commit_index, status.stable_index);
  view.commit_waits = view.commit < status.commit_index;
  view.applied = copy.member->applier().applied();
  view.changed_from = *changed_from;
  view.first = status.first_index;
  view.log = &copy.log;
  elections_.OnView(view);
  append_only_.OnView(view);
  leader_commit_.OnView(view);
  matching_.OnView(view);
  committed_.OnView(view);
  NoteCommitted(process.world().now());
  promises_.OnView(view);
  CheckKnowledge(view, status);
  configurations_.OnHeld(machines_[i], status.stable_index);
  // A member that has lost its state or entries may not know the current members until it has them
  // back and has restarted. It does not lead before that.
  if (status.role == raft::Role::kLeader || (copy.member->damage().ok() && !copy.has_lost)) {
    configurations_.OnView(view, status.conf_index, status.conf);
  }
  if (status.role == raft::Role::kLeader) CheckMajority(view, status);
  copy.fresh = false;
  copy.status = std::move(status);
  copy.records = records;
  process.SetInspecting(true);
  CheckState(i, copy);
  process.SetInspecting(false);
}

void GroupChecks::CheckKnowledge(const NodeView& view, const raft::NodeStatus& status) {
  for (const raft::PeerStatus& peer : status.peers) {
    const size_t at = NumberOf(peer.id);
    if (at >= copies_.size() || at == view.node || copies_[at].doubtful) continue;
    leader_knowledge_.OnMatch(view, at, peer.match, copies_[at].log, copies_[at].status.term);
  }
}

void GroupChecks::CheckMajority(const NodeView& view, const raft::NodeStatus& status) {
  LeaderCommit::Majority majority{.commit = status.commit_index,
                                  .stable = status.stable_index,
                                  .voters = {},
                                  .outgoing = {},
                                  .conf_index = status.conf_index};
  for (const NodeId id : status.conf.voters) majority.voters.push_back(NumberOf(id));
  for (const NodeId id : status.conf.voters_outgoing) majority.outgoing.push_back(NumberOf(id));
  leader_commit_.OnMajority(view, std::move(majority));
}

// Hashing reads the whole store. So it is done only at every fourth index, which all members reach
// at some time. The stores of services grow far larger than the first one, and are then hashed at
// every sixteenth. A hash covers the history, so a wrong key still shows after it is overwritten.
void GroupChecks::CheckState(size_t i, Copy& copy) {
  constexpr uint64_t kEntriesOfASmallStore = 128;
  const raft::EntryId applied = copy.member->applier().applied();
  if (applied.index == copy.hashed) return;
  const bool large =
      copy.member->id() != kFirstGroup && applied.index.value > kEntriesOfASmallStore;
  if (applied.index.value % (large ? 16 : 4) != 0 && !hashes_.Knows(applied.index)) return;
  const auto between = std::make_shared<bool>(false);
  copy.member->applier().BetweenEntries([between] { *between = true; });
  if (!*between) return;
  copy.hashed = applied.index;
  const auto hash = copy.member->store().Hash();
  if (!hash.ok()) return;
  hashes_.OnState(i, applied, *hash ^ copy.member->lessor().Hash(),
                  copy.member->store().revision());
}

// No member may receive a format that it does not support.
void GroupChecks::CheckVersions(size_t i) {
  const replica::Replica& replica = member(i)->replica();
  const auto report = [&](const std::string& what) {
    violations_.Report("versions", "member " + std::to_string(i) + what);
  };
  if (replica.stats().frames_not_understood > 0) report(" was sent a frame that it does not know");
  const Status health = replica.health();
  if (!health.ok() && health.message().find("this program speaks") != std::string::npos) {
    report(" stopped: " + health.ToString());
  }
}

std::vector<Committed> GroupChecks::CommittedCommands() const {
  std::vector<Committed> commands;
  const std::vector<LogEntry>& entries = committed_.entries();
  for (size_t i = 0; i < entries.size(); ++i) {
    const auto it = commands_.find(entries[i].id);
    if (it == commands_.end()) continue;
    for (const std::string& command : it->second)
      commands.push_back({it->first, command, committed_at_[i]});
  }
  return commands;
}

void GroupChecks::NoteCommitted(env::Time now) {
  const std::vector<LogEntry>& entries = committed_.entries();
  while (committed_at_.size() < entries.size()) {
    const auto conf = confs_.find(entries[committed_at_.size()].id);
    if (conf != confs_.end()) committed_conf_ = conf->second;
    committed_at_.push_back(now.since_start.count());
  }
}

bool GroupChecks::CaughtUp(size_t i) const {
  if (member(i) == nullptr) return false;
  const raft::NodeStatus status = member(i)->replica().status();
  const LogIndex all(committed_.entries().size());
  return status.applied_index == all && status.last_index == all;
}

std::string GroupChecks::Describe(size_t i) const {
  const raft::NodeStatus s = member(i)->replica().status();
  static constexpr const char* kRoles[] = {"follower", "pre-candidate", "candidate", "leader"};
  return std::string(kRoles[static_cast<int>(s.role)]) + " term " + std::to_string(s.term.value) +
         ", log " + std::to_string(s.first_index.value) + ".." +
         std::to_string(s.last_index.value) + ", stable " + std::to_string(s.stable_index.value) +
         ", commit " + std::to_string(s.commit_index.value) + ", applied " +
         std::to_string(s.applied_index.value) + ", " + std::to_string(s.conf.voters.size()) +
         " voters and " + std::to_string(s.conf.learners.size()) + " learners by entry " +
         std::to_string(s.conf_index.value) + ", " + member(i)->replica().health().ToString() +
         (s.pleading ? ", asks to rejoin\n" : "\n");
}

}  // namespace cairn::sim
