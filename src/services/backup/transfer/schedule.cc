#include "src/services/backup/transfer/schedule.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/services/backup/repository/marks.h"
#include "src/services/backup/repository/needed_key.h"
#include "src/services/backup/repository/upkeep.h"
#include "src/services/backup/transfer/save.h"
#include "src/services/backup/transfer/store_fetcher.h"

namespace cairn::backup {
namespace {

// A backup that runs notes its progress within these times: at first, and then again and again.
constexpr int64_t kFirstSignSeconds = 10, kSignOfLifeSeconds = 45;
constexpr int64_t kLongestRetrySeconds = 300;
// A time that is further ahead is from a wrong clock.
constexpr int64_t kClockSlackSeconds = 10;

}  // namespace

Status Schedule::Look(Cluster& cluster, const Repository& repository, size_t rank) {
  const env::Time began = cluster.Now();
  const Result<cairnpb::BackupPlan> plan = StoreFetcher(cluster, /*held=*/true).Plan();
  pause_ = env::seconds(std::min<int64_t>(options_.every_seconds, 15));
  if (!plan.ok()) return plan.status();
  const auto wait = SecondsToWait(repository, *plan, rank);
  if (!wait.ok()) return wait.status();
  if (*wait > 0) {
    pause_ = env::seconds(*wait);
    return OkStatus();
  }
  const Result<Manifest> made = Save(cluster, repository,
                                     {options_.bytes_a_second, /*full=*/false, options_.member,
                                      static_cast<uint64_t>(options_.every_seconds)});
  const bool whole = made.ok() && made->whole();
  if (whole) {
    last_whole_seconds_ = made->unix_seconds;
    log::Info("saved a backup", {{"number", made->id.number}, {"new-bytes", made->added_bytes}});
  }
  const Status has_key = whole ? NeededKey::Of(repository, *made).CheckKept() : OkStatus();
  // Also after a failure, because the place may be full.
  if (options_.keep && !cluster.stops() && cluster.Now() >= next_prune_)
    pruned_ = Prune(cluster, repository, *plan);
  const int64_t seconds =
      std::min(options_.every_seconds, whole ? INT64_MAX : kLongestRetrySeconds);
  pause_ = std::max(began + env::seconds(seconds) - cluster.Now(), env::Duration(0));
  if (!made.ok()) return made.status();
  if (whole) return has_key.ok() ? pruned_ : has_key;
  return {StatusCode::kUnavailable,
          "the backup " + std::to_string(made->id.number) + " lacks " + GapsOf(*made)};
}

Result<int64_t> Schedule::SecondsToWait(const Repository& repository,
                                        const cairnpb::BackupPlan& plan, size_t rank) {
  const int64_t every = options_.every_seconds, now = plan.head().unix_seconds();
  const int64_t step = std::clamp<int64_t>(every / 12, 2, 30);
  const int64_t grace = step * static_cast<int64_t>(rank + 1);
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  // Members often start together.
  int64_t wait = std::exchange(looked_, true) ? 0 : 2 * static_cast<int64_t>(rank);
  for (const auto& [id, stages] : *contents) {
    const Result<Manifest> last = repository.Read(id, stages);
    if (!last.ok() || last->scheduled_by.empty()) continue;
    if (last->cluster != plan.cluster() || last->identity != plan.head().identity()) continue;
    const int64_t age = now - last->unix_seconds;
    const bool own = last->scheduled_by == options_.member;
    if (age < -kClockSlackSeconds) continue;
    if (!stages.finished()) {
      if (!own && age < (stages.has[kProgress] ? kSignOfLifeSeconds : kFirstSignSeconds))
        wait = std::max(wait, step);
      continue;
    }
    if (last->whole()) last_whole_seconds_ = last->unix_seconds;
    if (own) return last->whole() ? std::max(wait, every - age) : wait;
    return std::max(wait, every + grace - age);
  }
  return wait;
}

// Backups that a command has made stay, and so do those of other clusters. One without an identity
// may be of any cluster that had the same flags.
Status Schedule::Prune(Cluster& cluster, const Repository& repository,
                       const cairnpb::BackupPlan& plan) {
  const uint64_t identity = plan.head().identity();
  const env::Time began = cluster.Now();
  const auto expired = Expired(repository, *options_.keep, [&](const Manifest& manifest) {
    return manifest.cluster == plan.cluster() && manifest.identity == identity &&
           !manifest.scheduled_by.empty();
  });
  if (!expired.ok()) return expired.status();
  if (Status s = identity == 0 ? OkStatus() : RemoveUnpinned(repository, *expired).status();
      !s.ok())
    return s;
  const Status swept = Sweep(repository).status();
  next_prune_ = began + 50 * (cluster.Now() - began);
  if (!swept.ok() || identity != 0 || expired->size() <= kMostOverdueBackups) return swept;
  return {StatusCode::kFailedPrecondition,
          std::to_string(expired->size()) +
              " backups are overdue, because the schedule prunes none before format version 6; "
              "finish the upgrade, and run `cairn repository prune`"};
}

std::optional<env::Duration> ScheduleWatch::Observe(int64_t last_whole_seconds, env::Time now) {
  if (std::exchange(last_whole_seconds_, last_whole_seconds) != last_whole_seconds) changed_ = now;
  const env::Duration limit = env::seconds(3 * every_seconds_ + kSignOfLifeSeconds);
  if (every_seconds_ == 0 || now - changed_ <= limit) return std::nullopt;
  return now - changed_;
}

}  // namespace cairn::backup
