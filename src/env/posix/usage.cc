#include "src/env/posix/usage.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <set>
#include <utility>

namespace cairn::env::posix {
namespace {

constexpr uint64_t kLeastBytesOfName = 4096;
// Each level takes a descriptor. A deeper tree counts as too large.
constexpr int kMaxMeasuredDepth = 200;
constexpr size_t kMaxDescendants = 1 << 16;

struct CloseMeasuredFolder {
  void operator()(DIR* folder) const { ::closedir(folder); }
};

// Calls `visit(descriptor of the folder, name)` until that returns false, and then returns false.
template <class Visit>
bool VisitNames(int parent, const char* path, const Visit& visit) {
  const int fd = ::openat(parent, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return true;
  const std::unique_ptr<DIR, CloseMeasuredFolder> folder(::fdopendir(fd));
  if (folder == nullptr) {
    ::close(fd);
    return true;
  }
  while (const dirent* entry = ::readdir(folder.get())) {
    const std::string_view name = entry->d_name;
    if (name != "." && name != ".." && !visit(fd, entry->d_name)) return false;
  }
  return true;
}

// Takes the tree's bytes from `room`. False: they do not fit.
bool TreeFits(int parent, const char* path, int depth, uint64_t& room) {
  return depth <= kMaxMeasuredDepth && VisitNames(parent, path, [&](int folder, const char* name) {
           struct stat file {};
           if (::fstatat(folder, name, &file, AT_SYMLINK_NOFOLLOW) != 0) return true;
           const uint64_t bytes =
               std::max(static_cast<uint64_t>(file.st_blocks) * 512, kLeastBytesOfName);
           if (bytes > room) return false;
           room -= bytes;
           return !S_ISDIR(file.st_mode) || TreeFits(folder, name, depth + 1, room);
         });
}

}  // namespace

Descendants::Descendants() {
  const auto add_children = [this](const std::string& thread) {
    std::ifstream children(thread + "/children");
    for (std::string pid; children >> pid && folders_.size() < kMaxDescendants;)
      folders_.push_back("/proc/" + pid);
  };
  add_children("/proc/thread-self");
  for (size_t next = 0; next < folders_.size();) {
    const std::string threads = folders_[next++] + "/task";
    VisitNames(AT_FDCWD, threads.c_str(), [&](int, const char* name) {
      ++threads_;
      add_children(threads + "/" + name);
      return true;
    });
  }
}

uint64_t Descendants::SumOfKib(const char* file,
                               std::initializer_list<std::string_view> names) const {
  uint64_t kib = 0;
  for (const std::string& folder : folders_) kib += SumOfFigures(folder + file, names);
  return kib;
}

// In a /tmp or /dev/shm that is not ours.
uint64_t Descendants::OwnTmpfsBytes() const {
  uint64_t bytes = 0;
  for (const char* folder : {"/tmp", "/dev/shm"}) {
    struct stat file {};
    ::stat(folder, &file);
    std::set<dev_t> counted = {file.st_dev};
    for (const std::string& process : folders_) {
      const std::string path = process + "/root" + folder;
      struct statvfs space {};
      if (::lstat(path.c_str(), &file) == 0 && S_ISDIR(file.st_mode) &&
          counted.insert(file.st_dev).second && ::statvfs(path.c_str(), &space) == 0)
        bytes += (space.f_blocks - space.f_bfree) * space.f_frsize;
    }
  }
  return bytes;
}

bool Descendants::UseMoreThan(uint64_t bytes) const {
  // Shared pages may be those of these files.
  const uint64_t files_kib = (NamelessBytes("/memfd:") + OwnTmpfsBytes()) / 1024;
  const auto exceeds = [&](const char* file, std::string_view own, std::string_view shared) {
    return SumOfKib(file, {own}) + std::max(SumOfKib(file, {shared}), files_kib) > bytes / 1024;
  };
  // The first is cheap, but counts a shared page for each process.
  return exceeds("/status", "RssAnon:", "RssShmem:") &&
         exceeds("/smaps_rollup", "Pss_Anon:", "Pss_Shmem:");
}

uint64_t Descendants::NamelessBytes(const std::string& prefix) const {
  std::string begin(prefix.size(), '\0');
  uint64_t bytes = 0;
  std::set<ino_t> counted;
  for (const std::string& process : folders_) {
    VisitNames(AT_FDCWD, (process + "/fd").c_str(), [&](int descriptors, const char* name) {
      struct stat file {};
      const ssize_t size = ::readlinkat(descriptors, name, begin.data(), begin.size());
      if (std::cmp_equal(size, begin.size()) && begin == prefix &&
          ::fstatat(descriptors, name, &file, 0) == 0 && file.st_nlink == 0 &&
          counted.insert(file.st_ino).second) {
        bytes += static_cast<uint64_t>(file.st_blocks) * 512;
      }
      return true;
    });
  }
  return bytes;
}

uint64_t TreeBytes(const std::string& folder, uint64_t most) {
  uint64_t room = most;
  return TreeFits(AT_FDCWD, folder.c_str(), 0, room) ? most - room : most + 1;
}

uint64_t MachineMemory() { return SumOfFigures("/proc/meminfo", {"MemTotal:"}) * 1024; }

uint64_t SumOfFigures(const std::string& path, std::initializer_list<std::string_view> names) {
  uint64_t sum = 0;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    const std::string_view name = std::string_view(line).substr(0, line.find_first_of(" \t"));
    if (std::ranges::count(names, name) > 0)
      sum += std::strtoull(line.c_str() + name.size(), nullptr, 10);
  }
  return sum;
}

}  // namespace cairn::env::posix
