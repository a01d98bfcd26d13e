#include "src/services/sharding/gateway/job.h"

#include <algorithm>

#include "src/services/etcd/api/calls/held_request.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/sharding/gateway/protocol.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {
namespace {

constexpr size_t kSmallRequestBytes = 4 << 10;

// Sends a complete answer at the pace of its reader.
class ReadyAnswer final : public etcd::SlicedAnswer {
 public:
  ReadyAnswer(const Context& context, http::UnaryCall call, bool wrote,
              std::unique_ptr<Gathered> gathered)
      : SlicedAnswer(context.slices, context.limits.reader_timeout, call, wrote),
        gathered_(std::move(gathered)) {}

 private:
  Result<bool> Gather(etcd::TimeSlice&, etcd::Pieces* answer) override {
    *answer = std::move(gathered_->pieces());
    return true;
  }

  const std::unique_ptr<Gathered> gathered_;
};

class JobHandler final : public http::StreamHandler {
 public:
  explicit JobHandler(std::weak_ptr<StreamJob> job) : job_(std::move(job)) {}
  ~JobHandler() override { JobHandler::OnCancelled(); }

  void OnMessage(std::string_view message) override {
    if (const auto job = Open()) job->OnRequest(message);
  }
  void OnHalfClose() override {
    if (const auto job = Open()) job->OnHalfClose();
  }
  void OnDrained() override {
    if (const auto job = Open()) job->OnDrained();
  }
  void OnCancelled() override {
    if (const auto job = Open()) job->Over();
  }

 private:
  std::shared_ptr<StreamJob> Open() const {
    std::shared_ptr<StreamJob> job = job_.lock();
    return job != nullptr && !job->over() ? job : nullptr;
  }

  const std::weak_ptr<StreamJob> job_;
};

}  // namespace

env::Duration Context::PauseAfter(uint32_t tries) const {
  constexpr uint32_t kStepMicros = 250, kMostSteps = 80;
  const uint32_t micros = kStepMicros * std::min(tries, kMostSteps);
  return env::microseconds(static_cast<int64_t>(executor.random().Below(micros + 1)));
}

Status GivenUp(const Status& why) {
  return why.code() == StatusCode::kUnavailable && !IsMoved(why) && RefusalOf(why) == Refusal::kNone
             ? why
             : etcd::EtcdError(Reason::kTimedOut);
}

// ---- Gathered

Status Gathered::Append(std::string_view bytes) {
  const size_t all = share_.bytes() + bytes.size();
  if (all <= apply::kMaxAnswerBytes && share_.Take(all)) {
    pieces_.Tail()->append(bytes);
    return OkStatus();
  }
  return {StatusCode::kResourceExhausted,
          "cairn: a sharded store gathers this answer in memory, and it does not fit; ask for "
          "fewer keys with limit or a narrower range, or read them with Range"};
}

void Gathered::AppendSmall(std::string_view bytes) {
  share_.Add(bytes.size());
  pieces_.Tail()->append(bytes);
}

void Gathered::Append(Gathered& other) {
  share_.Add(other.bytes());
  other.share_.Release(other.bytes());
  while (!other.pieces_.empty()) pieces_.Add(other.pieces_.TakeFirst());
}

// ---- Jobs

void Job::Over() {
  if (over()) return;
  std::vector<std::shared_ptr<Job>>& jobs = context().jobs;
  jobs.back()->place_ = place_;
  std::swap(jobs[std::exchange(place_, kOver)], jobs.back());
  jobs.pop_back();
}

CallJob::CallJob(Context& context, const http::CallInfo& info, std::string_view message,
                 http::UnaryCall call)
    : Job(context),
      call_(call),
      client_deadline_(info.deadline),
      deadline_(std::min(info.deadline, Time() + context.limits.request_timeout)),
      message_(message) {}

void CallJob::Start(const http::CallInfo& info, bool identify) {
  if (message_.size() > kSmallRequestBytes &&
      !share_.emplace(context().budgets.held).Take(message_.size())) {
    return Fail(etcd::TooMuchHeld());
  }
  if (!identify) return Begin();
  if (std::optional<Identity> known = context().identities.Find(info)) [[likely]] {
    identity_ = *std::move(known);
    return Begin();
  }
  context().identities.Ask(info, Then<&CallJob::OnIdentity>(this));
}

void CallJob::OnIdentity(const Result<Identity>& identity) {
  if (!identity.ok()) return Fail(identity.status());
  identity_ = *identity;
  if (Wanted()) Begin();
}

void CallJob::TryAgain(const Status& why) {
  if (!MayPass(why)) return Fail(why);
  const env::Time next = Time() + context().PauseAfter(tries_++);
  if (next >= deadline_) return Fail(GivenUp(why));
  context().executor.Schedule(next, Guard([this] {
                                if (Wanted()) Try();
                              }));
}

bool CallJob::Wanted() {
  if (call_.cancelled()) Over();
  return !over();
}

class CallJob::Follower final : public http::AnswerMaker {
 public:
  explicit Follower(std::weak_ptr<CallJob> job) : job_(std::move(job)) {}
  ~Follower() override {
    if (const auto job = job_.lock()) job->Over();
  }
  // The job may attach another maker, and so destroy this one.
  void OnDrained() override {
    const auto job = job_.lock();
    if (job == nullptr || job->over()) return;
    job->deadline_ =
        std::min(job->client_deadline_, job->Time() + job->context().limits.request_timeout);
    job->OnRoom();
  }

 private:
  const std::weak_ptr<CallJob> job_;
};

void CallJob::FollowCall() {
  if (std::exchange(follows_, true)) return;
  call_.Attach(std::make_unique<Follower>(std::shared_ptr<CallJob>(shared_from_this(), this)));
}

bool CallJob::HasRoom(size_t bytes) {
  if (call_.HasRoom(bytes)) return true;
  FollowCall();
  return false;
}

bool CallJob::Reserve(size_t bytes) {
  if (call_.Reserve(bytes)) return true;
  FollowCall();
  return false;
}

void CallJob::Fail(const Status& why) {
  Over();
  call_.Fail(etcd::ToEtcdError(why));
}

void CallJob::Reply(std::string answer, bool wrote) {
  Over();
  wrote ? call_.ReplyToWrite(std::move(answer)) : call_.Reply(std::move(answer));
}

void CallJob::Reply(std::unique_ptr<Gathered> answer, bool wrote) {
  if (answer->bytes() <= etcd::Pieces::kPieceBytes && call_.HasRoom(answer->bytes()))
    return Reply(answer->pieces().Join(), wrote);
  Over();
  etcd::SlicedAnswer::Start(
      std::make_unique<ReadyAnswer>(context(), call_, wrote, std::move(answer)));
}

std::unique_ptr<http::StreamHandler> StreamJob::HandlerOf(const std::shared_ptr<StreamJob>& job) {
  return std::make_unique<JobHandler>(job);
}

void StreamJob::Stop() { End(etcd::EtcdError(Reason::kStopped)); }

void StreamJob::End(const Status& why) {
  if (over()) return;
  Over();
  call_.Finish(etcd::ToEtcdError(why));
}

void StreamJob::Identify(Identities::Done done) {
  const http::CallInfo info = origin_.InfoFor({});
  if (const std::optional<Identity> known = context().identities.Find(info)) return done(*known);
  context().identities.Ask(info, Guard(std::move(done)));
}

}  // namespace cairn::sharding
