// Keeper: the leader's part of leases. It decides when each lease ends. Only the leader keeps time;
// other members know no times. The keeper's decisions become log entries. They say which leases
// have expired and, now and then, how much time a lease has left.
//
// What clients may rely on. Time counts from the moment when the client *sent* the grant or
// keep-alive that was answered.
//
// - A lease does not end before its TTL has passed, even if the client's clock runs up to 0.1%
//   slower than the leader's (kClockMargin). A disciplined clock stays within 0.05%. The leader's
//   clock is env's, CLOCK_MONOTONIC: it never jumps and stops while the machine is suspended. So
//   the leases of a suspended leader end late, never early. (A clock that counts suspension would
//   end them all at wake-up, before their owners could send a keep-alive.)
// - It ends soon afterwards: within a tick and the time of a commit. This requires that the leader
//   stays and applies committed entries without delay (KeeperOptions::held_up).
// - A change of leader does not shorten it. The new leader starts with the time left at the last
//   checkpoint. If there was none since the last keep-alive, it starts with the whole TTL. It adds
//   `allowance`. If a checkpoint has recorded less than the TTL, a keep-alive is answered only
//   after the log has the whole TTL again.
// - A change of leader does not restart it either. It lengthens a lease by at most the time since
//   the last checkpoint, plus the allowance. Checkpoints are at most half the TTL and at most 5
//   minutes apart. Before the end, that gap may be longer by the clock margin and a tick. (Leases
//   of less than 10 s do restart. A lease that is kept alive in time never gets a checkpoint.)
//
// These promises hold even if a leader does not know that it has been replaced. A keep-alive is
// answered only after a majority has confirmed the leader, later than the request arrived. So any
// later leader started its own count, with the whole TTL, after that. And an entry that this keeper
// proposes counts only in its own term: an old leader cannot end a lease of the new one.
//
// A lease can be kept alive until its end has been proposed, even if its time has run out. From
// then on keep-alives wait for the entry, because they must not confirm a lease that is about to
// end.
//
// While this member is behind with applying entries, it cannot answer keep-alives: the log may have
// ended the lease. But the lease's time restarts as soon as this member is confirmed as leader
// (OnDelayedQuery), not when it can answer. Otherwise the leases of a busy cluster would end
// although their owners kept them alive.
//
// The work is done in slices, one per turn of the loop. The keeper proposes no more at a time than
// members can apply within some milliseconds. So a million leases that end together do not block
// the clients' writes. When the store's files fall behind, leases with keys end at a rate of one or
// two entries per tick.
//
// Use on the executor's thread only.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/timer.h"
#include "src/store/lease/entries.h"
#include "src/store/lease/lessor.h"
#include "src/store/lease/query.h"

namespace cairn::lease {

struct KeeperOptions {
  // Extra time that a new leader gives to every lease: an election timeout, as in etcd.
  env::Duration allowance = env::seconds(1);
  env::Duration tick = env::milliseconds(50);  // how often to look for expired leases
  // After a tick that is this late, no lease ends until the next tick. The process was stopped or
  // the loop was busy, so keep-alives that arrived in time must be handled first. The same applies
  // while a committed entry waits this long to be applied, because keep-alives wait with it.
  // Clients may have to send those again, so no lease ends until `allowance` after that.
  env::Duration held_up = env::milliseconds(500);
  // If other loops read the clients' sockets: up to when they all have. No lease ends whose time ran
  // out after that. Empty, or Time::Never: this loop reads them. A question wakes those loops, so it
  // comes only when a lease has run out.
  std::function<env::Time()> read_until = nullptr;
  // A lease gets a checkpoint after half of its TTL, within these bounds. The time counts from the
  // last keep-alive or checkpoint.
  env::Duration min_checkpoint_period = env::seconds(5);
  env::Duration max_checkpoint_period = env::seconds(300);
  // The size of an entry: each lease counts 1, and each of its keys adds key_weight. A lease is
  // never split. While max_in_flight_weight is in progress nothing more is proposed, because
  // clients' writes would have to wait for it.
  size_t max_entry_weight = 2048;
  size_t key_weight = 1;
  size_t max_in_flight_weight = 32 << 10;
  // An entry that fails, or has no result after this time, is proposed again after `retry`.
  env::Duration proposal_timeout = env::seconds(10);
  env::Duration retry = env::milliseconds(500);
};

// Access to the log.
class KeeperLog {
 public:
  // How far the log is committed, and how far it is applied here. `pressed`: the disk is about to
  // fall behind, so little should be applied.
  struct Progress {
    uint64_t committed = 0;
    uint64_t applied = 0;
    bool pressed = false;
  };
  virtual Progress progress() const = 0;
  // Ok: the entry was applied and took effect. Never runs inside Propose.
  using Done = absl::AnyInvocable<void(const Status&)>;
  virtual void Propose(EntryKind kind, const std::string& body, env::Time deadline, Done done) = 0;

 protected:
  ~KeeperLog() = default;
};

struct KeeperStats {
  uint64_t renewed = 0;  // keep-alives answered
  uint64_t expired = 0;  // leases that ended by this member's decision
  uint64_t checkpointed = 0;
};

class Keeper final : private LessorObserver {
 public:
  using Answer = absl::AnyInvocable<void(Result<std::string>)>;

  // `lessor` and `log` must outlive the keeper, which becomes the lessor's observer.
  Keeper(env::Executor& executor, Lessor& lessor, KeeperLog& log, const KeeperOptions& options);
  Keeper(const Keeper&) = delete;
  Keeper& operator=(const Keeper&) = delete;
  ~Keeper();

  // For Replica::QueryHandler. A call means that this member is the confirmed leader of `term` and
  // has applied its no-op. So the first question of a term starts the keeper. Error:
  // InvalidArgument.
  void Handle(Term term, std::string_view query, Answer answer);
  // For Replica::DelayedQueryObserver. Handle will get this question once the entries committed
  // before it are applied.
  void OnDelayedQuery(Term term, std::string_view query);
  // This member leads `term`, or leads no longer if there is none. The keeper forgets everything
  // about other terms, including callers that wait for an answer.
  void OnRole(std::optional<Term> term);

  bool keeps_time() const { return term_.has_value(); }
  // When the lease ends unless it is kept alive. nullopt: this member does not know.
  std::optional<env::Time> EndOf(int64_t id) const;
  const KeeperStats& stats() const { return stats_; }

 private:
  struct Timer {
    env::Time ends;
    env::Time queued;        // time of its valid place in the shard's queue; Never: not queued
    bool lowered = false;    // the log has, or may get, less than the whole TTL
    bool restoring = false;  // an entry that restores the whole TTL is in progress
    bool ending = false;     // its end has been proposed in this term
  };
  struct Due {
    env::Time at;
    int64_t id = 0;
    // Earliest on top, then by id. The order must not depend on the hash table in which a shard
    // keeps its leases: that order differs between processes, and proposals must not.
    friend bool operator<(const Due& a, const Due& b) {
      return a.at != b.at ? a.at > b.at : a.id > b.id;
    }
  };
  // The timers of one Lessor shard. The queue is a heap. A place in it is valid only if it matches
  // its timer's `queued`. A keep-alive only moves `ends`; the place then comes up early and is
  // queued again.
  struct Shard {
    absl::flat_hash_map<int64_t, Timer> timers;
    std::vector<Due> queue;
    size_t passed = 0;  // places that no longer belong to a timer
    bool ready = false;
  };
  struct Batch {
    std::vector<int64_t> ending;
    size_t ending_weight = 0;
    std::vector<Checkpoint::Item> checkpoint;  // each has weight 1
    size_t weight() const { return ending_weight + checkpoint.size(); }
    size_t checked = 0;
  };

  void OnGranted(int64_t id, int64_t ttl) override;
  void OnRemoved(int64_t id) override;

  void Begin(Term term);
  void End();
  void ScheduleTick();
  void OnTick();
  bool HeldUp();
  // Does a slice of the pending work.
  void Work();
  void PostWork();
  bool MayGoOn() const;
  void ArmShard(size_t number);
  void Gather(Batch* batch);
  void AddEnding(int64_t id, Batch* batch);
  void CheckTimer(Shard& shard, Timer& timer, int64_t id, Batch* batch);
  void Propose(Batch batch);
  void ProposeRestores();
  void OnEnded(Term term, const std::vector<int64_t>& ids, const Status& status);
  // An entry of this weight is finished. If this member still leads `term`, it may continue.
  void OnSettled(Term term, size_t weight);
  void OnRestored(Term term, LogIndex decided_at, const std::vector<int64_t>& ids,
                  const Status& status);

  void KeepAlive(int64_t id, Answer answer);
  TimeToLive LookUp(int64_t id);

  Shard& ShardFor(int64_t id) { return shards_[Lessor::ShardOf(id)]; }
  // Returns the lease's timer and creates it if necessary. Null if there is no such lease.
  Timer* Find(int64_t id);
  Timer& Arm(int64_t id, const Lessor::Lease& lease);
  void Queue(Shard& shard, Timer& timer, int64_t id, env::Time at);
  void Compact(Shard& shard);
  // The time at which to look at a timer again: `at`, or its end.
  env::Time NextCheck(const Timer& timer, int64_t ttl, env::Time at) const;
  env::Time FirstCheck(const Timer& timer, int64_t ttl) const;
  env::Duration CheckpointPeriod(int64_t ttl) const;
  int64_t SecondsLeft(const Timer& timer, env::Time now) const;

  env::Executor& executor_;
  Lessor& lessor_;
  KeeperLog& log_;
  const KeeperOptions options_;

  std::optional<Term> term_;  // the term that this member leads; without it nothing below is valid
  env::Time began_;
  size_t armed_ = 0;  // shards whose leases all have timers
  std::array<Shard, Lessor::kShards> shards_;
  std::vector<size_t> ready_;    // shards with something due
  std::vector<int64_t> failed_;  // leases whose end must be proposed again
  env::Time failed_until_;
  std::vector<int64_t> restores_;  // to be proposed at the end of this turn
  size_t in_flight_ = 0;           // weight
  // Weight of the keys of all leases proposed to end since the last tick.
  size_t keys_since_tick_ = 0;
  // Keep-alives that wait for an entry of either kind.
  absl::flat_hash_map<int64_t, std::vector<Answer>> waiting_;
  env::Timer tick_timer_{executor_};
  env::Time last_tick_;
  std::optional<env::Time> read_until_;  // as asked in this tick
  bool held_up_ = false;                 // no leases may end now
  uint64_t to_apply_ = 0;  // the commit index at to_apply_since_; must be applied within held_up
  env::Time to_apply_since_;
  env::Time held_up_until_;
  bool work_posted_ = false;
  env::TurnTask restore_turn_;
  KeeperStats stats_;
  Lifetime lifetime_;
};

}  // namespace cairn::lease
