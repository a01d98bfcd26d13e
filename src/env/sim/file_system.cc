// The file system of one process on its host's disk. It counts operations (as crash points) and
// takes time. It does nothing once the process is dead.
#include <utility>

#include "src/base/checksum.h"
#include "src/env/bulk_file.h"
#include "src/env/disk_reads.h"
#include "src/env/sim/process.h"

namespace cairn::env::sim {
namespace {

Status Dead() {
  return Status(StatusCode::kInternal, "the simulated process is dead, or its disk has failed");
}

}  // namespace

class SimFile final : public BulkFile, public DirectReads {
 public:
  SimFile(Process& process, std::shared_ptr<Disk::Inode> inode, bool sparse, bool direct)
      : process_(process),
        disk_(process.host().disk()),
        inode_(std::move(inode)),
        sparse_(sparse),
        direct_(direct) {
    ++process_.objects;
  }
  ~SimFile() override { --process_.objects; }

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    if (!process_.inspecting()) {
      if (!process_.alive()) return Dead();
      process_.Spend(disk_.options_.write_time);
      if (disk_.random_.Chance(disk_.faults_.read_error)) {
        return Status(StatusCode::kInternal, "input/output error");
      }
    }
    if (offset >= inode_->data.size()) return size_t{0};
    const size_t n = std::min(into.size(), inode_->data.size() - static_cast<size_t>(offset));
    if (!process_.inspecting() && !Disk::Readable(*inode_, offset, n)) {
      return Status(StatusCode::kInternal, "input/output error");
    }
    inode_->data.copy(into.data(), n, offset);
    if (direct_) ShowStale(offset, into.first(n));
    disk_.read_bytes_ += n;
    if (!process_.inspecting()) MoveArm(Disk::Motion::kRead, offset, n);
    return n;
  }

  using File::WriteAt;
  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    size_t bytes = 0;
    for (const std::string_view piece : pieces) bytes += piece.size();
    const bool was_alive = process_.alive();
    if (!process_.FileOperation("write", offset ^ (bytes << 40))) {
      if (was_alive) {  // the process dies in the middle of this write
        disk_.WritePart(*inode_, offset, pieces, disk_.random_.Below(bytes + 1));
      }
      return Dead();
    }
    process_.Spend(disk_.options_.write_time);
    MoveArm(Disk::Motion::kWrite, offset, bytes);
    const uint64_t old_size = inode_->data.size();
    Status written = disk_.WriteAt(*inode_, offset, pieces);
    if (sparse_ && inode_->data.size() > offset) Disk::AddHoles(*inode_, old_size, offset);
    return written;
  }

  bool ReadCached(uint64_t offset, std::span<char> into) override {
    if (disk_.arm_ || !disk_.random_.Chance(0.5)) return false;
    const Result<size_t> read = ReadAt(offset, into);
    return read.ok() && *read == into.size();
  }

  Status Punch(uint64_t offset, uint64_t bytes) override {
    if (!process_.FileOperation("punch", offset ^ (bytes << 32))) return Dead();
    process_.Spend(disk_.options_.write_time);
    return disk_.Punch(*inode_, offset, bytes);
  }

  Status Sync() override {
    if (!process_.FileOperation("sync", inode_->data.size())) return Dead();
    process_.Spend(disk_.SyncTime(process_.Moment()));
    return disk_.Sync(*inode_);
  }

  Status Allocate(uint64_t size) override {
    if (size == 0) return OkStatus();
    if (!process_.FileOperation("allocate", size)) return Dead();
    process_.Spend(disk_.options_.write_time);
    return disk_.SetSize(*inode_, size, /*may_shrink=*/false);
  }

  Status Truncate(uint64_t size) override {
    if (!process_.FileOperation("truncate", size)) return Dead();
    process_.Spend(disk_.options_.write_time);
    return disk_.SetSize(*inode_, size, /*may_shrink=*/true);
  }

  Result<uint64_t> Size() override {
    if (!process_.alive() && !process_.inspecting()) return Dead();
    return uint64_t{inode_->data.size()};
  }

  bool WereDirect() const override { return direct_; }

 private:
  void MoveArm(Disk::Motion motion, uint64_t offset, uint64_t bytes) {
    process_.Spend(disk_.MoveArm(process_.Moment(), motion, inode_.get(), offset, bytes));
  }

  // A direct read sees what a failed sync has left on the medium.
  void ShowStale(uint64_t offset, std::span<char> into) const {
    for (const auto& [sector, old] : inode_->stale) {
      const uint64_t begin = std::max(offset, sector * kSectorBytes);
      const uint64_t end = std::min(offset + into.size(), sector * kSectorBytes + old.size());
      if (begin < end) old.copy(&into[begin - offset], end - begin, begin % kSectorBytes);
    }
  }

  Process& process_;
  Disk& disk_;
  std::shared_ptr<Disk::Inode> inode_;
  const bool sparse_;  // a write beyond the end leaves a hole
  const bool direct_;
};

class SimFileSystem final : public FileSystem, public BulkFiles {
 public:
  explicit SimFileSystem(Process& process) : process_(process), disk_(process.host().disk()) {}

  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    return OpenAs<File>(path, mode, /*sparse=*/false);
  }

  // A disk has a cache of its own, so direct writes fare no better in a power loss.
  Result<std::unique_ptr<BulkFile>> OpenBulk(const std::string& path, OpenMode mode,
                                             Caching caching) override {
    return OpenAs<BulkFile>(path, mode, /*sparse=*/true, caching == Caching::kDirect);
  }

  Result<Mount> MountOf(const std::string& path) override {
    if (!process_.alive()) return Dead();
    for (std::string at = NormalPath(path); at != "/" && at != "."; at = ParentOf(at)) {
      if (disk_.mount_points_.contains(at)) return Mount{at, Checksum(at)};
    }
    return Mount{"/", 0};
  }

  Status CreateDirectories(const std::string& path) override {
    return Begin("mkdir", path) ? disk_.CreateDirectories(path) : Dead();
  }

  Result<std::vector<std::string>> List(const std::string& path) override {
    if (!process_.alive()) return Dead();
    const auto directory = disk_.Lookup(path);
    if (directory == nullptr || !directory->directory) {
      return Status(StatusCode::kNotFound, path + ": no such directory");
    }
    std::vector<std::string> names;
    for (const auto& [name, inode] : directory->entries) names.push_back(name);
    return names;
  }

  bool Exists(const std::string& path) override {
    return process_.alive() && disk_.Lookup(path) != nullptr;
  }

  Status Rename(const std::string& from, const std::string& to) override {
    return Begin("rename", to) ? disk_.Rename(from, to) : Dead();
  }

  Status Link(const std::string& from, const std::string& to) override {
    return Begin("link", to) ? disk_.Link(from, to) : Dead();
  }

  Status Remove(const std::string& path) override {
    return Begin("remove", path) ? disk_.Remove(path) : Dead();
  }

  Status SyncDirectory(const std::string& path) override {
    if (!Begin("sync directory", path)) return Dead();
    process_.Spend(disk_.SyncTime(process_.Moment()));
    return disk_.SyncDirectory(path);
  }

  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

  Result<DiskSpace> Space(const std::string&) override {
    if (!process_.alive()) return Dead();
    constexpr uint64_t kUnbounded = 1ull << 40;
    const uint64_t total = std::min(disk_.faults_.capacity_bytes, kUnbounded);
    const uint64_t used = disk_.used_bytes();
    return DiskSpace{total > used ? total - used : 0, total};
  }

 private:
  template <class Kind>
  Result<std::unique_ptr<Kind>> OpenAs(const std::string& path, OpenMode mode, bool sparse,
                                       bool direct = false) {
    const bool changes = mode == OpenMode::kCreate || mode == OpenMode::kCreateNew;
    if (!process_.alive() && (changes || !process_.inspecting())) return Dead();
    if (changes && !Begin("open", path)) return Dead();
    auto inode = disk_.OpenFile(path, mode);
    if (!inode.ok()) return inode.status();
    return std::unique_ptr<Kind>(
        std::make_unique<SimFile>(process_, std::move(*inode), sparse, direct));
  }

  bool Begin(std::string_view kind, const std::string& path) {
    if (!process_.FileOperation(kind, Checksum(path))) return false;
    process_.Spend(disk_.options_.write_time);
    return true;
  }

  Process& process_;
  Disk& disk_;
};

namespace {

class SimLock final : public FileLock {
 public:
  SimLock(Process& process, std::set<std::string>& held, std::string path)
      : process_(process), held_(held), path_(std::move(path)) {
    ++process_.objects;
  }
  ~SimLock() override {
    held_.erase(path_);
    --process_.objects;
  }

 private:
  Process& process_;
  std::set<std::string>& held_;
  std::string path_;
};

}  // namespace

Result<std::unique_ptr<FileLock>> SimFileSystem::Lock(const std::string& path) {
  if (!process_.alive()) return Dead();
  if (disk_.Find(path).parent == nullptr) {
    return Status(StatusCode::kNotFound, path + ": no such directory");
  }
  if (!disk_.locks_.insert(path).second) {
    return Status(StatusCode::kUnavailable, path + ": locked by another process");
  }
  return std::unique_ptr<FileLock>(std::make_unique<SimLock>(process_, disk_.locks_, path));
}

std::unique_ptr<FileSystem> NewFileSystem(Process& process) {
  return std::make_unique<SimFileSystem>(process);
}

}  // namespace cairn::env::sim
