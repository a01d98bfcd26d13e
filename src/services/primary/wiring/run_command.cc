// `cairn run` (docs/using/survive.md#cairn-run).
#include <absl/strings/numbers.h>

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
#include "src/services/primary/claim.h"
#include "src/services/primary/lock.h"
#include "src/services/primary/wiring/arguments.h"
#include "src/services/primary/wiring/service.h"

namespace cairn::primary {
namespace {

constexpr int kUnhealthy = 69;  // EX_UNAVAILABLE
constexpr int kLockLost = 75;   // EX_TEMPFAIL
constexpr int kRunFailed = 125;
constexpr size_t kMaxLockNameBytes = 1024;

struct RunOptions {
  env::Duration stop_timeout{0};
  env::seconds period{0};  // 0: it always runs
  std::optional<env::posix::HealthCheck::Options> health;
};

class LockedRun {
 public:
  LockedRun(Arguments arguments, std::string name, RunOptions options)
      : arguments_(std::move(arguments)), name_(std::move(name)), options_(std::move(options)) {}

  int Run(env::posix::ChildOptions command) {
    auto guarded = env::posix::GuardedCommand::Prepare(
        real_.loop(), std::move(command), options_.stop_timeout,
        {.interrupted = [this](int signal) { Leave(128 + signal); },
         .ended = [this](const env::posix::GuardReport& report) { OnEnded(report); }});
    if (!guarded.ok()) return frontend::Complain(guarded.status().message(), kRunFailed);
    command_ = *std::move(guarded);
    auto dialer = client::Dialer::Create(real_.env(), arguments_.cluster);
    if (!dialer.ok())
      return frontend::Complain(dialer.status().message(), frontend::kBadCommandLine);
    dialer_ = *std::move(dialer);
    store_.emplace(*dialer_, arguments_.lease_time, TellUser);
    options_.period.count() > 0 ? WatchPeriod() : AskForLock();
    real_.loop().Run();
    return *status_;
  }

 private:
  // Only the lock's holder takes the period, so a process that ends while it waits spends none.
  void WatchPeriod() {
    const auto decided = [this](const Result<bool>& ours) {
      if (status_) return;
      if (!ours.ok()) {
        return Leave(frontend::Complain(
            "cannot write the key " + Quoted(claim_->key()) + ": " + ours.status().message(),
            kRunFailed));
      }
      // Cron sends mail for any output, so this is silent.
      *ours ? Start() : Leave(0);
    };
    claim_.emplace(*store_, name_, options_.period, env::posix::ProcessName(),
                   Claim::Events{.open = [this] { AskForLock(); }, .decided = decided});
  }

  void AskForLock() {
    const auto renewed = [this] {
      if (started_) command_->Extend(Deadline());
    };
    lock_.emplace(
        *store_, name_, env::posix::ProcessName(), arguments_.lease_time,
        [this](const std::string& line) { TellOfQueue(line); },
        Lock::Events{.held = [this] { claim_ ? claim_->Take() : Start(); },
                     .renewed = renewed,
                     .failed = [this](const Status& why) { OnLockFailed(why); }});
  }

  // All machines queue for a moment when a period begins. Only a longer wait is worth cron's mail.
  void TellOfQueue(const std::string& line) {
    if (!claim_) return TellUser(line);
    real_.loop().Schedule(real_.loop().NowExact() + arguments_.lease_time / 2, [this, line] {
      if (!started_ && !status_) TellUser(line);
    });
  }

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
    if (!options_.health) return;
    env::posix::Loop& loop = real_.loop();
    command_->CheckHealth(loop, *options_.health, [this, &loop](const std::string& why) {
      unhealthy_ = true;
      loop.Schedule(loop.NowExact() + options_.stop_timeout, [this] { command_->Kill(); });
      TellUser("stopping the command, because its health check keeps failing: it " + why);
    });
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
    if (unhealthy_) return Leave(kUnhealthy);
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
        TellUser("stopped the processes that the command has left behind");
      }
      if (report.left_behind == 0 || !report.exit.ok() || command_->asked_to_stop())
        return Leave(report.exit.ShellStatus());
      // Only a health check tells us that it was no script with a stray child.
      return Leave(frontend::Complain(
          "if that was a daemon, it has left `cairn run`, and no longer runs. A daemon must stay "
          "in the foreground, as with nginx -g 'daemon off;'",
          options_.health ? kUnhealthy : 0));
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
    const bool again = status_.has_value();
    if (!again) status_ = status;
    if (again || !lock_) return loop.Stop();
    const env::Duration wait = std::min(arguments_.lease_time, arguments_.cluster.command_timeout);
    loop.Schedule(loop.NowExact() + wait, [&loop] { loop.Stop(); });
    lock_->Release([&loop] { loop.Stop(); });
  }

  const Arguments arguments_;
  const std::string name_;
  const RunOptions options_;
  env::posix::RealEnv real_;
  std::unique_ptr<env::posix::GuardedCommand> command_;
  std::unique_ptr<client::Dialer> dialer_;
  std::optional<Store> store_;
  std::optional<Claim> claim_;
  std::optional<Lock> lock_;
  bool unhealthy_ = false;
  bool started_ = false;
  std::string loss_;  // why the lock was lost
  std::optional<int> status_;
};

Result<RunOptions> ReadRunOptions(const frontend::Invocation& call) {
  Status wrong;
  const auto read = [&](std::string_view flag) {
    const Result<env::Duration> time = ReadTime(call, flag);
    if (!time.ok()) wrong = time.status();
    return time.ok() ? *time : env::Duration(0);
  };
  RunOptions options;
  options.stop_timeout = read("stop-timeout");
  if (call.Has("once-per")) options.period = std::chrono::ceil<env::seconds>(read("once-per"));
  env::posix::HealthCheck::Options health{
      {}, read("health-interval"), read("health-start-period"), 0};
  if (!wrong.ok()) return wrong;
  if (!absl::SimpleAtoi(call.Get("health-retries"), &health.retries) || health.retries < 1)
    return Invalid("--health-retries needs a number from 1 on");
  if (call.Has("health-cmd")) {
    health.probe.program = "/bin/sh";
    health.probe.argv = {"sh", "-c", call.Get("health-cmd")};
    health.probe.environment.assign(call.environment.begin(), call.environment.end());
    options.health = std::move(health);
    return options;
  }
  for (const frontend::Invocation::Given& flag : call.flags) {
    if (flag.name.starts_with("health-")) return Invalid(flag.Word() + " needs --health-cmd");
  }
  return options;
}

Result<int> RunWithLock(const frontend::Invocation& invocation) {
  Result<Arguments> arguments = ReadArguments(invocation);
  if (!arguments.ok()) return arguments.status();
  const std::string lock = invocation.Get("lock");
  if (lock.size() > kMaxLockNameBytes) return Invalid("the name of a lock has at most 1024 bytes");
  Result<RunOptions> options = ReadRunOptions(invocation);
  if (!options.ok()) return options.status();
  // A standby must not find this out only when it is needed.
  const auto program =
      env::posix::FindExecutable(invocation.program.front(), arguments->search_path);
  if (!program.ok()) return CannotStart(program.status());
  env::posix::ChildOptions command;
  command.program = *program;
  command.argv = invocation.program;
  command.environment.assign(invocation.environment.begin(), invocation.environment.end());
  return LockedRun(*std::move(arguments), lock, *std::move(options)).Run(std::move(command));
}

}  // namespace

frontend::Command RunCommand() {
  return {
      "run",
      frontend::Task::kPrograms,
      "run any daemon on one machine at a time, with standbys",
      R"(Waits for the lock, and runs the command while it holds it. Start this on several
machines, with all members in --endpoints: one runs the command, and the others stand by.

The command and all its children are killed before the lock can expire, so it must stay in the
foreground. A frozen machine can overrun that, so use the fencing token. The command gets signals,
the terminal, and that token in CAIRN_FENCE, ETCD_LOCK_KEY and ETCD_LOCK_REV. See
docs/using/survive.md#cairn-run.)",
      {{"", "--lock=NAME -- COMMAND", "", RunWithLock}},
      {{"",
        {{"lock", "NAME", "the lock; `etcdctl lock NAME` takes the same one"},
         {"ttl", "TIME",
          "how long a standby waits after a crash; the command may be killed if the cluster does "
          "not answer for 80% of this",
          "10s"},
         {"stop-timeout", "TIME",
          "the time between SIGTERM and SIGKILL for an unhealthy command, and for processes that "
          "outlive a command",
          "10s"},
         {"once-per", "TIME",
          "run the command at most once in each such period, over all machines; with 1h, periods "
          "begin on the hour in UTC"},
         {"health-cmd", "COMMAND", "a line for sh; if it keeps failing, a standby takes over"},
         {"health-interval", "TIME", "how often that runs, and how long it may take", "10s"},
         {"health-retries", "N", "how many failures in a row stop the command", "3"},
         {"health-start-period", "TIME", "how long failures before the first success do not count",
          "1m"},
         kStoreFlag}},
       client::ConnectionFlags()},
      "cairn run --lock=cron --endpoints=m1:2379,m2:2379,m3:2379 -- cron -f",
      R"(the command's, or 128 plus the signal that ended it. 75 if it was killed because the
lock could not be kept. 125 if the cluster refuses the lock. 126 or 127 if the command cannot be
started or found. 69 if it was unhealthy. 0 if its period was taken. 2 if a flag is wrong.)"};
}

}  // namespace cairn::primary
