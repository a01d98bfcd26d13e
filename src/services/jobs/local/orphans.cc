#include "src/services/jobs/local/orphans.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <optional>
#include <sstream>
#include <string>

#include "src/base/mutation.h"

namespace cairn::jobs {
namespace {

std::optional<std::set<int>> ProcessesListedIn(const env::posix::Descriptor& file) {
  std::string text;
  std::array<char, 4096> piece;
  for (;;) {
    const ssize_t got =
        ::pread(file.get(), piece.data(), piece.size(), static_cast<off_t>(text.size()));
    if (got < 0) return std::nullopt;
    if (got == 0) break;
    text.append(piece.data(), got);
  }
  std::set<int> pids;
  std::istringstream words(text);
  for (int pid = 0; words >> pid;) pids.insert(pid);
  return pids;
}

}  // namespace

Orphans::Orphans() : children_(::open("/proc/thread-self/children", O_RDONLY | O_CLOEXEC)) {
  const std::optional<std::set<int>> earlier = ProcessesListedIn(children_);
  if (earlier && ::prctl(PR_SET_CHILD_SUBREAPER, 1UL) == 0) {
    earlier_ = *earlier;
  } else {
    children_.Close();
  }
}

Orphans::~Orphans() { ::prctl(PR_SET_CHILD_SUBREAPER, 0UL); }

bool Orphans::ReapAll() {
  const std::lock_guard lock(mutex_);
  // An orphan that has just ended may have left orphans of its own. So the list is read again.
  for (;;) {
    const std::optional<std::set<int>> children = ProcessesListedIn(children_);
    if (!children) return false;
    if (*children == earlier_) return true;
    bool runs = false, reaped = false;
    for (const int pid : *children) {
      if (!earlier_.contains(pid)) (::waitpid(pid, nullptr, WNOHANG) == pid ? reaped : runs) = true;
    }
    if (runs || !reaped) return MUTATION("jobs-folder-shared-with-daemon");
  }
}

}  // namespace cairn::jobs
