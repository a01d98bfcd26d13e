// A disk in memory and a manual loop, for the log's own tests. Tests can read and change every byte
// on the disk, and decide about every step of the loop and the workers.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/env/env.h"

namespace cairn::wal::testing {

// Has two copies of contents and names: what readers see (cache) and what remains after a power
// failure (medium). Folders are not modelled: a path is a name.
class MemoryDisk final : public env::FileSystem {
 public:
  struct Node {
    std::string cache;
    std::string medium;
  };
  using Names = std::map<std::string, std::shared_ptr<Node>>;

  // ---- Faults ----
  // Called before each operation that changes something, with its kind ("write", "sync",
  // "allocate", "rename", "remove", "create", "syncdir") and path. An error becomes the result of
  // the operation.
  std::function<Status(std::string_view, const std::string&)> on_change;
  // Called for reads.
  std::function<Status(const std::string&, uint64_t offset)> on_read;

  // The disk can no longer read the block of 4 KiB at `offset`, until it is written as a whole.
  // Writing a part of it fails, because a system that caches blocks must read the rest first.
  void BreakBlock(const std::string& path, uint64_t offset) {
    bad_blocks_.insert({names_.at(path).get(), offset / kBlockBytes});
  }
  size_t bad_blocks() const { return bad_blocks_.size(); }

  // Loses unsynced data. Each sector of each file is randomly old or new; names are either all old
  // or all new.
  void PowerLoss(Random& random) {
    const bool names_survive = random.Chance(0.5);
    if (names_survive) {
      durable_ = names_;
    } else {
      names_ = durable_;
    }
    for (auto& [path, node] : names_) {
      // The size is the larger of the two, as if it had been written with some sector.
      node->medium.resize(node->cache.size(), '\0');
      for (size_t at = 0; at < node->cache.size(); at += 512) {
        const size_t n = std::min<size_t>(512, node->cache.size() - at);
        if (random.Chance(0.5)) node->medium.replace(at, n, node->cache, at, n);
      }
      node->cache = node->medium;
    }
  }

  Names& names() { return names_; }
  // Changes the bytes on the disk, in cache and medium.
  void Overwrite(const std::string& path, uint64_t offset, std::string_view bytes) {
    Node& node = *names_.at(path);
    node.cache.replace(offset, bytes.size(), bytes);
    node.medium.replace(offset, bytes.size(), bytes);
  }
  // A copy that shares nothing; its names and contents are durable.
  std::unique_ptr<MemoryDisk> Clone() const {
    auto copy = std::make_unique<MemoryDisk>();
    for (const auto& [path, node] : names_) {
      copy->names_[path] = std::make_shared<Node>(Node{node->cache, node->cache});
    }
    copy->durable_ = copy->names_;
    return copy;
  }
  std::map<std::string, std::string> Contents() const {
    std::map<std::string, std::string> out;
    for (const auto& [path, node] : names_) out[path] = node->cache;
    return out;
  }

  // ---- FileSystem ----
  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override {
    const auto it = names_.find(path);
    std::shared_ptr<Node> node = it == names_.end() ? nullptr : it->second;
    if (node == nullptr) {
      if (mode == env::OpenMode::kRead || mode == env::OpenMode::kReadWrite) {
        return Status(StatusCode::kNotFound, path + ": no such file");
      }
      if (Status s = Change("create", path); !s.ok()) return s;
      node = names_[path] = std::make_shared<Node>();
    } else if (mode == env::OpenMode::kCreateNew) {
      return Status(StatusCode::kAlreadyExists, path);
    }
    return std::unique_ptr<env::File>(std::make_unique<MemoryFile>(*this, path, std::move(node)));
  }
  Status CreateDirectories(const std::string&) override { return OkStatus(); }
  Result<std::vector<std::string>> List(const std::string& path) override {
    std::vector<std::string> out;
    for (const auto& [name, node] : names_) {
      if (name.starts_with(path + "/")) out.push_back(name.substr(path.size() + 1));
    }
    return out;
  }
  bool Exists(const std::string& path) override { return names_.contains(path); }
  Status Rename(const std::string& from, const std::string& to) override {
    if (Status s = Change("rename", from); !s.ok()) return s;
    if (!names_.contains(from)) return Status(StatusCode::kNotFound, from);
    names_[to] = names_[from];
    names_.erase(from);
    return OkStatus();
  }
  Status Remove(const std::string& path) override {
    if (Status s = Change("remove", path); !s.ok()) return s;
    return names_.erase(path) == 1 ? OkStatus() : Status(StatusCode::kNotFound, path);
  }
  Status SyncDirectory(const std::string& path) override {
    if (Status s = Change("syncdir", path); !s.ok()) return s;
    durable_ = names_;
    return OkStatus();
  }
  Result<std::unique_ptr<env::FileLock>> Lock(const std::string&) override {
    return std::make_unique<env::FileLock>();
  }
  Result<env::DiskSpace> Space(const std::string&) override { return env::DiskSpace{}; }

 private:
  static constexpr uint64_t kBlockBytes = 4096;
  static Status IoError() { return {StatusCode::kInternal, "Input/output error"}; }

  class MemoryFile final : public env::File {
   public:
    MemoryFile(MemoryDisk& disk, std::string path, std::shared_ptr<Node> node)
        : disk_(disk), path_(std::move(path)), node_(std::move(node)) {}
    Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
      if (disk_.on_read) {
        for (uint64_t at = offset; at < offset + into.size(); at += 512) {
          if (Status s = disk_.on_read(path_, at); !s.ok()) return s;
        }
      }
      if (offset >= node_->cache.size()) return size_t{0};
      for (uint64_t block = offset / kBlockBytes; block * kBlockBytes < offset + into.size();
           ++block) {
        if (disk_.bad_blocks_.contains({node_.get(), block})) return IoError();
      }
      const size_t n = std::min<size_t>(into.size(), node_->cache.size() - offset);
      std::copy_n(node_->cache.begin() + static_cast<std::ptrdiff_t>(offset), n, into.begin());
      return n;
    }
    Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
      if (Status s = disk_.Change("write", path_); !s.ok()) return s;
      uint64_t end = offset;
      for (const std::string_view piece : pieces) end += piece.size();
      for (uint64_t block = offset / kBlockBytes; block * kBlockBytes < end; ++block) {
        if (!disk_.bad_blocks_.contains({node_.get(), block})) continue;
        const uint64_t block_end = std::min((block + 1) * kBlockBytes, node_->cache.size());
        if (offset > block * kBlockBytes || end < block_end) return IoError();
        disk_.bad_blocks_.erase({node_.get(), block});
      }
      for (const std::string_view piece : pieces) {
        if (node_->cache.size() < offset + piece.size()) node_->cache.resize(offset + piece.size());
        std::copy(piece.begin(), piece.end(),
                  node_->cache.begin() + static_cast<std::ptrdiff_t>(offset));
        offset += piece.size();
      }
      return OkStatus();
    }
    Status Sync() override {
      if (Status s = disk_.Change("sync", path_); !s.ok()) return s;
      node_->medium = node_->cache;
      return OkStatus();
    }
    Status Allocate(uint64_t size) override {
      if (size == 0) return OkStatus();
      if (Status s = disk_.Change("allocate", path_); !s.ok()) return s;
      if (node_->cache.size() < size) node_->cache.resize(size);
      return OkStatus();
    }
    Status Truncate(uint64_t size) override {
      node_->cache.resize(size);
      return OkStatus();
    }
    Result<uint64_t> Size() override { return uint64_t{node_->cache.size()}; }

   private:
    MemoryDisk& disk_;
    std::string path_;
    std::shared_ptr<Node> node_;
  };

  Status Change(std::string_view kind, const std::string& path) {
    return on_change ? on_change(kind, path) : OkStatus();
  }

  Names names_;
  Names durable_;
  std::set<std::pair<const Node*, uint64_t>> bad_blocks_;
};

// Turns, timers and workers, each stepped by the test.
class HandLoop final : public env::Executor {
 public:
  explicit HandLoop(uint64_t seed) : random_(seed) {}

  env::Time Now() const override { return now_; }
  env::Time NowExact() const override { return now_; }
  env::Time BootTime() const override { return now_; }
  int64_t UnixNanos() const override { return 0; }
  void Post(env::Task task) override { posted_.push_back(std::move(task)); }
  void AtTurnEnd(env::Task task) override { turn_end_.push_back(std::move(task)); }
  env::TimerId Schedule(env::Time at, env::Task task) override {
    timers_.emplace(std::pair(at, ++last_timer_), std::move(task));
    return {last_timer_};
  }
  bool Cancel(env::TimerId id) override {
    return std::erase_if(timers_, [id](const auto& t) { return t.first.second == id.value; }) > 0;
  }
  std::unique_ptr<env::Worker> NewWorker(std::string_view name, env::Priority) override {
    return std::make_unique<HandWorker>(*this, std::string(name));
  }
  Random& random() override { return random_; }
  void FillSecret(std::span<char> bytes) override { random_.Fill(bytes); }

  // One turn. False when there was nothing to do.
  bool Turn() {
    bool any = false;
    for (auto tasks = std::exchange(posted_, {}); env::Task & task : tasks) {
      task();
      any = true;
    }
    while (!turn_end_.empty()) {
      env::Task task = std::move(turn_end_.front());
      turn_end_.pop_front();
      task();
      any = true;
    }
    return any;
  }
  // Running code takes this long.
  void Spend(env::Duration duration) { now_ = now_ + duration; }
  // Runs one waiting piece of work of the named worker.
  bool Work(const std::string& worker) {
    for (HandWorker* w : workers_) {
      if (w->name == worker && !w->queue.empty()) {
        auto [work, done] = std::move(w->queue.front());
        w->queue.pop_front();
        work();
        Post(std::move(done));
        return true;
      }
    }
    return false;
  }
  // Runs everything except timers until nothing is left to do.
  void Settle() {
    while (Turn() || Work("wal-write") || Work("wal-prepare") || Work("wal-check")) {
    }
  }
  // Lets the time pass, timers included.
  void Pass(env::Duration duration) {
    const env::Time end = now_ + duration;
    Settle();
    while (!timers_.empty() && timers_.begin()->first.first <= end) {
      auto node = timers_.extract(timers_.begin());
      now_ = std::max(now_, node.key().first);
      node.mapped()();
      Settle();
    }
    now_ = end;
  }
  // The same in one turn: timers run, but not the work that they request.
  void RunTimers(env::Duration duration) {
    const env::Time end = now_ + duration;
    while (!timers_.empty() && timers_.begin()->first.first <= end) {
      auto node = timers_.extract(timers_.begin());
      now_ = std::max(now_, node.key().first);
      node.mapped()();
    }
    now_ = end;
  }
  // The loop is blocked for this long. Everything that becomes due meanwhile runs at the end, once.
  void Skip(env::Duration duration) {
    now_ = now_ + duration;
    Pass(env::Duration(0));
  }
  // The same, but timers run before the completions of finished work.
  void SkipToTimers(env::Duration duration) {
    now_ = now_ + duration;
    RunTimers(env::Duration(0));
  }
  size_t timers() const { return timers_.size(); }

 private:
  struct HandWorker final : env::Worker {
    HandWorker(HandLoop& l, std::string n) : loop(l), name(std::move(n)) {
      loop.workers_.push_back(this);
    }
    ~HandWorker() override { std::erase(loop.workers_, this); }
    void Run(env::Task work, env::Task done) override {
      queue.emplace_back(std::move(work), std::move(done));
    }
    HandLoop& loop;
    std::string name;
    std::deque<std::pair<env::Task, env::Task>> queue;
  };

  env::Time now_{};
  uint64_t last_timer_ = 0;
  std::map<std::pair<env::Time, uint64_t>, env::Task> timers_;
  std::vector<env::Task> posted_;
  std::deque<env::Task> turn_end_;
  std::vector<HandWorker*> workers_;
  Random random_;
};

class NoNetwork final : public env::Network {
 public:
  Result<std::unique_ptr<env::Listener>> Listen(const env::Address&, AcceptHandler) override {
    return Status(StatusCode::kUnimplemented, "no network here");
  }
  std::unique_ptr<env::Stream> Connect(const env::Address&) override { return nullptr; }
};

}  // namespace cairn::wal::testing
