// Duties: what a member does for a volume beside its sessions. While it leads, it keeps the writers'
// queue, undoes abandoned uploads, and compacts the history. Any member writes pins, and disarms its
// alarm when it has room again. No wall clock decides what is compacted.
//
// All of it follows from the state, so a new leader simply goes on.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/background/runner.h"
#include "src/env/timer.h"
#include "src/services/volumes/api/history_ages.h"
#include "src/services/volumes/api/parts.h"
#include "src/services/volumes/api/pending_commits.h"
#include "src/services/volumes/api/recent_writers.h"
#include "src/services/volumes/api/writer_queue.h"
#include "src/store/command/query_kind.h"

namespace cairn::volumes {

inline constexpr command::QueryKind kLockQuery{120};

enum class LockAsk : uint8_t {
  kAcquire = 0,
  kAwait = 1,
  kAlive = 2,
  kRelease = 3,
  kClosed = 4,
  kHandOver = 5,  // the last leader names the holder, or the session 0
  kIdle = 6,      // the session neither has nor wants the lock
  kLeft = 7,      // the same, and its stream has closed
};

// `first_tag` is that of the session's stream. `early` is as in Begin.
std::string EncodeLockQuery(LockAsk ask, Ticket ticket, uint64_t first_tag = 0, bool early = false);

struct LockGrant {
  LogIndex after;       // the asker must have applied this entry before it chooses a snapshot
  std::string pending;  // from PendingCommits::Describe; empty: all earlier commits are applied
};
// Nothing if the asker must wait.
std::optional<LockGrant> GrantOf(std::string_view answer);

class Duties {
 public:
  // `parts` must outlive this object.
  explicit Duties(const VolumeParts& parts);

  void OnQuery(Term term, std::string_view query, replica::Replica::QueryDone answer);
  void OnAppended(Ticket by, const Write& write);
  void OnApplied(const std::optional<Machine::Progress>& progress);
  void OnReplicaChanged();
  void TellLeader(LockAsk ask, Ticket ticket);
  // A session reads this snapshot.
  void Protect(const Snapshot& snapshot);

 private:
  bool leads() const { return parts_.replica.leader() == parts_.self; }
  void EnterTerm(Term term);
  void AwaitLastHolder();
  void Acquire(Ticket ticket, bool again, bool early, replica::Replica::QueryDone answer);
  void OnPlace(Ticket ticket, bool early, WriterQueue::Place place,
               replica::Replica::QueryDone answer);
  void PassLockOn();
  void SetGate();
  void DropIdleWriters();
  void ListWriters();
  void OnListed(const Status& status);
  void Abandon(std::string_view why);
  // Does what is due, and keeps the timer running while something waits.
  void Review();
  void Tick();
  env::Routine<Status> Undo(background::Job& job);
  env::Routine<Status> WritePin();
  env::Duration PollInterval() const;
  void Poll();
  void NoteAges();
  env::Routine<Status> SaveAges();
  // The time for a trim that drops the pins which nobody has renewed, and no others.
  uint64_t EndOfOldPins();
  env::Routine<Status> Trim();
  env::Routine<Status> Disarm();

  struct Grant {
    Ticket ticket;
    bool early;
    replica::Replica::QueryDone answer;
  };
  struct SeenPin {
    uint64_t end = 0;
    env::Time since;
  };

  const VolumeParts& parts_;
  WriterQueue queue_;
  RecentWriters writers_;
  PendingCommits pending_;
  env::TurnTask pass_lock_on_{parts_.executor, [this] { PassLockOn(); }};
  std::vector<Grant> grants_;  // that wait until their sessions are listed
  env::Time next_drop_, next_listing_;
  Term term_;                         // of the queue
  std::optional<env::Time> elected_;  // until the first query of the term
  env::Time upload_heard_;            // from its writer
  uint64_t abandoned_ = 0;            // the id of an upload
  std::optional<int64_t> pinning_;    // the revision, until its pin is written
  HistoryAges ages_;
  std::string loaded_ages_;
  std::map<int64_t, SeenPin> seen_pins_;
  std::map<int64_t, env::Time> own_pins_;  // when this member proposed them
  env::Time next_trim_, next_save_;
  env::Timer tick_timer_{parts_.executor};
  background::Runner runner_;
  background::Job save_ages_, trim_, disarm_, undo_, pin_;
  Lifetime lifetime_;
};

}  // namespace cairn::volumes
