// Leadership transfer: dissertation 3.10. The leader stops accepting proposals, brings the
// successor's log up to date and tells it to start an election immediately. Whatever fails, after
// an election timeout either another node leads or proposals are accepted again.
#include <algorithm>
#include <tuple>

#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

using tracker::Progress;

namespace {

// A failed transfer is forgotten after this many election timeouts, because its cause may be gone.
constexpr uint64_t kRememberedElections = 60;

uint32_t FailedTransfers(const Progress& p, uint64_t now, uint64_t election_ticks) {
  return now - p.transfer_failed_at > kRememberedElections * election_ticks ? 0
                                                                            : p.transfers_failed;
}

}  // namespace

// Picks a successor among the remaining voters heard from since that tick. The order of preference:
//
// 1. the fewest failed transfers recently: a member with a stalled or damaged disk may acknowledge
//    as fast as others, but does not lead;
// 2. the most complete log;
// 3. the latest sign of life: without writes, even dead members have a complete log.
const Progress* RawNode::Core::BestSuccessor(const Leader& l, uint64_t heard_since) const {
  const auto rank = [this](const Progress& p) {
    const int64_t failed = FailedTransfers(p, now, config.election_ticks);
    return std::tuple(-failed, p.match, p.last_heard);
  };
  const Progress* best = nullptr;
  for (const Progress& p : l.tracker.all()) {
    if (p.id == config.id || p.rejoin_nonce != 0 || !confs.voters().incoming().contains(p.id))
      continue;
    if (p.witness && !MUTATION("witness-as-successor")) continue;
    if (p.last_heard < heard_since) continue;
    if (best == nullptr || rank(p) > rank(*best)) best = &p;
  }
  return best;
}

void RawNode::Core::OnTransferLeadership(const TransferLeadership& t) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr || l->transfer.has_value()) return;
  NodeId to = t.to;
  if (to == kNobody) {
    const Progress* best = BestSuccessor(*l, now - std::min<uint64_t>(now, config.election_ticks));
    if (best == nullptr) return;
    to = best->id;
  }
  if (to == config.id || !confs.voters().incoming().contains(to)) return;
  if (conf_change::IsWitness(conf(), to) && !MUTATION("witness-as-successor")) return;
  l->transfer = Transfer{.to = to, .since = now};
  TellSuccessor(*l);
}

// Tells the successor only when it holds all of our log. Otherwise it would lose the election.
void RawNode::Core::TellSuccessor(Leader& l) {
  const Progress* p = l.tracker.Find(l.transfer->to);
  if (p == nullptr || p->match < log.last_index()) return;
  l.lease.GiveUp();
  Send(p->id, TimeoutNow{});
}

void RawNode::Core::OnTimeoutNow(const Message& m) {
  FollowLeader(m.from);
  if (Promotable()) BecomeCandidate(/*by_transfer=*/true);
}

// Runs at each tick of a leader.
void RawNode::Core::ExpireTransfer(Leader& l) {
  if (l.transfer.has_value() && now - l.transfer->since >= config.election_ticks &&
      !MUTATION("transfer-never-ends")) {
    if (Progress* p = l.tracker.Find(l.transfer->to)) {
      p->transfers_failed = FailedTransfers(*p, now, config.election_ticks) + 1;
      p->transfer_failed_at = now;
    }
    l.transfer.reset();
    l.transfer_failed = now;
  }
}

// A leader with a stalled disk can continue on the disks of the others, but then nearly all of them
// must acknowledge each entry. A leader with a damaged disk cannot serve clients. Both offer
// leadership to one member after another. Between attempts they accept proposals for an election
// timeout.
void RawNode::Core::TransferIfUnfit(Leader& l) {
  if (FitToLead() || l.transfer.has_value()) return;
  if (l.transfer_failed.has_value() && now - *l.transfer_failed < config.election_ticks) return;
  OnTransferLeadership({kNobody});
}

void RawNode::Core::OnDiskStalled(const DiskStalled& e) {
  disk_stalled = e.stalled;
  if (auto* l = std::get_if<Leader>(&role)) TransferIfUnfit(*l);
}

void RawNode::Core::OnRestriction(const Restriction& r) {
  restriction = r;
  if (auto* l = std::get_if<Leader>(&role)) TransferIfUnfit(*l);
  if (auto* l = std::get_if<Leader>(&role)) CountOwnDisk(*l);  // lost data may be available again
}

}  // namespace cairn::raft
