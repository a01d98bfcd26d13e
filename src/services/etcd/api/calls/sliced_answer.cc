#include "src/services/etcd/api/calls/sliced_answer.h"

#include <utility>

#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// An answer up to this size is sent whole, because one slice suffices to copy it.
constexpr uint64_t kWholeBytes = 256 << 10;

class RoomWaiter final : public http::AnswerMaker {
 public:
  explicit RoomWaiter(env::Task again) : again_(std::move(again)) {}
  // The task runs from the stack, because it may destroy this object.
  void OnDrained() override {
    if (env::Task again = std::exchange(again_, nullptr)) again();
  }

 private:
  env::Task again_;
};

}  // namespace

void WhenRoom(http::UnaryCall call, env::Task again) {
  call.Attach(std::make_unique<RoomWaiter>(std::move(again)));
}

bool ReaderWork::HasRoom(size_t bytes) {
  if (output_.HasRoom(bytes)) return true;
  AwaitReader();
  return false;
}

void ReaderWork::AwaitReader() {
  if (timer_.waiting()) return;
  unsent_before_ = output_.unsent_bytes();
  if (unsent_before_ == 0) return;  // it waits for memory, which is not the reader's fault
  timer_.After(timeout_, [this] {
    if (output_.unsent_bytes() < unsent_before_) return AwaitReader();
    GiveUp({StatusCode::kCancelled, "etcdserver: the client does not read the answer"});
  });
}

void ReaderWork::StopWaiting() { timer_.Cancel(); }

void SlicedAnswer::Start(std::unique_ptr<SlicedAnswer> answer) {
  SlicedAnswer& running = *answer;
  http::UnaryCall call = running.call_;
  if (call.cancelled()) return;
  call.Attach(std::move(answer));
  running.Begin();
}

void SlicedAnswer::OnDrained() {
  StopWaiting();
  Continue();
}

bool SlicedAnswer::RunSlice() {
  if (stage_ == Stage::kOver || call_.cancelled()) return false;
  TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
  if (stage_ == Stage::kSending) return Send(slice);
  if (stage_ == Stage::kGathered) return BeginToSend();
  const bool first = std::exchange(stage_, Stage::kGathering) == Stage::kNew;
  if (!(first && MayBeginAtOnce()) && !call_.Reserve(ReservationFor(answer_.bytes()))) return false;
  const Result<bool> whole = Gather(slice, &answer_);
  if (!whole.ok()) {
    stage_ = Stage::kOver;
    call_.Fail(ToEtcdError(whole.status()));
    return false;
  }
  if (!*whole) return scan() == nullptr || !AwaitsDisk(*scan());
  stage_ = Stage::kGathered;
  return BeginToSend();
}

bool SlicedAnswer::BeginToSend() {
  const uint64_t size = answer_.bytes();
  if (size > kWholeBytes) {
    stage_ = Stage::kSending;
    call_.Begin(size, wrote_);
    return true;
  }
  if (!HasRoom(size)) return false;
  stage_ = Stage::kOver;
  wrote_ ? call_.ReplyToWrite(answer_.Join()) : call_.Reply(answer_.Join());
  return false;
}

bool SlicedAnswer::Send(TimeSlice& slice) {
  do {
    if (!HasRoom(Pieces::kPieceBytes)) return false;
    call_.Send(answer_.TakeFirst());
    if (answer_.empty() || call_.cancelled()) return false;
  } while (!slice.Over());
  return true;
}

void SlicedAnswer::GiveUp(const Status& why) {
  stage_ = Stage::kOver;
  call_.Abort(why);
}

}  // namespace cairn::etcd
