// cairn: the one binary. Its exit status:
//
//     0   SIGTERM or SIGINT stopped it
//     1   a member cannot start, `verify` finds damage, or another command does nothing
//     2   wrong command line, or `verify` and `recover` find no stopped member
//     3   the member was removed from its cluster, or has run before and lost its data; 0 if the
//         program is called etcd
//
// `cairn status` and `cairn store` have exit statuses of their own: see their help.
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/version/version.h"
#include "src/config/data_dir.h"
#include "src/config/descriptors.h"
#include "src/config/member_flags.h"
#include "src/env/posix/address.h"
#include "src/env/posix/file.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/real_loops.h"
#include "src/env/posix/signals.h"
#include "src/env/posix/supervisor.h"
#include "src/env/timer.h"
#include "src/net/tls/network.h"
#include "src/operations/backups/commands/backup_sources.h"
#include "src/operations/backups/commands/restore_command.h"
#include "src/operations/common/cluster_client.h"
#include "src/operations/logs/audit_log.h"
#include "src/operations/logs/log_sink.h"
#include "src/operations/logs/protobuf_log.h"
#include "src/operations/offline/commands.h"
#include "src/operations/offline/lone_member.h"
#include "src/operations/offline/new_member.h"
#include "src/operations/offline/offline.h"
#include "src/operations/offline/outside_data.h"
#include "src/operations/sites/switch.h"
#include "src/operations/status/host_monitor.h"
#include "src/program/cli/command_line.h"
#include "src/program/cli/old_stores.h"
#include "src/program/cli/services.h"
#include "src/program/cli/start_trial.h"
#include "src/program/server/first_start.h"
#include "src/program/server/joining.h"
#include "src/program/server/old_cluster.h"
#include "src/program/server/server.h"
#include "src/program/witness/process.h"
#include "src/services/etcd/restore/conversion.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/new_member.h"
#include "src/services/jobs/sandbox/launcher.h"

namespace cairn::cli {
namespace {

using frontend::Complain;
using frontend::kBadCommandLine;

constexpr int kCannotStart = frontend::kFailed;
constexpr int kRemoved = 3;
// Never an exit status. It tells main() to restart the program in this process.
constexpr int kBeginAnew = -1;

// Does the same as `cairn recover`, but keeps the cluster's id and asks for no confirmation. Does
// nothing if there is no member yet. It also does nothing if the previous start had the flag too. A
// supervisor or this process itself may repeat the start, and by then the members added since are
// the majority. True: the flag has counted, and the old stores are checked.
Result<bool> ForceNewCluster(const config::Config& config) {
  env::posix::RealEnv real;
  const offline::OfflineFolder folder =
      offline::RealFolder(config.data_dir, config.wal_dir, config.memory_limit);
  auto identity = datadir::ReadIdentity(real.env().files, config.data_dir);
  if (identity.status().code() == StatusCode::kNotFound) return false;
  if (!identity.ok()) return identity.status();
  // The very first start was interrupted and continues now. There are no other members to remove.
  if (!identity->identity.complete) return false;
  if (identity->identity.forced) {
    log::Warn(
        "--force-new-cluster is ignored, because the previous start had it too. Remove the flag. "
        "It takes effect again after a start without it");
    return false;
  }
  // A refusal must come before any change. The plan itself looks for damage.
  const Status old = CheckOldStores(real.env().files, folder, /*alone=*/false);
  if (!old.ok()) return old;
  auto plan = offline::PlanLoneMember(real.env(), folder);
  if (!plan.ok()) return plan.status();
  plan->stores.commands = offline::RecoverCommands(AllServices());
  plan->stores.skips_at = real.loop().UnixNanos();
  log::Warn("--force-new-cluster: remove this flag before the next start",
            {{"plan", offline::Describe(*plan)}});
  Status outcome;
  const auto making = offline::MakeLoneMember(real.env(), folder, *plan, /*new_cluster=*/false,
                                              [&](const Status& status) {
                                                outcome = status;
                                                real.loop().Stop();
                                              });
  real.loop().Run();
  if (!outcome.ok()) return outcome;
  return true;
}

// Does nothing unless the data directory holds files of etcd.
Status ConvertEtcdsData(const config::Config& config) {
  env::posix::RealEnv real;
  if (!etcd::restore::NeedsConversion(real.env().files, config.data_dir)) return OkStatus();
  offline::OfflineFolder folder =
      offline::RealFolder(config.data_dir, config.wal_dir, config.memory_limit);
  folder.files = member::RealFilesKind();
  const etcd::restore::ConversionOptions options{
      .data_dir = config.data_dir,
      .wal_dir = config.wal_dir,
      .name = config.name,
      .name_given = config.name_given,
      .initial_cluster = config.initial_cluster,
      .initial_cluster_token = config.initial_cluster_token,
      .advertise_peer_urls = config.advertise_peer_urls,
      .advertise_peer_urls_given = config.advertise_peer_urls_given};
  Status outcome;
  const auto converting =
      etcd::restore::Convert(real.env(), options, folder, [&](const Status& status) {
        outcome = status;
        real.loop().Stop();
      });
  real.loop().Run();
  return outcome;
}

// Does nothing unless this member's standby has been promoted.
Status SwitchToPromotedStores(const config::Config& config) {
  env::posix::RealEnv real;
  if (!standby::IsSwitchOrdered(real.env().files, config.data_dir)) return OkStatus();
  offline::OfflineFolder folder =
      offline::RealFolder(config.data_dir, config.wal_dir, config.memory_limit);
  folder.files = member::RealFilesKind();
  const auto lock = offline::LockFolder(real.env().files, folder);
  if (!lock.ok()) return lock.status();
  env::Routine<Status> work =
      standby::Switch({real.env(), folder, offline::RecoverCommands(AllServices())});
  work.Start([&real] { real.loop().Post([&real] { real.loop().Stop(); }); });
  real.loop().Run();
  return work.result();
}

// One run of a member. The process may restart itself, see main().
class Life {
 public:
  Life(config::Config config, StartTrial trial)
      : config_(std::move(config)), trial_(std::move(trial)) {
    config_.speaks.highest = version::Version(CAIRN_FORMAT_VERSION);
  }

  int Run() {
    const logging::UnixClock clock = [this] { return loop().UnixNanos(); };
    NameSelf();
    auto sink = logging::MakeLogSink(config_.log, clock, names_);
    if (!sink.ok()) return Complain(sink.status().message(), kBadCommandLine);
    log::SetSink(*std::move(sink), config_.log.level);
    logging::SilenceProtobuf();
    log::Write(config_.log.milestones(), "cairn starts",
               {{"version", CAIRN_VERSION},
                {"formats", version::ToString(config_.speaks)},
                {"name", config_.name},
                {"data-dir", config_.data_dir},
                {"initial-cluster", datadir::ToString(config_.initial_cluster)}});
    for (const std::string& warning : config_.warnings) log::Warn(warning);
    config_.open_files = env::posix::RaiseOpenFileLimit();
    config_.memory_limit = env::posix::MemoryLimit();
    // Must come before any thread starts, because threads inherit the signal mask.
    env::posix::SignalWatcher signals(loop(), {SIGTERM, SIGINT}, [this](int signal) {
      log::Write(config_.log.milestones(), "received signal; shutting down", {{"signal", signal}});
      End(0);
    });
    auto audit_log = logging::AuditLog::Open(config_.log, clock, names_);
    failure_ = audit_log.status();
    failure_.ok() ? Begin() : log::Error("cannot open the audit log", {{"error", failure_}});
    if (failure_.ok()) loop().Run();
    old_cluster_.reset();
    belonging_.reset();
    first_start_.reset();
    probes_.reset();
    server_.reset();
    host_monitor_.reset();
    if (audit_log.ok()) audit_log->reset();
    if (failure_.ok()) log::Info("stopped");
    // The sink uses the loop's clock, which ends with this object.
    log::SetSink(nullptr, log::Level::kWarn);
    if (failure_.ok()) return status_;
    const int status = failure_.code() == StatusCode::kAborted ? kRemoved : kCannotStart;
    // The log has the reason already, but the last line on stderr must be one for people.
    return logging::LogsTextToStderr(config_.log) ? status : Complain(failure_.message(), status);
  }

 private:
  env::posix::Loop& loop() { return real_.loop(); }
  env::Env With(env::Network& network) { return {loop(), real_.env().files, network}; }
  env::Env clients() { return With(*client_network_); }
  env::Env peers() { return With(*peer_network_); }

  // For the lines before the data directory is open. A member that joins has no id yet.
  void NameSelf() {
    const auto found = datadir::ReadIdentity(real_.env().files, config_.data_dir);
    if (found.ok()) return names_.SetSelf(found->identity.self, found->identity.name);
    names_.SetSelf(config_.initial_cluster_state_existing ? kNobody : config_.self, config_.name);
  }

  // For one of `loops` that share a port. Connections that have not finished their handshake must
  // leave descriptors for the log.
  tls::Limits TlsLimits(size_t loops) const {
    tls::Limits limits;
    const size_t clients = config::ShareDescriptors(config_.open_files).clients;
    limits.handshakes = std::max<size_t>(std::min(clients / 16, limits.handshakes) / loops, 1);
    return limits;
  }

  http::ConnectionLoops ConnectionLoops() {
    // More than 8 would only wait for the main loop.
    const size_t wanted =
        config_.connection_loops.value_or(std::min<size_t>(env::posix::CoreLimit() / 4, 8));
    // Calls reach a group loop through a connection loop.
    const size_t count = std::max<size_t>(wanted, config_.group_loops > 1u ? 1 : 0);
    return {&loops_, count, [this, count](const env::Env& env) {
              return tls::WrapLike(*client_network_, env, TlsLimits(count));
            }};
  }

  // Reads the certificates.
  Status OpenNetworks() {
    for (const auto& setup : config_.services) {
      if (setup->prepare) setup->prepare(real_.env());
    }
    const tls::Limits limits = TlsLimits(1);
    auto network = tls::Wrap(real_.env(), config_.client_tls, limits);
    if (!network.ok()) return network.status();
    client_network_ = *std::move(network);
    network = tls::Wrap(real_.env(), config_.peer_tls, limits,
                        {env::posix::AddressesOf, env::posix::NameOf});
    if (!network.ok()) return network.status();
    peer_network_ = *std::move(network);
    host_monitor_ =
        std::make_unique<status::HostMonitor>(peers(), *client_network_, config_, trial_);
    return OkStatus();
  }

  // The work on the data directory that must be done before a member opens it.
  Status PrepareDirectory() {
    if (config_.witness) return OkStatus();
    from_etcd_ = etcd::restore::NeedsConversion(real_.env().files, config_.data_dir);
    if (Status s = ConvertEtcdsData(config_); !s.ok()) return s;
    if (Status s = SwitchToPromotedStores(config_); !s.ok()) return s;
    if (config_.force_new_cluster) {
      const Result<bool> forced = ForceNewCluster(config_);
      if (!forced.ok()) {
        return {forced.status().code(), "--force-new-cluster: " + forced.status().message()};
      }
      forced_ = *forced;
    }
    if (Status s = offline::CheckNotRecovering(real_.env().files, config_.data_dir); !s.ok())
      return s;
    NameSelf();
    return OkStatus();
  }

  // A member without data first asks the others: who it is, or whether it has run before.
  void Begin() {
    if (Status s = PrepareDirectory(); !s.ok()) return Fail(s);
    if (Status s = OpenNetworks(); !s.ok()) return Fail(s);
    const Result<bool> is_new =
        (config_.witness ? witness::MustJoin : config::DataDir::IsNew)(real_.env().files, config_);
    if (!is_new.ok()) return Fail(is_new.status());
    if (!*is_new) return CheckUpgrade();
    auto probes = server::AnswerProbes(clients(), config_);
    if (!probes.ok()) return Fail(probes.status());
    probes_ = *std::move(probes);
    first_start_ = std::make_unique<server::FirstStart>(
        peers(), config_, [this](const Result<server::Beginning>& found) {
          if (!found.ok()) return Fail(found.status());
          if (!stopping_) BeginAs(*found);
        });
    if (!config_.witness) AwaitData();
  }

  void BeginAs(const server::Beginning& found) {
    data_timer_.Cancel();
    config_.others_have_begun = found.late;
    config_.joined = found.joined;
    if (!found.late && !found.joined) return StartServer();
    first_start_.reset();  // frees the peer ports
    AfterOldCluster(found.joined ? found.joined->cluster : config_.cluster, &Life::StartServer);
  }

  // The directory may be empty only because its disk is not mounted yet.
  void AwaitData() {
    data_timer_.After(env::seconds(1), [this] {
      const auto found = datadir::ReadIdentity(real_.env().files, config_.data_dir);
      if (!found.ok() || !found->identity.complete) return AwaitData();
      log::Info("the member's data has appeared; starting again");
      End(stopping_ ? status_ : kBeginAnew);
    });
  }

  // The first start on the data of an earlier release cannot be undone, so it is checked first.
  // A forced member was checked already, and has left the others.
  void CheckUpgrade() {
    env::FileSystem& files = real_.env().files;
    const auto found = datadir::ReadIdentity(files, config_.data_dir);
    if (!found.ok() || config_.witness || forced_) return GoOn();
    const Status old = CheckOldStores(
        files, offline::RealFolder(config_.data_dir, config_.wal_dir, config_.memory_limit),
        found->identity.alone());
    if (!old.ok()) return Fail(old);
    if (!found->identity.complete || from_etcd_) return GoOn();
    const Result<bool> doubtful = server::MayBeOfOldCluster(real_.env(), config_.data_dir);
    if (!doubtful.ok()) return Fail(doubtful.status());
    *doubtful ? AfterOldCluster(found->identity.cluster, &Life::GoOn) : GoOn();
  }

  // A witness has no data that this release changes, and refuses old members when it meets them.
  void AfterOldCluster(ClusterId cluster, void (Life::*next)()) {
    if (config_.witness) return (this->*next)();
    old_cluster_ = std::make_unique<server::OldCluster>(peers(), config_.listen_peer_urls, cluster,
                                                        [this, next](const Status& found) {
                                                          if (!found.ok()) return Fail(found);
                                                          if (!stopping_) (this->*next)();
                                                        });
  }

  // Starts with the existing data. If nothing was ever written to this cluster, it may exist by
  // mistake. In that case, first ask the others whether this member should join theirs.
  void GoOn() {
    env::FileSystem& files = real_.env().files;
    auto found = datadir::ReadIdentity(files, config_.data_dir);
    if (!found.ok() || !server::MayBelongElsewhere(config_, found->identity)) return StartServer();
    const bool unused = offline::IsUnused(
        files, offline::RealFolder(config_.data_dir, config_.wal_dir, config_.memory_limit));
    if (unused) {
      auto probes = server::AnswerProbes(clients(), config_);
      if (!probes.ok()) return Fail(probes.status());
      probes_ = *std::move(probes);
    } else {
      StartServer();
      if (!failure_.ok()) return;
    }
    const config::Identity& identity = found->identity;
    belonging_.emplace(server::WatchBelonging(
        peers(), config_, identity, [this, identity](const Status& objection) {
          if (stopping_) return;
          if (server_ != nullptr) return WarnOfOthers(objection);
          if (objection.ok()) return StartServer();
          Fail({objection.code(),
                objection.message() + ". " + server::HowToJoinInstead(config_, identity)});
        }));
    belonging_->Start();
  }

  static void WarnOfOthers(const Status& objection) {
    if (objection.ok()) return;
    log::Warn("this member continues with its data; correct --initial-cluster",
              {{"reason", objection}});
  }

  void StartServer() {
    if (!config_.group_loops)
      config_.group_loops = std::clamp<size_t>(env::posix::CoreLimit() / 4, 1, 8);
    const auto start = config_.witness ? witness::StartProcess : server::Server::Start;
    auto started = start(
        peers(), *client_network_, ConnectionLoops(), config_, names_, *host_monitor_,
        [this] {
          first_start_.reset();
          probes_.reset();
        },
        [this] { End(stopping_ ? status_ : kBeginAnew); }, [this] { End(kRemoved); },
        [] { env::posix::TellSupervisorReady(); });
    if (!started.ok()) return Fail(started.status());
    server_ = *std::move(started);
  }

  void Fail(const Status& why) {
    log::Error("cannot start", {{"error", why}});
    failure_ = why;
    loop().Stop();
  }

  // Shuts down in order. The last caller sets the exit status.
  void End(int status) {
    status_ = status;
    if (std::exchange(stopping_, true)) return;
    if (server_ == nullptr) return loop().Stop();
    server_->Stop([this] { loop().Stop(); });
  }

  config::Config config_;
  const StartTrial trial_;
  logging::LogNames names_;
  env::posix::RealEnv real_;
  env::posix::RealLoops loops_{real_};
  std::unique_ptr<env::Network> client_network_;
  std::unique_ptr<env::Network> peer_network_;
  std::unique_ptr<status::HostMonitor> host_monitor_;
  std::unique_ptr<server::OldCluster> old_cluster_;
  std::optional<env::Routine<>> belonging_;
  std::unique_ptr<server::FirstStart> first_start_;
  std::unique_ptr<http::Server> probes_;  // answers health probes until the server starts
  std::unique_ptr<server::Server> server_;
  env::Timer data_timer_{loop()};
  Status failure_;
  int status_ = 0;
  bool forced_ = false;     // --force-new-cluster has counted in this run
  bool from_etcd_ = false;  // this run has converted the files of etcd
  bool stopping_ = false;
};

Result<frontend::NewMember> ReadNewMember(std::span<const std::string> flags) {
  const auto config = config::ReadMemberFlags(flags, env::posix::AddressesOf);
  if (!config.ok()) return config.status();
  if (Status s = CheckPlaces(config->data_dir, config->wal_dir); !s.ok()) return s;
  env::posix::RealEnv real;
  return frontend::NewMember{offline::NewIdentity(*config, real.loop().random()),
                             offline::NewFolder(*config)};
}

int RunVerb(frontend::Invocation call) {
  call.read_member = ReadNewMember;
  call.connect = [&call]() -> Result<std::unique_ptr<frontend::RootClient>> {
    auto cluster = operations::ClusterClient::Make(call);
    if (!cluster.ok()) return cluster.status();
    return std::unique_ptr<frontend::RootClient>(*std::move(cluster));
  };
  std::function<void()> on_success = [] {};
  call.open_backup = [&] { return backup::OpenBackup(call, &on_success); };
  // For a data node.
  logging::LogNames names;
  const auto audit_log = logging::AuditLog::Open({.outputs = {},
                                                  .audit_folder = call.Get("audit-log"),
                                                  .audit_access = call.On("audit-log-data"),
                                                  .audit_bytes = 256 << 20},
                                                 logging::UnixNow, names);
  if (!audit_log.ok()) return Complain(audit_log.status().message(), kBadCommandLine);
  const Result<int> status = call.verb->run(call);
  if (status.ok() && *status == 0) on_success();
  if (status.ok()) return *status;
  const Status mistake = WithHelp(status.status(), *call.command);
  return Complain(monitor::Printable(mistake.message()), kBadCommandLine);
}

// A member ignores these signals. People send the first three to have files read again or logs
// reopened. With the last one ignored, a write fails with an error if its reader is gone. This begins
// before the settings are read, because that may wait for a name server.
Result<Request> ReadRequest(const std::vector<std::string>& arguments,
                            const std::vector<std::string>& environment) {
  std::vector<std::pair<int, void (*)(int)>> before;
  for (const int signal : {SIGHUP, SIGUSR1, SIGUSR2, SIGPIPE}) {
    before.emplace_back(signal, std::signal(signal, SIG_IGN));
  }
  env::posix::PosixFileSystem files;
  auto request = ReadCommandLine(arguments, environment, files, env::posix::AddressesOf);
  if (request.ok() && request->action == Action::kServe) return request;
  for (const auto& [signal, handler] : before) std::signal(signal, handler);
  return request;
}

int Main(const std::vector<std::string>& arguments, const std::vector<std::string>& environment) {
  auto request = ReadRequest(arguments, environment);
  if (!request.ok()) return Complain(request.status().message(), kBadCommandLine);
  if (request->action == Action::kRun) return RunVerb(std::move(request->call));
  const bool serve = request->action == Action::kServe;
  const bool restore = request->action == Action::kRestore;
  const Status places = serve || restore
                            ? CheckPlaces(request->config.data_dir, request->config.wal_dir)
                            : CheckPlaces(request->folder.data_dir, request->folder.wal_dir);
  if (!places.ok()) return Complain(places.message(), kBadCommandLine);
  if (serve) {
    const int status = Life(std::move(request->config), {arguments, environment}).Run();
    // As etcd does. Supervisors do not start such a member again.
    return status == kRemoved && request->as_etcd ? 0 : status;
  }
  if (restore) return backup::RestoreMember(request->config, request->restore);
  if (request->action == Action::kVerify) return offline::Verify(request->folder);
  if (request->action == Action::kRecover) return offline::Recover(request->folder);
  std::fputs(request->text.c_str(), stdout);
  return 0;
}

}  // namespace
}  // namespace cairn::cli

// Settings for jemalloc. It returns free memory to the system after about a second, even if the
// process is idle. A background thread does this, so no request has to wait for it.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "background_thread:true,dirty_decay_ms:1000";
}

int main(int argc, char** argv) {
  if (argc == 2 && argv[1] == cairn::jobs::kLauncherArgument) return cairn::jobs::RunLauncher();
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable)
    environment.emplace_back(*variable);
  const int status = cairn::cli::Main({argv, argv + argc}, environment);
  if (status != cairn::cli::kBeginAnew) return status;
  // exec keeps the process id, so a supervisor does not notice. Nothing of the previous run
  // remains.
  ::execv("/proc/self/exe", argv);
  std::perror("cairn: cannot restart itself; start it again");
  return cairn::cli::kCannotStart;
}
