// Scrubber: slowly reads everything that this member has on its disk, again and again, and verifies
// the checksums. It also compares data that the store holds twice. So damage is found and repaired
// from the other members before a second fault adds to it (docs/internals/snapshots.md#damage).
//
// On the executor's thread. Workers read the disk in bounded pieces, with a pause after each, to
// stay within the configured rate.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/cluster/member/background_work.h"
#include "src/cluster/member/group_scope.h"
#include "src/env/env.h"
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

struct ScrubStats {
  uint64_t rounds = 0;  // completed
  uint64_t bytes = 0;   // read, approximately
  uint64_t damages = 0;
};

class Scrubber {
 public:
  // The log or a store has damage beyond the data of entries. (The log itself keeps track of
  // damaged entry data.) The rest of it is skipped in this round.
  using OnDamage = std::function<void(const Status&)>;

  // `log` outlives the scrubber.
  Scrubber(env::Env env, ScrubOptions options, wal::Wal& log, OnDamage on_log_damage);

  // A round reads the log, and then one store after the other. `files` are the store's.
  void Add(GroupId group, mvcc::Store& store, mvcc::SortedFiles& files, OnDamage on_damage);
  // Waits for the piece of that store that is being read, if any.
  void Remove(GroupId group);
  // Checks a store outside the rounds and without pauses, because there is a sign of damage.
  void CheckStoreNow(GroupId group);

  const ScrubStats& stats() const { return stats_; }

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
    BackgroundWork work{*worker};
    bool checks_now = false;
  };
  using Parts = std::vector<mvcc::SortedFiles::Part>;

  // Runs `step` after a pause that fits the bytes read.
  void Then(uint64_t bytes_read, env::Task step, env::Duration least_pause = env::Duration(0));
  void CheckLog(wal::CheckPlace from);
  void CheckNextStore();
  void CheckParts(Checked& checked, Parts left);
  void CheckLatest(Checked& checked, std::string from);
  void GiveUp(const OnDamage& tell, const Status& why);
  void Report(const OnDamage& tell, const Status& damage);

  GroupScope executor_;  // ends all tasks with this object
  const ScrubOptions options_;
  wal::Wal& log_;
  const OnDamage on_log_damage_;
  std::map<GroupId, std::unique_ptr<Checked>> stores_;
  GroupId current_;       // whose store the round has reached; 0: none yet
  bool skipped_ = false;  // this round could not check something
  ScrubStats stats_;
  env::TimerId timer_;
};

}  // namespace cairn::member
