#include "src/services/mount/cleaner/snapshotter.h"

#include <absl/time/time.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "src/base/log.h"
#include "src/services/frontend/retention.h"

namespace cairn::mount {
namespace {

using frontend::Retention;

constexpr env::Duration kMaxFlushWait = env::seconds(10);
constexpr env::Duration kFlushPoll = env::milliseconds(5);
constexpr env::Duration kBetweenRepeats = env::milliseconds(10);

std::vector<SessionId> Unflushed(const Machine& machine, uint64_t flush) {
  std::vector<SessionId> late;
  for (const auto& [id, session] : machine.sessions()) {
    if (session.flushed < flush && !session.read_only && !session.evicted && !session.is_operator())
      late.push_back(id);
  }
  return late;
}

// A schedule takes one snapshot in each interval.
int64_t IntervalOf(const Schedule& schedule, const Retention& rule, int64_t time) {
  if (schedule.every_seconds > 0) return time / schedule.every_seconds;
  uint8_t shortest = 0;
  while (rule.counts.at(shortest) == 0) ++shortest;
  return Retention::NumberOf(std::max(static_cast<Retention::Period>(shortest), Retention::kHourly),
                             time);
}

// It counts from its own last step, and not from full hours. So a snapshot that has given way is not
// replaced at once, and a short-lived file system never gets one. A wrong clock may have set that time.
bool DefaultMustWait(const Snapshots& snapshots, int64_t now) {
  constexpr int64_t kHourSeconds = 3600;
  const SnapshotState& state = snapshots.state();
  const int64_t every = state.schedule.every_seconds;
  return std::abs(now - state.default_since) < (every > 0 ? every : kHourSeconds) ||
         snapshots.all().size() >= kMaxScheduled;
}

}  // namespace

env::Routine<Result<std::vector<SessionId>>> FlushAndSnapshot(env::Executor& executor,
                                                              replica::Replica& replica,
                                                              const Machine& machine,
                                                              const cmd::TakeSnapshot& take,
                                                              env::Time deadline) {
  const env::Time until = executor.Now() + std::min((deadline - executor.Now()) / 2, kMaxFlushWait);
  const std::string ask = EncodeCommand(cmd::Flush()), command = EncodeCommand(take);
  const Status asked = co_await background::Propose(replica, ask, deadline);
  if (!asked.ok()) co_return asked;
  const uint64_t flush = machine.head().flushes;
  std::vector<SessionId> late = Unflushed(machine, flush);
  const auto may_answer = [&](SessionId id) { return !machine.sessions().at(id).lapsed; };
  while (std::ranges::any_of(late, may_answer) && executor.Now() < until) {
    co_await env::Sleep(executor, kFlushPoll);
    late = Unflushed(machine, flush);
  }
  const Status taken = co_await background::Propose(replica, command, deadline);
  if (!taken.ok()) co_return taken;
  if (!late.empty()) {
    log::Warn("a snapshot may lack the last changes of mounts that have not answered",
              {{"snapshot", take.name}, {"sessions", late.size()}});
  }
  co_return late;
}

env::Routine<Status> ProposeUntilApplied(env::Executor& executor, replica::Replica& replica,
                                         const Command& command, env::Time deadline) {
  const env::Time until = executor.Now() + (deadline - executor.Now()) / 2;
  const std::string bytes = EncodeCommand(command);
  for (;;) {
    const Status applied = co_await background::Propose(replica, bytes, deadline);
    if (applied.code() != StatusCode::kOutOfRange || executor.Now() >= until) co_return applied;
    co_await env::Sleep(executor, kBetweenRepeats);
  }
}

std::optional<Command> NextBySchedule(const Snapshots& snapshots, int64_t now, bool may_remove) {
  const Schedule& schedule = snapshots.state().schedule;
  const Result<Retention> rule = Retention::Parse(schedule.rule());
  if (!rule.ok()) return std::nullopt;
  std::vector<uint64_t> numbers;
  std::vector<int64_t> times;
  for (auto at = snapshots.all().rbegin(); at != snapshots.all().rend(); ++at) {
    if (!at->second.scheduled) continue;
    numbers.push_back(at->first);
    times.push_back(at->second.time);
  }
  const std::vector<bool> keeps = rule->Keeps(times);
  for (size_t i = keeps.size(); may_remove && i-- > 0;) {
    if (!keeps[i]) return cmd::RemoveSnapshot{numbers[i], schedule.keep};
  }
  if (schedule.is_default() && DefaultMustWait(snapshots, now)) return std::nullopt;
  for (const int64_t time : times) {
    if (IntervalOf(schedule, *rule, time) == IntervalOf(schedule, *rule, now)) return std::nullopt;
  }
  return cmd::TakeSnapshot{
      absl::FormatTime("auto-%Y-%m-%d-%H%M%S", absl::FromUnixSeconds(now), absl::UTCTimeZone()),
      now, true};
}

}  // namespace cairn::mount
