// How a replica starts from the contents of the log and the state machine.
#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/replication/replica/replica_impl.h"

namespace cairn::replica {

raft::Config CoreConfig(const Options& options, uint64_t seed) {
  raft::Config config = options.raft;
  const auto tick = options.heartbeat_interval / options.ticks_per_heartbeat;
  config.id = options.self;
  config.heartbeat_ticks = options.ticks_per_heartbeat;
  config.election_ticks = static_cast<uint32_t>(options.election_timeout / tick);
  // A spread of half a timeout, in steps of a tick, gives few split votes, and pre-vote makes those
  // cheap.
  config.election_spread_ticks = std::max(1u, config.election_ticks / 2);
  config.pre_vote = options.pre_vote;
  config.check_quorum = options.check_quorum;
  config.election_delay_ticks = static_cast<uint32_t>(options.election_delay / tick);
  config.vote_promise = options.leader_leases
                            ? static_cast<uint64_t>(env::Duration(options.election_timeout).count())
                            : 0;
  config.lease_drift_percent = options.lease_drift_percent;
  config.witness_after_ticks =
      options.witness_after ? std::max(1u, static_cast<uint32_t>(*options.witness_after / tick))
                            : 0;
  config.seed = seed;
  return config;
}

namespace {

Status LogAndStateDisagree(const std::string& detail) {
  return {StatusCode::kDataLoss,
          "the log and the state machine in the data directory do not match: " + detail};
}

std::optional<Term> TermIn(const raft::LogShape& log, LogIndex index) {
  if (index == log.base.index) return log.base.term;
  if (index < log.base.index || index > log.last) return std::nullopt;
  std::optional<Term> term;
  for (const raft::TermRun& run : log.runs) {
    if (run.first <= index) term = run.term;
  }
  return term;
}

Status CheckFit(const raft::LogShape& log, raft::EntryId durable) {
  const std::optional<Term> term = TermIn(log, durable.index);
  if (!term.has_value()) {
    return LogAndStateDisagree("the state machine has applied entry " +
                               std::to_string(durable.index.value) + ", the log holds " +
                               std::to_string(log.base.index.value + 1) + " to " +
                               std::to_string(log.last.value));
  }
  if (*term != durable.term) {
    return LogAndStateDisagree("entry " + std::to_string(durable.index.value) + " has term " +
                               std::to_string(term->value) +
                               " in the log, but was applied in term " +
                               std::to_string(durable.term.value));
  }
  return OkStatus();
}

// The log's state as it will be once it begins again after `installed`. If the member has not heard
// of that entry's term, it cannot have voted in it.
void BeginAnew(raft::EntryId installed, wal::GroupState* state) {
  raft::HardState& hard_state = state->hard_state;
  if (hard_state.term < installed.term) {
    hard_state.term = installed.term;
    hard_state.vote = kNobody;
  }
  hard_state.commit = installed.index;
  state->log = {.base = installed, .last = installed.index, .runs = {}};
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::Create(env::Env env, const Options& options,
                                                 wal::Wal& wal, transport::Sender& sender,
                                                 StateMachine& machine) {
  wal::GroupState state = wal.Recovered(options.group);
  const raft::EntryId durable = machine.durable();
  const bool begin_anew =
      options.installed && TermIn(state.log, options.installed->index) != options.installed->term;
  if (begin_anew) BeginAnew(*options.installed, &state);
  CHECK_EQ(machine.applied().index, durable.index);
  if (Status s = CheckFit(state.log, durable); !s.ok()) {
    const std::string& advice = options.advice.mismatch;
    return advice.empty() ? s : Status(s.code(), s.message() + "; " + advice);
  }
  raft::Restored restored{state.hard_state, options.conf, state.log, durable.index};
  restored.plea = options.plea;
  restored.clock = ReadLeaseClock::Read(env.executor);
  bool confs_missing = false;
  // A log that begins again holds nothing, whatever is still on the disk.
  if (!begin_anew && !MUTATION("conf-entries-forgotten")) {
    auto confs = wal.ReadConfs(options.group, durable.index.Next(), state.log.last);
    if (!confs.ok()) return confs.status();
    // Changes may be among the entries whose data is lost.
    const std::vector<raft::EntryId> lost = wal.Lost(options.group);
    confs_missing = !lost.empty() && lost.back().index > durable.index;
    restored.conf_entries = std::move(*confs);
  }
  // Applied entries were committed. The commit index on the disk is a hint that may lag behind.
  restored.hard_state.commit = std::max(restored.hard_state.commit, durable.index);
  // Nobody can readmit a sole voter, so no leader will commit its last entries again. Its own disk
  // was their majority. It applies them, or its backup would lack acknowledged writes.
  if (options.plea != 0 && options.conf.voters == std::vector{options.self} &&
      options.conf.voters_outgoing.empty() && restored.conf_entries.empty() && !confs_missing) {
    restored.hard_state.commit = state.log.last;
  }
  const raft::Config config = CoreConfig(options, env.executor.random().Next());
  auto replica =
      std::make_unique<ReplicaImpl>(env, options, wal, sender, machine, config, restored);
  if (confs_missing) replica->ConfsMissing();
  if (options.installed) replica->TellLogOfInstall(begin_anew, restored.hard_state);
  return std::unique_ptr<Replica>(std::move(replica));
}

ReplicaImpl::ReplicaImpl(env::Env env, const Options& options, wal::Wal& wal,
                         transport::Sender& sender, StateMachine& machine,
                         const raft::Config& config, const raft::Restored& restored)
    : executor_(env.executor),
      options_(options),
      wal_(wal),
      sender_(sender),
      machine_(machine),
      node_(config, restored),
      turns_(
          executor_, options.self, options.group, [this] { RunTurn(); }, [this] { OnEnd(); }),
      neighbour_(options.neighbours, options.group, executor_.lane(), executor_.Now()),
      fair_turns_(options.group, neighbour_, turns_),
      write_throttle_(executor_, turns_),
      read_throttle_(executor_, turns_),
      ticks_(options.heartbeat_interval / options.ticks_per_heartbeat, options.ticks_per_heartbeat,
             executor_.Now(), neighbour_.first_tick()),
      clock_(executor_, node_, options.leader_leases || restored.hard_state.vote_promise > 0),
      incarnation_(executor_.random().Next()),
      // Never 0, and different from the ids before a restart, whose answers may still arrive.
      reads_(options_, /*first_id=*/executor_.random().Next() >> 1 | 1, node_, clock_, machine,
             read_throttle_, turns_),
      appender_(wal.max_entry_bytes(), node_, machine, room_, write_throttle_),
      confs_(node_, machine),
      commands_(options_, wal.max_entry_bytes(), incarnation_, node_, sender, confs_, appender_,
                room_, write_throttle_, neighbour_, turns_),
      forwarded_(options_, wal.max_entry_bytes(), node_, sender, confs_, appender_, room_,
                 write_throttle_, turns_),
      conf_applier_(options.self, machine, logged_confs_, commands_, reads_, turns_),
      apply_queue_(options_, node_, machine, commands_, conf_applier_, turns_),
      asker_(options_, incarnation_, sender, turns_),
      responder_(options_, node_, sender, machine, reads_, asker_, turns_),
      transfers_(options_, node_, turns_),
      cutter_(options_, node_, wal, machine, restored.log.base.index),
      lost_(options_, node_, wal, sender, machine, cutter_, turns_,
            {.on_change = [this] { log_reads_.RetryLost(); },
             .on_state_needed =
                 [this](std::optional<LogIndex> least) {
                   if (snapshot_hooks_ != nullptr) snapshot_hooks_->OnStateNeeded(least);
                 }}),
      log_reads_(options.group, node_, wal, machine, lost_, turns_),
      disk_(options_, machine, ticks_),
      warnings_(options_, node_, wal) {
  // A starting member has waited long enough already, so it may campaign early. Pre-vote
  // (dissertation 9.6) keeps it from unseating a leader whose heartbeat has not reached it yet.
  // With leases it has promised before the restart not to vote (dissertation 6.4.1), so it waits.
  for (uint32_t i = 2 * config.heartbeat_ticks;
       config.vote_promise == 0 && i < config.election_ticks; ++i) {
    node_.Step(raft::Tick{});
  }
  if (options.flush_entries) {
    apply_queue_.CountFrom(executor_.random().Below(*options.flush_entries));
  }
  for (const raft::Entry& entry : restored.conf_entries) logged_confs_.Add(entry);
  lost_.Restrict();
  lost_.Poll();
  if (node_.status().conf.voters == std::vector<NodeId>{options.self}) {
    node_.Step(raft::Campaign{});
  }
  ScheduleTick();
  turns_.Request();
}

// This precedes all other writes and all promises. If the store is lost meanwhile, the log must
// still hold everything that others rely on.
void ReplicaImpl::TellLogOfInstall(bool begin_anew, const raft::HardState& hard_state) {
  wal::Write write{options_.group, std::nullopt, {}, true};
  if (begin_anew) {
    write.hard_state = hard_state;
    write.reset = options_.installed;
  }
  telling_install_ = true;
  wal_.Append(std::move(write), turns_.Guard([this](const Status& status) {
    if (!turns_.running()) return;
    if (!status.ok()) return turns_.Stop(status);
    telling_install_ = false;
    turns_.Request();
    if (options_.installed_known) options_.installed_known();
  }));
}

}  // namespace cairn::replica
