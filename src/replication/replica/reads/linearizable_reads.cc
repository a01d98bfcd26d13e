#include "src/replication/replica/reads/linearizable_reads.h"

#include "src/base/mutation.h"
#include "src/replication/replica/errors.h"

namespace cairn::replica {
namespace {

// Reads are answered for this long in one turn, because after an election there may be very many.
constexpr env::Duration kServeInTurn = env::milliseconds(1);
// In a limited turn. Applying comes first and may use all of the limit, so reads have their own.
constexpr env::Duration kServeInShortTurn = env::microseconds(250);
// The throttle delays no read for longer, because the keep-alives of leases wait in the same line.
constexpr env::Duration kLongestPause = env::milliseconds(100);

}  // namespace

void LinearizableReads::Submit() {
  if (node_.leader() == kNobody) return;
  if (const auto id = pending_.BeginRound(turns_.Now())) {
    clock_.Tell();
    node_.Step(raft::ReadRequest{*id});
  }
}

void LinearizableReads::EndRounds(const std::vector<raft::ReadState>& confirmed,
                                  const std::vector<raft::ReadId>& dropped) {
  for (const raft::ReadState& read : confirmed) pending_.Confirmed(read.id, read.index);
  for (const raft::ReadId id : dropped) {
    if (pending_.Dropped(id)) failed_ += 1;
  }
}

void LinearizableReads::Serve() {
  const LogIndex applied =
      MUTATION("read-before-apply") ? LogIndex(UINT64_MAX) : machine_.applied().index;
  while (true) {
    const bool overdue = pending_.WaitsSince(turns_.Now() - kLongestPause);
    if (!overdue && !throttle_.Allows()) return;
    std::optional<PendingReads::Read> read = pending_.TakeServable(applied);
    if (!read) return;
    if (!overdue) throttle_.Spend(1);
    if (!serve_until_) {
      serve_until_ = turns_.NowExact() + (turns_.limited() ? kServeInShortTurn : kServeInTurn);
    }
    read->done(OkStatus());
    // If the replica has stopped, the others already have their answer.
    if (!turns_.running()) return;
    if (turns_.NowExact() >= *serve_until_) return turns_.RequestLater();
  }
}

void LinearizableReads::Expire() {
  for (PendingReads::Read& read : pending_.TakeExpired(turns_.Now())) {
    failed_ += 1;
    read.done(TimedOut());
  }
}

void LinearizableReads::DropLate() {
  // A round that takes longer than this finds no leader: check-quorum has deposed it.
  if (pending_.DropIfOlder(turns_.Now(), options_.election_timeout)) slow_ += 1;
}

}  // namespace cairn::replica
