#include "src/store/mvcc/watch/watch_hub.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/store/mvcc/watch/watch_index.h"

namespace cairn::mvcc {
namespace {

constexpr std::string_view kLeastKey("\0", 1);

Status EmptyRange() {
  return {StatusCode::kInvalidArgument, Reason::kEmptyRange, "watcher range is empty"};
}
Status DuplicateId() {
  return {StatusCode::kInvalidArgument, Reason::kWatchExists,
          "duplicate watch ID provided on the stream"};
}

WatchIndex::List ListOf(WatchPlace place) {
  return place == WatchPlace::kSynced ? WatchIndex::kUpToDate : WatchIndex::kLate;
}

}  // namespace

WatchHub::WatchHub(env::Executor& executor, Store& store, const EventFormat& format,
                   WatchHubOptions options)
    : executor_(executor),
      store_(store),
      options_(options),
      seed_(executor.random().Next()),
      index_(watches_, executor.random().Next()),
      position_(store.revision()),
      live_(store, format),
      late_(store, format),
      cohorts_(options.cohorts),
      turn_(executor, [this] { RunTurn(); }) {
  CHECK(options.cohorts > 0 && options.cohorts <= kMostCohorts && options.slice_steps > 0);
  store_.observers().commit.Add(this, [this] { OnCommit(); });
  store_.observers().compaction.Add(this, [this] { OnCompaction(); });
}

WatchHub::~WatchHub() {
  store_.observers().commit.Remove(this);
  store_.observers().compaction.Remove(this);
}

// ---- Streams and watches

WatchStreamId WatchHub::Open(WatchReceiver* receiver) {
  const uint32_t stream = streams_.Add();
  streams_[stream].receiver = receiver;
  return {stream};
}

void WatchHub::Close(WatchStreamId stream) {
  Stream& s = streams_[stream.value];
  CHECK(s.receiver != nullptr, "a stream is closed once");
  s.receiver = nullptr;
  closed_.push_back(stream);
  turn_.Request();
}

Result<int64_t> WatchHub::Create(WatchStreamId stream, const WatchSpec& spec) {
  CHECK_GE(spec.start_revision, 0);
  KeyRange keys = spec.keys;
  if (keys.key.empty()) keys.key = kLeastKey;
  if (WatchIndex::IsEmpty(keys)) return EmptyRange();
  Stream& s = streams_[stream.value];
  int64_t id = spec.id;
  if (!UsableId(s, &id)) return DuplicateId();
  SkipIfNoOneIsSynced();

  const uint32_t watch = watches_.Add();
  Watch& w = watches_[watch];
  SetId(watch, id);
  w.stream = stream.value;
  w.set_next(spec.start_revision > 0 ? spec.start_revision : store_.revision() + 1);
  const auto flags = static_cast<uint8_t>(
      (spec.no_put ? kNoPut : 0) | (spec.no_delete ? kNoDelete : 0) | (spec.prev_kv ? kPrevKv : 0) |
      (spec.fragment ? kFragment : 0) | (spec.progress ? kProgress : 0) | kQuiet);
  w.flags = flags & 63;
  s.ids.Insert(Ids(), watch);
  s.last_start = std::max(s.last_start, spec.start_revision);
  if (w.next() > position_ && w.next() >= store_.compacted_revision()) {
    w.place = WatchPlace::kSynced;
    index_.Add(watch, keys, WatchIndex::kUpToDate);
  } else {
    ++s.behind;
    ++behind_;
    index_.Add(watch, keys, WatchIndex::kLate);
    Wait(watch);
  }
  return id;
}

bool WatchHub::UsableId(Stream& stream, int64_t* id) {
  if (*id != 0) return FindWatch(stream, *id) == kNone;
  while (FindWatch(stream, stream.next_id) != kNone) ++stream.next_id;
  *id = stream.next_id++;
  return true;
}

bool WatchHub::Cancel(WatchStreamId stream, int64_t id) {
  const uint32_t watch = FindWatch(streams_[stream.value], id);
  if (watch == kNone) return false;
  RemoveWatch(watch);
  return true;
}

bool WatchFilter::Takes(const Change& change) const {
  if (change.deleted ? no_delete : no_put) return false;
  const std::string_view at = change.kv.key;
  if (range_end.empty()) return at == key;
  return at >= key && (range_end == kNoEnd || at < range_end);
}

std::vector<int64_t> WatchHub::IdsOf(WatchStreamId stream) {
  const Stream& s = streams_[stream.value];
  std::vector<int64_t> ids;
  ids.reserve(s.ids.size());
  for (size_t bucket = 0; bucket < s.ids.buckets(); ++bucket) {
    for (uint32_t at = s.ids.First(bucket); at != kNone; at = Ids().Link(at)) {
      ids.push_back(IdOf(at));
    }
  }
  return ids;
}

WatchFilter WatchHub::FilterOf(WatchStreamId stream, int64_t id) {
  const uint32_t watch = FindWatch(streams_[stream.value], id);
  CHECK(watch != kNone, "the stream has this watch");
  const Watch& w = watches_[watch];
  WatchFilter filter;
  index_.KeysOf(w.target, &filter.key, &filter.range_end);
  filter.no_put = (w.flags & kNoPut) != 0;
  filter.no_delete = (w.flags & kNoDelete) != 0;
  filter.prev_kv = (w.flags & kPrevKv) != 0;
  return filter;
}

std::optional<WatchHub::SavedStream> WatchHub::Save(
    WatchStreamId stream, absl::AnyInvocable<void(const WatchSpec&)> visit) {
  Stream& s = streams_[stream.value];
  const auto busy = [](const WatchPass& pass) { return pass.gathering() || !pass.empty(); };
  if (failed_ || busy(live_) || (s.behind > 0 && busy(late_))) return std::nullopt;
  for (const int64_t id : IdsOf(stream)) {
    const Watch& w = watches_[FindWatch(s, id)];
    int64_t next = w.next();
    if (w.place == WatchPlace::kSynced) next = std::max(next, position_ + 1);
    if (w.place == WatchPlace::kMember) next = std::max(next, cohorts_[w.cohort].next);
    const WatchFilter filter = FilterOf(stream, id);
    visit({.keys = {filter.key, filter.range_end},
           .start_revision = next,
           .id = id,
           .no_put = filter.no_put,
           .no_delete = filter.no_delete,
           .prev_kv = filter.prev_kv,
           .fragment = (w.flags & kFragment) != 0,
           .progress = (w.flags & kProgress) != 0});
  }
  return SavedStream{s.next_id, s.progress_wanted};
}

void WatchHub::Restore(WatchStreamId stream, const SavedStream& saved) {
  streams_[stream.value].next_id = saved.next_id;
  if (saved.progress_wanted) RequestProgress(stream);
}

int64_t WatchHub::IdOf(uint32_t watch) const {
  const int32_t id = watches_[watch].id;
  return id == kLongId ? long_ids_.at(watch) : id;
}

void WatchHub::SetId(uint32_t watch, int64_t id) {
  const bool is_long = id <= kLongId || id > INT32_MAX;
  watches_[watch].id = is_long ? kLongId : static_cast<int32_t>(id);
  if (is_long) long_ids_[watch] = id;
}

uint64_t WatchHub::HashOfId(int64_t id) const {
  uint64_t z = (static_cast<uint64_t>(id) ^ seed_) * 0x9e3779b97f4a7c15u;
  z = (z ^ (z >> 32)) * 0xbf58476d1ce4e5b9u;
  return z ^ (z >> 29);
}

uint32_t WatchHub::FindWatch(Stream& stream, int64_t id) {
  return stream.ids.Find(Ids(), HashOfId(id), [&](uint32_t watch) { return IdOf(watch) == id; });
}

void WatchHub::Resume(WatchStreamId stream) {
  Stream& s = streams_[stream.value];
  if (!s.full) return;
  s.full = false;
  if (!s.parked.empty() && !s.resuming) {
    s.resuming = true;
    resuming_.push_back(stream);
  }
  if (s.progress_wanted) progress_.push_back(stream);
  turn_.Request();
}

void WatchHub::RequestProgress(WatchStreamId stream) {
  Stream& s = streams_[stream.value];
  if (s.progress_wanted) return;
  s.progress_wanted = true;
  progress_.push_back(stream);
  turn_.Request();
}

void WatchHub::NotifyProgress(WatchStreamId stream) {
  Stream& s = streams_[stream.value];
  if (s.notifying) return;
  s.notifying = true;
  s.notify_bucket = 0;
  notifying_.push_back(stream);
  turn_.Request();
}

WatchStats WatchHub::stats() const {
  return {.streams = streams_.size(),
          .watches = watches_.size(),
          .behind = behind_,
          .events = events_,
          .position = watches_.size() > 0 ? position_ : store_.revision()};
}

// ---- From place to place

void WatchHub::Wait(uint32_t watch) {
  Watch& w = watches_[watch];
  w.place = WatchPlace::kWaiting;
  waiting_.emplace(w.next(), watch);
  turn_.Request();
}

// Removes the watch from the lists of its place, but not from its target's list.
void WatchHub::LeavePlace(uint32_t watch) {
  Watch& w = watches_[watch];
  if (w.place == WatchPlace::kWaiting) {
    waiting_.erase({w.next(), watch});
  } else if (w.place == WatchPlace::kMember) {
    --cohorts_[w.cohort].size;
  }
}

void WatchHub::MakeSynced(uint32_t watch, int64_t next) {
  Watch& w = watches_[watch];
  CHECK_GT(next, position_);
  StepOver(watch);
  LeavePlace(watch);
  w.set_next(std::max(w.next(), next));
  w.place = WatchPlace::kSynced;
  index_.Move(watch, WatchIndex::kLate, WatchIndex::kUpToDate);
  Stream& s = streams_[w.stream];
  --behind_;
  if (--s.behind == 0 && s.progress_wanted) progress_.push_back({w.stream});
}

// The watch's stream has no room. It goes on at `next` once there is some.
void WatchHub::Park(uint32_t watch, int64_t next) {
  Watch& w = watches_[watch];
  Stream& s = streams_[w.stream];
  StepOver(watch);
  LeavePlace(watch);
  if (w.place == WatchPlace::kSynced) {
    index_.Move(watch, WatchIndex::kUpToDate, WatchIndex::kLate);
    ++s.behind;
    ++behind_;
  }
  w.set_next(next);
  w.place = WatchPlace::kParked;
  s.parked.push_back(watch);
}

void WatchHub::RemoveWatch(uint32_t watch) {
  Watch& w = watches_[watch];
  Stream& s = streams_[w.stream];
  StepOver(watch);
  LeavePlace(watch);
  index_.Remove(watch, ListOf(w.place));
  s.ids.Erase(Ids(), watch);
  if (w.place != WatchPlace::kSynced) {
    --behind_;
    if (--s.behind == 0 && s.progress_wanted) {
      progress_.push_back({w.stream});
      turn_.Request();
    }
  }
  if (w.id == kLongId) long_ids_.erase(watch);
  watches_.Remove(watch);
}

void WatchHub::StepOver(uint32_t watch) {
  for (WatchPass* pass : {&live_, &late_}) {
    if (pass->at_watch == watch) pass->at_watch = watches_[watch].after;
  }
}

// ---- The turn

// Without synced watches, nobody needs what has been committed.
void WatchHub::SkipIfNoOneIsSynced() {
  if (watches_.size() == behind_) position_ = store_.revision();
}

void WatchHub::OnCommit() {
  if (watches_.size() > 0) turn_.Request();
}

void WatchHub::RunTurn() {
  if (failed_) return;
  const bool lagging = store_.revision() - position_ > options_.lagging_revisions;
  const env::Duration slice = lagging ? options_.lagging_slice : options_.live_slice;
  Budget live{executor_.NowExact() + slice, options_.slice_steps};
  const bool all_given = RunLive(live);
  bool done = all_given || resting_;  // the end of a rest asks for the next turn
  Budget late{executor_.NowExact() + options_.late_slice, options_.slice_steps};
  if (all_given && !failed_) done = RunProgress(late);
  if (!failed_) done = RunHousekeeping(late) && done;
  if (!failed_) done = RunLate(late) && done;
  if (failed_) return;
  if (!done) {
    AskForMore();
  } else if (all_given && !progress_.empty()) {
    turn_.Request();  // watches that were behind may be synced now
  }
}

void WatchHub::AskForMore() {
  if (more_asked_) return;
  more_asked_ = true;
  executor_.Post(lifetime_.Guard([this] {
    more_asked_ = false;
    turn_.Request();
  }));
}

// False: one more step may be made. Each slice makes at least one.
bool WatchHub::Spent(Budget& budget) const {
  constexpr uint32_t kStepsPerClockCheck = 32;
  if (budget.steps == 0) return true;
  --budget.steps;
  if (budget.steps % kStepsPerClockCheck == 0 && executor_.NowExact() >= budget.until)
    budget.steps = 0;
  return false;
}

// Receivers copy what they are given, and copying a megabyte takes longer than many hand-overs.
void WatchHub::Charge(Budget& budget, std::span<const std::string_view> events) const {
  constexpr size_t kStepBytes = 16 << 10;
  size_t bytes = 0;
  for (const std::string_view event : events) bytes += event.size();
  if (bytes < kStepBytes) return;
  budget.steps -= static_cast<uint32_t>(std::min<size_t>(budget.steps, bytes / kStepBytes));
  if (executor_.NowExact() >= budget.until) budget.steps = 0;
}

void WatchHub::Fail(const Status& why) {
  if (failed_) return;
  failed_ = true;
  if (failure_observer_) failure_observer_(why);
}

// Keeps readable what the synced watches have not been given yet. They are not to blame for the
// delay, unlike watches that are behind. The new hold replaces the old one, so removal never waits
// for more than is on its way.
void WatchHub::OnCompaction() {
  if (failed_) return;
  if (!live_.gathering()) SkipIfNoOneIsSynced();
  const bool on_its_way = live_.gathering() || !live_.empty();
  const int64_t given = on_its_way ? live_.from() - 1 : position_;
  // The entry may have skipped revisions, which the store shows only after its commit.
  const bool needed = given < store_.revision() || watches_.size() > behind_;
  Hold(needed ? store_.HoldChanges(given) : nullptr);
  if (needed) turn_.Request();
}

void WatchHub::Hold(std::unique_ptr<ChangesHold> hold) {
  live_.hold = hold.get();
  held_ = std::move(hold);
}

// Looks after streams that have room again, and removes the watches of closed ones.
bool WatchHub::RunHousekeeping(Budget& budget) {
  while (!resuming_.empty()) {
    const uint32_t stream = resuming_.back().value;
    Stream& s = streams_[stream];
    while (s.resuming && !s.full && !s.parked.empty()) {
      if (Spent(budget)) return false;
      const uint32_t watch = s.parked.back();
      s.parked.pop_back();
      const Watch& w = watches_[watch];
      if (w.stream == stream && w.place == WatchPlace::kParked) Wait(watch);
    }
    if (s.parked.empty()) std::vector<uint32_t>().swap(s.parked);
    s.resuming = false;
    resuming_.pop_back();
  }
  while (!closed_.empty()) {
    Stream& s = streams_[closed_.back().value];
    for (size_t bucket = s.ids.buckets(); s.ids.size() > 0;) {
      if (Spent(budget)) return false;
      bucket = std::min(bucket, s.ids.buckets());
      while (s.ids.First(bucket - 1) == kNone) --bucket;
      RemoveWatch(s.ids.First(bucket - 1));
    }
    streams_.Remove(closed_.back().value);
    closed_.pop_back();
  }
  return true;
}

// ---- Progress. Runs only when everything in the store has been given out, so position_ is the
// store's revision.

bool WatchHub::RunProgress(Budget& budget) {
  while (!progress_.empty()) {
    const WatchStreamId stream = progress_.back();
    progress_.pop_back();
    if (streams_[stream.value].progress_wanted) AnswerProgress(stream);
    if (Spent(budget)) return false;
  }
  while (!notifying_.empty()) {
    if (!NotifyStream(notifying_.back(), budget)) return false;
    streams_[notifying_.back().value].notifying = false;
    notifying_.pop_back();
  }
  return true;
}

void WatchHub::AnswerProgress(WatchStreamId stream) {
  Stream& s = streams_[stream.value];
  if (s.receiver == nullptr || s.ids.size() == 0) {
    s.progress_wanted = false;
    return;
  }
  if (s.behind > 0 || s.full) return;  // tried again when that has changed
  if (s.last_start > position_ + 1) {
    for (size_t bucket = 0; bucket < s.ids.buckets(); ++bucket) {
      for (uint32_t at = s.ids.First(bucket); at != kNone; at = watches_[at].same_bucket) {
        if (watches_[at].next() <= position_ + 1) continue;
        s.progress_wanted = false;
        return;
      }
    }
    s.last_start = 0;  // no watch begins in the future any more
  }
  if (s.receiver->OnProgress(kAllWatches, position_)) {
    s.progress_wanted = false;
  } else {
    s.full = true;
  }
}

bool WatchHub::NotifyStream(WatchStreamId stream, Budget& budget) {
  Stream& s = streams_[stream.value];
  if (!s.notifying) return true;
  for (; s.notify_bucket < s.ids.buckets(); ++s.notify_bucket) {
    if (Spent(budget)) return false;
    for (uint32_t at = s.ids.First(s.notify_bucket); at != kNone; at = watches_[at].same_bucket) {
      if (s.receiver == nullptr) return true;
      Watch& w = watches_[at];
      if ((w.flags & kProgress) == 0) continue;
      const bool due =
          (w.flags & kQuiet) != 0 && w.place == WatchPlace::kSynced && w.next() <= position_ + 1;
      if (due && !s.full) s.full = !s.receiver->OnProgress(IdOf(at), position_);
      w.flags |= kQuiet;
    }
  }
  return true;
}

}  // namespace cairn::mvcc
