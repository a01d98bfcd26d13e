#include "src/env/posix/limits.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <string>

#include "src/base/log.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {

uint64_t RaiseOpenFileLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  if (limit.rlim_cur >= limit.rlim_max) return limit.rlim_cur;
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &limit) == 0) return limit.rlim_cur;
  log::Warn("cannot raise the open file limit", {{"limit", before}, {"error", ErrnoText(errno)}});
  return before;
}

namespace {

// "max" is not a number. Version 1 expresses "no limit" as the largest number of whole pages.
uint64_t ReadLimit(const std::string& path) {
  uint64_t limit = 0;
  std::ifstream file(path);
  if (!(file >> limit) || limit >= uint64_t{1} << 62) return UINT64_MAX;
  return limit;
}

uint64_t ReadMemory(const std::string& folder) {
  return std::min(ReadLimit(folder + "/memory.max"), ReadLimit(folder + "/memory.limit_in_bytes"));
}

// Without a quota, version 2 says "max" and version 1 says -1.
uint64_t ReadCores(const std::string& folder) {
  uint64_t quota = 0, period = 0;
  if (!(std::ifstream(folder + "/cpu.max") >> quota >> period)) {
    quota = ReadLimit(folder + "/cpu.cfs_quota_us");
    period = ReadLimit(folder + "/cpu.cfs_period_us");
  }
  if (quota == UINT64_MAX || period == UINT64_MAX || period == 0) return UINT64_MAX;
  return (quota + period - 1) / period;
}

using ReadFolder = uint64_t (*)(const std::string& folder);

// The limit of the group and of every visible group above it. In a container, the hierarchy may
// start at the container's own group, whatever path the system reports for that group.
uint64_t LeastAbove(const std::string& hierarchy, std::string group, ReadFolder read) {
  uint64_t least = read(hierarchy);
  while (group.size() > 1) {
    least = std::min(least, read(hierarchy + group));
    group.resize(group.rfind('/'));
  }
  return least;
}

uint64_t LeastLimit(const std::string& root, const std::string& controller, ReadFolder read) {
  const std::string unified = root + "/sys/fs/cgroup";
  const std::string own = unified + "/" + controller;
  const std::string listed = "," + controller + ",";
  uint64_t least = UINT64_MAX;
  std::ifstream groups(root + "/proc/self/cgroup");
  // Lines such as "0::/system.slice/x" (version 2) and "4:memory:/x" (version 1).
  for (std::string line; std::getline(groups, line);) {
    const size_t controllers = line.find(':') + 1;
    const size_t group = line.find(":/", controllers);
    if (controllers == 0 || group == std::string::npos) continue;
    const std::string which = "," + line.substr(controllers, group - controllers) + ",";
    const std::string path = line.substr(group + 1);
    if (which == ",,") {
      least = std::min(least, LeastAbove(unified, path, read));
    } else if (which.find(listed) != std::string::npos) {
      least = std::min(least, LeastAbove(own, path, read));
    }
  }
  return least;
}

}  // namespace

uint64_t MemoryLimit(const std::string& root) { return LeastLimit(root, "memory", ReadMemory); }

uint64_t CoreLimit(const std::string& root) {
  cpu_set_t allowed;
  // This fails on a machine with more cores than the set can hold.
  const bool known = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0;
  const int64_t cores = known ? CPU_COUNT(&allowed) : ::sysconf(_SC_NPROCESSORS_ONLN);
  return std::min(static_cast<uint64_t>(std::max<int64_t>(cores, 1)),
                  LeastLimit(root, "cpu", ReadCores));
}

}  // namespace cairn::env::posix
