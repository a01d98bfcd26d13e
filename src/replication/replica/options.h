// What a replica is created with.
//
// Programs use designated initializers (docs/using/library.md#the-replica). So Options has no base
// class, and the order of the fields stays.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "src/base/status.h"
#include "src/env/time.h"
#include "src/raft/raw_node.h"

namespace cairn::replica {

class Neighbours;

// The options that a program or its operator chooses, with their defaults.
struct Tuning {
  env::Duration heartbeat_interval = env::milliseconds(100);
  env::Duration election_timeout = env::milliseconds(1000);
  uint32_t ticks_per_heartbeat = 10;
  bool pre_vote = true;
  bool check_quorum = true;
  // Election priority: this member waits this much longer than others before it starts an election.
  env::Duration election_delay{0};
  // Linearizable reads without a round of messages, while a majority has promised not to vote
  // (dissertation 6.4.1). Needs check_quorum. No member's clock may run faster or slower than the
  // leader's by more than the drift. A member with leases off, or with a shorter election timeout
  // than the leader, does not count for the leader's lease.
  bool leader_leases = false;
  uint32_t lease_drift_percent = 10;
  // The disk counts as stalled while a write of the log takes longer than this. A leader then
  // transfers leadership, and a follower does not campaign.
  env::Duration disk_stall_after = env::milliseconds(500);
  // A leader waits this long for a voter with data before a witness stands in for it. nullopt: for
  // ever, so nothing is committed with a single copy.
  std::optional<env::Duration> witness_after = env::milliseconds(300);
  // Limits for unanswered commands. Beyond either limit new ones are refused
  // (Reason::kTooManyRequests).
  size_t max_pending_commands = 200'000;
  size_t max_pending_bytes = 256 << 20;
  // Asks the state machine to flush when it has not yet made more than this much of the log
  // durable.
  uint64_t max_log_ahead_bytes = 256ull << 20;
  // The same after this many entries, if set. Each command of a batch counts as one.
  std::optional<uint64_t> flush_entries = {};
  // The newest part of the log is kept for members that are behind or away. It is as large as a
  // snapshot, but within these two limits. A member that lacks more gets a snapshot, which is
  // cheaper then. While a member fetches one, the log is kept from there on (HoldLog). That ends
  // when it has grown by more than max_log_behind_bytes and twice as much as a snapshot.
  uint64_t least_log_behind_bytes = 256ull << 20;
  uint64_t max_log_behind_bytes = 1ull << 30;
  // Keeps at most this many entries below the state machine's durable point, if set.
  std::optional<uint64_t> max_entries_behind = {};
  // Cuts of fewer entries are not worth their bookkeeping.
  uint64_t least_cut_entries = 1000;
  // Only the flow-control limits count. Id, ticks, flags and seed follow from the rest.
  raft::Config raft = {};
  // While a much quieter neighbour is in use, the replica appends at most this many commands a
  // second, and answers as many reads. 0: no limit.
  uint64_t busy_rate = 0;
};

struct Options {
  // Only gives the fields of the same names their first values, as in Options{settings, self}.
  Tuning initial = {};

  NodeId self = {};
  GroupId group = kFirstGroup;
  // The configuration as of the last applied entry; at first the group's first configuration.
  raft::ConfState conf = {};
  // If set, the replica shares its limits and its time with the others of this process. It outlives
  // the replica.
  Neighbours* neighbours = nullptr;
  // The error that another member gets when this leader refuses its membership change. Reason is
  // not sent between members, so this function turns it into the client's code and message.
  std::function<Status(const Status& why)> refusal = [](const Status& why) { return why; };

  // A snapshot up to this entry has replaced the state machine's files. If the log does not hold
  // the entry, the log begins again after it. `installed_known` runs once the log has durably
  // recorded the snapshot, and later starts need not set this again.
  std::optional<raft::EntryId> installed = {};
  std::function<void()> installed_known = {};

  // Not Ok: the state machine is damaged and is being replaced
  // (docs/internals/snapshots.md#damage). The replica votes and acknowledges, but does not
  // campaign, apply or answer, and health() says why. The machine must remain `overloaded`.
  Status damage = {};
  // Not 0: this replica has lost the promises that it made before the restart. It asks to rejoin
  // with this random number until a leader has readmitted it (raft/rejoin.cc). Then `readmitted`
  // runs, and later starts need not ask to rejoin again.
  uint64_t plea = 0;
  std::function<void()> readmitted = {};
  // The disk has silently lost data that this replica had acknowledged, so the next start must
  // ask to rejoin. The replica stops for `why` when this returns. The callback may have stopped it
  // for another reason before, for instance because the rejoin request cannot be written.
  std::function<void(const Status& why)> promises_lost = {};

  // Tuning describes these.
  env::Duration heartbeat_interval = initial.heartbeat_interval;
  env::Duration election_timeout = initial.election_timeout;
  uint32_t ticks_per_heartbeat = initial.ticks_per_heartbeat;
  bool pre_vote = initial.pre_vote;
  bool check_quorum = initial.check_quorum;
  env::Duration election_delay = initial.election_delay;
  bool leader_leases = initial.leader_leases;
  uint32_t lease_drift_percent = initial.lease_drift_percent;
  env::Duration disk_stall_after = initial.disk_stall_after;
  std::optional<env::Duration> witness_after = initial.witness_after;
  size_t max_pending_commands = initial.max_pending_commands;
  size_t max_pending_bytes = initial.max_pending_bytes;
  uint64_t max_log_ahead_bytes = initial.max_log_ahead_bytes;
  std::optional<uint64_t> flush_entries = initial.flush_entries;
  uint64_t least_log_behind_bytes = initial.least_log_behind_bytes;
  uint64_t max_log_behind_bytes = initial.max_log_behind_bytes;
  std::optional<uint64_t> max_entries_behind = initial.max_entries_behind;
  uint64_t least_cut_entries = initial.least_cut_entries;
  raft::Config raft = initial.raft;
  uint64_t busy_rate = initial.busy_rate;

  // What messages tell the operator to do. That depends on the program around the replica.
  struct Advice {
    // The log and the state machine do not match. Empty: the caller of Create adds its own.
    std::string mismatch =
        "restore the member's data directory as a whole, or remove the member and add it again";
    // The only member has lost an entry that it needs.
    std::string alone = "restore its data directory from a copy";
  };
  Advice advice = {};
  // Answers Replica::DisksAreFull. Empty: they never are.
  std::function<bool()> disks_are_full = {};

  operator Tuning() const {  // NOLINT(google-explicit-constructor)
    // clang-format off
    return {heartbeat_interval, election_timeout, ticks_per_heartbeat, pre_vote, check_quorum,
            election_delay, leader_leases, lease_drift_percent, disk_stall_after, witness_after,
            max_pending_commands, max_pending_bytes, max_log_ahead_bytes, flush_entries,
            least_log_behind_bytes, max_log_behind_bytes, max_entries_behind, least_cut_entries,
            raft, busy_rate};
    // clang-format on
  }
};

// Options of which only the tuning is set. Several replicas can begin with the same settings.
using Settings = Options;

// The core's configuration that follows from these options.
raft::Config CoreConfig(const Options& options, uint64_t seed);

}  // namespace cairn::replica
