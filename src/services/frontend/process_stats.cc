#include "src/services/frontend/process_stats.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

namespace cairn::frontend {
namespace {

uint64_t Limit(int resource) {
  rlimit limit{};
  if (getrlimit(static_cast<__rlimit_resource_t>(resource), &limit) != 0) return 0;
  return limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX : limit.rlim_cur;
}

uint64_t CountOpenFiles() {
  DIR* folder = opendir("/proc/self/fd");
  if (folder == nullptr) return 0;
  uint64_t count = 0;
  while (const dirent* entry = readdir(folder)) {
    if (entry->d_name[0] != '.') ++count;
  }
  closedir(folder);
  return count > 0 ? count - 1 : 0;  // the open folder itself uses one
}

// When the machine was started, in seconds since 1970.
double BootTime() {
  std::ifstream file("/proc/stat");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("btime ")) return std::strtod(line.c_str() + 6, nullptr);
  }
  return 0;
}

// Reads fields 14, 15 (CPU time), 22 (start time), 23 (virtual size) and 24 (resident pages) of
// stat, see proc(5). The second field is a name in parentheses and may contain anything.
void ReadStat(ProcessStats* stats) {
  std::ifstream file("/proc/self/stat");
  std::string line;
  if (!std::getline(file, line)) return;
  const size_t close = line.rfind(')');
  if (close == std::string::npos) return;
  std::istringstream rest(line.substr(close + 1));
  std::string skipped;
  const auto skip = [&](int n) {
    while (n-- > 0) rest >> skipped;
  };
  double user = 0, system = 0, start = 0;
  uint64_t pages = 0;
  skip(11);
  rest >> user >> system;
  skip(6);
  rest >> start >> stats->virtual_bytes >> pages;
  const auto ticks = static_cast<double>(sysconf(_SC_CLK_TCK));
  stats->cpu_seconds = (user + system) / ticks;
  stats->start_time_seconds = BootTime() + start / ticks;
  stats->resident_bytes = pages * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

}  // namespace

ProcessStats ReadProcessStats() {
  ProcessStats stats;
  ReadStat(&stats);
  stats.open_fds = CountOpenFiles();
  stats.max_fds = Limit(RLIMIT_NOFILE);
  stats.virtual_max_bytes = Limit(RLIMIT_AS);
  return stats;
}

double ReadBusySeconds() {
  rusage used{};
  getrusage(RUSAGE_THREAD, &used);
  double unused = 0, waited_ns = 0;  // not every kernel counts them
  std::ifstream("/proc/thread-self/schedstat") >> unused >> waited_ns;
  return static_cast<double>(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
         static_cast<double>(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6 + waited_ns / 1e9;
}

void AddProcessMetrics(MetricsText* page) {
  const ProcessStats stats = ReadProcessStats();
  page->Counter("process_cpu_seconds_total", "CPU time used", stats.cpu_seconds);
  page->Gauge("process_max_fds", "Maximum number of open files",
              static_cast<double>(stats.max_fds));
  page->Gauge("process_open_fds", "Open files", static_cast<double>(stats.open_fds));
  page->Gauge("process_resident_memory_bytes", "Memory in use",
              static_cast<double>(stats.resident_bytes));
  page->Gauge("process_start_time_seconds", "Unix time at which the process started",
              stats.start_time_seconds);
  page->Gauge("process_virtual_memory_bytes", "Address space in use",
              static_cast<double>(stats.virtual_bytes));
  page->Gauge("process_virtual_memory_max_bytes", "Maximum address space",
              static_cast<double>(stats.virtual_max_bytes));
  page->Gauge("os_fd_limit", "Maximum number of open files", static_cast<double>(stats.max_fds));
  page->Gauge("os_fd_used", "Open files", static_cast<double>(stats.open_fds));
}

void AddCertificateMetrics(std::span<const tls::Validity> certificates, MetricsText* page) {
  const auto add = [&](const char* name, const char* help, int64_t tls::Validity::*time) {
    for (const tls::Validity& each : certificates) {
      page->Gauge(name, help, static_cast<double>(each.*time),
                  {{"flag", each.flag},
                   {"number", std::to_string(each.number)},
                   {"spare", each.spare ? "true" : "false"},
                   {"subject", each.subject}});
    }
  };
  add("cairn_certificate_start_timestamp_seconds", "Unix time from which the certificate is valid",
      &tls::Validity::begins);
  add("cairn_certificate_expiry_timestamp_seconds", "Unix time at which the certificate expires",
      &tls::Validity::ends);
}

}  // namespace cairn::frontend
