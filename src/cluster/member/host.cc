#include "src/cluster/member/host.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/groups/controller.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/groups/leader_spread.h"
#include "src/cluster/member/groups/local_groups.h"
#include "src/cluster/member/host_context.h"
#include "src/cluster/member/rehearsal.h"
#include "src/cluster/member/witness_keeper.h"
#include "src/cluster/membership/commands.h"
#include "src/cluster/membership/removed.h"
#include "src/net/transport/notice.h"
#include "src/store/command/command.h"

namespace cairn::member {
namespace {

// The pause before another attempt to record a loss of promises.
constexpr env::Duration kRecordLossAgainAfter = env::seconds(5);

}  // namespace

Host::Host(const std::shared_ptr<HostContext>& shared)
    : HostLoop(shared, LaneById(kFirstGroup, shared->views.size()), /*sibling=*/nullptr) {
  for (size_t each = 0; each < views().size(); ++each) {
    if (each == lane()) continue;
    others_.push_back(std::make_unique<HostLoop>(shared, static_cast<env::Lane>(each), &budget()));
  }
}

Host::~Host() { StopLoops(); }

void Host::StopLoops() { context().loops.Stop(); }
bool Host::lost_first_group() const { return context().lost_first_group; }
wal::Wal& Host::wal() { return context().io->log().wal(); }
const transport::Transport& Host::transport() const { return context().io->transport(); }

Result<std::unique_ptr<Host>> Host::Open(env::Env env, MemberOptions options,
                                         std::function<Status()> lock_out_old_programs) {
  // The other loops go on during a sync, and without their frames would take their peers for dead.
  if (options.loops.count > 1) options.wal.inline_sync_bytes = 0;
  const auto shared = std::make_shared<HostContext>(env, std::move(options));
  std::unique_ptr<Host> host(new Host(shared));
  shared->io = std::make_unique<HostIo>(*shared, env, std::move(lock_out_old_programs));
  if (Status s = host->Start(); !s.ok()) return s;
  return host;
}

// No other loop runs yet, so this may use the parts of all.
Status Host::Start() {
  HostIo& io = *context().io;
  if (Status s = io.OpenLog(); !s.ok()) return s;
  context().map = std::make_unique<MapFollower>(
      env(), options(), std::bind_front(&Host::ConnectedSince, this), [this] { PublishCatalog(); });
  GroupFiles files = GroupFiles::Open(env().files, options());
  auto loaded = GroupMember::Load(*this, FirstRecord(), options(), std::move(files),
                                  LogOfGroup::Read(wal(), kFirstGroup, !others_.empty()));
  if (!loaded.ok()) return loaded.status();
  if (Status s = io.Listen((*loaded)->cluster()); !s.ok()) return s;
  for (const HostView* view : views()) context().At(view->lane()).StartParts();
  io.Start();
  StartControl();
  // This may find that the log has lost something, which the catalog must then record.
  if (Status s = (*loaded)->Start(); !s.ok()) return s;
  if (Status s = context().map->Load(io.log()); !s.ok()) return s;
  PublishCatalog();
  auto found = FindGroupFolders(env().files, GroupsFolder(options().store_folder));
  if (!found.ok()) return found.status();
  for (const GroupId id : wal().Groups()) found->groups.insert(id);
  groups().Adopt(*std::move(loaded));
  for (const HostView* view : views()) context().At(view->lane()).groups().Start(found->groups);
  if (!found->seeds.empty()) groups().DeleteUnusedSeeds(found->seeds);
  context().At(env::kMainLoop).PublishFigures();
  return OkStatus();
}

void Host::StartControl() {
  controller_ = std::make_unique<Controller>(*this, *context().map);
  spread_ = std::make_unique<LeaderSpread>(*this);
  SetFrameHandler(kLeadsFrame, kLeadsFrame,
                  [this](NodeId from, uint8_t, const SharedBytes& payload) {
                    spread_->OnReport(from, WireReader(payload.view()).Varint());
                  });
  witnesses_ = std::make_unique<WitnessKeeper>(*this, *context().map);
  SetFrameHandler(witness::kGreetingFrame, witness::kGreetingFrame,
                  [this](NodeId from, uint8_t, const SharedBytes& payload) {
                    const auto greeting = witness::DecodeGreeting(payload.view());
                    if (greeting) witnesses_->OnGreeting(from, *greeting);
                  });
}

void Host::SetStoreDefaults(StoreDefaults defaults) {
  context().TellAll(*this, [all = std::move(defaults)](HostLoop& loop) { loop.SetDefaults(all); });
}

void Host::HandOverStores(env::Task done) { spread_->HandOverAll(std::move(done)); }

// ---- Messages of other loops ----

std::optional<membership::Offer> Host::OnApplicant(const transport::Applicant& applicant) {
  if (!applicant_handler_ || lost_first_group()) return std::nullopt;
  return applicant_handler_(applicant);
}

void Host::OnOtherFrame(NodeId from, uint8_t kind, const SharedBytes& payload) {
  // The first group reports it as unknown.
  if (!transport::IsNotice(kind)) return groups().Deliver(kFirstGroup, from, kind, payload);
  if (notice_observer_) notice_observer_(from, kind, payload.view());
}

// The log stays, because its contents are correct. It may have lost promises of any group, so all
// stop at once. A restarted member that does not find the rejoin request would vote. So if the
// rejoin request cannot be written (the disk may be full), the member stays stopped and tries
// again.
void Host::OnPromisesLost(const std::string& why, const env::Reply<Status>& stop) {
  const Status s = context().io->log().RejoinAtNextStart(why);
  unrecorded_loss_ = !s.ok();
  const Status reason =
      s.ok()
          ? Status(StatusCode::kDataLoss, why)
          : Status(s.code(), why + "; the member restarts once it can record this: " + s.message());
  stop(reason);
  Halt(reason);
  if (s.ok()) return OnRestartWanted();
  executor().Schedule(executor().Now() + kRecordLossAgainAfter,
                      [this, why, stop] { OnPromisesLost(why, stop); });
}

void Host::OnRestartWanted() {
  if (!unrecorded_loss_) executor().Post([this] { Restart(); });
}

// ---- The first group ----

void Host::OnOpened(GroupMember& opened) {
  if (opened.id() == kFirstGroup) {
    if (options().speaks.Contains(version::kRehearsal)) {
      rehearsal_ = std::make_unique<Rehearsal>(*this, opened);
      SetFrameHandler(kRehearsalFrame, kRehearsalFrame, nullptr);
    }
    NoteWhetherAlone();
    unpublished_ = true;
    users_generation_ = 0;
    context().TellIo(*this, [status = ReadStatus()](HostIo& io) mutable {
      io.OnFirstGroupOpened(std::move(status));
    });
    context().map->Follow(&opened);
    ObserveFirstGroup(opened);
    Publish();
    PollLineage();
  }
  HostLoop::OnOpened(opened);
}

void Host::OnClosing(GroupMember& closing) {
  HostLoop::OnClosing(closing);
  if (closing.id() != kFirstGroup) return;
  rehearsal_.reset();
  context().map->Follow(nullptr);
}

void Host::ObserveFirstGroup(GroupMember& opened) {
  opened.cluster().SetObserver([this, &opened] {
    // Before anything of a new format can be written.
    context().TellIo(*this, [agreed = opened.versions().agreed()](HostIo& io) {
      io.lineage().OnAgreed(agreed);
    });
    opened.OnVersionChanged();
    PublishSoon();
    if (cluster_observer_) cluster_observer_();
  });
  opened.directory().observers().Add(this, [this] { PublishSoon(); });
  opened.replica_observers().Add(this, [this, &opened] {
    if (opened.serves() != cluster().serves) PublishSoon();
    Report();
  });
  opened.SetConfObserver([this] {
    NoteWhetherAlone();
    PublishSoon();
    RefreshPeers();
  });
  opened.SetSendObserver([this] {
    if (must_report_) Report();
  });
}

// Uses the configuration in force. A damaged member may only know an old one.
void Host::NoteWhetherAlone() {
  if (!group().whole() || !group().replica().stopped().ok()) return;
  const raft::ConfState conf = group().replica().status().conf;
  const auto another = [this](NodeId voter) { return voter != self(); };
  alone_ = std::ranges::none_of(conf.voters, another) &&
           std::ranges::none_of(conf.voters_outgoing, another);
  context().Tell(*this, env::kMainLoop,
                 [alone = alone_](HostLoop& main) { main.options().note_alone(alone); });
}

// ---- Publishing to all loops ----

void Host::PublishSoon() {
  unpublished_ = true;
  publish_.Request();
}

std::shared_ptr<const ClusterState> Host::ReadCluster() {
  GroupMember& own = group();
  auto state = std::make_shared<ClusterState>();
  state->id = own.cluster().id();
  state->serves = own.serves();
  state->members = own.cluster().Members();
  state->first_members = own.cluster().FirstMembers();
  state->removed = membership::RemovedMembers(own.store());
  std::vector<NodeId> ever = state->removed;
  for (const membership::Member& member : state->members) ever.push_back(member.id);
  for (const NodeId id : ever) {
    if (own.versions().HasPublished(id)) state->speaks[id] = *own.versions().Of(id);
  }
  state->agreed = own.versions().agreed();
  state->alone = alone_;
  state->voters = own.replica().status().conf.voters;
  // A damaged member may only know the time when it was alone.
  if (state->voters == std::vector{self()} && !alone_) state->voters.clear();
  return state;
}

void Host::Publish() {
  if (context().restarts) return;
  unpublished_ = false;
  const auth::Directory& all = group().directory();
  std::shared_ptr<const std::string> exported;
  if (!others_.empty() && std::exchange(users_generation_, all.generation()) != all.generation())
    exported = std::make_shared<std::string>(all.Export());
  const std::shared_ptr<const ClusterState> state = ReadCluster();
  // A late founder gets its copies at once, because a store with two cannot spare one.
  if (runner_ && state->speaks.size() > cluster().speaks.size())
    executor().Post([this] { jobs_.front().Poll(); });
  context().TellAll(*this, [state, exported, closed = all.closed()](HostLoop& loop) {
    loop.SetCluster(state, exported.get(), closed);
  });
  if (!cluster().Removed(self())) return RefreshPeers();
  Report();
  context().TellIo(*this, [](HostIo& io) { io.OnRemoved("it has applied its own removal"); });
}

void Host::PublishCatalog() {
  context().TellAll(*this, [newer = std::make_shared<const Catalog>(context().map->catalog())](
                               HostLoop& loop) { loop.SetCatalog(*newer); });
  if (runner_ || stores().all().empty()) return;
  runner_.emplace(executor(), "", options().replica.election_timeout).ReportTo(board());
  jobs_.emplace_back(*runner_, "move stores", "",
                     std::bind_front(&Controller::Pass, controller_.get()),
                     [this] { return !context().restarts && controller_->Leads(); });
  jobs_.emplace_back(
      *runner_, "spread leaders", "", [this](background::Job&) { return spread_->Pass(); },
      [this] { return !context().restarts; });
}

// ---- Reporting to the main loop ----

FirstGroupStatus Host::ReadStatus() {
  const replica::Replica& replica = group().replica();
  FirstGroupStatus status{unpublished_ ? ReadCluster() : shared_cluster(),
                          replica.status(),
                          {},
                          context().io->log().rejoining()};
  status.raft.leader = replica.leader();
  for (const replica::UnappliedConf& conf : replica.UnappliedConfs()) {
    if (auto added = membership::AddedBy(conf.command.view()))
      status.added.push_back(*std::move(added));
  }
  return status;
}

// The main loop judges each frame by this status until the identity is settled, and votes always.
// Applicants must hear of the first entry.
void Host::Report() {
  FirstGroupStatus status = ReadStatus();
  const bool judged = status.raft.leader == kNobody || status.raft.last_index == LogIndex();
  context().TellIo(*this,
                   [now = std::move(status)](HostIo& io) mutable { io.OnStatus(std::move(now)); });
  must_report_ = judged || identity() == 0;
}

void Host::RefreshPeers() {
  Report();
  context().TellIo(*this, [](HostIo& io) { io.RefreshPeers(); });
}

// An idle leader needs an entry to settle the identity. Publishing its versions again is harmless.
void Host::PollLineage() {
  if (identity() != 0) return;
  env::Executor& own = group().env().executor;
  own.Schedule(own.Now() + options().replica.heartbeat_interval, [this, &own] {
    Report();
    PollLineage();
    const auto needs_entry = [&io = *context().io] { return io.lineage().NeedsEntry(); };
    env::Ask<bool>(own, On(env::kMainLoop).executor(), needs_entry, [this, &own](bool needed) {
      if (!needed) return;
      std::string command;
      command::Encode(command::Kind::kMemberVersion,
                      version::EncodePublished({self(), options().speaks}), &command);
      group().ungated_replica().Propose(command, own.Now() + options().replica.election_timeout,
                                        background::LogFailure("settle the cluster's identity"));
    });
  });
}

}  // namespace cairn::member
