// Answers that are made in slices, and work that waits for slow readers.
#pragma once

#include <memory>

#include "src/base/status.h"
#include "src/env/timer.h"
#include "src/net/http/server.h"
#include "src/services/etcd/state/range/pieces.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/frontend/sliced_work.h"

namespace cairn::etcd {

// What to reserve for an answer that is gathered whole, and has `bytes` so far.
inline size_t ReservationFor(uint64_t bytes) {
  constexpr size_t kStepBytes = 1 << 20;
  return (bytes / kStepBytes + 1) * kStepBytes;
}

// What to reserve for a range. `scan_bytes` suffice unless it sorts many keys. The size of that index
// is not known in advance, and it shrinks if others need `budget`.
inline size_t ReservationFor(const RangeRequest& request, size_t scan_bytes,
                             const IndexBudget& budget) {
  constexpr int64_t kFewKeys = 100;
  const bool few = request.count_only || (request.limit > 0 && request.limit <= kFewKeys);
  return scan_bytes + (few || request.sort_target == SortTarget::kKey ? 0 : budget.limit / 24);
}

// Runs `again` when `call`, which has just been denied room, should ask again. Nothing of the answer is
// kept meanwhile. `again` may attach another maker.
void WhenRoom(http::UnaryCall call, env::Task again);

// Work whose result is sent at the reader's pace. A reader that takes nothing for a while is given
// up, because an unfinished answer keeps resources in the store or memory.
class ReaderWork : public frontend::SlicedWork {
 protected:
  ReaderWork(std::shared_ptr<frontend::SliceQueue> queue, env::Duration timeout, http::CallRef call)
      : frontend::SlicedWork(std::move(queue)), timeout_(timeout), output_(call) {}

  // Like http::CallOutput's. After a no, the reader's time runs until StopWaiting.
  bool HasRoom(size_t bytes);
  void StopWaiting();
  // True: the scan is cold, and the work continues when a worker has read ahead. It must own the scan.
  bool AwaitsDisk(mvcc::RangeScan& scan) {
    return scan.ReadAhead([this] { Continue(); });
  }

 private:
  void AwaitReader();
  virtual void GiveUp(const Status& why) = 0;

  const env::Duration timeout_;
  http::CallOutput output_;
  env::Timer timer_{queue().executor()};  // while waiting for the reader
  size_t unsent_before_ = 0;
};

// An answer that is completed before its first byte is sent. Its call owns it.
class SlicedAnswer : public http::AnswerMaker, public ReaderWork {
 public:
  // Hands the answer to its call and starts the work.
  static void Start(std::unique_ptr<SlicedAnswer> answer);
  void OnDrained() override;

 protected:
  // `wrote`: the call has changed the data.
  SlicedAnswer(std::shared_ptr<frontend::SliceQueue> queue, env::Duration timeout,
               http::UnaryCall call, bool wrote = false)
      : ReaderWork(std::move(queue), timeout, call.ref()), call_(call), wrote_(wrote) {}

 private:
  // Continues the work. Returns true when `answer`, the same object at each call, is complete.
  virtual Result<bool> Gather(TimeSlice& slice, Pieces* answer) = 0;
  // Most answers are complete after one slice, and should not queue behind large ones. False: memory
  // is short, so even the first slice needs a reservation.
  virtual bool MayBeginAtOnce() const { return true; }
  // The scan that Gather needs next, if any.
  virtual mvcc::RangeScan* scan() const { return nullptr; }

  bool RunSlice() override;
  bool BeginToSend();
  bool Send(TimeSlice& slice);
  void GiveUp(const Status& why) override;

  http::UnaryCall call_;
  const bool wrote_;
  Pieces answer_;
  enum class Stage : uint8_t { kNew, kGathering, kGathered, kSending, kOver };
  Stage stage_ = Stage::kNew;
};

}  // namespace cairn::etcd
