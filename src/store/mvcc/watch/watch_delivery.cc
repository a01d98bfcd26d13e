// The part of WatchHub that reads changes and hands them out.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/store/mvcc/skips.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::mvcc {

// Reads changes from `from` on into the pass, for the watches in `list`, or continues with that. A
// revision is handed out whole, but a long one is gathered in slices. Two things make that safe:
// watches that join the list meanwhile want nothing of this revision (RunLive, RunCohort), and
// targets keep their numbers.
WatchHub::Gathered WatchHub::Collect(WatchPass& pass, WatchIndex::List list, int64_t from,
                                     Budget& budget) {
  if (!pass.gathering()) {
    pass.Begin(from);
    index_.Hold();
  }
  const auto is_watched = [&](std::string_view key) {
    bool watched = false;
    index_.Visit(key, [&](uint32_t target) { watched |= index_.First(target, list) != kNone; });
    return watched;
  };
  do {
    const Revision at = pass.next();
    const Result<Revision> read = store_.Changes(
        at, at.sub > 0 ? at.main : INT64_MAX, options_.pass_bytes,
        [&](const Change& change) {
          uint32_t event = kNone;
          index_.Visit(change.kv.key, [&](uint32_t target) {
            if (index_.First(target, list) == kNone) return;
            if (event == kNone) event = pass.AddEvent(change);
            pass.AddMatch(target, event);
          });
        },
        pass.hold, is_watched);
    if (!read.ok()) {
      CHECK(read.status().code() != StatusCode::kOutOfRange,
            "changes that watches need were compacted without notice");
      Drop(pass);
      Fail(read.status());
      return Gathered::kFailed;
    }
    pass.GoOnWith(*read);
    if (read->sub > 0 && executor_.NowExact() >= budget.until) budget.steps = 0;
  } while (pass.next().sub > 0 && !Spent(budget));
  if (pass.next().sub > 0) return Gathered::kInPart;
  if (pass.empty()) {
    Drop(pass);
  } else {
    pass.Finish(pass.next().main - 1);
  }
  return Gathered::kAll;
}

void WatchHub::Drop(WatchPass& pass) {
  pass.Clear();
  index_.Release();
}

// Hands out the pass. True when that is done, or if the pass is empty.
bool WatchHub::Deliver(WatchPass& pass, Budget& budget) {
  if (pass.empty() || pass.gathering()) return true;
  const WatchIndex::List list = &pass == &live_ ? WatchIndex::kUpToDate : WatchIndex::kLate;
  do {
    while (pass.at_watch != kNone) {
      if (Spent(budget)) return false;
      const uint32_t watch = pass.at_watch;
      pass.at_watch = watches_[watch].after;
      Give(pass, watch, budget);
      if (failed_) return false;
    }
    if (!pass.NextSegment()) break;
    pass.at_watch = index_.First(pass.target(), list);
  } while (true);
  Drop(pass);
  return true;
}

void WatchHub::Give(WatchPass& pass, uint32_t watch, Budget& budget) {
  Watch& w = watches_[watch];
  Stream& s = streams_[w.stream];
  if (s.receiver == nullptr) return;
  if (&pass == &late_ && (w.place != WatchPlace::kMember || w.cohort != late_cohort_)) return;
  const Result<std::span<const std::string_view>> events =
      pass.Events({.next = w.next(),
                   .no_put = (w.flags & kNoPut) != 0,
                   .no_delete = (w.flags & kNoDelete) != 0,
                   .prev_kv = (w.flags & kPrevKv) != 0});
  if (!events.ok()) return Fail(events.status());
  if (events->empty()) return;
  if (!s.full) {
    const bool taken = s.receiver->OnEvents({.watch_id = IdOf(watch),
                                             .revision = pass.revision(),
                                             .first_revision = pass.first_revision(),
                                             .fragment = (w.flags & kFragment) != 0,
                                             .events = *events});
    if (taken) {
      events_ += events->size();
      Charge(budget, *events);
      if (&pass == &live_) ++live_given_;
      w.flags &= 63 & ~kQuiet;
      return;
    }
    if (s.receiver == nullptr) return;  // closed meanwhile
    s.full = true;
  }
  Park(watch, MUTATION("watch-full-loses") ? pass.revision() + 1 : pass.first_revision());
}

void WatchHub::EndAsCompacted(uint32_t watch, int64_t revision) {
  const int64_t id = IdOf(watch);
  const Stream& s = streams_[watches_[watch].stream];
  RemoveWatch(watch);
  if (s.receiver != nullptr) s.receiver->OnCompacted(id, revision);
}

// ---- Watches that are up to date

// A client may return from the lost revisions before this member has applied the skip. Its watch
// then seems to begin in the future. Join finds those that come later.
void WatchHub::EndSkippedWatches() {
  const std::optional<std::string> record = store_.System(kSkipsRecord);
  if (!record) return;
  const std::vector<Skip> skips = DecodeSkips(*record);
  if (skips.empty() || skips.back().to <= position_) return;
  for (uint32_t watch = 0; watch < watches_.end(); ++watch) {
    const Watch& w = watches_[watch];
    if (w.stream == kNone || w.place != WatchPlace::kSynced) continue;
    if (const int64_t end = EndOfSkipForWatch(skips, w.next())) EndAsCompacted(watch, end);
  }
}

// Deliver for the synced watches.
bool WatchHub::DeliverLive(Budget& budget) {
  if (!Deliver(live_, budget)) return false;
  if (std::exchange(live_given_, 0) >= options_.many_watches) Rest();
  return true;
}

// The length of the rest is known only in the next turn, because receivers send at the end of this
// one.
void WatchHub::Rest() {
  resting_ = true;
  executor_.Post(lifetime_.Guard([this] {
    const env::Time now = executor_.NowExact();
    const env::Duration rest = std::min(now - live_began_, options_.longest_rest);
    rest_timer_.At(now + rest, [this] {
      resting_ = false;
      turn_.Request();
    });
  }));
}

// True when the synced watches have everything that the store has.
bool WatchHub::RunLive(Budget& budget) {
  if (!DeliverLive(budget)) return false;
  for (;;) {
    if (!live_.gathering()) {
      SkipIfNoOneIsSynced();
      if (position_ >= store_.revision()) {
        Hold(nullptr);
        return true;
      }
    }
    if (resting_) return false;
    const env::Time now = executor_.NowExact();
    if (budget.steps == 0 || now > budget.until) return false;
    if (!live_.gathering()) {
      live_began_ = now;
      EndSkippedWatches();
    }
    const Gathered gathered = Collect(live_, WatchIndex::kUpToDate, position_ + 1, budget);
    if (gathered == Gathered::kFailed) return false;
    // No watch gets a part of a revision that is being gathered. One that wants it from now on is
    // behind.
    const int64_t whole = live_.next().main - (gathered == Gathered::kAll ? 1 : 0);
    position_ = std::max(position_, whole);
    if (gathered == Gathered::kInPart || !DeliverLive(budget)) return false;
  }
}

// ---- Watches that are behind

// True when no watch is left that can catch up now.
bool WatchHub::RunLate(Budget& budget) {
  if (!Deliver(late_, budget)) return false;
  for (;;) {
    StartCohorts();
    size_t checked = 0;
    while (checked < cohorts_.size() && !cohorts_[cohort_turn_].active) {
      cohort_turn_ = (cohort_turn_ + 1) % cohorts_.size();
      ++checked;
    }
    if (checked == cohorts_.size()) return true;
    if (budget.steps == 0 || executor_.NowExact() > budget.until) return false;
    const size_t cohort = late_.gathering() ? late_cohort_ : cohort_turn_;
    if (cohort == cohort_turn_) cohort_turn_ = (cohort_turn_ + 1) % cohorts_.size();
    if (!RunCohort(cohort, budget)) return false;
  }
}

void WatchHub::StartCohorts() {
  for (Cohort& cohort : cohorts_) {
    if (waiting_.empty()) return;
    if (cohort.active) continue;
    cohort.active = true;
    cohort.next = (start_lowest_ ? *waiting_.begin() : *waiting_.rbegin()).first;
    start_lowest_ = !start_lowest_;
    // The first member, because an empty cohort ends. The others follow in RunCohort.
    Join(waiting_.lower_bound({cohort.next, 0})->second,
         static_cast<size_t>(&cohort - cohorts_.data()));
  }
}

void WatchHub::Join(uint32_t watch, size_t cohort) {
  Watch& w = watches_[watch];
  if (const std::optional<std::string> record = store_.System(kSkipsRecord)) {
    if (const int64_t end = EndOfSkipForWatch(DecodeSkips(*record), w.next()))
      return EndAsCompacted(watch, std::max(end, store_.compacted_revision()));
  }
  LeavePlace(watch);
  w.place = WatchPlace::kMember;
  w.cohort = static_cast<uint8_t>(cohort) & 7;
  cohorts_[cohort].members.push_back(watch);
  ++cohorts_[cohort].size;
}

// Does one reading for the cohort, or ends it. False: the slice is used up, or the hub has failed.
bool WatchHub::RunCohort(size_t number, Budget& budget) {
  Cohort& cohort = cohorts_[number];
  const int64_t compacted = store_.compacted_revision();
  const int64_t reached = cohort.next + (MUTATION("watch-synced-early") ? 3 : 0);
  if (cohort.size == 0 || cohort.next < compacted || (reached > position_ && !late_.gathering())) {
    if (late_.gathering()) Drop(late_);
    return EndCohort(number, budget, compacted);
  }
  for (auto it = waiting_.lower_bound({cohort.next, 0});
       !late_.gathering() && it != waiting_.end() &&
       it->first <= cohort.next + options_.cohort_span;
       it = waiting_.lower_bound({cohort.next, 0})) {
    Join(it->second, number);
    if (Spent(budget)) return false;
  }
  late_cohort_ = static_cast<uint32_t>(number);
  const Gathered gathered = Collect(late_, WatchIndex::kLate, cohort.next, budget);
  if (gathered != Gathered::kAll) return false;
  cohort.next = late_.next().main;
  return Deliver(late_, budget);
}

// The members have reached the position, or what they need next is compacted. False: the slice is
// used up, and some members are left.
bool WatchHub::EndCohort(size_t number, Budget& budget, int64_t compacted) {
  Cohort& cohort = cohorts_[number];
  const bool lost = cohort.next < compacted;
  while (!cohort.members.empty()) {
    if (Spent(budget)) return false;
    const uint32_t watch = cohort.members.back();
    cohort.members.pop_back();
    const Watch& w = watches_[watch];
    if (w.place != WatchPlace::kMember || w.cohort != number || w.stream == kNone) continue;
    if (!lost) {
      MakeSynced(watch, cohort.next);
    } else if (w.next() >= compacted) {
      LeavePlace(watch);
      Wait(watch);
    } else {
      EndAsCompacted(watch, compacted);
    }
  }
  CHECK_EQ(cohort.size, 0u);
  cohort.active = false;
  std::vector<uint32_t>().swap(cohort.members);
  return true;
}

}  // namespace cairn::mvcc
