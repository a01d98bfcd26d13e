// Collector: the jobs beside a file system's leader. It opens the file system, deletes what nobody
// can reach any more, and gives segments back to the store `files`. It moves no bytes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "src/services/mount/cleaner/default_snapshots.h"
#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

class Collector {
 public:
  // Both outlive it.
  Collector(const CleanerParts& parts, background::Runner& runner)
      : parts_(parts), runner_(runner) {}

 private:
  using Job = background::Job;
  using Pass = env::Routine<Status>;

  // It runs while this member leads, and the file system is `open` or not.
  Job Make(const char* name, const char* unit, Pass (Collector::*pass)(Job&), bool open = true);

  Pass Open(Job& job);
  Pass AwaitFill(Job& job);
  Pass Upgrade(Job& job);
  Pass ReapOrphans(Job& job);
  Pass ReapRemains(Job& job);
  Pass FreeDead(Job& job);
  Pass RaiseFloor(Job& job);
  Pass Sweep(Job& job);
  Pass EndLapsed(Job& job);
  Pass FollowSchedule(Job& job);
  Pass RemoveSnapshotsOfClones(Job& job);
  env::Routine<bool> IsFilledOrRemoved(GroupId clone);
  Pass Prune(Job& job);

  const CleanerParts& parts_;
  background::Runner& runner_;
  std::optional<uint64_t> ended_sessions_;  // when it last looked at all orphans
  uint64_t next_floor_ = 0;                 // the last segment's number, a sweep's delay ago
  Term term_;                               // in which it has watched these:
  std::map<SessionId, env::Time> lapsed_since_;

  Job open_ = Make("open the file system", "segments", &Collector::Open, /*open=*/false);
  Job fill_{runner_, "wait for the command that fills it", "",
            [this](Job& job) { return AwaitFill(job); },
            [this] {
              return parts_.replica.leader() == parts_.self && parts_.machine.head().incomplete();
            }};
  Job upgrade_ = Make("upgrade the records", "batches", &Collector::Upgrade);
  Job orphans_ = Make("delete orphans", "inodes", &Collector::ReapOrphans);
  Job remains_ = Make("delete removed files", "batches", &Collector::ReapRemains);
  Job dead_ = Make("free dead segments", "segments", &Collector::FreeDead);
  Job floor_ = Make("look for unnamed segments", "", &Collector::RaiseFloor);
  Job sweep_ = Make("free unnamed segments", "segments", &Collector::Sweep);
  Job lapsed_ = Make("end lapsed sessions", "", &Collector::EndLapsed);
  Job schedule_ = Make("take scheduled snapshots", "", &Collector::FollowSchedule);
  Job clones_ = Make("remove the snapshots of clones", "", &Collector::RemoveSnapshotsOfClones);
  Job prune_ = Make("delete removed snapshots", "batches", &Collector::Prune);
  Job give_way_{runner_, "make default snapshots give way", "snapshots",
                [this](Job& job) { return MakeSnapshotsGiveWay(parts_, job); },
                [this] {
                  return parts_.machine.snapshots().OldestThatGivesWay() != 0 &&
                         parts_.replica.leader() != kNobody && parts_.IsOpen() &&
                         parts_.own.serves() && !parts_.IsFenced();
                }};
};

}  // namespace cairn::mount
