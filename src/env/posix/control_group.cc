#include "src/env/posix/control_group.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <fstream>
#include <iterator>
#include <set>

#include "src/env/posix/error.h"
#include "src/env/posix/usage.h"

namespace cairn::env::posix {
namespace {

constexpr int kMillisForGroupToEmpty = 2000;

std::set<std::string> WordsInFile(const std::string& path) {
  std::ifstream file(path);
  return {std::istream_iterator<std::string>(file), std::istream_iterator<std::string>()};
}

// The kernel makes these files itself. O_CREAT is for tests, which have an ordinary folder.
Status SetControl(const std::string& path, const std::string& value) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0) return FileError("open", path, errno);
  const int error = ::write(file, value.data(), value.size()) < 0 ? errno : 0;
  ::close(file);
  return error == 0 ? OkStatus() : FileError("write", path, error);
}

std::string FolderOfOwnGroup(const std::string& root) {
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (line.starts_with("0::/")) return root + "/sys/fs/cgroup" + line.substr(3);
  }
  return "";
}

}  // namespace

Result<std::string> TakeOwnControlGroup(const std::string& root) {
  const auto refuse = [](std::string why) {
    return Status(StatusCode::kFailedPrecondition, std::move(why));
  };
  const std::string own = FolderOfOwnGroup(root);
  const std::set<std::string> controllers = WordsInFile(own + "/cgroup.controllers");
  if (own.empty() || !controllers.contains("memory") || !controllers.contains("pids"))
    return refuse("it has no control group of version 2 that limits memory and processes");
  const std::string self = std::to_string(::getpid());
  if (WordsInFile(own + "/cgroup.procs") != std::set{self})
    return refuse("its control group has other processes too");
  const std::string leaf = own + "/main";
  if (::mkdir(leaf.c_str(), 0755) != 0 && errno != EEXIST)
    return refuse("its control group is not delegated to it");
  // Only a group without processes can pass its controllers on.
  Status taken = SetControl(leaf + "/cgroup.procs", self);
  if (taken.ok()) {
    taken = SetControl(own + "/cgroup.subtree_control",
                       controllers.contains("cpu") ? "+memory +pids +cpu" : "+memory +pids");
  }
  if (taken.ok()) return own;
  (void)SetControl(own + "/cgroup.procs", self);
  ::rmdir(leaf.c_str());
  return refuse(taken.message());
}

Result<std::unique_ptr<ControlGroup>> ControlGroup::Make(const std::string& parent,
                                                         const Limits& limits) {
  static std::atomic<uint64_t> last = 0;
  const std::string folder =
      parent + "/child-" + std::to_string(::getpid()) + "-" + std::to_string(++last);
  if (::mkdir(folder.c_str(), 0755) != 0) return FileError("make the control group", folder, errno);
  auto group = std::make_unique<ControlGroup>(folder);
  // No memory.oom.group: a child shares our memory until exec, so the kernel would kill us with it.
  for (const Status& s : {SetControl(folder + "/memory.max", std::to_string(limits.memory_bytes)),
                          SetControl(folder + "/pids.max", std::to_string(limits.processes))}) {
    if (!s.ok()) return s;
  }
  // A kernel may lack these two.
  (void)SetControl(folder + "/memory.swap.max", "0");
  (void)SetControl(folder + "/cpu.weight", std::to_string(limits.cpu_weight));
  return group;
}

ControlGroup::~ControlGroup() {
  (void)SetControl(folder_ + "/cgroup.kill", "1");
  for (int i = 0; ::rmdir(folder_.c_str()) != 0 && errno == EBUSY && i < kMillisForGroupToEmpty;
       ++i)
    ::usleep(1000);
}

ControlGroup::Hits ControlGroup::ReadHits() const {
  return {SumOfFigures(folder_ + "/memory.events", {"oom_kill"}),
          SumOfFigures(folder_ + "/pids.events", {"max"})};
}

}  // namespace cairn::env::posix
