#include "bench/load/calls.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "bench/load/load.h"
#include "src/base/check.h"
#include "src/base/proto.h"

namespace cairn::load {
namespace {

constexpr env::Duration kTick = env::milliseconds(10);
// The minimum time between wake-ups of an open loop. It then makes several calls at once.
constexpr env::Duration kGrain = env::microseconds(50);
// How long calls in flight may take after the load has ended.
constexpr env::Duration kLastAnswers = env::seconds(5);
constexpr env::Duration kSetUpTimeout = env::seconds(30);
// The maximum number of puts (etcd accepts 128) and bytes in a transaction of the preload.
constexpr uint64_t kBatchKeys = 64;
constexpr uint64_t kBatchBytes = 256 << 10;
constexpr uint64_t kBatchesInFlight = 32;

}  // namespace

Calls::Calls(const env::Env& env, const Options& options)
    : env_(env),
      executor_(env.executor),
      options_(options),
      requests_(options),
      keys_(options),
      random_(options.seed),
      meter_(options.rate > 0),
      login_(env, options),
      batch_keys_(std::clamp<uint64_t>(kBatchBytes / (options.key_size + options.value_size), 1,
                                       kBatchKeys)) {}

Calls::~Calls() = default;

void Calls::Start(env::Task done) {
  done_ = std::move(done);
  login_.Start([this](const Status& status) { OnLogin(status); });
}

void Calls::OnLogin(const Status& status) {
  if (!status.ok()) return Fail(status);
  if (!links_.empty()) return;  // they notice a new token by themselves
  LinkOwner& owner = *this;
  for (uint32_t i = 0; i < options_.connections; ++i) {
    links_.push_back(std::make_unique<Link>(env_, options_, login_, owner, i));
  }
  Tick();
  Enter(Phase::kConnect);
}

// ---- Setup ----

uint64_t Calls::StepsOf(Phase phase) const {
  switch (phase) {
    case Phase::kConnect:
      return links_.size();
    case Phase::kPreload:
      return (options_.preload + batch_keys_ - 1) / batch_keys_;
    case Phase::kGrant:
      return options_.workload == Workload::kKeepAlive ? links_.size() * options_.streams : 0;
    default:
      return 0;
  }
}

void Calls::Enter(Phase phase) {
  while (phase < Phase::kLoad && StepsOf(phase) == 0) {
    phase = static_cast<Phase>(static_cast<int>(phase) + 1);
  }
  phase_ = phase;
  if (phase == Phase::kLoad) {
    BeginLoad();
    return;
  }
  steps_left_ = StepsOf(phase);
  last_step_ = executor_.NowExact();
  for (auto& link : links_) {
    for (uint32_t s = 0; s < options_.streams; ++s) SetUp(*link, s);
  }
}

void Calls::SetUp(Link& link, uint32_t s) {
  Link::Slot& slot = link.slots[s];
  if (slot.busy) return;
  if (!link.usable()) {
    slot.waits = true;
    return;
  }
  switch (phase_) {
    case Phase::kConnect:  // any call shows that the connection works
      if (s != 0) return;
      if (options_.workload == Workload::kCall) {
        link.Unary(link.call, options_.body, s);
      } else if (options_.workload == Workload::kLogin) {
        link.Unary(link.authenticate, login_.request(), s);
      } else {
        link.Unary(link.range, requests_.Probe(), s);
      }
      break;
    case Phase::kPreload: {
      if (!slot.again) {
        if (next_batch_ == StepsOf(phase_) || in_flight_ >= kBatchesInFlight) return;
        slot.item = next_batch_++;
      }
      slot.again = true;
      const uint64_t first = slot.item * batch_keys_;
      const uint64_t count = std::min(batch_keys_, options_.preload - first);
      link.Unary(link.txn, requests_.PutMany(first, count), s);
      break;
    }
    case Phase::kGrant:
      if (slot.item != 0) return;
      link.Unary(link.grant, requests_.Grant(options_.ttl_seconds), s);
      break;
    default:
      return;
  }
  ++in_flight_;
}

void Calls::OnSetUpAnswer(Link& link, uint32_t s, const Status& status, std::string_view message) {
  Link::Slot& slot = link.slots[s];
  // A load of logins may try wrong passwords. Their refusal is an answer too.
  const bool refused_login =
      options_.workload == Workload::kLogin && status.code() == StatusCode::kInvalidArgument;
  if (!status.ok() && !refused_login) {
    meter_.Note(status);
    // Other errors may be temporary: a server under memory pressure times out.
    const bool final =
        !link.MustLogInAgain(status) && (status.code() == StatusCode::kUnimplemented ||
                                         status.code() == StatusCode::kInvalidArgument ||
                                         status.code() == StatusCode::kPermissionDenied ||
                                         status.code() == StatusCode::kUnauthenticated);
    if (final) {
      Fail(status);
      return;
    }
    slot.waits = true;
    return;
  }
  slot.again = false;
  if (phase_ == Phase::kGrant) {
    ProtoReader reader(message);
    while (reader.Next()) {
      if (reader.key() == ProtoKey(2, ProtoType::kVarint)) slot.item = reader.varint();
    }
    if (slot.item == 0) {
      Fail(Status(StatusCode::kInternal, "a lease was granted without an id"));
      return;
    }
  }
  last_step_ = executor_.NowExact();
  if (--steps_left_ > 0) {
    if (phase_ != Phase::kConnect) SetUp(link, s);
    return;
  }
  // From here on, `item` holds the lease of each slot, so values left by the preload are cleared.
  if (phase_ == Phase::kPreload) {
    for (auto& each : links_) {
      for (Link::Slot& any : each->slots) any.item = 0;
    }
  }
  Enter(static_cast<Phase>(static_cast<int>(phase_) + 1));
}

// ---- The load ----

void Calls::BeginLoad() {
  const env::Time now = executor_.NowExact();
  const env::Time from = now + Seconds(options_.warmup_seconds);
  const env::Time end = options_.total > 0 ? env::Time::Never() : from + Seconds(options_.seconds);
  auto begin = lifetime_.Guard([this, end] {
    if (phase_ != Phase::kLoad) return;
    meter_.Begin(executor_.NowExact(), end);
    shown_ = 0;
  });
  if (options_.warmup_seconds > 0) {
    executor_.Schedule(from, begin);
  } else {
    begin();
  }
  if (end != env::Time::Never()) {
    executor_.Schedule(end, lifetime_.Guard([this] {
      if (phase_ == Phase::kLoad) EndLoad();
    }));
  }
  next_progress_ = now + env::seconds(1);
  schedule_ = Schedule(now, options_.rate);
  // An open loop uses the slots in this order, so its calls go to the connections in turn.
  for (uint32_t s = 0; s < options_.streams; ++s) {
    for (auto& link : links_) Next(*link, s);
  }
}

// No further calls become due. Calls in flight still count, and so do late calls of an open loop.
void Calls::EndLoad() {
  meter_.End(executor_.NowExact());
  phase_ = Phase::kDrain;
  executor_.Schedule(executor_.NowExact() + kLastAnswers, lifetime_.Guard([this] {
    if (phase_ == Phase::kDrain) GiveUp();
  }));
  FinishWhenDrained();
}

void Calls::FinishWhenDrained() {
  if (phase_ == Phase::kLoad && !more_to_issue() && in_flight_ == 0) {
    meter_.End(executor_.NowExact());
    Finish();
  } else if (phase_ == Phase::kDrain && in_flight_ == 0 && !(open_loop() && backlog())) {
    Finish();
  }
}

void Calls::GiveUp() {
  const env::Time now = executor_.NowExact();
  for (auto& link : links_) {
    for (const Link::Slot& slot : link->slots) {
      if (slot.busy || slot.refused) meter_.Unanswered(slot.since, now);
    }
  }
  while (open_loop() && backlog()) {
    meter_.Unanswered(schedule_.Take(), now);
    ++issued_;
  }
  Finish();
}

void Calls::Finish() {
  phase_ = Phase::kDone;
  executor_.Post(lifetime_.Guard([this] {
    if (done_) std::exchange(done_, nullptr)();
  }));
}

void Calls::Fail(const Status& why) {
  if (phase_ == Phase::kDone) return;
  meter_.outcome().failed = why;
  Finish();
}

void Calls::Next(Link& link, uint32_t s) {
  if (phase_ == Phase::kDone) return;
  if (phase_ < Phase::kLoad) {
    SetUp(link, s);
  } else if (!link.usable()) {
    link.slots[s].waits = true;
  } else if (std::exchange(link.slots[s].refused, false)) {
    --issued_;
    --in_flight_;
    Issue(link, s, link.slots[s].since);
  } else if (open_loop()) {
    idle_.push_back({&link, s, executor_.NowExact()});
    IssueDue();
  } else if (phase_ == Phase::kLoad && more_to_issue()) {
    Issue(link, s, executor_.NowExact());
  }
}

void Calls::Issue(Link& link, uint32_t s, env::Time since) {
  ++issued_;
  ++in_flight_;
  link.slots[s].since = since;
  link.slots[s].reads = false;
  switch (options_.workload) {
    case Workload::kPut:
      link.Unary(link.put, requests_.Put(keys_.Next(random_)), s);
      break;
    case Workload::kMixed:
      if (!random_.Chance(options_.read_share)) {
        link.Unary(link.put, requests_.Put(keys_.Next(random_)), s);
        break;
      }
      [[fallthrough]];
    case Workload::kRange:
      link.slots[s].reads = true;
      link.Unary(link.range, requests_.Range(keys_.Next(random_)), s);
      break;
    case Workload::kTxn:
      link.Unary(link.txn, requests_.Txn(keys_.Next(random_)), s);
      break;
    case Workload::kTransfer: {
      const uint64_t half = (options_.keys + 1) / 2;
      const uint64_t from = keys_.Next(random_) % half, to = half + keys_.Next(random_) % half;
      link.Unary(link.txn, requests_.Transfer(from, to), s);
      break;
    }
    case Workload::kGrant:
      link.Unary(link.grant, requests_.Grant(options_.ttl_seconds), s);
      break;
    case Workload::kKeepAlive:
      link.KeepAlive(requests_, s);
      break;
    case Workload::kLogin:
      link.Unary(link.authenticate, login_.request(), s);
      break;
    case Workload::kCall:
      link.Unary(link.call, options_.body, s);
      break;
    case Workload::kWatch:
    case Workload::kIdleWatch:
    case Workload::kOfService:
      CHECK(false, "these are loads of their own");
  }
}

// Gives each due call to the slot that has been idle longest. Calls without an idle slot stay due.
void Calls::IssueDue() {
  const env::Time now = executor_.NowExact();
  while (!idle_.empty() && backlog() && schedule_.Next() <= now) {
    const Idle idle = idle_.front();
    idle_.pop_front();
    if (!idle.link->usable()) {
      idle.link->slots[idle.slot].waits = true;
      continue;
    }
    const env::Time due = schedule_.Take();
    meter_.Lag(due, now - std::max(due, idle.since));
    Issue(*idle.link, idle.slot, due);
  }
  ArmDueTimer();
}

void Calls::ArmDueTimer() {
  if (due_timer_armed_ || idle_.empty() || !backlog()) return;
  due_timer_armed_ = true;
  const env::Time at = std::max(schedule_.Next(), executor_.NowExact() + kGrain);
  executor_.Schedule(at, lifetime_.Guard([this] {
    due_timer_armed_ = false;
    if (phase_ == Phase::kLoad || phase_ == Phase::kDrain) IssueDue();
  }));
}

void Calls::OnAnswer(Link& link, uint32_t s, const Status& status, std::string_view message) {
  if (!status.ok() && phase_ >= Phase::kLoad && link.MustLogInAgain(status)) {
    link.slots[s].refused = link.slots[s].waits = true;  // it still counts as in flight
    return;
  }
  --in_flight_;
  if (phase_ == Phase::kDone) return;
  if (phase_ < Phase::kLoad) {
    OnSetUpAnswer(link, s, status, message);
    return;
  }
  const env::Time now = executor_.NowExact();
  Link::Slot& slot = link.slots[s];
  const Status verdict = status.ok() ? CheckAnswer(slot, message) : status;
  if (verdict.ok()) {
    meter_.Success(slot.since, now, message.size());
    Next(link, s);
  } else {
    meter_.Failure(slot.since, now, verdict);
    // Not immediately, because a flood of retries would not help a server in trouble.
    slot.waits = true;
  }
  FinishWhenDrained();
}

Status Calls::CheckAnswer(const Link::Slot& slot, std::string_view message) const {
  uint32_t wanted;
  if (slot.reads && options_.expect_found) {
    wanted = ProtoKey(4, ProtoType::kVarint);  // RangeResponse.count
  } else if (options_.workload == Workload::kTxn || options_.workload == Workload::kTransfer) {
    wanted = ProtoKey(2, ProtoType::kVarint);  // TxnResponse.succeeded
  } else {
    return OkStatus();
  }
  ProtoReader reader(message);
  while (reader.Next()) {
    if (reader.key() == wanted && reader.varint() != 0) return OkStatus();
  }
  return slot.reads ? Status(StatusCode::kNotFound, "a range found no key")
                    : Status(StatusCode::kAborted, "a compare that holds did not");
}

void Calls::Tick() {
  if (phase_ == Phase::kDone) return;
  const env::Time now = executor_.NowExact();
  for (auto& link : links_) {
    if (link->MaybeReconnect(now)) meter_.Reconnect();
    for (uint32_t s = 0; s < options_.streams && link->usable(); ++s) {
      if (!std::exchange(link->slots[s].waits, false)) continue;
      Next(*link, s);
    }
  }
  if (options_.progress && phase_ == Phase::kLoad) ShowProgress(now);
  if (phase_ < Phase::kLoad && steps_left_ > 0 && now - last_step_ > kSetUpTimeout) {
    Fail(Status(StatusCode::kUnavailable,
                "nothing was answered for 30 s: " + meter_.outcome().first_error));
    return;
  }
  executor_.Schedule(now + kTick, lifetime_.Guard([this] { Tick(); }));
}

void Calls::ShowProgress(env::Time now) {
  if (now < next_progress_) return;
  next_progress_ = now + env::seconds(1);
  const uint64_t answered = meter_.outcome().answered;
  std::fprintf(stderr, "%9llu calls/s, %llu errors\n",
               static_cast<unsigned long long>(answered - shown_),
               static_cast<unsigned long long>(meter_.outcome().errors()));
  shown_ = answered;
}

}  // namespace cairn::load
