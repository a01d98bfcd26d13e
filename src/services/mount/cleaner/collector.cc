#include "src/services/mount/cleaner/collector.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <utility>
#include <vector>

#include "src/cluster/member/store_handle.h"
#include "src/objects/ledger/expiry.h"
#include "src/services/mount/cleaner/snapshotter.h"

namespace cairn::mount {
namespace {

constexpr size_t kInodesAtOnce = 128;
constexpr env::Duration kFillStall = env::seconds(120);
constexpr env::Duration kClonePollInterval = env::seconds(1);

}  // namespace

background::Job Collector::Make(const char* name, const char* unit, Pass (Collector::*pass)(Job&),
                                bool open) {
  return {runner_, name, unit, std::bind_front(pass, this), [this, open] {
            return parts_.replica.leader() == parts_.self && parts_.IsOpen() == open &&
                   !parts_.machine.head().incomplete() && parts_.own.serves();
          }};
}

// After a restore, `files` is of another moment. It may have dropped segments that these records name.
Collector::Pass Collector::Open(Job& job) {
  const Status fresh = co_await background::ReadIndex(parts_.replica, parts_.Deadline());
  if (!fresh.ok()) co_return fresh;
  // Only a cmd::Fill may open it. This one marks it as incomplete.
  if (!parts_.own.record().origin.empty() && parts_.machine.head().life == 0) {
    const Command mark = cmd::Fill();
    co_return co_await parts_.Propose(mark);
  }
  background::Pages records = parts_.Read(Table::kSegments, kSegmentsAtOnce, /*values=*/true);
  for (;;) {
    co_await records.Next();
    if (!records.status().ok() || parts_.IsOpen()) co_return records.status();
    if (records.empty()) break;
    std::vector<NewSegment> segments;
    for (const auto& record : records) {
      Segment segment;
      if (!DecodeRecord(record.value, &segment)) co_return DamagedRecord();
      segments.push_back({NumberIn(record.key, 0), segment.slice});
    }
    const Status reclaimed =
        co_await parts_.files.Reclaim(parts_.cluster, parts_.group, segments, parts_.Deadline());
    if (!reclaimed.ok()) co_return reclaimed;
    job.Advance(segments.size());
  }
  if (parts_.options.default_schedule && parts_.machine.head().life == 0) {
    const Status begun = co_await BeginDefaultSchedule(parts_.host, parts_.own, parts_.Deadline());
    if (!begun.ok()) co_return begun;
  }
  const cmd::Open open{parts_.cluster.value, parts_.executor.random().Next() | 1,
                       parts_.executor.UnixNanos(), /*upgraded=*/true};
  co_return co_await parts_.Propose(open);
}

// It only keeps an incomplete file system from being forgotten: the status shows this job.
Collector::Pass Collector::AwaitFill(Job&) {
  const int64_t revision = parts_.store.revision();
  co_await env::Sleep(parts_.executor, kFillStall);
  if (parts_.store.revision() != revision) co_return OkStatus();
  co_return Status(StatusCode::kAborted,
                   "it makes no progress; if it has ended, run it again or use `cairn fs rm`");
}

// A new file system needs it too. An Open cannot switch the rules on, because 0.5.0 must read it.
Collector::Pass Collector::Upgrade(Job& job) {
  const version::Versions& versions = parts_.own.versions();
  const Machine& machine = parts_.machine;
  for (; machine.head().counted != UINT64_MAX || !machine.HasNewestRules(versions); job.Advance()) {
    const cmd::Upgrade upgrade{.merges = true,
                               .locking_readers = versions.Allows(kLockingReadersVersion)};
    const Status counted = co_await parts_.Propose(upgrade);
    if (!counted.ok()) co_return counted;
  }
  co_return OkStatus();
}

// An orphan goes with its last release. So only the end of a session leaves one behind.
Collector::Pass Collector::ReapOrphans(Job& job) {
  const uint64_t ended = parts_.machine.head().last_session - parts_.machine.sessions().size();
  if (parts_.machine.head().counts.orphans == 0) ended_sessions_ = ended;
  if (ended_sessions_ == ended) co_return OkStatus();
  background::Pages orphans = parts_.Read(Table::kOrphans, kInodesAtOnce);
  for (;;) {
    co_await orphans.Next();
    if (orphans.empty()) break;
    cmd::Reap reap;
    for (const auto& orphan : orphans) {
      const uint64_t ino = NumberIn(orphan.key, 0);
      Node node;
      const Result<bool> found = ReadRecord(parts_.store, KeyOf(Table::kNodes, ino), &node);
      if (!found.ok() || !IsHeld(node, parts_.machine.sessions())) reap.orphans.emplace_back(ino);
    }
    if (reap.orphans.empty()) continue;
    const Status reaped = co_await parts_.Propose(reap);
    if (!reaped.ok()) co_return reaped;
    job.Advance(reap.orphans.size());
  }
  if (orphans.status().ok()) ended_sessions_ = ended;
  co_return orphans.status();
}

Collector::Pass Collector::ReapRemains(Job& job) {
  for (; !parts_.machine.head().abandoned.empty(); job.Advance()) {
    const cmd::Reap reap;
    const Status reaped = co_await parts_.Propose(reap);
    if (!reaped.ok()) co_return reaped;
  }
  if (parts_.machine.head().counts.remains == 0) co_return OkStatus();
  background::Pages remains = parts_.Read(Table::kRemains, kInodesAtOnce);
  for (;; job.Advance()) {
    co_await remains.Next();
    if (remains.empty()) co_return remains.status();
    cmd::Reap reap;
    for (const auto& record : remains) reap.remains.emplace_back(NumberIn(record.key, 0));
    const Status reaped = co_await parts_.Propose(reap);
    if (!reaped.ok()) co_return reaped;
    remains.MoveTo(remains.front().key);  // a large file takes several entries
  }
}

Collector::Pass Collector::FreeDead(Job& job) {
  if (parts_.machine.head().counts.dead == 0) co_return OkStatus();
  background::Pages dead = parts_.Read(Table::kDead, kSegmentsAtOnce);
  for (;;) {
    co_await dead.Next();
    if (dead.empty()) co_return dead.status();
    cmd::Forget forget;
    for (const auto& record : dead) forget.segments.push_back(NumberIn(record.key, 0));
    Status status =
        co_await parts_.files.Disclaim(parts_.group, forget.segments, parts_.Deadline());
    if (status.ok()) status = co_await parts_.Propose(forget);
    if (!status.ok()) co_return status;
    job.Advance(forget.segments.size());
  }
}

// The clock only decides when. A segment that comes later is refused, and written again.
Collector::Pass Collector::RaiseFloor(Job& job) {
  const cmd::Sweep raise{.floor = next_floor_};
  const Result<Claims> claims =
      co_await parts_.files.List(parts_.group, parts_.machine.head().floor, raise.floor);
  if (!claims.ok()) co_return claims.status();
  job.PauseFor(parts_.options.sweep_delay);
  next_floor_ = claims->last;
  if (claims->numbers.empty()) co_return OkStatus();
  const Status raised = co_await parts_.Propose(raise);
  if (raised.ok()) sweep_.RunSoon();
  co_return raised;
}

// Below the floor, a segment that has no record now will never get one. So the records are read after
// the floor, however long `files` takes to answer in between.
Collector::Pass Collector::Sweep(Job& job) {
  while (parts_.machine.head().swept < parts_.machine.head().floor) {
    const uint64_t swept = parts_.machine.head().swept, floor = parts_.machine.head().floor;
    const Result<Claims> claims = co_await parts_.files.List(parts_.group, swept, floor);
    if (!claims.ok()) co_return claims.status();
    job.PauseFor(parts_.options.sweep_delay);
    const uint64_t last = std::min(floor, claims->last);
    if (last <= swept) break;
    const std::vector<uint64_t>& numbers = claims->numbers;
    const cmd::Sweep sweep{.swept = numbers.size() == kSegmentsAtOnce ? numbers.back() : last};
    std::vector<uint64_t> unnamed;
    for (const uint64_t number : numbers) {
      Segment segment;
      const Result<bool> named =
          ReadRecord(parts_.store, KeyOf(Table::kSegments, number), &segment);
      if (!named.ok()) co_return named.status();
      if (!*named) unnamed.push_back(number);
    }
    Status status;
    if (!unnamed.empty())
      status = co_await parts_.files.Disclaim(parts_.group, unnamed, parts_.Deadline());
    if (status.ok()) status = co_await parts_.Propose(sweep);
    if (!status.ok()) co_return status;
    job.Advance(unnamed.size());
  }
  co_return OkStatus();
}

Collector::Pass Collector::EndLapsed(Job& job) {
  job.PauseFor({});  // it must see each session that returns
  // While another member led, a session may have returned and lapsed again.
  if (std::exchange(term_, parts_.replica.term()) != parts_.replica.term()) lapsed_since_.clear();
  const env::Time now = parts_.executor.Now();
  std::map<SessionId, env::Time> lapsed;
  std::optional<cmd::Evict> evict;
  for (const auto& [id, session] : parts_.machine.sessions()) {
    if (!session.lapsed) continue;
    lapsed[id] = lapsed_since_.try_emplace(id, now).first->second;
    if (!evict && now - lapsed[id] >= parts_.options.end_lapsed_after) evict = cmd::Evict{id};
  }
  lapsed_since_ = std::move(lapsed);
  if (!evict) co_return OkStatus();
  co_return co_await parts_.Propose(*evict);
}

Collector::Pass Collector::FollowSchedule(Job&) {
  const Snapshots& snapshots = parts_.machine.snapshots();
  if (snapshots.state().schedule.keep.empty() || parts_.IsFenced()) co_return OkStatus();
  std::optional<int64_t> now_ms = parts_.host.UseClock().ReachedMs();
  std::optional<Command> next = now_ms ? NextBySchedule(snapshots, *now_ms / 1000) : std::nullopt;
  if (next && std::holds_alternative<cmd::RemoveSnapshot>(*next)) {
    const auto asked = parts_.files.ReadStore<bool>([cluster = parts_.cluster](mvcc::Store& files) {
      return objects::MayDeleteByAge(files, cluster);
    });
    const Result<bool> may_remove = co_await asked;
    next = NextBySchedule(snapshots, *now_ms / 1000, may_remove.ok() && *may_remove);
  }
  if (next && std::holds_alternative<cmd::RemoveSnapshot>(*next)) {
    const Status removed =
        co_await ProposeUntilApplied(parts_.executor, parts_.replica, *next, parts_.Deadline());
    if (removed.code() != StatusCode::kOutOfRange) co_return removed;
    // A mount holds the removal up, so a later pass repeats it. The next snapshot must not wait.
    now_ms = parts_.host.UseClock().ReachedMs();
    next = now_ms ? NextBySchedule(snapshots, *now_ms / 1000, /*may_remove=*/false) : std::nullopt;
  }
  if (!next) co_return OkStatus();
  const auto taken =
      co_await FlushAndSnapshot(parts_.executor, parts_.replica, parts_.machine,
                                std::get<cmd::TakeSnapshot>(*next), parts_.Deadline());
  co_return taken.status();
}

Collector::Pass Collector::RemoveSnapshotsOfClones(Job& job) {
  job.PauseFor(kClonePollInterval);
  std::map<uint64_t, GroupId> clones;
  for (const auto& [number, snapshot] : parts_.machine.snapshots().all()) {
    const std::string_view name = snapshot.name;
    if (!name.starts_with(kClonePrefix)) continue;
    std::from_chars(name.data() + kClonePrefix.size(), name.data() + name.size(),
                    clones[number].value);
  }
  for (const auto& [number, clone] : clones) {
    const bool left_over = co_await IsFilledOrRemoved(clone);
    if (!left_over) continue;
    const Command remove = cmd::RemoveSnapshot{number};
    const Status removed =
        co_await ProposeUntilApplied(parts_.executor, parts_.replica, remove, parts_.Deadline());
    if (!removed.ok() && removed.code() != StatusCode::kOutOfRange) co_return removed;
  }
  co_return OkStatus();
}

// Both states are final, so an old view of the map or the clone only delays the removal.
env::Routine<bool> Collector::IsFilledOrRemoved(GroupId clone) {
  if (IsRemovedFileSystem(parts_.host.stores(), clone)) co_return true;
  if (parts_.host.stores().Find(clone) == nullptr) co_return false;
  const env::Future<Result<bool>> asked;
  const auto reader = [](member::StoreCopy& copy, const auto& back) {
    back(Machine::Of(copy.kind_applier()).head().life != 0);
  };
  member::StoreHandle(parts_.host, clone).Post<bool>(parts_.Deadline(), reader, asked.Setter());
  const Result<bool> filled = co_await asked;
  co_return filled.ok() && *filled;
}

Collector::Pass Collector::Prune(Job& job) {
  const cmd::Prune prune;
  for (; !parts_.machine.snapshots().state().prune_from.empty(); job.Advance()) {
    const Status pruned = co_await parts_.Propose(prune);
    if (!pruned.ok()) co_return pruned;
  }
  co_return OkStatus();
}

}  // namespace cairn::mount
