// Reads ask the root for a Now, and then copies of the shards, which close up to it.
#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/proto.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/etcd/api/kv/validate.h"
#include "src/services/sharding/gateway/kv_calls.h"
#include "src/services/sharding/gateway/replay.h"
#include "src/services/sharding/gateway/round.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {
namespace {

// Whether a compaction has overtaken a read of the present.
bool WasOvertaken(const etcd::RangeRequest& request, const Status& failure) {
  return request.revision <= 0 && etcd::IsEtcdError(failure, Reason::kCompacted);
}

class RangeCall final : public CallJob {
 public:
  using CallJob::CallJob;

  void Take(const http::CallInfo& info) {
    if (Status status = etcd::Accept(message(), &request_); !status.ok()) return Fail(status);
    Start(info);
  }

 private:
  mvcc::KeyRange keys() const { return {request_.key, request_.range_end}; }

  // A copy that answers alone may be too old, also for the caller's permissions. So it has one try.
  void Try() override {
    const std::shared_ptr<const ShardList>& list = context().store.list();
    alone_ = request_.serializable && tries() == 0 && list != nullptr &&
             list->Owners(keys()).size() == 1;
    least_ = alone_ ? context().own_writes.NewestIn(list->Owner(request_.key).group) : 0;
    if (alone_) return Read({.list = list, .items = std::vector<int64_t>(list->shards.size())});
    context().store.AskNow(deadline(), Then<&RangeCall::OnNow>(this));
  }
  void OnNow(const Result<Now>& now) {
    if (!now.ok()) return TryAgain(now.status());
    future_ = request_.revision > now->revision;
    if (Wanted()) Read(*now);
  }

  void Read(const Now& now) {
    revision_ = now.revision;
    etcd::RangeRequest request = request_;
    request.revision = std::max<int64_t>(request.revision, 0);
    // The shards still say whether the caller may ask.
    if (future_) request = {.key = request.key, .range_end = request.range_end, .count_only = true};
    if (request.range_end.empty()) return Get(now, request);
    RangeRead::Spec spec{
        .request = request, .segments = {}, .caller = identity().caller, .deadline = deadline()};
    AppendSegments(now, keys(), &spec.segments);
    // One shard alone may show its newest state.
    newest_ = spec.segments.size() == 1 || MUTATION("shard-read-at-newest");
    if (!newest_ && request.revision == 0) spec.request.revision = now.revision;
    found_ = std::make_unique<Gathered>(context());
    const auto sink = [this](std::string_view fields) -> Result<bool> {
      if (Status room = found_->Append(fields); !room.ok()) return room;
      return true;
    };
    read_ = RangeRead::Start(context(), std::move(spec), sink, Then<&RangeCall::OnRead>(this));
  }
  void OnRead(const Result<RangeRead::Totals>& totals) {
    if (!totals.ok()) return OnFailure(totals.status());
    if (totals->revision < least_) return TryAgain(Refuse(Refusal::kStale));
    if (future_) return Fail(etcd::EtcdError(Reason::kFutureRevision));
    auto answer = std::make_unique<Gathered>(context());
    answer->AppendSmall(context().Answer(std::max(revision_, newest_ ? totals->revision : 0), {}));
    answer->Append(*found_);
    std::string end;
    totals->AppendTo(&end);
    answer->AppendSmall(end);
    Reply(std::move(answer), /*wrote=*/false);
  }

  void Get(const Now& now, const etcd::RangeRequest& request) {
    const GroupId shard = now.list->Owner(request.key).group;
    std::string& bytes = context().buffer;
    bytes.clear();
    AppendReadHead(now.ItemOf(shard), /*judged=*/false, identity().caller.get(), &bytes);
    AppendRangeRequest(request, &bytes);
    context().calls.Call({shard, kGetCall, Place::kCopy, /*repeatable=*/true}, bytes, deadline(),
                         Then<&RangeCall::OnGot>(this));
  }
  void OnGot(const Result<std::string_view>& reply) {
    if (!reply.ok()) return OnFailure(reply.status());
    if (future_) return Fail(etcd::EtcdError(Reason::kFutureRevision));
    const Headed answer = SplitHeader(*reply);
    if (answer.revision < least_) return TryAgain(Refuse(Refusal::kStale));
    Reply(context().Answer(std::max(revision_, answer.revision), answer.rest), /*wrote=*/false);
  }

  void OnFailure(const Status& why) {
    const bool may_be_old = alone_ && !etcd::IsEtcdError(why, Reason::kCompacted);
    TryAgain(may_be_old || WasOvertaken(request_, why) ? Refuse(Refusal::kStale) : why);
  }

  etcd::RangeRequest request_;
  int64_t revision_ = 0;  // of this try's Now
  int64_t least_ = 0;     // that a copy needs to answer alone
  bool alone_ = false, newest_ = false, future_ = false;
  std::unique_ptr<Gathered> found_;
  std::shared_ptr<RangeRead> read_;
};

// Always reads at one revision. So after a failure it can read again, and skip what it has sent.
class RangeStreamCall final : public StreamJob {
 public:
  RangeStreamCall(Context& context, const http::CallInfo& info, http::StreamCall call)
      : StreamJob(context, info, call),
        deadline_(std::min(info.deadline, Time() + context.limits.request_timeout)) {}

  void OnRequest(std::string_view message) override {
    if (std::exchange(asked_, true)) return;  // the method accepts one request
    message_ = message;
    if (Status status = etcd::Accept(message_, &request_); !status.ok()) return End(status);
    Identify([this](const Result<Identity>& identity) {
      if (!identity.ok()) return End(identity.status());
      caller_ = identity->caller;
      Try();
    });
  }
  void OnHalfClose() override {
    if (!asked_) End(etcd::MalformedRequest());
  }
  void OnDrained() override {
    ++drained_;
    if (const std::shared_ptr<RangeRead> read = read_) read->Resume();
  }
  void Stop() override {}

 private:
  void Try() { context().store.AskNow(deadline_, Then<&RangeStreamCall::OnNow>(this)); }
  void OnNow(const Result<Now>& now) {
    if (!now.ok()) return OnRead(now.status());
    if (request_.revision > now->revision) return End(etcd::EtcdError(Reason::kFutureRevision));
    if (sent_ == 0) revision_ = now->revision;
    skip_ = sent_;
    RangeRead::Spec spec{
        .request = request_, .segments = {}, .caller = caller_, .deadline = deadline_};
    if (request_.revision <= 0) spec.request.revision = revision_;
    AppendSegments(*now, {request_.key, request_.range_end}, &spec.segments);
    read_ =
        RangeRead::Start(context(), std::move(spec), std::bind_front(&RangeStreamCall::Send, this),
                         Then<&RangeStreamCall::OnRead>(this));
  }
  Result<bool> Send(std::string_view fields) {
    const auto alive = shared_from_this();
    const size_t skipped = std::min<size_t>(skip_, fields.size());
    skip_ -= skipped;
    fields.remove_prefix(skipped);
    if (fields.empty()) return true;
    sent_ += fields.size();
    deadline_ = env::Time::Never();
    std::string message;
    ProtoWriter(&message).BytesAlways(1, fields);
    const size_t unsent = call().Send(std::move(message));
    if (over()) return Status(StatusCode::kAborted, "the call has ended");
    if (unsent < etcd::kUnsentAnswerBytes) return true;
    AwaitReader(unsent);
    return false;
  }
  // The shards keep old versions for as long as the read lasts.
  void AwaitReader(size_t unsent) {
    context().executor.Cancel(timer_);
    timer_ = context().executor.Schedule(
        Time() + context().limits.reader_patience, Guard([this, unsent, drained = drained_] {
          if (drained != drained_) return;
          if (call().unsent_bytes() < unsent) return AwaitReader(call().unsent_bytes());
          call().Abort({StatusCode::kCancelled, "etcdserver: the client does not read the answer"});
          Over();
        }));
  }
  void OnRead(const Result<RangeRead::Totals>& totals) {
    read_.reset();
    if (totals.ok()) {
      std::string last = context().Answer(revision_, {}), message;
      totals->AppendTo(&last);
      ProtoWriter(&message).BytesAlways(1, last);
      call().Send(std::move(message));
      return End(OkStatus());
    }
    const Status why = totals.status();
    if (!MayPass(why) && (sent_ > 0 || !WasOvertaken(request_, why))) return End(why);
    deadline_ = std::min(deadline_, Time() + context().limits.request_timeout);
    const env::Time next = Time() + PauseAfter(tries_++);
    if (next >= deadline_) return End(GivenUp(why));
    context().executor.Schedule(next, Then<&RangeStreamCall::Try>(this));
  }

  env::Time deadline_;  // for tries without progress
  bool asked_ = false;
  std::string message_;
  etcd::RangeRequest request_;
  etcd::CallerPtr caller_;
  int64_t revision_ = 0;
  uint64_t sent_ = 0, skip_ = 0;  // bytes of keys
  uint32_t tries_ = 0, drained_ = 0;
  env::TimerId timer_;
  std::shared_ptr<RangeRead> read_;
};

// The shards judge the caller and vote at one Now. Then the ranges of the branches taken are read.
class ReadingTxnCall final : public CallJob {
 public:
  ReadingTxnCall(Context& context, const http::CallInfo& info, std::string_view message,
                 http::UnaryCall call)
      : CallJob(context, info, message, call) {
    CHECK(etcd::Parse(this->message(), etcd::kNoOperationLimit, &txn_) == etcd::ParseOutcome::kOk,
          "the same bytes were parsed before");
  }

 private:
  void Try() override {
    Round::Question question{
        .kind = kVoteCall, .caller = identity().caller, .deadline = deadline()};
    question.shards = [this](const ShardList& list) { return ShardsOf(list, txn_, {}); };
    question.body_for = [this](const Now& now, const Shard& shard) {
      return codec::Encode(now.revision) + ClipTxn(txn_, shard.bounds);
    };
    work_ = Round::Start(context(), std::move(question), Then<&ReadingTxnCall::OnVotes>(this));
  }
  void OnVotes(Result<Round::Answers> answers) {
    if (!answers.ok()) {
      const bool overtaken = etcd::IsEtcdError(answers.status(), Reason::kCompacted);
      return overtaken ? TryAgain(Refuse(Refusal::kStale)) : Fail(answers.status());
    }
    std::vector<Vote> votes;
    for (const std::string& reply : answers->replies)
      votes.push_back(DecodeVote(reply).value_or(Vote()));
    Result<Commit> decided = Tally({}, txn_, answers->shards, votes);
    if (!decided.ok()) return Fail(decided.status());
    const int64_t revision = answers->now.revision;
    work_ = Replay::Start(context(),
                          {.txn = txn_,
                           .past = {revision, revision, std::move(decided->path)},
                           .caller = identity().caller,
                           .judged = true,
                           .deadline = deadline(),
                           .now = std::move(answers->now)},
                          Then<&ReadingTxnCall::OnAnswer>(this));
  }
  void OnAnswer(Result<std::unique_ptr<Gathered>> answer) {
    if (answer.ok()) return Reply(*std::move(answer), /*wrote=*/false);
    if (answer.status().reason() == Reason::kCompacted) return TryAgain(Refuse(Refusal::kStale));
    Fail(answer.status());
  }

  etcd::TxnRequest txn_;
  std::shared_ptr<Work> work_;
};

}  // namespace

void TakeRange(Context& context, const http::CallInfo& info, std::string_view message,
               http::UnaryCall call) {
  Job::Make<RangeCall>(context, info, message, call)->Take(info);
}

std::unique_ptr<http::StreamHandler> TakeRangeStream(Context& context, const http::CallInfo& info,
                                                     http::StreamCall call) {
  return StreamJob::Open<RangeStreamCall>(context, info, call);
}

void TakeReadingTxn(Context& context, const http::CallInfo& info, std::string_view message,
                    http::UnaryCall call) {
  Job::Make<ReadingTxnCall>(context, info, message, call)->Start(info);
}

}  // namespace cairn::sharding
