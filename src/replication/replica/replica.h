// Replica: one group's part in this process. It drives one RawNode with the log, the transport and
// the state machine. Safety depends on the order between them, which is written down in one place:
// ReplicaImpl::HandleReady in replica.cc.
//
// A request that changes something is a *command*: bytes for the state machine. Any replica accepts
// commands; one that does not lead forwards them to the leader. Each command has a tag: the
// incarnation of the process that took it, and a number. The process that took a command recognises
// it by the tag, and answers the client when it applies the entry itself.
//
// What a client may rely on:
//
//   - done(Ok reply): the command is committed, applied here, and durable on a majority.
//
//   - done(error) with outcome_unknown() false: it has not been applied and never will be.
//
//   - done(error) with outcome_unknown() true: it may still be applied.
//
//   - A command enters the log at most once. It is proposed, or forwarded to the leader of one
//     named term, which refuses it in any other. It is tried again only after an entry of a later
//     term has been applied here, which proves that it is not in the log and never will be.
//
// All calls and completions are on the executor's thread. Completions never run inside the call
// that takes them.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/frame_kind.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/wal/wal.h"

namespace cairn::replica {

struct Stats {
  uint64_t proposals_committed = 0;  // the commit index, as etcd reports it
  uint64_t proposals_applied = 0;
  uint64_t proposals_pending = 0;
  uint64_t proposals_failed = 0;
  uint64_t leader_changes = 0;  // seen by this member
  uint64_t heartbeat_send_failures = 0;
  uint64_t slow_applies = 0, slow_reads = 0, reads_failed = 0;
  uint64_t frames_not_understood = 0;
  env::Duration paced_time{0};  // writes or reads were held back for a quieter group
  // In a group with a witness: see raft::NodeStatus.
  std::optional<uint32_t> data_copies = {};
  env::Duration one_copy_time{0};
};

// What the replica leaves to the code that moves snapshots. Called on the executor's thread.
class SnapshotHooks {
 public:
  // The log does not hold what `peer` needs: call OfferSnapshot.
  virtual void OnWanted(NodeId peer) = 0;
  // `from` offers a snapshot that this replica needs, instead of any offered before.
  virtual void OnOffered(const raft::Snapshot& snapshot, NodeId from) = 0;
  // Only snapshots of other members have an entry that this replica lacks. It needs one that covers
  // at least `least`. nullopt: it is no longer needed, because the entry has arrived in another
  // way.
  virtual void OnStateNeeded(std::optional<LogIndex> least) = 0;
  virtual void OnFrame(NodeId from, FrameKind kind, const SharedBytes& payload) = 0;

 protected:
  ~SnapshotHooks() = default;
};

// A change of the configuration that is in the log and not applied here yet.
struct UnappliedConf {
  LogIndex index;
  raft::ConfState conf;
  SharedBytes command;  // as it was proposed; may be empty
  // No client asked for it: it leaves a joint configuration, or undoes a change.
  bool by_leader = false;
};

class Replica : public transport::Receiver {
 public:
  using ProposeDone = absl::AnyInvocable<void(Result<std::string>)>;
  using ReadDone = absl::AnyInvocable<void(const Status&)>;
  using TransferDone = absl::AnyInvocable<void(const Status&)>;
  using QueryDone = absl::AnyInvocable<void(Result<std::string>)>;
  // Answers a query as the leader of `term`; an error is an answer too. `answer` may be called
  // later. If this member can no longer answer, it is never called, and the asker asks again.
  using QueryHandler =
      absl::AnyInvocable<void(Term term, std::string_view query, QueryDone answer)>;
  // Says what a command means for the configuration, given the present state. An error says why the
  // change is not allowed. Called at the leader, right before the entry is appended. With no
  // changes the configuration stays as it is, and only the command reaches ApplyConf.
  using ConfHandler =
      absl::AnyInvocable<Result<std::vector<raft::ConfChange>>(std::string_view command)>;
  // The leader or role has changed, or the replica has stopped.
  using Observer = absl::AnyInvocable<void()>;

  // `wal`, `sender` and `machine` outlive the replica. Entries in the log above machine.applied()
  // are applied again as soon as they are known to be committed. DataLoss: log and state machine do
  // not match.
  static Result<std::unique_ptr<Replica>> Create(env::Env env, const Options& options,
                                                 wal::Wal& wal, transport::Sender& sender,
                                                 StateMachine& machine);

  // Takes a command. `done` runs once, by `deadline` at the latest. A reply is handed over
  // before the next command is applied, so `done` can read the state that the command has left.
  virtual void Propose(std::string_view command, env::Time deadline, ProposeDone done) = 0;
  // Whether commands with this many more bytes could be taken now. A caller can check this before
  // it reads a large request.
  virtual bool HasRoomFor(size_t /*bytes*/) const { return true; }
  // Whether too few voters have room on their disks (Options::disks_are_full). Callers should then
  // propose nothing that adds data. The replica itself refuses nothing. Cheap.
  virtual bool DisksAreFull() const { return false; }
  // Takes a command that changes the members. There is one change at a time, and each is in force
  // as soon as its entry is in a log (dissertation 4.1). Otherwise like Propose; the leader's
  // handler says which change it is. Definite errors besides the handler's:
  //   - Reason::kConfChangeRefused: another change is not committed yet, or this one was taken back
  //     because it could not be committed.
  //   - Reason::kLeaderChanged: the leader has not applied an entry of its term yet.
  virtual void ProposeConfChange(std::string_view command, env::Time deadline,
                                 ProposeDone done) = 0;
  // Call it before the first turn. Without a handler every change is refused.
  virtual void SetConfHandler(ConfHandler handler) = 0;
  // The leader takes back the uncommitted change, and the previous configuration is in force again.
  // `command` informs the state machine. FailedPrecondition: there is no such change, or this is
  // not the leader.
  virtual Status UndoConfChange(std::string_view command) = 0;
  // In order. All but the last are committed, or taken back by the last.
  virtual std::vector<UnappliedConf> UnappliedConfs() const = 0;
  // Runs when the configuration in force has changed, before anything is sent under it.
  virtual void SetConfObserver(Observer observer) = 0;

  // Ok: the state machine holds everything that any member acknowledged before this call.
  virtual void ReadIndex(env::Time deadline, ReadDone done) = 0;
  // Asks the leader, whichever member it is, for something that only a leader knows. Its handler
  // answers. When the handler runs, a majority has confirmed that member as leader of its term
  // since this call. It has also applied its term's no-op and everything committed before this
  // call.
  //
  // The query is repeated while no answer arrives, and asked of each new leader. So the handler may
  // see it several times, and must tolerate that. Errors: that of the handler; Reason::kTimedOut;
  // Reason::kTooManyRequests.
  virtual void AskLeader(std::string_view query, env::Time deadline, QueryDone done) = 0;
  // Call it before the first turn. Without a handler nothing is answered.
  virtual void SetQueryHandler(QueryHandler handler) = 0;
  // Called for each query that must wait for its handler because earlier committed entries are not
  // applied yet. It is called as soon as this member is confirmed as leader of the term since the
  // query arrived. It does not answer the query. It only lets the handler's owner treat the asker
  // as heard now, and not after the entries are applied.
  using DelayedQueryObserver = absl::AnyInvocable<void(Term, std::string_view query)>;
  virtual void SetDelayedQueryObserver(DelayedQueryObserver /*observer*/) {}
  // Starts an election now.
  virtual void Campaign() = 0;
  // Transfers leadership to `to`, a voter with data. kNobody: tries the voter with the longest matching log
  // first, and then the others in turn. Commands wait meanwhile, and the next leader takes them.
  //
  // Answered once it is decided, after a few election timeouts at most. Ok: that member (or, for
  // kNobody, any other) leads. FailedPrecondition: this member does not lead, or there is no such
  // voter. Unavailable: the transfer failed.
  virtual void TransferLeadership(NodeId to, TransferDone done) = 0;

  // Null, as initially: nobody moves snapshots, and members that need one wait.
  virtual void SetSnapshotHooks(SnapshotHooks* hooks) = 0;
  // From now on `to` can fetch this snapshot, which must hold nothing that is not applied here.
  virtual void OfferSnapshot(NodeId to, const raft::Snapshot& snapshot) = 0;
  // The snapshot offered to `to`, which may be this member, cannot be fetched.
  virtual void SnapshotFailed(NodeId to, LogIndex index) = 0;
  // The log above `index` is not cut, within limits: see Settings::max_log_behind_bytes. nullopt:
  // ends the hold. A call with the same index as the last one changes nothing.
  virtual void HoldLog(std::optional<LogIndex> index) = 0;

  // Ok while the replica works. Otherwise it serves nobody, because it has stopped or because of
  // Options::damage.
  virtual Status health() const = 0;
  // Not Ok once the replica has stopped (failed disk, damage). It then answers every request with
  // this error, and neither sends nor writes.
  virtual Status stopped() const { return health(); }
  // Stops the replica as if its disk had failed. For other parts of the member that find such a
  // fault.
  virtual void Stop(const Status& why) = 0;
  // The same without a failure: the member was removed, or continues with other files.
  virtual void End(const Status& why) { Stop(why); }

  virtual raft::NodeStatus status() const = 0;
  virtual NodeId leader() const = 0;
  virtual Term term() const = 0;
  virtual Stats stats() const = 0;
  virtual void SetObserver(Observer observer) = 0;
};

}  // namespace cairn::replica
