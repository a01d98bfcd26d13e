#include "bench/load/watches.h"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <utility>

#include "bench/load/load.h"
#include "bench/load/watch_response.h"

namespace cairn::load {
namespace {

constexpr uint64_t kHotKey = 0;
constexpr size_t kMarkBytes = 16;
constexpr env::Duration kLastEvents = env::seconds(5);
constexpr env::Duration kPatience = env::seconds(30);
constexpr env::Duration kCheckEvery = env::milliseconds(100);
constexpr uint64_t kNoRound = UINT64_MAX;
// An open loop stops sending puts while this many have not reached all watchers.
constexpr size_t kMostRounds = 10'000;

// A put's number, as 16 hexadecimal digits at the start of its value.
void WriteMark(uint64_t number, char* to) {
  for (size_t i = kMarkBytes; i-- > 0; number >>= 4) to[i] = "0123456789abcdef"[number & 15];
}
uint64_t ReadMark(std::string_view value) {
  uint64_t number = kNoRound;
  if (value.size() < kMarkBytes) return kNoRound;
  const char* end = value.data() + kMarkBytes;
  const auto [at, error] = std::from_chars(value.data(), end, number, 16);
  return error == std::errc() && at == end ? number : kNoRound;
}

}  // namespace

// One Watch call and its watches.
class Watches::Stream final : public http::StreamReceiver {
 public:
  explicit Stream(Watches& owner) : owner_(owner) {}

  void Open(http::GrpcClient& client, uint32_t first_key, uint32_t count, bool idle) {
    const http::ClientMethod method = client.AddMethod("/etcdserverpb.Watch/Watch");
    const http::ClientCallId call = client.OpenStream(method, this);
    for (uint32_t i = 0; i < count; ++i) {
      client.Send(call, owner_.requests_.CreateWatch(idle ? first_key + i : kHotKey));
    }
    revisions_.reserve(idle ? 0 : count);
  }

 private:
  void OnMessage(std::string_view message) override {
    const env::Time now = owner_.executor_.NowExact();
    const WatchReply reply = ReadWatchReply(
        message, [this, now](int64_t watch, int64_t revision, std::string_view value) {
          int64_t& last = revisions_[watch];
          owner_.OnEvent(now, ReadMark(value), revision > last);
          last = std::max(last, revision);
        });
    if (reply.malformed) {
      owner_.Fail(Status(StatusCode::kInternal, "a watch response is malformed"));
    } else if (reply.canceled) {
      owner_.Fail(Status(StatusCode::kAborted,
                         "a watch was canceled: " + std::string(reply.cancel_reason)));
    } else if (reply.created) {
      owner_.OnCreated();
    }
  }
  void OnDone(const Status& status) override {
    owner_.Fail(status.ok() ? Status(StatusCode::kUnavailable, "the server ended a watch stream")
                            : status);
  }

  Watches& owner_;
  absl::flat_hash_map<int64_t, int64_t> revisions_;  // the last revision seen by each watch
};

Watches::Watches(const env::Env& env, const Options& options)
    : env_(env),
      executor_(env.executor),
      options_(options),
      requests_(options),
      meter_(true),
      login_(env, options) {}

Watches::~Watches() = default;

void Watches::At(env::Time at, env::Task what) {
  executor_.Schedule(at, lifetime_.Guard([what = std::move(what)]() mutable { what(); }));
}

std::unique_ptr<http::GrpcClient> Watches::Open(size_t number) {
  return Connect(env_, options_, number, 0, login_.token(),
                 [this](const Status& why) { Fail(why); });
}

void Watches::Start(env::Task done) {
  done_ = std::move(done);
  login_.Start([this](const Status& status) { OnLogin(status); });
}

void Watches::OnLogin(const Status& status) {
  if (!status.ok()) return Fail(status);
  started_ = last_step_ = executor_.NowExact();
  const bool idle = options_.workload == Workload::kIdleWatch;
  if (!idle && options_.value_size < kMarkBytes) {
    Fail(Status(StatusCode::kInvalidArgument, "a watched value has at least 16 bytes"));
    return;
  }
  const uint32_t connections = std::min(options_.connections, options_.watchers);
  for (uint32_t i = 0; i < connections; ++i) {
    clients_.push_back(Open(i));
    // Spreads the watchers evenly: connection i starts at i / connections of all watchers.
    const auto share = [&](uint32_t n) {
      return static_cast<uint32_t>(uint64_t{options_.watchers} * n / connections);
    };
    uint32_t at = share(i);
    const uint32_t end = share(i + 1);
    while (at < end) {
      const uint32_t most =
          options_.watches_per_stream == 0 ? end - at : options_.watches_per_stream;
      const uint32_t count = std::min(most, end - at);
      streams_.push_back(std::make_unique<Stream>(*this));
      streams_.back()->Open(*clients_.back(), at, count, idle);
      at += count;
    }
  }
  if (!idle) {
    clients_.push_back(Open(connections));
    put_ = clients_.back()->AddMethod("/etcdserverpb.KV/Put");
  }
  CheckPatience();
}

void Watches::CheckPatience() {
  if (phase_ != Phase::kCreate) return;
  const env::Time now = executor_.NowExact();
  if (now - last_step_ > kPatience) {
    Fail(Status(StatusCode::kUnavailable, "watches are not created: " + std::to_string(created_) +
                                              " of " + std::to_string(options_.watchers)));
    return;
  }
  At(now + kCheckEvery, [this] { CheckPatience(); });
}

void Watches::OnCreated() {
  last_step_ = executor_.NowExact();
  if (++created_ < options_.watchers) return;
  const double seconds = std::chrono::duration<double>(last_step_ - started_).count();
  if (options_.workload == Workload::kWatch) {
    BeginLoad();
  } else {
    meter_.Begin(last_step_, env::Time::Never());
    phase_ = Phase::kLoad;
    std::printf("ready\n");
    std::fflush(stdout);
    At(last_step_ + Seconds(options_.hold_seconds), [this] {
      meter_.End(executor_.NowExact());
      Finish();
    });
  }
  meter_.outcome().figures["watches"] = created_;
  meter_.outcome().figures["create_seconds"] = seconds;
}

// ---- Puts ----

void Watches::BeginLoad() {
  phase_ = Phase::kLoad;
  const env::Time now = executor_.NowExact();
  const env::Time from = now + Seconds(options_.warmup_seconds);
  const env::Time end = from + Seconds(options_.seconds);
  schedule_ = Schedule(now, options_.rate);
  const auto begin = [this, end, figures = meter_.outcome().figures] {
    const auto kept = meter_.outcome().figures;
    meter_.Begin(executor_.NowExact(), end);
    meter_.outcome().figures = kept;
  };
  if (options_.warmup_seconds > 0) {
    At(from, begin);
  } else {
    begin();
  }
  At(end, [this] { EndLoad(); });
  if (options_.rate > 0) {
    PutDue();
  } else {
    for (uint32_t i = 0; i < options_.streams; ++i) PutNext(executor_.NowExact());
  }
}

void Watches::PutNext(env::Time since) {
  rounds_.push_back({since});
  char mark[kMarkBytes];
  WriteMark(next_round_, mark);
  clients_.back()->Unary(put_, requests_.PutMarked(kHotKey, {mark, sizeof mark}), this,
                         next_round_++);
}

void Watches::PutDue() {
  if (phase_ != Phase::kLoad) return;
  const env::Time now = executor_.NowExact();
  while (schedule_.Next() <= now && rounds_.size() < kMostRounds) PutNext(schedule_.Take());
  At(std::max(schedule_.Next(), now + env::microseconds(50)), [this] { PutDue(); });
}

void Watches::OnReply(uint64_t tag, const Status& status, std::string_view) {
  if (!status.ok()) {
    Fail(status);
    return;
  }
  if (tag - first_round_ < rounds_.size()) rounds_[tag - first_round_].answered = true;
  CloseRounds();
}

void Watches::OnEvent(env::Time now, uint64_t number, bool in_order) {
  if (phase_ == Phase::kDone) return;
  const uint64_t at = number - first_round_;
  if (number == kNoRound || at >= rounds_.size() || !in_order) {
    ++disorder_;
    return;
  }
  Round& round = rounds_[at];
  meter_.Success(round.since, now);
  if (++round.events == options_.watchers) CloseRounds();
}

// In a closed loop, a put that was answered and has reached every watcher triggers the next one.
void Watches::CloseRounds() {
  const auto whole = [&](const Round& r) { return r.answered && r.events >= options_.watchers; };
  while (!rounds_.empty() && whole(rounds_.front())) {
    const env::Time now = executor_.NowExact();
    if (meter_.Counts(rounds_.front().since, now)) ++whole_rounds_;
    rounds_.pop_front();
    ++first_round_;
    if (phase_ == Phase::kLoad && options_.rate <= 0) PutNext(now);
  }
  if (phase_ == Phase::kDrain && rounds_.empty()) Finish();
}

void Watches::EndLoad() {
  if (phase_ != Phase::kLoad) return;
  meter_.End(executor_.NowExact());
  phase_ = Phase::kDrain;
  At(executor_.NowExact() + kLastEvents, [this] {
    if (phase_ != Phase::kDrain) return;
    for (const Round& round : rounds_) {
      for (uint64_t i = round.events; i < options_.watchers; ++i) {
        meter_.Unanswered(round.since, executor_.NowExact());
      }
    }
    Finish();
  });
  CloseRounds();
}

void Watches::Finish() {
  if (phase_ == Phase::kDone) return;
  phase_ = Phase::kDone;
  Outcome& outcome = meter_.outcome();
  if (options_.workload == Workload::kWatch) {
    outcome.figures["puts_per_second"] =
        outcome.seconds > 0 ? static_cast<double>(whole_rounds_) / outcome.seconds : 0;
    outcome.figures["events_lost"] = static_cast<double>(outcome.unanswered);
    outcome.figures["events_disordered"] = static_cast<double>(disorder_);
    if (disorder_ > 0 && outcome.failed.ok()) {
      outcome.failed = Status(StatusCode::kDataLoss,
                              std::to_string(disorder_) + " events were doubled or out of order");
    }
  }
  executor_.Post(lifetime_.Guard([this] {
    if (done_) std::exchange(done_, nullptr)();
  }));
}

void Watches::Fail(const Status& why) {
  if (phase_ == Phase::kDone) return;
  meter_.outcome().failed = why;
  Finish();
}

}  // namespace cairn::load
