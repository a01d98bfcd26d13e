#include "src/cluster/member/group_member.h"

#include <algorithm>
#include <string_view>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/apply/skip.h"
#include "src/cluster/member/disk_room.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/host_context.h"
#include "src/cluster/member/loops/loop_log.h"
#include "src/cluster/version/versions.h"
#include "src/replication/replica/conf_record.h"

namespace cairn::member {
namespace {

constexpr env::Duration kFirstCampaignPause = env::milliseconds(3);

raft::ConfState FirstConf(const HostOptions& host) {
  raft::ConfState conf;
  for (const membership::Member& m : host.members) conf.voters.push_back(m.id);
  std::ranges::sort(conf.voters);
  return conf;
}

// Null on the main loop.
std::unique_ptr<wal::Wal> LogFor(HostLoop& host, GroupId group, LogOfGroup start) {
  if (host.lane() == env::kMainLoop) return nullptr;
  HostIo& io = *host.context().io;
  return NewLoopLog(host.executor(), host.On(env::kMainLoop).executor(), io.log().wal(), group,
                    std::move(start), group == kFirstGroup ? &io.first_refusal() : nullptr);
}

// The replica keeps the order of its commands, so those of this member's clients come afterwards.
void ProposeSkipIfDue(GroupMember& group) {
  if (!group.store().System(mvcc::kSkipDueRecord) || !group.replica().stopped().ok()) return;
  env::Executor& executor = group.env().executor;
  const auto repeat = [&group, &executor](const Result<std::string>& reply) {
    if (reply.ok()) return;
    executor.Schedule(executor.Now() + group.election_timeout(),
                      [&group] { ProposeSkipIfDue(group); });
  };
  group.ungated_replica().Propose(apply::SkipCommand(executor.UnixNanos(), /*only_if_due=*/true),
                                  env::Time::Never(), repeat);
}

// A new group has no leader to wait for, so one member campaigns at once. The others may not have
// opened their copies yet, so it asks again until the election has begun. Pre-vote makes that harmless.
//
// In the first group it waits until it reaches all founders. One that missed the election would
// need to be readmitted, and the first stores would lack its copy. If one stays away, the ordinary
// timeouts elect a leader.
void CampaignWhileNew(HostLoop& host, GroupMember& group, env::Time opened) {
  replica::Replica& replica = group.ungated_replica();
  env::Executor& executor = group.env().executor;
  const env::Duration waited = executor.Now() - opened;
  if (replica.term() != Term() || waited > group.election_timeout()) return;
  const auto is_reached = [&](const membership::Member& m) { return host.Reaches(m.id); };
  if (group.id() != kFirstGroup || std::ranges::all_of(host.options().members, is_reached))
    replica.Campaign();
  executor.Schedule(executor.Now() + kFirstCampaignPause + waited / 4,
                    [&host, &group, opened] { CampaignWhileNew(host, group, opened); });
}

}  // namespace

placement::StoreRecord FirstRecord() {
  return {.group = kFirstGroup,
          .name = std::string(placement::kDefaultStore),
          .kind = std::string(placement::kEtcdKind)};
}

GroupMember::GroupMember(HostLoop& host, placement::StoreRecord record, GroupOptions options,
                         LogOfGroup log)
    : host_(host),
      record_(std::move(record)),
      options_(std::move(options)),
      scope_(host.executor().loop()),
      env_{scope_, host.env().files, host.env().network},
      loop_log_(LogFor(host, record_.group, std::move(log))),
      wal_(loop_log_ ? *loop_log_ : host.context().io->log().wal()) {}

Result<std::unique_ptr<GroupMember>> GroupMember::Load(HostLoop& host,
                                                       placement::StoreRecord record,
                                                       GroupOptions options, GroupFiles files,
                                                       LogOfGroup log) {
  const bool only_copy = record.group == kFirstGroup ? host.cluster().alone
                                                     : record.holders == std::vector{host.self()};
  std::unique_ptr<GroupMember> member(
      new GroupMember(host, std::move(record), std::move(options), std::move(log)));
  auto opened = GroupState::Open(member->env_, member->record_, host.options(), member->options_,
                                 member->wal_, host.budget(), std::move(files), only_copy);
  if (!opened.ok()) return opened.status();
  member->state_ = *std::move(opened);
  const version::Version agreed = member->versions().agreed();
  if (member->is_first() && !host.options().speaks.Contains(agreed)) {
    return version::DoesNotSpeak(agreed, host.options().speaks);
  }
  return member;
}

background::Board& GroupMember::board() const { return host_.board(); }

void GroupMember::CheckStore() const { host_.scrubber().CheckStoreNow(id()); }

// The first group's rejoin request is recorded beside the log, because the member must know it before
// it trusts anything else. It does so at once, so the others find it when they start. Theirs are in the
// catalog, and any of them that finds a loss must restart the member.
Status GroupMember::Start() {
  scope_.SendThrough(&host_.sender());
  MemberLog& log = host_.context().io->log();
  rejoining_ = is_first() ? log.rejoining() : host_.catalog().rejoining.contains(id());
  const Status log_length = CheckLogIsLongEnough();
  rejoining_ = rejoining_ || !log_length.ok();
  if (!log_length.ok() && is_first()) {
    if (Status s = log.BeginRejoin(log_length.message()); !s.ok()) return s;
  }
  if (Status s = OpenReplica(); !s.ok()) return s;
  ProposeSkipIfDue(*this);
  StartLeaderDuties();
  AnswerQuestions();
  Observe();
  UpdateServes();
  // The group's id decides who campaigns first.
  const std::vector<NodeId> first =
      is_first() ? FirstConf(host_.options()).voters : record_.first.members;
  if (replica_->term() == Term() && !first.empty() &&
      first[id().value % first.size()] == host_.self() &&
      options_.replica.election_delay == env::Duration(0)) {
    scope_.Post([this] { CampaignWhileNew(host_, *this, scope_.Now()); });
  }
  if (is_first()) {
    cluster_duties_ = std::make_unique<ClusterDuties>(host_, scope_, *replica_, *state_, options_,
                                                      [this] { return rejoining(); });
    return OkStatus();
  }
  mover_ = std::make_unique<Mover>(host_, scope_, *gate_, record_, options_.replica,
                                   [this] { return host_.HasOpenCalls(*this); });
  FollowFirstGroup();
  if (!log_length.ok()) failures_->OnPromisesLost(log_length.message());
  return OkStatus();
}

// Applied entries were durable in the log. If the log ends earlier now, the disk has lost entries
// after confirming them. It may also have lost later promises. Only a start can find such a loss,
// so it matters whether the member was alone then.
Status GroupMember::CheckLogIsLongEnough() {
  if (rejoining() || !damage().ok() || state_->home.installed() || host_.options().alone_at_start) {
    return OkStatus();
  }
  const LogIndex last = wal_.Recovered(id()).log.last;
  if (store().durable().index <= last) return OkStatus();
  const std::string why = "the state holds entries up to " +
                          std::to_string(store().durable().index.value) + ", but the log ends at " +
                          std::to_string(last.value);
  log::Error(
      "the log has lost entries; this member neither votes nor acknowledges until a leader "
      "has readmitted it",
      {{"error", why}});
  return {StatusCode::kDataLoss, why};
}

Result<replica::Options> GroupMember::ReplicaOptions(const raft::ConfState& first) {
  replica::Options replica{options_.replica};
  replica.self = host_.self();
  replica.group = id();
  replica.neighbours = &host_.context().neighbours;
  replica.advice.alone = "see `cairn help recover`";
  replica.disks_are_full = [this] { return host_.disk_room().Refuses(*this); };
  if (is_first()) replica.refusal = host_.options().refusal;
  auto conf = replica::ReadConfRecord(store().System(replica::kConfRecord), first);
  if (!conf.ok()) return conf.status();
  replica.conf = std::move(*conf);
  if (damage().ok()) replica.installed = state_->home.installed();
  replica.installed_known = [this] {
    if (Status s = state_->home.Confirm(); !s.ok()) replica_->Stop(s);
  };
  if (!MUTATION("damaged-store-used")) replica.damage = damage();
  replica.promises_lost = [this](const Status& why) { failures_->OnPromisesLost(why.message()); };
  if (!rejoining()) return replica;
  if (!MUTATION("rejoin-forgotten")) replica.plea = scope_.random().Next() | 1;
  replica.readmitted = [this] { OnReadmitted(); };
  // A new log begins after the last entry of the state.
  const LogIndex last = wal_.Recovered(id()).log.last;
  if (damage().ok() && last < store().durable().index) replica.installed = store().durable();
  return replica;
}

Status GroupMember::OpenReplica() {
  const raft::ConfState first =
      is_first() ? FirstConf(host_.options()) : placement::ConfOf(record_.first);
  const auto options = ReplicaOptions(first);
  if (!options.ok()) return options.status();
  auto opened = replica::Replica::Create(env_, *options, wal_, scope_, state_->machine());
  if (!opened.ok()) return opened.status();
  replica_ = std::move(opened).value();
  gate_ = std::make_unique<FormatGate>(scope_, *replica_, state_->versions);
  failures_ = std::make_unique<FailureHandler>(env_, host_, options_, *state_, *replica_);
  snapshots_ = std::make_unique<Snapshots>(
      env_, id(), options_.snapshots, options_.files, state_->home, store(), *replica_, scope_,
      first, [this] { host_.Reopen(id()); }, [this] { CheckStore(); });
  replica_->SetSnapshotHooks(snapshots_.get());
  if (!damage().ok()) snapshots_->Repair(wal_.Recovered(id()).log.base.index);
  return OkStatus();
}

// The parts that work while this member leads, and those that ask the leader.
void GroupMember::StartLeaderDuties() {
  env::Executor& executor = scope_;
  const NodeId self = host_.self();
  const env::Duration election_timeout = options_.replica.election_timeout;

  lease::KeeperOptions leases;
  leases.allowance = election_timeout;
  leases.min_checkpoint_period = options_.min_lease_checkpoint_period;
  leases.read_until = options_.read_until;
  if (loop_log_) leases.read_until = [this] { return host_.ReadUntil(); };
  leases_ = std::make_unique<leader::LeaseDuties>(executor, *gate_, lessor(), self, leases);
  if (damage().ok()) {
    comparison_ = std::make_unique<leader::StateComparison>(
        executor, *gate_, store(), name(), cluster(), self, options_.comparison,
        [this](const Status& why) { failures_->OnFailure(why); });
  }
  StartAutoCompactor();
}

void GroupMember::StartAutoCompactor() {
  auto_compactor_.reset();
  if (!auto_compaction_.on()) return;
  auto_compactor_ = std::make_unique<leader::AutoCompactor>(scope_, *gate_, store(), name(),
                                                            host_.self(), auto_compaction_);
  auto_compactor_->ReportTo(board());
  auto_compactor_->SetLog(duty_log_);
}

void GroupMember::SetAutoCompaction(leader::AutoCompaction wanted) {
  GroupOptions adjusted = options_;
  adjusted.auto_compaction = wanted;
  const auto its_kind = host_.options().kinds.find(kind());
  if (its_kind != host_.options().kinds.end() && its_kind->second.adjust)
    its_kind->second.adjust(adjusted);
  if (std::exchange(auto_compaction_, adjusted.auto_compaction) != adjusted.auto_compaction)
    StartAutoCompactor();
}

void GroupMember::TimeLeases(bool on) {
  if (std::exchange(times_leases_, on) == on) return;
  if (!on) return leases_->keeper().OnRole(std::nullopt);
  // The first question starts the keeper.
  env_.executor.Post([this] {
    if (replica_->leader() != host_.self()) return;
    replica_->AskLeader(lease::Encode(lease::Query{}), env::Time::Never(),
                        [](const Result<std::string>&) {});
  });
}

// Answers what members ask their leader.
void GroupMember::AnswerQuestions() {
  replica_->SetQueryHandler(
      [this](Term term, std::string_view query, replica::Replica::QueryDone answer) {
        if (comparison_ && leader::IsComparisonQuestion(query)) {
          return comparison_->Answer(term, query, std::move(answer));
        }
        const auto own = query.empty() ? query_handlers_.end()
                                       : query_handlers_.find(command::QueryKind(query.front()));
        if (own != query_handlers_.end() && own->second) {
          return own->second(term, query, std::move(answer));
        }
        // Another site may end the lease, so its holder must not count on a lock here.
        if (alarms().IsRaised(alarm::Type::kFenced) &&
            !kind_applier().PassesFence(command::Kind::kLeaseCheckpoint, {}))
          return answer(apply::FencedError(alarms()));
        if (times_leases_) leases_->keeper().Handle(term, query, std::move(answer));
      });
  replica_->SetDelayedQueryObserver([this](Term term, std::string_view query) {
    if (!leader::IsComparisonQuestion(query)) leases_->keeper().OnDelayedQuery(term, query);
  });
}

void GroupMember::Observe() {
  replica_->SetObserver([this] {
    gate_->Review();
    if (times_leases_) leases_->OnReplicaChanged();
    if (cluster_duties_) cluster_duties_->OnReplicaChanged();
    UpdateServes();
    host_.OnCopyChanged(/*tell=*/false);
    if (!replica_->stopped().ok()) failures_->OnReplicaStopped();
    replica_observers_.Notify();
  });
  directory().observers().Add(this, [this] {
    if (!serves_) env_.executor.Post([this] { UpdateServes(); });
  });
  replica_->SetConfObserver([this] { OnConfChanged(); });
  applier().SetFailureObserver([this](const Status& why) { failures_->OnUnreadable(why); });
  watch_hub().SetFailureObserver([this](const Status& why) { failures_->OnUnreadable(why); });
  store().observers().flush.Add(this, [this](const Status& flushed) {
    if (!flushed.ok()) failures_->OnFlushFailed(flushed);
  });
}

// Nobody may count on this copy before the end of its rejoin request is durable. If it asked to
// rejoin again after a crash, the others might no longer have a majority that could readmit it.
void GroupMember::OnReadmitted() {
  scope_.SendThrough(nullptr);
  // After an error, the next start asks to rejoin again.
  const auto ended = [this](const Status& recorded) {
    rejoining_ = !recorded.ok();
    if (!recorded.ok()) replica_->Stop(recorded);
    scope_.SendThrough(&host_.sender());
    OnConfChanged();
  };
  if (is_first()) return ended(host_.context().io->log().EndRejoin());
  const auto record_end = [&map = *host_.context().map,
                           group = id()](const env::Reply<Status>& back) {
    map.EndRejoin(group, [back] { back(OkStatus()); });
  };
  env::Ask<Status>(scope_, host_.first().executor(), record_end, scope_.Guard(ended));
}

void GroupMember::OnConfChanged() {
  UpdateServes();
  conf_observer_();
}

bool GroupMember::LacksUsers() const {
  // Shards get the users from their root.
  if (is_first() || record_.is_shard() || MUTATION("new-store-begins-open")) return false;
  const bool closed = host_.stores().closed() || (host_.cluster().serves && host_.users().closed());
  return closed && state_->directory.copy_mark().origin != state_->cluster.id().value;
}

void GroupMember::UpdateServes() {
  bool serving = replica_->health().ok();
  if (serving && !is_first()) {
    const NodeId self = host_.self();
    const raft::ConfState conf = replica_->status().conf;
    const bool leaves = !record_.wanted.Has(self) && AllWantedVote(record_, conf);
    serving = versions().served() && !rejoining() && !leaves &&
              std::ranges::binary_search(conf.voters, self) && (serves_ || !LacksUsers());
  }
  if (std::exchange(serves_, serving) != serving) host_.OnCopyChanged(/*tell=*/true);
}

void GroupMember::SetRecord(const placement::StoreRecord& record) {
  if (record == record_) return;
  record_ = record;
  FollowFirstGroup();
  mover_->OnRecordChanged();
}

void GroupMember::FollowFirstGroup() {
  if (is_first()) return;
  const ClusterState& first = host_.cluster();
  // A damaged first group has forgotten the version, and this store must go on serving.
  state_->versions.Follow(version::Version(host_.context().required_format));
  if (first.serves) state_->versions.Follow(first.agreed);
  std::vector<membership::Member> members;
  for (const NodeId holder : record_.holders) {
    const auto known = first.serves ? first.Find(holder) : cluster().Find(holder);
    membership::Member& member = members.emplace_back(known.value_or(membership::Member()));
    member.id = holder;
    member.is_learner = member.joining = false;  // the first group's state may be old
    snapshots_->OnStranger(holder);              // a damaged state does not know whom to ask
  }
  cluster().Assign(members);
  gate_->Review();
  UpdateServes();
}

void GroupMember::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  if (kind != kDrainedFrame || is_first()) return replica_->OnFrame(from, kind, std::move(payload));
  WireReader reader(payload.view());
  reader.Varint();  // the group
  mover_->OnDrained(from, reader.Varint());
}

}  // namespace cairn::member
