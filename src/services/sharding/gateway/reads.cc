// Reads ask the root for a Now, and then copies of the shards, which close up to it.
#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/proto.h"
#include "src/cluster/apply/skip.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/etcd/api/kv/validate.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/sharding/gateway/kv_calls.h"
#include "src/services/sharding/gateway/paced_read.h"
#include "src/services/sharding/gateway/replay.h"
#include "src/services/sharding/gateway/round.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {
namespace {

constexpr size_t kMostKeptRangeBytes = 16 << 20;

// Whether a compaction has overtaken a read of the present.
bool WasOvertaken(const etcd::RangeRequest& request, const Status& failure) {
  return request.revision <= 0 && etcd::IsEtcdError(failure, Reason::kCompacted);
}

Status ReadsDiffer() {
  return {StatusCode::kInternal, "cairn: two reads of a range at one revision differ"};
}

// An answer begins with its length. So one that is not kept in memory is measured, and read again.
class RangeCall final : public CallJob, public PacedRead::Client {
 public:
  using CallJob::CallJob;

  void Take(const http::CallInfo& info) {
    if (Status status = etcd::Accept(message(), &request_); !status.ok()) return Fail(status);
    Start(info);
  }

 private:
  std::shared_ptr<RangeCall> Self() { return {shared_from_this(), this}; }
  mvcc::KeyRange keys() const { return {request_.key, request_.range_end}; }

  void Begin() override {
    queued_ = MayReturnMany(request_) && !Reserve(etcd::ReservationFor(request_, kScanReservation,
                                                                       *context().budgets.answers));
    if (!queued_) Try();
  }
  void OnRoom() override {
    if (queued_) return Begin();
    if (paced_ != nullptr) paced_->OnDrained();
  }

  // `newest` is the revision of the copy that has answered. Only the root knows what was skipped.
  bool MustAskRoot(int64_t newest) const {
    const bool may_be_skipped =
        newest >= apply::kLeastClockToken && request_.revision > 0 && request_.revision < newest;
    return newest < least_ || (alone_ && may_be_skipped);
  }

  // A copy that answers alone may be too old, also for the caller's permissions. So it has one try.
  void Try() override {
    const std::shared_ptr<const ShardList>& list = context().store.list();
    std::optional<int64_t> least;
    if (request_.serializable && tries() == 0 && list != nullptr &&
        list->Owners(keys()).size() == 1)
      least = context().own_writes.NewestIn(*list, list->Owner(request_.key).group);
    alone_ = least.has_value();
    least_ = least.value_or(0);
    if (alone_) return Read({.list = list, .items = std::vector<int64_t>(list->shards.size())});
    context().store.AskNow(deadline(), Then<&RangeCall::OnNow>(this));
  }
  void OnNow(const Result<Now>& now) {
    if (!now.ok()) return TryAgain(now.status());
    if (now->list->version == context().store.list()->version) context().own_writes.Narrow(*now);
    if (mvcc::EndOfSkip(now->skips, request_.revision) != 0)
      return Fail(etcd::EtcdError(Reason::kCompacted));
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
    measured_ = 0;
    now_ = now;
    read_ = RangeRead::Start(context(), std::move(spec), std::bind_front(&RangeCall::Measure, this),
                             Then<&RangeCall::OnRead>(this));
  }
  Result<bool> Measure(std::string_view fields) {
    constexpr size_t kHeaderAndTotals = 128;
    if (call().cancelled()) return CallHasEnded();
    measured_ += fields.size();
    if (measured_ + kHeaderAndTotals > http::kMaxMessageBytes) {
      return Status(StatusCode::kResourceExhausted,
                    "etcdserver: the answer is larger than one gRPC message can be; ask for fewer "
                    "keys with limit or a narrower range, or use RangeStream");
    }
    if (found_ && (!MayKeep() || !found_->Append(fields).ok())) found_.reset();
    return true;
  }
  // Keeping only saves the second read, and the client may leave the answer here for long. So most of
  // the memory stays free for transactions, which have no such choice.
  bool MayKeep() const {
    const etcd::IndexBudget& all = *context().budgets.answers;
    return measured_ <= kScanReservation ||
           (measured_ <= kMostKeptRangeBytes && all.used <= all.limit / 4);
  }
  void OnRead(const Result<RangeRead::Totals>& totals) {
    if (!totals.ok()) return OnFailure(totals.status());
    if (MustAskRoot(totals->revision)) return TryAgain(Refuse(Refusal::kStale));
    if (future_) return Fail(etcd::EtcdError(Reason::kFutureRevision));
    if (newest_) revision_ = std::max(revision_, totals->revision);
    end_.clear();
    totals->AppendTo(&end_);
    if (found_ == nullptr) return ReadAgain();
    auto answer = std::make_unique<Gathered>(context());
    answer->AppendSmall(context().Answer(revision_, {}));
    answer->Append(*found_);
    answer->AppendSmall(end_);
    Reply(std::move(answer), /*wrote=*/false);
  }

  void ReadAgain() {
    read_.reset();
    etcd::RangeRequest request = request_;
    if (request.revision <= 0) request.revision = revision_;
    paced_ = std::make_shared<PacedRead>(context(), request, identity().caller, Self());
    paced_->Start(now_, Time() + context().limits.request_timeout);
  }
  Status SendKeys(std::string_view fields) override {
    if (paced_->sent() > measured_) return ReadsDiffer();
    if (paced_->sent() == fields.size()) {
      std::string header = context().Answer(revision_, {});
      FollowCall();
      call().Begin(header.size() + measured_ + end_.size());
      call().Send(std::move(header));
    }
    call().Send(std::string(fields));
    return Wanted() ? OkStatus() : CallHasEnded();
  }
  http::CallOutput Output() const override { return call(); }
  void OnSent(const Result<RangeRead::Totals>& totals) override {
    if (!totals.ok()) {
      const Status why = totals.status();
      if (paced_->sent() == 0) return OnFailure(why);
      if (!WasOvertaken(request_, why)) return Fail(why);
      return Fail({StatusCode::kUnavailable,
                   "cairn: a compaction has overtaken this long answer; ask again"});
    }
    if (paced_->sent() != measured_) return Fail(ReadsDiffer());
    Over();
    call().Send(std::move(end_));
  }
  void OnStalled(const Status& why) override {
    Over();
    call().Abort(why);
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
    if (MustAskRoot(answer.revision)) return TryAgain(Refuse(Refusal::kStale));
    queued_ = !HasRoom(answer.rest.size());
    if (queued_) return;
    Reply(context().Answer(std::max(revision_, answer.revision), answer.rest), /*wrote=*/false);
  }

  void OnFailure(const Status& why) {
    const bool may_be_old = alone_ && !etcd::IsEtcdError(why, Reason::kCompacted);
    TryAgain(may_be_old || WasOvertaken(request_, why) ? Refuse(Refusal::kStale) : why);
  }

  etcd::RangeRequest request_;
  int64_t revision_ = 0;  // of this try's Now, and then of the answer
  int64_t least_ = 0;     // that a copy needs to answer alone
  bool alone_ = false, newest_ = false, future_ = false;
  bool queued_ = false;              // it begins anew when there is room
  std::unique_ptr<Gathered> found_;  // null: the keys are only measured
  uint64_t measured_ = 0;
  std::string end_;  // of the answer, behind the keys
  Now now_;
  std::shared_ptr<RangeRead> read_;
  std::shared_ptr<PacedRead> paced_;
};

class RangeStreamCall final : public StreamJob, public PacedRead::Client {
 public:
  RangeStreamCall(Context& context, const http::CallInfo& info, http::StreamCall call)
      : StreamJob(context, info, call), deadline_(info.deadline) {}

  void OnRequest(std::string_view message) override {
    if (std::exchange(asked_, true)) return;  // the method accepts one request
    message_ = message;
    if (Status status = etcd::Accept(message_, &request_); !status.ok()) return End(status);
    Identify([this](const Result<Identity>& identity) {
      if (!identity.ok()) return End(identity.status());
      caller_ = identity->caller;
      Begin();
    });
  }
  void OnHalfClose() override {
    if (!asked_) End(etcd::MalformedRequest());
  }
  void OnDrained() override {
    if (queued_) return Begin();
    if (read_ != nullptr) read_->OnDrained();
  }
  void Stop() override {}

 private:
  void Begin() {
    queued_ = !call().Reserve(
        etcd::ReservationFor(request_, kScanReservation, *context().budgets.answers));
    if (queued_) return;
    deadline_ = std::min(deadline_, Time() + context().limits.request_timeout);
    Try();
  }
  void Try() { context().store.AskNow(deadline_, Then<&RangeStreamCall::OnNow>(this)); }
  void OnNow(const Result<Now>& now) {
    if (!now.ok()) return OnSent(now.status());
    if (request_.revision > now->revision) return End(etcd::EtcdError(Reason::kFutureRevision));
    if (mvcc::EndOfSkip(now->skips, request_.revision) != 0)
      return End(etcd::EtcdError(Reason::kCompacted));
    revision_ = now->revision;
    etcd::RangeRequest request = request_;
    if (request.revision <= 0) request.revision = revision_;
    read_ = std::make_shared<PacedRead>(context(), request, caller_,
                                        std::shared_ptr<Client>(shared_from_this(), this));
    read_->Start(*now, deadline_);
  }
  Status SendKeys(std::string_view fields) override {
    std::string message;
    ProtoWriter(&message).BytesAlways(1, fields);
    call().Send(std::move(message));
    return over() ? CallHasEnded() : OkStatus();
  }
  http::CallOutput Output() const override { return call(); }
  void OnStalled(const Status& why) override {
    call().Abort(why);
    Over();
  }
  void OnSent(const Result<RangeRead::Totals>& totals) override {
    if (totals.ok()) {
      std::string last = context().Answer(revision_, {}), message;
      totals->AppendTo(&last);
      ProtoWriter(&message).BytesAlways(1, last);
      call().Send(std::move(message));
      return End(OkStatus());
    }
    const Status why = totals.status();
    const bool begun = read_ != nullptr && read_->sent() > 0;
    if (begun || (!MayPass(why) && !WasOvertaken(request_, why))) return End(why);
    const env::Time next = Time() + context().PauseAfter(tries_++);
    if (next >= deadline_) return End(GivenUp(why));
    context().executor.Schedule(next, Then<&RangeStreamCall::Try>(this));
  }

  env::Time deadline_;  // for the first keys
  bool asked_ = false, queued_ = false;
  std::string message_;
  etcd::RangeRequest request_;
  etcd::CallerPtr caller_;
  int64_t revision_ = 0;
  uint32_t tries_ = 0;
  std::shared_ptr<PacedRead> read_;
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
  void OnRoom() override {
    if (replay_ != nullptr) replay_->Resume();
  }
  void Try() override {
    replay_.reset();
    ShardQuestion question{.kind = kVoteCall, .caller = identity().caller, .deadline = deadline()};
    question.shards = [this](const ShardList& list) { return ShardsOf(list, txn_, {}); };
    question.body_for = [this](const Now& now, const Shard& shard) {
      return codec::Encode(now.revision) + ClipTxn(txn_, shard.bounds);
    };
    round_.emplace(AskShards(context(), std::move(question)))
        .Start(Then<&ReadingTxnCall::OnVotes>(this));
  }
  void OnVotes() {
    const Result<ShardAnswers>& answers = round_->result();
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
    replay_ = Replay::Start(context(),
                            {.txn = txn_,
                             .past = {revision, revision, std::move(decided->path)},
                             .caller = identity().caller,
                             .judged = true,
                             .deadline = deadline(),
                             .reserve = [this](size_t bytes) { return Reserve(bytes); },
                             .now = answers->now},
                            Then<&ReadingTxnCall::OnAnswer>(this));
  }
  void OnAnswer(Result<std::unique_ptr<Gathered>> answer) {
    if (answer.ok()) return Reply(*std::move(answer), /*wrote=*/false);
    if (answer.status().reason() == Reason::kCompacted) return TryAgain(Refuse(Refusal::kStale));
    Fail(answer.status());
  }

  etcd::TxnRequest txn_;
  std::optional<Round> round_;
  std::shared_ptr<Replay> replay_;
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
