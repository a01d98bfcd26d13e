#include "src/operations/backups/transfer/schedule.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/operations/backups/repository/needed_key.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/backups/transfer/store_fetcher.h"

namespace cairn::backup {
namespace {

// A backup that runs notes its progress within these times: at first, and then again and again.
constexpr int64_t kFirstSignSeconds = 10, kSignOfLifeSeconds = 45;
constexpr int64_t kLongestRetrySeconds = 300;
// A time that is further ahead is from a wrong clock.
constexpr int64_t kClockSlackSeconds = 10;

}  // namespace

Status Schedule::Poll(Cluster& cluster, const Repository& repository, size_t rank) {
  const env::Time began = cluster.Now();
  const Result<cairnpb::BackupPlan> plan = StoreFetcher(cluster, /*held=*/true).Plan();
  pause_ = env::seconds(std::min<int64_t>(options_.every_seconds, 15));
  if (!plan.ok()) return plan.status();
  const auto wait = SecondsToWait(repository.Since(since_), *plan, rank);
  if (!wait.ok()) return wait.status();
  if (*wait > 0) {
    pause_ = env::seconds(*wait);
    return OkStatus();
  }
  const Result<Manifest> made = Save(cluster, repository.Since(since_),
                                     {options_.bytes_a_second, /*full=*/false, options_.member,
                                      static_cast<uint64_t>(options_.every_seconds)});
  news_->has_turn = true;
  ++news_->attempts;
  const bool whole = made.ok() && made->whole();
  if (whole) {
    news_->age_seconds = 0;
    news_->last_whole_seconds = made->unix_seconds;
    log::Info("saved a backup", {{"number", made->id.number}, {"new-bytes", made->added_bytes}});
  }
  const Status has_key = whole ? NeededKey::Of(repository, *made).CheckKept() : OkStatus();
  const int64_t seconds =
      std::min(options_.every_seconds, whole ? INT64_MAX : kLongestRetrySeconds);
  pause_ = std::max(began + env::seconds(seconds) - cluster.Now(), env::Duration(0));
  if (!made.ok()) return made.status();
  if (whole) return has_key;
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
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  news_->damaged_packs = marks->damaged.size();
  bool found = false;  // the newest finished backup
  // Members often start together.
  const bool polled_before = std::exchange(polled_, true);
  int64_t wait = polled_before ? 0 : 2 * static_cast<int64_t>(rank);
  for (const auto& [id, stages] : *contents) {
    const Result<Manifest> last = repository.Read(id, stages);
    if (!last.ok() || last->scheduled_by.empty()) continue;
    if (last->cluster != plan.cluster() || last->identity != plan.head().identity()) continue;
    const int64_t age = now - last->unix_seconds;
    const bool own = last->scheduled_by == options_.member;
    if (age < -kClockSlackSeconds) continue;
    if (!stages.finished()) {
      if (!found && !own && age < (stages.has[kProgress] ? kSignOfLifeSeconds : kFirstSignSeconds))
        wait = std::max(wait, step);
      continue;
    }
    if (!std::exchange(found, true) && (last->whole() || !own)) {
      wait = std::max(wait, every + (own ? 0 : grace) - age);
      if (!own && wait > 0) news_->has_turn = false;
    }
    if (last->whole()) NoteWhole(*last, now, *marks);
    // After a start, it looks behind the backups with gaps.
    if (news_->last_whole_seconds != 0 || polled_before) break;
  }
  if (!found) since_ = 0;
  return wait;
}

// A full backup may have begun earlier, and still become the best base.
void Schedule::NoteWhole(const Manifest& backup, int64_t now, const Marks& marks) {
  news_->age_seconds = std::max<int64_t>(now - backup.unix_seconds, 0);
  news_->last_whole_seconds = backup.unix_seconds;
  since_ = std::min(backup.id, marks.full.empty() ? backup.id : *marks.full.begin()).number;
}

env::Duration ScheduleWatch::Observe(int64_t last_whole_seconds, env::Time now,
                                     int64_t age_seconds) {
  const int64_t before = std::exchange(last_whole_seconds_, last_whole_seconds);
  if (before != last_whole_seconds) changed_ = now - env::seconds(before == 0 ? age_seconds : 0);
  return now - changed_;
}

}  // namespace cairn::backup
