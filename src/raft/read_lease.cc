// The leader's lease: dissertation 6.4.1. Every node that answers a heartbeat promises to vote for
// nobody for an election timeout (6.2), and its answer says so. When a majority has answered a
// round with this promise, no other leader can have been elected since the round *began*. A joint
// configuration needs both majorities. This holds for an election timeout, minus the allowed clock
// drift. During that time the leader serves reads at its commit index without asking anyone.
//
// What could break the lease, and why it does not:
//
// - A voter has no leases, or a shorter election timeout. Its answer says how much it promises, and
//   the leader does not count a voter that promises less than the leader itself does.
// - A voter restarts and forgets its promise. It therefore does not vote for as long as it can have
//   promised. That time is stored on its disk (HardState), because its settings may have changed.
// - A voter loses its disk. It votes for nobody, and the lease ends when the leader receives its
//   rejoin request (rejoin.cc).
// - A higher term makes a voter forget its leader. The promise is stored separately.
// - TimeoutNow lets a successor be elected immediately. The leader has no lease in that term any
//   more.
// - The configuration changes. The lease starts again under the new one.
// - The machine is suspended. Leader and voters both use the lease clock, which keeps running.
// - A voter is delayed. Its promise starts when it processes the heartbeat, at the current time of
//   the lease clock. Ticks would not work: the voter catches up on missed ticks after it has
//   answered.
#include "src/raft/read_lease.h"

#include <algorithm>

#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

// ---- Voters ----

VotePromise::VotePromise(uint64_t length, uint64_t written, uint64_t clock)
    : length_(length), written_(written) {
  if (MUTATION("lease-forgotten-at-restart")) return;
  earlier_until_ = clock + std::max(written, length);
  until_ = earlier_until_;
}

bool VotePromise::Extend(uint64_t clock) {
  until_ = std::max(until_, clock + length_);
  return written_ < length_;
}

uint64_t VotePromise::Write(uint64_t clock, bool synced) {
  const uint64_t longest = clock < earlier_until_ ? std::max(written_, length_) : length_;
  written_ = synced ? longest : std::min(longest, written_);
  return written_;
}

// ---- Leader ----

// When the memory is full, new rounds are not recorded. The oldest rounds extend the lease least,
// but one of them is confirmed next, so they must stay.
void ReadLease::RoundBegun(uint64_t round, uint64_t clock) {
  constexpr size_t kMaxRounds = 64;
  if (unconfirmed_.size() < kMaxRounds) unconfirmed_.push_back({round, clock});
}

void ReadLease::Confirm(uint64_t round, uint64_t length) {
  for (; !unconfirmed_.empty() && unconfirmed_.front().round <= round; unconfirmed_.pop_front()) {
    until_ = unconfirmed_.front().began + length;
  }
}

void ReadLease::End() {
  until_ = 0;
  unconfirmed_.clear();
}

bool ReadLease::Holds(uint64_t clock) const {
  return clock < until_ && (!given_up_ || MUTATION("lease-after-transfer"));
}

// ---- The node ----

void RawNode::Core::OnClock(const Clock& c) {
  CHECK_GE(c.now, clock);
  clock = c.now;
}

void RawNode::Core::CountPromise(Leader& l, tracker::Progress& p, const HeartbeatReply& r) {
  if (!leases() || r.round == 0) return;
  p.without_lease = r.promise < config.vote_promise;
  if (p.without_lease && !MUTATION("lease-of-any-answer")) return;
  if (r.round <= p.round_promised) return;
  p.round_promised = r.round;
  ExtendLease(l);
}

void RawNode::Core::ExtendLease(Leader& l) {
  if (!l.lease.AwaitsPromises()) return;
  const uint32_t drift = MUTATION("lease-without-drift") ? 0 : config.lease_drift_percent;
  l.lease.Confirm(l.tracker.PromisedRound(), config.vote_promise * (100 - drift) / 100);
}

bool RawNode::Core::LeaseHolds(const Leader& l) const {
  return leases() && l.lease.Holds(clock) && log.commit_index() >= l.term_start;
}

}  // namespace cairn::raft
