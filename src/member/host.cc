#include "src/member/host.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/etcd/state/version_applier.h"
#include "src/member/lost_log.h"
#include "src/membership/introduction.h"
#include "src/transport/notice.h"

namespace cairn::member {
namespace {

// While they run, members of an earlier cluster with this member dial it at least once a second.
// One that first dials after this time more likely belongs to a leftover cluster.
constexpr env::Duration kBeginning = env::seconds(60);

}  // namespace

Host::Host(env::Env env, MemberOptions options)
    : env_(env),
      options_(std::move(options)),
      began_(env.executor.Now()),
      look_at_members_(env.executor, [this] { LookAtMembers(); }) {}

Result<std::unique_ptr<Host>> Host::Open(env::Env env, MemberOptions options) {
  std::unique_ptr<Host> host(new Host(env, std::move(options)));
  if (Status s = host->Start(); !s.ok()) return s;
  return host;
}

Status Host::Start() {
  auto log = MemberLog::Open(env_, options_);
  if (!log.ok()) return log.status();
  log_ = std::move(log).value();
  auto state = GroupState::Open(env_, kFirstGroup, options_, options_, log_->wal());
  if (!state.ok()) return state.status();
  const version::Version agreed = (*state)->versions.agreed();
  if (!options_.speaks.Contains(agreed)) return etcd::DoesNotSpeak(agreed, options_.speaks);
  if (Status s = Listen(**state); !s.ok()) return s;
  if (Status s = OpenGroup(std::move(state).value()); !s.ok()) return s;
  if (options_.speaks.Contains(version::kRehearsal)) Rehearse();
  FollowMembers();
  StartScrubber();
  return OkStatus();
}

Status Host::Listen(GroupState& state) {
  transport::Options options;
  options.cluster = options_.cluster;
  options.self = options_.self;
  options.self_name = options_.name;
  options.listen = options_.listen_peers;
  // The member's present address by the command line, and the one that the cluster has recorded.
  options.self_urls = options_.self_urls;
  if (const auto me = state.cluster.Find(options_.self)) {
    for (const std::string& url : me->peer_urls) {
      if (std::ranges::count(options.self_urls, url) == 0) options.self_urls.push_back(url);
    }
  }
  options.formats = {options_.speaks.lowest.value, options_.speaks.highest.value};
  options.agreed_format = [this] { return group_->versions().agreed().value; };
  options.introduction = [this] {
    const bool begun = log_->pleading() || group_->replica().status().last_index > LogIndex(0);
    return membership::EncodeIntroduction(membership::Introduce(group_->cluster(), begun));
  };
  options_.free_ports();
  auto transport = transport::Transport::Create(env_, std::move(options), this);
  if (!transport.ok()) return transport.status();
  transport_ = std::move(transport).value();
  if (options_.interpose) interposed_ = options_.interpose(*transport_);
  return OkStatus();
}

Status Host::OpenGroup(std::unique_ptr<GroupState> state) {
  HostParts parts{.env = env_,
                  .options = options_,
                  .log = *log_,
                  .sender = sender(),
                  .connected_since = [this](NodeId peer) { return ConnectedSince(peer); },
                  .check_store = [this] { scrubber_->CheckStoreNow(); },
                  .readmitted = [this] { NoteWhetherAlone(); }};
  auto group = GroupMember::Open(std::move(parts), options_, std::move(state));
  if (!group.ok()) return group.status();
  group_ = std::move(group).value();
  return OkStatus();
}

void Host::Rehearse() {
  const auto peers = [this] {
    std::vector<NodeId> ids;
    for (const transport::PeerStats& peer : transport_->stats()) ids.push_back(peer.peer);
    return ids;
  };
  rehearsal_ =
      std::make_unique<Rehearsal>(env_.executor, group_->replica(), sender(), group_->versions(),
                                  options_.self, peers, options_.replica.election_timeout);
}

// ---- Membership ----

void Host::FollowMembers() {
  peer_book_ = std::make_unique<PeerBook>(env_.executor, group_->replica(), group_->cluster(),
                                          *transport_, options_.self,
                                          options_.replica.heartbeat_interval, options_.listed);
  group_->cluster().SetObserver([this] { look_at_members_.Request(); });
  group_->replica().SetConfObserver([this] {
    peer_book_->Refresh();
    NoteWhetherAlone();
  });
  NoteWhetherAlone();
  LookAtMembers();
}

void Host::LookAtMembers() {
  if (group_->cluster().Removed(options_.self)) {
    return OnRemoved("it has applied the entry that says so");
  }
  peer_book_->Refresh();
}

// Uses the configuration in force. A damaged member may only know an old one.
void Host::NoteWhetherAlone() {
  if (!group_->whole() || !group_->replica().stopped().ok()) return;
  const raft::ConfState conf = group_->replica().status().conf;
  const auto another = [this](NodeId voter) { return voter != options_.self; };
  options_.note_alone(std::ranges::none_of(conf.voters, another) &&
                      std::ranges::none_of(conf.voters_outgoing, another));
}

void Host::OnRemoved(const std::string& how) {
  if (removed_) return;
  log::Warn("this member was removed from the cluster and stops for good",
            {{"member", options_.self}, {"known-because", how}});
  EndForGood("this member was removed from the cluster");
}

void Host::EndForGood(std::string_view why) {
  removed_ = true;
  group_->replica().End(Status(StatusCode::kUnavailable, std::string(why)));
  env_.executor.Post([removed = options_.removed] { removed(); });
}

transport::Receiver::Stranger Host::OnStranger(NodeId node, const std::vector<std::string>& urls) {
  const Stranger stranger = peer_book_->OnStranger(node, urls);
  if (stranger == Stranger::kAdded) group_->OnStranger(node);
  return stranger;
}

void Host::OnAnnounced(NodeId node, const std::vector<std::string>& urls) {
  peer_book_->OnAnnounced(node, urls);
}

void Host::OnRemovedBy(NodeId peer) { OnRemoved("member " + log::Hex(peer.value) + " says so"); }

// Ids are derived from URLs and the cluster's token. Suppose that a cluster has just begun with
// this member alone, and a member of another cluster knows it. Then this member has run before and
// lost its data, and would serve an empty state. Later on, the other cluster is more likely a
// leftover, so its member is only refused.
void Host::OnSoughtByAnotherCluster(NodeId node) {
  const bool founder = options_.alone && !options_.had_log;
  if (!founder || removed_ || env_.executor.Now() - began_ > kBeginning) return;
  const membership::Member& self = options_.members.front();  // and the only one
  log::Error(
      "this member has just begun a cluster alone, but a member of another cluster knows it. So it "
      "has run before and lost its data, and stops for good. (If the other member is left over "
      "from an abandoned cluster, stop it or use another --initial-cluster-token, and start with "
      "an empty directory.)",
      {{"known-by", node}, {"what-to-do", HowToAddAnew(self.id, self.name, self.peer_urls)}});
  EndForGood("this member has run before and lost its data");
}

// ---- Messages and events for the group ----

void Host::StartScrubber() {
  mvcc::SortedFiles* const files = group_->files();
  scrubber_ = std::make_unique<Scrubber>(
      env_, options_.scrub,
      Scrubber::Disk{log_->wal(), files == nullptr ? nullptr : &group_->store(), files},
      [this](const Status& why) { group_->failures().OnLogDamaged(why); },
      [this](const Status& why) { group_->failures().OnFailure(why); });
}

void Host::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  if (transport::IsNotice(kind)) {
    if (notice_observer_) notice_observer_(from, kind, payload.view());
    return;
  }
  if (kind == kRehearsalFrame && rehearsal_) return;
  group_->replica().OnFrame(from, kind, std::move(payload));
}

std::optional<env::Time> Host::ConnectedSince(NodeId peer) const {
  for (const transport::PeerStats& stats : transport_->stats()) {
    if (stats.peer == peer && stats.connected) return stats.connected_since;
  }
  return std::nullopt;
}

void Host::OnPeerConnected(NodeId peer) { group_->replica().OnPeerConnected(peer); }

void Host::OnPeerDisconnected(NodeId peer, const Status& why) {
  group_->replica().OnPeerDisconnected(peer, why);
}

}  // namespace cairn::member
