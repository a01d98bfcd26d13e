// RawNode: the Raft state machine of one node in one group. It has no clock, thread, file, socket
// or hidden randomness: the same configuration and the same calls give the same outputs. Not
// thread-safe. It throws no exceptions; a broken invariant fails a CHECK.
//
// The caller's loop (docs/using/library.md explains it, examples/raft is a working one):
//
//     Step(event) / Propose(data) ...          any number of inputs
//     while (HasReady()) {
//       Ready ready = TakeReady();               see also its conf, readmitted, promises_lost
//       send ready.messages                      immediately
//       write ready.persist to the log           in order; when durable: send persist->messages,
//                                                Step(Appended{persist->id, persist->term})
//       apply ready.committed in order           then Step(Applied{last index})
//       serve ready.reads                        each once applied >= its index
//       ask ready.dropped_reads again            later, under new ids
//       read ready.log_reads from the log        then Step(LogReadDone)
//       find ready.snapshot_requests a snapshot  then Step(SnapshotOffer), for each
//       fetch the snapshot of ready.fetch        then Install, or Step(SnapshotFailed)
//     }
//
// Safety depends on one rule: send a Persist's messages only when that Persist and all earlier ones
// are durable. Everything else may be late, and messages may be lost, duplicated or reordered.
//
// The leader writes to its own disk in parallel with its followers (dissertation 10.2.1). Its
// AppendEntries are in ready.messages, and its own durable index counts as one vote.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "src/base/check.h"
#include "src/base/status.h"
#include "src/raft/message.h"
#include "src/raft/types.h"

namespace cairn::raft {

struct Config {
  NodeId id;
  // In ticks. An election starts after a random period of silence, drawn uniformly from
  // [election_ticks, election_ticks + election_spread_ticks] at every reset.
  uint32_t election_ticks = 100;
  uint32_t election_spread_ticks = 50;
  uint32_t heartbeat_ticks = 10;
  bool pre_vote = true;  // dissertation 9.6
  // Dissertation 6.2: a leader that does not hear from a majority steps down.
  bool check_quorum = true;
  uint64_t seed = 0;  // for the election timeouts
  // Election priority: this node waits this much longer than others before it starts an election.
  uint32_t election_delay_ticks = 0;
  // Leader leases (dissertation 6.4.1) let a leader serve reads without a round of messages, while
  // a majority has promised not to vote. This is how long each answer to a heartbeat promises that,
  // on the lease clock (see Clock): one election timeout. 0: no leases. Requires check_quorum.
  // Nodes may use different values. A leader does not count a voter that promises less than the
  // leader itself does.
  uint64_t vote_promise = 0;
  // The maximum difference in speed between the clocks of any two nodes. Only the leader's own
  // setting matters.
  uint32_t lease_drift_percent = 10;

  // Flow control. In every limit in bytes, an entry counts its data plus 32 bytes.

  // Entry data in one AppendEntries, which always carries at least one entry.
  size_t max_append_bytes = 1 << 20;
  uint32_t max_inflight_messages = 256;  // unacknowledged AppendEntries to one peer
  size_t max_inflight_bytes = 32 << 20;
  size_t max_uncommitted_bytes = 64 << 20;  // a leader refuses proposals above it
  // Entries handed out to apply but not yet Applied. At least one is always handed out.
  size_t max_committed_bytes = 4 << 20;
  // Committed entries kept in memory for slow followers. Entries that wait to be applied are
  // evicted last and are read from the log again later. At least max_committed_bytes of those are
  // kept.
  size_t max_cache_bytes = 64 << 20;
  // How much a follower keeps of AppendEntries that arrived before their predecessors. 0: nothing.
  size_t max_early_bytes = 4 << 20;
  uint32_t max_pending_reads = 65536;  // reads that wait for a round or for the leader's answer
  bool check_invariants = base::expensive_checks;  // after every call, see invariants.h

  // This node is a witness (docs/operating/witness.md). It never leads and takes no entries. Its
  // whole log is one id, which it stores with Persist::reset and gets back as Restored::log.base.
  // It needs no configuration.
  bool witness = false;
  // As a leader, this node waits this long for a voter with data before a witness stands in for it.
  // 0: for ever.
  uint32_t witness_after_ticks = 30;
};

// The state from which a node starts.
struct Restored {
  HardState hard_state;
  // The configuration as of `applied`. The first configuration is in no log entry, so the caller
  // must know it. A joining node starts with the same one, or with none if `applied` is 0. It
  // learns the current one from the entries or the snapshot that it receives.
  ConfState conf;
  LogShape log;
  // The state machine has durably applied everything up to here. Requires log.base.index <=
  // applied.
  LogIndex applied;
  // The kConfChange entries in the log above `applied`, in order. They are needed because a
  // configuration takes effect as soon as its entry is in the log (dissertation 4.1).
  std::vector<Entry> conf_entries = {};
  // A random number if this node has lost its earlier promises
  // (docs/internals/snapshots.md#damage), otherwise 0. Such a node gives no vote and no
  // acknowledgement until a leader has readmitted it: Ready::readmitted.
  uint64_t plea = 0;
  // The time on the lease clock at the start (see Clock).
  uint64_t clock = 0;
};

// ---- Inputs ----
struct Tick {};
// The write `id` and all writes before it are durable. `term` is the Persist's.
struct Appended {
  WriteId id;
  Term term;
};
// The state machine has applied everything up to `index`.
struct Applied {
  LogIndex index;
};
// Asks for an index at which a read is linearizable. The answer arrives in Ready::reads. It arrives
// in Ready::dropped_reads if there is no leader, if leadership is lost, or if the leader does not
// answer within an election timeout.
struct ReadRequest {
  ReadId id;
};
// Start an election now, without waiting for the timeout.
struct Campaign {};

// Transfers leadership to `to`, which must be a voter with data. kNobody selects the voter with the
// most complete log. The transfer ends within an election timeout, by success or by giving up.
// Meanwhile proposals are refused. Ignored unless this node leads and no other transfer is in
// progress.
struct TransferLeadership {
  NodeId to;
};

// This node's disk no longer completes writes in time, or does so again. While it is stalled, a
// leader hands over and a follower does not campaign.
struct DiskStalled {
  bool stalled = true;
};

// The connection to `peer` broke, as it does when its process ends. If `peer` is the leader and
// stays silent for two more heartbeats, this node does not wait for the rest of its election
// timeout. Promised votes (leases) stay promised. Ignored without pre-vote, because only pre-vote
// keeps a false alarm from disturbing the group.
struct PeerLost {
  NodeId peer;
};

// What this node must not do because its disk is damaged (docs/internals/snapshots.md#damage).
// Replaces the previous restriction.
struct Restriction {
  // False: the node does not campaign, and a leader hands over, because it could not serve clients.
  bool may_lead = true;
  // The data of this entry is lost, though its term and index are known. The node acknowledges
  // neither this entry nor any later one. 0: no entry is lost.
  LogIndex lost_from = {};
};

// A snapshot for `to`. It answers a request in Ready::snapshot_requests, or is cheaper to send than
// the entries that `to` lacks. It must contain only what is committed here. Until `to` has it, the
// caller keeps the snapshot and all log entries after it.
struct SnapshotOffer {
  NodeId to;
  Snapshot snapshot;
};
// The transfer of the snapshot up to `index` has failed for good. `to` is its receiver; on a
// follower that is this node.
struct SnapshotFailed {
  NodeId to;
  LogIndex index;
};

// The time on the lease clock. It never goes backwards, and it keeps running while the process or
// the machine is suspended. The caller chooses the unit, which must be the same on all nodes.
// Required with leases, and on a node that used them before a restart (HardState::vote_promise).
//
// Step the clock before any input that arrived at that time, so that the core never works with an
// outdated time. Otherwise a leader would serve reads for too long, and a voter's promise would
// start, and so end, too early.
struct Clock {
  uint64_t now = 0;
};

// The result of a LogRead. `entries` starts at the requested first index. It may be shorter than
// requested but is never empty. A result that is no longer needed is ignored.
struct LogReadDone {
  uint64_t id = 0;
  std::vector<Entry> entries;
};

using Event = std::variant<Message, Tick, Appended, Applied, ReadRequest, Campaign, LogReadDone,
                           TransferLeadership, DiskStalled, Restriction, SnapshotOffer,
                           SnapshotFailed, Clock, PeerLost>;

// A change of the configuration. An empty `changes` leaves the joint configuration.
struct ConfProposal {
  std::vector<ConfChange> changes;
  Transition transition = Transition::kShortest;
  SharedBytes context;  // for the state machine
  // With empty `changes`: the configuration stays as it is, and the entry only carries `context`.
  // This orders a member's new address, for example, with the changes of the members.
  bool only_context = false;
};

// ---- Outputs ----
// One write to the log. If `entries` is not empty, first truncate the log right before entries[0].
struct Persist {
  WriteId id;
  Term term;
  std::optional<HardState> hard_state;
  // The log restarts after this entry, which a snapshot covers. `entries` follow it.
  std::optional<EntryId> reset;
  Entries entries;
  // The write must be durable before anything depends on it. False only if nothing but the commit
  // index changed.
  bool must_sync = true;
  // Send these when this write and all earlier ones are durable, because they promise what it
  // stores.
  std::vector<Message> messages;
};

// A read that may be served once the state machine has applied `index`.
struct ReadState {
  ReadId id;
  LogIndex index;
};

// A request for entries that are no longer in memory: for a follower that is far behind, or to
// apply after a restart. There is at most one request at a time for each peer and one for applying.
struct LogRead {
  uint64_t id = 0;
  LogIndex first;
  LogIndex last;         // inclusive
  size_t max_bytes = 0;  // stop after the entry that reaches this
};

// A snapshot to fetch from the leader that offers it. It replaces an earlier fetch that is still in
// progress, but data common to both may be kept.
struct SnapshotFetch {
  Snapshot snapshot;
  NodeId from;
};

struct SoftState {
  NodeId leader;  // kNobody when unknown
  Role role = Role::kFollower;
  friend bool operator==(const SoftState&, const SoftState&) = default;
};

struct Ready {
  std::vector<Message> messages;
  std::optional<Persist> persist;
  Entries committed;
  std::vector<ReadState> reads;
  std::vector<ReadId> dropped_reads;
  std::vector<LogRead> log_reads;
  std::vector<NodeId> snapshot_requests;  // peers that need a SnapshotOffer
  std::optional<SnapshotFetch> fetch;
  std::optional<SoftState> soft_state;  // set when it changed
  std::optional<ConfState> conf;        // the configuration in force, set when it changed
  // The rejoin request (Restored::plea) was answered. The caller must durably forget it.
  bool readmitted = false;
  // The leader has acknowledgements from this node for entries that its log does not hold. So the
  // disk has lost data that it had reported as durable. The node must stop and restart with a
  // rejoin request.
  bool promises_lost = false;
};

enum class ProgressState : uint8_t { kProbe, kReplicate, kSnapshot };

// What a leader knows about one member.
struct PeerStatus {
  NodeId id;
  LogIndex match;
  LogIndex next;
  ProgressState state = ProgressState::kProbe;
  bool recent_active = false;
  // The log no longer holds the entries that the member needs next, so it needs a snapshot.
  bool needs_snapshot = false;
  // The member lags by less than it can receive in an election timeout (dissertation 4.2.1). A
  // learner in this state may be promoted.
  bool caught_up = false;
  // No longer a member. It is only sent the entry that tells it so.
  bool leaving = false;
  // With leases: it promises less than this node does, so it does not count for this node's lease.
  bool without_lease = false;
  bool witness = false;
  // A voter with data that was silent or behind for too long, so a witness may stand in for it.
  bool left_out = false;
};

struct NodeStatus {
  NodeId id;
  Term term;
  NodeId vote;
  NodeId leader;
  Role role = Role::kFollower;
  LogIndex first_index, last_index, stable_index, commit_index, applying_index, applied_index;
  LogIndex everywhere;  // see Heartbeat; 0 when unknown
  size_t uncommitted_bytes = 0;
  size_t cache_bytes = 0;         // of entries in memory
  uint64_t ignored_messages = 0;  // malformed, or a reply from a node that is not a member
  std::vector<PeerStatus> peers;  // only on a leader; includes itself
  ConfState conf;                 // in force
  // The index of its entry, or of the snapshot or `applied` index with which it was loaded.
  LogIndex conf_index;
  bool conf_committed = true;  // committed, so truncation cannot remove it
  bool pleading = false;       // started with Restored::plea and not readmitted yet
  NodeId transfer_to;          // the target of a leadership transfer in progress
  bool lease_valid = false;    // on a leader: it serves reads without a round
  // The voters with data that this node knows to be up to date. A leader knows of all. A follower
  // only knows of its leader and itself.
  uint32_t data_copies = 0;
  uint64_t one_copy_ticks = 0;  // how long it has led with a witness and no second copy
  EntryId noted = {};           // on a witness: the last entry that it knows of
  LogShape log = {};
};

class RawNode {
 public:
  RawNode(const Config& config, const Restored& restored);
  ~RawNode();
  RawNode(RawNode&&) noexcept;
  RawNode& operator=(RawNode&&) noexcept;
  // An independent copy of this node in the same state, for tools that explore possible futures.
  RawNode Clone() const;

  void Step(Event event);
  // The most frequent events, without the cost of building an Event.
  void Step(Message&& message);
  void Step(const Appended& appended);
  void Step(const Applied& applied);

  // Appends one entry to the leader's log. It is sent with the next Ready, together with everything
  // else proposed before that. Returns the entry's position; the entry is committed there or not at
  // all. FailedPrecondition: this is not the leader. ResourceExhausted: too much is uncommitted. On
  // an error nothing was appended.
  Result<EntryId> Propose(SharedBytes data);

  // Changes the configuration. The new one takes effect immediately, and on the leader first
  // (dissertation 4.1). Only one change is possible at a time. FailedPrecondition gives the reason:
  //
  // - this node is not the leader, or a leadership transfer is in progress;
  // - the previous change is not committed yet, or the configuration is still joint;
  // - no entry of this term is committed yet;
  // - a learner to be promoted has not caught up.
  //
  // InvalidArgument, NotFound and AlreadyExists: the change is impossible.
  Result<EntryId> ProposeConfChange(const ConfProposal& proposal);
  // Undoes a change that is not finished. An uncommitted change goes back to the previous
  // configuration, a joint configuration to its old half. FailedPrecondition if there is nothing to
  // undo, or if the group is already leaving the joint configuration.
  Result<EntryId> UndoConfChange(SharedBytes context);

  bool HasReady() const;
  // Fills *ready. Its old contents are dropped and their memory is reused, so a caller that keeps
  // one Ready for all turns makes no allocations.
  void TakeReady(Ready* ready);
  Ready TakeReady() {
    Ready ready;
    TakeReady(&ready);
    return ready;
  }

  // Call this when a snapshot is complete and verified, next to the current state machine.
  //
  // - True: the log now starts after the snapshot, and a Persist with `reset` follows. The caller
  //   must replace its state machine with the snapshot before it applies anything more. Appended
  //   for that write says that both are durable.
  // - False: the snapshot is no longer needed. Discard it.
  //
  // This is for callers that keep running. A caller may instead restart with the snapshot, as the
  // replica does. It then passes a log that starts after the snapshot as Restored, or steps
  // SnapshotFailed if the snapshot is no longer needed. Such a caller needs neither this function
  // nor Persist::reset.
  bool Install(const Snapshot& snapshot);

  // Entries up to `upto` were removed from the log on disk. Requires upto <= durable applied index.
  void Compact(LogIndex upto);
  // Replaces Config::max_cache_bytes, for nodes that share their memory.
  void LimitCache(size_t bytes);
  size_t cache_bytes() const;
  // Replaces Config::max_uncommitted_bytes, for nodes that share a disk and connections.
  void LimitUncommitted(size_t bytes);

  NodeStatus status() const;
  // Parts of status() that are cheap enough for the hot path.
  Role role() const;
  Term term() const;
  NodeId leader() const;
  NodeId transfer_to() const;  // as in NodeStatus
  LogIndex commit_index() const;
  // The term of the entry at `index`, if it is in the log or is its base.
  std::optional<Term> TermAt(LogIndex index) const;

 private:
  friend class Invariants;   // reads everything, changes nothing
  friend class Fingerprint;  // the same
  struct Core;
  explicit RawNode(std::unique_ptr<Core> core);
  void Check();  // checks the invariants if the configuration asks for it
  std::unique_ptr<Core> core_;
};

}  // namespace cairn::raft
