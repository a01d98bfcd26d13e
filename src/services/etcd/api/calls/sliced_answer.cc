#include "src/services/etcd/api/calls/sliced_answer.h"

#include <utility>

#include "src/services/etcd/api/errors.h"

namespace cairn::etcd {
namespace {

// An answer up to this size is sent whole, because one slice suffices to copy it.
constexpr uint64_t kWholeBytes = 256 << 10;

}  // namespace

void ReaderWork::AwaitReader() {
  if (timer_ != env::TimerId()) return;
  unsent_before_ = UnsentBytes();
  env::Executor& executor = queue().executor();
  timer_ = executor.Schedule(executor.Now() + patience_, [this] {
    timer_ = {};
    if (UnsentBytes() < unsent_before_) return AwaitReader();
    GiveUp({StatusCode::kCancelled, "etcdserver: the client does not read the answer"});
  });
}

void ReaderWork::StopWaiting() {
  queue().executor().Cancel(timer_);
  timer_ = {};
}

void SlicedAnswer::Start(std::unique_ptr<SlicedAnswer> answer) {
  SlicedAnswer& running = *answer;
  http::UnaryCall call = running.call_;
  if (call.cancelled()) return;
  call.Attach(std::move(answer));
  running.Begin();
}

void SlicedAnswer::OnDrained() {
  StopWaiting();
  if (gathered_ && !over_) Continue();
}

bool SlicedAnswer::RunSlice() {
  if (over_ || call_.cancelled()) return false;
  TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
  if (gathered_) return Send(slice);
  const Result<bool> whole = Gather(slice, &answer_);
  if (!whole.ok()) {
    over_ = true;
    call_.Fail(ToEtcdError(whole.status()));
    return false;
  }
  if (!*whole) return true;
  gathered_ = true;
  const uint64_t size = answer_.bytes();
  if (size <= kWholeBytes) {
    over_ = true;
    if (wrote_) {
      call_.ReplyToWrite(answer_.Join());
    } else {
      call_.Reply(answer_.Join());
    }
    return false;
  }
  call_.Begin(size, wrote_);
  return true;
}

bool SlicedAnswer::Send(TimeSlice& slice) {
  do {
    if (answer_.empty()) return false;  // the last piece has ended the call
    const size_t unsent = call_.Send(answer_.TakeFirst());
    if (call_.cancelled()) return false;
    if (unsent >= kUnsentAnswerBytes) {
      AwaitReader();
      return false;
    }
  } while (!slice.Over());
  return true;
}

void SlicedAnswer::GiveUp(const Status& why) {
  over_ = true;
  call_.Abort(why);
}

}  // namespace cairn::etcd
