#include "src/cluster/member/host_io.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/host_context.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/peer_advice.h"
#include "src/net/transport/notice.h"

namespace cairn::member {
namespace {

// While they run, members of an earlier cluster with this member dial it at least once a second.
// One that first dials after this time more likely belongs to a leftover cluster.
constexpr env::Duration kBeginning = env::seconds(60);
constexpr size_t kMostOffers = 256;
// For a loop that is stuck. A small frame keeps its connection's whole buffer, so with many waiting it is
// copied. With even more, those of groups are dropped, which Raft makes up for.
constexpr size_t kSmallFrameBytes = 8 << 10;
constexpr size_t kManyQueuedFrames = 256;
constexpr size_t kMostQueuedFrames = 100'000;
// A loop that is stuck must not hide the damage. The scrubber finds it again in its next round.
constexpr env::Duration kAskOfDamageFor = env::seconds(10);

}  // namespace

HostIo::HostIo(HostContext& context, env::Env env, std::function<Status()> lock_out_old_programs)
    : context_(context),
      env_(env),
      options_(context.options),
      lineage_(env, options_, first_,
               {.lock_out_old_programs = std::move(lock_out_old_programs),
                .stop_first_group = [this](const Status& why) { StopFirstGroup(why); },
                .identity = context.identity,
                .required_format = context.required_format}) {}

HostLoop& HostIo::main() const { return context_.At(env::kMainLoop); }

Status HostIo::OpenLog() {
  if (Status s = lineage_.Load(); !s.ok()) return s;
  auto opened = MemberLog::Open(env_, options_);
  if (!opened.ok()) return opened.status();
  log_ = std::move(opened).value();
  log_->wal().SetSyncObserver([this](env::Duration took) { syncs_.Observe(took); });
  return OkStatus();
}

Status HostIo::Listen(const membership::Cluster& cluster) {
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
  options.agreed_format = [this] {
    return std::max(lineage_.agreed(), options_.speaks.oldest_served()).value;
  };
  transport::Gate* const gate = lineage_.Guard(options);
  options.introduction = [this] { return Introduce(nullptr); };
  options_.free_ports();
  bridges_ = bridge::Bridges::Make(env_.executor, env_.network, bridge::PortKind::kPeer);
  bridges_->Follow([this] { return BridgeRoutes(); });
  auto made = transport::CreateForApplicants(
      {env_.executor, env_.files, *bridges_}, std::move(options), this, gate,
      [this](const transport::Applicant& applicant) { return Introduce(&applicant); });
  if (!made.ok()) return made.status();
  transport_ = std::move(made).value();
  if (options_.interpose) interposed_ = options_.interpose(*transport_);
  peer_addresses_ = std::make_unique<PeerAddresses>(
      env_.executor, *transport_, options_, first_,
      [this] { context_.TellFirst(main(), [](Host& host) { host.RefreshPeers(); }); });
  return OkStatus();
}

// Once all loops have their parts.
void HostIo::Start() {
  main().SetFrameHandler(transport::kAddressesNotice, transport::kAddressesNotice,
                         [this](NodeId, uint8_t, const SharedBytes& payload) {
                           peer_addresses_->OnHearsay(payload.view());
                         });
  std::vector<Scrubber*> scrubbers;
  scrubbers.reserve(context_.views.size());
  for (const HostView* view : context_.views)
    scrubbers.push_back(&context_.At(view->lane()).scrubber());
  main().scrubber().Lead(
      log_->wal(), [this](const Status& why) { OnLogDamaged(why); }, scrubbers);
  if (context_.views.size() > 1)
    figures_.Every(env::seconds(1), [this] { main().PublishFigures(); });
}

std::string HostIo::Introduce(const transport::Applicant* applicant) {
  const ClusterState& cluster = *first_.cluster;
  const bool begun = first_.rejoining || first_.raft.last_index > LogIndex(0);
  membership::Introduction own{cluster.id, cluster.first_members, cluster.members, begun};
  if (!begun || applicant == nullptr) return membership::EncodeIntroduction(own);
  if (offers_.size() >= kMostOffers) offers_.clear();
  // With one loop, the answer is there at once.
  using Answer = std::optional<membership::Offer>;
  Host& first = context_.first();
  env::Ask<Answer>(
      main().executor(), first.executor(),
      [&first, asking = *applicant] { return first.OnApplicant(asking); },
      [this, nonce = applicant->nonce](Answer offer) { offers_[nonce] = std::move(offer); });
  const auto known = offers_.extract(applicant->nonce);
  own.offer = known ? known.mapped() : membership::Offer();
  return membership::EncodeIntroduction(own);
}

bridge::Routes HostIo::BridgeRoutes() const {
  if (first_.cluster == nullptr) return {};
  std::vector<env::Address> all;
  for (const auto& [id, addresses] : peer_addresses_->peers()) {
    const auto member = first_.cluster->Find(id);
    if (member && !member->is_witness) all.insert(all.end(), addresses.begin(), addresses.end());
  }
  return {.thirds = all, .targets = all};
}

bool HostIo::IsBridged(NodeId peer) const {
  const auto found = peer_addresses_->peers().find(peer);
  return found != peer_addresses_->peers().end() &&
         std::ranges::any_of(found->second, [this](const env::Address& address) {
           return bridges_->IsBridged(address);
         });
}

// The running member still knows everything that the log said. The log no longer writes to the
// damaged segment, and the replicas cut it away once the states' files hold its entries
// (Wal::DamagedUpTo). A group whose state is damaged too cannot do that.
void HostIo::OnLogDamaged(const Status& why) {
  const auto needs_log = [](HostView& loop) {
    return std::ranges::any_of(loop.OpenGroups(),
                               [](StoreCopy* copy) { return !copy->damage().ok(); });
  };
  main().AskAll<bool>(
      env_.executor.Now() + kAskOfDamageFor, needs_log, [this, why](const auto& needed) {
        if (why.code() == StatusCode::kDataLoss &&
            std::ranges::count(needed, std::optional(true)) == 0) {
          return log::Error(
              "the log is damaged; the state's files take over the damaged part, and the log "
              "continues "
              "without it",
              {{"error", why}});
        }
        log::Error("the log is damaged; the member is opened anew", {{"error", why}});
        main().RestartSoon();
      });
}

// ---- The first group ----

// Its state may be older than before, or lost.
void HostIo::OnFirstGroupOpened(FirstGroupStatus status) {
  first_ = std::move(status);
  first_refusal_ = OkStatus();
  lineage_.OnOpened();
  peer_addresses_->KeepAllAsStrangers();
  if (!WasRemoved(options_.self)) RefreshPeers();
  for (const NodeId stranger : peer_addresses_->strangers()) TellOfStranger(stranger);
}

void HostIo::OnStatus(FirstGroupStatus status) {
  first_ = std::move(status);
  lineage_.Lead();
}

void HostIo::RefreshPeers() {
  peer_addresses_->Refresh();
  main().PublishFigures();
}

// On a group loop, its next write may be on its way already.
void HostIo::StopFirstGroup(const Status& why) {
  first_refusal_ = why;
  context_.TellFirst(main(), [why](Host& host) { host.group().replica().Stop(why); });
}

void HostIo::OnRemoved(const std::string& how) {
  if (removed_) return;
  log::Warn("this member was removed from the cluster and stops for good",
            {{"member", options_.self}, {"known-because", how}});
  EndForGood("this member was removed from the cluster");
}

void HostIo::EndForGood(std::string_view why) {
  removed_ = true;
  main().Halt(Status(StatusCode::kUnavailable, std::string(why)));
  env_.executor.Post([removed = options_.removed] { removed(); });
}

// ---- Events of the transport ----

void HostIo::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  HostLoop& taker = context_.views.size() == 1 ? main() : TakerOf(kind, payload.view());
  if (&taker == &main()) return taker.OnFrame(from, kind, std::move(payload));
  std::atomic<size_t>& queued = queued_frames_[taker.lane()];
  if (const size_t waiting = queued.load(std::memory_order_relaxed); waiting >= kManyQueuedFrames) {
    if (waiting >= kMostQueuedFrames && GroupOfFrame(kind, payload.view())) return;
    if (payload.size() <= kSmallFrameBytes) payload = SharedBytes::Copy(payload.view());
  }
  queued.fetch_add(1, std::memory_order_relaxed);
  taker.executor().Post([&taker, &queued, from, kind, bytes = std::move(payload)]() mutable {
    queued.fetch_sub(1, std::memory_order_relaxed);
    taker.OnFrame(from, kind, std::move(bytes));
  });
}

HostLoop& HostIo::TakerOf(uint8_t kind, std::string_view payload) const {
  if (const std::optional<GroupId> id = GroupOfFrame(kind, payload))
    return context_.At(main().LaneOf(*id));
  if (const auto router = context_.frame_routers.find(kind); router != context_.frame_routers.end())
    return context_.At(router->second(kind, payload));
  HostLoop* const taker = context_.frame_takers[kind];
  return taker != nullptr ? *taker : context_.first();
}

PeerQueue* HostIo::NoteConnected(NodeId peer, bool connected) {
  if (context_.views.size() == 1) return nullptr;
  PeerQueue& queue = queues_.try_emplace(peer, env_.executor, sender(), peer).first->second;
  queue.SetConnected(connected);
  main().PublishFigures();
  return &queue;
}

void HostIo::OnPeerConnected(NodeId peer) {
  PeerQueue* const queue = NoteConnected(peer, true);
  peer_addresses_->OnConnected(peer);
  context_.TellAll(main(), [peer, queue](HostLoop& loop) { loop.OnPeerConnected(peer, queue); });
}

void HostIo::OnPeerDisconnected(NodeId peer, const Status& why) {
  NoteConnected(peer, false);
  context_.TellAll(main(), [peer, why](HostLoop& loop) { loop.OnPeerDisconnected(peer, why); });
}

transport::Receiver::Stranger HostIo::OnStranger(NodeId node,
                                                 const std::vector<std::string>& urls) {
  const Stranger stranger = peer_addresses_->OnStranger(node, urls);
  if (stranger == Stranger::kAdded) TellOfStranger(node);
  return stranger;
}

void HostIo::TellOfStranger(NodeId node) {
  context_.TellFirst(main(), [node](Host& host) { host.group().OnStranger(node); });
}

void HostIo::OnRemovedBy(NodeId peer) { OnRemoved("member " + log::Hex(peer.value) + " says so"); }

// Ids are derived from URLs and the cluster's token. Suppose that a cluster has just begun with
// this member alone, and a member of another cluster knows it. Then this member has run before and
// lost its data, and would serve an empty state. Later on, the other cluster is more likely a
// leftover, so its member is only refused.
void HostIo::OnSoughtByAnotherCluster(NodeId node) {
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

}  // namespace cairn::member
