#include "src/services/etcd/api/kv/delete_limit.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/services/etcd/state/range/pieces.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/etcd/state/txn/txn_decision.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {
namespace {

// Counting the store's keys may take a lock, so it is not done for each request.
constexpr env::Duration kKeyCountPollInterval = env::milliseconds(100);
constexpr size_t kKeysInStep = 64;

Status TooManyKeys(int64_t limit) {
  return {StatusCode::kResourceExhausted,
          "etcdserver: the request would delete more than " + std::to_string(limit) +
              " keys at once; delete them in several requests, over narrower ranges"};
}

Status TooManyCompared(int64_t limit) {
  return {StatusCode::kResourceExhausted,
          "etcdserver: the conditions of the transaction look at more than " +
              std::to_string(limit) +
              " keys, and all writes would wait for them; use narrower ranges"};
}

// Counts the conditions over ranges, including those of nested transactions.
int64_t RangesCompared(const TxnRequest& txn) {
  int64_t ranges = std::ranges::count_if(
      txn.compare, [](const Compare& compare) { return !compare.range_end.empty(); });
  for (const auto* ops : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *ops) {
      const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op);
      if (nested != nullptr) ranges += RangesCompared(**nested);
    }
  }
  return ranges;
}

// Appends the ranges that any branch deletes.
void AddRanges(const TxnRequest& txn, std::vector<mvcc::KeyRange>* ranges) {
  for (const auto* ops : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *ops) {
      if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
        if (!erase->range_end.empty()) ranges->push_back({erase->key, erase->range_end});
      } else if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
        AddRanges(**nested, ranges);
      }
    }
  }
}

class CountJob final : public http::AnswerMaker, public frontend::SlicedWork {
 public:
  CountJob(mvcc::Store& store, const ReadFailures& failures, int64_t max_deleted,
           int64_t max_compared, std::shared_ptr<frontend::SliceQueue> slices,
           DeleteLimit::Work work, command::Kind kind, std::unique_ptr<HeldRequest> request,
           DeleteLimit::Counted done)
      : frontend::SlicedWork(std::move(slices)),
        store_(store),
        failures_(failures),
        max_deleted_(max_deleted),
        max_compared_(max_compared),
        request_(std::move(request)),
        done_(std::move(done)) {
    constexpr std::string_view kParsed = "the same bytes were parsed before";
    const std::string_view bytes = request_->bytes();
    if (kind == command::Kind::kDeleteRange) {
      DeleteRangeRequest erase;
      CHECK(Parse(bytes, &erase), kParsed);
      ranges_.push_back({erase.key, erase.range_end});
      return;
    }
    CHECK(Parse(bytes, kNoOperationLimit, &txn_) == ParseOutcome::kOk, kParsed);
    if (work.deleted) AddRanges(txn_, &ranges_);
    if (work.compared) decision_.emplace(txn_);
  }
  using frontend::SlicedWork::Continue;

 private:
  bool RunSlice() override {
    if (!done_) return false;
    TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
    do {
      const Result<bool> counted = Step();
      if (!counted.ok()) {
        std::exchange(done_, {})(failures_.Report(counted.status()));
        return false;
      }
      if (*counted) {
        scan_.reset();
        std::exchange(done_, {})(request_->bytes());
        request_.reset();
        return false;
      }
      if (scan_ != nullptr && scan_->cold()) return !scan_->ReadAhead([this] { Continue(); });
    } while (!slice.Over());
    return true;
  }
  // Returns true when all ranges are counted.
  Result<bool> Step() {
    if (decision_.has_value()) return DecideStep();
    if (next_ == ranges_.size()) return true;
    if (scan_ == nullptr) {
      mvcc::RangeSpec spec;
      spec.keys = ranges_[next_];
      spec.count_only = true;
      Result<std::unique_ptr<mvcc::RangeScan>> scan = store_.Scan(spec);
      if (!scan.ok()) return scan.status();
      scan_ = *std::move(scan);
      scan_->AvoidWaiting();
    }
    const Result<bool> more = scan_->Step(kKeysInStep, SIZE_MAX, [](const mvcc::KeyValue&) {});
    if (!more.ok()) return more.status();
    if (keys_ + scan_->summary().count > max_deleted_) return TooManyKeys(max_deleted_);
    if (*more) return false;
    keys_ += scan_->summary().count;
    scan_.reset();
    return ++next_ == ranges_.size();
  }
  Result<bool> DecideStep() {
    if (scan_ == nullptr) {
      Result<std::unique_ptr<mvcc::RangeScan>> scan = ScanOfNothing(store_, 0);
      if (!scan.ok()) return scan.status();
      scan_ = *std::move(scan);
    }
    const Result<bool> decided = decision_->Step(*scan_);
    if (!decided.ok()) return decided;
    compared_ += TxnDecision::kStepKeys;
    if (compared_ > max_compared_) return TooManyCompared(max_compared_);
    if (*decided) {
      decision_.reset();
      scan_.reset();
    }
    return false;
  }

  mvcc::Store& store_;
  const ReadFailures& failures_;
  const int64_t max_deleted_, max_compared_;
  std::unique_ptr<HeldRequest> request_;  // owns the bytes of txn_ and ranges_; null: done
  TxnRequest txn_;
  std::optional<TxnDecision> decision_;  // while the conditions are being decided
  int64_t compared_ = 0;                 // number of keys compared
  DeleteLimit::Counted done_;            // null: done
  std::vector<mvcc::KeyRange> ranges_;
  size_t next_ = 0;
  std::unique_ptr<mvcc::RangeScan> scan_;  // of ranges_[next_]
  int64_t keys_ = 0;                       // in the ranges before next_
};

}  // namespace

int64_t DeleteLimit::Keys() {
  const env::Time now = slices_->executor().Now();
  if (polled_at_ == env::Time::Never() || now - polled_at_ >= kKeyCountPollInterval) {
    polled_at_ = now;
    keys_ = store_.stats().keys;
  }
  return keys_;
}

bool DeleteLimit::MayDeleteTooMany() { return max_deleted_ > 0 && Keys() > max_deleted_; }

DeleteLimit::Work DeleteLimit::ToCount(const DeleteRangeRequest& request) {
  return {.deleted = !request.range_end.empty() && MayDeleteTooMany()};
}

DeleteLimit::Work DeleteLimit::ToCount(const TxnRequest& request) {
  Work work;
  if (MayDeleteTooMany()) {
    std::vector<mvcc::KeyRange> ranges;
    AddRanges(request, &ranges);
    work.deleted = !ranges.empty();
  }
  const int64_t compared = RangesCompared(request);
  work.compared = compared > 0 && Keys() > max_compared_ / compared;
  return work;
}

std::unique_ptr<http::AnswerMaker> DeleteLimit::Count(Work work, command::Kind kind,
                                                      std::unique_ptr<HeldRequest> request,
                                                      Counted done) {
  auto job = std::make_unique<CountJob>(store_, failures_, max_deleted_, max_compared_, slices_,
                                        work, kind, std::move(request), std::move(done));
  job->Continue();
  return job;
}

}  // namespace cairn::etcd
