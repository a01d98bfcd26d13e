// A turn of a replica, in the order that safety depends on.
#include "src/replication/replica/replica.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/raft/codec.h"
#include "src/replication/replica/batch.h"
#include "src/replication/replica/errors.h"
#include "src/replication/replica/replica_impl.h"

namespace cairn::replica {
namespace {

// A turn handles at most this many Readys, so that sockets and timers get their time.
constexpr int kReadysPerTurn = 16;
// The log's length is checked once in this many ticks.
constexpr uint64_t kTicksBetweenCuts = 10;
// Another member is asked for lost entries once in this many heartbeats.
constexpr uint64_t kHeartbeatsBetweenQuestions = 5;
// A quiesced replica's timeouts may be off by a heartbeat, so an election timeout must have this
// many.
constexpr int kHeartbeatsToQuiesce = 5;
// While other groups write too, a leader has at most this much uncommitted. Their entries would
// wait behind it, in the log and in the connections. Its further commands wait in its own queue.
constexpr size_t kUncommittedBesideOthers = 1 << 20;

}  // namespace

void ReplicaImpl::RunTurn() {
  if (neighbour_.has_lanes()) neighbour_.PollOtherLoops(executor_.Now());
  if (!turns_.running() || telling_install_ || !fair_turns_.MaybeBegin()) return;
  Work();
  fair_turns_.End();
}

// Safety depends on this order. Each step says what would break if it came earlier.
void ReplicaImpl::Work() {
  // 1. Everything that arrived since the last turn becomes one batch: one write, one frame for each
  // peer.
  clock_.Tell();
  if (commands_.count() > 0) Wake();
  const std::optional<uint64_t> rate = neighbour_.RateLimit(options_.busy_rate, executor_.Now());
  write_throttle_.Limit(rate);
  read_throttle_.Limit(rate);
  SubmitCommands();
  SubmitQueries();
  reads_.Submit();
  log_reads_.BeginTurn();
  if (!turns_.running()) return;
  apply_queue_.Continue();
  reads_.BeginTurn();
  if (turns_.running()) reads_.Serve();
  // 2. The core's instructions, in its order (HandleReady).
  for (int i = 0; i < kReadysPerTurn && turns_.running() && node_.HasReady(); ++i) {
    HandleReady(node_.TakeReady());
  }
  if (turns_.running() && node_.HasReady()) turns_.RequestLater();
}

void ReplicaImpl::SubmitCommands() {
  const env::Time now = executor_.Now();
  size_t bytes = options_.raft.max_uncommitted_bytes;
  if (neighbour_.OthersWrite(now)) bytes = std::min(bytes, kUncommittedBesideOthers);
  std::optional<LogIndex> end;
  if (fair_turns_.beside_writer()) {
    const WriteWindow::Size window = window_.size();
    bytes = std::min({bytes, window.bytes, kUncommittedBesideOthers});
    end = node_.commit_index() + window.entries;
  }
  node_.LimitUncommitted(bytes);
  room_.EndAt(node_.term(), end);
  room_.Share([this] { return commands_.Submit(); }, [this] { return forwarded_.Submit(); });
  if (end) window_.Watch(room_.last(), node_.commit_index(), now);
}

void ReplicaImpl::HandleReady(raft::Ready ready) {
  if (ready.promises_lost) return OnPromisesLost();
  // A leader that restarts may win the next term without our vote. We then never see it gone, but it
  // has forgotten our queries, and all that the observer told it.
  const bool reelected = soft_state_.leader != kNobody && node_.term() != observed_term_;
  if (ready.soft_state || reelected) OnSoftState(ready.soft_state.value_or(soft_state_));
  // The address of a new member must be known before a message to it is sent.
  if (ready.persist) logged_confs_.Follow(*ready.persist);
  if (ready.conf && conf_observer_) conf_observer_();

  // a. Messages that promise nothing about our disk, among them the leader's AppendEntries. So
  // followers write in parallel with us (dissertation 10.2.1). The peers' queues are written at
  // this turn's end, before the log is asked for its sync, which may block the loop.
  SendAll(ready.messages);

  // b. Committed entries. The core only hands out entries up to stable_index, so our own log
  // durably holds what we apply and then answer. A restart never finds a state machine ahead of its
  // log.
  apply_queue_.Add(ready.committed);
  if (!turns_.running()) return;

  // c. Reads whose leadership is confirmed wait for their index to be applied. Step b may just have
  // applied it.
  reads_.EndRounds(ready.reads, ready.dropped_reads);
  reads_.Serve();

  // d. The write. Its messages (votes, acknowledgements) promise that it is durable, so they are
  // sent in OnDurable, never here. The leader's own vote for its entries also counts from there.
  if (ready.persist) Write(std::move(*ready.persist));
  // The log that a readmission rests on is durable.
  if (ready.readmitted && options_.readmitted) {
    log::Warn("this member is readmitted: it votes and acknowledges again",
              {{"member", options_.self}, {"group", options_.group.value}});
    options_.readmitted();
  }

  // e. Entries that only the disk still holds. This comes after d, so that a read finds what the
  // core considers written.
  for (const raft::LogRead& read : ready.log_reads) log_reads_.Answer(read);
  if (!ready.dropped_reads.empty() || !ready.reads.empty()) reads_.Submit();

  // f. Other code moves the snapshots, independently of turns.
  if (snapshot_hooks_ != nullptr) {
    for (const NodeId peer : ready.snapshot_requests) snapshot_hooks_->OnWanted(peer);
    if (ready.fetch) snapshot_hooks_->OnOffered(ready.fetch->snapshot, ready.fetch->from);
  }
}

void ReplicaImpl::SendAll(std::vector<raft::Message>& messages) {
  for (raft::Message& message : messages) {
    const NodeId to = message.to;
    const auto* reply = std::get_if<raft::AppendEntriesReply>(&message.body);
    if (reply != nullptr && !reply->accepted) {
      log::Debug("raft: AppendEntries refused", {{"group", options_.group.value},
                                                 {"prev-index", reply->rejected},
                                                 {"hint-index", reply->hint.index},
                                                 {"hint-term", reply->hint.term}});
    }
    // AppendEntries and their acknowledgements may be many, so they have their own channel. Votes,
    // heartbeats and reads never wait for them.
    const bool bulk = std::holds_alternative<raft::AppendEntries>(message.body) || reply != nullptr;
    const bool heartbeat = std::holds_alternative<raft::Heartbeat>(message.body);
    raft::EncodedMessage encoded = raft::Encode(options_.group, message);
    transport::Frame frame{static_cast<uint8_t>(FrameKind::kRaft), std::move(encoded.head),
                           std::move(encoded.body)};
    const bool sent = sender_.Send(
        to, bulk ? transport::Channel::kBulk : transport::Channel::kControl, std::move(frame));
    // The core expects lost messages, so a failure is only counted.
    if (!sent && heartbeat) stats_.heartbeat_send_failures += 1;
  }
  messages.clear();
}

void ReplicaImpl::Write(raft::Persist persist) {
  if (MUTATION("ack-before-fsync")) SendAll(persist.messages);
  uint64_t weight = 0;
  size_t batched = 0;
  for (const raft::Entry& entry : persist.entries) {
    size_t commands = 0;
    VisitCommands(entry, [&](CommandTag, std::string_view command) {
      ++commands;
      weight += WeightOf(kCommandTagBytes + command.size());
      machine_.Expect(command);
    });
    if (commands == 0) weight += WeightOf(entry.data.size());
    if (commands > 1) batched += commands - 1;
  }
  if (weight > 0) {
    fair_turns_.NoteWrite(weight);
    neighbour_.NoteWrite(weight, executor_.Now());
  }
  wal::Write write{options_.group,
                   persist.hard_state,
                   std::vector<raft::Entry>(persist.entries.begin(), persist.entries.end()),
                   persist.must_sync,
                   persist.reset,
                   /*yields=*/fair_turns_.beside_writer()};
  write.further_commands = batched;
  disk_.WriteBegan(persist.must_sync);
  wal_.Append(std::move(write),
              turns_.Guard([this, id = persist.id, term = persist.term,
                            messages = std::move(persist.messages)](const Status& status) mutable {
                OnDurable(id, term, messages, status);
              }));
}

void ReplicaImpl::OnDurable(raft::WriteId id, Term term, std::vector<raft::Message>& messages,
                            const Status& status) {
  if (!turns_.running()) return;
  // After a failed sync nobody knows what is on the disk, and a repeated sync may falsely succeed
  // (fsyncgate). So this replica makes no more promises.
  if (!status.ok()) return turns_.Stop(status);
  disk_.WriteEnded();
  fair_turns_.NoteWork();
  SendAll(messages);
  node_.Step(raft::Appended{id, term});
  turns_.Request();
}

void ReplicaImpl::OnSoftState(const raft::SoftState& state) {
  const bool new_term = std::exchange(observed_term_, node_.term()) != node_.term();
  const bool new_leader =
      state.leader != kNobody && (new_term || state.leader != soft_state_.leader);
  if (new_leader) stats_.leader_changes += 1;
  if (new_leader || state.leader != soft_state_.leader) {
    log::Info(state.leader == kNobody ? "raft: no leader" : "raft: leader elected",
              {{"member", options_.self},
               {"leader", state.leader},
               {"term", node_.term()},
               {"group", options_.group.value}});
  }
  soft_state_ = state;
  warnings_.ForgetStragglers();
  if (observer_) observer_();
  if (new_leader && MUTATION("resent-at-leader-change")) commands_.ResolveLost(node_.term());
  if (new_leader) {
    commands_.Submit();
    asker_.AskAllAgain();
    SubmitQueries();
    reads_.Submit();
  }
  transfers_.Review();
}

// The owner may restart the member as soon as the replica stops, and that start must find the loss
// recorded.
void ReplicaImpl::OnPromisesLost() {
  const Status why(StatusCode::kDataLoss,
                   "the leader knows of entries acknowledged here that this log does not hold: the "
                   "disk has lost synced writes");
  if (options_.promises_lost) options_.promises_lost(why);
  turns_.Stop(why);
}

void ReplicaImpl::SubmitQueries() {
  const NodeId leader = node_.leader();
  // If the leader has changed and OnSoftState does not know yet, it will submit them.
  if (!asker_.waiting() || leader == kNobody || leader != soft_state_.leader) return;
  leader == options_.self ? responder_.TakeOwn() : asker_.Send(leader);
}

void ReplicaImpl::OnTick() {
  if (!turns_.running()) return;
  const uint64_t passed = ticks_.Advance(executor_.Now());
  clock_.Tell();
  for (uint64_t i = 0; i < passed; ++i) node_.Step(raft::Tick{});
  if (const auto stalled = disk_.Poll(apply_queue_.waiting())) {
    node_.Step(raft::DiskStalled{*stalled});
  }
  ExpireRequests();
  const uint64_t heartbeat = options_.ticks_per_heartbeat;
  commands_.ForwardAgain(/*late_too=*/ticks_.Due(heartbeat));
  asker_.AskLateAgain();
  if (ticks_.Due(kHeartbeatsBetweenQuestions * heartbeat)) lost_.Ask();
  reads_.DropLate();
  if (ticks_.Due(kTicksBetweenCuts)) {
    node_.LimitCache(neighbour_.ClaimCache(node_.cache_bytes(), options_.raft.max_cache_bytes));
    cutter_.Cut();
    warnings_.Report();
    lost_.Poll();
    if (!telling_install_) {
      lost_.CutLost();
      lost_.CutDamaged();
    }
    log_reads_.RetryStarved();
  }
  ticks_.ConsiderQuiescing(IsIdle(), node_.role() == raft::Role::kLeader);
  ScheduleTick();
  turns_.Request();
}

void ReplicaImpl::ScheduleTick() {
  tick_timer_.At(ticks_.next(), [this] { OnTick(); });
}

bool ReplicaImpl::IsIdle() const {
  return !neighbour_.alone() && node_.leader() != kNobody && commands_.count() == 0 &&
         !apply_queue_.waiting() &&
         options_.election_timeout >= kHeartbeatsToQuiesce * options_.heartbeat_interval;
}

// Call it before handling an event, so that the missed ticks do not age that event.
void ReplicaImpl::Wake() {
  const bool was_quiesced = ticks_.quiesced();
  const uint64_t missed = ticks_.Wake(executor_.Now());
  if (!was_quiesced) return;
  for (uint64_t i = 0; i < missed; ++i) node_.Step(raft::Tick{});
  ScheduleTick();
}

void ReplicaImpl::ExpireRequests() {
  commands_.Expire();
  reads_.Expire();
  asker_.Expire();
  transfers_.Review();
}

// Answers all clients, but not inside the call that stopped us.
void ReplicaImpl::OnEnd() {
  tick_timer_.Cancel();
  responder_.Clear();
  forwarded_.Clear();
  turns_.AtEnd([commands = commands_.TakeAll(), reads = reads_.TakeAll(),
                queries = asker_.TakeAll(), transfers = transfers_.TakeAll()]() mutable {
    const Status why = ServerStopped();
    for (auto& [done, sent] : commands) {
      done(sent ? Status::OutcomeUnknown(why) : why);
    }
    for (PendingReads::Read& read : reads) read.done(why);
    for (QueryDone& done : queries) done(why);
    for (TransferDone& done : transfers) done(why);
  });
  if (observer_) observer_();
}

Stats ReplicaImpl::stats() const {
  Stats stats = stats_;
  stats.proposals_committed = node_.commit_index().value;
  stats.proposals_applied = apply_queue_.applied().value;
  stats.proposals_pending = commands_.count();
  stats.proposals_failed = commands_.failed();
  stats.slow_applies = apply_queue_.slow();
  stats.slow_reads = reads_.slow();
  stats.reads_failed = reads_.failed();
  stats.paced_time = write_throttle_.held() + read_throttle_.held();
  const raft::NodeStatus status = node_.status();
  if (!status.conf.witnesses.empty()) stats.data_copies = status.data_copies;
  stats.one_copy_time = status.one_copy_ticks * ticks_.length();
  return stats;
}

}  // namespace cairn::replica
