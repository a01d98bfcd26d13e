#include "src/operations/backups/wiring/service.h"

#include <memory>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/risks.h"
#include "src/env/timer.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/transfer/refill.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/helper.h"
#include "src/operations/backups/wiring/member_job.h"
#include "src/operations/backups/wiring/scheduling.h"

namespace cairn::backup {
namespace {

constexpr env::Duration kFencePollInterval = env::seconds(1);

class FencedScheduling final : public Scheduling {
 public:
  explicit FencedScheduling(const frontend::Process& process)
      : host_(process.host), schedule_(Scheduling::Make(process)) {}

  void Use(config::BackupConfig config) override {
    config_ = std::move(config);
    Poll(/*changed=*/true);
  }
  void Stop() override {
    timer_.Cancel();
    schedule_->Stop();
  }
  void Describe(cairnpb::Vitals* vitals) const override { schedule_->Describe(vitals); }
  void AddConsoleCalls(console::ConsoleCalls& calls) const override {
    schedule_->AddConsoleCalls(calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override { schedule_->AddMetrics(page); }

 private:
  void Poll(bool changed) {
    member::StoreCopy* const first = host_.Find(kFirstGroup);
    const bool fenced = first != nullptr && first->alarms().IsRaised(alarm::Type::kFenced);
    if (std::exchange(fenced_, fenced) != fenced || changed)
      schedule_->Use(fenced ? config::BackupConfig() : config_);
    timer_.Cancel();
    if (config_.access.place.empty()) return;
    timer_.After(kFencePollInterval, [this] { Poll(false); });
  }

  member::HostView& host_;
  const std::unique_ptr<Scheduling> schedule_;
  config::BackupConfig config_;
  bool fenced_ = false;
  env::Timer timer_{host_.executor()};
};

// The schedule rests while the cluster takes no writes (docs/operating/standby.md). A standby's
// settings name the followed site's repository, and its own data must not get there.
// As Scheduling::Make.
std::unique_ptr<Scheduling> MakeFencedScheduling(const frontend::Process& process) {
  return std::make_unique<FencedScheduling>(process);
}

// Each member fetches its share of the bytes, and the leader then all that is left. The others step in
// if it makes no progress for this long.
constexpr env::Duration kLongestRefillStall = env::seconds(60);
// What looks like a loss may be a disk that is away.
constexpr env::Duration kRetryAfterLoss = env::seconds(300);

// Fetches the bytes after a restore, until none is lacking.
class Fetching {
 public:
  explicit Fetching(const frontend::Process& process)
      : files_(process.env.files),
        note_(RefillNoteIn(process.config.data_dir)),
        bytes_(RefillBytesIn(process.config.data_dir)) {}

  bool IsNeeded() const { return files_.Exists(note_); }

  Status Pass(Cluster& cluster, MemberJob::Turn& turn) {
    if (!IsNeeded()) {
      turn.pause = std::chrono::hours(24);
      return OkStatus();
    }
    const Result<Lacking> lacking = FindLacking(cluster);
    if (!lacking.ok()) return lacking.status();
    if (lacking->first == 0 && lacking->unread_disks > 0) {
      turn.pause = env::seconds(1);
      return OkStatus();
    }
    if (lacking->first == 0) {
      log::Info("the bytes of all objects and files are back");
      if (Status s = Unpin(cluster); !s.ok())
        log::Warn("the restored backup stays pinned; see `cairn repository ls`", {{"error", s}});
      if (Status s = env::RemoveTree(files_, bytes_); !s.ok()) return s;
      return env::RemoveTree(files_, note_);
    }
    const env::Time now = cluster.Now();
    if (std::exchange(first_lacking_, lacking->first) != lacking->first) lacking_since_ = now;
    if (now < retry_at_) return outcome_;
    const bool takes_all = turn.leads || now - lacking_since_ >= kLongestRefillStall;
    if (!takes_all && has_own_share_) {
      turn.pause = env::seconds(1);
      return OkStatus();
    }
    outcome_ = Fetch(cluster, takes_all ? RefillOptions::kOwnFirst : RefillOptions::kOwn);
    has_own_share_ = has_own_share_ || outcome_.ok();
    if (outcome_.ok()) turn.pause = env::milliseconds(10);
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
    const Access access = note.access.place.empty() ? Access{bytes_} : note.access;
    auto opened =
        access.Open(files_, Repository::Mode::kOpen, [&cluster] { return cluster.stops(); });
    if (opened.status().code() != StatusCode::kNotFound) return opened;
    return Status(StatusCode::kNotFound,
                  opened.status().message() +
                      "; put it back, or run `cairn repository refill` with its new place");
  }

  Status Fetch(Cluster& cluster, RefillOptions::Share share) const {
    const Result<RefillNote> note = ReadNote();
    const auto repository = note.ok() ? Open(*note, cluster) : note.status();
    if (!repository.ok()) return repository.status();
    const Result<uint64_t> bytes = Refill(cluster, **repository, RefillOptions{.share = share});
    if (bytes.ok() && *bytes > 0) log::Info("fetched bytes from the backup", {{"bytes", *bytes}});
    return bytes.status();
  }

  Status Unpin(Cluster& cluster) const {
    const Result<RefillNote> note = ReadNote();
    if (!note.ok() || note->restore == 0) return note.status();
    const auto repository = Open(*note, cluster);
    return repository.ok() ? UnpinRestore(**repository, note->restore) : repository.status();
  }

  env::FileSystem& files_;
  const std::string note_, bytes_;
  uint64_t first_lacking_ = 0;
  bool has_own_share_ = false;
  env::Time lacking_since_, retry_at_;
  Status outcome_;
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
      : values_(std::move(values)),
        fetching_(process),
        helper_(process),
        scheduling_(MakeFencedScheduling(process)) {
    if (fetching_.IsNeeded())
      refill_.emplace(process, "fetch bytes from the backup",
                      std::bind_front(&Fetching::Pass, &fetching_));
    helper_.Use(config);
    scheduling_->Use(std::move(config));
  }

  void Stop(env::Duration, env::Task done) override {
    if (refill_) refill_->Stop();
    helper_.Stop();
    scheduling_->Stop();
    done();
  }
  // A backup that runs is given up, so that no old rule prunes after it.
  void OnSettings(const config::FlagValues& values) override {
    std::vector<std::string> wanted = BackupValuesIn(values);
    if (wanted == values_) return;
    values_ = std::move(wanted);
    Result<config::BackupConfig> config = config::ParseBackup(values);
    CHECK(config.ok(), "the process has checked the settings");
    helper_.Use(*config);
    scheduling_->Use(*std::move(config));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    if (refill_) refill_->Describe(vitals);
    scheduling_->Describe(vitals);
  }
  void AddConsoleCalls(console::ConsoleCalls& calls) override {
    scheduling_->AddConsoleCalls(calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override {
    scheduling_->AddMetrics(page);
    helper_.AddMetrics(page);
  }

 private:
  std::vector<std::string> values_;  // of the flags in force
  Fetching fetching_;
  std::optional<MemberJob> refill_;
  Helper helper_;
  const std::unique_ptr<Scheduling> scheduling_;
};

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
  return {.flags = config::BackupFlags(), .configure = ConfigureBackups};
}

}  // namespace cairn::backup
