#include "src/env/posix/child.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <new>

#include "src/base/text.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {

struct Guardian::Groups {
  static constexpr int kReserved = -1;

  std::array<std::atomic<int>, kMaxChildren> ids;  // 0: free
};

namespace {

// Closes all descriptors from `first` on, now or at exec. Safe after a fork.
void CloseFrom(int first, bool at_exec) {
  constexpr unsigned kAtExec = 4;  // CLOSE_RANGE_CLOEXEC
  if (::syscall(SYS_close_range, first, ~0U, at_exec ? kAtExec : 0U) == 0) return;
  // Before Linux 5.11. Only inherited descriptors lack O_CLOEXEC, and they have low numbers.
  for (int fd = first; fd < 4096; ++fd) {
    if (at_exec) {
      ::fcntl(fd, F_SETFD, FD_CLOEXEC);
    } else {
      ::close(fd);
    }
  }
}

// While it lives, no handler of ours can run in a new process.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

 private:
  sigset_t before_{};
};

// If our own parent ignored SIGCHLD, the kernel would drop the exit status of each child.
void KeepExitStatuses() {
  struct sigaction action {};
  if (::sigaction(SIGCHLD, nullptr, &action) == 0 && action.sa_handler == SIG_IGN)
    ::signal(SIGCHLD, SIG_DFL);
}

void ReapChild(int pid) {
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
}

enum class ChildStep { kGroup, kControlGroup, kFolder, kDescriptors, kLimits, kExec };

struct ChildFailure {
  ChildStep step = ChildStep::kExec;
  int error = 0;
};

// All that the new process needs. It shares our memory until exec, so it must not allocate.
struct ChildPlan {
  const ChildOptions& options;
  std::vector<char*> argv = {};
  std::vector<char*> environment = {};
  std::vector<ChildOptions::Passed> descriptors = {};
  std::string control_file = {};
  std::atomic<int>* guarded = nullptr;
  int parent = 0;
  int report = -1;  // gets a ChildFailure
};

std::vector<char*> PointersTo(const std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  pointers.reserve(strings.size() + 1);
  for (const std::string& text : strings) pointers.push_back(const_cast<char*>(text.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

bool PlaceDescriptors(ChildPlan& plan) {
  // First move them all out of the way, because one may have the number that another is to get.
  int above = 3;
  for (const auto& passed : plan.descriptors) above = std::max(above, passed.as + 1);
  const int report = ::fcntl(plan.report, F_DUPFD_CLOEXEC, above);
  if (report < 0) return false;
  plan.report = report;
  for (auto& passed : plan.descriptors) {
    const int source = passed.ours >= 0 ? passed.ours : ::open("/dev/null", O_RDWR | O_CLOEXEC);
    passed.ours = source < 0 ? -1 : ::fcntl(source, F_DUPFD_CLOEXEC, above);
    if (passed.ours < 0) return false;
  }
  CloseFrom(3, /*at_exec=*/true);
  return std::ranges::all_of(
      plan.descriptors, [](const auto& passed) { return ::dup2(passed.ours, passed.as) >= 0; });
}

bool LowerLimit(const ChildOptions::Limit& wanted) {
  rlimit limit{};
  if (::getrlimit(wanted.resource, &limit) != 0) return false;
  limit.rlim_cur = limit.rlim_max = std::min<rlim_t>(wanted.value, limit.rlim_max);
  return ::setrlimit(wanted.resource, &limit) == 0;
}

// Returns only if a step fails.
ChildStep BecomeProgram(ChildPlan& plan) {
  const ChildOptions& options = plan.options;
  if (options.own_group && (options.own_session ? ::setsid() : ::setpgid(0, 0)) < 0)
    return ChildStep::kGroup;
  if (plan.guarded != nullptr) plan.guarded->store(::getpid());
  if (options.parent_death_signal != 0) {
    if (::prctl(PR_SET_PDEATHSIG, static_cast<unsigned long>(options.parent_death_signal)) != 0)
      return ChildStep::kGroup;
    if (::getppid() != plan.parent) ::_exit(127);  // it has died already
  }
  if (!plan.control_file.empty()) {
    const int file = ::open(plan.control_file.c_str(), O_WRONLY | O_CLOEXEC);
    if (file < 0 || ::write(file, "0", 1) != 1) return ChildStep::kControlGroup;
  }
  if (!options.folder.empty() && ::chdir(options.folder.c_str()) != 0) return ChildStep::kFolder;
  if (!PlaceDescriptors(plan)) return ChildStep::kDescriptors;
  if (!std::ranges::all_of(options.limits, LowerLimit)) return ChildStep::kLimits;
  if (options.nice != 0)
    ::setpriority(PRIO_PROCESS, 0, ::getpriority(PRIO_PROCESS, 0) + options.nice);

  struct sigaction action {};
  action.sa_handler = SIG_DFL;
  for (int signal = 1; signal < NSIG; ++signal) ::sigaction(signal, &action, nullptr);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::execve(options.program.c_str(), plan.argv.data(), plan.environment.data());
  return ChildStep::kExec;
}

[[noreturn, gnu::noinline]] void RunChild(ChildPlan& plan) {
  const ChildStep step = BecomeProgram(plan);
  const ChildFailure failure{step, errno};
  ::_exit(::write(plan.report, &failure, sizeof failure) < 0 ? 126 : 127);
}

// Unlike fork, vfork copies no page tables, and makes no thread fault on its own memory afterwards.
[[gnu::noinline]] int SpawnChild(ChildPlan& plan) {
  const int pid = ::vfork();  // NOLINT(bugprone-unsafe-functions): posix_spawn lacks most steps
  if (pid == 0) RunChild(plan);
  return pid;
}

Status ErrorOfChild(const ChildOptions& options, const ChildFailure& failure) {
  switch (failure.step) {
    case ChildStep::kGroup:
      return FileError("make a process group for", options.program, failure.error);
    case ChildStep::kControlGroup:
      return FileError("join the control group", options.control_group, failure.error);
    case ChildStep::kFolder:
      return FileError("enter", options.folder, failure.error);
    case ChildStep::kDescriptors:
      return FileError("pass descriptors to", options.program, failure.error);
    case ChildStep::kLimits:
      return FileError("set the limits of", options.program, failure.error);
    case ChildStep::kExec:
      break;
  }
  return FileError("start", options.program, failure.error);
}

// Leaves the child a zombie, which keeps its id reserved.
std::optional<ChildExit> ExitOfChild(int pid, int flags) {
  siginfo_t info{};
  while (::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT | flags) != 0)
    CHECK(errno == EINTR, "waitid: " + ErrnoText(errno));
  if (info.si_pid == 0) return std::nullopt;
  if (info.si_code == CLD_EXITED) return ChildExit{.status = info.si_status};
  return ChildExit{.signal = info.si_status};
}

}  // namespace

Result<PipeEnds> MakePipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return FileError("make", "a pipe", errno);
  return PipeEnds{Descriptor(ends[0]), Descriptor(ends[1])};
}

Result<std::unique_ptr<Guardian>> Guardian::Start() {
  KeepExitStatuses();
  auto alive = MakePipe();
  if (!alive.ok()) return alive.status();
  void* memory =
      ::mmap(nullptr, sizeof(Groups), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return FileError("map memory for", "the guardian", errno);
  auto* groups = new (memory) Groups();
  const SignalsBlocked blocked;  // in the guardian, for good
  const int pid = ::fork();
  if (pid == 0) {
    // A signal to our whole process group must not reach it.
    ::setsid();
    ::prctl(PR_SET_NAME, "guardian");
    ::dup2(alive->read.get(), 0);
    alive->write.Close();
    CloseFrom(1, /*at_exec=*/false);
    char byte = 0;
    while (::read(0, &byte, 1) < 0 && errno == EINTR) {
    }
    for (const std::atomic<int>& group : groups->ids) {
      if (const int id = group.load(); id > 0) ::kill(-id, SIGKILL);
    }
    ::_exit(0);
  }
  if (pid > 0) return std::unique_ptr<Guardian>(new Guardian(groups, std::move(alive->write), pid));
  const int error = errno;
  ::munmap(memory, sizeof(Groups));
  return FileError("start", "the guardian", error);
}

Guardian::~Guardian() {
  ::kill(pid_, SIGKILL);
  ReapChild(pid_);
  ::munmap(groups_, sizeof(Groups));
}

std::string ChildExit::ToString() const {
  if (signal == 0) return "ended with status " + std::to_string(status);
  return "was killed by signal " + std::to_string(signal) + " (" + ::strsignal(signal) + ")";
}

Result<std::unique_ptr<Child>> Child::Start(const ChildOptions& options, int* exec_error) {
  CHECK(options.own_group || (options.guardian == nullptr && !options.own_session));
  KeepExitStatuses();
  auto report = MakePipe();
  if (!report.ok()) return report.status();
  ChildPlan plan{.options = options,
                 .argv = PointersTo(options.argv),
                 .environment = PointersTo(options.environment),
                 .descriptors = options.descriptors,
                 .parent = ::getpid(),
                 .report = report->write.get()};
  for (int fd = 0; fd < 3; ++fd) {
    if (std::ranges::count(options.descriptors, fd, &ChildOptions::Passed::as) == 0)
      plan.descriptors.push_back({fd, -1});
  }
  if (!options.control_group.empty()) plan.control_file = options.control_group + "/cgroup.procs";

  std::unique_ptr<Child> child(new Child());
  child->own_group_ = options.own_group;
  if (options.guardian != nullptr) {
    for (std::atomic<int>& slot : options.guardian->groups_->ids) {
      int free = 0;
      if (!slot.compare_exchange_strong(free, Guardian::Groups::kReserved)) continue;
      plan.guarded = child->guarded_ = &slot;
      break;
    }
    if (plan.guarded == nullptr) return FileError("start", options.program, EAGAIN);
  }
  {
    const SignalsBlocked blocked;
    child->pid_ = SpawnChild(plan);
    if (child->pid_ < 0) return FileError("start", options.program, errno);
  }
  report->write.Close();
  ChildFailure failure;
  ssize_t got = 0;
  do {
    got = ::read(report->read.get(), &failure, sizeof failure);
  } while (got < 0 && errno == EINTR);
  if (got > 0) {
    if (exec_error != nullptr && failure.step == ChildStep::kExec) *exec_error = failure.error;
    return ErrorOfChild(options, failure);
  }
  const auto pidfd = static_cast<int>(::syscall(SYS_pidfd_open, child->pid_, 0));
  if (pidfd < 0) return FileError("pidfd_open, which needs Linux 5.3, for", options.program, errno);
  child->pidfd_ = Descriptor(pidfd);
  return child;
}

Child::~Child() {
  if (pid_ > 0) {
    Signal(SIGKILL);
    SignalLeader(SIGKILL);  // it may have left its group
  }
  if (guarded_ != nullptr) guarded_->store(0);
  if (pid_ > 0) ReapChild(pid_);
}

void Child::Signal(int signal) { ::kill(own_group_ ? -pid_ : pid_, signal); }

void Child::SignalLeader(int signal) { ::kill(pid_, signal); }

std::optional<ChildExit> Child::Poll() { return ExitOfChild(pid_, WNOHANG); }

ChildExit Child::Wait() { return *ExitOfChild(pid_, 0); }

std::optional<std::string> FindProgram(std::string_view name, std::string_view search_path) {
  if (name.find('/') != std::string_view::npos) return std::string(name);
  for (const std::string_view folder : Split(search_path, ':')) {
    std::string path = std::string(folder.empty() ? "." : folder) + "/" + std::string(name);
    struct stat file {};
    if (::stat(path.c_str(), &file) == 0 && S_ISREG(file.st_mode) &&
        ::access(path.c_str(), X_OK) == 0)
      return path;
  }
  return std::nullopt;
}

}  // namespace cairn::env::posix
