// Answers that are made in slices, and work that waits for slow readers.
#pragma once

#include <memory>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/common/sliced_work.h"
#include "src/services/etcd/state/range/pieces.h"
#include "src/services/etcd/state/range/range_answer.h"

namespace cairn::etcd {

// The next slice waits while this much of the answer is unsent.
inline constexpr size_t kUnsentAnswerBytes = 256 << 10;

// Work whose result is sent at the reader's pace. A reader that takes nothing for a while is given
// up, because an unfinished answer keeps resources in the store or memory.
class ReaderWork : public frontend::SlicedWork {
 public:
  ~ReaderWork() override { queue().executor().Cancel(timer_); }

 protected:
  ReaderWork(std::shared_ptr<frontend::SliceQueue> queue, env::Duration patience)
      : frontend::SlicedWork(std::move(queue)), patience_(patience) {}

  // Pauses the work until the reader has taken what is waiting for it.
  void AwaitReader();
  void StopWaiting();

 private:
  virtual size_t UnsentBytes() const = 0;
  virtual void GiveUp(const Status& why) = 0;

  const env::Duration patience_;
  env::TimerId timer_;  // while waiting for the reader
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
  SlicedAnswer(std::shared_ptr<frontend::SliceQueue> queue, env::Duration patience,
               http::UnaryCall call, bool wrote = false)
      : ReaderWork(std::move(queue), patience), call_(call), wrote_(wrote) {}

 private:
  // Continues the work. Returns true when `answer`, the same object at each call, is complete.
  virtual Result<bool> Gather(TimeSlice& slice, Pieces* answer) = 0;

  bool RunSlice() override;
  bool Send(TimeSlice& slice);
  size_t UnsentBytes() const override { return call_.unsent_bytes(); }
  void GiveUp(const Status& why) override;

  http::UnaryCall call_;
  const bool wrote_;
  Pieces answer_;
  bool gathered_ = false;
  bool over_ = false;
};

}  // namespace cairn::etcd
