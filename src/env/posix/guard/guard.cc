#include "src/env/posix/guard/guard.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/base/text.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

using GuardCause = GuardReport::Cause;

Time BootClock() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return Time{seconds(now.tv_sec) + Duration(now.tv_nsec)};
}

// Time 0 disarms a timer.
itimerspec OnceAt(Time at) {
  itimerspec timer{};
  timer.it_value.tv_sec = at.since_start / seconds(1);
  timer.it_value.tv_nsec = (at.since_start % seconds(1)).count();
  return timer;
}

// When one end of a pipe closes, the kernel signals the owner of the other end. So `group` gets
// SIGKILL when this process dies, and no process has to be left to send it.
void KillOnClose(const PipeEnds& pipe, int group) {
  for (const int end : {pipe.read.get(), pipe.write.get()}) {
    CHECK(::fcntl(end, F_SETOWN, -group) == 0 && ::fcntl(end, F_SETSIG, SIGKILL) == 0 &&
              ::fcntl(end, F_SETFL, O_ASYNC) == 0,
          ErrnoText(errno));
  }
}

class GuardProcess {
 public:
  GuardProcess(int socket, ChildOptions command, Duration stop_timeout)
      : socket_(socket), options_(std::move(command)), stop_timeout_(stop_timeout) {
    sigset_t children;
    sigemptyset(&children);
    sigaddset(&children, SIGCHLD);
    child_ended_ = Descriptor(::signalfd(-1, &children, SFD_NONBLOCK | SFD_CLOEXEC));
    alarm_ = Descriptor(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC));
    sigevent death{};
    death.sigev_notify = SIGEV_SIGNAL;
    death.sigev_signo = SIGKILL;
    CHECK(child_ended_.is_open() && alarm_.is_open() &&
              ::timer_create(CLOCK_BOOTTIME, &death, &own_death_) == 0,
          ErrnoText(errno));
  }

  GuardReport Run() {
    std::optional<GuardCause> cause;
    while (!cause) cause = Step();
    report_.cause = *cause;
    if (command_ == nullptr) return report_;
    command_->Signal(SIGKILL);
    // From now on the lock must stay until all are gone, however long that takes.
    const itimerspec never{};
    ::timer_settime(own_death_, 0, &never, nullptr);
    command_.reset();
    report_.killed = KillChildren({});
    return report_;
  }

 private:
  // Returns a cause when the command must end.
  std::optional<GuardCause> Step() {
    std::array<pollfd, 3> ready = {
        {{socket_, POLLIN, 0}, {child_ended_.get(), POLLIN, 0}, {alarm_.get(), POLLIN, 0}}};
    const auto wait = std::chrono::ceil<milliseconds>(stop_by_.value_or(Time()) - BootClock());
    ::poll(ready.data(), ready.size(), stop_by_ ? std::max(static_cast<int>(wait.count()), 0) : -1);
    signalfd_siginfo ignored{};
    while (::read(child_ended_.get(), &ignored, sizeof ignored) > 0) {
    }
    if (command_ != nullptr && !stop_by_ && CommandHasEnded())
      stop_by_ = BootClock() + stop_timeout_;
    if (stop_by_ && (!StopOrphans() || BootClock() >= *stop_by_)) return GuardCause::kEnded;
    // An order that waits may move the deadline.
    if (ready[0].revents != 0) return Obey();
    if (BootClock() >= kill_at_) return GuardCause::kDeadline;
    return std::nullopt;
  }

  // Also reaps the orphans that this process has adopted.
  bool CommandHasEnded() {
    for (;;) {
      siginfo_t ended{};
      ::waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT);
      if (ended.si_pid == 0) return false;
      if (ended.si_pid == command_->pid()) break;
      ::waitpid(ended.si_pid, nullptr, 0);
    }
    report_.exit = command_->Wait();
    return true;
  }

  // A script dies of SIGTERM without passing it on. Its daemon must still get the chance to save its
  // data. Returns whether any process is left.
  bool StopOrphans() {
    for (bool again = true; std::exchange(again, false);) {
      for (const int pid : OwnChildren()) {
        if (pid == command_->pid()) continue;
        if (::waitpid(pid, nullptr, WNOHANG | __WALL) == pid) {
          stopping_.erase(pid);
          again = true;  // its children are ours now
        } else if (stopping_.insert(pid).second) {
          ++report_.left_behind;
          ::kill(pid, SIGTERM);
          ::kill(pid, SIGCONT);
        }
      }
    }
    return !stopping_.empty();
  }

  std::optional<GuardCause> Obey() {
    std::string message(GuardOrder::kMaxBytes, '\0');
    const ssize_t size = ::recv(socket_, message.data(), message.size(), 0);
    GuardOrder order;
    if (size < static_cast<ssize_t>(sizeof order)) return GuardCause::kDeadline;  // it is gone
    message.resize(static_cast<size_t>(size));
    std::memcpy(static_cast<void*>(&order), message.data(), sizeof order);
    if (order.kind == GuardOrder::Kind::kSignal) {
      if (command_ != nullptr) command_->SignalLeader(static_cast<int>(order.signal));
      return std::nullopt;
    }
    if (BootClock() >= order.deadline.kill_at) return GuardCause::kDeadline;
    kill_at_ = order.deadline.kill_at;
    const itimerspec alarm = OnceAt(kill_at_), death = OnceAt(order.deadline.guard_dies_at);
    CHECK(::timerfd_settime(alarm_.get(), TFD_TIMER_ABSTIME, &alarm, nullptr) == 0 &&
              ::timer_settime(own_death_, TIMER_ABSTIME, &death, nullptr) == 0,
          ErrnoText(errno));
    if (order.kind == GuardOrder::Kind::kExtend) return std::nullopt;
    const Status started = Start(std::string_view(message).substr(sizeof order));
    if (started.ok()) return std::nullopt;
    started.message().copy(report_.message.data(), report_.message.size() - 1);
    return GuardCause::kNotStarted;
  }

  Status Start(std::string_view variables) {
    for (const std::string_view variable : Split(variables, '\0')) {
      if (variable.empty()) continue;
      const std::string_view name = variable.substr(0, variable.find('=') + 1);
      std::erase_if(options_.environment, [&](const auto& old) { return old.starts_with(name); });
      options_.environment.emplace_back(variable);
    }
    auto pipe = MakePipe();
    if (!pipe.ok()) return pipe.status();
    auto started = Child::Start(options_, &report_.exec_error);
    if (report_.exec_error == ENOEXEC) {  // a script without a first line, as in execvp
      options_.argv.front() = std::exchange(options_.program, "/bin/sh");
      options_.argv.insert(options_.argv.begin(), "sh");
      started = Child::Start(options_, &report_.exec_error);
    }
    if (!started.ok()) return started.status();
    command_ = *std::move(started);
    tripwire_ = *std::move(pipe);
    if (options_.own_group) KillOnClose(tripwire_, command_->pid());
    // Only now, because a command at a terminal inherits the group of `cairn run`.
    ::setpgid(0, 0);
    return OkStatus();
  }

  const int socket_;
  ChildOptions options_;
  const Duration stop_timeout_;
  std::optional<Time> stop_by_;  // once the command has ended
  std::set<int> stopping_;       // children that have got SIGTERM
  Descriptor child_ended_;
  Descriptor alarm_;
  timer_t own_death_{};
  Time kill_at_ = Time::Never();
  PipeEnds tripwire_;
  std::unique_ptr<Child> command_;
  GuardReport report_;
};

}  // namespace

void RunGuard(int socket, ChildOptions command, Duration stop_timeout) {
  ::prctl(PR_SET_NAME, "cairn-guard");
  // So no descendant escapes by setsid or by a double fork.
  CHECK(::prctl(PR_SET_CHILD_SUBREAPER, 1UL) == 0, ErrnoText(errno));
  const GuardReport report = GuardProcess(socket, std::move(command), stop_timeout).Run();
  ::send(socket, &report, sizeof report, MSG_NOSIGNAL);
  ::_exit(0);
}

std::vector<int> NumbersIn(const char* folder) {
  std::vector<int> numbers;
  DIR* const listing = ::opendir(folder);
  if (listing == nullptr) return numbers;
  while (const dirent* entry = ::readdir(listing)) {
    const std::string_view name = entry->d_name;
    int number = 0;
    if (std::from_chars(name.data(), name.data() + name.size(), number).ec == std::errc())
      numbers.push_back(number);
  }
  ::closedir(listing);
  return numbers;
}

std::vector<int> OwnChildren() {
  constexpr int kPeekOnly = WEXITED | WNOHANG | WNOWAIT | __WALL;
  siginfo_t info{};
  if (::waitid(P_ALL, 0, &info, kPeekOnly) != 0) return {};
  std::vector<int> pids = NumbersIn("/proc");
  std::erase_if(pids, [&](int pid) {
    return ::waitid(P_PID, static_cast<id_t>(pid), &info, kPeekOnly) != 0;
  });
  return pids;
}

// A child's id is reserved until we have waited for it, so no signal reaches a stranger.
int KillChildren(std::span<const int> spared) {
  for (int count = 0;;) {
    std::vector<int> children = OwnChildren();
    std::erase_if(children, [&](int pid) { return std::ranges::count(spared, pid) > 0; });
    if (children.empty()) return count;
    for (const int pid : children) ::kill(pid, SIGKILL);
    for (const int pid : children) ::waitpid(pid, nullptr, __WALL);
    count += static_cast<int>(children.size());
  }
}

}  // namespace cairn::env::posix
