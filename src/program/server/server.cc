#include "src/program/server/server.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/host.h"
#include "src/cluster/membership/commands.h"
#include "src/cluster/monitor/page_files.h"
#include "src/net/http/server.h"
#include "src/program/admin/backup_service.h"
#include "src/program/admin/lookout.h"
#include "src/program/admin/status_service.h"
#include "src/program/admin/stores_service.h"
#include "src/program/config/data_dir.h"
#include "src/program/config/descriptors.h"
#include "src/program/config/memory.h"
#include "src/program/logging/trouble_log.h"
#include "src/program/server/hand_over.h"
#include "src/services/etcd/api/version.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/etcd/wiring/store_kind.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/wiring/ports.h"

namespace cairn::server {
namespace {

// How long running calls may continue when the process is asked to stop.
constexpr env::Duration kShutdownGrace = env::seconds(2);
constexpr env::Duration kPublishRetry = env::milliseconds(500);

// Limits what one request deletes to about a quarter of the memory.
int64_t MostDeletedKeys(const config::Config& config) {
  constexpr uint64_t kBytesEach = 256;
  uint64_t given = config::PhysicalMemoryBytes();
  if (config.memory_limit > 0) given = std::min(given, config.memory_limit);
  return static_cast<int64_t>(given / 4 / kBytesEach);
}

config::Memory MemoryOf(const config::Config& config) {
  return config::ShareMemory(
      config::MemoryGiven(config.memory_limit, config::PhysicalMemoryBytes()));
}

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
  options.files = member::RocksDbFilesKind(config::ShareDescriptors(config.open_files).store_files,
                                           memory.file_blocks);
  options.store.key_table_bytes = memory.key_table;
  options.store.value_cache_bytes = memory.value_cache;
  options.store.cached_first_windows = 1;
  options.store.window_bytes = memory.window;
  options.apply_answer_bytes = std::min(options.apply_answer_bytes, memory.answers);
  // Room for at least two of the largest requests.
  const size_t largest =
      std::max<size_t>(config.max_request_bytes, config.zookeeper.options.max_frame_bytes);
  const size_t commands = std::max(memory.commands, 2 * (largest + etcd::kRequestSlack));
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
  // The other member passes this error on to its client unchanged.
  options.refusal = etcd::ToEtcdError;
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
  etcd::AddStoreKind(options);
  zookeeper::AddStoreKind(options);
  return options;
}

// The clients of one server may use this much together.
struct Share {
  size_t connections = 0;
  size_t bytes = 0;
};

struct ClientShares {
  Share etcd, zookeeper, zookeeper_pages, metrics;
};

// If ZooKeeper's clients are served, they get half. Its admin pages get a few of etcd's connections.
ClientShares ShareClients(const config::Config& config) {
  constexpr size_t kMostPageConnections = 32;
  const config::Descriptors descriptors = config::ShareDescriptors(config.open_files);
  const size_t bytes = MemoryOf(config).clients;
  ClientShares shares;
  shares.metrics = {descriptors.metrics, bytes};
  shares.etcd = {descriptors.clients, bytes};
  if (config.zookeeper.listen_urls.empty()) return shares;
  shares.etcd = shares.zookeeper = {(descriptors.clients + 1) / 2, bytes / 2};
  if (config.zookeeper.admin_urls.empty()) return shares;
  shares.zookeeper_pages = {std::min(kMostPageConnections, shares.etcd.connections / 2), bytes / 2};
  shares.etcd.connections -= shares.zookeeper_pages.connections;
  return shares;
}

http::Options ToHttpOptions(const config::Config& config, const Share& share) {
  http::Options options;
  options.max_connections = share.connections;
  options.server_budget_bytes = share.bytes;
  options.connection_budget_bytes =
      std::min(options.connection_budget_bytes, options.server_budget_bytes / 2);
  options.max_request_bytes = config.max_request_bytes + etcd::kRequestSlack;
  options.max_concurrent_streams = config.max_concurrent_streams;
  options.cors_origins = config.cors_origins;
  options.metadata.assign(etcd::kMetadataNames.begin(), etcd::kMetadataNames.end());
  options.site_field = etcd::kStoreField;
  options.site_domain = config.store_domain;
  options.keepalive_min_time = config.grpc_keepalive_min_time;
  options.keepalive_interval = config.grpc_keepalive_interval;
  options.keepalive_timeout = config.grpc_keepalive_timeout;
  return options;
}

zookeeper::Ports::Settings ToZooKeeperSettings(const config::Config& config) {
  const config::ZooKeeperConfig& given = config.zookeeper;
  zookeeper::Ports::Settings settings{.advertise = given.advertise,
                                      .options = given.options,
                                      .admin = given.admin,
                                      .quota_bytes = config.quota_backend_bytes};
  for (const membership::Url& url : given.listen_urls) {
    settings.listen.push_back(config::ZooKeeperAddress(url));
  }
  for (const membership::Url& url : given.admin_urls) {
    settings.listen_pages.push_back(config::ZooKeeperAddress(url));
  }
  return settings;
}

class ServerImpl final : public Server {
 public:
  ServerImpl(env::Env env, env::Network& clients, config::Config config, logging::LogNames& names,
             admin::Lookout& lookout, env::Task free_ports, env::Task restart, env::Task removed,
             env::Task ready)
      : env_(env),
        client_env_{env.executor, env.files, clients},
        config_(std::move(config)),
        names_(names),
        lookout_(lookout),
        free_ports_(std::move(free_ports)),
        restart_(std::move(restart)),
        removed_(std::move(removed)),
        ready_(std::move(ready)) {}
  ~ServerImpl() override { env_.executor.Cancel(publish_timer_); }

  Status Start();
  void Stop(env::Task done) override {
    // Without the first group, nothing may run any more: see HandOverAndStop.
    if (zookeeper_ == nullptr || api_->first() == nullptr) return HandOverAndStop(std::move(done));
    zookeeper_->Shutdown(kShutdownGrace, [this, then = std::move(done)]() mutable {
      HandOverAndStop(std::move(then));
    });
  }

 private:
  void HandOverAndStop(env::Task done);
  Status OpenMember();
  Status RegisterServices();
  Status Listen();
  void LogTroubles();
  void EndCalls(env::Task done);
  void ShutDown(env::Task done);
  void Publish();
  void OnPublished(const Result<std::string>& outcome);
  void OnRemoved();

  env::Env env_;
  env::Env client_env_;
  config::Config config_;
  logging::LogNames& names_;
  admin::Lookout& lookout_;
  env::Task free_ports_;
  env::Task restart_;
  env::Task removed_;
  env::Task ready_;
  std::unique_ptr<config::DataDir> dir_;
  std::unique_ptr<member::Host> host_;
  std::unique_ptr<zookeeper::Ports> zookeeper_;  // null without --listen-zookeeper-urls
  std::unique_ptr<http::Server> http_;
  std::unique_ptr<http::Server> metrics_http_;  // null without --listen-metrics-urls
  std::unique_ptr<etcd::EtcdFrontEnd> api_;
  std::unique_ptr<admin::StatusService> status_;
  std::unique_ptr<admin::StoresService> stores_;
  std::unique_ptr<admin::BackupService> backups_;
  member::FilesKind files_;
  decltype(member::HostOptions::kinds) kinds_;
  etcd::Limits limits_;
  std::unique_ptr<logging::TroubleLog> troubles_;
  env::TimerId publish_timer_;
  bool publish_failed_ = false;
  bool stopping_ = false;
  std::optional<HandOver> hand_over_;
};

Status ServerImpl::Start() {
  if (Status s = OpenMember(); !s.ok()) return s;
  lookout_.WatchDisks(env::ParentOf(dir_->store_dir()), dir_->wal_dir());
  const ClientShares shares = ShareClients(config_);
  const auto for_clients = [this](const Share& share) {
    http::Options options = ToHttpOptions(config_, share);
    options.allowed_hosts = config_.allowed_hosts;  // as in etcd, not on the ports for metrics
    return options;
  };
  if (!config_.zookeeper.listen_urls.empty()) {
    auto ports = zookeeper::Ports::Open(client_env_, *host_, dir_->identity().self,
                                        ToZooKeeperSettings(config_),
                                        {.connections = shares.zookeeper.connections,
                                         .memory_bytes = shares.zookeeper.bytes,
                                         .pages = for_clients(shares.zookeeper_pages)});
    if (!ports.ok()) return ports.status();
    zookeeper_ = *std::move(ports);
  }
  http_ = http::Server::Create(client_env_, for_clients(shares.etcd));
  if (Status s = RegisterServices(); !s.ok()) return s;
  if (Status s = Listen(); !s.ok()) return s;
  // From the next turn on the member may vote and acknowledge. If it loses its log later, the
  // folder must already show that it took part.
  if (Status s = dir_->MarkComplete(); !s.ok()) return s;
  log::Info("member started", {{"name", dir_->identity().name},
                               {"member-id", dir_->identity().self},
                               {"cluster-id", dir_->identity().cluster},
                               {"applied-index", host_->group().store().applied().index}});
  // Also after a snapshot or a repair, so that the log says when the member serves again.
  api_->ExtendFirst([this](etcd::StoreApi&) {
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
  for (const membership::Member& m : dir_->identity().first_members) names_.Set(m.id, m.name);
  names_.SetSelf(dir_->identity().self, dir_->identity().name);
  member::MemberOptions options = ToMemberOptions(config_, *dir_);
  options.free_ports = [this] { free_ports_(); };
  options.restart = [this] { restart_(); };
  files_ = options.files;
  kinds_ = options.kinds;
  options.removed = [this] { OnRemoved(); };
  options.note_log = [this](uint64_t log_id) { return dir_->NoteLog(log_id); };
  options.note_alone = [this](bool alone) {
    if (Status s = dir_->NoteAlone(alone); !s.ok()) {
      log::Error("cannot record whether other members vote", {{"error", s}});
    }
  };
  auto host = member::Host::Open(env_, std::move(options));
  if (!host.ok()) return host.status();
  host_ = std::move(host).value();
  return OkStatus();
}

Status ServerImpl::RegisterServices() {
  limits_.max_txn_ops = config_.max_txn_ops;
  limits_.max_request_bytes = config_.max_request_bytes;
  limits_.max_deleted_keys = MostDeletedKeys(config_);
  limits_.answer_bytes = MemoryOf(config_).answers;
  limits_.watch_bytes = MemoryOf(config_).watches;
  limits_.election_timeout = config_.election_timeout;
  limits_.watch_progress_interval = config_.watch_progress_interval;
  limits_.serializable_max_staleness = config_.serializable_max_staleness;
  limits_.request_timeout = etcd::Limits::RequestTimeout(config_.election_timeout);
  limits_.min_lease_ttl =
      etcd::Limits::MinLeaseTtl(config_.heartbeat_interval, config_.election_timeout);
  if (config_.quota_backend_bytes != 0) limits_.quota_backend_bytes = config_.quota_backend_bytes;
  const auto client_urls = [this](NodeId member, const placement::StoreRecord& store) {
    return member == dir_->identity().self ? config::ClientUrlsOf(config_, store.name)
                                           : status_->ClientUrls(member, store.group);
  };
  auto api = etcd::EtcdFrontEnd::Make(
      env_, *host_, *http_,
      {.self = dir_->identity().self,
       .speaks = config_.speaks,
       .login = config_.login,
       .api = {.limits = limits_, .front_page = monitor::PageFile("index.html")},
       .json_gateway = config_.json_gateway,
       .client_urls = client_urls,
       .backup_sent = [this](GroupId store) { status_->OnStoreBackupSent(store); },
       .more_metrics = [this](etcd::MetricsText* page) { status_->AddMetrics(page); }});
  if (!api.ok()) return api.status();
  api_ = *std::move(api);
  status_ = admin::StatusService::Make(env_, *host_, *api_, *http_, lookout_, *dir_, config_);
  if (zookeeper_ != nullptr) {
    zookeeper_->ObserveSnapshots([this] {
      const placement::StoreRecord* const tree = host_->stores().Find(zookeeper::kStoreName);
      if (tree != nullptr) status_->OnStoreBackupSent(tree->group);
    });
  }
  stores_ = admin::StoresService::Make(
      env_, *host_, *api_, *status_,
      {member::GroupsFolder(dir_->store_dir()), files_, limits_.request_timeout});
  backups_ = admin::BackupService::Make(env_.executor, *host_, *api_,
                                        {dir_->identity().self, kinds_, limits_.request_timeout,
                                         [this] { status_->OnClusterBackupSent(); }});
  return OkStatus();
}

Status ServerImpl::Listen() {
  for (const membership::Url& url : config_.listen_client_urls) {
    auto bound = http_->Listen(url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving client traffic", {{"address", bound->text}});
  }
  for (const config::StoreUrl& listen : config_.listen_stores) {
    auto bound = http_->ListenFor(listen.store, listen.url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving a store", {{"store", listen.store}, {"address", bound->text}});
  }
  if (config_.listen_metrics_urls.empty()) return OkStatus();
  metrics_http_ =
      http::Server::Create(client_env_, ToHttpOptions(config_, ShareClients(config_).metrics));
  api_->ServeEndpoints(*metrics_http_);
  for (const membership::Url& url : config_.listen_metrics_urls) {
    auto bound = metrics_http_->Listen(url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving metrics", {{"address", bound->text}});
  }
  return OkStatus();
}

void ServerImpl::LogTroubles() {
  logging::TroubleLog::Options options{.election_timeout = config_.election_timeout};
  if (config_.initial_cluster_given) options.listed = config_.initial_cluster;
  if (limits_.quota_backend_bytes > 0) {
    options.quota_used = [this] {
      return static_cast<double>(frontend::DataBytes(host_->group().store().stats())) /
             static_cast<double>(limits_.quota_backend_bytes);
    };
  }
  troubles_ =
      std::make_unique<logging::TroubleLog>(env_.executor, *host_, names_, std::move(options));
}

// Tells the cluster this member's name and client URLs. Success is also the first proof of a leader
// and a majority, so tools that wait for the member watch for the log lines below.
void ServerImpl::Publish() {
  const std::vector<std::string> urls = TextsOf(config_.advertise_client_urls);
  const env::Time deadline = env_.executor.Now() + limits_.request_timeout;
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

// Leadership is handed over first, while everything still works.
void ServerImpl::HandOverAndStop(env::Task done) {
  stopping_ = true;
  troubles_.reset();
  env_.executor.Cancel(publish_timer_);
  // The first group could not be opened again, and nothing works without it.
  if (api_->first() == nullptr) return done();
  hand_over_.emplace(env_.executor, *host_, dir_->identity().self, !dir_->identity().alone(),
                     [this, then = std::move(done)]() mutable { EndCalls(std::move(then)); });
}

void ServerImpl::EndCalls(env::Task done) {
  api_->Stop(env_.executor.Now() + kShutdownGrace,
             [this, then = std::move(done)]() mutable { ShutDown(std::move(then)); });
}

void ServerImpl::ShutDown(env::Task done) {
  if (metrics_http_) metrics_http_->Shutdown(env::Duration(0), [] {});
  http_->Shutdown(kShutdownGrace, [this, done = std::move(done)]() mutable {
    // A cut of the log becomes durable with the next write. Without this one, damage that a cut has
    // just removed would be back after the stop.
    host_->wal().Append({kFirstGroup, std::nullopt, {}},
                        [done = std::move(done)](const Status&) mutable { done(); });
  });
}

}  // namespace

Result<std::unique_ptr<Server>> Server::Start(env::Env env, env::Network& clients,
                                              config::Config config, logging::LogNames& names,
                                              admin::Lookout& lookout, env::Task free_ports,
                                              env::Task restart, env::Task removed,
                                              env::Task ready) {
  auto server = std::make_unique<ServerImpl>(env, clients, std::move(config), names, lookout,
                                             std::move(free_ports), std::move(restart),
                                             std::move(removed), std::move(ready));
  if (Status s = server->Start(); !s.ok()) return s;
  return std::unique_ptr<Server>(std::move(server));
}

Result<std::unique_ptr<http::Server>> AnswerProbes(env::Env env, const config::Config& config) {
  const auto trouble = [] {
    return "this process is no member yet: it has no data, and waits for what others "
           "of --initial-cluster answer; its log says who does not";
  };
  const auto metrics = [speaks = config.speaks] {
    return etcd::MetricsPage(speaks, /*has_leader=*/false);
  };
  return AnswerProbes(env, config, {trouble, metrics});
}

Result<std::unique_ptr<http::Server>> AnswerProbes(env::Env env, const config::Config& config,
                                                   const etcd::Probes& probes) {
  http::Options options = ToHttpOptions(config, ShareClients(config).metrics);
  options.http2 = false;
  auto server = http::Server::Create(env, options);
  etcd::ServeProbes(*server, probes);
  const auto& urls =
      config.listen_metrics_urls.empty() ? config.listen_client_urls : config.listen_metrics_urls;
  for (const membership::Url& url : urls) {
    if (auto bound = server->Listen(url.ToAddress()); !bound.ok()) return bound.status();
  }
  return server;
}

}  // namespace cairn::server
