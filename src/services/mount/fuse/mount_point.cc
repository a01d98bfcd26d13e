#include "src/services/mount/fuse/mount_point.h"

#include <absl/strings/str_replace.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <vector>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/env/posix/descriptor.h"
#include "src/env/posix/error.h"

namespace cairn::mount {
namespace {

constexpr const char* kGuardName = "fuse-guard";

Status Unfit(const std::string& why) { return {StatusCode::kFailedPrecondition, why}; }

// Names the folder without a request to its file system, which may be dead.
env::posix::Descriptor OpenPlace(const std::string& path) {
  return env::posix::Descriptor(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
}

Status CheckDevice() {
  if (env::posix::Descriptor(::open("/dev/fuse", O_RDWR | O_CLOEXEC)).is_open()) return OkStatus();
  const int error = errno;
  return Unfit("cannot open /dev/fuse: " + env::posix::ErrnoText(error) +
               (error == EACCES ? "; mount as root, or let this user read and write it"
                                : "; run `modprobe fuse`, or give the container this device"));
}

// Only fusermount3 may do that for a user.
void Detach(const std::string& path) {
  if (::umount2(path.c_str(), MNT_DETACH) == 0) return;
  std::array<const char*, 5> words = {"fusermount3", "-uqz", "--", path.c_str(), nullptr};
  pid_t child = 0;
  if (::posix_spawnp(&child, words[0], nullptr, nullptr, const_cast<char**>(words.data()),
                     environ) == 0) {
    ::waitpid(child, nullptr, 0);
  }
}

// Commands such as `pkill -9 cairn` must not hit the guard too.
void RenameGuard() {
  ::prctl(PR_SET_NAME, kGuardName);
  std::ifstream file("/proc/self/cmdline");
  const std::string words(std::istreambuf_iterator<char>(file), {});
  // A loader that was called by name has its own words in front.
  if (words.empty() || std::strcmp(words.c_str(), program_invocation_name) != 0) return;
  std::strncpy(program_invocation_name, kGuardName, words.size() - 1);
}

[[noreturn]] void GuardConnection(pid_t parent, const std::string& path, dev_t device, int kept) {
  sigset_t signals;
  sigfillset(&signals);
  ::sigprocmask(SIG_SETMASK, &signals, nullptr);
  ::prctl(PR_SET_PDEATHSIG, SIGRTMIN);
  ::setsid();
  const int first = ::dup2(kept, 0) == 0 ? 1 : 0;
  if (::close_range(first, ~0U, 0) != 0) {
    for (int fd = first; fd < 1024; ++fd) ::close(fd);
  }
  RenameGuard();
  // Opened now, because a later mount may get the same number.
  const std::string control = "/sys/fs/fuse/connections/" + std::to_string(minor(device));
  const int abort = ::open((control + "/abort").c_str(), O_WRONLY);
  sigemptyset(&signals);
  sigaddset(&signals, SIGRTMIN);
  while (::getppid() == parent && ::sigwaitinfo(&signals, nullptr) < 0) continue;
  if (::write(abort, "1", 1) != 1 && CairnMountAt(path) == device) {
    // This aborts first, and then fails because the folder is open.
    const env::posix::Descriptor busy = OpenPlace(path);
    ::umount2(path.c_str(), MNT_FORCE);
  }
  ::_exit(0);
}

}  // namespace

std::optional<dev_t> CairnMountAt(const std::string& path) {
  const std::string escaped = absl::StrReplaceAll(
      path, {{" ", "\\040"}, {"\t", "\\011"}, {"\n", "\\012"}, {"\\", "\\134"}});
  std::optional<dev_t> device;
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    const std::vector<std::string_view> fields = Split(line, ' ');
    if (fields.size() < 5 || fields[4] != escaped) continue;
    unsigned number = 0;
    const bool ours = line.find(" - fuse.cairn ") != std::string::npos &&
                      std::sscanf(line.c_str(), "%*u %*u 0:%u", &number) == 1;
    device = ours ? std::optional(makedev(0, number)) : std::nullopt;
  }
  return device;
}

Result<std::string> PrepareMountPoint(const std::string& folder) {
  const env::posix::Descriptor place = OpenPlace(folder);
  if (!place.is_open()) {
    const int error = errno;
    return Unfit("cannot mount on " + Quoted(folder) + ": " + env::posix::ErrnoText(error) +
                 (error == ENOENT ? "; make the folder first" : "; name a folder"));
  }
  std::error_code error;
  std::string path =
      std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(place.get()), error);
  if (error) return Unfit("a mount needs /proc: " + error.message());
  if (CairnMountAt(path)) {
    struct statfs space = {};
    const bool dead =
        ::fstatfs(place.get(), &space) != 0 && (errno == ENOTCONN || errno == ECONNABORTED);
    if (dead) Detach(path);
    if (CairnMountAt(path))
      return Unfit(Quoted(path) + " is mounted already; `umount` it, or name another folder");
  }
  if (::access(path.c_str(), W_OK) != 0 && ::geteuid() != 0)
    return Unfit("cannot mount on " + Quoted(path) + ": name a folder of your own, or be root");
  if (Status s = CheckDevice(); !s.ok()) return s;
  return path;
}

ConnectionGuard::ConnectionGuard(const std::string& path, dev_t device, int kept) {
  std::array<int, 2> ends = {};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return;
  const env::posix::Descriptor closed(ends[0]);
  const pid_t parent = ::getpid();
  pid_ = ::fork();
  if (pid_ == 0) GuardConnection(parent, path, device, kept);
  ::close(ends[1]);
  for (char none = 0; ::read(closed.get(), &none, 1) < 0 && errno == EINTR;) continue;
}

ConnectionGuard::~ConnectionGuard() {
  if (!runs()) return;
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
}

}  // namespace cairn::mount
