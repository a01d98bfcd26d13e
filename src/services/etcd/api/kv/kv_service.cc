#include "src/services/etcd/api/kv/kv_service.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/mutation.h"
#include "src/services/etcd/api/calls/propose.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/etcd/api/kv/range_job.h"
#include "src/services/etcd/api/kv/validate.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/expected_keys.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/etcd/state/space_cost.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/services/etcd/state/txn/txn_answer.h"
#include "src/services/etcd/state/view.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/store/command/compaction.h"

namespace cairn::etcd {
namespace {

// Reserved for the answer to a single key, which is seldom longer.
constexpr size_t kUsualAnswerBytes = 256;
// A transaction with a larger answer is answered in slices, whatever it reads.
constexpr size_t kMostBytesAtOnce = 1 << 20;

// The transaction was applied, but its answer cannot be made. The status says that the outcome is
// unknown, because an error must not suggest that nothing happened.
Status NotAnswered(const Status& why) {
  return Status::OutcomeUnknown(StatusCode::kUnavailable, why.message());
}

bool RangeAwaitsLeader(std::string_view message) {
  RangeRequest request;
  return !Parse(message, &request) || !request.serializable;
}

bool TxnAwaitsLeader(std::string_view message) {
  constexpr size_t kMostOperations = 4096;  // bounds the memory; a longer one simply waits
  TxnRequest request;
  return Parse(message, kMostOperations, &request) != ParseOutcome::kOk || !IsSerializable(request);
}

}  // namespace

// Answers a transaction over ranges that is read-only or already applied. The service's counters
// must outlive it.
class KvService::TxnJob final : public SlicedAnswer {
 public:
  TxnJob(const RangeJobs& jobs, std::unique_ptr<TxnAnswer> answer, apply::Operations& reads,
         http::UnaryCall call)
      : SlicedAnswer(jobs.slices, jobs.reader_timeout, call, answer->has_written()),
        failures_(jobs.failures),
        answer_(std::move(answer)),
        reads_(reads),
        budget_(*jobs.budget),
        share_(jobs.budget) {}

  // Charges the budget for what the job holds from the start. Returns false if that does not fit.
  bool Hold() { return share_.Take(answer_->held_bytes()); }

 private:
  bool MayBeginAtOnce() const override { return budget_.used <= budget_.limit / 8; }
  mvcc::RangeScan* scan() const override { return answer_->scan(); }
  Result<bool> Gather(TimeSlice& slice, Pieces* answer) override {
    Result<bool> whole = answer_->Run(slice, answer);
    const bool has_room = !whole.ok() || share_.Take(answer->bytes() + answer_->held_bytes());
    if (has_room && whole.ok() && !*whole) return whole;
    const bool has_written = answer_->has_written();
    reads_.AddRequest({.ranges = answer_->ranges()});
    answer_.reset();  // releases its resources in the store immediately
    // The answer stays charged until the call ends, because much of it may wait for a slow reader.
    share_.Take(answer->bytes());
    if (has_room && whole.ok()) return whole;
    const Status why = has_room ? failures_.Report(whole.status()) : TooMuchHeld();
    return has_written ? NotAnswered(why) : why;
  }

  const ReadFailures& failures_;
  std::unique_ptr<TxnAnswer> answer_;
  apply::Operations& reads_;
  const IndexBudget& budget_;
  BudgetShare share_;
};

KvService::KvService(Methods& methods, replica::Replica& replica, Machine& machine,
                     frontend::Quota& quota, DeleteLimit& delete_limit,
                     frontend::Freshness& freshness, RangeJobs jobs, const Limits& limits)
    : methods_(methods),
      replica_(replica),
      machine_(machine),
      quota_(quota),
      delete_limit_(delete_limit),
      freshness_(freshness),
      jobs_(std::move(jobs)),
      store_(jobs_.store),
      member_(jobs_.member),
      failures_(jobs_.failures),
      callers_(jobs_.callers),
      max_txn_ops_(limits.max_txn_ops),
      max_request_bytes_(limits.max_request_bytes) {
  // Learners serve ranges too.
  methods.HandleUnary("/etcdserverpb.KV/Range", this, &KvService::Range, Methods::Needs::kWorking,
                      RangeAwaitsLeader);
  methods.HandleStream("/etcdserverpb.KV/RangeStream", this, &KvService::RangeStream);
  methods.HandleWithLeader("/etcdserverpb.KV/Put", this, &KvService::Put);
  methods.HandleWithLeader("/etcdserverpb.KV/DeleteRange", this, &KvService::DeleteRange);
  methods.HandleUnary("/etcdserverpb.KV/Txn", this, &KvService::Txn, Methods::Needs::kReady,
                      TxnAwaitsLeader);
  methods.HandleWithLeader("/etcdserverpb.KV/Compact", this, &KvService::Compact);
}

void KvService::Range(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
  RangeRequest request;
  if (Status status = Accept(message, &request); !status.ok()) return call.Fail(status);
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  // This member may not know yet that the caller may read this.
  const bool serializable =
      request.serializable && callers_.MayRead(*caller, {request.key, request.range_end}).ok();
  if (serializable && freshness_.Fresh()) return AnswerRange(request, *caller, call);
  Methods::Timeout timeout = methods_.TimeoutOfRange(info);
  auto held = HeldRequest::Hold(jobs_.budget, message);
  if (held == nullptr) return call.Fail(TooMuchHeld());
  if (request.range_end.empty()) store_.AnnounceRead(request.key);
  freshness_.Await(timeout.deadline, serializable,
                   [this, held = std::move(held), refusal = std::move(timeout.refusal),
                    caller = *caller, call](const Status& status) mutable {
                     if (call.cancelled()) return;
                     if (!status.ok()) {
                       return call.Fail(refusal.ok() ? ToEtcdError(status) : refusal);
                     }
                     RangeRequest again;
                     CHECK(Parse(held->bytes(), &again), "the same bytes were parsed before");
                     AnswerRange(again, caller, call);
                   });
}

std::unique_ptr<http::StreamHandler> KvService::RangeStream(const http::CallInfo& info,
                                                            http::StreamCall call) {
  reads_.AddRequest({.ranges = 1});
  return NewRangeStream(freshness_, jobs_, StreamCaller(callers_, info), methods_.Deadline(info),
                        std::move(call));
}

// The answer shows the store's state after the disk read. Any state since the call arrived is
// correct.
void KvService::FetchAndAnswer(const RangeRequest& request, const CallerPtr& caller,
                               http::UnaryCall& call) {
  const bool fetching =
      store_.Fetch(request.key, lifetime_.Guard([this, key = std::string(request.key),
                                                 again = request, caller, call]() mutable {
        if (call.cancelled()) return;
        again.key = key;
        again.range_end = {};
        AnswerRange(again, caller, call, StoreView::Waits::kIfNeedBe);
      }));
  if (!fetching) AnswerRange(request, caller, call, StoreView::Waits::kIfNeedBe);
}

void KvService::AwaitRoom(const RangeRequest& request, const CallerPtr& caller,
                          http::UnaryCall& call) {
  auto held = HeldRequest::Hold(jobs_.budget, std::string(request.key).append(request.range_end));
  if (held == nullptr) return call.Fail(TooMuchHeld());
  RangeRequest again = request;
  again.key = held->bytes().substr(0, request.key.size());
  again.range_end = held->bytes().substr(request.key.size());
  WhenRoom(call, lifetime_.Guard([this, keys = std::move(held), again, caller, call]() mutable {
    AnswerRange(again, caller, call);
  }));
}

void KvService::AnswerRange(const RangeRequest& request, const CallerPtr& caller,
                            http::UnaryCall& call, StoreView::Waits waits) {
  if (Status s = callers_.MayRead(caller, {request.key, request.range_end}); !s.ok()) [[unlikely]]
    return call.Fail(s);
  if (!request.range_end.empty()) {
    if (!AnswerRangeInSlices(jobs_, request, call)) return AwaitRoom(request, caller, call);
    return reads_.AddRequest({.ranges = 1});
  }
  StoreView view(store_, waits);
  std::string answer;
  answer.reserve(kUsualAnswerBytes);
  const Status status = AppendRange(view, request, member_.header(), &answer).status();
  if (view.would_wait()) return FetchAndAnswer(request, caller, call);
  if (!call.HasRoom(answer.size())) return AwaitRoom(request, caller, call);
  reads_.AddRequest({.ranges = view.ranges()});
  if (status.ok()) {
    call.Reply(std::move(answer));
  } else {
    call.Fail(failures_.Report(status));
  }
}

void KvService::Put(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
  PutRequest request;
  if (Status status = Accept(message, &request); !status.ok()) return call.Fail(status);
  const Result<Conditions> conditions = callers_.ConditionsOf(info, command::Kind::kPut, message);
  if (!conditions.ok()) return call.Fail(conditions.status());
  if (MUTATION("permission-judged-when-proposed")) {
    DeleteRangeRequest similar;  // needs the same permission
    similar.key = request.key;
    if (Status s = callers_.MayDo(conditions->caller, similar); !s.ok()) return call.Fail(s);
  }
  if (!Admit(quota_, SpaceCost(request), call)) return;
  Propose(command::Kind::kPut, *conditions, methods_.Deadline(info), message, std::move(call));
}

void KvService::DeleteRange(const http::CallInfo& info, std::string_view message,
                            http::UnaryCall call) {
  DeleteRangeRequest request;
  if (Status status = Accept(message, &request); !status.ok()) return call.Fail(status);
  Result<Conditions> conditions = callers_.ConditionsOf(info, command::Kind::kDeleteRange, message);
  if (!conditions.ok()) return call.Fail(conditions.status());
  const DeleteLimit::Work work = ToCount(request, conditions->caller);
  ProposeCounted(work, command::Kind::kDeleteRange, *std::move(conditions), methods_.Deadline(info),
                 message, std::move(call));
}

void KvService::Txn(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
  const uint64_t limit = max_txn_ops_;
  TxnRequest request;
  if (Status status = Accept(message, limit, &request); !status.ok()) return call.Fail(status);
  // A fence is judged when the transaction is applied, so one that only reads goes that way too.
  if (!IsReadOnly(request) || !info.metadata[kFence].empty()) {
    Result<Conditions> conditions = callers_.ConditionsOf(info, command::Kind::kTxn, message);
    if (!conditions.ok()) return call.Fail(conditions.status());
    if (!Admit(quota_, SpaceCost(request), call)) return;
    const DeleteLimit::Work work = ToCount(request, conditions->caller);
    return ProposeCounted(work, command::Kind::kTxn, *std::move(conditions),
                          methods_.Deadline(info), message, std::move(call));
  }
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  const bool serializable = IsSerializable(request) && callers_.MayDo(*caller, request).ok();
  if (serializable && freshness_.Fresh()) return AnswerTxn(request, message, *caller, call);
  auto held = HeldRequest::Hold(jobs_.budget, message);
  if (held == nullptr) return call.Fail(TooMuchHeld());
  freshness_.Await(
      methods_.Deadline(info), serializable,
      [this, limit, held = std::move(held), caller = *caller, call](const Status& status) mutable {
        if (call.cancelled()) return;
        if (!status.ok()) return call.Fail(ToEtcdError(status));
        TxnRequest again;
        CHECK(Parse(held->bytes(), limit, &again) == ParseOutcome::kOk,
              "the same bytes were parsed before");
        AnswerTxn(again, held->bytes(), caller, call);
      });
}

void KvService::AnswerTxn(const TxnRequest& request, std::string_view message,
                          const CallerPtr& caller, http::UnaryCall& call, bool fetched) {
  if (Status s = callers_.MayDo(caller, request); !s.ok()) return call.Fail(s);
  if (!ReadsRanges(request)) {
    StoreView view(store_, StoreView::Waits::kNever, kMostBytesAtOnce);
    std::string answer;
    const Status status = AppendReadOnlyTxn(view, request, member_.header(), &answer).status();
    // Its other reads may need the disk too.
    if ((view.would_wait() || view.too_much()) && !fetched) {
      return FetchAndAnswerTxn(message, caller, call);
    }
    if (!view.would_wait() && !view.too_much()) {
      if (!call.HasRoom(answer.size())) return AwaitRoomForTxn(message, caller, call);
      reads_.AddRequest({.ranges = view.ranges()});
      if (!status.ok()) return call.Fail(failures_.Report(status));
      return call.Reply(std::move(answer));
    }
  }
  auto answer = TxnAnswer::Open(store_, jobs_.slices->executor(), std::string(message),
                                member_.header(), jobs_.budget);
  if (!answer.ok()) return call.Fail(failures_.Report(answer.status()));
  StartTxn(*std::move(answer), call);
}

void KvService::AwaitRoomForTxn(std::string_view message, const CallerPtr& caller,
                                http::UnaryCall& call) {
  auto held = HeldRequest::Hold(jobs_.budget, message);
  if (held == nullptr) return call.Fail(TooMuchHeld());
  WhenRoom(call, lifetime_.Guard([this, held = std::move(held), caller, call]() mutable {
    TxnRequest again;
    CHECK(Parse(held->bytes(), kNoOperationLimit, &again) == ParseOutcome::kOk,
          "the same bytes were parsed before");
    AnswerTxn(again, held->bytes(), caller, call);
  }));
}

void KvService::StartTxn(std::unique_ptr<TxnAnswer> answer, http::UnaryCall& call) {
  const bool has_written = answer->has_written();
  auto job = std::make_unique<TxnJob>(jobs_, std::move(answer), reads_, call);
  if (job->Hold()) return SlicedAnswer::Start(std::move(job));
  call.Fail(has_written ? NotAnswered(TooMuchHeld()) : TooMuchHeld());
}

// Like FetchAndAnswer, but first reads all keys that the transaction names, in parallel.
void KvService::FetchAndAnswerTxn(std::string_view message, const CallerPtr& caller,
                                  http::UnaryCall& call) {
  struct Fetching {
    std::unique_ptr<HeldRequest> held;
    http::UnaryCall call;
    size_t left = 0;  // keys still to be read
  };
  auto held = HeldRequest::Hold(jobs_.budget, message);
  if (held == nullptr) return call.Fail(TooMuchHeld());
  const auto fetching = std::make_shared<Fetching>(Fetching{.held = std::move(held), .call = call});
  const auto answer = [this, fetching, caller] {
    if (fetching->call.cancelled()) return;
    TxnRequest request;
    CHECK(Parse(fetching->held->bytes(), kNoOperationLimit, &request) == ParseOutcome::kOk,
          "the same bytes were parsed before");
    AnswerTxn(request, fetching->held->bytes(), caller, fetching->call, /*fetched=*/true);
  };
  std::set<std::string_view> keys;
  VisitExpectedKeys(command::Kind::kTxn, message, [&](std::string_view key) { keys.insert(key); });
  for (const std::string_view key : keys) {
    const bool taken = store_.Fetch(key, lifetime_.Guard([fetching, answer] {
      if (--fetching->left == 0) answer();
    }));
    if (taken) ++fetching->left;
  }
  if (fetching->left == 0) answer();
}

// Members propose compactions too, so one without a caller is not refused when it is applied. So
// this checks the permission before it proposes.
//
// A user who may read and delete all keys may give up their history too, as Kubernetes' API server
// does. A guard passes only root, so that user's compaction goes without one, like a member's.
// A physical one rewrites the store's files, so it is for root, like Defragment.
void KvService::Compact(const http::CallInfo& info, std::string_view message,
                        http::UnaryCall call) {
  const std::optional<command::Compaction> request = command::DecodeCompaction(message);
  if (!request) return call.Fail(MalformedRequest());
  Result<Conditions> conditions = callers_.ConditionsOf(info, command::Kind::kCompact, message);
  if (!conditions.ok()) return call.Fail(conditions.status());
  methods_.AfterCatchUp(
      info, message, std::move(call),
      [this, conditions = *std::move(conditions), deadline = methods_.Deadline(info),
       revision = request->revision,
       physical = request->physical](std::string_view bytes, http::UnaryCall& held) {
        Conditions checked = conditions;
        if (const Status as_root = callers_.MayAdminister(checked.caller); !as_root.ok()) {
          const DeleteRangeRequest everything{auth::kOpenEnd, auth::kOpenEnd, /*prev_kv=*/true};
          if (physical || !checked.fence.key.empty() ||
              !callers_.MayDo(checked.caller, everything).ok())
            return held.Fail(as_root);
          checked.caller = nullptr;
        }
        if (!physical) return Propose(command::Kind::kCompact, checked, deadline, bytes, held);
        ProposeCommand(methods_.proposer(), command::Kind::kCompact, checked, deadline, bytes,
                       &command_, [this, revision, call = held](Result<std::string> reply) mutable {
                         if (!reply.ok()) return call.Fail(ToEtcdError(reply.status()));
                         AwaitRemoval(revision, *std::move(reply), std::move(call));
                       });
      });
}

void KvService::AwaitRemoval(int64_t revision, std::string answer, http::UnaryCall call) {
  // Drop calls whose clients have gone. This limits the list to the server's open calls.
  std::erase_if(awaited_removals_,
                [](const AwaitedRemoval& awaited) { return awaited.call.cancelled(); });
  awaited_removals_.push_back({revision, std::move(answer), std::move(call)});
  store_.RemoveHidden();
  OnRemoval();
}

void KvService::OnRemoval() {
  const int64_t removed = store_.removed_revision();
  std::erase_if(awaited_removals_, [removed](AwaitedRemoval& awaited) {
    if (awaited.revision > removed) return false;
    awaited.call.ReplyToWrite(std::move(awaited.answer));
    return true;
  });
}

void KvService::OnReplicaChanged() {
  const Status health = replica_.health();
  if (health.ok()) return;
  for (AwaitedRemoval& awaited : std::exchange(awaited_removals_, {})) {
    awaited.call.Fail(EtcdError(Reason::kStopped));
  }
}

// A user who may not delete the keys must not learn how many there are. Such a request is refused
// when it is applied.
template <class Request>
DeleteLimit::Work KvService::ToCount(const Request& request, const CallerPtr& caller) {
  const DeleteLimit::Work work = delete_limit_.ToCount(request);
  return work.empty() || callers_.MayDo(caller, request).ok() ? work : DeleteLimit::Work();
}

void KvService::ProposeCounted(DeleteLimit::Work work, command::Kind kind, Conditions conditions,
                               env::Time deadline, std::string_view message, http::UnaryCall call) {
  if (work.empty()) [[likely]]
    return Propose(kind, conditions, deadline, message, std::move(call));
  auto held = HeldRequest::Hold(jobs_.budget, message);
  if (held == nullptr) return call.Fail(TooMuchHeld());
  call.Attach(delete_limit_.Count(work, kind, std::move(held),
                                  [this, kind, conditions = std::move(conditions), deadline,
                                   call](const Result<std::string_view>& bytes) mutable {
                                    if (call.cancelled()) return;
                                    if (!bytes.ok()) return call.Fail(bytes.status());
                                    Propose(kind, conditions, deadline, *bytes, call);
                                  }));
}

void KvService::Propose(command::Kind kind, const Conditions& conditions, env::Time deadline,
                        std::string_view message, http::UnaryCall call) {
  if (message.size() > max_request_bytes_) {
    return call.Fail(EtcdError(Reason::kRequestTooLarge));
  }
  ProposeCommand(methods_.proposer(), kind, conditions, deadline, message, &command_,
                 [this, call](Result<std::string> reply) mutable {
                   if (!reply.ok()) {
                     call.Fail(ToEtcdError(reply.status()));
                   } else if (reply->empty()) {
                     AnswerLate(call);
                   } else {
                     call.ReplyToWrite(*std::move(reply));
                   }
                 });
}

// No later command has been applied yet, so these reads show the state that the transaction saw.
void KvService::AnswerLate(http::UnaryCall& call) {
  const std::unique_ptr<LateTxn> late = machine_.TakeLateTxn();
  CHECK(late != nullptr, "an empty reply means that the answer is still to be made");
  if (call.cancelled()) return;
  const bool repeated = late->past.has_value();
  auto answer = TxnAnswer::Open(store_, jobs_.slices->executor(), std::move(*late), jobs_.budget);
  if (repeated && answer.status().reason() != Reason::kNone) {
    return call.Fail(ToEtcdError(AnswerIsLost(answer.status())));
  }
  if (!answer.ok()) return call.Fail(NotAnswered(failures_.Report(answer.status())));
  StartTxn(*std::move(answer), call);
}

}  // namespace cairn::etcd
