#include "src/operations/sites/service.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/base/log.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/membership/lineage.h"
#include "src/cluster/monitor/site.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/node/removal.h"
#include "src/operations/sites/calls.h"
#include "src/operations/sites/fence_keeper.h"
#include "src/operations/sites/lookout.h"
#include "src/operations/sites/site_job.h"
#include "src/operations/sites/trials.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::standby {
namespace {

constexpr env::Duration kIdleSiteTick = env::seconds(1), kFencedSiteTick = env::milliseconds(200);
// A switch has a dozen steps, and clients wait for each.
constexpr env::Duration kSwitchTick = env::milliseconds(20);

class SiteService final : public frontend::Running {
 public:
  explicit SiteService(const SiteParts& parts)
      : process_(parts.process),
        host_(parts.host),
        rules_(parts.settings),
        member_(host_, parts.restart),
        trials_(host_.executor(), process_.env.files),
        runner_(host_.executor(), "", kIdleSiteTick, [this] { Tick(); }),
        fences_(host_, runner_) {
    process_.calls.Add(kGetSiteCall,
                       [this](const auto& call) { return Do(std::nullopt, call.deadline); });
    process_.calls.Add(kOrderSiteCall,
                       [this](const auto& call) { return Do(call.request, call.deadline); });
    process_.calls.Add(kOldOrderSiteCall, [](const auto&) {
      return Result<SiteState>(SiteState{
          .refusal = "this command is older than the cluster; use the cluster's own `cairn`"});
    });
    process_.calls.Add(kTryToFollowCall,
                       [this](const auto& call) { return Try(call.request, call.deadline); });
    Tick();
  }

  void Stop(env::Duration, env::Task done) override {
    stopped_ = true;
    if (thread_) thread_->Stop();
    if (lookout_thread_) lookout_thread_->Stop();
    done();
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (thread_ && (site_.role != apply::SiteRole::kActive || site_.settles != 0))
      thread_->Describe(vitals);
    if (site_.role == apply::SiteRole::kActive) {
      if (site_.order != 0) vitals->set_prepares_hand_over(monitor::Printable(Obstacle()));
      if (!place_.empty())
        vitals->set_unwatched_seconds((host_.executor().Now() - watched_at_) / env::seconds(1));
      return;
    }
    cairnpb::Site& site = *vitals->mutable_site();
    site.set_role(static_cast<cairnpb::Site::Role>(site_.role));
    site.set_repository(monitor::Printable(place_));
    if (!site_.follows() && site_.successor != 0) site.set_successor(log::Hex(site_.successor));
    site.set_waits_for(monitor::Printable(Obstacle()));
    if (const Rival rival = Progress().rival; site_.follows() && rival.identity != 0) {
      site.set_rival(log::Hex(rival.identity));
      site.set_rival_backup(rival.backup);
    }
    const apply::SiteBackup backup = site_.follows() ? Progress().applied : site_.backup;
    if (backup.number == 0) return;
    site.set_backup(backup.number);
    site.set_backup_ms(backup.unix_seconds * 1000);
    site.set_every_seconds(backup.every_seconds);
  }

  void AddMetrics(frontend::MetricsText* page) const override {
    page->Gauge("cairn_site_role",
                "0: it takes writes, 1: standby, 2: promoting, 3: handing over, "
                "4: handed over, 5: superseded",
                static_cast<double>(site_.role));
    const int64_t began = site_.follows() ? Progress().applied.unix_seconds : 0;
    page->Gauge("cairn_standby_backup_timestamp_seconds",
                "Unix time at which the backup began that this member has applied; 0: none",
                static_cast<double>(began));
    page->Gauge("cairn_standby_lag_seconds", "The age of that backup; 0: none",
                static_cast<double>(began == 0 ? 0 : std::max<int64_t>(NowSeconds() - began, 0)));
  }

 private:
  member::GroupMember* first() const { return stopped_ ? nullptr : host_.Find(kFirstGroup); }
  int64_t NowSeconds() const { return host_.executor().UnixNanos() / 1'000'000'000; }
  SiteJob::Progress Progress() const { return job_ ? job_->progress() : SiteJob::Progress(); }

  std::string Obstacle() const {
    return first() != nullptr && site_.has_order() ? ObstacleOf(ViewOf(host_)) : "";
  }

  void Tick() {
    if (first() == nullptr || host_.identity() == 0) return;
    const apply::SiteRecord before =
        std::exchange(site_, apply::ReadSite(first()->store(), host_.identity()));
    // A start without a majority sees only what was flushed.
    if (site_.role != before.role || site_.source != before.source || site_.plan != before.plan)
      first()->store().Flush();
    if (site_.number != before.number) {
      runner_.SetTick(site_.has_order()                        ? kSwitchTick
                      : site_.role == apply::SiteRole::kActive ? kIdleSiteTick
                                                               : kFencedSiteTick);
    }
    FollowSettings();
    const uint64_t looks = lookout_ ? lookout_->looks() : 0;
    if (std::exchange(looks_, looks) != looks || place_.empty() || site_.role != before.role)
      watched_at_ = host_.executor().Now();
    if (!thread_) return;
    // The backup or the reading of an order that has ended could go on for hours.
    if (before.order != 0 && site_.order != before.order) thread_->Restart();
    if (site_.has_order() || site_.number != before.number) thread_->Wake();
  }

  Result<config::BackupConfig> ConfigOf(const apply::SettingsRecord& settings) const {
    return config::ParseBackup(
        rules_.Resolve(settings.values, settings.owner == host_.identity()).flags);
  }

  // It does not wait for a leader to confirm them, as other services do. A member that has missed a
  // promotion has no leader, and only the repository tells it why.
  void FollowSettings() {
    const apply::SettingsRecord settings = apply::ReadSettings(first()->store());
    const bool needed = site_.role != apply::SiteRole::kActive || site_.order != 0;
    const bool changed = std::exchange(settings_, settings.number) != settings.number;
    if (!changed && (job_ || !needed)) return;
    Result<config::BackupConfig> config = ConfigOf(settings);
    if (changed) background::LogFailure("read the settings of backups")(config);
    if (!config.ok()) return;
    place_ = config->access.place;
    if (!job_ && place_.empty() && !needed) return;
    if (!job_) {
      const config::FlagValues flags = rules_.Resolve(settings.values, false).flags;
      job_.emplace(
          process_.env.files, member_,
          SiteJob::Options{process_.name, StageFolder(process_.config.data_dir),
                           std::string(flags.Get("master-key-file")), host_.options().files.open,
                           host_.options().replica.election_timeout});
      lookout_.emplace(process_.env.files, member_);
    }
    lookout_->Use(*config);
    job_->Use(*std::move(config));
    if (!thread_) {
      thread_.emplace(process_, monitor::kSiteJob, std::bind_front(&SiteJob::Pass, &*job_));
      lookout_thread_.emplace(process_, "look for a takeover",
                              std::bind_front(&Lookout::Pass, &*lookout_));
    }
    lookout_thread_->Restart();  // it may hang in the earlier repository
  }

  // Ok: `site_` is current, and first() is there.
  env::Routine<Status> TickAfter(env::Future<Status> ended) {
    const Status outcome = co_await ended;
    // The completion runs inside the replica, from where stores must not be flushed.
    const env::Future<> turn = env::NextTurn(host_.executor());
    co_await turn;
    if (first() == nullptr || host_.identity() == 0)
      co_return Status(StatusCode::kUnavailable, "this member does not serve");
    Tick();
    co_return outcome;
  }

  // The name of a running member of an older release, or empty.
  std::string OldMember() const {
    if (first()->versions().agreed() >= version::kSeventh) return "";
    for (const auto& [id, name] : ViewOf(host_).members) {
      const std::optional<version::Range> speaks = first()->versions().Of(id);
      if (id != host_.self() && host_.Reaches(id) && speaks && speaks->highest < version::kSeventh)
        return name;
    }
    return "";
  }

  Result<apply::SiteRecord> Next(const SiteOrder& order) const {
    if (order.kind == SiteOrder::Kind::kHandOver && place_.empty()) {
      return Status(StatusCode::kFailedPrecondition,
                    "the cluster has no repository; set backup-repository first");
    }
    // An older member would skip the steps that it does not know.
    if ((order.kind == SiteOrder::Kind::kHandOver || order.kind == SiteOrder::Kind::kRehearse) &&
        first()->versions().agreed() < version::kSeventh) {
      return Status(StatusCode::kFailedPrecondition,
                    "some members run an older release; upgrade them first");
    }
    if (const std::string old = order.kind == SiteOrder::Kind::kPromote ? OldMember() : "";
        !old.empty()) {
      return Status(StatusCode::kFailedPrecondition,
                    "the member " + old + " runs an older release; upgrade or stop it first");
    }
    return Obey(site_, order, membership::DrawIdentity(host_.executor().random()));
  }

  // Each round that fails has lost to another change. The deadline ends them.
  env::Routine<Result<SiteState>> Do(std::optional<SiteOrder> order, env::Time deadline) {
    if (first() == nullptr) co_return Status(StatusCode::kUnavailable, "this member stops");
    for (;;) {
      env::Routine<Status> reading = TickAfter(background::ReadIndex(first()->replica(), deadline));
      const Status fresh = co_await reading;
      if (!fresh.ok()) co_return fresh;
      const Result<apply::SiteRecord> next = order ? Next(*order) : site_;
      if (!next.ok() || next->number == site_.number) co_return State(next.status().message());
      const std::string entry = apply::SiteCommand(*next);
      env::Routine<Status> proposing =
          TickAfter(background::Propose(first()->replica(), entry, deadline));
      const Status applied = co_await proposing;
      if (applied.ok()) co_return State("");
      if (applied.code() != StatusCode::kAborted) co_return applied;
    }
  }

  env::Routine<Result<TrialOutcome>> Try(Trial trial, env::Time deadline) {
    if (first() == nullptr) co_return Status(StatusCode::kUnavailable, "this member stops");
    env::Routine<Status> reading = TickAfter(background::ReadIndex(first()->replica(), deadline));
    const Status fresh = co_await reading;
    if (!fresh.ok()) co_return fresh;
    apply::SettingsRecord settings = apply::ReadSettings(first()->store());
    if (trial.settings.contains("backup-repository")) settings.owner = host_.identity();
    const auto values = rules_.Change(settings.values, trial.settings);
    if (values.ok()) settings.values = *values;
    const Result<config::BackupConfig> config = values.ok() ? ConfigOf(settings) : values.status();
    if (!config.ok()) co_return TrialOutcome{.refusal = config.status()};
    TrialOutcome outcome = trials_.Poll(trial, *config, site_);
    if (outcome.source == 0) co_return outcome;
    const Result<apply::SiteRecord> next = Next({.wanted_source = outcome.source});
    if (!next.ok()) co_return TrialOutcome{.refusal = next.status()};
    if (!next->checks_locks) co_return outcome;
    const env::Future<Status> removable;
    objects::CheckRemovable(host_, deadline, removable.Setter());
    outcome.refusal = co_await removable;
    co_return outcome;
  }

  SiteState State(const std::string& refusal) const {
    const SiteJob::Progress progress = Progress();
    const std::string failure = site_.has_order() ? Obstacle() : progress.outcome.message();
    SiteState state{refusal, site_, place_, progress.applied, NowSeconds(), failure, {}};
    state.site.plan.clear();
    for (const membership::Member& member : first()->cluster().Members()) {
      if (member.is_witness) state.witness = member.name;
    }
    return state;
  }

  const frontend::Process process_;  // its `http` is gone
  member::Host& host_;
  const config::SettingRules& rules_;
  apply::SiteRecord site_;
  std::optional<uint64_t> settings_;  // the number of those in use
  std::string place_;
  bool stopped_ = false;
  SiteMember member_;
  // These exist once the cluster has had a repository.
  std::optional<SiteJob> job_;
  std::optional<Lookout> lookout_;
  std::optional<backup::MemberJob> thread_, lookout_thread_;
  uint64_t looks_ = 0;
  env::Time watched_at_ = host_.executor().Now();
  Trials trials_;
  background::Runner runner_;
  FenceKeeper fences_;
};

}  // namespace

std::unique_ptr<frontend::Running> ServeSite(const SiteParts& parts) {
  return std::make_unique<SiteService>(parts);
}

}  // namespace cairn::standby
