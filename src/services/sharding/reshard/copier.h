// Copier: takes one replacement to its end, beside the root's leader.
//
// It works in rounds. Each brings the new shards up to one *now*. When a round was short, it seals
// the old shards, brings the rest, and switches. WriteThrottle makes the rounds shrink.
//
// It keeps nothing that a successor needs: the root has the step, and each new shard knows how far it
// is. A deposed copier only imports what its successor would.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/env/log_limit.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/chunks.h"
#include "src/services/sharding/reshard/history_reader.h"
#include "src/services/sharding/reshard/options.h"
#include "src/services/sharding/reshard/write_throttle.h"
#include "src/services/sharding/state/import.h"

namespace cairn::sharding::reshard {

class Copier {
 public:
  // Destroy it when the root's record is gone, or this member no longer leads. `gave_up` runs at most
  // once, and must not destroy it. The references outlive it.
  Copier(RootCopy& root, const ReshardOptions& options, const Replacement& plan,
         std::function<void(const std::string& why)> gave_up);

  GroupId id() const { return plan_.id(); }
  // As AskToStop.
  void Stop(GroupId shard, const std::string& why);

 private:
  env::Routine<Status> Copy();
  env::Routine<Status> Abandon();

  // These repeat what has failed. An error says why the replacement is given up.
  env::Routine<Status> CopyRounds();
  env::Routine<Status> CopyVersions();
  env::Routine<Status> Import(size_t to, const HistoryReader::Piece& piece);
  env::Routine<Status> CopyRequests(size_t from);
  // Returns the reply of the new shard.
  env::Routine<std::string> Propose(size_t to, std::string command);
  env::Future<> AfterTrouble(const Status& why);
  void NoteProgress();

  // Points the reader at the goal of a round.
  env::Routine<Status> Aim();
  void NoteCopied(size_t bytes);
  // Returns whether the round was short enough to seal the old shards.
  bool EndRound();
  env::Future<Status> Advance(Replacement::Step step);

  void Tick();
  void SlowWriters();
  // The copy goes on until its job is polled.
  void GiveUp(const std::string& why);
  int64_t SealedAt() const;  // 0: not yet
  env::Time Deadline() const { return executor_.Now() + 5 * election_timeout_; }

  RootCopy& root_;
  const ReshardOptions& options_;
  env::Executor& executor_;
  const env::Duration election_timeout_;
  const Replacement plan_;
  const std::function<void(const std::string&)> gave_up_;

  std::vector<Imported> imported_;        // by each new shard
  std::vector<uint64_t> requests_after_;  // for each old shard
  std::optional<HistoryReader> history_reader_;

  int64_t sealed_ = 0;  // not 0 in the last round
  int rounds_ = 0;
  env::Time round_began_;
  size_t round_bytes_ = 0;
  WriteThrottle throttle_;
  // Answers may come after this object is gone.
  const std::shared_ptr<env::LogLimit> slow_failures_ = std::make_shared<env::LogLimit>();

  env::Time progressed_;
  uint64_t reader_work_ = 0;
  int retries_ = 0;  // since then
  Status trouble_;

  bool given_up_ = false;
  background::Runner runner_;
  background::Job copy_, abandon_;
};

}  // namespace cairn::sharding::reshard
