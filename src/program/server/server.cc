#include "src/program/server/server.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/host.h"
#include "src/cluster/member/reserve_file.h"
#include "src/cluster/membership/commands.h"
#include "src/config/data_dir.h"
#include "src/config/descriptors.h"
#include "src/config/memory.h"
#include "src/env/loops.h"
#include "src/env/timer.h"
#include "src/net/http/server.h"
#include "src/net/tls/network.h"
#include "src/objects/node/node.h"
#include "src/operations/backups/wiring/backup_service.h"
#include "src/operations/common/client_port.h"
#include "src/operations/common/running_services.h"
#include "src/operations/logs/trouble_log.h"
#include "src/operations/members/members_service.h"
#include "src/operations/settings/settings_service.h"
#include "src/operations/sites/service.h"
#include "src/operations/status/host_monitor.h"
#include "src/operations/status/status_service.h"
#include "src/operations/stores/stores_service.h"
#include "src/operations/usage/service.h"
#include "src/operations/users/strangers_service.h"
#include "src/program/server/budgets.h"
#include "src/program/server/hand_over.h"
#include "src/program/server/stranded_copies.h"
#include "src/services/etcd/api/version.h"
#include "src/services/etcd/wiring/service.h"
#include "src/services/frontend/service.h"
#include "src/services/frontend/traffic/meter.h"

namespace cairn::server {
namespace {

// How long running calls may continue when the process is asked to stop.
constexpr env::Duration kShutdownGrace = env::seconds(2);
// More than all steps of a stop together. The log is then synced although a loop is stuck. The
// process still ends only when that loop's turn does.
constexpr env::Duration kLongestStop = env::seconds(20);
constexpr env::Duration kPublishRetry = env::milliseconds(500);
// What a command may add to a request.
constexpr size_t kCommandSlack = 512 << 10;

member::MemberOptions ToMemberOptions(const config::Config& config, const config::DataDir& dir) {
  member::MemberOptions options;
  options.cluster = dir.identity().cluster;
  options.self = dir.identity().self;
  options.members = dir.identity().first_members;
  for (const membership::Url& url : config.listen_peer_urls) {
    options.listen_peers.push_back(url.ToAddress());
  }
  options.wal.directory = dir.wal_dir();
  options.had_log = dir.identity().complete;
  options.alone_at_start = dir.identity().alone();
  options.store_folder = dir.store_dir();
  const config::Memory memory = MemoryOf(config);
  options.files = member::RealFilesKind(config::ShareDescriptors(config.open_files).store_files,
                                        memory.file_blocks, memory.file_indexes);
  options.store.key_table_bytes = memory.key_table;
  options.store.value_cache_bytes = memory.value_cache;
  options.store.cached_first_windows = 1;
  options.store.window_bytes = memory.window;
  options.apply_answer_bytes = std::min(options.apply_answer_bytes, memory.answers);
  size_t commands = memory.commands;
  for (const auto& setup : config.services) {
    setup->add_store_kinds(options);
    commands = std::max(commands, 2 * (setup->largest_request + kCommandSlack));
  }
  options.replica.max_pending_bytes = commands;
  raft::Config& raft = options.replica.raft;
  for (size_t* most :
       {&raft.max_uncommitted_bytes, &raft.max_inflight_bytes, &raft.max_cache_bytes}) {
    *most = std::min(*most, commands);
  }
  options.replica.heartbeat_interval = config.heartbeat_interval;
  options.replica.election_timeout = config.election_timeout;
  options.replica.pre_vote = config.pre_vote;
  options.replica.election_delay = config.election_delay;
  options.replica.witness_after = config.witness_after;
  options.replica.busy_rate = config.busy_store_rate;
  options.replica.leader_leases = config.leader_lease;
  options.replica.lease_drift_percent = config.leader_lease_drift_percent;
  options.replica.disk_stall_after =
      std::min(options.replica.disk_stall_after, config.election_timeout / 2);
  options.replica.flush_entries = config.snapshot_count;
  if (config.snapshot_count) {
    options.replica.least_cut_entries =
        std::min(options.replica.least_cut_entries, *config.snapshot_count);
  }
  options.replica.max_entries_behind = config.snapshot_catchup_entries;
  options.name = dir.identity().name;
  if (config.advertise_peer_urls_given) options.self_urls = TextsOf(config.advertise_peer_urls);
  if (config.initial_cluster_given) options.listed = config.initial_cluster;
  options.membership.strict_reconfig_check = config.strict_reconfig_check;
  options.membership.max_learners = config.max_learners;
  options.auto_compaction = config.auto_compaction;
  if (config.corrupt_check_time != env::Duration(0)) {
    options.comparison.interval = config.corrupt_check_time;
    options.comparison.first_after =
        std::min(options.comparison.first_after, config.corrupt_check_time);
    options.comparison.ask_every =
        std::min(options.comparison.ask_every, config.corrupt_check_time);
  }
  options.speaks = config.speaks;
  return options;
}

// What the main loop knows for the status and the metrics.
class MachineFigures final : public frontend::Running {
 public:
  MachineFigures(const status::HostMonitor& host_monitor, const MemoryPool& memory)
      : host_monitor_(host_monitor), memory_(memory) {}

  void Describe(cairnpb::Vitals* vitals) const override { host_monitor_.Describe(vitals); }
  void AddMetrics(frontend::MetricsText* page) const override {
    host_monitor_.AddMetrics(page);
    AddMemoryMetrics(memory_, page);
  }

 private:
  const status::HostMonitor& host_monitor_;
  const MemoryPool& memory_;
};

// It is built on the main loop, before the others start, and destroyed after they have stopped.
class ServerImpl final : public Server {
 public:
  ServerImpl(env::Env env, env::Network& clients, http::ConnectionLoops loops,
             config::Config config, logging::LogNames& names, status::HostMonitor& host_monitor,
             env::Task free_ports, env::Task restart, env::Task removed, env::Task ready)
      : env_(env),
        client_env_{env.executor, env.files, clients},
        loops_(std::move(loops)),
        config_(std::move(config)),
        names_(names),
        host_monitor_(host_monitor),
        free_ports_(std::move(free_ports)),
        restart_(std::move(restart)),
        removed_(std::move(removed)),
        ready_(std::move(ready)) {}
  ~ServerImpl() override {
    if (host_) host_->StopLoops();
    if (objects_.node) objects_.node->Stop();
  }

  Status Start();
  void Stop(env::Task done) override;

 private:
  // What the services of one loop run on.
  struct Home {
    env::Env clients;  // with their TLS
    env::LoopsAt loops;
  };

  Status OpenMember();
  Status OpenHomes();
  Status OpenClientPort();
  frontend::Process ProcessFor(member::HostView& view, const frontend::Budget& budget,
                               const http::Options& http);
  void Keep(const member::HostView& view, std::unique_ptr<frontend::Running> service);
  Status StartServices();
  Result<std::unique_ptr<http::Server>> NewHttpServer(const http::Options& options);
  void StartAdmin();

  // On the first group's loop.
  void LogTroubles();
  void HandOverAndStop();
  void Publish();
  void OnPublished(const Result<std::string>& outcome);
  void TellMain(env::Task task) {
    env::Dispatch(host_->executor(), env_.executor, std::move(task));
  }

  // On the main loop.
  void OnRestartWanted();
  void OnRemoved();
  void SyncLog();
  void OnStopped();

  env::Env env_;
  env::Env client_env_;
  const http::ConnectionLoops loops_;
  http::LoopServer* loop_server_ = nullptr;  // of the client port, if it has connection loops
  config::Config config_;
  MemoryPool memory_{MemoryOf(config_).clients};  // outlives the services and their loops
  traffic::Meter meter_;                          // likewise
  logging::LogNames& names_;
  status::HostMonitor& host_monitor_;
  env::Task free_ports_;
  env::Task restart_;
  env::Task removed_;
  env::Task ready_;
  std::unique_ptr<config::DataDir> dir_;
  std::optional<member::ReserveFile> reserve_;
  std::unique_ptr<member::Host> host_;
  std::vector<std::unique_ptr<env::Network>> networks_;  // with TLS, of the group loops
  std::deque<Home> homes_;                               // by env::Lane
  env::Network* peers_ = &env_.network;                  // of the first group's loop
  std::optional<operations::ClientPort> port_;
  frontend::ObjectStore objects_;
  std::vector<std::unique_ptr<frontend::Running>> services_;
  env::Task stopped_;
  env::Timer stop_timer_{env_.executor};

  // These belong to the first group's loop.
  std::unique_ptr<status::StatusService> status_;
  std::unique_ptr<stores::StoresService> stores_;
  std::unique_ptr<backup::BackupService> backups_;
  std::optional<operations::RunningServices> running_;
  std::unique_ptr<logging::TroubleLog> troubles_;
  std::optional<env::Timer> publish_timer_;
  bool publish_failed_ = false;
  bool stopping_ = false;
  std::optional<StrandedCopies> stranded_;
  std::optional<HandOver> hand_over_;
};

Status ServerImpl::Start() {
  if (Status s = OpenMember(); !s.ok()) return s;
  host_monitor_.WatchDisks(env::ParentOf(dir_->store_dir()), dir_->wal_dir());
  if (Status s = OpenHomes(); !s.ok()) return s;
  if (Status s = OpenClientPort(); !s.ok()) return s;
  if (Status s = StartServices(); !s.ok()) return s;
  StartAdmin();
  if (Status s = port_->ServeMetrics(HttpForMetrics(config_)); !s.ok()) return s;
  // From the next turn on the member may vote and acknowledge. If it loses its log later, the
  // folder must already show that it took part.
  if (Status s = dir_->MarkComplete(); !s.ok()) return s;
  host_monitor_.WatchRestart(dir_->identity().name, [this](auto done) {
    const auto report = [this] {
      return port_->front_end().first() != nullptr ? status_->CurrentReport() : cairnpb::Report();
    };
    env::Ask<cairnpb::Report>(env_.executor, host_->executor(), report, std::move(done));
  });
  log::Info("member started", {{"name", dir_->identity().name},
                               {"member-id", dir_->identity().self},
                               {"cluster-id", dir_->identity().cluster},
                               {"identity", log::Hex(host_->identity())},
                               {"applied-index", host_->group().store().applied().index}});
  JsonObject details;
  details.Text("cluster-id", log::Hex(dir_->identity().cluster.value));
  details.Bool("audit-log-data", config_.log.audit_access);
  audit::Write(audit::Kind::kChange,
               {.service = "process", .call = "Start", .request = details.End()});
  publish_timer_.emplace(host_->executor());
  // Also after a snapshot or a repair, so that the log says when the member serves again.
  port_->front_end().ExtendFirst([this](etcd::StoreApi&) {
    if (stopping_) return;
    LogTroubles();
    // Scheduled in its own turn: this one began before the files were read, so a deadline counted
    // from its start may already have passed.
    publish_timer_->Soon([this] { Publish(); });
  });
  return OkStatus();
}

Status ServerImpl::OpenMember() {
  auto dir = config::DataDir::Open(env_.files, env_.executor.random(), config_);
  if (!dir.ok()) return dir.status();
  dir_ = std::move(dir).value();
  reserve_.emplace(env_, env::ParentOf(dir_->store_dir()) + "/reserve");
  for (const membership::Member& m : dir_->identity().first_members) names_.Set(m.id, m.name);
  names_.SetSelf(dir_->identity().self, dir_->identity().name);
  member::MemberOptions options = ToMemberOptions(config_, *dir_);
  options.loops = {.source = loops_.source, .count = config_.group_loops.value_or(1)};
  options.free_ports = [this] { free_ports_(); };
  options.restart = [this] { OnRestartWanted(); };
  options.read_until = [this] {
    return loop_server_ != nullptr ? loop_server_->ReadUntil() : env::Time::Never();
  };
  options.removed = [this] { OnRemoved(); };
  options.note_log = [this](uint64_t log_id) { return dir_->NoteLog(log_id); };
  options.note_alone = [this](bool alone) {
    if (Status s = dir_->NoteAlone(alone); !s.ok()) {
      log::Error("cannot record whether other members vote", {{"error", s}});
    }
  };
  auto host = member::Host::Open(env_, std::move(options), [this] {
    return datadir::LockOutOldPrograms(env_.files, config_.data_dir);
  });
  if (!host.ok()) return host.status();
  host_ = std::move(host).value();
  return OkStatus();
}

Status ServerImpl::OpenHomes() {
  homes_.push_back({client_env_, {*loops_.source, loops_.source->env()}});
  for (member::HostView* const view : host_->views().subspan(1)) {
    const env::Env plain = view->env();
    auto clients = loops_.wrap(plain);
    if (!clients.ok()) return clients.status();
    homes_.push_back({{plain.executor, plain.files, **clients}, {*loops_.source, plain}});
    networks_.push_back(*std::move(clients));
    if (view == host_.get())
      peers_ = networks_.emplace_back(tls::WrapLike(env_.network, plain, {})).get();
  }
  return OkStatus();
}

Status ServerImpl::OpenClientPort() {
  const frontend::Budget budget = BudgetOf(config_, etcd::SetupOf(config_.etcd).weight, memory_);
  http::Options options = operations::ToHttpOptions(config_.etcd, HttpForClients(config_, budget));
  options.memory = memory_.Add("etcd", options.server_budget_bytes);
  auto http = NewHttpServer(options);
  if (!http.ok()) return http.status();
  port_.emplace(client_env_, config_, *std::move(http));
  return port_->Open(
      *host_, budget,
      {[this](NodeId member, GroupId store) { return status_->ClientUrls(member, store); },
       [this](GroupId store) { status_->OnStoreBackupSent(store); },
       [this](std::function<void(const frontend::MetricsText&)> done) {
         status_->GatherMetrics(std::move(done));
       },
       &meter_});
}

frontend::Process ServerImpl::ProcessFor(member::HostView& view, const frontend::Budget& budget,
                                         const http::Options& http) {
  router::EtcdFrontEnd& front_end = port_->front_end();
  return {.env = homes_[view.lane()].clients,
          .loops = homes_[view.lane()].loops,
          .host = view,
          .clients = front_end.On(view.lane()),
          .objects = objects_,
          .self = host_->self(),
          .name = host_->options().name,
          .config = config_,
          .budget = budget,
          .http = http,
          .calls = running_->CallsOn(view),
          .meter = meter_,
          .backup_sent = [this](GroupId store) { status_->OnStoreBackupSent(store); },
          .login_for = std::bind_front(&router::EtcdFrontEnd::LoginFor, &front_end),
          .removed = [this] { env_.executor.Post([this] { OnRemoved(); }); },
          .add_part = std::bind_front(&operations::RunningServices::Add, &*running_)};
}

void ServerImpl::Keep(const member::HostView& view, std::unique_ptr<frontend::Running> service) {
  running_->Add(view, *services_.emplace_back(std::move(service)));
}

Status ServerImpl::StartServices() {
  member::Host& host = *host_;
  router::EtcdFrontEnd& front_end = port_->front_end();
  running_.emplace(
      host, [&host, &front_end] { return front_end.first() != nullptr && host.group().serves(); });
  Keep(host.On(env::kMainLoop), std::make_unique<MachineFigures>(host_monitor_, memory_));
  for (const auto& setup : config_.services) {
    if (!setup->start) continue;
    member::HostView& view = setup->home.empty() ? host.first() : host.OfKind(setup->home);
    const frontend::Budget budget = BudgetOf(config_, setup->weight, memory_);
    auto running = setup->start(ProcessFor(view, budget, HttpForClients(config_, budget)));
    if (!running.ok()) return running.status();
    Keep(view, *std::move(running));
  }
  const auto restart = [this] { TellMain([this] { restart_(); }); };
  Keep(host, standby::ServeSite({ProcessFor(host, {}, {}), host, *config_.settings, restart}));
  frontend::CallTable& calls = running_->CallsOn(host);
  Keep(host, users::ServeStrangers(host, front_end, calls));
  Keep(host,
       usage::ServeUsage(ProcessFor(host, {}, {}), [this] { return status_->CurrentReport(); }));
  // It tells the services above of the settings at once.
  Keep(host, settings::ServeSettings(
                 {host, front_end, calls, *config_.settings,
                  std::bind_front(&operations::RunningServices::OnSettings, &*running_),
                  [this] { return status_->CurrentReport(); }}));
  Keep(host, members::ServeMembers({host.executor(), host.env().files, *peers_}, host, front_end,
                                   calls, config_));
  if (objects_.node) objects_.node->Start();
  return OkStatus();
}

Result<std::unique_ptr<http::Server>> ServerImpl::NewHttpServer(const http::Options& options) {
  if (loops_.count == 0) return http::Server::Create(client_env_, options);
  http::ConnectionLoops loops = loops_;
  for (member::HostView* const view : host_->views())
    loops.lanes.push_back(&view->executor().loop());
  auto server = http::LoopServer::Create(loops, options);
  if (!server.ok()) return server.status();
  loop_server_ = server->get();
  log::Info("serving clients on further loops", {{"connection-loops", loops_.count}});
  return std::unique_ptr<http::Server>(*std::move(server));
}

void ServerImpl::StartAdmin() {
  router::EtcdFrontEnd& front_end = port_->front_end();
  const env::Duration timeout = config_.etcd.limits.request_timeout;
  frontend::CallTable& calls = running_->CallsOn(*host_);
  status_ = status::StatusService::Make(*host_, *running_, *port_, env::ParentOf(dir_->store_dir()),
                                        config_);
  stores_ = stores::StoresService::Make(
      *host_, front_end, calls, *status_,
      {member::GroupsFolder(dir_->store_dir()), host_->options().files, timeout});
  backups_ = backup::BackupService::Make(*host_, calls,
                                         {timeout, [this] { status_->OnClusterBackupSent(); }});
  port_->Serve(running_->JoinCalls());
}

void ServerImpl::LogTroubles() {
  logging::TroubleLog::Options options{.election_timeout = config_.election_timeout};
  if (config_.initial_cluster_given) options.listed = config_.initial_cluster;
  options.quota_used = [this] {
    const int64_t quota = port_->front_end().QuotaOf(kFirstGroup);
    const uint64_t bytes = frontend::DataBytes(host_->group().store().stats());
    return quota > 0 ? static_cast<double>(bytes) / static_cast<double>(quota) : 0.0;
  };
  troubles_ =
      std::make_unique<logging::TroubleLog>(host_->executor(), *host_, names_, std::move(options));
}

// Tells the cluster this member's name and client URLs. Success is also the first proof of a leader
// and a majority, so tools that wait for the member watch for the log lines below.
void ServerImpl::Publish() {
  const std::vector<std::string> urls = TextsOf(config_.advertise_client_urls);
  const env::Time deadline = host_->executor().Now() + config_.etcd.limits.request_timeout;
  host_->group().replica().Propose(
      membership::PublishCommand(host_->self(), host_->options().name, urls), deadline,
      [this](const Result<std::string>& outcome) { OnPublished(outcome); });
}

void ServerImpl::OnPublished(const Result<std::string>& outcome) {
  if (stopping_ || !host_->group().replica().health().ok()) return;
  if (!outcome.ok()) {
    if (!std::exchange(publish_failed_, true)) {
      log::Warn("failed to publish this member to the cluster, trying again",
                {{"error", outcome.status()}});
    }
    return publish_timer_->After(kPublishRetry, [this] { Publish(); });
  }
  log::Info("published local member to cluster", {{"name", host_->options().name},
                                                  {"member-id", host_->self()},
                                                  {"cluster-id", host_->options().cluster}});
  log::Info("enabled capabilities for version", {{"cluster-version", etcd::kClusterApiVersion}});
  log::Write(config_.log.milestones(), "ready to serve client requests", {});
  TellMain([this] { ready_(); });
}

void ServerImpl::OnRestartWanted() {
  restart_();
  if (host_ != nullptr && host_->lost_first_group()) OnStopped();  // a stop may wait for its loop
}

// Recorded in the folder, so that a later start needs no other member to know it.
void ServerImpl::OnRemoved() {
  if (Status s = dir_->MarkRemoved(); !s.ok()) {
    log::Error("cannot record that this member was removed", {{"error", s}});
  }
  removed_();
}

void ServerImpl::Stop(env::Task done) {
  stopped_ = std::move(done);
  if (host_->lost_first_group()) return OnStopped();
  stop_timer_.After(kLongestStop, [this] { SyncLog(); });
  env::Dispatch(env_.executor, host_->executor(), [this] {
    stranded_.emplace(*host_);
    running_->Stop(kShutdownGrace, [this] { HandOverAndStop(); });
  });
}

// Leadership is handed over while the client port still works.
void ServerImpl::HandOverAndStop() {
  stopping_ = true;
  troubles_.reset();
  publish_timer_->Cancel();
  if (host_->lost_first_group()) return;  // OnRestartWanted ends the stop
  hand_over_.emplace(
      *host_, [this] { port_->Stop(kShutdownGrace, [this] { TellMain([this] { SyncLog(); }); }); });
}

// A cut of the log becomes durable with the next write. Without this one, damage that a cut has just
// removed would be back after the stop.
void ServerImpl::SyncLog() {
  host_->wal().Append({kFirstGroup, std::nullopt, {}}, [this](const Status& synced) {
    background::LogFailure("sync the log before the stop")(synced);
    OnStopped();
  });
}

void ServerImpl::OnStopped() {
  if (stopped_) std::exchange(stopped_, nullptr)();
}

}  // namespace

Result<std::unique_ptr<Server>> Server::Start(env::Env env, env::Network& clients,
                                              const http::ConnectionLoops& loops,
                                              config::Config config, logging::LogNames& names,
                                              status::HostMonitor& host_monitor,
                                              env::Task free_ports, env::Task restart,
                                              env::Task removed, env::Task ready) {
  auto server = std::make_unique<ServerImpl>(
      env, clients, loops, std::move(config), names, host_monitor, std::move(free_ports),
      std::move(restart), std::move(removed), std::move(ready));
  if (Status s = server->Start(); !s.ok()) return s;
  return std::unique_ptr<Server>(std::move(server));
}

}  // namespace cairn::server
