// Outputs.
#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

bool RawNode::Core::MustSync() const {
  return log.handed_index() < log.last_index() || writes.term_and_vote_unwritten();
}

bool RawNode::Core::HasPersist() const { return MustSync() || commit_write_due; }

// An AppendEntriesReply can be sent if one is due, or if more became durable than was acknowledged.
// What it says must be durable already, or go out with a write that makes it durable.
bool RawNode::Core::AckReady(const Follower& f) const {
  if (f.leader == kNobody) return false;
  if (!f.ack_due && Acknowledgeable(VerifiedAndStable(f)) <= f.promised) {
    return false;
  }
  return writes.term_and_vote_durable() || MustSync();
}

// A witness writes what it notes together with its term and vote, and all callers wait for those.
LogIndex RawNode::Core::VerifiedAndStable(const Follower& f) const {
  return config.witness ? f.verified : std::min(f.verified, log.stable_index());
}

// We must not acknowledge an entry whose data this disk has lost.
LogIndex RawNode::Core::Acknowledgeable(LogIndex upto) const {
  if (restriction.lost_from.value == 0 || MUTATION("lost-data-acknowledged")) return upto;
  return std::min(upto, restriction.lost_from.Prev());
}

bool RawNode::Core::HasReady() const {
  if (!messages.empty() || !reads.empty() || !dropped_reads.empty() || !log_reads.empty() ||
      !snapshot_requests.empty() || fetch_due || readmitted || promises_lost) {
    return true;
  }
  if (HasPersist() || applying.CanTake(log) || applying.NeedsRead(log)) return true;
  if (!promises.empty() && writes.term_and_vote_durable()) return true;
  if (soft_state() != told || confs.changed()) return true;
  if (const auto* l = std::get_if<Leader>(&role)) return LeaderHasMessages(*l);
  if (const auto* f = std::get_if<Follower>(&role)) return AckReady(*f);
  return false;
}

void RawNode::Core::TakeReady(Ready& ready) {
  // The caller returns its used containers. They are cleared and swapped with the collected
  // outputs.
  const auto exchange = [](auto& given, auto& gathered) {
    given.clear();
    std::swap(given, gathered);
  };
  if (auto* l = std::get_if<Leader>(&role)) MakeLeaderMessages(*l);
  exchange(ready.messages, messages);
  TakePersist(ready);
  TakePromises(ready);
  if (auto* f = std::get_if<Follower>(&role)) TakeAck(*f, ready);
  TakeCommitted(ready);
  exchange(ready.reads, reads);
  exchange(ready.dropped_reads, dropped_reads);
  exchange(ready.log_reads, log_reads);
  exchange(ready.snapshot_requests, snapshot_requests);
  ready.fetch.reset();
  if (std::exchange(fetch_due, false) && fetching.has_value())
    ready.fetch = SnapshotFetch{fetching->snapshot, fetching->from};
  ready.soft_state.reset();
  if (const SoftState s = soft_state(); s != told) {
    told = s;
    ready.soft_state = s;
  }
  ready.conf.reset();
  if (confs.TakeChanged()) ready.conf = conf();
  ready.readmitted = std::exchange(readmitted, false);
  ready.promises_lost = std::exchange(promises_lost, false);
}

void RawNode::Core::TakePersist(Ready& ready) {
  if (ready.persist.has_value() && ready.persist->messages.capacity() > 0) {
    spare = std::move(ready.persist->messages);
    spare.clear();
  }
  ready.persist.reset();
  if (!HasPersist()) return;
  Persist& p = ready.persist.emplace();
  p.must_sync = MustSync();
  p.term = term;
  p.messages = std::move(spare);
  size_t bytes = 0;
  p.entries = log.Share(log.handed_index().Next(), log.last_index(), SIZE_MAX, &bytes);
  log.HandedTo(log.last_index());
  const bool term_and_vote = writes.term_and_vote_unwritten();
  p.reset = std::exchange(log_reset, std::nullopt);
  if (term_and_vote || commit_write_due) {
    p.hard_state =
        HardState{term, vote, log.commit_index(), vote_promise.Write(clock, term_and_vote)};
    if (MUTATION("vote-forgotten")) p.hard_state->vote = kNobody;
    commit_written = log.commit_index();
    commit_write_due = false;
  }
  p.id = writes.Begin(term, log.last_index(), term_and_vote);
}

// Promises depend only on the term and vote. If a pending write carries those and there is nothing
// new to write, the promises wait for that write to complete.
void RawNode::Core::TakePromises(Ready& ready) {
  if (promises.empty()) return;
  std::vector<Message>* to = nullptr;
  if (writes.term_and_vote_durable()) {
    to = &ready.messages;
  } else if (ready.persist.has_value() && ready.persist->must_sync) {
    to = &ready.persist->messages;
  }
  if (to == nullptr) return;
  to->insert(to->end(), std::make_move_iterator(promises.begin()),
             std::make_move_iterator(promises.end()));
  promises.clear();
}

// One reply answers all AppendEntries of this turn. `match` must be durable when the reply is sent.
// If this Ready has a write, the reply follows that write and covers everything. If not, it covers
// what is durable now, and Appended triggers another reply for the rest.
void RawNode::Core::TakeAck(Follower& f, Ready& ready) {
  const LogIndex durable = Acknowledgeable(VerifiedAndStable(f));
  if (f.leader == kNobody || (!f.ack_due && durable <= f.promised)) return;
  const bool term_durable = writes.term_and_vote_durable();
  const bool after_write = ready.persist.has_value() && ready.persist->must_sync &&
                           (!term_durable || durable < Acknowledgeable(f.verified));
  if (!after_write && !term_durable) return;
  const LogIndex match = after_write ? Acknowledgeable(f.verified) : durable;
  f.promised = std::max(f.promised, match);
  f.ack_due = false;
  std::vector<Message>& to = after_write ? ready.persist->messages : ready.messages;
  if (rejoin_nonce != 0)
    return Put(to, f.leader, term, RejoinRequest{.number = rejoin_nonce, .match = match});
  Put(to, f.leader, term,
      AppendEntriesReply{
          .accepted = true, .match = match, .rejected = {}, .hint = {}, .round = f.ack_round});
}

void RawNode::Core::TakeCommitted(Ready& ready) {
  ready.committed.clear();
  if (applying.NeedsRead(log)) {
    log_reads.push_back(applying.Read(log, ++last_log_read_id));
  } else if (applying.CanTake(log)) {
    ready.committed = applying.Take(log);
  }
}

}  // namespace cairn::raft
