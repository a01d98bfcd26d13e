// LinearizableReads: reads that wait until this member certainly holds everything that was
// acknowledged before them (dissertation 6.4). The core confirms an index in a round; then the
// index must be applied.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "src/raft/raw_node.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/reads/pending_reads.h"
#include "src/replication/replica/reads/read_lease_clock.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/throttle.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class LinearizableReads {
 public:
  LinearizableReads(const Options& options, uint64_t first_id, raft::RawNode& node,
                    ReadLeaseClock& clock, const StateMachine& machine, Throttle& throttle,
                    Turns& turns)
      : options_(options),
        node_(node),
        clock_(clock),
        machine_(machine),
        throttle_(throttle),
        turns_(turns),
        pending_(first_id) {}

  // See PendingReads. Also requests a turn.
  void Add(env::Time deadline, PendingReads::Done done, PendingReads::OnConfirmed confirmed = {}) {
    pending_.Add(deadline, std::move(done), std::move(confirmed));
    turns_.Request();
  }

  // Asks the core to confirm the waiting reads.
  void Submit();
  // The core's answers, from Ready.
  void EndRounds(const std::vector<raft::ReadState>& confirmed,
                 const std::vector<raft::ReadId>& dropped);

  void BeginTurn() { serve_until_.reset(); }
  // Answers the reads whose index is applied, in order, as many as this turn has time for.
  void Serve();

  // Answers the reads whose deadline has passed.
  void Expire();
  // Called at each tick: asks again if the leader does not answer a round.
  void DropLate();
  std::vector<PendingReads::Read> TakeAll() { return pending_.TakeAll(); }

  uint64_t slow() const { return slow_; }
  uint64_t failed() const { return failed_; }

 private:
  const Options& options_;
  raft::RawNode& node_;
  ReadLeaseClock& clock_;
  const StateMachine& machine_;
  Throttle& throttle_;
  Turns& turns_;
  PendingReads pending_;
  std::optional<env::Time> serve_until_;  // for this turn; set once a read was served
  uint64_t slow_ = 0, failed_ = 0;
};

}  // namespace cairn::replica
