// RangeAnswer: the answer to one Range request, made in slices so that other work can run in
// between. All of it shows the same revision. Its memory is bounded, no matter how many keys it
// has.
//
// The answer takes two passes. Measure scans the range, counts the keys and computes the length of
// the answer. Next scans again and writes it. If the answer fits into RangeLimits::whole_bytes, the
// first pass keeps it. Then `whole()` is true and the answer can be taken in one piece. A stream of
// answers (RangeStream) needs no length, so NextMessage does all the work in one pass.
//
// This class runs the passes and writes what comes before and after the keys. The keys come from
// one of three orders (range_by_key.h, range_sorted.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/range/range_by_key.h"
#include "src/services/etcd/state/range/range_memory.h"
#include "src/services/etcd/state/range/range_reader.h"
#include "src/services/etcd/state/range/range_sorted.h"
#include "src/services/etcd/state/requests.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// Limits the work of one turn. A slice ends when the clock shows that `duration` has passed, or
// after kMaxSteps steps. The second limit is for simulations, where no time passes within a turn.
class TimeSlice {
 public:
  static constexpr int kMaxSteps = 256;
  TimeSlice(const env::Executor& executor, env::Duration duration)
      : executor_(executor), end_(executor.NowExact() + duration) {}
  // Call this after each step. A step should take a few microseconds.
  bool Over() { return ++steps_ >= kMaxSteps || executor_.NowExact() >= end_; }

 private:
  const env::Executor& executor_;
  const env::Time end_;
  int steps_ = 0;
};

class RangeAnswer {
 public:
  // Copies the request's bytes. OutOfRange as in mvcc::Store::Range.
  static Result<std::unique_ptr<RangeAnswer>> Open(mvcc::Store& store, env::Executor& executor,
                                                   const RangeRequest& request,
                                                   const HeaderBase& header, RangeLimits limits,
                                                   std::shared_ptr<IndexBudget> budget);
  // The same with an existing scan, at its revision. Nothing else may use the scan meanwhile.
  // `header_revision` is the revision in the answer's header.
  static std::unique_ptr<RangeAnswer> OpenOn(const std::shared_ptr<mvcc::RangeScan>& scan,
                                             int64_t header_revision, env::Executor& executor,
                                             const RangeRequest& request, const HeaderBase& header,
                                             RangeLimits limits,
                                             std::shared_ptr<IndexBudget> budget);
  ~RangeAnswer();
  RangeAnswer(const RangeAnswer&) = delete;
  RangeAnswer& operator=(const RangeAnswer&) = delete;

  // A slice ends early when this is cold(). The owner should then have it read ahead.
  mvcc::RangeScan& scan() const { return reader_.scan(); }

  // The first pass. True when it is complete.
  Result<bool> Measure(TimeSlice& slice);

  // Only valid after Measure:
  bool whole() const;
  std::string TakeWhole();  // requires whole()
  uint64_t size() const;    // of the whole answer, in bytes
  // Appends the next part until `to` has about `bytes` bytes. True when the answer is complete.
  Result<bool> Next(TimeSlice& slice, size_t bytes, std::string* to);

  // Use this instead of the functions above for the messages of RangeStream. Appends the next
  // message, or nothing if the slice was too short to fill one. True after the last message.
  Result<bool> NextMessage(TimeSlice& slice, size_t bytes, std::string* to);

 private:
  enum class Stage : uint8_t { kMeasure, kHead, kFields, kDone };
  // All orders have these functions. A step returns true when its pass is complete.
  //
  // - Spec: what the first scan asks of the store.
  // - MeasureStep: a step of the first pass. The functions below require that pass.
  // - totals, whole: what it has found, and whether it has kept all fields.
  // - AppendWhole: appends the kept fields, instead of a second pass.
  // - WriteStep: a step of the second pass. It stops after about `room` bytes.
  using Order = std::variant<KeyOrder, ReverseKeyOrder, IndexOrder>;

  RangeAnswer(env::Executor& executor, const RangeRequest& request, const HeaderBase& header,
              int64_t revision, RangeLimits limits, std::shared_ptr<IndexBudget> budget);
  static Order OrderFor(RangeReader& reader, env::Executor& executor, RangeLimits limits,
                        std::shared_ptr<IndexBudget> budget);

  bool Ends(TimeSlice& slice) const { return slice.Over() || scan().cold(); }
  mvcc::RangeSpec Spec() const;
  RangeTotals totals() const;
  Result<bool> WriteStep(size_t room, std::string* to);
  void AppendEnd(std::string* to) const;

  const HeaderBase header_;
  const int64_t revision_;  // for the header
  RangeReader reader_;
  Order order_;
  Stage stage_ = Stage::kMeasure;
  uint64_t written_bytes_ = 0;  // of the fields that Next has written
  std::string pending_;         // for NextMessage
};

}  // namespace cairn::etcd
