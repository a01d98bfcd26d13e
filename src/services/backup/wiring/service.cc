#include "src/services/backup/wiring/service.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/background/worker.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/risks.h"
#include "src/services/backup/transfer/refill.h"
#include "src/services/backup/wiring/backup_flags.h"
#include "src/services/backup/wiring/own_cluster.h"
#include "src/services/common/metrics_text.h"

namespace cairn::backup {
namespace {

constexpr char kBackupJob[] = "back up", kRefillJob[] = "fetch bytes from the backup";
// The leader fetches the bytes. Other members step in if it makes no progress for this long.
constexpr env::Duration kLongestRefillStall = env::seconds(60);

class MemberBackups final : public frontend::Running {
 public:
  MemberBackups(const frontend::Process& process, std::optional<config::BackupConfig> config)
      : files_(process.env.files),
        host_(process.host),
        note_(RefillNoteIn(process.config.data_dir)),
        config_(std::move(config)),
        refills_(files_.Exists(note_)),
        cluster_(process) {
    if (!config_ && !refills_) return;
    worker_ = process.env.executor.NewWorker("backup", env::Priority::kOrdinary);
    runner_.emplace(host_.executor(), "", env::milliseconds(250), [this] {
      (refills_ ? refill_job_ : backup_job_)->Advance(cluster_.TakeBytes());
    });
    refill_job_.emplace(*runner_, kRefillJob, "bytes",
                        std::bind_front(&MemberBackups::FetchBytes, this),
                        [this] { return refills_; });
    backup_job_.emplace(*runner_, kBackupJob, "bytes",
                        std::bind_front(&MemberBackups::BackUp, this),
                        [this] { return config_ && !refills_; });
    if (!config_) return;
    config_->schedule.member = process.name;
    schedule_.emplace(config_->schedule);
  }
  ~MemberBackups() override { cluster_.Stop(); }

  void Stop(env::Duration, env::Task done) override {
    cluster_.Stop();
    refill_job_.reset();
    backup_job_.reset();
    runner_.reset();
    done();
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    background::JobReports reports;
    if (runner_) runner_->AddReports(&reports);
    monitor::AddBackground(reports, vitals);
  }

  void AddMetrics(frontend::MetricsText* page) const override {
    page->Gauge("cairn_backup_interval_seconds", "The value of --backup-every; 0: no schedule",
                static_cast<double>(config_ ? config_->schedule.every_seconds : 0));
    page->Gauge("cairn_backup_scheduled_timestamp_seconds",
                "When the schedule's last whole backup began, since 1970; 0: none is known",
                static_cast<double>(last_whole_seconds_));
    page->Counter("cairn_backup_failures_total",
                  "Backups of the schedule that have failed here, or have gaps",
                  static_cast<double>(failures_));
  }

 private:
  env::Routine<Status> FetchBytes(background::Job& job) {
    const bool leads = host_.group().replica().leader() == host_.self();
    const auto fetching = background::OnWorker(*worker_, [this, leads] { return Fetch(leads); });
    const Status fetched = co_await fetching;
    refills_ = !fetched_all_;
    if (fetched.ok()) job.PauseFor(env::seconds(1));
    co_return fetched;
  }

  env::Routine<Status> BackUp(background::Job& job) {
    const auto rank = static_cast<size_t>(std::ranges::count_if(
        host_.group().cluster().Members(), [&](const auto& m) { return m.id < host_.self(); }));
    const auto looking = background::OnWorker(*worker_, [this, rank] { return Look(rank); });
    const Status status = co_await looking;
    last_whole_seconds_ = schedule_->last_whole_seconds();
    failures_ += status.ok() ? 0 : 1;
    if (pause_) job.PauseFor(*pause_);
    co_return status;
  }

  // ---- On the worker

  Status Fetch(bool leads) {
    const Result<uint64_t> first = FirstLacking(cluster_);
    if (!first.ok()) return first.status();
    if (std::exchange(first_lacking_, *first) != *first) lacking_since_ = cluster_.Now();
    if (*first != 0) {
      if (!leads && cluster_.Now() - lacking_since_ < kLongestRefillStall) return OkStatus();
      const Status filled = RefillByNote();
      if (filled.code() != StatusCode::kDataLoss) return filled;
      log::Error("the repository lacks bytes of objects or files", {{"error", filled}});
    } else {
      log::Info("the bytes of all objects and files are back");
    }
    fetched_all_ = true;
    return env::RemoveTree(files_, note_);
  }

  Status RefillByNote() {
    const Result<std::string> note = env::ReadWholeFile(files_, note_);
    if (!note.ok()) return note.status();
    const std::optional<Access> access = codec::Parse<Access>(*note);
    if (!access) return {StatusCode::kDataLoss, note_ + " is damaged"};
    const auto repository = Open(*access, Repository::Mode::kOpen);
    return repository.ok() ? Refill(cluster_, **repository, 0).status() : repository.status();
  }

  Status Look(size_t rank) {
    pause_.reset();
    if (repository_ == nullptr) {
      Access access = config_->access;
      const Result<std::string> text = env::ReadWholeFile(files_, config_->credentials_file);
      if (text.ok()) access.variables = VariablesIn(*text);
      // A repository that vanishes may be a disk that is no longer mounted.
      auto opened =
          Open(access, opened_ ? Repository::Mode::kOpen : Repository::Mode::kOpenOrCreate);
      if (!opened.ok()) return opened.status();
      repository_ = *std::move(opened);
      opened_ = true;
    }
    const Status status = schedule_->Look(cluster_, *repository_, rank);
    pause_ = schedule_->pause();
    if (!status.ok()) repository_.reset();
    return status;
  }

  Result<std::unique_ptr<Repository>> Open(const Access& access, Repository::Mode mode) {
    return access.Open(files_, mode, [this] { return cluster_.stops(); });
  }

  env::FileSystem& files_;
  member::HostView& host_;
  const std::string note_;
  std::optional<config::BackupConfig> config_;
  bool refills_;  // backups wait until then
  int64_t last_whole_seconds_ = 0;
  uint64_t failures_ = 0;
  OwnCluster cluster_;

  // The worker's, while it works:
  std::optional<Schedule> schedule_;
  std::unique_ptr<Repository> repository_;
  std::optional<env::Duration> pause_;
  bool opened_ = false, fetched_all_ = false;
  uint64_t first_lacking_ = 0;
  env::Time lacking_since_;

  std::unique_ptr<env::Worker> worker_;
  std::optional<background::Runner> runner_;
  std::optional<background::Job> refill_job_, backup_job_;
};

void AddBackupRisks(const cairnpb::Report& report, monitor::Risks* risks) {
  for (const cairnpb::BackgroundJob& job : report.background()) {
    if (job.name() != kBackupJob || job.failures() == 0) continue;
    return risks->push_back(
        {"backups fail",
         "",
         {cairnpb::Problem::WARNING, "backup_fails",
          "The last backup on " + job.member() + " has failed: " + job.error() + ".",
          "Mend the cause. The member tries again within five minutes.",
          "docs/operating/backup.md#on-a-schedule"}});
  }
}

Result<frontend::Setup> ConfigureBackups(const config::FlagValues& values, config::TextOfFile read,
                                         config::Common* member) {
  const auto config = config::ReadBackup(values, read, member);
  if (!config.ok()) return config.status();
  const auto start = [own = *config](const frontend::Process& process) {
    return Result<std::unique_ptr<frontend::Running>>(
        std::make_unique<MemberBackups>(process, own));
  };
  return frontend::Setup{.add_risks = AddBackupRisks, .start = start};
}

}  // namespace

frontend::Service AsService() {
  return {.flags = config::BackupFlags(), .configure = ConfigureBackups};
}

}  // namespace cairn::backup
