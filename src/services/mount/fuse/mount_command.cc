#include "src/services/mount/fuse/mount_command.h"

#include <unistd.h>

#include <csignal>
#include <deque>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/background/report.h"
#include "src/env/posix/guard/names.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_loops.h"
#include "src/env/posix/signals.h"
#include "src/env/posix/supervisor.h"
#include "src/env/timer.h"
#include "src/net/tls/network.h"
#include "src/services/frontend/login/live_file.h"
#include "src/services/mount/fuse/arguments.h"
#include "src/services/mount/fuse/background.h"
#include "src/services/mount/fuse/fuse_kernel.h"
#include "src/services/mount/fuse/gateway_finder.h"

namespace cairn::mount {
namespace {

// As long as the cluster keeps a lapsed session. A second signal ends the wait.
constexpr env::Duration kDrainTimeout = std::chrono::hours(24);
constexpr env::Duration kSearchPeriod = env::seconds(5);

// A mount's own thread needs about a core, and so do the programs that use it.
uint32_t UsualThreads() {
  const auto cores = static_cast<uint32_t>(env::posix::CoreLimit());
  return cores < 4 ? 0 : std::min(cores / 2, wire::kMaxExtraConnections);
}

// A thread for large reads and writes. Stop it before the client ends, and destroy it afterwards.
struct DataThread {
  DataThread(env::posix::RealEnv& main, const env::Network& like)
      : thread(env::posix::RealLoops(main).NewLoop("data")),
        network(tls::WrapLike(like, thread->env(), {})),
        objects(main.loop(), thread->env().executor) {
    thread->Start();
  }

  const std::unique_ptr<env::SideLoop> thread;
  const std::unique_ptr<env::Network> network;
  env::SideObjects objects;
  SideLoop loop{objects, *network};
};

class MountProcess {
 public:
  MountProcess(MountArguments arguments, const Libfuse& libfuse, Background& background)
      : arguments_(std::move(arguments)), background_(background), kernel_(loop(), libfuse) {}
  MountProcess(const MountProcess&) = delete;
  MountProcess& operator=(const MountProcess&) = delete;
  ~MountProcess() {
    kernel_.Unmount();
    for (const DataThread& each : threads_) each.thread->Stop();
  }

  int Run() {
    if (Status s = OpenNetworks(); !s.ok())
      return frontend::Complain(s.message(), frontend::kBadCommandLine);
    finder_.emplace(*dialer_, arguments_.name);
    finder_->Find([this](Result<std::vector<env::Address>> gateways) {
      if (!gateways.ok()) return GiveUp(gateways.status());
      Connect(*std::move(gateways));
    });
    loop().Run();
    return status_;
  }

 private:
  env::posix::Loop& loop() { return real_.loop(); }

  Status OpenNetworks() {
    auto dialer = client::Dialer::Create(real_.env(), arguments_.cluster);
    if (!dialer.ok()) return dialer.status();
    dialer_ = *std::move(dialer);
    auto network = dialer_->NetworkFor("cairn-mount");
    if (!network.ok()) return network.status();
    network_ = *std::move(network);
    return OkStatus();
  }

  void Connect(std::vector<env::Address> gateways) {
    ClientOptions options;
    options.name = arguments_.name;
    options.snapshot = arguments_.snapshot;
    options.path = arguments_.path;
    options.operator_uid = ::geteuid();
    options.gateways = std::move(gateways);
    options.user = arguments_.cluster.user;
    options.password = arguments_.cluster.password;
    options.new_password = [this] { return RereadPassword(); };
    options.host = env::posix::ProcessName();
    options.read_only = arguments_.read_only;
    options.sync_close = arguments_.sync_close;
    options.dirsync = arguments_.dirsync;
    options.start_timeout = std::max(options.start_timeout, arguments_.cluster.command_timeout);
    for (uint32_t left = arguments_.threads.value_or(UsualThreads()); left > 0; --left)
      options.side_loops.push_back(&threads_.emplace_back(real_, *network_).loop);
    client_.emplace(loop(), *network_, kernel_, std::move(options));
    client_->Start([this](const Status& status) { status.ok() ? Mount() : GiveUp(status); },
                   [this](const Status& why) {
                     log::Error("the mount cannot go on; unmount it", {{"reason", why}});
                     status_ = frontend::kFailed;
                   });
  }

  // A file that is gone, or is being written, leaves the password as it is.
  std::string RereadPassword() {
    std::error_code ignored;
    // A pipe has nothing more to give, and would block.
    if (std::filesystem::is_regular_file(arguments_.cluster.password_file, ignored)) {
      const Result<std::string> read = client::ReadPassword(arguments_.cluster.password_file);
      if (read.ok()) arguments_.cluster.password = *read;
    }
    return arguments_.cluster.password;
  }

  void RenewFinder() {
    if (dialer_->options().password == arguments_.cluster.password) return;
    arguments_.cluster.endpoints = dialer_->options().endpoints;
    auto dialer = client::Dialer::Create(real_.env(), arguments_.cluster);
    if (!dialer.ok()) return background::LogFailure("use the new password")(dialer);
    finder_.reset();
    dialer_ = *std::move(dialer);
    finder_.emplace(*dialer_, arguments_.name);
  }

  void Mount() {
    started_ = true;
    std::vector<std::string> options = arguments_.kernel_options;
    options.push_back("fsname=" + arguments_.source);
    if (client_->read_only()) options.emplace_back("ro");
    if (::geteuid() == 0) options.emplace_back("allow_other");
    if (arguments_.no_export) kernel_.RefuseFileHandles();
    const Status mounted = kernel_.Mount(*client_, arguments_.folder, options, [this] { Stop(); });
    if (!mounted.ok()) return GiveUp(mounted);
    if (client_->read_only() && !arguments_.read_only)
      frontend::Complain("mounted read-only, because the user may only read", 0);
    background_.TellReady();
    env::posix::TellSupervisorReady();
    log::Info("mounted", {{"name", arguments_.name}, {"folder", arguments_.folder}});
    FollowGateways();
    if (arguments_.cluster.file != nullptr) {
      WatchLogin();
      watch_.Every(env::seconds(1), [this] { WatchLogin(); });
    }
  }

  // The dialer renews it. The old site may be gone, or refuse the new site's certificate, so the mount
  // cannot count on its Farewell.
  void WatchLogin() {
    if (!client_->connected()) dialer_->NoteFailure();
    const client::LiveFile::State state = arguments_.cluster.file->state();
    const Status& trouble = state.ended.ok() ? state.unsaved : state.ended;
    if (std::exchange(login_trouble_, trouble.code()) != trouble.code() && !trouble.ok())
      log::Warn("cannot renew the login", {{"error", trouble}});
    if (site_ == 0) site_ = state.site;
    if (state.site == site_) return;
    watch_.Cancel();
    client_->GiveUpSite("the cluster at " + state.file.endpoints.front().text + " serves now");
  }

  // Members come and go while a mount lives.
  void FollowGateways() {
    search_.After(kSearchPeriod, [this] {
      if (client_->connected()) return FollowGateways();
      RereadPassword();
      RenewFinder();
      finder_->Find([this](Result<std::vector<env::Address>> gateways) {
        const bool failed_before = std::exchange(search_fails_, !gateways.ok());
        if (!failed_before) background::LogFailure("find the gateways", arguments_.name)(gateways);
        if (gateways.ok()) client_->SetGateways(*std::move(gateways));
        FollowGateways();
      });
    });
  }

  void GiveUp(const Status& why) {
    status_ = frontend::Complain("cannot mount " + Quoted(arguments_.name) + ": " + why.message(),
                                 frontend::kFailed);
    started_ ? Stop() : loop().Stop();
  }

  void Stop() {
    if (std::exchange(stopping_, true)) return;
    client_->Stop(kDrainTimeout, [this](const Status& status) {
      if (status.ok()) {
        // After a failure nothing is left to save, and yet changes may be lost.
        log::Info(status_ == frontend::kFailed ? "stopped" : "stopped; all changes are durable");
      } else {
        log::Error("stopped; changes are lost", {{"reason", status}});
        status_ = frontend::kFailed;
      }
      loop().Stop();
    });
  }

  // A service manager sends one signal after `umount`, and that must not end the drain.
  void OnSignal(int signal) {
    if (!started_) return GiveUp({StatusCode::kCancelled, "a signal has come"});
    // systemd ends a login session with SIGTERM and SIGHUP together.
    if (signal == SIGHUP || !std::exchange(signalled_, true)) {
      log::Info("received signal; saving the changes. A second TERM or INT gives them up",
                {{"signal", signal}});
      return Stop();
    }
    client_->StopWaiting();
  }

  MountArguments arguments_;
  Background& background_;
  env::posix::RealEnv real_;
  env::posix::SignalWatcher signals_{
      loop(), {SIGTERM, SIGINT, SIGHUP}, [this](int signal) { OnSignal(signal); }};
  std::unique_ptr<client::Dialer> dialer_;
  std::unique_ptr<env::Network> network_;
  std::deque<DataThread> threads_;
  std::optional<GatewayFinder> finder_;
  FuseKernel kernel_;
  std::optional<Client> client_;
  env::Timer search_{loop()};
  env::Timer watch_{loop()};
  uint64_t site_ = 0;  // as in LiveFile::State, when the mount began
  StatusCode login_trouble_ = StatusCode::kOk;
  bool search_fails_ = false;
  bool started_ = false;
  bool stopping_ = false;
  bool signalled_ = false;
  int status_ = 0;
};

// A daemon must not keep its first folder busy. Certificates and the password are read again.
void LeaveWorkingFolder(MountArguments& arguments) {
  client::Options& cluster = arguments.cluster;
  std::error_code ignored;
  for (std::string* file :
       {&cluster.ca_file, &cluster.cert_file, &cluster.key_file, &cluster.password_file}) {
    if (!file->empty()) *file = std::filesystem::absolute(*file, ignored);
  }
  std::filesystem::current_path("/", ignored);
}

Result<int> RunMount(const frontend::Invocation& call) {
  auto arguments = ReadMountArguments(call);
  if (!arguments.ok()) return arguments.status();
  const Result<Libfuse> libfuse = LoadLibfuse();
  if (!libfuse.ok()) return frontend::Complain(libfuse.status().message(), frontend::kFailed);
  Result<std::string> path = PrepareMountPoint(arguments->folder);
  if (!path.ok()) return frontend::Complain(path.status().message(), frontend::kFailed);
  arguments->folder = *std::move(path);
  std::signal(SIGPIPE, SIG_IGN);
  Background background;
  if (arguments->foreground) {
    LogToStderr();
  } else if (const std::optional<int> status = background.Fork()) {
    return *status;
  }
  LeaveWorkingFolder(*arguments);
  return MountProcess(*std::move(arguments), *libfuse, background).Run();
}

}  // namespace

frontend::Command MountCommand() {
  return {
      "mount",
      frontend::Task::kData,
      "mount a shared file system on this machine",
      R"(Mounts the file system NAME, which `cairn fs create` has made, on the folder DIR.
NAME:/PATH mounts only that folder or subtree of it. NAME@SNAPSHOT and NAME@SNAPSHOT:/PATH
mount a snapshot, read-only. The command returns once DIR is ready, and the mount then logs to
syslog. `umount DIR` or SIGTERM ends it. It reads --password-file anew after each refusal. See
docs/using/mount.md.)",
      {{"", "NAME DIR", "", RunMount}},
      {{"",
        {{"foreground|f", "", "do not return, and log to stderr"},
         {"read-only", "", "refuse all changes; also chosen if the user may only read"},
         {"sync-close", "",
          "let `close` of a changed file wait until all changes are durable; with "
          "--sync-close=false, for scratch data, a crash can lose closed files",
          "true"},
         {"dirsync", "",
          "let each change of names or attributes wait until it is durable, as an NFS export "
          "needs; "
          "`-o sync` implies it"},
         {"no-export", "",
          "resolve no file handles, if overlayfs gives ESTALE; NFS cannot export the mount then"},
         {"threads", "N",
          "further threads for large reads and writes, each with its own connection: 0 to 4 "
          "(default: none below 4 cores, then one for every 2)"},
         {"options|o", "LIST",
          "as in fstab: these flags without their dashes, and ro, rw, suid, nosuid, dev, nodev, "
          "exec, noexec, sync and allow_other"}},
        "",
        /*lenient=*/true},
       client::ConnectionFlags()},
      "cairn mount home /mnt/home --endpoints=m1:2379,m2:2379",
      R"(0 if it is mounted; in the foreground, if it has ended with all changes durable. 1 if
not. 2 if a flag is wrong.)"};
}

}  // namespace cairn::mount
