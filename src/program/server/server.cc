#include "src/program/server/server.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/host.h"
#include "src/cluster/member/reserve_file.h"
#include "src/cluster/membership/commands.h"
#include "src/net/http/server.h"
#include "src/objects/node/node.h"
#include "src/program/admin/backup_service.h"
#include "src/program/admin/client_port.h"
#include "src/program/admin/lookout.h"
#include "src/program/admin/members_service.h"
#include "src/program/admin/settings_service.h"
#include "src/program/admin/status_service.h"
#include "src/program/admin/stores_service.h"
#include "src/program/admin/strangers_service.h"
#include "src/program/config/data_dir.h"
#include "src/program/config/descriptors.h"
#include "src/program/config/memory.h"
#include "src/program/logging/trouble_log.h"
#include "src/program/server/budgets.h"
#include "src/program/server/hand_over.h"
#include "src/program/standby/service.h"
#include "src/services/common/service.h"
#include "src/services/etcd/api/version.h"
#include "src/services/etcd/wiring/service.h"

namespace cairn::server {
namespace {

// How long running calls may continue when the process is asked to stop.
constexpr env::Duration kShutdownGrace = env::seconds(2);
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

class ServerImpl final : public Server {
 public:
  ServerImpl(env::Env env, env::Network& clients, http::ConnectionLoops loops,
             config::Config config, logging::LogNames& names, admin::Lookout& lookout,
             env::Task free_ports, env::Task restart, env::Task removed, env::Task ready)
      : env_(env),
        client_env_{env.executor, env.files, clients},
        loops_(std::move(loops)),
        config_(std::move(config)),
        names_(names),
        lookout_(lookout),
        free_ports_(std::move(free_ports)),
        restart_(std::move(restart)),
        removed_(std::move(removed)),
        ready_(std::move(ready)) {}
  ~ServerImpl() override {
    if (host_) host_->EndLanes();
    env_.executor.Cancel(publish_timer_);
    if (objects_.node) objects_.node->Stop();
  }

  Status Start();
  void Stop(env::Task done) override;

 private:
  Status OpenMember();
  Status OpenClientPort();
  frontend::Process ProcessFor(const frontend::Budget& budget, const http::Options& http);
  Status StartServices();
  Result<std::unique_ptr<http::Server>> NewHttpServer(const http::Options& options);
  void StartAdmin();
  void CallAsRoot(const std::string& path, std::string_view request, env::Time deadline,
                  frontend::RootCall::Answer answer);
  void LogTroubles();
  void HandOverAndStop();
  void SyncLog();
  void Publish();
  void OnPublished(const Result<std::string>& outcome);
  void OnRemoved();

  env::Env env_;
  env::Env client_env_;
  const http::ConnectionLoops loops_;
  http::LoopServer* loop_server_ = nullptr;  // of the client port, if it has connection loops
  config::Config config_;
  MemoryPool memory_{MemoryOf(config_).clients};  // outlives the services and their loops
  logging::LogNames& names_;
  admin::Lookout& lookout_;
  env::Task free_ports_;
  env::Task restart_;
  env::Task removed_;
  env::Task ready_;
  std::unique_ptr<config::DataDir> dir_;
  std::optional<member::ReserveFile> reserve_;
  std::unique_ptr<member::Host> host_;
  std::optional<admin::ClientPort> port_;
  frontend::ObjectStore objects_;
  std::vector<std::unique_ptr<frontend::Running>> services_;
  std::unique_ptr<admin::StatusService> status_;
  std::unique_ptr<admin::StoresService> stores_;
  std::unique_ptr<admin::BackupService> backups_;
  std::vector<frontend::RootCall> root_calls_;
  member::FilesKind files_;
  decltype(member::HostOptions::kinds) kinds_;
  std::unique_ptr<logging::TroubleLog> troubles_;
  env::TimerId publish_timer_;
  bool publish_failed_ = false;
  bool stopping_ = false;
  size_t services_stopping_ = 0;
  env::Task stopped_;
  std::optional<HandOver> hand_over_;
};

Status ServerImpl::Start() {
  if (Status s = OpenMember(); !s.ok()) return s;
  lookout_.WatchDisks(env::ParentOf(dir_->store_dir()), dir_->wal_dir());
  if (Status s = OpenClientPort(); !s.ok()) return s;
  if (Status s = StartServices(); !s.ok()) return s;
  StartAdmin();
  if (Status s = port_->ServeMetrics(HttpForMetrics(config_)); !s.ok()) return s;
  // From the next turn on the member may vote and acknowledge. If it loses its log later, the
  // folder must already show that it took part.
  if (Status s = dir_->MarkComplete(); !s.ok()) return s;
  log::Info("member started", {{"name", dir_->identity().name},
                               {"member-id", dir_->identity().self},
                               {"cluster-id", dir_->identity().cluster},
                               {"identity", log::Hex(host_->identity())},
                               {"applied-index", host_->group().store().applied().index}});
  audit::Write(
      audit::Kind::kChange,
      {.service = "process",
       .call = "Start",
       .request = "{\"cluster-id\":" + Quoted(log::Hex(dir_->identity().cluster.value)) +
                  ",\"audit-log-data\":" + (config_.log.audit_access ? "true}" : "false}")});
  // Also after a snapshot or a repair, so that the log says when the member serves again.
  port_->front_end().ExtendFirst([this](etcd::StoreApi&) {
    if (stopping_) return;
    LogTroubles();
    // Scheduled in its own turn: this one began before the files were read, so a deadline counted
    // from its start may already have passed.
    env_.executor.Cancel(publish_timer_);
    publish_timer_ = env_.executor.Schedule(env_.executor.Now(), [this] { Publish(); });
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
  options.restart = [this] { restart_(); };
  options.read_until = [this] {
    return loop_server_ != nullptr ? loop_server_->ReadUntil() : env::Time::Never();
  };
  files_ = options.files;
  kinds_ = options.kinds;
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

Status ServerImpl::OpenClientPort() {
  const frontend::Budget budget = BudgetOf(config_, etcd::SetupOf(config_.etcd).weight, memory_);
  http::Options options = admin::ToHttpOptions(config_.etcd, HttpForClients(config_, budget));
  options.memory = memory_.Add("etcd", options.server_budget_bytes);
  auto http = NewHttpServer(options);
  if (!http.ok()) return http.status();
  port_.emplace(client_env_, config_, *std::move(http));
  return port_->Open(
      *host_, budget,
      {[this](NodeId member, GroupId store) { return status_->ClientUrls(member, store); },
       [this](GroupId store) { status_->OnStoreBackupSent(store); },
       [this](frontend::MetricsText* page) {
         status_->AddMetrics(page);
         AddMemoryMetrics(memory_, page);
       }});
}

frontend::Process ServerImpl::ProcessFor(const frontend::Budget& budget,
                                         const http::Options& http) {
  return {.env = client_env_,
          .loops = *loops_.source,
          .host = *host_,
          .clients = port_->front_end(),
          .objects = objects_,
          .self = dir_->identity().self,
          .name = dir_->identity().name,
          .config = config_,
          .budget = budget,
          .http = http,
          .backup_sent = [this](GroupId store) { status_->OnStoreBackupSent(store); },
          .call_as_root = std::bind_front(&ServerImpl::CallAsRoot, this),
          .login_for = std::bind_front(&etcd::EtcdFrontEnd::LoginFor, &port_->front_end()),
          .removed = [this] { OnRemoved(); }};
}

Status ServerImpl::StartServices() {
  for (const auto& setup : config_.services) {
    if (!setup->start) continue;
    const frontend::Budget budget = BudgetOf(config_, setup->weight, memory_);
    auto running = setup->start(ProcessFor(budget, HttpForClients(config_, budget)));
    if (!running.ok()) return running.status();
    services_.push_back(*std::move(running));
  }
  services_.push_back(
      standby::ServeSite({ProcessFor({}, {}), *host_, *config_.settings, [this] { restart_(); }}));
  services_.push_back(admin::ServeStrangers(*host_, port_->front_end()));
  const auto tell_services = [this](const config::FlagValues& values) {
    for (const auto& service : services_) service->OnSettings(values);
  };
  auto settings = admin::ServeSettings({*host_, port_->front_end(), *config_.settings,
                                        tell_services, [this] { return status_->Look(); }});
  services_.push_back(std::move(settings));
  services_.push_back(admin::ServeMembers(env_, *host_, port_->front_end(), config_));
  if (objects_.node) objects_.node->Start();
  return OkStatus();
}

Result<std::unique_ptr<http::Server>> ServerImpl::NewHttpServer(const http::Options& options) {
  if (loops_.count == 0) return http::Server::Create(client_env_, options);
  http::ConnectionLoops loops = loops_;
  loops.lanes.assign(host_->lanes().begin(), host_->lanes().end());
  auto server = http::LoopServer::Create(loops, options);
  if (!server.ok()) return server.status();
  loop_server_ = server->get();
  log::Info("serving clients on further loops", {{"connection-loops", loops_.count}});
  return std::unique_ptr<http::Server>(*std::move(server));
}

void ServerImpl::StartAdmin() {
  etcd::EtcdFrontEnd& front_end = port_->front_end();
  const env::Duration timeout = config_.etcd.limits.request_timeout;
  status_ = admin::StatusService::Make(env_, *host_, services_, *port_, lookout_, *dir_, config_);
  stores_ = admin::StoresService::Make(env_, *host_, front_end, *status_,
                                       {member::GroupsFolder(dir_->store_dir()), files_, timeout});
  backups_ = admin::BackupService::Make(
      env_.executor, *host_, front_end,
      {dir_->identity().self, kinds_, timeout, [this] { status_->OnClusterBackupSent(); }});
  for (const auto& service : services_)
    std::ranges::copy(service->RootCalls(), std::back_inserter(root_calls_));
  port_->Serve(root_calls_);
  std::ranges::copy(backups_->Calls(), std::back_inserter(root_calls_));
}

void ServerImpl::CallAsRoot(const std::string& path, std::string_view request, env::Time deadline,
                            frontend::RootCall::Answer answer) {
  const auto call = std::ranges::find(root_calls_, path, &frontend::RootCall::path);
  if (call == root_calls_.end() || port_->front_end().first() == nullptr ||
      !host_->group().serves())
    return answer(Status(StatusCode::kUnavailable, "this member does not serve"));
  if (path == "/cairnpb.Backup/Done")
    audit::Write(audit::Kind::kChange, {.service = "process", .call = "Backup/Done"});
  call->handler(request, deadline, std::move(answer));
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
      std::make_unique<logging::TroubleLog>(env_.executor, *host_, names_, std::move(options));
}

// Tells the cluster this member's name and client URLs. Success is also the first proof of a leader
// and a majority, so tools that wait for the member watch for the log lines below.
void ServerImpl::Publish() {
  const std::vector<std::string> urls = TextsOf(config_.advertise_client_urls);
  const env::Time deadline = env_.executor.Now() + config_.etcd.limits.request_timeout;
  host_->group().replica().Propose(
      membership::PublishCommand(dir_->identity().self, dir_->identity().name, urls), deadline,
      [this](const Result<std::string>& outcome) { OnPublished(outcome); });
}

void ServerImpl::OnPublished(const Result<std::string>& outcome) {
  if (stopping_ || !host_->group().replica().health().ok()) return;
  if (!outcome.ok()) {
    if (!std::exchange(publish_failed_, true)) {
      log::Warn("failed to publish this member to the cluster, trying again",
                {{"error", outcome.status()}});
    }
    publish_timer_ =
        env_.executor.Schedule(env_.executor.Now() + kPublishRetry, [this] { Publish(); });
    return;
  }
  log::Info("published local member to cluster", {{"name", dir_->identity().name},
                                                  {"member-id", dir_->identity().self},
                                                  {"cluster-id", dir_->identity().cluster}});
  const version::Version agreed = host_->group().versions().agreed();
  log::Info("enabled capabilities for version",
            {{"cluster-version", etcd::ClusterApiVersion(agreed)}});
  log::Write(config_.log.milestones(), "ready to serve client requests", {});
  ready_();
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
  services_stopping_ = services_.size();
  // Without the first group, nothing may run any more.
  if (services_stopping_ == 0 || port_->front_end().first() == nullptr) return HandOverAndStop();
  for (const auto& service : services_) {
    service->Stop(kShutdownGrace, [this] {
      if (--services_stopping_ == 0) host_->executor().Post([this] { HandOverAndStop(); });
    });
  }
}

// Leadership is handed over while the client port still works.
void ServerImpl::HandOverAndStop() {
  stopping_ = true;
  troubles_.reset();
  env_.executor.Cancel(publish_timer_);
  // The first group could not be opened again, and nothing works without it.
  if (port_->front_end().first() == nullptr) return stopped_();
  hand_over_.emplace(env_.executor, *host_, dir_->identity().self, !dir_->identity().alone(),
                     [this] { port_->Stop(kShutdownGrace, [this] { SyncLog(); }); });
}

// A cut of the log becomes durable with the next write. Without this one, damage that a cut has just
// removed would be back after the stop.
void ServerImpl::SyncLog() {
  host_->wal().Append({kFirstGroup, std::nullopt, {}}, [this](const Status&) { stopped_(); });
}

}  // namespace

Result<std::unique_ptr<Server>> Server::Start(env::Env env, env::Network& clients,
                                              const http::ConnectionLoops& loops,
                                              config::Config config, logging::LogNames& names,
                                              admin::Lookout& lookout, env::Task free_ports,
                                              env::Task restart, env::Task removed,
                                              env::Task ready) {
  auto server = std::make_unique<ServerImpl>(env, clients, loops, std::move(config), names, lookout,
                                             std::move(free_ports), std::move(restart),
                                             std::move(removed), std::move(ready));
  if (Status s = server->Start(); !s.ok()) return s;
  return std::unique_ptr<Server>(std::move(server));
}

}  // namespace cairn::server
