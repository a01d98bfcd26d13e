// The implementation of RawNode. Users of the library include raw_node.h instead.
//
// The state is defined here. The functions that change it are in one file per subject:
//
//   step.cc         input: validation, terms, dispatch
//   election.cc     timers, votes
//   roles.cc        every change of role
//   replication.cc  AppendEntries and Heartbeat, both sides; commit
//   conf.cc         configurations
//   transfer.cc     leadership transfer
//   snapshots.cc    snapshots that replace the log
//   rejoin.cc         nodes that have lost their promises
//   witness.cc      voters without data, both sides
//   reads.cc        ReadIndex
//   read_lease.cc   the leader's read lease
//   ready.cc        outputs
//
// Facts with rules of their own are in classes that know nothing of the rest: Log, Writes,
// ConfHistory, Applying, ElectionTimer, VotePromise, and those in roles.h.
#pragma once

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "src/raft/applying.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/conf_history.h"
#include "src/raft/election_timer.h"
#include "src/raft/invariants.h"
#include "src/raft/log.h"
#include "src/raft/raw_node.h"
#include "src/raft/read_lease.h"
#include "src/raft/roles.h"
#include "src/raft/writes.h"

namespace cairn::raft {

struct RawNode::Core {
  Core(const Config& config_in, const Restored& restored);

  // ---- step.cc ----
  void Step(Event& event);
  // Moves the entries out of the message.
  void OnMessage(Message& m);
  bool Admissible(const Message& m) const;
  void OnStaleTerm(const Message& m);
  void OnAppended(const Appended& e);
  void CountOwnDisk(Leader& l);
  void OnApplied(const Applied& e);
  void OnLogReadDone(LogReadDone e);
  void CheckRead(const Entries& entries) const;

  // ---- election.cc ----
  void OnTick();
  void OnLeaderTick(Leader& l);
  void OnCampaign();
  bool FitToLead() const { return !disk_stalled && restriction.may_lead; }
  bool Promotable() const;
  // The end of the log, as votes compare it.
  EntryId LastId() const { return config.witness ? noted : log.last(); }
  bool HeardFromLeader() const;
  void OnPeerLost(const PeerLost& e);
  void OnRequestPreVote(const Message& m, const RequestPreVote& r);
  void OnRequestPreVoteReply(const Message& m, const RequestPreVoteReply& r);
  void OnRequestVote(const Message& m, const RequestVote& r);
  void OnRequestVoteReply(const Message& m, const RequestVoteReply& r);
  void CountPreVotes();
  void CountVotes();

  // ---- roles.cc ----
  void BecomeFollower(Term new_term, NodeId leader_id);
  void BecomePreCandidate();
  void BecomeCandidate(bool by_transfer);
  void BecomeLeader();
  // An AppendEntries or Heartbeat of this term came from `id`, so `id` is its leader.
  Follower& FollowLeader(NodeId id);
  void DropReads();
  Role role_kind() const { return static_cast<Role>(role.index()); }
  NodeId leader() const;

  // ---- replication.cc ----
  Result<EntryId> Propose(SharedBytes data);
  void OnAppendEntries(const Message& m, AppendEntries& a);
  void OnAppendEntriesReply(const Message& m, const AppendEntriesReply& r);
  void OnHeartbeat(const Message& m, const Heartbeat& h);
  void OnHeartbeatWhileRejoining(const Heartbeat& h);
  void OnHeartbeatReply(const Message& m, const HeartbeatReply& r);
  void AppendOwn(Leader& l, EntryType type, SharedBytes data);
  void AcceptEntries(AppendEntries& a);
  void Accept(Follower& f, AppendEntries& a);
  bool MaybeKeepEarly(Follower& f, AppendEntries& a);
  void AcceptEarly(Follower& f);
  void RefuseOverdue(Follower& f);
  void Refuse(NodeId to, EntryId prev, uint64_t round);
  tracker::Progress* Heard(Leader& l, NodeId from, uint64_t round);
  // The member holds our log up to `match`. May end our leadership, so do not use `l` afterwards.
  void OnMatch(Leader& l, tracker::Progress& p, LogIndex match);
  static bool IsStaleRefusal(const tracker::Progress& p, const AppendEntriesReply& r);
  void OnRefused(tracker::Progress& p, const AppendEntriesReply& r);
  // May end our leadership, so do not use `l` afterwards.
  void MaybeAdvanceCommit(Leader& l);
  bool WantsAppend(const tracker::Progress& p) const;
  bool WantsSnapshot(const tracker::Progress& p) const;
  void SendAppends(Leader& l, tracker::Progress& p);
  void SendHeartbeat(tracker::Progress& p, uint64_t round);
  void RequestLogRead(tracker::Progress& p);
  bool OwesCommit(const tracker::Progress& p) const;
  bool LeaderHasMessages(const Leader& l) const;
  void MakeLeaderMessages(Leader& l);
  void EvictCache();
  void UpdateEverywhere(const Leader& l);
  void Compact(LogIndex upto);

  // ---- conf.cc ----
  const ConfState& conf() const { return confs.conf(); }  // in force
  void ConfAppended(const Entry& entry);
  // Everything up to `index` is committed.
  void CommitTo(LogIndex index);
  Status MayChangeConf(const Leader* l) const;
  Status CaughtUp(const Leader& l, std::span<const ConfChange> changes) const;
  Result<EntryId> ProposeConfChange(const ConfProposal& proposal);
  Result<EntryId> UndoConfChange(SharedBytes context);
  EntryId AppendConf(Leader& l, const conf_change::ConfEntry& entry);
  void FinishConfChange(Leader& l);

  // ---- transfer.cc ----
  const tracker::Progress* BestSuccessor(const Leader& l, uint64_t heard_since) const;
  void OnTransferLeadership(const TransferLeadership& t);
  void TellSuccessor(Leader& l);
  void OnTimeoutNow(const Message& m);
  void ExpireTransfer(Leader& l);
  void TransferIfUnfit(Leader& l);
  void OnDiskStalled(const DiskStalled& e);
  void OnRestriction(const Restriction& r);

  // ---- snapshots.cc ----
  void OnSnapshotOffer(const SnapshotOffer& offer);
  void SendSnapshotOffer(const tracker::Progress& p);
  void SendAgain(tracker::Progress& p);
  void SnapshotLost(tracker::Progress& p, LogIndex index);
  void OnInstallSnapshotReply(const Message& m, const InstallSnapshotReply& r);
  void OnSnapshotFailed(const SnapshotFailed& e);
  void OnInstallSnapshot(const Message& m, const InstallSnapshot& s);
  bool Install(const Snapshot& s);

  // ---- rejoin.cc ----
  void OnRejoinRequest(const Message& m, const RejoinRequest& said);
  void AnswerRejoinRequests(Leader& l);
  void OnReadmission(const Message& m, const Readmission& r);
  void MaybeReadmit();

  // ---- witness.cc ----
  void MeasurePaces(Leader& l);
  LogIndex IndexForWitnesses(const Leader& l) const;
  bool WantsNote(const Leader& l, const tracker::Progress& p) const;
  void SendNote(const Leader& l, tracker::Progress& p, LogIndex index);
  uint32_t DataCopies() const;
  bool FitsThisNode(const MessageBody& body) const;
  void OnNote(const Message& m, const AppendEntries& a);

  // ---- read_lease.cc ----
  bool leases() const { return config.vote_promise > 0; }
  void OnClock(const Clock& c);
  void CountPromise(Leader& l, tracker::Progress& p, const HeartbeatReply& r);
  void ExtendLease(Leader& l);
  bool LeaseHolds(const Leader& l) const;
  // We have promised a leader not to help replace it yet.
  bool VoteIsPromised() const { return vote_promise.Holds(clock); }

  // ---- reads.cc ----
  void OnReadRequest(const ReadRequest& r);
  void OnReadIndex(const Message& m, const ReadIndex& r);
  void OnReadIndexReply(const Message& m, const ReadIndexReply& r);
  void RegisterRead(Leader& l, ReadId id, NodeId from);
  void AnswerRead(const PendingRead& r);
  void ConfirmReads(Leader& l);
  void ExpireForwardedReads(Follower& f);

  // ---- ready.cc ----
  bool HasReady() const;
  void TakeReady(Ready& ready);
  bool MustSync() const;
  bool HasPersist() const;
  bool AckReady(const Follower& f) const;
  LogIndex VerifiedAndStable(const Follower& f) const;
  LogIndex Acknowledgeable(LogIndex upto) const;
  void TakePersist(Ready& ready);
  void TakePromises(Ready& ready);
  void TakeAck(Follower& f, Ready& ready);
  void TakeCommitted(Ready& ready);
  SoftState soft_state() const { return {leader(), role_kind()}; }

  // ---- core.cc ----
  NodeStatus status() const;
  // Sends without waiting for the disk, with the next Ready.
  template <class Body>
  void Send(NodeId to, Body body) {
    SendInTerm(to, term, std::move(body));
  }
  template <class Body>
  void SendInTerm(NodeId to, Term in_term, Body body) {
    Put(messages, to, in_term, std::move(body));
  }
  template <class Body>
  void Put(std::vector<Message>& where, NodeId to, Term in_term, Body body) {
    Message& m = where.emplace_back();
    m.from = config.id;
    m.to = to;
    m.term = in_term;
    m.body.emplace<Body>(std::move(body));
  }
  // Sends once the current term and vote are durable, because what the message says must survive a
  // crash.
  void Promise(NodeId to, MessageBody body);

  Config config;
  ConfHistory confs;
  Term term;
  NodeId vote;
  Log log;
  EntryId noted;  // a witness keeps this instead of a log, and `log` stays empty
  Writes writes;
  Applying applying;
  RoleState role;

  uint64_t now = 0;  // ticks since the start
  ElectionTimer election_timer;
  uint64_t clock = 0;  // see Clock
  VotePromise vote_promise;
  // The last leader, if it fell silent or its connection broke, and it was not heard since.
  NodeId lost_leader;
  bool disk_stalled = false;
  Restriction restriction;
  uint64_t rejoin_nonce = 0;  // not 0: this node promises nothing to anyone
  LogIndex everywhere;
  // The commit index in the last HardState handed out. `commit_write_due`: write the current one
  // even if nothing else needs writing.
  LogIndex commit_written;
  bool commit_write_due = false;

  // The snapshot that is being fetched. `fetch_due`: the caller has not been told yet.
  struct Fetching {
    Snapshot snapshot;
    NodeId from;
    Term term;  // the term in which it was offered
  };
  std::optional<Fetching> fetching;
  bool fetch_due = false;
  // Set when a snapshot or a noted entry replaced the log and no write contains that yet.
  std::optional<EntryId> log_reset;

  // Outputs collected for the next Ready.
  std::vector<Message> messages;
  std::vector<Message> promises;
  std::vector<Message> spare;  // always empty; its memory is reused for the next Persist's messages
  std::vector<ReadState> reads;
  std::vector<ReadId> dropped_reads;
  std::vector<LogRead> log_reads;
  uint64_t last_log_read_id = 0;
  std::vector<NodeId> snapshot_requests;
  SoftState told;  // the last soft state handed out
  bool readmitted = false;
  bool promises_lost = false;

  uint64_t ignored_messages = 0;
  uint64_t one_copy_ticks = 0;
  Invariants invariants;
};

}  // namespace cairn::raft
