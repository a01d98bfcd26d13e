#include "src/env/posix/guard/guarded_command.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "src/base/check.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

bool IsIgnored(int signal) {
  struct sigaction action {};
  ::sigaction(signal, nullptr, &action);
  return action.sa_handler == SIG_IGN;
}

// Whether a person may type to the command. Only the group in the foreground may read a terminal.
bool UsesTerminal() {
  const Descriptor terminal(::open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!terminal.is_open()) return false;
  if (::isatty(STDIN_FILENO) != 0) return true;
  // After nohup, or `&` in a script, the terminal's signals are not meant for the command.
  return !IsIgnored(SIGHUP) && !IsIgnored(SIGINT) && ::tcgetpgrp(terminal.get()) == ::getpgrp();
}

std::vector<ChildOptions::Passed> InheritedDescriptors() {
  std::vector<ChildOptions::Passed> all;
  std::vector<int> numbers = NumbersIn("/proc/self/fd");
  if (numbers.empty()) numbers = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO};
  for (const int fd : numbers) {
    if (::fcntl(fd, F_GETFD) == 0) all.push_back({fd, fd});
  }
  return all;
}

sigset_t PassedSignals() {
  sigset_t passed;
  sigemptyset(&passed);
  for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH}) {
    if (!IsIgnored(signal)) sigaddset(&passed, signal);
  }
  return passed;
}

}  // namespace

Result<std::unique_ptr<GuardedCommand>> GuardedCommand::Prepare(Loop& loop, ChildOptions command,
                                                                Duration stop_timeout,
                                                                Events events) {
  std::unique_ptr<GuardedCommand> self(new GuardedCommand(std::move(events)));
  self->at_terminal_ = UsesTerminal();
  command.own_group = !self->at_terminal_;
  command.descriptors = InheritedDescriptors();
  ::signal(SIGCHLD, SIG_DFL);
  self->inherited_children_ = OwnChildren();
  // If the guard dies, the command's processes become our children.
  ::prctl(PR_SET_CHILD_SUBREAPER, 1UL);

  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return FileError("make", "a socket for the guard", errno);
  self->socket_ = Descriptor(ends[0]);
  const Descriptor theirs(ends[1]);
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const int pid = ::fork();
  if (pid == 0) {
    self->socket_.Close();
    RunGuard(theirs.get(), std::move(command), stop_timeout);
  }
  const int error = errno;
  const sigset_t passed = PassedSignals();
  sigorset(&all, &before, &passed);
  sigaddset(&all, SIGPIPE);  // a closed stderr must not cost the lock
  pthread_sigmask(SIG_SETMASK, &all, nullptr);
  if (pid < 0) return FileError("start", "the guard", error);
  self->guard_ = pid;

  self->signals_ = Descriptor(::signalfd(-1, &passed, SFD_NONBLOCK | SFD_CLOEXEC));
  if (!self->signals_.is_open()) return FileError("make", "a descriptor for signals", errno);
  GuardedCommand* const raw = self.get();
  self->socket_watch_.emplace(loop, ends[0], EPOLLIN, [raw] { raw->OnReport(); });
  self->signal_watch_.emplace(loop, self->signals_.get(), EPOLLIN, [raw] { raw->OnSignal(); });
  return self;
}

GuardedCommand::~GuardedCommand() {
  if (guard_ == 0) return;
  Kill();
  Reap();
}

void GuardedCommand::Start(const std::vector<std::string>& variables, GuardDeadline deadline) {
  std::string tail;
  for (const std::string& variable : variables) tail += variable + '\0';
  CHECK_LE(sizeof(GuardOrder) + tail.size(), GuardOrder::kMaxBytes);
  started_ = true;
  Send({.kind = GuardOrder::Kind::kStart, .deadline = deadline}, tail);
}

void GuardedCommand::CheckHealth(Loop& loop, HealthCheck::Options options,
                                 const std::function<void(std::string why)>& failed) {
  options.probe.descriptors = {{STDERR_FILENO, STDERR_FILENO}};
  health_.emplace(loop, std::move(options), guard_, [this, failed](std::string why) {
    Send({.kind = GuardOrder::Kind::kSignal, .signal = SIGTERM});
    failed(std::move(why));
  });
}

void GuardedCommand::Kill() {
  ::shutdown(socket_.get(), SHUT_WR);
  if (guard_ != 0) ::kill(guard_, SIGCONT);
}

// An order is lost only if the guard has long stopped reading, and then its deadline ends all.
void GuardedCommand::Send(const GuardOrder& order, const std::string& tail) {
  const std::string message =
      std::string(reinterpret_cast<const char*>(&order), sizeof order) + tail;
  ::send(socket_.get(), message.data(), message.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

void GuardedCommand::OnSignal() {
  signalfd_siginfo info{};
  if (::read(signals_.get(), &info, sizeof info) != static_cast<ssize_t>(sizeof info)) return;
  const auto signal = static_cast<int>(info.ssi_signo);
  if (!started_ || guard_ == 0) {
    // Without a terminal, SIGHUP asks a daemon to reload. A standby has nothing to reload.
    const bool ends = signal == SIGINT || signal == SIGQUIT || signal == SIGTERM ||
                      signal == SIGALRM || (signal == SIGHUP && at_terminal_);
    if (ends) events_.interrupted(signal);
    return;
  }
  if (signal == SIGTERM || signal == SIGINT) {
    asked_to_stop_ = true;
    health_.reset();
  }
  // The terminal sends the signals of its keys to the whole group, so the command has got them.
  const bool typed = at_terminal_ && info.ssi_code == SI_KERNEL &&
                     (signal == SIGINT || signal == SIGQUIT || signal == SIGWINCH);
  if (!typed) Send({.kind = GuardOrder::Kind::kSignal, .signal = signal});
}

void GuardedCommand::OnReport() {
  GuardReport report;
  ssize_t size = ::recv(socket_.get(), &report, sizeof report, MSG_DONTWAIT);
  // If the guard has left orders unread, an error comes before its report.
  if (size < 0 && errno == ECONNRESET)
    size = ::recv(socket_.get(), &report, sizeof report, MSG_DONTWAIT);
  if (size < 0 && errno == EAGAIN) return;
  if (size != static_cast<ssize_t>(sizeof report)) report = {};
  report.killed += Reap();
  events_.ended(report);
  socket_watch_.reset();
}

// Returns how many processes the guard has left.
int GuardedCommand::Reap() {
  health_.reset();
  int status = 0;
  ::waitpid(std::exchange(guard_, 0), &status, 0);
  return status == 0 ? 0 : KillChildren(inherited_children_);
}

}  // namespace cairn::env::posix
