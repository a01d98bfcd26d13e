#include "src/services/jobs/sandbox/leftovers.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "src/base/mutation.h"
#include "src/base/text.h"
#include "src/env/posix/descriptor.h"

namespace cairn::jobs {
namespace {

// Empty if the kernel lacks the file, and with it the feature.
std::string TextOfKernelFile(const char* path) {
  const env::posix::Descriptor file(::open(path, O_RDONLY | O_CLOEXEC));
  std::string text;
  std::array<char, 4096> piece;
  for (ssize_t got = 0; (got = ::read(file.get(), piece.data(), piece.size())) > 0;)
    text.append(piece.data(), got);
  return text;
}

// Programs inherit these from the launcher, and any process of the same user may change them.
std::string OwnScheduling() {
  constexpr int kOfProcess = 1;  // IOPRIO_WHO_PROCESS
  cpu_set_t cores{};
  ::sched_getaffinity(0, sizeof cores, &cores);
  return std::to_string(::getpriority(PRIO_PROCESS, 0)) + " " +
         std::to_string(::sched_getscheduler(0)) + " " +
         std::to_string(::syscall(SYS_ioprio_get, kOfProcess, 0)) + " " +
         std::string(reinterpret_cast<const char*>(&cores), sizeof cores);
}

}  // namespace

Leftovers::Leftovers(bool own_network) : own_network_(own_network) {
  // The worker's --read-only may cover one of these.
  for (const char* folder : {"/tmp", "/dev/shm", "/dev/mqueue", "/dev/pts"}) {
    struct statvfs mount {};
    if (::statvfs(folder, &mount) == 0 && (mount.f_flag & ST_RDONLY) == 0)
      folders_.emplace_back(folder);
  }
}

std::string Leftovers::KernelState() const {
  std::string state = OwnScheduling();
  for (const char* path :
       {"/proc/self/limits", "/proc/sysvipc/msg", "/proc/sysvipc/sem", "/proc/sysvipc/shm"})
    state += TextOfKernelFile(path);
  // A port stays reserved only after traffic, which these counters show.
  if (own_network_) state += TextOfKernelFile("/proc/self/net/dev");
  // Only the ids, because the other columns change with each process.
  const std::string keys = TextOfKernelFile("/proc/keys");
  for (const std::string_view line : cairn::Split(keys, '\n'))
    state += line.substr(0, line.find(' '));
  return state;
}

bool Leftovers::Clear() const {
  if (!MUTATION("jobs-used-sandbox-kept") && KernelState() != first_state_) return false;
  return std::ranges::all_of(folders_, &FolderReset::Run);
}

}  // namespace cairn::jobs
