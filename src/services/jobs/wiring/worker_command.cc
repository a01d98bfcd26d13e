#include "src/services/jobs/wiring/worker_command.h"

#include <algorithm>
#include <csignal>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/env/log_limit.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/signals.h"
#include "src/env/posix/supervisor.h"
#include "src/library/node/timer.h"
#include "src/net/tls/network.h"
#include "src/objects/remote/remote.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/wiring/sandboxed_programs.h"
#include "src/services/jobs/wiring/worker_flags.h"

namespace cairn::jobs {
namespace {

// In the scratch folder.
constexpr char kLockName[] = "worker.lock";
constexpr char kMembersName[] = "/members";  // the last known data ports, for the next start

constexpr uint64_t kMaxTokenBytes = 64 << 10;
// The cluster may be gone already.
constexpr env::Duration kPatienceToLeave = env::seconds(2);

Result<objects::Token> ReadToken(env::FileSystem& files, const std::string& path) {
  const auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return Invalid("--token: " + file.status().message());
  std::string text(kMaxTokenBytes, '\0');
  const Result<size_t> size = (*file)->ReadAt(0, text);
  if (!size.ok()) return Invalid("--token: " + size.status().message());
  text.resize(*size);
  Result<objects::Token> token = objects::ParseToken(text);
  if (token.ok()) return token;
  return Invalid("--token=" + Quoted(path) + ": " + token.status().message() +
                 "; `cairn node add NAME` makes one");
}

// The worker deletes files there, so it takes no folder that is in other use.
Result<std::unique_ptr<env::FileLock>> TakeScratch(env::FileSystem& files,
                                                   const std::string& folder) {
  if (Status s = files.CreateDirectories(folder); !s.ok()) return s;
  Result<std::vector<std::string>> names = files.List(folder);
  if (!names.ok()) return names.status();
  std::erase(*names, "lost+found");
  if (!names->empty() && std::ranges::count(*names, kLockName) == 0)
    return Invalid(Quoted(folder) + " has other files; give --scratch a new or empty folder");
  auto lock = files.Lock(folder + "/" + kLockName);
  if (lock.status().code() != StatusCode::kUnavailable) return lock;
  return Invalid("another worker uses " + Quoted(folder) + "; give --scratch another folder");
}

Result<std::unique_ptr<Sandbox>> MakeSandbox(const WorkerFlags& flags) {
  SandboxOptions options = flags.sandbox;
  options.secrets = {flags.token, flags.scratch, flags.tls.key_file, "/etc/cairn"};
  std::erase(options.secrets, "");
  auto sandbox = Sandbox::Make(std::move(options));
  if (sandbox.ok()) return sandbox;
  return Status(sandbox.status().code(),
                "the sandbox cannot be made: " + sandbox.status().message() +
                    ". See docs/operating/workers.md, also for --isolation=none");
}

bool HasTls(const env::Address& address) { return address.text.starts_with(tls::kPrefix); }

class WorkerProcess {
 public:
  WorkerProcess(WorkerFlags flags, objects::Token token, const Sandbox& sandbox)
      : flags_(std::move(flags)),
        token_(std::move(token)),
        secure_(HasTls(token_.members.front())),
        sandbox_(sandbox) {}

  // Until a signal comes, or the start fails.
  Status Run() {
    // This must come before any thread starts. A lost terminal ends it in order too.
    const env::posix::SignalWatcher signals(real_.loop(), {SIGTERM, SIGINT, SIGHUP},
                                            [this](int signal) { Stop(signal); });
    if (Status s = OpenNetwork(); !s.ok()) return s;
    Connect();
    Watch();
    real_.loop().Run();
    return failure_;
  }

 private:
  env::FileSystem& files() { return real_.env().files; }

  Status OpenNetwork() {
    tls::Settings settings = flags_.tls;
    if (settings.self_signed) {
      settings.cert_file = flags_.scratch + "/tls/cert.pem";
      settings.key_file = flags_.scratch + "/tls/key.pem";
      settings.own_hosts = {"localhost"};
      settings.own_validity = std::chrono::hours(24 * 365);
    }
    if (secure_ && !settings.CanListen()) {
      return Invalid(
          "the members use TLS; give --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, "
          "or --peer-auto-tls");
    }
    for (const auto& url : {flags_.listen, flags_.advertise}) {
      if (!url || url->tls() == secure_) continue;
      return Invalid(Quoted(url->text) + " must begin as the members' data URLs do, with " +
                     (secure_ ? "https://" : "http://"));
    }
    auto network = tls::Wrap(real_.env(), settings);
    if (!network.ok()) return network.status();
    network_ = *std::move(network);
    return OkStatus();
  }

  void Connect() {
    objects::RemoteOptions options{.token = token_};
    const Result<std::string> known = env::ReadWholeFile(files(), flags_.scratch + kMembersName);
    if (known.ok()) members_ = Trim(*known);
    for (const std::string_view address : SplitList(members_))
      options.token.members.push_back({std::string(address)});
    options.session.ttl = flags_.lost_after;
    options.session.keep_alive = env::Duration(flags_.lost_after) / 10;
    options.on_contact = [this](const objects::Contact& contact) {
      failure_ = OnContact(contact);
      if (!failure_.ok()) real_.loop().Stop();
    };
    remote_ = objects::Remote::Make({real_.loop(), files(), *network_}, std::move(options));
  }

  // Says why it has no member. At the start, a token that all members refuse is final.
  void Watch() {
    watch_.After(env::milliseconds(500), [this] {
      Watch();
      const Status status = remote_->status();
      if (status.code() == StatusCode::kUnauthenticated && worker_ == nullptr) {
        failure_ = {status.code(), status.message() + ". Make a new token with `cairn node add`"};
        return real_.loop().Stop();
      }
      const bool lasts = !std::exchange(had_member_, status.ok()) && !status.ok();
      if (lasts && waiting_.Allow(real_.loop().Now()))
        log::Warn("waiting for the cluster", {{"error", status.message()}});
    });
  }

  Status OnContact(const objects::Contact& contact) {
    NoteMembers(contact.members);
    const bool first = worker_ == nullptr;
    if (Status s = first ? Begin(contact) : OkStatus(); !s.ok()) return s;
    worker_->SetPlace(advertised_, contact.near);
    if (!first) return OkStatus();
    log::Info("ready for tasks", {{"name", token_.name},
                                  {"slots", flags_.slots},
                                  {"address", advertised_.text},
                                  {"near", contact.near}});
    env::posix::TellSupervisorReady();
    return OkStatus();
  }

  void NoteMembers(const std::vector<env::Address>& addresses) {
    std::vector<std::string> texts;
    texts.reserve(addresses.size());
    for (const env::Address& address : addresses) texts.push_back(address.text);
    const std::string before = std::exchange(members_, Join(texts, ","));
    if (members_ == before) return;
    const Status noted = env::ReplaceFile(files(), flags_.scratch + kMembersName, members_ + "\n");
    if (!noted.ok()) log::Warn("cannot note the members for the next start", {{"error", noted}});
  }

  Status Listen(const std::string& own_host) {
    const std::string own = std::string(secure_ ? tls::kPrefix : "") +
                            (own_host.empty() ? "127.0.0.1" : own_host) + ":";
    server_.emplace(remote_->port());
    const Result<env::Address> bound =
        server_->Listen(flags_.listen ? flags_.listen->ToAddress() : env::Address{own + "0"});
    if (!bound.ok())
      return {bound.status().code(), bound.status().message() + "; see --listen-url"};
    advertised_ = flags_.advertise ? flags_.advertise->ToAddress() : *bound;
    const bool everywhere =
        flags_.listen && (flags_.listen->host == "0.0.0.0" || flags_.listen->host == "::");
    if (everywhere && !flags_.advertise)
      advertised_ = {own + bound->text.substr(bound->text.rfind(':') + 1)};
    return OkStatus();
  }

  Status Begin(const objects::Contact& contact) {
    if (Status s = Listen(contact.own_host); !s.ok()) return s;
    WorkerOptions options{.name = token_.name,
                          .folder = flags_.scratch + "/tasks",
                          .slots = flags_.slots,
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
    auto worker = Worker::Make(remote_->writer(), remote_->port(), *server_, std::move(options));
    if (!worker.ok()) return worker.status();
    worker_ = *std::move(worker);
    return OkStatus();
  }

  void Stop(int signal) {
    log::Info("received signal; shutting down", {{"signal", signal}});
    if (std::exchange(stopping_, true) || worker_ == nullptr) return real_.loop().Stop();
    worker_->Leave([this] { real_.loop().Stop(); });
    watch_.After(kPatienceToLeave, [this] { real_.loop().Stop(); });
  }

  const WorkerFlags flags_;
  const objects::Token token_;
  const bool secure_;
  const Sandbox& sandbox_;
  std::string members_;  // as their file has them
  env::Address advertised_;
  Status failure_;
  bool had_member_ = true;  // at the last look
  bool stopping_ = false;
  env::LogLimit waiting_;
  // Each uses only those above it.
  env::posix::RealEnv real_;
  std::unique_ptr<env::Network> network_;
  std::unique_ptr<objects::Remote> remote_;
  std::optional<objects::DataNode> server_;
  std::unique_ptr<Worker> worker_;
  node::Timer watch_{real_.loop()};
};

Status RunWorker(WorkerFlags flags) {
  env::posix::PosixFileSystem files;
  Result<objects::Token> token = ReadToken(files, flags.token);
  if (!token.ok()) return token.status();
  flags.scratch =
      env::posix::RealPath(flags.scratch.empty() ? token->name + ".worker" : flags.scratch);
  if (flags.slots == 0) flags.slots = static_cast<uint32_t>(env::posix::CoreLimit());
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

int RunWorkerCommand(const frontend::Invocation& call) {
  Result<WorkerFlags> flags = ReadWorkerFlags(call.arguments);
  if (!flags.ok()) return frontend::Complain(flags.status().message(), frontend::kBadCommandLine);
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
  return {"worker", "  worker           run the tasks of a cluster's jobs\n", WorkerUsage,
          RunWorkerCommand};
}

}  // namespace cairn::jobs
