#include "src/replication/replica/membership/leadership_transfers.h"

#include <utility>

#include "src/replication/replica/errors.h"

namespace cairn::replica {
namespace {

// Limit for undecided transfers; more are refused.
constexpr size_t kMaxTransfers = 1000;
// In election timeouts. A transfer takes at most one. An earlier transfer may have to end first,
// and the successor's election follows.
constexpr int kTimeoutInElections = 4;

Status NotLeader() { return {StatusCode::kFailedPrecondition, Reason::kNotLeader, "not leader"}; }
Status BadTransferee() {
  return {StatusCode::kFailedPrecondition, Reason::kBadTransferee, "bad leader transferee"};
}

}  // namespace

Status LeadershipTransfers::MayBegin() const {
  if (!turns_.running()) return ServerStopped();
  if (node_.role() != raft::Role::kLeader) return NotLeader();
  if (transfers_.size() >= kMaxTransfers) return TooManyRequests();
  return OkStatus();
}

void LeadershipTransfers::Begin(NodeId to, Done done) {
  Status refusal = MayBegin();
  // A member that already leads has nothing to do.
  if (!refusal.ok() || to == options_.self) {
    return turns_.Answer(std::move(done), std::move(refusal));
  }
  const env::Time deadline = turns_.Now() + kTimeoutInElections * options_.election_timeout;
  transfers_.push_back({to, node_.term(), /*begun=*/false, deadline, std::move(done)});
  Review();
  turns_.Request();
}

// nullopt while it is undecided. Begins a transfer that could not begin before.
std::optional<Status> LeadershipTransfers::OutcomeOf(Transfer& transfer) {
  if (node_.role() != raft::Role::kLeader) {
    const NodeId leader = node_.leader();
    if (leader == kNobody) return std::nullopt;
    return transfer.to == kNobody || leader == transfer.to ? OkStatus() : TimedOut();
  }
  const NodeId under_way = node_.transfer_to();
  if (transfer.to == kNobody) {
    // The core tries another member each time, as long as somebody waits for it.
    if (under_way == kNobody) node_.Step(raft::TransferLeadership{kNobody});
    return node_.transfer_to() == kNobody ? std::optional(BadTransferee()) : std::nullopt;
  }
  if (node_.term() != transfer.term) return TimedOut();  // lost leadership, and won it again
  if (transfer.begun) {
    return under_way == transfer.to ? std::nullopt : std::optional(TimedOut());
  }
  if (under_way == kNobody) {
    node_.Step(raft::TransferLeadership{transfer.to});
    if (node_.transfer_to() == kNobody) return BadTransferee();
  }
  transfer.begun = node_.transfer_to() == transfer.to;
  return std::nullopt;
}

void LeadershipTransfers::Review() {
  if (transfers_.empty()) return;
  const env::Time now = turns_.Now();
  for (Transfer& transfer : std::exchange(transfers_, {})) {
    std::optional<Status> outcome = OutcomeOf(transfer);
    if (!outcome && now >= transfer.deadline) outcome = TimedOut();
    if (outcome) {
      turns_.Answer(std::move(transfer.done), *std::move(outcome));
    } else {
      transfers_.push_back(std::move(transfer));
    }
  }
}

std::vector<LeadershipTransfers::Done> LeadershipTransfers::TakeAll() {
  std::vector<Done> all;
  for (Transfer& transfer : std::exchange(transfers_, {})) all.push_back(std::move(transfer.done));
  return all;
}

}  // namespace cairn::replica
