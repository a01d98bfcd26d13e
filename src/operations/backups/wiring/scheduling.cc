#include "src/operations/backups/wiring/scheduling.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/backups.h"
#include "src/cluster/monitor/words.h"
#include "src/env/worker.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/caretaker.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/member_job.h"
#include "src/services/console/calls.h"
#include "src/services/frontend/metrics_text.h"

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

// The console's call for the backups in this member's repository.
// `config` may change between calls, and must be there for each.
void AddBackupCalls(env::FileSystem& files, const config::BackupConfig& config,
                    console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kBackups{"backups", "", console::Level::kRoot,
                                          audit::Kind::kAccess};
  const auto lister = std::make_shared<BackupLister>(calls.host.executor(), files, config);
  calls.Add(kBackups, std::bind_front(&BackupLister::Call, lister));
}

constexpr char kBackupJob[] = "back up";
constexpr char kCareJob[] = "prune and check backups";
// These only carry news in the vitals.
constexpr char kDamageJob[] = "keep backups sound";
constexpr char kRoomJob[] = "free the room of pruned backups";

// A job's repository under one set of settings.
class ScheduledRepository {
 public:
  // With a `note`, it may create the repository.
  ScheduledRepository(env::FileSystem& files, config::BackupConfig config, std::string note = "")
      : files_(files), config_(std::move(config)), note_(std::move(note)) {}

  // It opens the repository again after a failure, because the files with the keys may be new. It
  // also does so for a new key, so that an outdated file shows now, and not at the next restart.
  Status With(Cluster& cluster, const std::function<Status(const Repository&)>& use) {
    if (repository_ != nullptr && repository_->HasNewKey()) repository_.reset();
    Status status = repository_ == nullptr ? Open(cluster) : OkStatus();
    if (status.ok()) status = use(*repository_);
    if (!status.ok()) repository_.reset();
    return status;
  }

 private:
  // It makes a repository only once, because one that is gone may be on a disk that is not mounted.
  Status Open(Cluster& cluster) {
    const Result<Access> access = config_.PresentAccess(files_);
    if (!access.ok()) return access.status();
    const auto noted = note_.empty() ? access->place : env::ReadWholeFile(files_, note_);
    const bool known = noted.ok() && *noted == access->place;
    auto opened =
        access->Open(files_, known ? Repository::Mode::kOpen : Repository::Mode::kOpenOrCreate,
                     [&cluster] { return cluster.stops(); });
    if (known && opened.status().code() == StatusCode::kNotFound) {
      return {StatusCode::kNotFound,
              opened.status().message() + " any more; mount it, or run `cairn repository create`"};
    }
    if (!opened.ok()) return opened.status();
    repository_ = *std::move(opened);
    return known ? OkStatus() : env::ReplaceFile(files_, note_, access->place);
  }

  env::FileSystem& files_;
  const config::BackupConfig config_;
  const std::string note_;
  std::unique_ptr<Repository> repository_;
};

// What a job does under one set of settings. Only the job's thread uses it.
class ScheduledWork {
 public:
  virtual ~ScheduledWork() = default;
  virtual Status Pass(Cluster& cluster, MemberJob::Turn& turn) = 0;
};

class ScheduledBackups final : public ScheduledWork {
 public:
  ScheduledBackups(const frontend::Process& process, const config::BackupConfig& config,
                   std::shared_ptr<ScheduleNews> news)
      : repository_(process.env.files, config, process.config.data_dir + "/member/repository"),
        schedule_(config.schedule, std::move(news)) {}

  Status Pass(Cluster& cluster, MemberJob::Turn& turn) override {
    // A member that has just started could only report a failure.
    had_leader_ = had_leader_ || turn.has_leader;
    if (!had_leader_) return OkStatus();
    return repository_.With(cluster, [&](const Repository& repository) {
      Status status = schedule_.Poll(cluster, repository, turn.rank);
      turn.pause = schedule_.pause();
      return status;
    });
  }

 private:
  ScheduledRepository repository_;
  Schedule schedule_;
  bool had_leader_ = false;
};

// Runs the Caretaker after this member's backups.
class ScheduledCare final : public ScheduledWork {
 public:
  ScheduledCare(env::FileSystem& files, const config::BackupConfig& config,
                std::shared_ptr<ScheduleNews> news)
      : repository_(files, config),
        caretaker_(config.schedule),
        news_(std::move(news)),
        every_(env::seconds(config.schedule.every_seconds)) {}

  Status Pass(Cluster& cluster, MemberJob::Turn& turn) override {
    if (const uint64_t attempts = news_->attempts; std::exchange(attempts_, attempts) != attempts) {
      outcome_ = repository_.With(cluster, [&](const Repository& repository) {
        Status cared = caretaker_.Run(cluster, repository);
        Place& place = repository.place();
        if (cared.ok())
          news_->prunes_free_nothing = place.KeepsRemoved() && !place.ExpiresRemoved();
        return cared;
      });
    }
    if (!news_->has_turn) outcome_ = OkStatus();
    // Each pass that returns an error counts as a failure.
    turn.pause = std::min<env::Duration>(outcome_.ok() ? every_ / 4 : every_,
                                         env::seconds(outcome_.ok() ? 5 : 300));
    return outcome_;
  }

 private:
  ScheduledRepository repository_;
  Caretaker caretaker_;
  const std::shared_ptr<ScheduleNews> news_;
  const env::Duration every_;
  uint64_t attempts_ = 0;
  Status outcome_;
};

// A job whose work changes with the settings.
class ScheduledJob {
 public:
  ScheduledJob(const frontend::Process& process, const char* name)
      : job_(process, name, std::bind_front(&ScheduledJob::Pass, this), [this] {
          if (wanted_) handed_ = std::exchange(wanted_, std::nullopt);
        }) {}

  // Null: there is none.
  void Use(std::unique_ptr<ScheduledWork> work) {
    wanted_ = std::move(work);
    job_.Restart();
  }
  MemberJob& job() { return job_; }
  uint64_t failures() const { return failures_; }

 private:
  Status Pass(Cluster& cluster, MemberJob::Turn& turn) {
    if (auto handed = std::exchange(handed_, std::nullopt)) present_ = *std::move(handed);
    if (present_ == nullptr) {
      turn.pause = std::chrono::hours(24);
      return OkStatus();
    }
    Status status = present_->Pass(cluster, turn);
    if (!status.ok() && !cluster.stops()) ++failures_;
    return status;
  }

  std::optional<std::unique_ptr<ScheduledWork>> wanted_;  // the loop's
  std::optional<std::unique_ptr<ScheduledWork>> handed_;  // the job's while a pass runs
  std::unique_ptr<ScheduledWork> present_;                // likewise
  std::atomic<uint64_t> failures_ = 0;
  MemberJob job_;
};

class MemberSchedule final : public Scheduling {
 public:
  explicit MemberSchedule(const frontend::Process& process)
      : process_(process), watch_(process.env.executor.Now()) {}

  void Use(config::BackupConfig config) override {
    config_ = std::move(config);
    config_.schedule.member = process_.name;
    news_ = std::make_shared<ScheduleNews>();
    watch_ = ScheduleWatch(process_.env.executor.Now());
    if (is_on() && saving_ == nullptr) {
      saving_ = std::make_unique<ScheduledJob>(process_, kBackupJob);
      caring_ = std::make_unique<ScheduledJob>(process_, kCareJob);
    }
    if (saving_ == nullptr) return;
    saving_->Use(is_on() ? std::make_unique<ScheduledBackups>(process_, config_, news_) : nullptr);
    caring_->Use(is_on() ? std::make_unique<ScheduledCare>(process_.env.files, config_, news_)
                         : nullptr);
  }

  void Stop() override {
    if (saving_ == nullptr) return;
    saving_->job().Stop();
    caring_->job().Stop();
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (!is_on()) return;
    saving_->job().Describe(vitals);
    caring_->job().Describe(vitals);
    if (const uint64_t packs = news_->damaged_packs; packs > 0) {
      background::JobReport damage;
      damage.name = kDamageJob;
      damage.done = packs;
      monitor::AddBackground({damage}, vitals);
    }
    if (news_->prunes_free_nothing && news_->has_turn) {
      background::JobReport room;
      room.name = kRoomJob;
      room.done = 1;
      monitor::AddBackground({room}, vitals);
    }
    const int64_t last_whole = news_->last_whole_seconds;  // before its age, which is set first
    const env::Duration age =
        watch_.Observe(last_whole, process_.env.executor.Now(), news_->age_seconds);
    const std::string span = monitor::Span(static_cast<uint64_t>(age / env::seconds(1)));
    monitor::AddEvidence(
        {.promise = monitor::Promise::kBackup,
         .state = last_whole == 0 ? cairnpb::Promise::PENDING : cairnpb::Promise::KEPT,
         .subject = "the schedule for " + config_.access.place,
         .text = last_whole == 0 ? "The schedule has made no whole backup for " + span + "."
                                 : "The schedule made its last whole backup " + span + " ago.",
         .age = age,
         .fresh_seconds =
             monitor::OverdueSeconds(static_cast<uint64_t>(config_.schedule.every_seconds))},
        vitals);
  }

  void AddConsoleCalls(console::ConsoleCalls& calls) const override {
    AddBackupCalls(process_.env.files, config_, calls);
  }

  void AddMetrics(frontend::MetricsText* page) const override {
    const uint64_t failures = saving_ == nullptr ? 0 : saving_->failures() + caring_->failures();
    page->Gauge("cairn_backup_interval_seconds", "The value of --backup-every; 0: no schedule",
                static_cast<double>(config_.schedule.every_seconds));
    page->Gauge("cairn_backup_scheduled_timestamp_seconds",
                "Unix time at which the last complete scheduled backup began; 0: none known",
                static_cast<double>(news_->last_whole_seconds));
    page->Gauge("cairn_backup_damaged_files",
                "Files of the schedule's repository that a check has found damaged or missing",
                static_cast<double>(news_->damaged_packs));
    page->Counter("cairn_backup_failures_total",
                  "Failures of this member's schedule, including incomplete backups and pruning",
                  static_cast<double>(failures));
  }

 private:
  bool is_on() const { return !config_.access.place.empty(); }

  const frontend::Process process_;  // its `http` is gone
  config::BackupConfig config_;
  std::shared_ptr<ScheduleNews> news_ = std::make_shared<ScheduleNews>();
  mutable ScheduleWatch watch_;
  std::unique_ptr<ScheduledJob> saving_, caring_;  // from the first schedule on
};

// The first member's that has failed, or whose news it is.
const cairnpb::BackgroundJob* JobIn(const cairnpb::Report& report, std::string_view name) {
  for (const cairnpb::BackgroundJob& job : report.background()) {
    if (job.name() == name && (job.failures() > 0 || name == kDamageJob || name == kRoomJob))
      return &job;
  }
  return nullptr;
}

}  // namespace

std::unique_ptr<Scheduling> Scheduling::Make(const frontend::Process& process) {
  return std::make_unique<MemberSchedule>(process);
}

void AddBackupRisks(const cairnpb::Report& report, monitor::Risks* risks) {
  static constexpr char kPage[] = "docs/operating/backup.md#on-a-schedule";
  const auto* backup = JobIn(report, kBackupJob);
  if (const auto* job = backup != nullptr ? backup : JobIn(report, kCareJob)) {
    risks->push_back(
        {"backups fail",
         "",
         {cairnpb::Problem::WARNING, "backup_fails",
          (job == backup ? "The last backup on " : "The last prune or check on ") + job->member() +
              " has failed: " + job->error() + ".",
          "Fix the cause. The member retries a backup within five minutes, and a prune after a "
          "later backup.",
          kPage}});
  }
  if (const auto* job = JobIn(report, kDamageJob)) {
    risks->push_back(
        {"the repository has damaged files",
         "",
         {cairnpb::Problem::NOTE, "backup_damaged",
          "The repository has " + monitor::Counted(job->done(), "damaged file", "damaged files") +
              ". New backups do without them.",
          "Look after its storage. `cairn repository ls` shows the older backups that they spoil.",
          "docs/operating/backup.md#check-and-prune"}});
  }
  if (JobIn(report, kRoomJob) != nullptr) {
    risks->push_back({"prunes free no room",
                      "",
                      {cairnpb::Problem::NOTE, "backup_versions_stay",
                       "Prunes free no room, because the repository's bucket keeps removed files "
                       "as old versions.",
                       "Give the bucket a lifecycle rule that expires noncurrent versions, and let "
                       "the repository's access key read that rule.",
                       "docs/operating/backup.md#in-s3"}});
  }
}

}  // namespace cairn::backup
