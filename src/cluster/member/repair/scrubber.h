// Scrubber: slowly reads everything that this member has on its disk, again and again, and verifies
// the checksums. It also compares data that the store holds twice. So damage is found and repaired
// from the other members before a second fault adds to it (docs/internals/snapshots.md#damage).
//
// Each loop has one for its stores, and the main loop's gives them their turns. Workers read the disk in bounded pieces, with a pause after each, to
// stay within the configured rate.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/replication/wal/wal.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"

namespace cairn::member {

struct ScrubOptions {
  // Average rate of reading; 0: nothing is read.
  uint64_t bytes_per_second = 4 << 20;
  uint64_t piece_bytes = 256 << 10;
  // From the end of one round to the beginning of the next.
  env::Duration pause = std::chrono::minutes(60);
};

// The scrubbers of all loops add to these counters. ScrubStats is a copy of them.
struct ScrubCounters {
  std::atomic<uint64_t> rounds = 0, bytes = 0, damages = 0;
  std::atomic<bool> skipped = false;  // this round could not check something
};

class Scrubber {
 public:
  // The log or a store has damage beyond the data of entries. (The log itself keeps track of
  // damaged entry data.) The rest of it is skipped in this round.
  using OnDamage = std::function<void(const Status&)>;

  // Both references outlive it.
  Scrubber(env::Executor& executor, ScrubOptions options, ScrubCounters& counters)
      : executor_(executor), options_(options), counters_(counters) {}
  // On the loop of `log`. A round reads the log, and then the stores of `all`, one after the other.
  void Lead(wal::Wal& log, OnDamage on_log_damage, std::vector<Scrubber*> all);

  // `files` are the store's.
  void Add(GroupId group, mvcc::Store& store, mvcc::SortedFiles& files, OnDamage on_damage);
  // Waits for the piece of that store that is being read, if any.
  void Remove(GroupId group);
  // Checks a store outside the rounds and without pauses, because there is a sign of damage.
  void CheckStoreNow(GroupId group);

 private:
  struct Checked {
    Checked(mvcc::Store& its_store, mvcc::SortedFiles& its_files, OnDamage tell,
            std::unique_ptr<env::Worker> reader)
        : store(its_store),
          files(its_files),
          on_damage(std::move(tell)),
          worker(std::move(reader)) {}

    mvcc::Store& store;
    mvcc::SortedFiles& files;
    OnDamage on_damage;
    std::unique_ptr<env::Worker> worker;
    Lifetime lifetime;  // ends before the worker waits for its job
    std::optional<env::Routine<Status>> round;
    bool checks_now = false;
  };

  // Counts the bytes, and returns the pause that fits them.
  env::Duration PauseFor(uint64_t bytes_read);
  env::Routine<> Rounds(wal::Wal& log, OnDamage on_log_damage, std::vector<Scrubber*> all);
  env::Routine<Status> CheckLog(wal::Wal& log);
  void CheckNextStore();
  env::Routine<Status> CheckStore(Checked& checked);
  void Note(const OnDamage& tell, const Status& found);

  env::Executor& executor_;
  const ScrubOptions options_;
  ScrubCounters& counters_;
  std::map<GroupId, std::unique_ptr<Checked>> stores_;
  GroupId current_;        // whose store the round has reached; 0: none yet
  env::Task stores_done_;  // while it is this loop's turn
  env::Timer next_store_{executor_};
  std::optional<env::Routine<>> rounds_;
};

}  // namespace cairn::member
