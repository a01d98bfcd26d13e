#include "sim/cluster.h"

#include <algorithm>

#include "sim/connection.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/url.h"
#include "src/env/sim/loops.h"
#include "src/services/etcd/wiring/store_kind.h"

namespace cairn::sim {

using env::sim::CrashKind;
using env::sim::Host;
using env::sim::Process;

namespace {

// For member `i` in one of its lives.
replica::Settings ReplicaSettingsOf(const RunOptions& run, size_t i, uint64_t life) {
  replica::Settings o;
  o.heartbeat_interval = run.heartbeat;
  o.election_timeout = run.election;
  o.pre_vote = run.pre_vote;
  o.check_quorum = run.check_quorum;
  o.leader_leases = run.leader_leases;
  if (run.leases_differ) {
    Random own(run.seed ^ (life << 8 | i));
    o.leader_leases = own.Chance(0.7);
  }
  o.busy_rate = run.seed % 4 == 1 ? 1000 : 0;  // so low that these loads reach it
  o.lease_drift_percent = run.lease_drift_percent;
  o.disk_stall_after = std::min<env::Duration>(o.disk_stall_after, run.election / 2);
  o.max_log_ahead_bytes = run.max_log_ahead_bytes;
  o.least_cut_entries = run.least_cut_entries;
  o.max_log_behind_bytes = run.max_log_behind_bytes;
  o.least_log_behind_bytes = run.segment_bytes;
  o.raft.max_append_bytes = run.max_append_bytes;
  o.raft.max_inflight_messages = run.max_inflight_messages;
  o.raft.max_cache_bytes = run.max_cache_bytes;
  o.raft.max_uncommitted_bytes = run.max_uncommitted_bytes;
  return o;
}

member::SnapshotOptions SnapshotOptionsOf(const RunOptions& run) {
  member::SnapshotOptions o;
  o.fetch.piece_bytes = run.snapshot_piece_bytes;
  o.fetch.window_bytes = 4 * run.snapshot_piece_bytes;
  o.fetch.piece_timeout = run.heartbeat;
  o.offer_for = 10 * run.election;
  o.ask_again = run.election;
  return o;
}

// The same for all hard links of a table.
std::pair<std::string, uint64_t> NameAndSize(const env::sim::Disk& disk, const std::string& path) {
  return {path.substr(path.rfind('/')), disk.FileBytes(path)};
}

bool HasAnyOf(const env::sim::Disk& disk, const std::set<std::pair<std::string, uint64_t>>& files) {
  return !files.empty() && std::ranges::any_of(disk.Paths(), [&](const std::string& path) {
    return files.contains(NameAndSize(disk, path));
  });
}

}  // namespace

Cluster::Cluster(env::sim::World& world, const RunOptions& options, Violations& violations)
    : world_(world), options_(options), link_faults_(options.link), violations_(violations) {
  std::vector<NodeId> ids;
  for (size_t i = 0; i < options.members + options.spares; ++i) {
    membership::Member m;
    m.peer_urls = {url(i)};
    m.id = membership::MemberId(m.peer_urls, "sim");
    if (i < options.members) {
      ids.push_back(m.id);
      members_.push_back(m);
    }
    auto node = std::make_unique<Node>();
    node->host = &world.AddHost("m" + std::to_string(i));
    node->cluster = this;
    node->id = m.id;
    node->hurt = AsksFirst(i);  // until it runs
    nodes_.push_back(std::move(node));
  }
  cluster_id_ = membership::MakeClusterId(ids);
  placement::StoreRecord first = member::FirstRecord();
  first.first.members = ids;
  std::ranges::sort(first.first.members);
  first_ = &ChecksOf(first);
  Random versions(options.seed ^ 0x7e25);
  if (options.rolling_upgrade && versions.Chance(0.5)) began_with_ = version::kOldestServed;
  for (const auto& node : nodes_) {
    if (options.rolling_upgrade) node->upgraded_in_life = versions.Between(1, 3);
    // A member that joins late must support every version that may be agreed on by then.
    if (options.rolling_upgrade && NumberOf(node->id) >= options.members) {
      node->upgraded_in_life = 1;
    }
  }
  world_.SetObserver([this](Host& host) { Observe(host); });
}

Cluster::~Cluster() {
  world_.SetObserver(nullptr);
  for (const auto& node : nodes_) node->host->Kill(CrashKind::kProcess);
}

std::string Cluster::url(size_t i) const { return "http://m" + std::to_string(i) + ":2380"; }

size_t Cluster::NumberOf(NodeId id) const {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i]->id == id) return i;
  }
  return nodes_.size();
}

// ---- Members ----

member::GroupMember* Cluster::Furthest() {
  member::GroupMember* furthest = nullptr;
  for (size_t i = 0; i < size(); ++i) {
    member::GroupMember* m = member(i);
    if (m == nullptr) continue;
    if (furthest == nullptr || m->store().applied() > furthest->store().applied()) furthest = m;
  }
  return furthest;
}

bool Cluster::IsMember(size_t i) {
  if (removed_.contains(id(i))) return false;
  member::GroupMember* furthest = Furthest();
  if (furthest == nullptr) return i < options_.members;
  return furthest->cluster().Find(id(i)).has_value();
}

// Whether it still knows a current member, which can tell it that it was removed.
bool Cluster::CanFindOut(size_t i) {
  if (member(i) == nullptr) return true;
  for (size_t other = 0; other < size(); ++other) {
    if (IsMember(other) && member(i)->cluster().Find(id(other)).has_value()) return true;
  }
  return false;
}

std::vector<size_t> Cluster::Voters() {
  std::vector<size_t> voters;
  member::GroupMember* furthest = Furthest();
  if (furthest == nullptr) {
    for (size_t i = 0; i < options_.members; ++i) voters.push_back(i);
    return voters;
  }
  for (const NodeId voter : furthest->replica().status().conf.voters) {
    voters.push_back(NumberOf(voter));
  }
  return voters;
}

size_t Cluster::AnyMember(Random& random, GroupId group) const {
  std::vector<size_t> in_use;
  for (size_t i = 0; i < size(); ++i) {
    if (group == kFirstGroup ? used(i) && !gone(i) : member(i, group) != nullptr)
      in_use.push_back(i);
  }
  return in_use.empty() ? random.Below(options_.members) : in_use[random.Below(in_use.size())];
}

void Cluster::EndWhoCannotKnow() {
  for (size_t i = 0; i < size(); ++i) {
    if (!removed(i) || gone(i) || !used(i) || CanFindOut(i)) continue;
    nodes_[i]->gone = true;
    host(i).Kill(CrashKind::kProcess);
  }
}

void Cluster::CheckMembers() {
  for (size_t i = 0; i < size(); ++i) {
    if (member(i) == nullptr || !IsMember(i)) continue;
    if (member(i)->alarms().IsRaised(alarm::Type::kCorrupt)) {
      violations_.Report("comparison", "no majority of the members has the same state");
    }
    const raft::ConfState conf = member(i)->replica().status().conf;
    std::vector<NodeId> voters, learners;
    for (const membership::Member& m : member(i)->cluster().Members()) {
      (m.is_learner || m.joining ? learners : voters).push_back(m.id);
    }
    if (conf.voters != voters || conf.learners != learners) {
      violations_.Report("members", "member " + std::to_string(i) +
                                        " votes by another configuration than its records say: " +
                                        std::to_string(conf.voters.size()) + " voters and " +
                                        std::to_string(conf.learners.size()) + " learners, not " +
                                        std::to_string(voters.size()) + " and " +
                                        std::to_string(learners.size()));
    }
  }
}

// ---- Starts and ends ----

void Cluster::Start(size_t i) {
  Node& node = *nodes_[i];
  ++node.life;
  // A cluster is born at the version of the founders that are up, and would refuse an older one.
  for (size_t each = 0; each < size() && !born_; ++each)
    born_ = member(each) != nullptr && member(each)->versions().served();
  if (!born_ && i < options_.members)
    node.upgraded_in_life = std::max(node.upgraded_in_life, node.life + 1);
  node.gone = false;
  node.host->Start([this, i](Process& process) { Open(i, process); });
}

member::MemberOptions Cluster::OptionsOf(size_t i, Process& process) {
  member::MemberOptions o;
  o.cluster = cluster_id_;
  o.self = nodes_[i]->id;
  o.members = members_;
  o.listen_peers = {{"m" + std::to_string(i) + ":2380"}};
  o.wal.directory = "/data/wal";
  o.had_log = nodes_[i]->had_log;
  o.alone_at_start = nodes_[i]->alone;
  o.note_alone = [this, i](bool alone) { nodes_[i]->alone = alone; };
  o.scrub.bytes_per_second = options_.scrub_bytes_per_second;
  o.scrub.piece_bytes = 4096;
  o.scrub.pause = env::seconds(1);
  o.comparison = {.interval = env::seconds(2),
                  .first_after = env::seconds(1),
                  .ask_every = env::milliseconds(400),
                  .round_timeout = env::seconds(10)};
  o.store_folder = "/data/store";
  o.files = member::SimFilesKind(options_.window_bytes / 4);
  etcd::AddStoreKind(o);
  o.restart = [this, i, &process] { Restart(i, process); };
  o.removed = [this, i, &process] {
    if (!removed_.contains(id(i))) {
      violations_.Report("members", "member " + std::to_string(i) +
                                        " ends as one that was removed, and is a member");
    }
    nodes_[i]->gone = true;
    process.Crash(CrashKind::kProcess);
  };
  o.membership.strict_reconfig_check = options_.strict_reconfig;
  o.membership.healthy_after = env::Duration(0);  // faults are too frequent to wait that long
  o.membership.max_learners = 2;
  o.self_urls = {url(i)};
  o.wal.segment_bytes = options_.segment_bytes;
  o.wal.inline_sync_bytes = options_.inline_sync_bytes;
  o.store.window_bytes = options_.window_bytes;
  o.store.cached_first_windows = i % 2;
  o.watch.many_watches = 2;  // so that the few watches count as many
  o.apply_slice_keys = options_.apply_slice_keys;
  if (options_.with_users) o.refusal = etcd::ToEtcdError;
  o.replica = ReplicaSettingsOf(options_, i, nodes_[i]->life);
  o.snapshots = SnapshotOptionsOf(options_);
  o.speaks = Speaks(i);
  o.min_lease_checkpoint_period = options_.lease_checkpoint;
  o.read_until = [&node = *nodes_[i]] {
    return node.loop_server != nullptr ? node.loop_server->ReadUntil() : env::Time::Never();
  };
  o.interpose = [this, i, &process](transport::Sender& to) {
    return std::make_unique<LossyLink>(process, to, link_faults_,
                                       [this, i, &process](GroupId group, const raft::Message& m) {
                                         process.SetInspecting(true);
                                         checks(group).OnSent(i, m);
                                         process.SetInspecting(false);
                                       });
  };
  o.adjust = [](const placement::StoreRecord&, member::GroupOptions& named) {
    named.replica.flush_entries = 16;  // they get few entries, and should need snapshots too
    named.replica.least_log_behind_bytes = 0;
    named.replica.least_cut_entries = std::min<uint64_t>(named.replica.least_cut_entries, 4);
  };
  o.loops.count = options_.group_loops;
  if (extension_.adjust) extension_.adjust(i, o);
  return o;
}

void Cluster::Open(size_t i, Process& process) {
  Node& node = *nodes_[i];
  process.OnDeath([this, i, &node] {
    node.first_start.reset();
    if (node.process) node.process->StopLoops();
    for (GroupChecks* group : std::exchange(node.open, {})) {
      invariants_.OnClosed(group->member(i));
      group->OnClosed(i);
    }
    node.loop_server = nullptr;
    node.attached.reset();
    node.member = nullptr;
    node.api.reset();
    node.http.reset();
    node.process.reset();
  });
  if (!node.has_data && AsksFirst(i)) return AskOthers(i, process);
  if (!node.has_data && i >= options_.members) {
    // Every joining member does this.
    const Status s = member::NoteRejoin(process.env().files, "/data/wal", "it joins");
    if (!s.ok()) return Fail(i, process, s);
    if (!process.alive()) return;
    node.has_data = true;
  }
  OpenMember(i, process);
}

void Cluster::Fail(size_t i, Process& process, const Status& why) {
  if (process.alive() && nodes_[i]->disk_trouble) {
    excuses_.Excuse("failed starts on a faulty disk");
  } else if (process.alive()) {
    violations_.Report("recovery",
                       "member " + std::to_string(i) + " does not open: " + why.ToString());
  }
  process.Crash(CrashKind::kProcess);
}

// Snapshots, moves and removals concern only their groups.
void Cluster::Restart(size_t i, Process& process) {
  const bool log_failed = this->process(i) != nullptr && !this->process(i)->wal().failure().ok();
  if (process.alive() && !nodes_[i]->was_damaged && !nodes_[i]->disk_trouble && !log_failed) {
    violations_.Report("copies", "member " + std::to_string(i) + " restarts with a sound disk");
  }
  process.Crash(CrashKind::kProcess);
}

// While members change, the initial members that a new process would ask may be gone.
bool Cluster::AsksFirst(size_t i) const {
  return i < options_.members && !options_.fault_on[static_cast<int>(Fault::kMembers)];
}

// Does what a process without data does (cli/main.cc, data_dir.cc).
void Cluster::AskOthers(size_t i, Process& process) {
  config::Config config;
  config.cluster = cluster_id_;
  config.self = nodes_[i]->id;
  config.initial_cluster = members_;
  for (membership::Member& m : config.initial_cluster) m.name = m.peer_urls.front();
  config.name = url(i);
  config.advertise_peer_urls = {*membership::ParseUrl(url(i))};
  config.listen_peer_urls = config.advertise_peer_urls;
  config.speaks = Speaks(i);
  const auto answered = [this, i, &process](const Result<server::Beginning>& found) {
    Node& node = *nodes_[i];
    if (!found.ok()) return Fail(i, process, found.status());
    const bool begun = found->late || found->joined;
    if (!begun && node.lost_all) {
      violations_.Report("first start",
                         "member " + std::to_string(i) + " has lost everything and begins as new");
    }
    if (begun) {
      const Status s =
          member::NoteRejoin(process.env().files, "/data/wal", "the others have begun");
      if (!s.ok()) return Fail(i, process, s);
    }
    if (!process.alive()) return;
    node.has_data = true;
    node.first_start.reset();
    OpenMember(i, process);
  };
  nodes_[i]->first_start = std::make_unique<server::FirstStart>(process.env(), config, answered);
}

void Cluster::OpenMember(size_t i, Process& process) {
  Node& node = *nodes_[i];
  env::sim::SimLoops loops(process);
  member::MemberOptions options = OptionsOf(i, process);
  options.loops.source = &loops;
  auto opened = member::Host::Open(process.env(), std::move(options));
  if (!opened.ok()) return Fail(i, process, opened.status());
  node.process = std::move(*opened);
  node.had_log = true;
  for (member::HostView* view : node.process->views()) view->AddObserver(&node);
  if (extension_.attach) node.attached = extension_.attach(i, process, *node.process);
  if (!options_.with_users) return;
  if (Status s = ServeUsers(i, process); !s.ok()) Fail(i, process, s);
}

std::unique_ptr<http::Server> Cluster::NewClientPort(Process& process,
                                                     std::string_view site_field) {
  http::Options http;
  http.metadata.assign(etcd::kMetadataNames.begin(), etcd::kMetadataNames.end());
  http.site_field = site_field;
  http.server_budget_bytes = options_.client_memory_bytes;
  http.connection_budget_bytes =
      std::min(http.connection_budget_bytes, http.server_budget_bytes / 2);
  Node& node = *nodes_[process.host().index()];
  const std::span<member::HostView* const> lanes = node.process->views();
  if (options_.connection_loops == 0 && lanes.size() == 1)
    return http::Server::Create(process.env(), http);
  env::sim::SimLoops source(process);
  http::ConnectionLoops loops{&source, std::max<size_t>(1, options_.connection_loops)};
  for (const member::HostView* lane : lanes) loops.lanes.push_back(&lane->executor());
  std::unique_ptr<http::LoopServer> server = *http::LoopServer::Create(loops, http);
  node.loop_server = server.get();
  return server;
}

Status Cluster::ServeUsers(size_t i, Process& process) {
  Node& node = *nodes_[i];
  node.http = NewClientPort(process, /*site_field=*/"");
  router::EtcdFrontEndOptions options{
      .self = node.id,
      .speaks = Speaks(i),
      .login = {.token_life = options_.token_life, .bcrypt_cost = auth::kLeastBcryptCost},
      .api = {}};
  options.api.limits.election_timeout = options_.election;
  options.api.limits.request_timeout = etcd::Limits::RequestTimeout(options_.election);
  auto api = router::EtcdFrontEnd::Make(process.env(), *node.process, *node.http, options);
  if (!api.ok()) return api.status();
  node.api = *std::move(api);
  return node.http->Listen({Connection::ClientAddress(i)}).status();
}

void Cluster::ObserveRepair(Node& node) {
  if (!node.member->whole()) {
    node.repairing = node.hurt = true;
    return;
  }
  // Its disk may have failed at the very moment of the repair. Then it is not whole after its next
  // start.
  if (!node.member->replica().health().ok()) return;
  node.hurt = false;
  repairs_ += std::exchange(node.repairing, false) ? 1 : 0;
}

// A member is readmitted to each group separately, so the first group says nothing about the others.
bool Cluster::AllCopiesWhole(const Node& node) const {
  return std::ranges::all_of(groups_, [&](const auto& entry) {
    const auto& [group, checks] = entry;
    if (member::GroupMember* copy = checks.member(node.host->index()))
      return copy->whole() && copy->replica().health().ok();
    const placement::StoreRecord* store =
        node.process ? node.process->stores().Find(group) : nullptr;
    return store != nullptr && !store->HasCopyOn(node.id);
  });
}

bool Cluster::OthersWhole(size_t i) const {
  const NodeId id = nodes_[i]->id;
  return std::ranges::none_of(nodes_, [&](const auto& node) {
    if (node->member != nullptr) {
      const raft::ConfState conf = node->member->replica().status().conf;
      for (const auto* half : {&conf.voters, &conf.voters_outgoing}) {
        if (half->size() < 3 && std::ranges::count(*half, id) > 0) return true;
      }
    }
    const bool hurt = node->hurt || HasAnyOf(node->host->disk(), node->damaged_tables) ||
                      (options_.workload != nullptr && !AllCopiesWhole(*node));
    return node->id != id && hurt && !removed_.contains(node->id);
  });
}

bool Cluster::LoseAll(size_t i) {
  Node& node = *nodes_[i];
  if (!AsksFirst(i) || !node.has_data || options_.members < 3) return false;
  for (size_t other = 0; other < options_.members; ++other) {
    if (other != i && !first_->has_entries(other)) return false;
  }
  if (!node.host->disk().Lose("/data")) return false;
  node.has_data = node.had_log = node.alone = false;
  node.lost_all = true;
  return true;
}

bool Cluster::Stopped(size_t i) {
  return std::ranges::any_of(nodes_[i]->open, [&](const GroupChecks* group) {
    member::GroupMember& copy = *group->member(i);
    const member::HostView& own = process(i)->On(copy.env().executor.lane());
    return !copy.replica().stopped().ok() && !own.StatusOf(copy.id()).closing;
  });
}

void Cluster::NoteDamagedFile(size_t i, const std::string& path) {
  if (!path.ends_with(".table") && !path.ends_with(".values")) return;
  nodes_[i]->damaged_tables.insert(NameAndSize(nodes_[i]->host->disk(), path));
}

void Cluster::SetHurt(size_t i) {
  nodes_[i]->hurt = nodes_[i]->was_damaged = true;
  nodes_[i]->map_version = 0;  // its catalog may be gone
}

// ---- Groups ----

member::GroupMember* Cluster::member(size_t i, GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : found->second.member(i);
}

Process* Cluster::LoopOf(size_t i, GroupId group) {
  Process* const main = host(i).process();
  if (main == nullptr || process(i) == nullptr) return main;
  const auto found = std::ranges::find(main->loops(), process(i)->LaneOf(group), &Process::lane);
  return found != main->loops().end() ? *found : main;
}

bool Cluster::Post(size_t i, GroupId group, CopyTask task) {
  Process* const loop = LoopOf(i, group);
  if (loop == nullptr) return false;
  loop->Post([this, i, group, loop, run = std::move(task)]() mutable {
    member::GroupMember* const copy = member(i, group);
    run(*loop, copy != nullptr && copy->env().executor.lane() == loop->lane() ? copy : nullptr);
  });
  return true;
}

GroupChecks& Cluster::ChecksOf(const placement::StoreRecord& store) {
  if (groups_.contains(store.group)) return checks(store.group);
  std::vector<NodeId> machines;
  machines.reserve(size());
  for (const auto& node : nodes_) machines.push_back(node->id);
  const raft::ConfState first = placement::ConfOf(store.first);
  return groups_.try_emplace(store.group, violations_, store.name, machines, first).first->second;
}

std::vector<Committed> Cluster::CommittedCommands(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? std::vector<Committed>() : found->second.CommittedCommands();
}

void Cluster::OnOpened(size_t i, member::GroupMember& group) {
  Node& node = *nodes_[i];
  node.open.push_back(&ChecksOf(group.record()));
  node.open.back()->OnOpened(i, group, node.process->wal());
  invariants_.OnOpened(group, *node.host->observed());
  // It may acknowledge what it has found before this turn ends.
  node.open.back()->Observe(i, *node.host->observed());
  if (group.id() != kFirstGroup) return;
  node.member = &group;
  node.members_version = 0;
  ObserveRepair(node);
}

void Cluster::OnClosing(size_t i, member::GroupMember& group) {
  Node& node = *nodes_[i];
  GroupChecks& closing = checks(group.id());
  const placement::StoreRecord* store =
      node.process->On(group.env().executor.lane()).stores().Find(group.id());
  if (store != nullptr && !store->HasCopyOn(node.id)) closing.OnMovedAway(i);
  closing.CheckWritesEnded(i);
  closing.OnClosed(i);
  invariants_.OnClosed(&group);
  std::erase(node.open, &closing);
  if (group.id() == kFirstGroup) node.member = nullptr;
}

void Cluster::MaybeReopen(size_t i) {
  Reopening& reopening = *nodes_[i]->reopening;
  member::GroupMember* group = member(i, reopening.group);
  if (group == nullptr || host(i).process() == nullptr) return;
  const raft::NodeStatus status = group->replica().status();
  const bool busy = status.applied_index < status.last_index || group->wants_snapshot() ||
                    group->store().stats().sealed_bytes > 0 || !group->whole();
  if ((reopening.busy && !busy) || reopening.after-- > 0) return;
  Post(i, reopening.group, [this, i, id = reopening.group](Process& loop, member::GroupMember*) {
    host(i).observed()->SetInspecting(true);
    // After a failed sync, only a restart finds out what the disk holds.
    const bool stopped = Stopped(i);
    if (!stopped) checks(id).OnReopening(i);
    host(i).observed()->SetInspecting(false);
    if (!stopped) static_cast<member::HostLoop&>(process(i)->On(loop.lane())).Reopen(id);
  });
  nodes_[i]->reopening.reset();
}

void Cluster::CancelReopenings() {
  for (const auto& node : nodes_) node->reopening.reset();
}

// ---- Observation ----

void Cluster::Observe(Host& host) {
  const size_t i = host.index();
  if (i >= nodes_.size()) return;
  Node& node = *nodes_[i];
  for (GroupChecks* group : node.open) group->Observe(i, *host.observed());
  if (node.member == nullptr) return;
  NoteRemoved(node);
  if (node.hurt || node.repairing) ObserveRepair(node);
  if (node.reopening) MaybeReopen(i);
  const uint64_t map_version = node.process->stores().version();
  if (map_version < std::exchange(node.map_version, map_version)) {
    violations_.Report("copies", "member " + std::to_string(i) + " has gone back to an older map");
  }
}

void Cluster::NoteRemoved(Node& node) {
  const membership::Cluster& cluster = node.member->cluster();
  if (node.members_version == cluster.version()) return;
  node.members_version = cluster.version();
  for (const auto& other : nodes_) {
    if (cluster.Removed(other->id)) removed_.insert(other->id);
  }
}

version::Range Cluster::Speaks(size_t i) const {
  const bool upgraded = nodes_[i]->life >= nodes_[i]->upgraded_in_life;
  return {version::kFirst, upgraded ? version::kRehearsal : began_with_};
}

version::Version Cluster::version() {
  for (size_t i = 0; i < size(); ++i) {
    if (member(i) != nullptr) return member(i)->versions().agreed();
  }
  return version::Version(0);
}

bool Cluster::AgreedOnVersion() {
  version::Version all(UINT32_MAX);
  for (size_t i = 0; i < size(); ++i) {
    if (IsMember(i)) all = std::min(all, Speaks(i).highest);
  }
  for (size_t i = 0; i < size(); ++i) {
    if (!IsMember(i)) continue;
    if (member(i) == nullptr || member(i)->versions().agreed() != all) return false;
  }
  return true;
}

std::optional<size_t> Cluster::Leader() {
  std::optional<size_t> leader;
  Term highest;
  for (size_t i = 0; i < size(); ++i) {
    if (member(i) == nullptr || !member(i)->replica().health().ok()) continue;
    const Term term = member(i)->replica().term();
    if (term < highest) continue;
    if (term > highest) leader.reset();
    highest = term;
    if (member(i)->replica().leader() == id(i)) leader = i;
  }
  return leader;
}

bool Cluster::CaughtUp() {
  for (size_t i = 0; i < size(); ++i) {
    if (!IsMember(i)) {
      if (used(i) && !gone(i) && CanFindOut(i)) return false;
      continue;
    }
    if (!first_->CaughtUp(i)) return false;
  }
  return true;
}

bool Cluster::NoSnapshots() {
  for (size_t i = 0; i < size(); ++i) {
    if (IsMember(i) && (member(i) == nullptr || member(i)->wants_snapshot())) return false;
  }
  return true;
}

bool Cluster::NoLeases() {
  for (size_t i = 0; i < size(); ++i) {
    const bool none = member(i) != nullptr && member(i)->lessor().count() == 0;
    if (!none && IsMember(i)) return false;
  }
  return true;
}

std::string Cluster::Describe() {
  std::string text;
  for (size_t i = 0; i < size(); ++i) {
    text += "  member " + std::to_string(i) + ": ";
    if (member(i) == nullptr) {
      text += !used(i) ? "not added\n" : gone(i) ? "removed\n" : "down\n";
      continue;
    }
    text += first_->Describe(i);
    for (const auto& [group, store] : process(i)->stores().all()) {
      if (!store.HasCopyOn(id(i))) continue;
      text += "    store " + store.name + (store.moving() ? ", moving" : "") +
              (store.wanted.Has(id(i)) ? ": " : " away: ") +
              (member(i, group) != nullptr
                   ? checks(group).Describe(i)
                   : "closed, " + process(i)->StatusOf(group).failure.ToString() + "\n");
    }
  }
  return text;
}

}  // namespace cairn::sim
