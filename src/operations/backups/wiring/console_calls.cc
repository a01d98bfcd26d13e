#include "src/operations/backups/wiring/console_calls.h"

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "src/env/worker.h"
#include "src/operations/backups/repository/upkeep.h"

namespace cairn::backup {
namespace {

// It has a thread of its own, because a backup may keep the schedule's busy for hours.
class BackupLister {
 public:
  BackupLister(env::Executor& executor, env::FileSystem& files, const config::BackupConfig& config)
      : executor_(executor), files_(files), config_(config) {}
  ~BackupLister() { stops_ = true; }

  console::ConsoleAnswer Call(const console::ConsoleRequest&) {
    if (config_.access.place.empty()) co_return JsonObject().End();
    const env::Future<Result<std::string>> listed;
    waiting_.emplace_back(listed.Setter());
    if (waiting_.size() == 1) Begin();
    co_return co_await listed;
  }

 private:
  void Begin() {
    if (worker_ == nullptr) worker_ = executor_.NewWorker("backup-list", env::Priority::kOrdinary);
    env::OnWorker(
        *worker_, [this, config = config_] { return List(config); },
        [this](const Result<std::string>& listed) {
          for (const auto& done : std::exchange(waiting_, {})) done(listed);
        });
  }

  Result<std::string> List(const config::BackupConfig& config) const {
    constexpr size_t kNewest = 50;
    const Result<Access> access = config.PresentAccess(files_);
    if (!access.ok()) return access.status();
    const auto repository =
        access->Open(files_, Repository::Mode::kOpen, [this] { return stops_.load(); });
    if (!repository.ok()) return repository.status();
    const Result<Contents> contents = (*repository)->List();
    if (!contents.ok()) return contents.status();
    const auto damaged = KnownDamaged(**repository, *contents);
    if (!damaged.ok()) return damaged.status();
    std::vector<std::string> rows;
    for (const auto& [id, stages] : *contents) {
      if (rows.size() == kNewest) break;
      const Result<Manifest> backup = (*repository)->Read(id, stages);
      JsonObject row;
      row.Text("name", NameIn(*contents, id));
      row.Text("state", !stages.finished()                      ? "unfinished"
                        : !backup.ok() || damaged->contains(id) ? "damaged"
                        : backup->whole()                       ? "whole"
                                                                : "has_gaps");
      if (backup.ok()) {
        row.Number("time_ms", backup->unix_seconds * 1000).Text("by", backup->scheduled_by);
        row.Number("bytes", backup->bytes).Number("added_bytes", backup->added_bytes);
      }
      rows.push_back(row.End());
    }
    JsonObject json;
    json.Text("place", config.access.place).Number("every_seconds", config.schedule.every_seconds);
    return json.List("backups", rows).Number("more", contents->size() - rows.size()).End();
  }

  env::Executor& executor_;
  env::FileSystem& files_;
  const config::BackupConfig& config_;  // not for the worker
  std::vector<std::function<void(const Result<std::string>&)>> waiting_;
  std::atomic<bool> stops_ = false;
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace

void AddBackupCalls(env::FileSystem& files, const config::BackupConfig& config,
                    console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kBackups{"backups", "", console::Level::kRoot,
                                          audit::Kind::kAccess};
  const auto lister = std::make_shared<BackupLister>(calls.host.executor(), files, config);
  calls.Add(kBackups, std::bind_front(&BackupLister::Call, lister));
}

}  // namespace cairn::backup
