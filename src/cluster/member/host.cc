#include "src/cluster/member/host.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/disk_room.h"
#include "src/cluster/member/groups/controller.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/groups/leader_spread.h"
#include "src/cluster/member/groups/local_groups.h"
#include "src/cluster/member/groups/urgent_groups.h"
#include "src/cluster/member/lanes/group_lanes.h"
#include "src/cluster/member/lanes/lane_sender.h"
#include "src/cluster/member/lineage_keeper.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/member/witness_keeper.h"
#include "src/cluster/membership/introduction.h"
#include "src/cluster/membership/peer_advice.h"
#include "src/cluster/version/versions.h"
#include "src/net/transport/introduction_client.h"
#include "src/net/transport/notice.h"

namespace cairn::member {
namespace {

// While they run, members of an earlier cluster with this member dial it at least once a second.
// One that first dials after this time more likely belongs to a leftover cluster.
constexpr env::Duration kBeginning = env::seconds(60);

}  // namespace

Host::Host(env::Env env, MemberOptions options)
    : env_(env),
      lanes_(std::make_unique<GroupLanes>(env, options.loops, options.read_until)),
      budget_(env.executor, options.store),
      neighbours_(env.executor.Now()),
      options_(std::move(options)),
      began_(env.executor.Now()),
      scope_(env.executor),
      look_at_members_(env.executor, [this] { LookAtMembers(); }),
      tell_of_stores_(env.executor, [this] { OnStoresChanged(); }) {}

Host::~Host() { EndLanes(); }

void Host::EndLanes() { lanes_->End(); }
std::span<env::Executor* const> Host::lanes() const { return lanes_->executors(); }
env::Lane Host::LaneOf(GroupId id) const { return lanes_->LaneOf(id); }

Result<std::unique_ptr<Host>> Host::Open(env::Env env, MemberOptions options,
                                         std::function<Status()> lock_out_old_programs) {
  std::unique_ptr<Host> host(new Host(env, std::move(options)));
  host->lineage_ =
      std::make_unique<LineageKeeper>(env, host->options_, std::move(lock_out_old_programs));
  if (Status s = host->Start(); !s.ok()) return s;
  return host;
}

uint64_t Host::identity() const {
  const transport::Lineage& lineage = lineage_->lineage();
  return lineage.settled ? lineage.identity : 0;
}

Status Host::Start() {
  if (Status s = lineage_->Load(); !s.ok()) return s;
  auto log = MemberLog::Open({env_.executor.io(), env_.files, env_.network}, options_);
  if (!log.ok()) return log.status();
  log_ = std::move(log).value();
  map_ = std::make_unique<MapFollower>(env_, options_, [this] { OnMapChanged(); });
  parts_.emplace(Parts());
  auto first =
      GroupMember::Load(*parts_, FirstRecord(), options_, GroupFiles::Open(env_.files, options_));
  if (!first.ok()) return first.status();
  if (Status s = Listen((*first)->cluster()); !s.ok()) return s;
  StartParts();
  // This may find that the log has lost something, which the catalog must then record.
  if (Status s = (*first)->Start(sender()); !s.ok()) return s;
  if (Status s = map_->Load(*log_); !s.ok()) return s;
  if (stores().version() > 0 && !options_.speaks.Contains(version::kManyGroups)) {
    return version::DoesNotSpeak(version::kManyGroups, options_.speaks);
  }
  if (Status s = groups_->Start(*std::move(first)); !s.ok()) return s;
  LookAtStores();
  if (options_.speaks.Contains(version::kFifth)) AwaitShortManifests();
  return OkStatus();
}

HostParts Host::Parts() {
  return {.loop = env_.executor,
          .env = {scope_, env_.files, env_.network},
          .options = options_,
          .alone = options_.alone_at_start,
          .budget = budget_,
          .neighbours = neighbours_,
          .lanes = *lanes_,
          .log = *log_,
          .map = *map_,
          .connected_since = [this](NodeId peer) { return ConnectedSince(peer); },
          .check_store = env::OnMain([this](GroupId id) { scrubber_->CheckStoreNow(id); }),
          .reopen = env::OnMain([this](GroupId id) { Reopen(id); }),
          .conf_changed =
              [this](GroupId id) {
                if (id != kFirstGroup) return;
                peer_addresses_->Refresh();
                NoteWhetherAlone();
              },
          .serving_changed = env::OnMain([this] { tell_of_stores_.Request(); }),
          .has_open_calls = [this](GroupId id) { return HasOpenCalls(*Find(id)); },
          .halt = env::OnMain([this](const Status& why) { groups_->Halt(why); }),
          .restart = [this] { scope_.Post([this] { Restart(); }); },
          .disks_are_full = [this](GroupMember& group) { return room_->Refuses(group); }};
}

Status Host::Listen(const membership::Cluster& cluster) {
  transport::Options options;
  options.cluster = options_.cluster;
  options.self = options_.self;
  options.self_name = options_.name;
  options.advice = membership::PeerAdvice();
  options.listen = options_.listen_peers;
  // The member's present address by the command line, and the one that the cluster has recorded.
  options.self_urls = options_.self_urls;
  if (const auto me = cluster.Find(options_.self)) {
    for (const std::string& url : me->peer_urls) {
      if (std::ranges::count(options.self_urls, url) == 0) options.self_urls.push_back(url);
    }
  }
  options.formats = {options_.speaks.lowest.value, options_.speaks.highest.value};
  options.agreed_format = [this] { return group().versions().agreed().value; };
  transport::Gate* const gate = lineage_->Guard(options);
  options.introduction = [this] { return Introduce(nullptr); };
  options_.free_ports();
  bridges_ = bridge::Bridges::Make(env_.executor, env_.network, bridge::PortKind::kPeer);
  if (options_.speaks.Contains(version::kFifth))
    bridges_->Follow([this] { return BridgeRoutes(); });
  auto transport = transport::CreateForApplicants(
      {env_.executor, env_.files, *bridges_}, std::move(options), this, gate,
      [this](const transport::Applicant& applicant) { return Introduce(&applicant); });
  if (!transport.ok()) return transport.status();
  transport_ = std::move(transport).value();
  sender_ = transport_.get();
  if (options_.interpose) sender_ = (interposed_ = options_.interpose(*sender_)).get();
  if (lanes_->any())
    sender_ = (lane_sender_ = std::make_unique<LaneSender>(*sender_, lanes_->queue())).get();
  return OkStatus();
}

std::string Host::Introduce(const transport::Applicant* applicant) {
  const bool begun = log_->rejoining() || group().replica().status().last_index > LogIndex(0);
  membership::Introduction own = membership::Introduce(group().cluster(), begun);
  if (begun && applicant != nullptr && applicant_handler_)
    own.offer = applicant_handler_(*applicant);
  return membership::EncodeIntroduction(own);
}

// Older programs would warn of each probe. But a member that has agreed on nothing yet may need a
// bridge to get there.
bridge::Routes Host::BridgeRoutes() {
  GroupMember* first = Find(kFirstGroup);
  if (first == nullptr) return {};
  const version::Version agreed = first->versions().agreed();
  if (agreed > version::kFirst && agreed < version::kFifth) return {};
  std::vector<env::Address> all;
  for (const auto& [id, addresses] : peer_addresses_->peers()) {
    const auto member = first->cluster().Find(id);
    if (member && !member->is_witness) all.insert(all.end(), addresses.begin(), addresses.end());
  }
  return {.thirds = all, .targets = all};
}

bool Host::IsBridged(NodeId peer) const {
  const auto found = peer_addresses_->peers().find(peer);
  return found != peer_addresses_->peers().end() &&
         std::ranges::any_of(found->second, [this](const env::Address& address) {
           return bridges_->IsBridged(address);
         });
}

void Host::StartParts() {
  const replica::Settings& settings = options_.replica;
  GroupObserver& observer = *this;
  groups_ =
      std::make_unique<LocalGroups>(*parts_, options_, sender(), observer, [this] { Restart(); });
  peer_addresses_ =
      std::make_unique<PeerAddresses>(env_.executor, *transport_, options_.self, options_.self_urls,
                                      settings.heartbeat_interval, options_.listed);
  scrubber_ = std::make_unique<Scrubber>(env_, options_.scrub, log_->wal(),
                                         [this](const Status& why) { OnLogDamaged(why); });
  admin_ = std::make_unique<StoreAdmin>(env_.executor, options_, *map_,
                                        [this](NodeId id) { return parts_->Reaches(id); });
  controller_ = std::make_unique<Controller>(*parts_, settings.election_timeout);
  spread_ = std::make_unique<LeaderSpread>(*parts_, *groups_, sender(), settings);
  urgent_ = std::make_unique<UrgentGroups>(*parts_, *groups_, sender(), settings);
  MakeClock();
  WatchDisks();
  if (!options_.speaks.Contains(version::kManyGroups)) return;
  SetFrameHandler(
      kLeadsFrame, kHurryFrame, [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
        const uint64_t number = WireReader(payload.view()).Varint();
        kind == kLeadsFrame ? spread_->OnReport(from, number) : groups_->Hurry(GroupId(number));
      });
  witnesses_ = std::make_unique<WitnessKeeper>(*parts_, options_, sender());
  SetFrameHandler(witness::kGreetingFrame, witness::kGreetingFrame,
                  [this](NodeId from, uint8_t, const SharedBytes& payload) {
                    const auto greeting = witness::DecodeGreeting(payload.view());
                    if (greeting) witnesses_->OnGreeting(from, *greeting);
                  });
}

void Host::MakeClock() {
  const auto find_voters = [this] {
    GroupMember* first = Find(kFirstGroup);
    if (first == nullptr) return std::vector<NodeId>();
    std::vector<NodeId> voters = first->replica().status().conf.voters;
    // A damaged member may only know the time when it was alone.
    if (voters == std::vector{options_.self} && !parts_->alone) voters.clear();
    return voters;
  };
  clock_ = std::make_unique<membership::MajorityClock>(env_.executor, sender(), options_.self,
                                                       find_voters);
  SetFrameHandler(transport::kClockQuestionNotice, transport::kClockAnswerNotice,
                  [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                    if (kind == transport::kClockAnswerNotice) {
                      return clock_->OnAnswer(from, payload.view());
                    }
                    membership::MajorityClock::Answer(env_.executor, sender(), from,
                                                      payload.view());
                  });
}

void Host::WatchDisks() {
  room_ = std::make_unique<DiskRoom>(DiskRoom::Parts{parts_->env, options_.store_folder,
                                                     options_.self, *transport_, sender(),
                                                     [this] { return OpenGroups(); }});
  SetFrameHandler(transport::kNearlyFullNotice, transport::kNearlyFullNotice,
                  [this](NodeId from, uint8_t, const SharedBytes&) { room_->OnNotice(from); });
}

void Host::Restart() {
  if (!std::exchange(restarts_, true)) options_.restart();
}

void Host::Rehearse() {
  const auto peers = [this] {
    std::vector<NodeId> ids;
    for (const transport::PeerStats& peer : transport_->stats()) ids.push_back(peer.peer);
    return ids;
  };
  rehearsal_ =
      std::make_unique<Rehearsal>(env_.executor, group().replica(), sender(), group().versions(),
                                  options_.self, peers, options_.replica.election_timeout);
}

// A group with a damaged state needs the damaged entries of the log, so its handler decides.
void Host::OnLogDamaged(const Status& why) {
  const std::vector<GroupMember*> open = OpenGroups();
  if (open.empty()) return;
  const auto damaged = std::ranges::find_if(open, [](GroupMember* g) { return !g->damage().ok(); });
  (damaged != open.end() ? *damaged : open.front())->failures().OnLogDamaged(why);
}

// ---- Groups ----

GroupMember& Host::group() {
  GroupMember* first = Find(kFirstGroup);
  CHECK(first != nullptr, "the member goes on although it was told to restart");
  return *first;
}

GroupMember* Host::Find(GroupId id) {
  GroupMember* const found = groups_->Find(id);
  if (found != nullptr && found->lane() != env::kMainLoop) env::Enter(found->lane());
  return found;
}

std::vector<GroupMember*> Host::OpenGroups() {
  env::EnterMain();
  return groups_->OpenGroups();
}

CopyStatus Host::StatusOf(GroupId id) const { return groups_->StatusOf(id); }

void Host::Hurry(GroupId id) {
  env::EnterMain();
  urgent_->Add(id);
}

void Host::HandOverStores(env::Task done) { spread_->HandOverAll(std::move(done)); }

void Host::Reopen(GroupId id) { groups_->Reopen(id); }

void Host::AddObserver(GroupObserver* observer) {
  observers_.push_back(observer);
  for (GroupMember* open : OpenGroups()) observer->OnOpened(*open);
}

void Host::RemoveObserver(GroupObserver* observer) { std::erase(observers_, observer); }

void Host::OnOpened(GroupMember& opened) {
  opened.SetClock(clock_.get());
  if (opened.files() != nullptr) {
    if (short_manifests_) opened.files()->AllowShortManifest();
    scrubber_->Add(opened.id(), opened.store(), *opened.files(),
                   [&opened](const Status& why) { opened.failures().OnFailure(why); });
  }
  if (opened.id() == kFirstGroup) {
    if (options_.speaks.Contains(version::kRehearsal)) Rehearse();
    lineage_->Follow(&opened);
    map_->Follow(&opened);
    peer_addresses_->Follow(opened.replica(), opened.cluster());
    opened.cluster().SetObserver([this] {
      lineage_->RecordAgreedFormat();
      look_at_members_.Request();
      if (cluster_observer_) cluster_observer_();
    });
    NoteWhetherAlone();
    LookAtMembers();
    for (const NodeId stranger : peer_addresses_->strangers()) opened.OnStranger(stranger);
  }
  if (store_defaults_.compaction) opened.SetAutoCompaction(*store_defaults_.compaction);
  for (GroupObserver* observer : observers_) observer->OnOpened(opened);
}

void Host::SetStoreDefaults(StoreDefaults defaults) {
  const StoreDefaults before = std::exchange(store_defaults_, std::move(defaults));
  if (store_defaults_.compaction != before.compaction) {
    for (GroupMember* const open : OpenGroups())
      open->SetAutoCompaction(store_defaults_.compaction.value_or(options_.auto_compaction));
  }
  OnStoresChanged();
}

// Notifies in reverse order, because later observers may depend on earlier ones.
void Host::OnClosing(GroupMember& closing) {
  for (size_t i = observers_.size(); i > 0; --i) observers_[i - 1]->OnClosing(closing);
  scrubber_->Remove(closing.id());
  if (closing.id() != kFirstGroup) return;
  rehearsal_.reset();
  peer_addresses_->Unfollow();
  map_->Follow(nullptr);
  lineage_->Follow(nullptr);
}

void Host::OnStoresChanged() {
  if (restarts_) return;
  for (GroupObserver* observer : observers_) observer->OnStoresChanged();
}

bool Host::HasOpenCalls(GroupMember& leaving) {
  return std::ranges::any_of(observers_,
                             [&](GroupObserver* o) { return o->HasOpenCalls(leaving); });
}

void Host::OnMapChanged() {
  groups_->OnMapChanged();
  OnStoresChanged();
  if (!looks_at_stores_) LookAtStores();
}

void Host::LookAtStores() {
  looks_at_stores_ = !stores().all().empty() && !restarts_;
  if (!looks_at_stores_) return;
  scope_.Schedule(scope_.Now() + options_.replica.election_timeout, [this] { LookAtStores(); });
  controller_->Look();
  spread_->Look();
}

void Host::AwaitShortManifests() {
  GroupMember* first = Find(kFirstGroup);
  short_manifests_ = first != nullptr && first->versions().agreed() >= version::kFifth;
  if (!short_manifests_) {
    scope_.Schedule(scope_.Now() + env::seconds(1), [this] { AwaitShortManifests(); });
    return;
  }
  for (GroupMember* open : OpenGroups()) {
    if (open->files() != nullptr) open->files()->AllowShortManifest();
  }
}

// ---- Membership ----

void Host::LookAtMembers() {
  if (restarts_) return;
  if (group().cluster().Removed(options_.self)) {
    return OnRemoved("it has applied its own removal");
  }
  peer_addresses_->Refresh();
  for (GroupMember* open : OpenGroups()) open->FollowFirstGroup();
}

// Uses the configuration in force. A damaged member may only know an old one.
void Host::NoteWhetherAlone() {
  if (!group().whole() || !group().replica().stopped().ok()) return;
  const raft::ConfState conf = group().replica().status().conf;
  const auto another = [this](NodeId voter) { return voter != options_.self; };
  parts_->alone = std::ranges::none_of(conf.voters, another) &&
                  std::ranges::none_of(conf.voters_outgoing, another);
  options_.note_alone(parts_->alone);
}

void Host::OnRemoved(const std::string& how) {
  if (removed_) return;
  log::Warn("this member was removed from the cluster and stops for good",
            {{"member", options_.self}, {"known-because", how}});
  EndForGood("this member was removed from the cluster");
}

void Host::EndForGood(std::string_view why) {
  removed_ = true;
  groups_->Halt(Status(StatusCode::kUnavailable, std::string(why)));
  env_.executor.Post([removed = options_.removed] { removed(); });
}

transport::Receiver::Stranger Host::OnStranger(NodeId node, const std::vector<std::string>& urls) {
  const Stranger stranger = peer_addresses_->OnStranger(node, urls);
  if (stranger == Stranger::kAdded) group().OnStranger(node);
  return stranger;
}

void Host::OnAnnounced(NodeId node, const std::vector<std::string>& urls) {
  peer_addresses_->OnAnnounced(node, urls);
}

void Host::OnRemovedBy(NodeId peer) { OnRemoved("member " + log::Hex(peer.value) + " says so"); }

// Ids are derived from URLs and the cluster's token. Suppose that a cluster has just begun with
// this member alone, and a member of another cluster knows it. Then this member has run before and
// lost its data, and would serve an empty state. Later on, the other cluster is more likely a
// leftover, so its member is only refused.
void Host::OnSoughtByAnotherCluster(NodeId node) {
  const bool founder = options_.alone_at_start && !options_.had_log;
  if (!founder || removed_ || env_.executor.Now() - began_ > kBeginning) return;
  const membership::Member& self = options_.members.front();  // and the only one
  log::Error(
      "this member has just begun a cluster alone, but a member of another cluster knows it. So it "
      "has run before and lost its data, and stops for good. (If the other member is left over "
      "from an abandoned cluster, stop it or use another --initial-cluster-token, and start with "
      "an empty directory.)",
      {{"known-by", node},
       {"what-to-do",
        HowToReplace(self.name) +
            ", and start it with an empty directory and --initial-cluster-state=existing"}});
  EndForGood("this member has run before and lost its data");
}

// ---- Messages and events for the groups ----

void Host::SetFrameHandler(uint8_t first, uint8_t last, const FrameHandler& handler) {
  for (int kind = first; kind <= last; ++kind) {
    frame_handlers_[static_cast<uint8_t>(kind)] = handler;
    frame_routers_.erase(static_cast<uint8_t>(kind));
  }
}

void Host::SetFrameRouter(uint8_t first, uint8_t last, const FrameRouter& router) {
  for (int kind = first; kind <= last; ++kind) frame_routers_[static_cast<uint8_t>(kind)] = router;
}

// This runs beside the lanes.
bool Host::MaybePostToLane(NodeId from, uint8_t kind, SharedBytes& payload) {
  if (const std::optional<GroupId> id = GroupOfFrame(kind, payload.view())) {
    GroupMember* const to = groups_->Find(*id);
    if (to == nullptr || to->lane() == env::kMainLoop) return false;
    to->env().executor.Post([to, from, kind, bytes = std::move(payload)]() mutable {
      to->OnFrame(from, kind, std::move(bytes));
    });
    return true;
  }
  const auto router = frame_routers_.find(kind);
  if (router == frame_routers_.end()) return false;
  const env::Lane lane = router->second(kind, payload.view());
  if (lane == env::kMainLoop) return false;
  lanes()[lane]->Post([this, from, kind, bytes = std::move(payload)]() mutable {
    if (frame_routers_.contains(kind)) frame_handlers_.at(kind)(from, kind, std::move(bytes));
  });
  return true;
}

void Host::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  if (lanes_->any() && MaybePostToLane(from, kind, payload)) return;
  env::StopLanes();
  if (const std::optional<GroupId> id = GroupOfFrame(kind, payload.view())) {
    return groups_->Deliver(*id, from, kind, std::move(payload));
  }
  if (const auto handler = frame_handlers_.find(kind); handler != frame_handlers_.end()) {
    if (handler->second) handler->second(from, kind, std::move(payload));
    return;
  }
  if (kind == transport::kAddressesNotice) return peer_addresses_->OnHearsay(payload.view());
  if (transport::IsNotice(kind)) {
    if (notice_observer_) notice_observer_(from, kind, payload.view());
    return;
  }
  if (kind == kRehearsalFrame && rehearsal_) return;
  groups_->Deliver(kFirstGroup, from, kind, std::move(payload));  // which reports it as unknown
}

std::optional<env::Time> Host::ConnectedSince(NodeId peer) const {
  for (const transport::PeerStats& stats : peer_stats()) {
    if (stats.peer == peer && stats.connected) return stats.connected_since;
  }
  return std::nullopt;
}

// The news must not overtake the frames that wait for a lane.
void Host::TellReplicas(const std::function<void(replica::Replica&)>& tell) {
  for (GroupMember* open : OpenGroups()) {
    if (open->lane() == env::kMainLoop) {
      tell(open->replica());
    } else {
      open->env().executor.Post([open, tell] { tell(open->replica()); });
    }
  }
}

void Host::OnPeerConnected(NodeId peer) {
  if (lane_sender_) lane_sender_->SetConnected(peer, true);
  peer_addresses_->OnConnected(peer);
  clock_->OnPeerConnected(peer);
  TellReplicas([peer](replica::Replica& replica) { replica.OnPeerConnected(peer); });
}

void Host::OnPeerDisconnected(NodeId peer, const Status& why) {
  if (lane_sender_) lane_sender_->SetConnected(peer, false);
  TellReplicas([peer, why](replica::Replica& replica) { replica.OnPeerDisconnected(peer, why); });
}

}  // namespace cairn::member
