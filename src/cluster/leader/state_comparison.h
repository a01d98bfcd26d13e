// StateComparison: the members regularly compare hashes of their states. This finds states that are
// wrong although all checksums are correct.
//
// Each member regularly asks the leader what to hash. The leader chooses a revision, every member
// hashes its store at that revision, and the leader compares the hashes
// (docs/reference/formats/wire.md#comparison).
//
// - If a member differs from a majority, it treats its store as damaged and fetches a new one.
// - If no majority agrees, nobody knows which state is right. The leader raises the alarm CORRUPT
//   for all members that have reported a hash, which stops all writes.
//
// A new leader starts a new round.
//
// Use on the executor's thread only. The store is hashed in slices, with pauses in between.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/cluster/background/runner.h"
#include "src/cluster/leader/comparison_question.h"
#include "src/cluster/leader/comparison_round.h"
#include "src/cluster/membership/cluster.h"
#include "src/env/timer.h"
#include "src/replication/replica/replica.h"
#include "src/store/mvcc/store.h"

namespace cairn::leader {

struct ComparisonOptions {
  // Minimum time from the end of a member's hash to the next round. 0: this member starts no
  // rounds.
  env::Duration interval = std::chrono::hours(1);
  // Time from a member's start to the first round that it starts as leader.
  env::Duration first_after = std::chrono::minutes(1);
  env::Duration ask_every = env::seconds(15);
  // After this time without news from the members that are still missing, the leader judges the
  // round as it is.
  env::Duration round_timeout = std::chrono::minutes(30);
  // A hash keeps compacted versions from being freed. So a round covers at most about this many
  // versions, and a larger state takes several rounds.
  uint64_t part_versions = 4'000'000;
};

struct ComparisonStats {
  uint64_t hashes = 0;       // computed by this member
  uint64_t differences = 0;  // how often this member's state differed from the majority's
};

class StateComparison {
 public:
  // `damaged` runs if this member's state differs from a majority's or cannot be read. All
  // arguments must outlive this object. After its destruction, the loop must not run completions of
  // the replica any more.
  StateComparison(env::Executor& executor, replica::Replica& replica, mvcc::Store& store,
                  std::string store_name, const membership::Cluster& cluster, NodeId self,
                  const ComparisonOptions& options, std::function<void(const Status&)> damaged);

  // For replica::Replica::QueryHandler. Handles the questions of this kind.
  void Answer(Term term, std::string_view question, replica::Replica::QueryDone answer);

  const ComparisonStats& stats() const { return stats_; }

 private:
  struct Hash {
    ComparedState state;
    uint64_t value = 0;
  };

  // For every member.
  env::Routine<Status> Ask(background::Job& job);
  void OnAnswer(const std::string& answer);
  void StartHash(const ComparedState& state);
  void HashSome();

  // For the leader.
  bool WantsRound(const ComparisonQuestion& asked) const;
  ComparisonAnswer Judge(const ComparisonQuestion& asked);
  void RaiseCorrupt();

  env::Executor& executor_;
  replica::Replica& replica_;
  mvcc::Store& store_;
  const membership::Cluster& cluster_;
  const NodeId self_;
  const ComparisonOptions options_;
  std::function<void(const Status&)> damaged_;

  std::unique_ptr<mvcc::HashScan> scan_;
  ComparedState scanned_;
  env::Time scan_began_;
  std::string next_part_;        // where it begins; empty: at the first key
  env::Duration hashed_for_{0};  // in the parts before it
  std::optional<Hash> hash_;     // computed, and not judged yet
  env::Timer scan_timer_{executor_};

  Term term_;  // the term in which the round started
  std::optional<ComparisonRound> round_;
  bool round_over_ = false;       // late members still get answers
  env::Time began_, last_heard_;  // when the round started, and when it last made progress
  env::Time next_round_;
  ComparisonStats stats_;

  background::Runner runner_;
  background::Job ask_;
};

}  // namespace cairn::leader
