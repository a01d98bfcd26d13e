#include "src/operations/logs/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstring>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/operations/logs/log_file.h"
#include "src/operations/logs/log_line.h"

namespace cairn::logging {
namespace {

using audit::Kind;

// The queues: one for each Kind, and one for the changes that others than the cluster's root can make.
constexpr size_t kTenantsQueue = 3;
constexpr std::array kAuditKinds = {"change", "refusal", "access", "change"};
constexpr std::array kAuditFiles = {"/changes.log", "/refusals.log", "/access.log",
                                    "/tenant-changes.log"};

constexpr uint32_t kFilesOfAKind = 8;
constexpr uint64_t kMostRefusalBytes = 32 << 20;
constexpr size_t kAuditBufferBytes = 4 << 20, kAuditPieceBytes = 64 << 10;
constexpr size_t kMostFieldBytes = 1024, kMostRequestBytes = 16 << 10;
// One address cannot use up the lines of the others.
constexpr int64_t kRefusalWindowNanos = 10'000'000'000;
constexpr size_t kRefusalsOfAHost = 100, kRefusalsOfAll = 1000;
constexpr std::chrono::milliseconds kBetweenWrites(10), kBetweenCounts(1000);

size_t QueueOf(Kind kind, const audit::Event& event) {
  const bool of_cluster =
      event.service == "process" || event.call == "reconfig" ||
      (event.service != "s3" && event.service != "console" && event.target == "default");
  return kind == Kind::kChange && !of_cluster ? kTenantsQueue : static_cast<size_t>(kind);
}

void AddAuditField(const std::string& name, std::string_view value, std::string* line) {
  if (value.empty()) return;
  size_t size = std::min(value.size(), kMostFieldBytes);
  for (int i = 0; i < 3 && size < value.size() && (value[size] & 0xc0) == 0x80; ++i) --size;
  const std::string kept(value.substr(0, size));
  *line += ",\"" + name + "\":" + Quoted(kept);
  if (!IsUtf8(kept)) *line += ",\"" + name + "-hex\":\"" + Hex(kept) + '"';
  if (size < value.size()) *line += ",\"" + name + "-bytes\":" + std::to_string(value.size());
}

class AuditFiles final : public AuditLog {
 public:
  AuditFiles(UnixClock clock, const LogNames& names) : clock_(std::move(clock)), names_(names) {}
  ~AuditFiles() override {
    if (!thread_.joinable()) return;
    audit::logs_access = false;
    audit::sink = nullptr;
    {
      const std::lock_guard lock(mutex_);
      ends_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }

  Status Start(const config::LogConfig& config) {
    ::mkdir(config.audit_folder.c_str(), 0700);
    for (size_t kind = 0; kind < queues_.size(); ++kind) {
      if (static_cast<Kind>(kind) == Kind::kAccess && !config.audit_access) continue;
      uint64_t bytes = config.audit_bytes;
      if (static_cast<Kind>(kind) == Kind::kRefusal) bytes = std::min(bytes, kMostRefusalBytes);
      auto file = LogFile::Open(config.audit_folder + kAuditFiles[kind],
                                config::LogRotation{bytes / kFilesOfAKind, 0, kFilesOfAKind - 1},
                                "--audit-log", 0640);
      if (!file.ok()) return file.status();
      queues_[kind].file = *std::move(file);
      // It may be a link to a pipe.
      ::fcntl(queues_[kind].file->fd(), F_SETFL, O_APPEND | O_NONBLOCK);
    }
    // Signals belong to the threads that wait for them.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    thread_ = std::thread([this] { Run(); });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    audit::sink = this;
    audit::logs_access = config.audit_access;
    return OkStatus();
  }

  void Write(Kind kind, const audit::Event& event) override {
    Queue& queue = queues_[QueueOf(kind, event)];
    const std::lock_guard lock(mutex_);
    std::string& lines = queue.waiting;
    if (lines.size() >= kAuditBufferBytes || (kind == Kind::kRefusal && !Admits(event.peer))) {
      ++queue.left_out;
      return;
    }
    lines += BeginLine(static_cast<size_t>(kind));
    AddAuditField("service", event.service, &lines);
    AddAuditField("call", event.call, &lines);
    AddAuditField("user", event.user, &lines);
    AddAuditField("access-key", event.access_key, &lines);
    AddAuditField("certificate", event.certificate, &lines);
    AddAuditField("peer", event.peer, &lines);
    AddAuditField("target", event.target, &lines);
    AddAuditField("key", event.key, &lines);
    if (event.request.size() > kMostRequestBytes) {
      AddAuditField("request-text", event.request, &lines);
    } else if (!event.request.empty()) {
      lines.append(",\"request\":").append(event.request);
    }
    AddAuditField("error", event.error, &lines);
    lines += "}\n";
    if (!std::exchange(due_, true)) wake_.notify_one();
  }

 private:
  struct Queue {
    std::string waiting;
    uint64_t left_out = 0;
    // Only the thread uses these.
    std::unique_ptr<LogFile> file;
    std::string taken;
    bool fails = false, within_line = false;
  };

  std::string BeginLine(size_t kind) const {
    return "{\"ts\":\"" + Timestamp(clock_(), 6) + "\",\"member\":" + Quoted(names_.self().name) +
           ",\"kind\":\"" + kAuditKinds[kind] + '"';
  }

  bool Admits(std::string_view peer) {
    if (const int64_t now = clock_() / kRefusalWindowNanos; std::exchange(window_, now) != now) {
      refusals_ = 0;
      refusals_of_.clear();
    }
    if (refusals_ == kRefusalsOfAll) return false;
    if (++refusals_of_[std::string(peer.substr(0, peer.rfind(':')))] > kRefusalsOfAHost)
      return false;
    ++refusals_;
    return true;
  }

  void Run() {
    std::unique_lock lock(mutex_);
    for (bool last = false; !last;) {
      wake_.wait_for(lock, kBetweenCounts, [this] { return due_ || ends_; });
      due_ = false;
      last = ends_;
      for (size_t kind = 0; kind < queues_.size(); ++kind) {
        Queue& queue = queues_[kind];
        if (queue.taken.empty() || last) {
          queue.taken += std::exchange(queue.waiting, {});
          if (const uint64_t count = std::exchange(queue.left_out, 0); count > 0)
            queue.taken += BeginLine(kind) + ",\"left-out\":" + std::to_string(count) + "}\n";
        }
        if (queue.taken.empty()) continue;
        lock.unlock();
        const Status status =
            Flush(queue, kind == kTenantsQueue || static_cast<Kind>(kind) == Kind::kChange);
        if (!std::exchange(queue.fails, !status.ok()) && queue.fails) {
          log::Error("cannot write the audit log; lines wait in memory, and may be lost",
                     {{"file", kAuditFiles[kind] + 1}, {"error", status}});
        }
        lock.lock();
      }
      wake_.wait_for(lock, kBetweenWrites, [this] { return ends_; });
    }
  }

  // Whatever cannot be written stays for the next try.
  Status Flush(Queue& queue, bool precious) const {
    Status status;
    std::string_view rest = queue.taken;
    while (!rest.empty() && status.ok()) {
      const size_t size = rest.find('\n', std::min(kAuditPieceBytes, rest.size() - 1)) + 1;
      if (!queue.within_line) status = queue.file->Prepare(size, clock_());
      if (!status.ok() && !precious) break;  // the file would grow without a limit
      const ssize_t written = ::write(queue.file->fd(), rest.data(), size);
      if (written <= 0) {
        status = {StatusCode::kUnavailable, std::strerror(errno)};
        break;
      }
      queue.within_line = rest[static_cast<size_t>(written) - 1] != '\n';
      rest.remove_prefix(static_cast<size_t>(written));
      if (precious) ::fdatasync(queue.file->fd());
    }
    queue.taken.erase(0, queue.taken.size() - rest.size());
    return status;
  }

  const UnixClock clock_;
  const LogNames& names_;
  std::mutex mutex_;  // never held while a file is used
  std::condition_variable wake_;
  std::array<Queue, kAuditKinds.size()> queues_;
  int64_t window_ = 0;
  size_t refusals_ = 0;
  std::map<std::string, size_t> refusals_of_;
  bool due_ = false, ends_ = false;
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<AuditLog>> AuditLog::Open(const config::LogConfig& config, UnixClock clock,
                                                 const LogNames& names) {
  if (config.audit_folder.empty()) return std::unique_ptr<AuditLog>();
  auto files = std::make_unique<AuditFiles>(std::move(clock), names);
  if (Status s = files->Start(config); !s.ok()) return s;
  return std::unique_ptr<AuditLog>(std::move(files));
}

std::vector<std::string> AuditFilesOf(const std::string& folder, std::string_view kind) {
  std::vector<std::string> paths;
  for (size_t queue = 0; queue < kAuditFiles.size(); ++queue) {
    if (kind.empty() || kind == kAuditKinds[queue]) paths.push_back(folder + kAuditFiles[queue]);
  }
  return paths;
}

int64_t UnixNow() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
}

std::string UserOfProcess() { return "uid:" + std::to_string(::getuid()); }

}  // namespace cairn::logging
