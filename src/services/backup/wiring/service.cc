#include "src/services/backup/wiring/service.h"

#include <atomic>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/risks.h"
#include "src/cluster/monitor/words.h"
#include "src/services/backup/import/import_command.h"
#include "src/services/backup/repository/marks.h"
#include "src/services/backup/transfer/refill.h"
#include "src/services/backup/wiring/backup_flags.h"
#include "src/services/backup/wiring/console_calls.h"
#include "src/services/backup/wiring/member_job.h"
#include "src/services/common/metrics_text.h"

namespace cairn::backup {
namespace {

constexpr char kBackupJob[] = "back up";
constexpr char kLateJob[] = "back up in time";
// The leader fetches the bytes. Other members step in if it makes no progress for this long.
constexpr env::Duration kLongestRefillStall = env::seconds(60);
// What looks like a loss may be a disk that is away.
constexpr env::Duration kRetryAfterLoss = env::seconds(300);

// Fetches the bytes after a restore, until none is lacking.
class Fetching {
 public:
  explicit Fetching(const frontend::Process& process)
      : files_(process.env.files), note_(RefillNoteIn(process.config.data_dir)) {}

  bool IsNeeded() const { return files_.Exists(note_); }

  Status Pass(Cluster& cluster, MemberJob::Turn& turn) {
    if (!IsNeeded()) {
      turn.pause = std::chrono::hours(24);
      return OkStatus();
    }
    const Result<uint64_t> first = FirstLacking(cluster);
    if (!first.ok()) return first.status();
    if (*first == 0) {
      log::Info("the bytes of all objects and files are back");
      if (Status s = Unpin(cluster); !s.ok())
        log::Warn("the restored backup stays pinned; see `cairn repository ls`", {{"error", s}});
      return env::RemoveTree(files_, note_);
    }
    const env::Time now = cluster.Now();
    if (std::exchange(first_lacking_, *first) != *first) lacking_since_ = now;
    if (now < retry_at_) return outcome_;
    if (!turn.leads && now - lacking_since_ < kLongestRefillStall) {
      turn.pause = env::seconds(1);
      return OkStatus();
    }
    outcome_ = Fetch(cluster);
    if (outcome_.code() == StatusCode::kDataLoss) retry_at_ = cluster.Now() + kRetryAfterLoss;
    return outcome_;
  }

 private:
  Result<RefillNote> ReadNote() const {
    const Result<std::string> bytes = env::ReadWholeFile(files_, note_);
    if (!bytes.ok()) return bytes.status();
    if (const auto note = codec::Parse<RefillNote>(*bytes)) return *note;
    return Status(StatusCode::kDataLoss, note_ + " is damaged; run `cairn repository refill`");
  }

  Result<std::unique_ptr<Repository>> Open(const RefillNote& note, Cluster& cluster) const {
    return note.access.Open(files_, Repository::Mode::kOpen,
                            [&cluster] { return cluster.stops(); });
  }

  Status Fetch(Cluster& cluster) const {
    const Result<RefillNote> note = ReadNote();
    const auto repository = note.ok() ? Open(*note, cluster) : note.status();
    return repository.ok() ? Refill(cluster, **repository, 0).status() : repository.status();
  }

  Status Unpin(Cluster& cluster) const {
    const Result<RefillNote> note = ReadNote();
    if (!note.ok() || note->restore == 0) return note.status();
    const auto repository = Open(*note, cluster);
    return repository.ok() ? UnpinRestore(**repository, note->restore) : repository.status();
  }

  env::FileSystem& files_;
  const std::string note_;
  uint64_t first_lacking_ = 0;
  env::Time lacking_since_, retry_at_;
  Status outcome_;
};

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
class Scheduling {
 public:
  explicit Scheduling(const frontend::Process& process)
      : files_(process.env.files),
        executor_(process.env.executor),
        member_(process.name),
        note_(process.config.data_dir + "/member/repository"),
        watch_(0, executor_.Now()) {}

  bool is_on() const { return !config_.access.place.empty(); }
  // The next pass uses it.
  void Use(config::BackupConfig config) {
    config_ = std::move(config);
    config_.schedule.member = member_;
    changed_ = true;
    watch_ = ScheduleWatch(config_.schedule.every_seconds, executor_.Now());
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

  void Describe(cairnpb::Vitals* vitals) const {
    const auto silence = watch_.Observe(last_whole_seconds_, executor_.Now());
    if (!silence) return;
    background::JobReport late;
    late.name = kLateJob;
    late.failures = 1;
    late.error =
        "no whole backup for " + monitor::Span(static_cast<uint64_t>(*silence / env::seconds(1)));
    monitor::AddBackground({late}, vitals);
  }
  void AddConsoleCalls(frontend::ConsoleCalls& calls) const {
    AddBackupCalls(files_, config_, calls);
  }
  void AddMetrics(frontend::MetricsText* page) const {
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
};

std::vector<std::string> BackupValuesIn(const config::FlagValues& values) {
  std::vector<std::string> all;
  for (const config::FlagSpec& flag : config::BackupFlags().rows)
    all.emplace_back(values.Get(flag.name));
  return all;
}

class MemberBackups final : public frontend::Running {
 public:
  MemberBackups(const frontend::Process& process, config::BackupConfig config,
                std::vector<std::string> values)
      : process_(process), values_(std::move(values)), fetching_(process), scheduling_(process) {
    if (fetching_.IsNeeded())
      refill_.emplace(process, "fetch bytes from the backup",
                      std::bind_front(&Fetching::Pass, &fetching_));
    Use(std::move(config));
  }

  void Stop(env::Duration, env::Task done) override {
    if (refill_) refill_->Stop();
    if (saving_) saving_->Stop();
    done();
  }
  // A backup that runs is given up, so that no old rule prunes after it.
  void OnSettings(const config::FlagValues& values) override {
    std::vector<std::string> wanted = BackupValuesIn(values);
    if (wanted == values_) return;
    values_ = std::move(wanted);
    Result<config::BackupConfig> config = config::ParseBackup(values);
    CHECK(config.ok(), "the process has checked the settings");
    Use(*std::move(config));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    if (refill_) refill_->Describe(vitals);
    if (scheduling_.is_on()) saving_->Describe(vitals);
    scheduling_.Describe(vitals);
  }
  void AddConsoleCalls(frontend::ConsoleCalls& calls) override {
    scheduling_.AddConsoleCalls(calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override { scheduling_.AddMetrics(page); }

 private:
  void Use(config::BackupConfig config) {
    scheduling_.Use(std::move(config));
    if (saving_) return saving_->Restart();
    if (!scheduling_.is_on()) return;
    saving_.emplace(process_, kBackupJob, std::bind_front(&Scheduling::Pass, &scheduling_),
                    std::bind_front(&Scheduling::BeforePass, &scheduling_));
  }

  const frontend::Process process_;  // its `http` is gone
  std::vector<std::string> values_;  // of the flags in force
  Fetching fetching_;
  Scheduling scheduling_;
  std::optional<MemberJob> refill_;
  std::optional<MemberJob> saving_;  // from the first schedule on
};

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

Result<frontend::Setup> ConfigureBackups(const config::FlagValues& values, config::TextOfFile read,
                                         config::Common*) {
  const auto config = config::ReadBackup(values, read);
  if (!config.ok()) return config.status();
  const auto start = [own = *config,
                      given = BackupValuesIn(values)](const frontend::Process& process) {
    return Result<std::unique_ptr<frontend::Running>>(
        std::make_unique<MemberBackups>(process, own, given));
  };
  return frontend::Setup{.add_risks = AddBackupRisks, .start = start};
}

}  // namespace

frontend::Service AsService() {
  return {.flags = config::BackupFlags(),
          .commands = {ImportS3Command()},
          .configure = ConfigureBackups};
}

}  // namespace cairn::backup
