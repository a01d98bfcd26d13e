#include "src/store/lease/keeper.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/mutation.h"

namespace cairn::lease {
namespace {

using env::Duration;
using env::Time;

// For two clocks, each within 0.05% of the true speed.
constexpr int64_t kClockMargin = 1000;  // one part in 1000
// Longer times, over 30 years, are not counted: the lease does not end.
constexpr int64_t kEndless = 1'000'000'000;
// The number of timers to check in one slice.
constexpr size_t kChecksPerSlice = 2048;
// Timers are checked in groups of this size, so that their cache misses overlap.
constexpr size_t kChecksAtOnce = 16;

Time TimeAfter(Time from, int64_t seconds) {
  if (seconds > kEndless) return Time::Never();
  const Duration time = env::seconds(seconds);
  return from + time + time / kClockMargin;
}

}  // namespace

Keeper::Keeper(env::Executor& executor, Lessor& lessor, KeeperLog& log,
               const KeeperOptions& options)
    : executor_(executor),
      lessor_(lessor),
      log_(log),
      options_(options),
      restore_turn_(executor, [this] { ProposeRestores(); }) {
  lessor_.SetObserver(this);
}

Keeper::~Keeper() { lessor_.SetObserver(nullptr); }

// ---- Beginning and end ----

void Keeper::OnRole(std::optional<Term> term) {
  if (term_.has_value() && term != term_) End();
}

void Keeper::Begin(Term term) {
  if (term_.has_value()) End();
  term_ = term;
  began_ = executor_.NowExact();
  last_tick_ = to_apply_since_ = executor_.Now();
  to_apply_ = 0;
  held_up_until_ = {};
  armed_ = 0;
  OnTick();
}

void Keeper::End() {
  term_.reset();
  tick_timer_.Cancel();
  for (Shard& shard : shards_) shard = Shard();
  ready_.clear();
  failed_.clear();
  restores_.clear();
  in_flight_ = 0;
  waiting_.clear();  // They get no answer and ask the next leader.
}

void Keeper::ScheduleTick() {
  tick_timer_.After(options_.tick, [this] { OnTick(); });
}

void Keeper::OnTick() {
  const Time now = executor_.Now();
  keys_since_tick_ = 0;
  held_up_ = HeldUp();
  // A store without leases has no timer, because a process may have a thousand such stores.
  if (lessor_.count() > 0 || held_up_ || !failed_.empty()) ScheduleTick();
  if (held_up_) return;
  for (size_t i = 0; i < shards_.size(); ++i) {
    Shard& shard = shards_[i];
    if (shard.ready || shard.queue.empty() || shard.queue.front().at > now) continue;
    shard.ready = true;
    ready_.push_back(i);
  }
  Work();
}

// After a delay, keep-alives that arrived in time must be handled first.
bool Keeper::HeldUp() {
  const Time now = executor_.Now();
  read_until_.reset();
  const bool late = now - std::exchange(last_tick_, now) > options_.held_up;
  const KeeperLog::Progress progress = log_.progress();
  if (progress.applied >= to_apply_) {
    to_apply_ = progress.committed;
    to_apply_since_ = now;
  } else if (now - to_apply_since_ > options_.held_up) {
    held_up_until_ = now + options_.allowance;
  }
  return late || now < held_up_until_;
}

// ---- Time ----

Duration Keeper::CheckpointPeriod(int64_t ttl) const {
  if (ttl > kEndless) return options_.max_checkpoint_period;
  return std::clamp<Duration>(env::seconds(ttl) / 2, options_.min_checkpoint_period,
                              options_.max_checkpoint_period);
}

// Rounded up, so that a count that starts from it is never too short.
int64_t Keeper::SecondsLeft(const Timer& timer, Time now) const {
  if (timer.ends == Time::Never()) return kMaxTtl;
  if (timer.ends <= now) return 0;
  return (timer.ends - now + env::seconds(1) - Duration(1)) / env::seconds(1);
}

void Keeper::Queue(Shard& shard, Timer& timer, int64_t id, Time at) {
  timer.queued = at;
  if (at == Time::Never()) return;
  shard.queue.push_back({at, id});
  std::push_heap(shard.queue.begin(), shard.queue.end());
}

// Leases that end early leave their place in the queue. This limits the queue to twice the size
// that it needs.
void Keeper::Compact(Shard& shard) {
  if (shard.passed < 64 || shard.passed * 2 < shard.queue.size()) return;
  std::erase_if(shard.queue, [&](const Due& due) {
    const auto found = shard.timers.find(due.id);
    return found == shard.timers.end() || found->second.queued != due.at;
  });
  std::make_heap(shard.queue.begin(), shard.queue.end());
  shard.passed = 0;
}

// No checkpoint just before the end. With a period that divides the TTL, every lease would
// otherwise get one more checkpoint within the clock margin before it ends.
Time Keeper::NextCheck(const Timer& timer, int64_t ttl, Time at) const {
  if (ttl > kEndless) return std::min(timer.ends, at);
  return timer.ends <= at + env::seconds(ttl) / kClockMargin + options_.tick ? timer.ends : at;
}

Time Keeper::FirstCheck(const Timer& timer, int64_t ttl) const {
  return NextCheck(timer, ttl, executor_.Now() + CheckpointPeriod(ttl));
}

std::optional<Time> Keeper::EndOf(int64_t id) const {
  const Shard& shard = shards_[Lessor::ShardOf(id)];
  const auto found = shard.timers.find(id);
  if (found == shard.timers.end()) return std::nullopt;
  return found->second.ends;
}

Keeper::Timer& Keeper::Arm(int64_t id, const Lessor::Lease& lease) {
  Shard& shard = ShardFor(id);
  const auto [at, made] = shard.timers.try_emplace(id);
  Timer& timer = at->second;
  if (!made) return timer;
  const bool checkpointed = lease.remaining != 0 && !MUTATION("lease-starts-again");
  const int64_t left = checkpointed ? lease.remaining : lease.ttl;
  timer.ends = TimeAfter(began_ + options_.allowance, left);
  timer.lowered = lease.remaining != 0;
  Queue(shard, timer, id, FirstCheck(timer, lease.ttl));
  return timer;
}

Keeper::Timer* Keeper::Find(int64_t id) {
  Shard& shard = ShardFor(id);
  if (const auto found = shard.timers.find(id); found != shard.timers.end()) return &found->second;
  if (armed_ == shards_.size()) return nullptr;
  const std::optional<Lessor::Lease> lease = lessor_.Find(id);
  return lease.has_value() ? &Arm(id, *lease) : nullptr;
}

void Keeper::ArmShard(size_t number) {
  lessor_.VisitShard(number, [this](int64_t id, const Lessor::Lease& lease) { Arm(id, lease); });
}

void Keeper::OnGranted(int64_t id, int64_t ttl) {
  if (!term_.has_value()) return;
  if (!tick_timer_.waiting()) {
    last_tick_ = executor_.Now();
    ScheduleTick();
  }
  Shard& shard = ShardFor(id);
  Timer& timer = shard.timers[id];
  // The start time of this turn would be too early: the client may have sent the request after it.
  timer.ends = TimeAfter(executor_.NowExact(), ttl);
  Queue(shard, timer, id, FirstCheck(timer, ttl));
}

void Keeper::OnRemoved(int64_t id) {
  if (!term_.has_value()) return;
  Shard& shard = ShardFor(id);
  if (const auto found = shard.timers.find(id); found != shard.timers.end()) {
    if (found->second.queued != Time::Never()) ++shard.passed;
    shard.timers.erase(found);
    Compact(shard);
  }
  if (auto waiting = waiting_.extract(id); !waiting.empty()) {
    for (Answer& answer : waiting.mapped()) answer(EncodeKeepAliveAnswer(0));
  }
}

// ---- Work ----

void Keeper::Work() {
  if (!term_.has_value()) return;
  if (armed_ < shards_.size()) {
    ArmShard(armed_++);
  } else if (!held_up_ && in_flight_ < options_.max_in_flight_weight) {
    Batch batch;
    Gather(&batch);
    Propose(std::move(batch));
  }
  const bool retry = !failed_.empty() && executor_.Now() >= failed_until_;
  if (armed_ < shards_.size() || ((!ready_.empty() || retry) && MayGoOn())) PostWork();
}

// Whether more can be done before the next tick.
bool Keeper::MayGoOn() const {
  if (held_up_ || in_flight_ >= options_.max_in_flight_weight) return false;
  return keys_since_tick_ < options_.max_entry_weight || !log_.progress().pressed;
}

void Keeper::PostWork() {
  if (std::exchange(work_posted_, true)) return;
  executor_.Post(lifetime_.Guard([this] {
    work_posted_ = false;
    Work();
  }));
}

// Collects up to one entry's worth of due work from the shards that are ready.
void Keeper::Gather(Batch* batch) {
  const Time now = executor_.Now();
  const auto full = [&] {
    return batch->weight() >= options_.max_entry_weight || batch->checked >= kChecksPerSlice;
  };
  if (now >= failed_until_) {
    while (!failed_.empty() && !full()) {
      const int64_t id = failed_.back();
      failed_.pop_back();
      ++batch->checked;
      // If the lease was revoked and its id granted again, it is another lease now.
      const Shard& shard = ShardFor(id);
      const auto found = shard.timers.find(id);
      if (found != shard.timers.end() && found->second.ending) AddEnding(id, batch);
    }
  }
  while (!ready_.empty() && !full()) {
    Shard& shard = shards_[ready_.back()];
    std::array<Due, kChecksAtOnce> some;
    while (!full() && !shard.queue.empty() && shard.queue.front().at <= now) {
      size_t n = 0;
      for (; n < some.size() && !shard.queue.empty() && shard.queue.front().at <= now; ++n) {
        some[n] = shard.queue.front();
        shard.timers.prefetch(some[n].id);
        lessor_.Prefetch(some[n].id);
        std::pop_heap(shard.queue.begin(), shard.queue.end());
        shard.queue.pop_back();
      }
      for (size_t i = 0; i < n; ++i) {
        const Due& due = some[i];
        if (full()) {  // put its place back unchanged
          shard.queue.push_back(due);
          std::push_heap(shard.queue.begin(), shard.queue.end());
          continue;
        }
        ++batch->checked;
        const auto found = shard.timers.find(due.id);
        if (found == shard.timers.end() || found->second.queued != due.at) {
          if (shard.passed > 0) --shard.passed;
          continue;
        }
        CheckTimer(shard, found->second, due.id, batch);
      }
    }
    if (full()) break;
    shard.ready = false;
    ready_.pop_back();
  }
}

void Keeper::AddEnding(int64_t id, Batch* batch) {
  batch->ending.push_back(id);
  batch->ending_weight += 1 + options_.key_weight * lessor_.AboutKeyCount(id);
}

// Called at the time for which a lease was queued.
void Keeper::CheckTimer(Shard& shard, Timer& timer, int64_t id, Batch* batch) {
  const Time now = executor_.Now();
  if (timer.ends <= now) {
    // A keep-alive that came in time may still be in a socket of another loop.
    if (!read_until_) read_until_ = options_.read_until ? options_.read_until() : Time::Never();
    if (timer.ends > *read_until_) return Queue(shard, timer, id, now + options_.tick);
    timer.ending = true;
    timer.queued = Time::Never();
    return AddEnding(id, batch);
  }
  const std::optional<Lessor::Lease> lease = lessor_.Find(id);
  CHECK(lease.has_value(), "a timer goes with its lease");
  const int64_t known = lease->remaining != 0 ? lease->remaining : lease->ttl;
  const int64_t left = SecondsLeft(timer, now);
  const Duration period = CheckpointPeriod(lease->ttl);
  Time next = now + period;
  if (known > kEndless) {
    next = timer.ends;
  } else if (timer.restoring) {
    // An entry in progress is about to change what the log knows.
  } else if (env::seconds(known - left) < period) {
    // The lease was kept alive after it was queued. Look again when a full period has passed.
    next = std::max(now + options_.tick, timer.ends - (env::seconds(known) - period));
  } else {
    // From now on the log may have less than the whole TTL, whether or not the entry succeeds.
    timer.lowered = true;
    batch->checkpoint.push_back({id, left});
  }
  Queue(shard, timer, id, NextCheck(timer, lease->ttl, next));
}

void Keeper::Propose(Batch batch) {
  const Term term = *term_;
  const Time deadline = executor_.Now() + options_.proposal_timeout;
  in_flight_ += batch.weight();
  keys_since_tick_ += batch.ending_weight - batch.ending.size();
  if (!batch.checkpoint.empty()) {
    const size_t weight = batch.checkpoint.size();
    stats_.checkpointed += weight;
    log_.Propose(EntryKind::kCheckpoint,
                 Encode(Checkpoint{term, lessor_.applied(), std::move(batch.checkpoint)}), deadline,
                 lifetime_.Guard([this, term, weight](const Status& status) {
                   // Whatever the result, the next checkpoint comes at its usual time.
                   if (!status.ok())
                     log::Debug("a checkpoint of leases has failed", {{"error", status}});
                   OnSettled(term, weight);
                 }));
  }
  if (batch.ending.empty()) return;
  Expire expire{term, lessor_.applied(), std::move(batch.ending)};
  const std::string body = Encode(expire);
  log_.Propose(EntryKind::kExpire, body, deadline,
               lifetime_.Guard([this, term, weight = batch.ending_weight,
                                ids = std::move(expire.ids)](const Status& status) {
                 OnEnded(term, ids, status);
                 OnSettled(term, weight);
               }));
}

void Keeper::OnEnded(Term term, const std::vector<int64_t>& ids, const Status& status) {
  if (term_ != term) return;
  if (status.ok()) {
    stats_.expired += ids.size();
  } else {
    log::Debug("ending leases has failed", {{"error", status}});
    // The entry may still be applied, so the leases must not continue. Proposing their end again
    // does no harm.
    failed_.insert(failed_.end(), ids.begin(), ids.end());
    failed_until_ = executor_.Now() + options_.retry;
  }
}

void Keeper::OnSettled(Term term, size_t weight) {
  if (term_ != term) return;
  in_flight_ -= weight;
  if (!ready_.empty() && MayGoOn()) PostWork();
}

// ---- Questions ----

void Keeper::Handle(Term term, std::string_view query, Answer answer) {
  const std::optional<Query> asked = DecodeQuery(query);
  if (!asked.has_value()) {
    return answer(Status(StatusCode::kInvalidArgument, "leases: the question cannot be parsed"));
  }
  if (term_ != term) Begin(term);
  switch (asked->kind) {
    case command::QueryKind::kComparison:  // DecodeQuery refuses it
    case command::QueryKind::kNothing:
      return answer(std::string());
    case command::QueryKind::kKeepAlive:
      return KeepAlive(asked->id, std::move(answer));
    case command::QueryKind::kTimeToLive:
      return answer(Encode(LookUp(asked->id)));
  }
}

void Keeper::OnDelayedQuery(Term term, std::string_view query) {
  if (term_ != term) return;  // the keeper has not started, so no lease ends
  const std::optional<Query> asked = DecodeQuery(query);
  if (!asked.has_value() || asked->kind != command::QueryKind::kKeepAlive) return;
  Timer* timer = Find(asked->id);
  if (timer == nullptr || timer->ending || MUTATION("keepalive-counts-when-applied")) return;
  timer->ends = TimeAfter(executor_.NowExact(), lessor_.Find(asked->id)->ttl);
}

void Keeper::KeepAlive(int64_t id, Answer answer) {
  Timer* timer = Find(id);
  if (timer == nullptr) return answer(EncodeKeepAliveAnswer(0));
  if (timer->ending) {
    waiting_[id].push_back(std::move(answer));
    return;
  }
  const int64_t ttl = lessor_.Find(id)->ttl;
  timer->ends = TimeAfter(executor_.NowExact(), ttl);
  if (timer->lowered && !MUTATION("lease-renewal-not-logged")) {
    // The log must know first. Otherwise a new leader would start with less time than is promised
    // here.
    waiting_[id].push_back(std::move(answer));
    if (timer->restoring) return;
    timer->restoring = true;
    restores_.push_back(id);
    restore_turn_.Request();
    return;
  }
  ++stats_.renewed;
  answer(EncodeKeepAliveAnswer(ttl));
}

TimeToLive Keeper::LookUp(int64_t id) {
  TimeToLive found;
  const Timer* timer = Find(id);
  if (timer == nullptr) return found;
  found.granted = lessor_.Find(id)->ttl;
  // Whole seconds, rounded down.
  const Time now = executor_.Now();
  const int64_t left = timer->ends == Time::Never() ? found.granted
                       : timer->ends <= now         ? 0
                                                    : (timer->ends - now) / env::seconds(1);
  found.remaining = std::min(left, found.granted);
  return found;
}

void Keeper::ProposeRestores() {
  if (!term_.has_value()) return;
  const Term term = *term_;
  std::vector<int64_t> all = std::exchange(restores_, {});
  // A lease whose id was granted again meanwhile already has its whole TTL.
  std::erase_if(all, [this](int64_t id) {
    const Timer* timer = Find(id);
    return timer == nullptr || !timer->restoring;
  });
  for (size_t at = 0; at < all.size(); at += options_.max_entry_weight) {
    const size_t end = std::min(all.size(), at + options_.max_entry_weight);
    std::vector<int64_t> ids(all.begin() + static_cast<ptrdiff_t>(at),
                             all.begin() + static_cast<ptrdiff_t>(end));
    Checkpoint checkpoint{term, lessor_.applied(), {}};
    for (const int64_t id : ids) checkpoint.items.push_back({id, 0});
    log_.Propose(
        EntryKind::kCheckpoint, Encode(checkpoint), executor_.Now() + options_.proposal_timeout,
        lifetime_.Guard([this, term, decided_at = checkpoint.decided_at, ids = std::move(ids)](
                            const Status& status) { OnRestored(term, decided_at, ids, status); }));
  }
}

void Keeper::OnRestored(Term term, LogIndex decided_at, const std::vector<int64_t>& ids,
                        const Status& status) {
  if (term_ != term) return;
  for (const int64_t id : ids) {
    if (lessor_.IsAbsent(id, decided_at)) continue;  // removed, and perhaps granted again
    Shard& shard = ShardFor(id);
    const auto found = shard.timers.find(id);
    CHECK(found != shard.timers.end(), "a lease that was restored has a timer");
    Timer& timer = found->second;
    timer.restoring = false;
    if (!status.ok()) {
      // The clients that wait will ask again.
      if (!timer.ending) waiting_.erase(id);
      continue;
    }
    timer.lowered = false;
    if (timer.ending) continue;  // its time ran out before the log had the entry
    auto waiting = waiting_.extract(id);
    if (waiting.empty()) continue;
    const std::string answer = EncodeKeepAliveAnswer(lessor_.Find(id)->ttl);
    for (Answer& who : waiting.mapped()) {
      ++stats_.renewed;
      who(answer);
    }
  }
}

}  // namespace cairn::lease
