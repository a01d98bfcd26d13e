#include "src/operations/sites/site_job.h"

#include <algorithm>
#include <utility>

#include "src/operations/sites/switch.h"

namespace cairn::standby {
namespace {

using apply::SiteRecord;
using apply::SiteRole;

constexpr env::Duration kBusyPollInterval = env::milliseconds(200),
                        kIdlePollInterval = env::seconds(1),
                        kLongestPollInterval = env::seconds(15);
// Damage may show only after a whole store was read, so the next attempt waits this many times as long.
constexpr int kRestAfterDamage = 4;
// A member that is not ready by then must copy all stores from the others.
constexpr env::Duration kWaitForStragglers = env::seconds(5);

template <class T>
Status Keep(Result<T> result, T* to) {
  if (!result.ok()) return result.status();
  *to = *std::move(result);
  return OkStatus();
}

// A failure is noted in the record. If that counted as news, the member would retry without a pause.
bool DifferButForObstacles(SiteRecord one, const SiteRecord& other) {
  one.number = other.number;
  one.obstacles = other.obstacles;
  return one != other;
}

}  // namespace

env::Duration PollIntervalFor(uint64_t every_seconds) {
  return std::clamp<env::Duration>(env::seconds(static_cast<int64_t>(every_seconds / 10)),
                                   kIdlePollInterval, kLongestPollInterval);
}

SiteJob::SiteJob(env::FileSystem& files, SiteMember& member, Options options)
    : files_(files),
      member_(member),
      options_(std::move(options)),
      stage_(files, options_.open, options_.stage) {
  ReadApplied();
}

void SiteJob::Use(config::BackupConfig config) {
  const std::lock_guard lock(mutex_);
  wanted_ = std::move(config);
}

SiteJob::Progress SiteJob::progress() const {
  const std::lock_guard lock(mutex_);
  return progress_;
}

Status SiteJob::Pass(backup::Cluster& cluster, backup::MemberJob::Turn& turn) {
  cluster_ = &cluster;
  Result<MemberView> view = member_.ReadSiteView(cluster);
  if (!view.ok()) return view.status();
  const bool news = TakeView(*std::move(view));
  const bool idle = view_.site.role == SiteRole::kActive && view_.site.settles == 0;
  turn.pause = idle ? kIdlePollInterval : kBusyPollInterval;
  const env::Time began = cluster.Now();
  if (view_.site.owner == 0 || (!news && began < next_pass_)) return progress().outcome;

  next_pass_ = began + Interval();
  Status outcome = RunTasks();
  if (!outcome.ok()) {
    repository_.reset();  // the credentials may have changed
    next_pass_ = std::max(next_pass_, cluster.Now() + kIdlePollInterval);
  }
  if (outcome.code() == StatusCode::kDataLoss)
    next_pass_ = cluster.Now() + kRestAfterDamage * (cluster.Now() - began) + kIdlePollInterval;
  const std::lock_guard lock(mutex_);
  progress_.outcome = outcome;
  return outcome;
}

bool SiteJob::TakeView(MemberView view) {
  bool news = DifferButForObstacles(view.site, view_.site) || ActorOf(view) != ActorOf(view_) ||
              view.unreached != view_.unreached;
  const SiteRecord &before = view_.site, &now = view.site;
  if (now.role != before.role || now.phase != before.phase || now.plan != before.plan)
    step_since_ = cluster_->Now();
  view_ = std::move(view);
  view_.has_plan = view_.site.follows() && HasPlan(files_, options_.stage);
  view_.has_waited = cluster_->Now() >= step_since_ + kWaitForStragglers;
  if (const std::lock_guard lock(mutex_); wanted_) {
    config_ = *std::exchange(wanted_, std::nullopt);
    repository_.reset();
    sources_ = {};
    manifest_ = {};
    pinned_.clear();
    card_.Forget();
    news = true;
  }
  return news;
}

Status SiteJob::RunTasks() {
  for (found_ = {};;) {
    Step step = Decide(view_, found_);
    if (step.task == Task::kRest) return std::move(step.outcome);
    Status outcome = Perform(step);
    // Another member was faster, or this one is behind for a moment.
    if (outcome.code() == StatusCode::kAborted || outcome.code() == StatusCode::kCancelled)
      next_pass_ = {};
    if (step.task == Task::kChange)
      return outcome.ok() || outcome.code() == StatusCode::kAborted ? step.outcome : outcome;
    found_.Note(step.task, std::move(outcome));
  }
}

Status SiteJob::Perform(const Step& step) {
  const SiteRecord& site = view_.site;
  switch (step.task) {
    case Task::kChange:
      return member_.Change(*cluster_, step.record);
    case Task::kOpen:
      return Open();
    case Task::kProveTarget:
      return marks().ProveTarget();
    case Task::kCatchUp:
      return CatchUp();
    case Task::kSaveLast:
      return Keep(SaveLast(), &found_.last_backup);
    case Task::kAnnounce:
      if (Status s = site.role == SiteRole::kHandedOver ? OkStatus() : CheckHas(site.backup);
          !s.ok())
        return s;
      return marks().Announce(site.name(), {site.fence, step.backup});
    case Task::kCancelHandOver:
      if (Status s = CheckHas(site.backup); !s.ok()) return s;
      return Keep(marks().Decide(site.name(), site.fence, Verdict::kCancelled), &found_.verdict);
    case Task::kSettle:
      return Settle();
    case Task::kReadSwitch:
      return Keep(marks().SwitchOf(site.owner), &found_.switch_to);
    case Task::kChooseSource: {
      const Result<Source> source = ChooseSource(*repository_, site);
      if (source.ok()) found_.source = source->identity;
      return source.status();
    }
    case Task::kCheckLocks:
      return CheckLocks();
    case Task::kSurvey:
      return Keep(Survey(), &found_.offer);
    case Task::kCheckKey:
      return CheckMasterKey();
    case Task::kVerifyBytes:
      return Keep(Rehearse(), &found_.rehearsal);
    case Task::kTakeHandOver:
      if (Status s = CheckHas(site.candidate.backup); !s.ok()) return s;
      return Keep(marks().Decide(site.candidate.from, site.candidate.hand_over, Verdict::kTaken),
                  &found_.verdict);
    case Task::kTakeOver:
      if (Status s = CheckHas(site.candidate.backup); !s.ok()) return s;
      return Keep(TakeOver(), &found_.successor);
    case Task::kPrepare:
      return Prepare(step.backup);
    case Task::kOrderSwitch:
      return marks().Switch(site.owner, site.successor);
    case Task::kSwitch:
      return Switch(step.identity);
    default:
      if (Status s = Load(step.backup); !s.ok()) return s;
      return PerformOn(step.task, manifest_);
  }
}

Status SiteJob::PerformOn(Task task, const backup::Manifest& manifest) {
  switch (task) {
    case Task::kStage:
      return Apply(manifest, MapFor(manifest));
    case Task::kFeed:
      return Keep(Feed(manifest), &found_.master_key);
    case Task::kFetch:
      return Fetch(manifest);
    case Task::kNoteApplied:
      return NoteApplied(manifest);
    case Task::kVerifyStage:
      return VerifyStage(manifest);
    default:
      CHECK(task == Task::kMakePlan);
      return Keep(MakePlan(manifest), &found_.plan);
  }
}

env::Duration SiteJob::Interval() const {
  const SiteRecord& site = view_.site;
  if (site.role == SiteRole::kStandby && !site.rehearses)
    return PollIntervalFor(progress().applied.every_seconds);
  return site.role == SiteRole::kHandedOver ? kIdlePollInterval : kBusyPollInterval;
}

Status SiteJob::Open() {
  const SiteRecord& site = view_.site;
  const bool writes_wait = !site.follows() || site.only_planned || site.candidate.planned;
  const env::Duration outage = writes_wait ? kShortOutage : backup::kLongestOutage;
  const bool fits = std::exchange(config_.access.outage, outage) == outage;
  // Later backups need the new key.
  if (repository_ != nullptr && (!fits || repository_->HasNewKey())) repository_.reset();
  if (repository_ != nullptr) return OkStatus();
  return Keep(OpenRepository(files_, config_, [cluster = cluster_] { return cluster->stops(); }),
              &repository_);
}

// The setting may name another repository by now. Both sites could then win, each in its own.
Status SiteJob::CheckHas(const apply::SiteBackup& backup) const {
  if (backup.number == 0) return OkStatus();
  const Result<backup::Contents> contents = repository_->Since(backup.number).List();
  if (!contents.ok() || contents->contains({backup.number, backup.run})) return contents.status();
  return repository_->Explain(
      {StatusCode::kFailedPrecondition,
       "it lacks the backup " + std::to_string(backup.number) +
           " of this switch; set backup-repository to the one that has it"});
}

Status SiteJob::Load(const apply::SiteBackup& backup) {
  const backup::BackupId id{backup.number, backup.run};
  if (manifest_.id == id) return OkStatus();
  if (Keep(repository_->Read(id, backup::kDone), &manifest_).ok()) return OkStatus();
  return Keep(repository_->Read(id, backup::kCopy), &manifest_);
}

}  // namespace cairn::standby
