#include "src/services/backup/wiring/service.h"

#include <atomic>
#include <list>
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

class Scheduling {
 public:
  Scheduling(const frontend::Process& process, config::BackupConfig config)
      : files_(process.env.files),
        note_(process.config.data_dir + "/member/repository"),
        config_(std::move(config)),
        schedule_(config_.schedule),
        executor_(process.env.executor),
        watch_(config_.schedule.every_seconds, executor_.Now()) {}

  Status Pass(Cluster& cluster, MemberJob::Turn& turn) {
    Status status = repository_ == nullptr ? Open(cluster) : OkStatus();
    if (status.ok()) {
      status = schedule_.Look(cluster, *repository_, turn.rank);
      turn.pause = schedule_.pause();
      last_whole_seconds_ = schedule_.last_whole_seconds();
    }
    if (status.ok()) return status;
    repository_.reset();
    ++failures_;
    return status;
  }

  // On the main loop.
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
  // It makes a repository only once, because one that is gone may be on a disk that is not mounted.
  Status Open(Cluster& cluster) {
    const Access access = config_.PresentAccess(files_);
    const Result<std::string> noted = env::ReadWholeFile(files_, note_);
    const bool known = noted.ok() && *noted == access.place;
    auto opened =
        access.Open(files_, known ? Repository::Mode::kOpen : Repository::Mode::kOpenOrCreate,
                    [&cluster] { return cluster.stops(); });
    if (known && opened.status().code() == StatusCode::kNotFound) {
      return {StatusCode::kNotFound,
              opened.status().message() + " any more; mount it, or run `cairn repository create`"};
    }
    if (!opened.ok()) return opened.status();
    repository_ = *std::move(opened);
    return known ? OkStatus() : env::ReplaceFile(files_, note_, access.place);
  }

  env::FileSystem& files_;
  const std::string note_;
  const config::BackupConfig config_;
  Schedule schedule_;
  env::Executor& executor_;
  mutable ScheduleWatch watch_;
  std::unique_ptr<Repository> repository_;
  std::atomic<int64_t> last_whole_seconds_ = 0, failures_ = 0;
};

class MemberBackups final : public frontend::Running {
 public:
  MemberBackups(const frontend::Process& process, const config::BackupConfig& config)
      : fetching_(process), scheduling_(process, config) {
    if (fetching_.IsNeeded())
      jobs_.emplace_back(process, "fetch bytes from the backup",
                         std::bind_front(&Fetching::Pass, &fetching_));
    if (!config.access.place.empty())
      jobs_.emplace_back(process, kBackupJob, std::bind_front(&Scheduling::Pass, &scheduling_));
  }

  void Stop(env::Duration, env::Task done) override {
    for (MemberJob& job : jobs_) job.Stop();
    done();
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    for (const MemberJob& job : jobs_) job.Describe(vitals);
    scheduling_.Describe(vitals);
  }
  void AddConsoleCalls(frontend::ConsoleCalls& calls) override {
    scheduling_.AddConsoleCalls(calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override { scheduling_.AddMetrics(page); }

 private:
  Fetching fetching_;
  Scheduling scheduling_;
  std::list<MemberJob> jobs_;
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
                                         config::Common* member) {
  const auto config = config::ReadBackup(values, read, member);
  if (!config.ok()) return config.status();
  const auto start = [own = *config](const frontend::Process& process) mutable {
    own.schedule.member = process.name;
    return Result<std::unique_ptr<frontend::Running>>(
        std::make_unique<MemberBackups>(process, own));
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
