// HistoryReader: reads the history of some shards from any member, merged in the order of its revisions.
//
// It reads ahead by one piece for each shard. A revision is never divided, so a large one is all in
// memory.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding::reshard {

class HistoryReader {
 public:
  struct Options {
    int64_t base;   // as in Import
    int64_t after;  // the reader has all versions up to here
    size_t piece_bytes;
    env::Duration timeout;  // of each call
    env::Duration silence;  // as ReshardOptions::reader_silence
    bool changes = false;   // as in AskVersions
  };
  struct Piece {
    std::string versions;  // as in Import
    int64_t through = 0;
  };
  using Done = absl::AnyInvocable<void(Result<Piece>)>;

  // Both outlive it.
  HistoryReader(env::Executor& executor, Calls& calls, const Options& options)
      : executor_(executor), calls_(calls), options_(options), through_(options.after) {
    keep_.Every(options_.silence / 4, [this] { KeepHistory(); });
  }

  // Sets how far it reads. `shards` have their items in a Now that is not below `goal`. They must
  // always own the same keys, but may be others than before. `near` is as in AskVersions.
  void Aim(int64_t goal, std::span<const Position> shards, bool near);
  bool reached() const { return through_ >= goal_; }
  // Call it unless reached(). `done` may run inside the call, and may destroy the reader. After an
  // error it can be called again, except after Reason::kCompacted.
  void Next(Done done);

  int64_t base() const { return options_.base; }
  int64_t through() const { return through_; }
  // Rises with each answer, also with one that has no versions.
  uint64_t work() const { return work_; }

 private:
  struct Source {
    uint64_t reader = 0;
    int64_t item = 0;
    mvcc::Revision next;
    std::string versions;
    size_t taken = 0;   // of those bytes
    int64_t first = 0;  // the revision of the first version that is left, or else next.main
    bool asked = false;
  };

  void KeepHistory();
  void AskAll();
  void OnAnswer(GroupId group, uint64_t reader, const Result<AskVersions::Answer>& answer);
  void Deliver();
  Result<Piece> Merge();
  // Moves the versions up to `revision`. False: they are malformed.
  static bool Take(Source& source, int64_t revision, std::string* to);

  env::Executor& executor_;
  Calls& calls_;
  const Options options_;
  std::map<GroupId, Source> sources_;
  int64_t through_, goal_ = 0;
  bool near_ = false;
  uint64_t work_ = 0;
  Status error_;  // until `done_` has got it
  Done done_;
  env::Timer keep_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::sharding::reshard
