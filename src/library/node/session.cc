#include "src/library/node/session.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/raft/conf_change/conf_change.h"

namespace cairn::node {

Session::Session(env::Env env, const Settings& settings, const Directory& directory,
                 UserState& user, Identity identity, std::function<void()> on_change)
    : env_(env),
      settings_(settings),
      directory_(directory),
      user_(user),
      identity_(std::move(identity)),
      on_change_(std::move(on_change)),
      other_groups_(env, settings, identity_.charter,
                    [this](const Status& why) { replica_->Stop(why); }),
      inquiry_(env) {}

Status Session::Open(bool first) {
  // The port comes first, so that a start which finds it taken leaves the user's state empty.
  if (Status s = Listen(); !s.ok()) return s;
  if (Status s = OpenLog(first); !s.ok()) return s;
  if (Status s = OpenOwnId(); !s.ok()) return s;
  if (Status s = OpenMachine(); !s.ok()) return s;
  return OpenReplica();
}

Status Session::Listen() {
  transport::Options options = settings_.TransportOptions(identity_.charter.cluster);
  options.introduction = [this] {
    const bool begun = identity_.rejoining || replica_->term() > Term(0);
    return Introduction{.sender = identity_.self,
                        .begun = begun,
                        .charter = identity_.charter,
                        .has_group = true,
                        .proposed_id = own_id_ ? own_id_->proposed() : ClusterId(),
                        .address = settings_.members.at(settings_.id),
                        .rejoining = identity_.rejoining}
        .Encode();
  };
  options.agreed_format = [this] { return user_.has_clients() ? kFormatWithClients : 1; };
  auto transport = transport::Transport::Create(env_, std::move(options), this);
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  return OkStatus();
}

Status Session::OpenLog(bool first) {
  // Keeps the segments that one snapshot frees. Reusing a file delays syncs less than making one.
  constexpr uint64_t kMaxSpares = 8;
  const uint64_t spares =
      std::min(kMaxSpares, 2 + settings_.snapshot_after_bytes / settings_.segment_bytes);
  auto wal = wal::Wal::Open(env_, {.directory = directory_.log(),
                                   .segment_bytes = settings_.segment_bytes,
                                   .spare_segments = static_cast<uint32_t>(spares),
                                   .go_on_without_data = true});
  if (!wal.ok()) return wal.status();
  wal_ = *std::move(wal);
  lacked_entries_ = !wal_->Lost(kFirstGroup).empty();
  if (!first) return OkStatus();
  if (wal_->Recovered(kFirstGroup).hard_state.term > Term(0)) {
    return {StatusCode::kDataLoss, "nothing says whose log " + directory_.log() + " is"};
  }
  return directory_.WriteIdentity(identity_);
}

Status Session::OpenOwnId() {
  if (identity_.charter.has_own_id()) return OkStatus();
  const auto proposed = directory_.ReadProposedId();
  if (!proposed.ok()) return proposed.status();
  own_id_.emplace(env_, directory_, identity_.charter.cluster, *proposed);
  return OkStatus();
}

Status Session::OpenMachine() {
  const auto loaded = directory_.Recover(identity_.charter);
  if (!loaded.ok()) return loaded.status();
  if (Status s = user_.Restore(*loaded); !s.ok()) return s;
  machine_.emplace(
      env_.executor, directory_, user_, *loaded, settings_.snapshot_after_bytes,
      Machine::Callbacks{.on_roster = on_change_, .on_failure = [this](const Status& why) {
                           sequel_.reset();
                           replica_->Stop(why);
                         }});
  return OkStatus();
}

replica::Options Session::ReplicaOptions() {
  replica::Options options;
  options.self = identity_.self;
  options.conf = machine_->roster().conf;
  options.heartbeat_interval = settings_.heartbeat();
  options.election_timeout = settings_.election_timeout;
  options.disk_stall_after = std::max(options.disk_stall_after, options.election_timeout / 2);
  options.max_log_ahead_bytes = UINT64_MAX;  // the machine decides when to take a snapshot
  options.least_log_behind_bytes = settings_.snapshot_after_bytes;
  options.least_cut_entries = 1;
  options.advice = {.mismatch = "",  // Driver::ReplyForEnd has the advice
                    .alone = "save what is left with ReadStale, and propose it to a new group"};
  if (machine_->newest().fetched) options.installed = machine_->durable();
  if (identity_.rejoining) options.plea = env_.executor.random().Next() | 1;
  options.readmitted = [this] { NoteRejoining(false); };
  options.promises_lost = [this](const Status&) {
    NoteRejoining(true);
    // The replica goes on to log why it stops.
    if (replica_->stopped().ok()) sequel_.emplace();
  };
  return options;
}

Status Session::OpenReplica() {
  auto replica = replica::Replica::Create(env_, ReplicaOptions(), *wal_, *transport_, *machine_);
  if (!replica.ok()) return replica.status();
  replica_ = *std::move(replica);
  members_.emplace(settings_, identity_.charter, machine_->roster(), *replica_, *transport_);
  transfer_.emplace(env_, settings_, directory_, *machine_, *replica_, *transport_,
                    [this](const std::string& name, const SnapshotFile& file) {
                      EndFor({name, file});
                    });
  replica_->SetSnapshotHooks(&*transfer_);
  replica_->SetConfHandler([this](std::string_view command) { return members_->Judge(command); });
  replica_->SetConfObserver([this] { members_->Connect(); });
  replica_->SetObserver([this] { OnReplicaChanged(); });
  members_->Connect();
  return replica_->stopped();
}

void Session::Tick() {
  if (!replica_->stopped().ok()) return;
  if (machine_->roster().removed.contains(identity_.self)) return EndAsRemoved();
  members_->Tick(misplaced());
  transfer_->Tick();
  Inquire();
  if (Status s = MaybeAdoptOwnId(); !s.ok()) replica_->Stop(s);
}

Status Session::MaybeAdoptOwnId() {
  if (!own_id_) return OkStatus();
  const Result<bool> agreed =
      own_id_->Tick(replica_->status(), members_->peers(), members_->announced());
  if (!agreed.ok() || !*agreed) return agreed.status();
  identity_.charter.cluster = own_id_->proposed();
  own_id_.reset();
  if (Status s = directory_.WriteIdentity(identity_); !s.ok()) return s;
  transport_->SetCluster(identity_.charter.cluster);
  log::Info("the group has an id of its own now",
            {{"member", identity_.self}, {"cluster", identity_.charter.cluster}});
  return OkStatus();
}

void Session::OnReplicaChanged() {
  // A replica that began without some entries stops when the others have sent them all.
  if (replica_->stopped().code() == StatusCode::kDataLoss && lacked_entries_ &&
      wal_->Lost(kFirstGroup).empty()) {
    sequel_.emplace();
  }
  on_change_();
}

void Session::NoteRejoining(bool rejoining) {
  identity_.rejoining = rejoining;
  if (Status s = directory_.WriteIdentity(identity_); !s.ok()) replica_->Stop(s);
  on_change_();
}

void Session::EndFor(Sequel sequel) {
  sequel_ = std::move(sequel);
  replica_->End({StatusCode::kUnavailable, "a snapshot takes the place of this node's state"});
}

void Session::EndAsRemoved() {
  replica_->End({StatusCode::kCancelled, NameOf(identity_.self) + " was removed from its group"});
}

void Session::OnSought(ClusterId cluster, NodeId node, const std::vector<std::string>& urls) {
  // A member may be a step ahead or behind in adopting the group's own id.
  const bool maybe_ours =
      cluster == identity_.charter.SharedId() || (own_id_ && cluster == own_id_->proposed());
  if (maybe_ours || urls.empty()) return;
  const bool alone = identity_.charter.founders.size() == 1 && !identity_.rejoining &&
                     replica_->status().conf == Roster::First(identity_.charter).conf;
  other_groups_.OnCall(cluster, node, urls.front(), alone);
}

void Session::Inquire() {
  constexpr int kTimeout = 3;  // an election that takes longer may never end
  ticks_without_leader_ =
      replica_->leader() == kNobody ? std::min(ticks_without_leader_ + 1, kTimeout) : 0;
  inquiry_.Ask(ticks_without_leader_ == kTimeout ? members_->peers() : Addresses());
}

bool Session::IsConnected(NodeId peer) const {
  return std::ranges::any_of(transport_->stats(), [&](const transport::PeerStats& link) {
    return link.peer == peer && link.connected;
  });
}

// Version 0.2 would apply an envelope as a command. A group that it has founded gets its own id only
// when all members are upgraded.
Status Session::AllowsClients() const {
  if (user_.has_clients() || !own_id_) return OkStatus();
  if (replica_->leader() == kNobody) return {StatusCode::kUnavailable, "there is no leader"};
  return {StatusCode::kFailedPrecondition,
          "version 0.2 knows no clients, and a member that is away may run it: upgrade it, or "
          "Remove it"};
}

// Which voters count for nothing, and what follows from that. Empty: none.
std::string Session::Losses() const {
  const raft::NodeStatus status = replica_->status();
  const bool begun = identity_.rejoining || status.term > Term(0);
  std::string names;
  size_t left = 0;
  for (const NodeId id : status.conf.voters) {
    const Introduction* said = inquiry_.AnswerOf(id);
    const bool says_so =
        said != nullptr && said->sender == id && (said->rejoining || (begun && !said->has_group));
    if (says_so || (id == identity_.self && identity_.rejoining)) {
      names += (names.empty() ? "" : ", ") + NameOf(id);
    } else {
      ++left;
    }
  }
  if (names.empty()) return {};
  // A node without data may know only the founders, and the group may have grown since.
  const auto unknown = [&](const auto& peer) {
    return !raft::conf_change::Holds(status.conf, peer.first);
  };
  if (left > status.conf.voters.size() / 2 ||
      (identity_.rejoining && std::ranges::any_of(members_->peers(), unknown))) {
    return "a node that has lost data votes only once the others have a majority: " + names;
  }
  return "the group cannot go on, because too many of its voters have lost data: " + names +
         ". Take the state from a survivor with ReadStale, and propose it to a new group";
}

std::string Session::Obstacles() const {
  if (misplaced()) return other_groups_.Misplaced();
  const raft::NodeStatus status = replica_->status();
  std::string all = "no leader with a majority has answered in time";
  if (status.leader == kNobody && !raft::conf_change::Holds(status.conf, identity_.self)) {
    all = NameOf(identity_.self) + " is no member, as far as it knows: call AddLearner at a member";
  } else if (transfer_->fetching()) {
    all = "this node is behind, and fetches a snapshot";
  } else if (std::string losses = Losses(); !losses.empty()) {
    all = std::move(losses);
  }
  for (const transport::PeerStats& link : transport_->stats()) {
    if (link.connected || link.last_error.empty()) continue;
    all += "; " + NameOf(link.peer) + " at " + link.last_error;
  }
  return all;
}

NodeInfo Session::Info() const {
  const raft::NodeStatus status = replica_->status();
  const Roster& roster = machine_->roster();
  NodeInfo info;
  info.leader = status.leader.value;
  info.term = status.term.value;
  info.commit_index = status.commit_index.value;
  info.applied_index = machine_->applied().index.value;
  info.snapshot_index = machine_->durable().index.value;
  info.first_index = status.first_index.value;
  info.voting = !identity_.rejoining && roster.IsVoter(identity_.self);
  for (const auto& [id, address] : roster.addresses) {
    info.members.push_back({id.value, members_->AddressOf(id), roster.IsVoter(id)});
  }
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.id == identity_.self || peer.leaving) continue;
    info.followers.push_back({.id = peer.id.value,
                              .match_index = peer.match.value,
                              .lag = status.last_index.value - peer.match.value,
                              .connected = IsConnected(peer.id),
                              .needs_snapshot = peer.needs_snapshot});
  }
  return info;
}

}  // namespace cairn::node
