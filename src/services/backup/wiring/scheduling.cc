#include "src/services/backup/wiring/scheduling.h"

#include <atomic>
#include <optional>
#include <utility>

#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/words.h"
#include "src/services/backup/wiring/console_calls.h"
#include "src/services/backup/wiring/member_job.h"
#include "src/services/common/metrics_text.h"

namespace cairn::backup {
namespace {

constexpr char kBackupJob[] = "back up";
constexpr char kLateJob[] = "back up in time";

// The schedule under one set of settings. Only the job's thread uses it.
class ScheduledRepository {
 public:
  ScheduledRepository(env::FileSystem& files, std::string note, config::BackupConfig config)
      : files_(files),
        note_(std::move(note)),
        config_(std::move(config)),
        schedule_(config_.schedule) {}

  Status Pass(Cluster& cluster, MemberJob::Turn& turn) {
    Status status = repository_ == nullptr ? Open(cluster) : OkStatus();
    if (status.ok()) {
      status = schedule_.Look(cluster, *repository_, turn.rank);
      turn.pause = schedule_.pause();
    }
    if (!status.ok()) repository_.reset();
    return status;
  }
  int64_t last_whole_seconds() const { return schedule_.last_whole_seconds(); }

 private:
  // It makes a repository only once, because one that is gone may be on a disk that is not mounted.
  Status Open(Cluster& cluster) {
    const Result<Access> access = config_.PresentAccess(files_);
    if (!access.ok()) return access.status();
    const Result<std::string> noted = env::ReadWholeFile(files_, note_);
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
  const std::string note_;
  const config::BackupConfig config_;
  Schedule schedule_;
  std::unique_ptr<Repository> repository_;
};

// Follows the settings of the schedule.
class MemberSchedule final : public Scheduling {
 public:
  explicit MemberSchedule(const frontend::Process& process)
      : process_(process),
        files_(process.env.files),
        executor_(process.env.executor),
        member_(process.name),
        note_(process.config.data_dir + "/member/repository"),
        watch_(0, executor_.Now()) {}

  bool is_on() const { return !config_.access.place.empty(); }
  void Use(config::BackupConfig config) override {
    config_ = std::move(config);
    config_.schedule.member = member_;
    changed_ = true;
    watch_ = ScheduleWatch(config_.schedule.every_seconds, executor_.Now());
    if (saving_) return saving_->Restart();
    if (!is_on()) return;
    saving_.emplace(process_, kBackupJob, std::bind_front(&MemberSchedule::Pass, this),
                    std::bind_front(&MemberSchedule::BeforePass, this));
  }
  void Stop() override {
    if (saving_) saving_->Stop();
  }
  // On the main loop, while no pass runs.
  void BeforePass() {
    if (!std::exchange(changed_, false)) return;
    wanted_ = config_;
    last_whole_seconds_ = 0;
  }

  // On the job's thread.
  Status Pass(Cluster& cluster, MemberJob::Turn& turn) {
    if (std::optional<config::BackupConfig> wanted = std::exchange(wanted_, std::nullopt)) {
      present_.reset();
      if (!wanted->access.place.empty()) present_.emplace(files_, note_, *std::move(wanted));
    }
    if (!present_) {
      turn.pause = std::chrono::hours(24);
      return OkStatus();
    }
    // A member that has just started could only report a failure.
    had_leader_ = had_leader_ || turn.has_leader;
    if (!had_leader_) return OkStatus();
    Status status = present_->Pass(cluster, turn);
    if (!status.ok() && !cluster.stops()) ++failures_;
    last_whole_seconds_ = present_->last_whole_seconds();
    return status;
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (is_on()) saving_->Describe(vitals);
    const auto silence = watch_.Observe(last_whole_seconds_, executor_.Now());
    if (!silence) return;
    background::JobReport late;
    late.name = kLateJob;
    late.failures = 1;
    late.error =
        "no whole backup for " + monitor::Span(static_cast<uint64_t>(*silence / env::seconds(1)));
    monitor::AddBackground({late}, vitals);
  }
  void AddConsoleCalls(frontend::ConsoleCalls& calls) const override {
    AddBackupCalls(files_, config_, calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override {
    page->Gauge("cairn_backup_interval_seconds", "The value of --backup-every; 0: no schedule",
                static_cast<double>(config_.schedule.every_seconds));
    page->Gauge("cairn_backup_scheduled_timestamp_seconds",
                "Unix time at which the last complete scheduled backup began; 0: none known",
                static_cast<double>(last_whole_seconds_));
    page->Counter("cairn_backup_failures_total",
                  "Failures of this member's schedule, including incomplete backups and pruning",
                  static_cast<double>(failures_));
  }

 private:
  const frontend::Process process_;  // its `http` is gone
  env::FileSystem& files_;
  env::Executor& executor_;
  const std::string member_, note_;
  // These are the main loop's.
  config::BackupConfig config_;
  bool changed_ = false;
  mutable ScheduleWatch watch_;
  // These are the job's while a pass runs.
  std::optional<config::BackupConfig> wanted_;
  std::optional<ScheduledRepository> present_;
  bool had_leader_ = false;
  std::atomic<int64_t> last_whole_seconds_ = 0, failures_ = 0;
  std::optional<MemberJob> saving_;  // from the first schedule on
};

}  // namespace

std::unique_ptr<Scheduling> Scheduling::Make(const frontend::Process& process) {
  return std::make_unique<MemberSchedule>(process);
}

void AddBackupRisks(const cairnpb::Report& report, monitor::Risks* risks) {
  for (const cairnpb::BackgroundJob& job : report.background()) {
    if (job.name() != kBackupJob || job.failures() == 0) continue;
    return risks->push_back(
        {"backups fail",
         "",
         {cairnpb::Problem::WARNING, "backup_fails",
          "The last backup or prune on " + job.member() + " has failed: " + job.error() + ".",
          "Fix the cause. The member retries a backup within five minutes, and a prune after a "
          "later backup.",
          "docs/operating/backup.md#on-a-schedule"}});
  }
  for (const cairnpb::BackgroundJob& job : report.background()) {
    if (job.name() != kLateJob) continue;
    return risks->push_back(
        {"backups are late",
         "",
         {cairnpb::Problem::WARNING, "backup_late", job.member() + " has seen " + job.error() + ".",
          "Check that the repository answers. If backups take this long, raise --backup-every.",
          "docs/operating/backup.md#on-a-schedule"}});
  }
}

}  // namespace cairn::backup
