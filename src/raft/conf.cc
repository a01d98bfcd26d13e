// Configurations: which one is in force, how it changes and how a change is undone. Dissertation 4.
//
// A node uses the latest configuration in its log, committed or not (4.1). So every node that helps
// to commit entries under the new configuration already uses it. No node needs to know which
// entries are committed to know whose votes count. The price is that truncating an entry also
// undoes its configuration. ConfHistory keeps the earlier ones for that case.
#include <algorithm>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/core.h"

namespace cairn::raft {
namespace {

Status Refused(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

}  // namespace

void RawNode::Core::ConfAppended(const Entry& entry) {
  Result<conf_change::ConfEntry> change = conf_change::Decode(entry.data);
  CHECK(change.ok(), "it was looked at when it came in");
  confs.Append(entry.index, std::move(change->conf));
}

void RawNode::Core::CommitTo(LogIndex index) {
  if (!log.MaybeCommit(index)) return;
  confs.CommitTo(index);
  EvictCache();
}

// The conditions for every change, including one that undoes another.
Status RawNode::Core::MayChangeConf(const Leader* l) const {
  if (l == nullptr) return Refused("not the leader");
  // Without this check, two leaders could each have one uncommitted change of the same old
  // configuration. They could then commit without a voter in common (Ongaro, raft-dev, 2015).
  if (log.commit_index() < l->term_start && !MUTATION("conf-change-before-own-commit"))
    return Refused("no entry of this term is committed yet");
  return OkStatus();
}

Status RawNode::Core::CaughtUp(const Leader& l, std::span<const ConfChange> changes) const {
  for (const ConfChange& c : changes) {
    const auto& learners = conf().learners;
    if (c.kind != ConfChangeKind::kAddVoter || !std::ranges::binary_search(learners, c.node))
      continue;
    const tracker::Progress* p = l.tracker.Find(c.node);
    if (!p->caught_up && !MUTATION("learner-not-caught-up")) {
      return Refused("learner " + std::to_string(c.node.value) +
                     " has not caught up: it holds the log up to " +
                     std::to_string(p->match.value) + " of " +
                     std::to_string(log.last_index().value));
    }
  }
  return OkStatus();
}

Result<EntryId> RawNode::Core::ProposeConfChange(const ConfProposal& proposal) {
  auto* l = std::get_if<Leader>(&role);
  if (Status s = MayChangeConf(l); !s.ok()) return s;
  if (l->transfer.has_value()) return Refused("leadership is being handed over");
  if (!confs.committed()) return Refused("a change of the members is not committed yet");
  if (conf_change::IsJoint(conf())) {
    if (!proposal.changes.empty() || proposal.only_context) {
      return Refused("a change of the members is not finished yet");
    }
    return AppendConf(*l, {conf_change::Leave(conf()), {}, proposal.context});
  }
  if (proposal.changes.empty()) {
    if (!proposal.only_context) return Refused("the configuration is not joint");
    // An entry without changes would mean an undoing. So it lists one that holds already.
    return AppendConf(*l, {conf(), {{ConfChangeKind::kAddVoter, config.id}}, proposal.context});
  }
  Result<ConfState> next = conf_change::Enter(conf(), proposal.changes, proposal.transition);
  if (!next.ok()) return next.status();
  if (conf_change::IsWitness(*next, config.id))
    return Status(StatusCode::kInvalidArgument, "the leader cannot become a witness");
  if (Status s = CaughtUp(*l, proposal.changes); !s.ok()) return s;
  return AppendConf(*l, {std::move(*next), proposal.changes, proposal.context});
}

// Why undoing a change is safe:
//
// - The change is not committed. Then only two configurations are in use: the one we undo and the
//   one we return to. Their majorities overlap.
// - The joint configuration is committed. Then no node uses the new half alone. A leader that
//   leaves the joint configuration first commits an entry of its own term under it, with a majority
//   of the old half. If our entry is of an earlier term, it can then no longer be committed. If our
//   entry was committed before, that leader knew about it.
// - The group is already leaving the joint configuration. Then undoing is refused, because the new
//   half may be deciding alone.
Result<EntryId> RawNode::Core::UndoConfChange(SharedBytes context) {
  auto* l = std::get_if<Leader>(&role);
  if (Status s = MayChangeConf(l); !s.ok()) return s;
  if (confs.all().size() > 2) return Refused("the change is being taken back already");
  const bool committed = confs.committed();
  const ConfState& earlier = confs.all().front().conf;
  if (!committed && conf_change::IsJoint(earlier))
    return Refused("the change is being finished or taken back already");
  if (committed && !conf_change::IsJoint(conf()))
    return Refused("no change of the members is under way");
  l->transfer.reset();  // while the change is stuck, a transfer cannot succeed either
  ConfState before = committed ? conf_change::Undo(conf()) : earlier;
  return AppendConf(*l, {std::move(before), {}, std::move(context)});
}

EntryId RawNode::Core::AppendConf(Leader& l, const conf_change::ConfEntry& entry) {
  AppendOwn(l, EntryType::kConfChange, conf_change::Encode(entry));
  const EntryId id = log.last();
  l.conf_appended = now;
  confs.Append(id.index, entry.conf);
  l.tracker.Reconfigure(conf(), id.index.Next(), now, config);
  l.lease.End();  // the promises may come from another majority now
  l.round_due = l.round_due || leases();
  MaybeAdvanceCommit(l);  // a smaller quorum may be enough now
  return id;
}

// Called when the leader's commit index moved or time has passed. May end our leadership, so do not
// use `l` afterwards.
void RawNode::Core::FinishConfChange(Leader& l) {
  if (!confs.committed() || log.commit_index() < l.term_start) return;
  if (conf_change::IsJoint(conf())) {
    if (conf().auto_leave && !l.transfer.has_value()) {
      AppendConf(l, {conf_change::Leave(conf()), {}, {}});
    }
    return;
  }
  // 4.2.2: a leader that is no longer a voter keeps leading until the configuration without it is
  // committed.
  if (!confs.voters().contains(config.id) && !MUTATION("removed-leader-stays")) {
    for (tracker::Progress& p : l.tracker.all()) {
      if (OwesCommit(p)) SendHeartbeat(p, 0);
    }
    if (const tracker::Progress* next = BestSuccessor(l, 0)) Send(next->id, TimeoutNow{});
    BecomeFollower(term, kNobody);
  }
}

}  // namespace cairn::raft
