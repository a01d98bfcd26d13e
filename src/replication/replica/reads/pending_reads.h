// PendingReads: linearizable reads in progress. All reads that arrive during a round of
// confirmation share the next one (dissertation 6.4). A round that is not answered in time is
// repeated under a new id, so an old answer can never serve a later read.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "src/base/ring.h"
#include "src/base/status.h"
#include "src/env/time.h"
#include "src/raft/types.h"

namespace cairn::replica {

class PendingReads {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;
  // Runs when the read's round is confirmed, with the index that the read then waits for. Returns
  // its new deadline.
  using OnConfirmed = absl::AnyInvocable<env::Time(LogIndex index)>;
  struct Read {
    env::Time deadline;
    Done done;
    OnConfirmed confirmed = {};  // or null
  };

  explicit PendingReads(uint64_t first_id) : next_id_(first_id) {}

  void Add(env::Time deadline, Done done, OnConfirmed confirmed = {}) {
    waiting_.push_back(Read{deadline, std::move(done), std::move(confirmed)});
  }
  // Begins a round for all waiting reads, if there are any and no round is in progress. The caller
  // asks the core.
  std::optional<raft::ReadId> BeginRound(env::Time now);
  // The round's answer: its reads wait for `index` to be applied. False if `id` is not the present
  // round.
  bool Confirmed(raft::ReadId id, LogIndex index);
  // The present round has failed, or is older than `timeout`. Its reads wait for another round.
  bool Dropped(raft::ReadId id);
  bool DropIfOlder(env::Time now, env::Duration timeout);
  // Removes the next read that may be served at `applied`, in order of arrival.
  std::optional<Read> TakeServable(LogIndex applied);
  // Whether the round of the next confirmed read began before `time`.
  bool WaitsSince(env::Time time) const {
    return !confirmed_.empty() && confirmed_[0].asked_at < time;
  }
  // Removes the reads whose deadline is not later than `now`.
  std::vector<Read> TakeExpired(env::Time now);
  std::vector<Read> TakeAll();

  size_t count() const;

 private:
  struct Confirmation {
    LogIndex index;
    env::Time asked_at;
    std::vector<Read> reads;
  };

  void DropServed();

  uint64_t next_id_;
  std::vector<Read> waiting_;
  raft::ReadId round_;  // 0: no round in progress
  env::Time round_began_;
  std::vector<Read> in_round_;
  Ring<Confirmation> confirmed_;  // indexes rise
  size_t served_ = 0;             // of the first one's reads
};

}  // namespace cairn::replica
