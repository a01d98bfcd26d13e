#include "src/services/etcd/state/appliers/kv_applier.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/mutation.h"
#include "src/cluster/apply/common_commands.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/services/etcd/state/txn/txn_decision.h"
#include "src/services/etcd/state/txn/txn_run.h"
#include "src/store/command/command.h"

namespace cairn::etcd {
namespace {

// Room for a header and a small answer, so that the string is allocated only once.
constexpr size_t kSmallAnswerBytes = 48;

Result<std::string> Finish(apply::Context& context, const Done& done, std::string answer) {
  context.stats.operations.AddRequest(done.operations);
  if (!done.store.ok()) [[unlikely]] {
    context.store_failure = done.store;
    return done.store;
  }
  if (!done.answer.ok()) [[unlikely]] {
    return Status::OutcomeUnknown(done.answer);
  }
  return answer;
}

// The result of an entry that could not be done.
Status NotDone(apply::Context& context, const Outcome& outcome) {
  if (outcome.store_failed()) context.store_failure = outcome.status();
  return outcome.status();
}

Result<std::string> ApplyPut(apply::Context& context, const lease::Lessor& lessor,
                             std::string_view body) {
  PutRequest put;
  if (!Parse(body, &put)) [[unlikely]]
    return command::Malformed();
  if (Status status = lessor.CheckLease(put.lease); !status.ok()) return status;
  mvcc::WriteTxn& txn = context.txn();
  TxnView view(txn);
  const Outcome kept = CheckKept(view, put);
  context.stats.operations.AddRequest({.ranges = view.ranges()});
  if (!kept.ok()) return NotDone(context, kept);
  std::string answer;
  if (MUTATION("apply-depends-on-member") && !context.reply_wanted) put.value = "0";
  if (context.reply_wanted) answer.reserve(kSmallAnswerBytes);
  const Done done = DoPut(txn, put, HeaderOf(context), context.reply_wanted ? &answer : nullptr);
  return Finish(context, done, std::move(answer));
}

class LongDelete final : public apply::LongWork {
 public:
  // `request` refers to the bytes of `body`.
  LongDelete(apply::Context& context, const DeleteRangeRequest& request, std::string_view body,
             std::unique_ptr<LateTxn>& late, Past* past)
      : result_(late),
        past_(past),
        run_(request, HeaderOf(context), context.reply_wanted ? &answer_ : nullptr) {
    if (!context.reply_wanted || !IsAnsweredLate(request)) return;
    late_ = std::make_unique<LateTxn>();
    late_->header = HeaderOf(context);
    late_->kind = command::Kind::kDeleteRange;
    late_->request = body;
    late_->revision_before = context.revision();
  }
  replica::StateMachine::Reply Go(apply::Context& context) override {
    size_t left = context.slice_keys;
    if (!run_.Go(context.txn(), &left)) return std::nullopt;
    if (past_ != nullptr) past_->deleted = {run_.deleted()};
    if (late_ == nullptr) return Finish(context, run_.done(), std::move(answer_));
    late_->changes = run_.deleted();
    late_->responses.push_back({.bytes = std::move(answer_), .late = true});
    result_ = std::move(late_);
    return Finish(context, run_.done(), {});
  }

 private:
  std::unique_ptr<LateTxn>& result_;  // gets late_ at the end
  Past* const past_;
  std::string answer_;
  std::unique_ptr<LateTxn> late_;  // if the previous versions must be added to the answer
  DeleteRun run_;
};

Result<std::string> ApplyDeleteRange(apply::Context& context, std::string_view body,
                                     std::unique_ptr<LateTxn>& late, Past* past) {
  DeleteRangeRequest request;
  if (!Parse(body, &request)) [[unlikely]]
    return command::Malformed();
  return context.Do(std::make_unique<LongDelete>(context, request, body, late, past));
}

// Decides, checks and executes a transaction. Everything is done in slices except the checks, which
// are no more than the operations.
class LongTxn final : public apply::LongWork {
 public:
  // `request` refers to the bytes of `body`.
  LongTxn(apply::Context& context, const lease::Lessor& lessor, TxnRequest request,
          std::string_view body, std::unique_ptr<LateTxn>& late, Past* past)
      : result_(late),
        past_(past),
        body_(body),
        request_(std::move(request)),
        lessor_(lessor),
        view_(context.txn()) {}
  replica::StateMachine::Reply Go(apply::Context& context) override {
    size_t left = context.slice_keys;
    if (!run_.has_value()) {
      const Outcome outcome = Decide(context, &left);
      if (!outcome.ok()) [[unlikely]]
        return NotDone(context, outcome);
      if (!run_.has_value()) return std::nullopt;
    }
    if (!run_->Go(&left)) return std::nullopt;
    if (late_ != nullptr) {
      late_->path = std::move(path_);
      result_ = std::move(late_);
      return Finish(context, run_->done(), {});
    }
    // The header comes first, but its revision is known only now.
    std::string answer;
    if (context.reply_wanted) {
      answer.reserve(kSmallAnswerBytes + rest_.size());
      AppendHeader(HeaderOf(context), context.revision(), &answer);
      answer.append(rest_);
    }
    return Finish(context, run_->done(), std::move(answer));
  }

 private:
  // Creates run_, in this slice or a later one.
  Outcome Decide(apply::Context& context, size_t* left) {
    Outcome outcome;
    if (decision_.has_value() || ComparesRanges(request_)) [[unlikely]] {
      outcome = DecideRanges(context, left);
      if (outcome.ok() && decision_.has_value()) return outcome;
    } else {
      outcome = DecideTxn(view_, request_, &path_);
    }
    if (outcome.ok()) outcome = CheckTxn(view_, lessor_, request_, path_);
    context.stats.operations.AddRequest({.ranges = view_.ranges() + compared_});
    if (!outcome.ok()) return outcome;
    if (context.reply_wanted && IsAnsweredLate(request_, path_)) {
      late_ = std::make_unique<LateTxn>();
      late_->header = HeaderOf(context);
      late_->request = body_;
      late_->revision_before = context.revision();
      run_.emplace(view_, &context.txn(), request_, path_, context.answer_bytes, late_.get());
    } else {
      run_.emplace(view_, &context.txn(), request_, path_, context.answer_bytes,
                   context.reply_wanted ? &rest_ : nullptr);
    }
    if (past_ != nullptr) [[unlikely]] {
      past_->path = path_;
      run_->ListDeleted(&past_->deleted);
    }
    return outcome;
  }
  // The entry has changed nothing yet, so the conditions can read the store directly. It is
  // complete when decision_ is empty again.
  Outcome DecideRanges(apply::Context& context, size_t* left) {
    if (!decision_.has_value()) {
      Result<std::unique_ptr<mvcc::RangeScan>> scan = ScanOfNothing(context.store(), 0);
      if (!scan.ok()) return Outcome::StoreFailed(scan.status());
      scan_ = *std::move(scan);
      decision_.emplace(request_);
    }
    while (*left > 0) {
      const Result<bool> decided = decision_->Step(*scan_);
      if (!decided.ok()) return Outcome::StoreFailed(decided.status());
      *left -= std::min(*left, TxnDecision::kStepKeys);
      if (!*decided) continue;
      path_ = decision_->path();
      compared_ = decision_->ranges();
      decision_.reset();
      scan_.reset();
      break;
    }
    return {};
  }

  std::unique_ptr<LateTxn>& result_;  // gets late_ at the end
  Past* const past_;
  const std::string_view body_;
  const TxnRequest request_;
  const lease::Lessor& lessor_;
  TxnView view_;
  std::optional<TxnDecision> decision_;  // while the decision is in progress, with its scan
  std::unique_ptr<mvcc::RangeScan> scan_;
  uint64_t compared_ = 0;
  TxnPath path_;
  std::string rest_;
  std::unique_ptr<LateTxn> late_;  // used instead of rest_
  std::optional<TxnRun> run_;
};

Result<std::string> ApplyTxn(apply::Context& context, const lease::Lessor& lessor,
                             std::string_view body, std::unique_ptr<LateTxn>& late, Past* past) {
  TxnRequest request;
  // The limit on operations is not checked here. It is a setting of the member that received the
  // request, and all members must apply the entry in the same way.
  if (Parse(body, kNoOperationLimit, &request) != ParseOutcome::kOk) [[unlikely]]
    return command::Malformed();
  return context.Do(
      std::make_unique<LongTxn>(context, lessor, std::move(request), body, late, past));
}

Result<std::string> ApplyCompact(apply::Context& context, std::string_view body) {
  if (Status s = apply::ApplyCompaction(context, body); !s.ok()) return s;
  std::string answer;
  AppendHeader(HeaderOf(context), context.revision(), &answer);
  return answer;
}

}  // namespace

Result<std::string> KvApplier::Apply(apply::Context& context, command::Kind kind,
                                     std::string_view body) {
  switch (kind) {
    case command::Kind::kPut:
      return ApplyPut(context, lessor_, body);
    case command::Kind::kDeleteRange:
      return ApplyDeleteRange(context, body, late_, past_);
    case command::Kind::kTxn:
      return ApplyTxn(context, lessor_, body, late_, past_);
    case command::Kind::kCompact:
      return ApplyCompact(context, body);
    default:
      return next_->Apply(context, kind, body);
  }
}

}  // namespace cairn::etcd
