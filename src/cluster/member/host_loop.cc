#include "src/cluster/member/host_loop.h"

#include <algorithm>
#include <utility>

#include "src/cluster/member/disk_room.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/groups/local_groups.h"
#include "src/cluster/member/groups/urgent_groups.h"
#include "src/cluster/member/host_context.h"
#include "src/net/transport/notice.h"

namespace cairn::member {

HostLoop::HostLoop(std::shared_ptr<HostContext> context, env::Lane lane,
                   mvcc::MemoryBudget* sibling)
    : context_(std::move(context)),
      env_(context_->loops.EnvOf(lane)),
      budget_(env_.executor, context_->options.store, sibling),
      tell_of_stores_(env_.executor, [this] { OnStoresChanged(); }),
      tell_of_cluster_(env_.executor,
                       [this] {
                         for (GroupObserver* observer : observers_) {
                           if (!context_->restarts) observer->OnClusterChanged();
                         }
                       }),
      publish_statuses_(env_.executor, [this] { PublishStatuses(); }),
      statuses_(context_->loops.size(), std::make_shared<Statuses>()) {
  context_->views[lane] = this;
  auto known = std::make_shared<ClusterState>();
  known->id = context_->options.cluster;
  known->alone = context_->options.alone_at_start;
  cluster_ = std::move(known);
}

HostLoop::~HostLoop() = default;

void HostLoop::StartParts() {
  if (!is_main_)
    loop_sender_ =
        std::make_unique<LoopSender>(On(env::kMainLoop).executor(), context_->refused_frames);
  sender_ = is_main_ ? &context_->io->sender() : loop_sender_.get();
  groups_ = std::make_unique<LocalGroups>(*this);
  scrubber_ = std::make_unique<Scrubber>(executor(), options().scrub, context_->scrubbed);
  admin_.emplace(*this, options(), *context_->map,
                 [&control = context_->first()](NodeId id) { return control.Reaches(id); });
  urgent_ = std::make_unique<UrgentGroups>(*this);
  clock_.emplace(executor(), sender(), self(), [this] { return cluster().voters; });
  room_ = std::make_unique<DiskRoom>(*this);
  if (is_main_) HandleMainFrames();
}

// The main loop answers at once, and passes on what concerns other loops.
void HostLoop::HandleMainFrames() {
  SetFrameHandler(transport::kClockQuestionNotice, transport::kClockAnswerNotice,
                  [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                    if (kind == transport::kClockQuestionNotice)
                      return membership::MajorityClock::Answer(executor(), sender(), from,
                                                               payload.view());
                    context_->TellAll(*this, [from, payload](HostLoop& loop) {
                      loop.clock_->OnAnswer(from, payload.view());
                    });
                  });
  SetFrameHandler(transport::kNearlyFullNotice, transport::kNearlyFullNotice,
                  [this](NodeId from, uint8_t, const SharedBytes&) {
                    context_->TellAll(*this,
                                      [from](HostLoop& loop) { loop.room_->OnNotice(from); });
                  });
  SetFrameHandler(
      kPrioritizeFrame, kPrioritizeFrame, [this](NodeId, uint8_t, const SharedBytes& payload) {
        const GroupId id(WireReader(payload.view()).Varint());
        context_->Tell(*this, LaneOf(id), [id](HostLoop& loop) { loop.groups_->Prioritize(id); });
      });
}

// ---- The loops ----

const MemberOptions& HostLoop::options() const { return context_->options; }
std::span<HostView* const> HostLoop::views() const { return context_->views; }
background::Board& HostLoop::board() const { return context_->board; }

// They take the loops before the first group's, because named stores take those after it.
HostView& HostLoop::OfKind(std::string_view kind) const {
  const size_t loops = views().size() - 1;
  if (loops == 0) return On(env::kMainLoop);
  size_t before = 0;
  for (const auto& [name, each] : options().kinds) {
    if (!each.single) continue;
    ++before;
    if (name == kind)
      return On(static_cast<env::Lane>(1 + (first().lane() - 1 + before * (loops - 1)) % loops));
  }
  CHECK(false, "the kind is not StoreKind::single");
  return first();
}

env::Lane HostLoop::LaneOf(GroupId id) const {
  for (const auto& [single, its_lane] : Own(single_stores_)) {
    if (single == id) return its_lane;
  }
  return LaneById(id, views().size());
}

// The answer comes behind all that was posted to this loop before it.
env::Time HostLoop::ReadUntil() {
  if (std::exchange(read_until_asked_, true)) return read_until_;
  env::Executor& main = On(env::kMainLoop).executor();
  const auto ask = [&main, &until = options().read_until,
                    now = executor().Now()](const env::Reply<env::Time>& back) {
    // The turn that gets the question may have looked at its sockets long before.
    main.Post([&main, &until, now, back] {
      // The main loop sends us its frames at the end of its turn. The answer must arrive after them.
      main.AtTurnEnd([back, read = until ? std::min(until(), now) : now] { back(read); });
    });
  };
  env::Ask<env::Time>(executor(), main, ask, [this](env::Time answer) {
    read_until_ = answer;
    read_until_asked_ = false;
  });
  return read_until_;
}

void HostLoop::Halt(const Status& why) {
  context_->TellAll(*this, [why](HostLoop& loop) { loop.groups_->Halt(why); });
}

void HostLoop::Restart() {
  if (context_->restarts.exchange(true)) return;
  context_->Tell(*this, env::kMainLoop, [](HostLoop& main) { main.options().restart(); });
}

void HostLoop::RestartSoon() {
  context_->TellFirst(*this, [](Host& host) { host.OnRestartWanted(); });
}

// ---- Groups ----

GroupMember* HostLoop::Find(GroupId id) {
  GroupMember* const found = Own(groups_)->Find(id);
  DCHECK(found != nullptr || LaneOf(id) == lane() ||
             (id != kFirstGroup && stores().Find(id) == nullptr),
         "the group is on another loop");
  return found;
}

GroupMember& HostLoop::group() {
  GroupMember* const found = Find(kFirstGroup);
  CHECK(found != nullptr, "the first group is on another loop, or the member was told to restart");
  return *found;
}

std::vector<GroupMember*> HostLoop::OpenGroups() { return Own(groups_)->OpenGroups(); }

std::vector<StoreCopy*> HostLoop::OpenCopies() {
  const std::vector<GroupMember*> open = OpenGroups();
  return {open.begin(), open.end()};
}

CopyStatus HostLoop::StatusOf(GroupId id) const {
  const env::Lane its_lane = LaneOf(id);
  if (its_lane == lane()) return groups_->StatusOf(id);
  const Statuses& known = *statuses_[its_lane];
  const auto found = known.find(id);
  if (found != known.end() && found->second.stage != CopyStatus::Stage::kNone) return found->second;
  // Its loop has the same map, and will tell of it in a moment.
  const placement::StoreRecord* const store = stores().Find(id);
  const bool wanted = id == kFirstGroup || (store != nullptr && store->HasCopyOn(self()));
  return {wanted ? CopyStatus::Stage::kOpening : CopyStatus::Stage::kNone};
}

void HostLoop::Prioritize(GroupId id) {
  context_->Tell(*this, LaneOf(id), [id](HostLoop& loop) { loop.urgent_->Add(id); });
}

void HostLoop::Reopen(GroupId id) {
  context_->Tell(*this, LaneOf(id), [id](HostLoop& loop) { loop.groups_->Reopen(id); });
}

void HostLoop::AddObserver(GroupObserver* observer) {
  observers_.push_back(observer);
  for (GroupMember* open : OpenGroups()) observer->OnOpened(*open);
}

void HostLoop::RemoveObserver(GroupObserver* observer) { std::erase(observers_, observer); }

void HostLoop::OnOpened(GroupMember& opened) {
  if (opened.files() != nullptr) {
    opened.files()->AllowShortManifest();
    scrubber_->Add(opened.id(), opened.store(), *opened.files(),
                   [&opened](const Status& why) { opened.failures().OnFailure(why); });
  }
  if (store_defaults_.compaction) opened.SetAutoCompaction(*store_defaults_.compaction);
  for (GroupObserver* observer : observers_) observer->OnOpened(opened);
}

// Notifies in reverse order, because later observers may depend on earlier ones.
void HostLoop::OnClosing(GroupMember& closing) {
  for (size_t i = observers_.size(); i > 0; --i) observers_[i - 1]->OnClosing(closing);
  scrubber_->Remove(closing.id());
}

bool HostLoop::HasOpenCalls(GroupMember& leaving) {
  return std::ranges::any_of(observers_,
                             [&](GroupObserver* o) { return o->HasOpenCalls(leaving); });
}

void HostLoop::OnStoresChanged() {
  if (context_->restarts) return;
  for (GroupObserver* observer : observers_) observer->OnStoresChanged();
}

// ---- Published values ----

void HostLoop::OnCopyChanged(bool tell) {
  if (tell) tell_of_stores_.Request();
  if (views().size() == 1) return;
  others_must_tell_ = others_must_tell_ || tell;
  publish_statuses_.Request();
}

void HostLoop::PublishStatuses() {
  context_->TellAll(*this,
                    [from = lane(), all = std::make_shared<const Statuses>(groups_->Statuses()),
                     tell = std::exchange(others_must_tell_, false)](HostLoop& loop) {
                      loop.statuses_[from] = all;
                      if (tell && loop.lane() != from) loop.tell_of_stores_.Request();
                    });
}

void HostLoop::SetCatalog(const Catalog& newer) {
  catalog_.rejoining = newer.rejoining;
  if (newer.map.version() == catalog_.map.version() && newer.doubtful == catalog_.doubtful) return;
  catalog_ = newer;
  single_stores_.clear();
  for (const auto& [name, kind] : options().kinds) {
    const placement::StoreRecord* const store = kind.single ? stores().Find(name) : nullptr;
    if (store != nullptr && store->kind == name)
      single_stores_.emplace_back(store->group, OfKind(name).lane());
  }
  groups_->OnMapChanged();
  OnStoresChanged();
}

void HostLoop::SetCluster(std::shared_ptr<const ClusterState> newer, const std::string* exported,
                          bool closed) {
  const auto before = std::exchange(cluster_, std::move(newer));
  if (exported != nullptr && this != &first()) users_.Mirror(*exported, closed);
  tell_of_cluster_.Request();
  const ClusterState& now = *cluster_;
  if (now.members == before->members && now.agreed == before->agreed &&
      now.serves == before->serves)
    return;
  for (GroupMember* open : OpenGroups()) open->FollowFirstGroup();
}

const auth::Directory& HostLoop::users() const {
  GroupMember* const own = Own(groups_)->Find(kFirstGroup);
  return own != nullptr ? own->directory() : users_;
}

void HostLoop::SetDefaults(StoreDefaults defaults) {
  const StoreDefaults before = std::exchange(store_defaults_, std::move(defaults));
  if (store_defaults_.compaction != before.compaction) {
    for (GroupMember* const open : OpenGroups())
      open->SetAutoCompaction(store_defaults_.compaction.value_or(options().auto_compaction));
  }
  OnStoresChanged();
}

uint64_t HostLoop::identity() const { return context_->identity; }

const membership::MajorityClock& HostLoop::UseClock() {
  executor().AssertCurrent();
  clock_->Start();
  return *clock_;
}

// ---- Figures ----

void HostLoop::PublishFigures() {
  if (!is_main_ || views().size() == 1) return;
  const auto figures =
      std::make_shared<IoFigures>(IoFigures{log_stats(), log_syncs(), peer_stats(), {}});
  for (const transport::PeerStats& peer : figures->peers) {
    if (IsBridged(peer.peer)) figures->bridged.push_back(peer.peer);
  }
  context_->TellAll(*this, [figures](HostLoop& loop) { loop.figures_ = figures; });
}

wal::Stats HostLoop::log_stats() const {
  return Own(is_main_) ? context_->io->log().wal().stats() : figures_->log;
}

DurationHistogram HostLoop::log_syncs() const {
  return Own(is_main_) ? context_->io->syncs() : figures_->syncs;
}

std::vector<transport::PeerStats> HostLoop::peer_stats() const {
  if (!Own(is_main_)) return figures_->peers;
  std::vector<transport::PeerStats> peers = context_->io->transport().stats();
  const auto refused = context_->refused_frames.Lock();
  for (transport::PeerStats& stats : peers) stats.frames_dropped += (*refused)[stats.peer];
  return peers;
}

bool HostLoop::IsBridged(NodeId peer) const {
  return Own(is_main_) ? context_->io->IsBridged(peer)
                       : std::ranges::count(figures_->bridged, peer) > 0;
}

ScrubStats HostLoop::scrub_stats() const {
  const ScrubCounters& all = context_->scrubbed;
  return {all.rounds, all.bytes, all.damages};
}

std::optional<env::Time> HostLoop::ConnectedSince(NodeId peer) const {
  for (const transport::PeerStats& stats : peer_stats()) {
    if (stats.peer == peer && stats.connected) return stats.connected_since;
  }
  return std::nullopt;
}

// ---- Frames ----

void HostLoop::SetFrameHandler(uint8_t first, uint8_t last, const FrameHandler& handler) {
  executor().AssertCurrent();
  for (size_t kind = first; kind <= last; ++kind) {
    frame_handlers_[static_cast<uint8_t>(kind)] = handler;
    context_->frame_takers[kind] = this;
  }
}

void HostLoop::SetFrameRouter(uint8_t first, uint8_t last, const FrameRouter& router) {
  On(env::kMainLoop).executor().AssertCurrent();
  for (int kind = first; kind <= last; ++kind)
    context_->frame_routers[static_cast<uint8_t>(kind)] = router;
}

void HostLoop::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  if (const std::optional<GroupId> id = GroupOfFrame(kind, payload.view()))
    return groups_->Deliver(*id, from, kind, std::move(payload));
  const auto handler = frame_handlers_.find(kind);
  if (handler == frame_handlers_.end()) return OnOtherFrame(from, kind, payload);
  if (handler->second) handler->second(from, kind, std::move(payload));
}

void HostLoop::OnPeerConnected(NodeId peer, PeerQueue* queue) {
  if (loop_sender_) loop_sender_->SetQueue(peer, queue);
  clock_->OnPeerConnected(peer);
  for (GroupMember* open : OpenGroups()) open->replica().OnPeerConnected(peer);
}

void HostLoop::OnPeerDisconnected(NodeId peer, const Status& why) {
  if (loop_sender_) loop_sender_->SetQueue(peer, nullptr);
  for (GroupMember* open : OpenGroups()) open->replica().OnPeerDisconnected(peer, why);
}

}  // namespace cairn::member
