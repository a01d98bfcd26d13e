#include "tests/power_cut/cut_files.h"

#include <absl/functional/function_ref.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "src/base/check.h"
#include "src/base/random.h"

namespace cairn::tests {
namespace {

constexpr uint64_t kSector = 512;

// A file or folder.
struct Node {
  bool folder = false;
  // For files: a second name that keeps the contents when the file's own names are gone.
  std::string held;
  std::vector<uint64_t> sizes;               // the durable size, then every later one
  std::map<uint64_t, std::string> unsynced;  // sector -> its contents on the disk
  // For folders.
  std::map<std::string, std::shared_ptr<Node>> names, durable_names;
};
using NodePtr = std::shared_ptr<Node>;

// `name` now refers to `to`; null: it was removed. A rename also removes from_name.
struct NameChange {
  NodePtr folder;
  std::string name;
  NodePtr to;
  NodePtr from_folder;
  std::string from_name;

  bool SharesName(const NameChange& other) const {
    const auto names = [](const NameChange& c) {
      return std::array{std::pair{c.folder.get(), &c.name},
                        std::pair{c.from_folder.get(), &c.from_name}};
    };
    for (const auto& [mine, my_name] : names(*this)) {
      for (const auto& [theirs, their_name] : names(other)) {
        if (mine != nullptr && mine == theirs && *my_name == *their_name) return true;
      }
    }
    return false;
  }
  void MakeDurable() const {
    if (from_folder != nullptr) from_folder->durable_names.erase(from_name);
    if (to != nullptr) {
      folder->durable_names[name] = to;
    } else {
      folder->durable_names.erase(name);
    }
  }
};

// ---- The kernel's calls ----

template <class... Args>
long Kernel(long number, Args... args) {
  return ::syscall(number, args...);
}

uint64_t SizeOf(int fd) {
  struct stat s {};
  CHECK(::fstat(fd, &s) == 0);
  return static_cast<uint64_t>(s.st_size);
}

// All state. Every call that changes something holds the mutex from start to end, so that a cut
// never sees a half-recorded change.
class Cutter {
 public:
  void Start(const std::string& folder, uint64_t seed, uint64_t cut_at, bool lies);
  [[noreturn]] void Cut();

  std::mutex& mutex() { return mutex_; }
  uint64_t changes() const { return changes_; }

  // True if the cut must happen at the change that is about to be made.
  bool Strike() { return ++changes_ == cut_at_; }
  bool Watches(const std::string& path) const { return path.starts_with(folder_ + "/"); }

  // ---- Names: absolute paths below the folder ----
  struct Place {
    NodePtr folder;
    std::string name;
    NodePtr node() const {
      const auto it = folder->names.find(name);
      return it == folder->names.end() ? nullptr : it->second;
    }
  };
  Place Find(const std::string& path);
  // Like Find, for a name that must exist. Files that stdio has created are unknown here, because
  // its calls do not pass through this file. They are added as durable.
  Place Standing(const std::string& path);
  void Made(const std::string& path, bool folder);
  void Linked(const std::string& from, const std::string& to);
  void Renamed(const std::string& from, const std::string& to);
  void Removed(const std::string& path);

  // ---- Open files ----
  void Opened(int fd, const std::string& path);
  Node* Open(int fd);
  void Closed(int fd) { open_.erase(fd); }

  // ---- Contents ----
  void BeforeWrite(int fd, Node* node, uint64_t offset, uint64_t bytes);
  void BeforeResize(int fd, Node* node, uint64_t size);
  void Synced(int fd, Node* node);
  uint64_t Below(uint64_t n) { return random_.Below(n); }

 private:
  NodePtr Adopt(const std::string& path);
  NodePtr Walk(const std::string& path);
  void CutFile(Node* node);
  void Rebuild(const Node& node, const std::string& path);

  std::mutex mutex_;
  std::string folder_, held_;
  Random random_{0};
  uint64_t changes_ = 0, cut_at_ = 0, next_held_ = 0;
  bool lies_ = false;
  NodePtr root_;
  std::map<int, NodePtr> open_;
  std::vector<NameChange> name_changes_;  // oldest first
};

// Never destroyed, because threads may write until the process ends.
Cutter& cutter() {
  static auto* const the = new Cutter;
  return *the;
}
// Set once cutter() exists. Calls from before main do nothing here.
std::atomic<bool> started{false};
// Set for the thread that cuts: its own calls go through. All other threads stop at their next
// call, so that none can report what it sees while files disappear.
thread_local bool cutting = false;

// ---- Names ----

NodePtr Cutter::Adopt(const std::string& path) {
  auto node = std::make_shared<Node>();
  node->held = held_ + "/" + std::to_string(next_held_++);
  CHECK(Kernel(SYS_linkat, AT_FDCWD, path.c_str(), AT_FDCWD, node->held.c_str(), 0) == 0, path);
  struct stat s {};
  CHECK(::stat(path.c_str(), &s) == 0);
  node->sizes = {static_cast<uint64_t>(s.st_size)};
  return node;
}

NodePtr Cutter::Walk(const std::string& path) {
  auto node = std::make_shared<Node>();
  node->folder = true;
  for (const auto& entry : std::filesystem::directory_iterator(path)) {
    const std::string name = entry.path().filename();
    node->names[name] = entry.is_directory() ? Walk(entry.path()) : Adopt(entry.path());
  }
  node->durable_names = node->names;
  return node;
}

void Cutter::Start(const std::string& folder, uint64_t seed, uint64_t cut_at, bool lies) {
  std::lock_guard lock(mutex_);
  CHECK(root_ == nullptr, "once in a process");
  folder_ = folder;
  held_ = folder + ".held";
  random_ = Random(seed);
  cut_at_ = cut_at;
  lies_ = lies;
  std::filesystem::remove_all(held_);
  CHECK(Kernel(SYS_mkdirat, AT_FDCWD, held_.c_str(), 0755) == 0, held_);
  root_ = Walk(folder_);
}

Cutter::Place Cutter::Find(const std::string& path) {
  Place place{root_, {}};
  size_t at = folder_.size();
  while (true) {
    at = path.find_first_not_of('/', at);
    CHECK(at != std::string::npos, path);
    const size_t end = std::min(path.find('/', at), path.size());
    place.name = path.substr(at, end - at);
    at = path.find_first_not_of('/', end);
    if (at == std::string::npos) break;
    place.folder = place.node();
    CHECK(place.folder != nullptr && place.folder->folder, path + ": in an unknown folder");
  }
  return place;
}

Cutter::Place Cutter::Standing(const std::string& path) {
  const Place place = Find(path);
  if (place.node() == nullptr) {
    place.folder->names[place.name] = place.folder->durable_names[place.name] = Adopt(path);
  }
  return place;
}

void Cutter::Made(const std::string& path, bool folder) {
  const Place place = Find(path);
  NodePtr node;
  if (folder) {
    node = std::make_shared<Node>();
    node->folder = true;
  } else {
    node = Adopt(path);
  }
  place.folder->names[place.name] = node;
  name_changes_.push_back({place.folder, place.name, node, nullptr, {}});
}

void Cutter::Linked(const std::string& from, const std::string& to) {
  const NodePtr node = Find(from).node();
  const Place target = Find(to);
  target.folder->names[target.name] = node;
  name_changes_.push_back({target.folder, target.name, node, nullptr, {}});
}

void Cutter::Renamed(const std::string& from, const std::string& to) {
  const Place source = Find(from);
  Linked(from, to);
  NameChange& change = name_changes_.back();
  change.from_folder = source.folder;
  change.from_name = source.name;
  source.folder->names.erase(source.name);
}

void Cutter::Removed(const std::string& path) {
  const Place place = Find(path);
  place.folder->names.erase(place.name);
  name_changes_.push_back({place.folder, place.name, nullptr, nullptr, {}});
}

// ---- Open files ----

void Cutter::Opened(int fd, const std::string& path) {
  open_[fd] = path.find_first_not_of('/', folder_.size()) == std::string::npos
                  ? root_
                  : Standing(path).node();
}

Node* Cutter::Open(int fd) {
  const auto it = open_.find(fd);
  return it == open_.end() ? nullptr : it->second.get();
}

// ---- Contents ----

void Cutter::BeforeWrite(int fd, Node* node, uint64_t offset, uint64_t bytes) {
  if (bytes == 0) return;
  const uint64_t size = SizeOf(fd);
  if (offset + bytes > size) node->sizes.push_back(offset + bytes);
  // The program may have opened the file only for writing.
  const int reader =
      static_cast<int>(Kernel(SYS_openat, AT_FDCWD, node->held.c_str(), O_RDONLY | O_CLOEXEC, 0));
  CHECK(reader >= 0, node->held);
  for (uint64_t s = offset / kSector; s <= (offset + bytes - 1) / kSector; ++s) {
    const auto [it, fresh] = node->unsynced.try_emplace(s);
    // Some sectors were written back in between, so the disk may hold a newer version.
    if (!fresh && !random_.Chance(0.1)) continue;
    std::string old(kSector, '\0');
    CHECK(::pread(reader, old.data(), kSector, static_cast<off_t>(s * kSector)) >= 0);
    it->second = std::move(old);
  }
  Kernel(SYS_close, reader);
}

void Cutter::BeforeResize(int fd, Node* node, uint64_t size) {
  const uint64_t now = SizeOf(fd);
  if (size < now) BeforeWrite(fd, node, size, now - size);
  node->sizes.push_back(size);
}

void Cutter::Synced(int fd, Node* node) {
  if (lies_) return;
  if (!node->folder) {
    node->unsynced.clear();
    node->sizes = {SizeOf(fd)};
    return;
  }
  // All changes of this folder, and earlier changes of other folders that have the same names.
  std::vector<bool> take(name_changes_.size());
  for (size_t i = name_changes_.size(); i-- > 0;) {
    const NameChange& change = name_changes_[i];
    take[i] = change.folder.get() == node || change.from_folder.get() == node;
    for (size_t later = i + 1; !take[i] && later < name_changes_.size(); ++later) {
      take[i] = take[later] && change.SharesName(name_changes_[later]);
    }
  }
  std::vector<NameChange> rest;
  for (size_t i = 0; i < take.size(); ++i) {
    if (take[i]) {
      name_changes_[i].MakeDurable();
    } else {
      rest.push_back(std::move(name_changes_[i]));
    }
  }
  name_changes_ = std::move(rest);
}

// ---- The cut ----

void Cutter::CutFile(Node* node) {
  const int fd =
      static_cast<int>(Kernel(SYS_openat, AT_FDCWD, node->held.c_str(), O_WRONLY | O_CLOEXEC, 0));
  CHECK(fd >= 0, node->held);
  const uint64_t size = node->sizes[random_.Below(node->sizes.size())];
  // From "nearly everything lost" to "nearly everything on disk".
  const double keep = random_.Double();
  for (const auto& [sector, old] : node->unsynced) {
    if (random_.Chance(keep)) continue;
    CHECK(Kernel(SYS_pwrite64, fd, old.data(), kSector, sector * kSector) == kSector);
  }
  CHECK(Kernel(SYS_ftruncate, fd, size) == 0);
  Kernel(SYS_close, fd);
  node->unsynced.clear();
  node->sizes = {size};
}

void Cutter::Rebuild(const Node& node, const std::string& path) {
  for (const auto& [name, child] : node.durable_names) {
    const std::string to = path + "/" + name;
    if (child->folder) {
      CHECK(Kernel(SYS_mkdirat, AT_FDCWD, to.c_str(), 0755) == 0, to);
      Rebuild(*child, to);
    } else {
      if (!child->unsynced.empty() || child->sizes.size() > 1) CutFile(child.get());
      CHECK(Kernel(SYS_linkat, AT_FDCWD, child->held.c_str(), AT_FDCWD, to.c_str(), 0) == 0, to);
    }
  }
}

void Cutter::Cut() {
  cutting = true;
  const bool prefix_only = random_.Chance(0.5);
  const size_t prefix = random_.Below(name_changes_.size() + 1);
  const double keep = random_.Double();
  std::vector<const NameChange*> lost;
  for (size_t i = 0; i < name_changes_.size(); ++i) {
    const NameChange& change = name_changes_[i];
    bool kept = prefix_only ? i < prefix : random_.Chance(keep);
    for (const NameChange* earlier : lost) kept = kept && !change.SharesName(*earlier);
    if (kept) {
      change.MakeDurable();
    } else {
      lost.push_back(&change);
    }
  }
  for (const auto& entry : std::filesystem::directory_iterator(folder_)) {
    std::filesystem::remove_all(entry.path());
  }
  Rebuild(*root_, folder_);
  ::_exit(kCutExitCode);
}

// ---- Wrappers ----

// Holds the mutex while a call changes a file that is watched.
class Watch {
 public:
  Watch() {
    if (started.load(std::memory_order_acquire) && !cutting) {
      lock_ = std::unique_lock(cutter().mutex());
    }
  }
  explicit operator bool() const { return lock_.owns_lock(); }

 private:
  std::unique_lock<std::mutex> lock_;
};

int OpenCall(const char* path, int flags, mode_t mode) {
  const auto call = [&] {
    return static_cast<int>(Kernel(SYS_openat, AT_FDCWD, path, flags, mode));
  };
  const bool writes = (flags & O_ACCMODE) != O_RDONLY;
  const Watch watch;
  if (!watch || !cutter().Watches(std::string(path) + "/")) return call();
  const bool there = ::access(path, F_OK) == 0;
  const bool makes = !there && (flags & O_CREAT) != 0;
  const bool empties = there && writes && (flags & O_TRUNC) != 0;
  if ((makes || empties) && cutter().Strike()) cutter().Cut();
  if (empties) {
    const int fd = static_cast<int>(Kernel(SYS_openat, AT_FDCWD, path, O_RDWR | O_CLOEXEC, 0));
    if (fd < 0) return fd;
    cutter().BeforeResize(fd, cutter().Standing(path).node().get(), 0);
    Kernel(SYS_close, fd);
  }
  const int fd = call();
  if (fd < 0) return fd;
  if (makes) cutter().Made(path, false);
  struct stat s {};
  // Files that are only read need no watching, and some are closed where we do not see it.
  if (::fstat(fd, &s) == 0 && (writes || S_ISDIR(s.st_mode))) cutter().Opened(fd, path);
  return fd;
}

ssize_t WriteCall(int fd, const void* data, size_t bytes, off_t offset, bool positioned) {
  const auto call = [&](size_t n) {
    return static_cast<ssize_t>(positioned ? Kernel(SYS_pwrite64, fd, data, n, offset)
                                           : Kernel(SYS_write, fd, data, n));
  };
  const Watch watch;
  Node* node = watch ? cutter().Open(fd) : nullptr;
  if (node == nullptr) return call(bytes);
  const bool strike = cutter().Strike();
  if (strike) bytes = cutter().Below(bytes + 1);
  if (!positioned) {
    const bool appends = (::fcntl(fd, F_GETFL) & O_APPEND) != 0;
    offset = appends ? static_cast<off_t>(SizeOf(fd)) : ::lseek(fd, 0, SEEK_CUR);
  }
  cutter().BeforeWrite(fd, node, static_cast<uint64_t>(offset), bytes);
  const ssize_t written = bytes == 0 ? 0 : call(bytes);
  if (strike) cutter().Cut();
  return written;
}

int ResizeCall(int fd, uint64_t size, bool only_grows, absl::FunctionRef<long()> call) {
  const Watch watch;
  Node* node = watch ? cutter().Open(fd) : nullptr;
  if (node != nullptr) {
    if (cutter().Strike()) cutter().Cut();
    if (!only_grows || size > SizeOf(fd)) cutter().BeforeResize(fd, node, size);
  }
  return static_cast<int>(call());
}

int SyncCall(int fd, long number) {
  const Watch watch;
  Node* node = watch ? cutter().Open(fd) : nullptr;
  if (node == nullptr) return static_cast<int>(Kernel(number, fd));
  if (cutter().Strike()) cutter().Cut();
  cutter().Synced(fd, node);
  return 0;
}

// For a call that changes `path`. If `old` is not null, that name must exist before the call.
// `note` runs after success.
int NameCall(const char* path, const char* old, absl::FunctionRef<long()> call,
             absl::FunctionRef<void()> note) {
  const Watch watch;
  const bool watched = watch && cutter().Watches(path);
  if (watched && cutter().Strike()) cutter().Cut();
  if (watched && old != nullptr && ::access(old, F_OK) == 0) (void)cutter().Standing(old);
  const int done = static_cast<int>(call());
  if (watched && done == 0) note();
  return done;
}

}  // namespace

void StartCutting(const std::string& folder, uint64_t seed, uint64_t cut_at, bool lies) {
  cutter().Start(folder, seed, cut_at, lies);
  started = true;
}

uint64_t ChangesSeen() {
  std::lock_guard lock(cutter().mutex());
  return cutter().changes();
}

void CutPower() {
  cutter().mutex().lock();
  cutter().Cut();
}

}  // namespace cairn::tests

// ---- The calls themselves. Definitions in a program take precedence over those in libraries. ----

namespace t = cairn::tests;

extern "C" {

int open(const char* path, int flags, ...) {
  mode_t mode = 0;
  if ((flags & (O_CREAT | O_TMPFILE)) != 0) {
    va_list args;
    va_start(args, flags);
    mode = va_arg(args, mode_t);
    va_end(args);
  }
  return t::OpenCall(path, flags, mode);
}

int close(int fd) {
  const t::Watch watch;
  if (watch) t::cutter().Closed(fd);
  return static_cast<int>(t::Kernel(SYS_close, fd));
}

ssize_t write(int fd, const void* data, size_t bytes) {
  return t::WriteCall(fd, data, bytes, 0, false);
}

ssize_t pwrite(int fd, const void* data, size_t bytes, off_t offset) {
  return t::WriteCall(fd, data, bytes, offset, true);
}

// One piece at a time, as a short write.
ssize_t pwritev(int fd, const iovec* pieces, int /*count*/, off_t offset) {
  return t::WriteCall(fd, pieces->iov_base, pieces->iov_len, offset, true);
}

int ftruncate(int fd, off_t size) noexcept {
  return t::ResizeCall(fd, static_cast<uint64_t>(size), false,
                       [&] { return t::Kernel(SYS_ftruncate, fd, size); });
}

int fallocate(int fd, int mode, off_t offset, off_t bytes) {
  const uint64_t end = static_cast<uint64_t>(offset + bytes);
  const bool keeps_size = (mode & FALLOC_FL_KEEP_SIZE) != 0;
  return t::ResizeCall(fd, keeps_size ? 0 : end, true,
                       [&] { return t::Kernel(SYS_fallocate, fd, mode, offset, bytes); });
}

int posix_fallocate(int fd, off_t offset, off_t bytes) {
  return fallocate(fd, 0, offset, bytes) == 0 ? 0 : errno;
}

int fsync(int fd) { return t::SyncCall(fd, SYS_fsync); }
int fdatasync(int fd) { return t::SyncCall(fd, SYS_fdatasync); }

int link(const char* from, const char* to) noexcept {
  return t::NameCall(
      to, from, [&] { return t::Kernel(SYS_linkat, AT_FDCWD, from, AT_FDCWD, to, 0); },
      [&] { t::cutter().Linked(from, to); });
}

int rename(const char* from, const char* to) noexcept {
  return t::NameCall(
      to, from, [&] { return t::Kernel(SYS_renameat, AT_FDCWD, from, AT_FDCWD, to); },
      [&] { t::cutter().Renamed(from, to); });
}

int unlink(const char* path) noexcept {
  return t::NameCall(
      path, path, [&] { return t::Kernel(SYS_unlinkat, AT_FDCWD, path, 0); },
      [&] { t::cutter().Removed(path); });
}

int mkdir(const char* path, mode_t mode) noexcept {
  return t::NameCall(
      path, nullptr, [&] { return t::Kernel(SYS_mkdirat, AT_FDCWD, path, mode); },
      [&] { t::cutter().Made(path, true); });
}

int rmdir(const char* path) noexcept {
  return t::NameCall(
      path, nullptr, [&] { return t::Kernel(SYS_unlinkat, AT_FDCWD, path, AT_REMOVEDIR); },
      [&] { t::cutter().Removed(path); });
}

// The library's own does not call the two above.
int remove(const char* path) noexcept {
  const int removed = unlink(path);
  return removed != 0 && errno == EISDIR ? rmdir(path) : removed;
}

}  // extern "C"
