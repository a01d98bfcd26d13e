#include "src/services/jobs/wiring/worker_command.h"

#include <algorithm>
#include <csignal>
#include <memory>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/signals.h"
#include "src/env/posix/supervisor.h"
#include "src/env/posix/usage.h"
#include "src/env/timer.h"
#include "src/objects/remote/remote.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/wiring/sandboxed_programs.h"
#include "src/services/jobs/wiring/worker_flags.h"

namespace cairn::jobs {
namespace {

constexpr char kLockName[] = "worker.lock";  // in the scratch folder
// The cluster may be gone already.
constexpr env::Duration kTimeoutToLeave = env::seconds(2);

// The worker deletes files there, so it takes no folder that is in other use.
Result<std::unique_ptr<env::FileLock>> TakeScratch(env::FileSystem& files,
                                                   const std::string& folder) {
  if (Status s = files.CreateDirectories(folder); !s.ok()) return s;
  Result<std::vector<std::string>> names = files.List(folder);
  if (!names.ok()) return names.status();
  std::erase(*names, "lost+found");
  std::erase(*names, "pki");  // from `cairn join`
  if (!names->empty() && std::ranges::count(*names, kLockName) == 0)
    return Invalid(Quoted(folder) + " has other files; give --scratch a new or empty folder");
  auto lock = files.Lock(folder + "/" + kLockName);
  if (lock.status().code() != StatusCode::kUnavailable) return lock;
  return Invalid("another worker uses " + Quoted(folder) + "; give --scratch another folder");
}

Result<std::unique_ptr<Sandbox>> MakeSandbox(const WorkerFlags& flags) {
  SandboxOptions options = flags.sandbox;
  options.secrets = {flags.token, flags.scratch, flags.port.tls.key_file, "/etc/cairn"};
  std::erase(options.secrets, "");
  auto sandbox = Sandbox::Make(std::move(options));
  if (sandbox.ok()) return sandbox;
  return Status(sandbox.status().code(),
                "the sandbox cannot be made: " + sandbox.status().message() +
                    ". See docs/operating/workers.md, also for --isolation=none");
}

class WorkerProcess {
 public:
  WorkerProcess(WorkerFlags flags, objects::Token token, const Sandbox& sandbox)
      : flags_(std::move(flags)), token_(std::move(token)), sandbox_(sandbox) {}

  // Until a signal comes, or the start fails.
  Status Run() {
    // This must come before any thread starts. A lost terminal ends it in order too.
    const env::posix::SignalWatcher signals(real_.loop(), {SIGTERM, SIGINT, SIGHUP},
                                            [this](int signal) { Stop(signal); });
    if (Status s = external_client_.Open(std::bind_front(&WorkerProcess::AddMetrics, this));
        !s.ok())
      return s;
    external_client_.WhenCertified([this](const Status& certified) {
      failure_ = certified;
      if (!failure_.ok()) return real_.loop().Stop();
      Connect();
      Watch();
    });
    real_.loop().Run();
    return failure_;
  }

 private:
  env::FileSystem& files() { return real_.env().files; }

  void AddMetrics(frontend::MetricsText* page) const {
    page->Gauge("cairn_worker_slots", "Tasks that this worker can run at once", flags_.slots);
    page->Gauge("cairn_worker_tasks", "Tasks that this worker is running",
                worker_ != nullptr ? static_cast<double>(worker_->running()) : 0);
  }

  void Connect() {
    objects::RemoteOptions options{.token = external_client_.token()};
    options.session.ttl = flags_.lost_after;
    options.session.keep_alive = env::Duration(flags_.lost_after) / 10;
    options.on_contact = [this](const objects::Contact& contact) {
      failure_ = OnContact(contact);
      if (!failure_.ok()) real_.loop().Stop();
    };
    remote_ = objects::Remote::Make(external_client_.env(), std::move(options));
  }

  void Watch() {
    watch_.After(objects::ExternalClient::kWatchInterval, [this] {
      Watch();
      if (failure_.ok()) failure_ = external_client_.Judge(remote_->status(), worker_ != nullptr);
      if (!failure_.ok()) real_.loop().Stop();
    });
  }

  Status OnContact(const objects::Contact& contact) {
    external_client_.NoteMembers(contact.members);
    const bool first = worker_ == nullptr;
    if (Status s = first ? Begin(contact) : OkStatus(); !s.ok()) return s;
    worker_->SetPlace(advertised_, contact.near);
    if (!first) return OkStatus();
    log::Info("ready for tasks", {{"name", token_.name},
                                  {"slots", flags_.slots},
                                  {"memory", flags_.max_memory},
                                  {"address", advertised_.text},
                                  {"near", contact.near}});
    env::posix::TellSupervisorReady();
    return OkStatus();
  }

  Status Begin(const objects::Contact& contact) {
    const Result<env::Address> address =
        external_client_.Listen(remote_->server(), contact.own_host);
    if (!address.ok()) return address.status();
    advertised_ = *address;
    WorkerOptions options{.name = token_.name,
                          .folder = flags_.scratch + "/tasks",
                          .slots = flags_.slots,
                          .memory_bytes = flags_.max_memory,
                          .disk_bytes = flags_.max_disk};
    // Files that a killed worker has left must not count as used.
    if (Status s = RemoveProgramsFolder(options.folder); !s.ok()) return s;
    if (options.disk_bytes == 0) {
      const Result<env::DiskSpace> space = files().Space(flags_.scratch);
      if (!space.ok()) return space.status();
      options.disk_bytes = std::max<uint64_t>(space->free_bytes / 2, 1);
    }
    options.make_programs = [this](const AttemptSetup& setup) {
      return MakeSandboxedPrograms(sandbox_, files(), setup);
    };
    options.remove_tree = RemoveProgramsFolder;
    auto worker =
        Worker::Make(remote_->writer(), remote_->port(), remote_->server(), std::move(options));
    if (!worker.ok()) return worker.status();
    worker_ = *std::move(worker);
    return OkStatus();
  }

  void Stop(int signal) {
    log::Info("received signal; shutting down", {{"signal", signal}});
    if (std::exchange(stopping_, true) || worker_ == nullptr) return real_.loop().Stop();
    worker_->Leave([this] { real_.loop().Stop(); });
    watch_.After(kTimeoutToLeave, [this] { real_.loop().Stop(); });
  }

  const WorkerFlags flags_;
  const objects::Token token_;
  const Sandbox& sandbox_;
  env::Address advertised_;
  Status failure_;
  bool stopping_ = false;
  // Each uses only those above it.
  env::posix::RealEnv real_;
  objects::ExternalClient external_client_{real_.env(), flags_.port, token_, flags_.scratch};
  std::unique_ptr<objects::Remote> remote_;
  std::unique_ptr<Worker> worker_;
  env::Timer watch_{real_.loop()};
};

// Even a small machine takes one task of a job that sets no limit.
uint64_t UsualMemoryBudget() {
  Spec usual;
  usual.mapper.kind = Step::Kind::kProgram;
  const uint64_t machine = std::min(env::posix::MachineMemory(), env::posix::MemoryLimit());
  return std::max(machine / 4 * 3, TaskMemory(usual, /*reduce=*/false));
}

Status RunWorker(WorkerFlags flags) {
  env::posix::PosixFileSystem files;
  Result<objects::Token> token = objects::ReadToken(files, flags.token);
  if (!token.ok()) return token.status();
  flags.scratch =
      env::posix::RealPath(flags.scratch.empty() ? token->name + ".worker" : flags.scratch);
  if (flags.slots == 0) flags.slots = static_cast<uint32_t>(env::posix::CoreLimit());
  if (flags.max_memory == 0) flags.max_memory = UsualMemoryBudget();
  // The lock comes second, so that the guardian does not inherit it.
  const auto sandbox = MakeSandbox(flags);
  if (!sandbox.ok()) return sandbox.status();
  const auto lock = TakeScratch(files, flags.scratch);
  if (!lock.ok()) return lock.status();
  if (!flags.sandbox.isolates)
    log::Warn("--isolation=none: programs can read the token, and all else that this user can");
  if (const Status groups = (*sandbox)->control_groups(); !groups.ok())
    log::Info("the limits of tasks are measured each second", {{"reason", groups.message()}});
  env::posix::RaiseOpenFileLimit();
  return WorkerProcess(std::move(flags), *std::move(token), **sandbox).Run();
}

Result<int> RunWorkerCommand(const frontend::Invocation& call) {
  env::posix::PosixFileSystem files;
  Result<WorkerFlags> flags = ReadWorkerFlags(files, call);
  if (!flags.ok()) return flags.status();
  std::signal(SIGPIPE, SIG_IGN);
  const bool checks = flags->check;
  const bool isolates = flags->sandbox.isolates;
  log::SetSink(nullptr, checks ? log::Level::kError : log::Level::kInfo);
  const Status ran = checks ? MakeSandbox(*flags).status() : RunWorker(*std::move(flags));
  if (!ran.ok()) return frontend::Complain(ran.message(), frontend::kFailed);
  if (checks) frontend::Say(isolates ? "the sandbox can be made" : "the flags are valid");
  return 0;
}

}  // namespace

frontend::Command WorkerCommand() {
  return {"worker",
          frontend::Task::kPrograms,
          "run the tasks of a cluster's jobs",
          R"(Each task runs in a sandbox. SIGTERM or Ctrl-C stops the worker, and others take its
tasks. See docs/operating/workers.md.)",
          {{"", "", "", RunWorkerCommand}},
          WorkerFlagGroups(),
          "cairn worker --token=w1.token --slots=4",
          "0 after a signal, or if --check succeeds. 1 if it cannot start. 2 if a flag is wrong."};
}

}  // namespace cairn::jobs
