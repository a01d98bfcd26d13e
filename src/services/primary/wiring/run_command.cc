// `cairn run` (docs/using/run.md).
#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/posix/guard/guarded_command.h"
#include "src/env/posix/guard/names.h"
#include "src/env/posix/real_env.h"
#include "src/services/primary/lock.h"
#include "src/services/primary/wiring/arguments.h"
#include "src/services/primary/wiring/service.h"

namespace cairn::primary {
namespace {

constexpr int kLockLost = 75;  // EX_TEMPFAIL
constexpr int kRunFailed = 125;
constexpr size_t kMaxLockNameBytes = 1024;

class LockedRun {
 public:
  LockedRun(Arguments arguments, std::string name)
      : arguments_(std::move(arguments)), name_(std::move(name)) {}

  int Run(env::posix::ChildOptions command, env::Duration stop_timeout) {
    auto guarded = env::posix::GuardedCommand::Prepare(
        real_.loop(), std::move(command), stop_timeout,
        {.interrupted = [this](int signal) { Leave(128 + signal); },
         .ended = [this](const env::posix::GuardReport& report) { OnEnded(report); }});
    if (!guarded.ok()) return frontend::Complain(guarded.status().message(), kRunFailed);
    command_ = *std::move(guarded);
    auto dialer = client::Dialer::Create(real_.env(), arguments_.cluster);
    if (!dialer.ok())
      return frontend::Complain(dialer.status().message(), frontend::kBadCommandLine);
    dialer_ = *std::move(dialer);
    store_.emplace(*dialer_, arguments_.lease_time, TellUser);
    lock_.emplace(*store_, name_, env::posix::ProcessName(), arguments_.lease_time, TellUser,
                  Lock::Events{.held = [this] { Start(); },
                               .renewed = [this] { command_->Extend(Deadline()); },
                               .failed = [this](const Status& why) { OnLockFailed(why); }});
    real_.loop().Run();
    return *status_;
  }

 private:
  // The last tenth of the lease is for processes to die, and for clocks that differ in speed.
  env::posix::GuardDeadline Deadline() const {
    const Lease& lease = lock_->lease();
    return {lease.lasts_until() - lease.time() / 10, lease.lasts_until() - lease.time() / 20};
  }

  void Start() {
    started_ = true;
    command_->Start(
        {"CAIRN_FENCE=" + FenceText(lock_->key(), lock_->token()), "ETCD_LOCK_KEY=" + lock_->key(),
         "ETCD_LOCK_REV=" + std::to_string(lock_->token())},
        Deadline());
  }

  void OnLockFailed(const Status& why) {
    if (!started_) {
      return Leave(frontend::Complain(
          "cannot take the lock " + Quoted(name_) + ": " + why.message(), kRunFailed));
    }
    command_->Kill();
    loss_ = why.message();
  }

  void OnEnded(const env::posix::GuardReport& report) {
    using Cause = env::posix::GuardReport::Cause;
    if (status_) return;
    if (report.cause == Cause::kNotStarted) {
      return Leave(frontend::Complain(
          report.message.data(), report.exec_error == ENOENT ? kNoSuchProgram : kCannotExecute));
    }
    if (report.cause == Cause::kEnded) {
      if (report.killed > 0) {
        TellUser(
            "killed the processes that the command has left behind, because they did not end "
            "within --stop-timeout");
      } else if (report.left_behind > 0) {
        TellUser(
            "stopped the processes that the command has left behind. A daemon must stay in the "
            "foreground");
      }
      return Leave(report.exit.ShellStatus());
    }
    if (!started_) return Leave(frontend::Complain("the guard process was killed", kRunFailed));
    if (loss_.empty()) {
      loss_ = report.cause == Cause::kDeadline ? "its lease was not renewed in time"
                                               : "the guard process was killed or stopped";
    }
    Leave(frontend::Complain(
        "killed the command, because the lock " + Quoted(name_) + " cannot be kept: " + loss_,
        kLockLost));
  }

  // No process of the command runs. If the cluster does not answer, the lease ends by itself.
  void Leave(int status) {
    env::posix::Loop& loop = real_.loop();
    if (status_) return loop.Stop();
    status_ = status;
    const env::Duration wait = std::min(arguments_.lease_time, arguments_.cluster.command_timeout);
    loop.Schedule(loop.NowExact() + wait, [&loop] { loop.Stop(); });
    lock_->Release([&loop] { loop.Stop(); });
  }

  const Arguments arguments_;
  const std::string name_;
  env::posix::RealEnv real_;
  std::unique_ptr<env::posix::GuardedCommand> command_;
  std::unique_ptr<client::Dialer> dialer_;
  std::optional<Store> store_;
  std::optional<Lock> lock_;
  bool started_ = false;
  std::string loss_;  // why the lock was lost
  std::optional<int> status_;
};

Result<int> RunWithLock(const frontend::Invocation& invocation) {
  Result<Arguments> arguments = ReadArguments(invocation);
  if (!arguments.ok()) return arguments.status();
  const std::string lock = invocation.Get("lock");
  if (lock.size() > kMaxLockNameBytes) return Invalid("the name of a lock has at most 1024 bytes");
  const Result<env::Duration> stop_timeout = ReadTime(invocation, "stop-timeout");
  if (!stop_timeout.ok()) return stop_timeout.status();
  // A standby must not find this out only when it is needed.
  const auto program =
      env::posix::FindExecutable(invocation.program.front(), arguments->search_path);
  if (!program.ok()) return CannotStart(program.status());
  env::posix::ChildOptions command;
  command.program = *program;
  command.argv = invocation.program;
  command.environment.assign(invocation.environment.begin(), invocation.environment.end());
  return LockedRun(*std::move(arguments), lock).Run(std::move(command), *stop_timeout);
}

}  // namespace

frontend::Command RunCommand() {
  return {
      "run",
      frontend::Task::kPrograms,
      "run any daemon on one machine at a time, with standbys",
      R"(Waits for the lock, and runs the command while it holds it. Start this on several
machines, with all members in --endpoints: one runs the command, and the others stand by.

The command and all its children are killed before the lock can be lost, so it must stay in the
foreground. It gets signals, the terminal, and the fencing token in CAIRN_FENCE, ETCD_LOCK_KEY and
ETCD_LOCK_REV. See docs/using/run.md.)",
      {{"", "--lock=NAME -- COMMAND", "", RunWithLock}},
      {{"",
        {{"lock", "NAME", "the lock; `etcdctl lock NAME` takes the same one"},
         {"ttl", "TIME",
          "how long a standby waits after a crash; the command may be killed if the cluster does "
          "not answer for 80% of this",
          "10s"},
         {"stop-timeout", "TIME",
          "how long processes that outlive the command have between SIGTERM and SIGKILL, while "
          "the lock is kept",
          "10s"},
         kStoreFlag}},
       client::ConnectionFlags()},
      "cairn run --lock=cron --endpoints=m1:2379,m2:2379,m3:2379 -- cron -f",
      R"(the command's, or 128 plus the signal that ended it. 75 if it was killed because the
lock could not be kept. 125 if the cluster refuses the lock. 126 or 127 if the command cannot be
started or found. 2 if a flag is wrong.)"};
}

}  // namespace cairn::primary
