#include "src/program/witness/process.h"

#include <string>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/witness/witness.h"
#include "src/env/timer.h"
#include "src/net/transport/notice.h"
#include "src/operations/status/host_monitor.h"
#include "src/program/witness/directory.h"
#include "src/services/etcd/api/health/endpoints.h"
#include "src/services/etcd/api/health/metrics.h"
#include "src/services/etcd/api/version.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::witness {
namespace {

constexpr env::Duration kBetweenVitals = env::seconds(1);

Options ToOptions(const config::Config& config, const Directory& directory) {
  Options options;
  options.cluster = directory.identity().cluster;
  options.name = directory.identity().name;
  options.members = directory.identity().first_members;
  options.replica.self = directory.identity().self;
  options.replica.heartbeat_interval = config.heartbeat_interval;
  options.replica.election_timeout = config.election_timeout;
  options.replica.pre_vote = config.pre_vote;
  options.replica.leader_leases = config.leader_lease;
  for (const membership::Url& url : config.listen_peer_urls) {
    options.listen.push_back(url.ToAddress());
  }
  if (config.advertise_peer_urls_given) options.self_urls = TextsOf(config.advertise_peer_urls);
  options.highest_version = config.speaks.highest;
  options.log_folder = directory.log_folder();
  return options;
}

class Process final : public server::Server {
 public:
  Process(env::Env env, config::Config config, Directory directory,
          const status::HostMonitor& host_monitor, env::Task restart, env::Task removed,
          env::Task ready)
      : env_(env),
        config_(std::move(config)),
        directory_(std::move(directory)),
        host_monitor_(host_monitor),
        restart_(std::move(restart)),
        removed_(std::move(removed)),
        ready_(std::move(ready)),
        began_(env.executor.Now()) {}

  Status Open(env::Network& clients) {
    Options options = ToOptions(config_, directory_);
    options.restart = [this] { restart_(); };
    options.removed = [this] {
      if (Status s = directory_.MarkRemoved(); !s.ok()) {
        log::Error("cannot record that this witness was removed", {{"error", s}});
      }
      removed_();
    };
    auto witness = Witness::Open(env_, std::move(options));
    if (!witness.ok()) return witness.status();
    witness_ = *std::move(witness);
    auto probes = server::AnswerProbes(
        {env_.executor, env_.files, clients}, config_,
        {.trouble = [this] { return Trouble(); }, .metrics = [this] { return Metrics(); }});
    if (!probes.ok()) return probes.status();
    probes_ = *std::move(probes);
    OnTimer();
    return OkStatus();
  }

  // All that it has promised is durable, and it has no clients.
  void Stop(env::Task done) override { env_.executor.Post(std::move(done)); }

 private:
  // Empty if all is well.
  std::string Trouble() const {
    if (!witness_->stopped().ok()) return "STOPPED:" + witness_->stopped().message();
    const VotersStatus status = witness_->status();
    if (status.rejoining > 0) {
      return "this witness may not vote until a majority of the others has admitted it";
    }
    return status.leader == kNobody ? "RAFT NO LEADER" : "";
  }

  std::string Metrics() const {
    const VotersStatus status = witness_->status();
    frontend::MetricsText page;
    const auto gauge = [&page](const char* name, const char* help, uint64_t value) {
      page.Gauge(name, help, static_cast<double>(value));
    };
    gauge("cairn_raft_term", "The current term", status.term.value);
    gauge("cairn_pleading", "1: some store has not admitted this witness yet",
          status.rejoining > 0);
    gauge("cairn_witness_stores", "Stores in which this witness may vote", status.groups);
    gauge("cairn_witness_last_term", "Term of the default store's last entry noted here",
          status.noted.term.value);
    gauge("cairn_witness_last_index", "Index of the default store's last entry noted here",
          status.noted.index.value);
    page.Counter("cairn_witness_syncs_total", "Syncs of the log",
                 static_cast<double>(witness_->log_stats().syncs));
    host_monitor_.AddMetrics(&page);
    return etcd::MetricsPage(config_.speaks, status.leader != kNobody) + page.Text();
  }

  void OnTimer() {
    timer_.After(kBetweenVitals, [this] { OnTimer(); });
    SendVitals();
    if (!ready_ || !Trouble().empty()) return;
    log::Write(config_.log.milestones(), "the witness is ready to vote", {});
    std::exchange(ready_, nullptr)();
  }

  void SendVitals() {
    const VotersStatus status = witness_->status();
    cairnpb::Vitals vitals;
    vitals.set_name(monitor::Printable(directory_.identity().name));
    vitals.set_version(std::string(etcd::kProgramVersion));
    vitals.set_uptime_seconds((env_.executor.Now() - began_) / env::seconds(1));
    vitals.set_term(status.term.value);
    vitals.set_leader(status.leader.value);
    // It is told of an entry only to commit it. So the report shows what a survivor lacks.
    vitals.set_commit_index(status.noted.index.value);
    vitals.set_log_bytes(witness_->log_stats().retained_bytes);
    vitals.set_stopped(monitor::Printable(witness_->stopped().message()));
    vitals.set_rejoining(status.rejoining > 0);
    vitals.set_time_ms(env_.executor.UnixNanos() / 1'000'000);
    *vitals.mutable_machine() = host_monitor_.machine();
    for (const transport::PeerStats& peer : witness_->transport().stats()) {
      if (peer.connected) vitals.add_reaches(peer.peer.value);
    }
    for (const uint64_t peer : vitals.reaches()) {
      witness_->transport().Send(NodeId(peer), transport::Channel::kControl,
                                 {transport::kVitalsNotice, vitals.SerializeAsString(), {}});
    }
  }

  const env::Env env_;
  const config::Config config_;
  Directory directory_;
  const status::HostMonitor& host_monitor_;
  env::Task restart_, removed_;
  env::Task ready_;  // null once it has run
  const env::Time began_;
  std::unique_ptr<Witness> witness_;
  std::unique_ptr<http::Server> probes_;
  env::Timer timer_{env_.executor};
};

}  // namespace

Result<bool> MustJoin(env::FileSystem& files, const config::Config& config) {
  if (Status s = Directory::CheckHoldsNoData(files, config.data_dir); !s.ok()) return s;
  if (!Directory::IsNew(files, config.data_dir)) return false;
  // The members with data must be a majority by themselves to admit it.
  if (config.initial_cluster.size() < (config.initial_cluster_state_existing ? 2u : 3u)) {
    return Status(StatusCode::kInvalidArgument,
                  "a new witness needs --initial-cluster with itself and the members with data, "
                  "usually two; see `cairn help witness`");
  }
  return true;
}

Result<std::unique_ptr<server::Server>> StartProcess(
    env::Env env, env::Network& clients, const http::ConnectionLoops&, config::Config config,
    logging::LogNames& names, status::HostMonitor& host_monitor, env::Task free_ports,
    env::Task restart, env::Task removed, env::Task ready) {
  auto directory = Directory::Open(env.files, config);
  if (!directory.ok()) return directory.status();
  for (const membership::Member& member : config.initial_cluster) names.Set(member.id, member.name);
  names.SetSelf(directory->identity().self, directory->identity().name);
  host_monitor.WatchDisks(env::ParentOf(directory->log_folder()), "");
  auto process =
      std::make_unique<Process>(env, std::move(config), *std::move(directory), host_monitor,
                                std::move(restart), std::move(removed), std::move(ready));
  free_ports();
  if (Status s = process->Open(clients); !s.ok()) return s;
  return std::unique_ptr<server::Server>(std::move(process));
}

}  // namespace cairn::witness
