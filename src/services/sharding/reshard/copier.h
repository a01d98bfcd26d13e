// Copier: takes one replacement to its end, beside the root's leader.
//
// It works in rounds. Each brings the new shards up to one *now*. When a round was short, it seals
// the old shards, brings the rest, and switches. If the rounds do not shrink, it slows the old
// shards down.
//
// It keeps nothing that a successor needs: the root has the step, and each new shard knows how far it
// is. A deposed copier only imports what its successor would.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/chunks.h"
#include "src/services/sharding/reshard/options.h"
#include "src/services/sharding/reshard/tap.h"
#include "src/services/sharding/state/import.h"

namespace cairn::sharding::reshard {

class Copier {
 public:
  // Destroy it when the root's record is gone, or this member no longer leads. `gave_up` runs at most
  // once, and must not destroy it. The references outlive it.
  Copier(RootCopy& root, Calls& calls, const ReshardOptions& options, const Replacement& plan,
         std::function<void(const std::string& why)> gave_up);

  GroupId id() const { return plan_.id(); }
  // As AskToStop.
  void Stop(GroupId shard, const std::string& why);

 private:
  struct NewShard {
    Imported imported;
    std::deque<Chunk> chunks;  // of the present piece
  };

  // The steps of a round, in their order.
  void Probe();
  void BeginRound();
  void OnNow(const Result<Now>& now);
  void Aim(int64_t goal, int64_t base, const std::vector<Position>& shards);
  void NextPiece();
  void OnPiece(Result<Tap::Piece> piece);
  void Import(size_t to);
  void CopyRequests(size_t from);
  void OnRequests(size_t from, const Result<AskRequests::Answer>& answer);
  void EndRound();
  void Advance(Replacement::Step step);

  // Repeats the command until the new shard has applied it.
  void Propose(size_t to, std::string command, std::function<void(std::string_view reply)> then);
  void Retry(const Status& why, env::Task step);
  void Tick();
  void GiveUp(const std::string& why);
  int64_t SealedAt() const;  // 0: not yet
  env::Time Deadline() const { return executor_.Now() + 5 * election_timeout_; }
  // Wraps a callback, which does nothing once the copier has given up or is gone.
  template <class Callback>
  auto Step(Callback callback) const {
    return working_->Guard(std::move(callback));
  }

  RootCopy& root_;
  Calls& calls_;
  const ReshardOptions& options_;
  env::Executor& executor_;
  const env::Duration election_timeout_;
  const Replacement plan_;
  const std::function<void(const std::string&)> gave_up_;

  std::vector<NewShard> new_;
  std::vector<uint64_t> requests_after_;  // for each old shard
  std::optional<Tap> tap_;
  Tap::Piece piece_;
  size_t awaited_ = 0;  // new shards that still work on the present step

  int64_t sealed_ = 0;  // not 0 in the last round
  int rounds_ = 0;
  env::Time round_began_;
  size_t round_bytes_ = 0, last_round_bytes_ = SIZE_MAX;
  uint64_t rest_ms_ = 0;  // of each tick, for the old gates

  env::Time progressed_;
  uint64_t tap_work_ = 0;
  int retries_ = 0;  // since then
  Status trouble_;
  std::optional<Lifetime> working_{std::in_place};
  Lifetime lifetime_;
};

}  // namespace cairn::sharding::reshard
