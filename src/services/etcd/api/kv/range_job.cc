#include "src/services/etcd/api/kv/range_job.h"

#include <utility>

#include "src/base/lifetime.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/etcd/api/kv/validate.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// The most that one slice passes to the connection.
constexpr size_t kPieceBytes = 64 << 10;

// An answer made in one step on the loop must also be copied and sent within a slice.
constexpr RangeLimits kLimits;
// For what the first pass keeps, and for the scan.
constexpr size_t kRangeReservation = kLimits.whole_bytes;

Status TooLargeForOneMessage() {
  return {StatusCode::kResourceExhausted,
          "etcdserver: the answer is larger than one gRPC message can be; ask for fewer keys with "
          "limit or a narrower range, or use RangeStream"};
}

class RangeJob final : public http::AnswerMaker, public ReaderWork {
 public:
  RangeJob(const RangeJobs& jobs, std::unique_ptr<RangeAnswer> answer, http::UnaryCall call)
      : ReaderWork(jobs.slices, jobs.reader_timeout, call.ref()),
        failures_(jobs.failures),
        answer_(std::move(answer)),
        call_(std::move(call)) {}

  // Returns false when the call has ended or waits for its reader.
  bool RunSlice() override {
    if (answer_ == nullptr) return false;
    TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
    const bool more = sending_ ? Send(slice) : Measure(slice);
    if (call_.cancelled()) answer_.reset();  // releases its resources in the store immediately
    return more && answer_ != nullptr && !AwaitsDisk(answer_->scan());
  }
  void OnDrained() override {
    StopWaiting();
    Continue();
  }
  void Start() {
    if (!AwaitsDisk(answer_->scan())) Continue();
  }

 private:
  bool Measure(TimeSlice& slice) {
    const Result<bool> done = answer_->Measure(slice);
    if (!done.ok()) return Fail(failures_.Report(done.status()));
    if (!*done) return true;
    if (answer_->whole()) {
      if (HasRoom(answer_->size())) call_.Reply(answer_->TakeWhole());
      return false;
    }
    const uint64_t size = answer_->size();
    if (size > http::kMaxMessageBytes) return Fail(TooLargeForOneMessage());
    sending_ = true;
    call_.Begin(size);
    return true;
  }
  bool Send(TimeSlice& slice) {
    if (!HasRoom(kPieceBytes)) return false;
    std::string piece;
    const Result<bool> done = answer_->Next(slice, kPieceBytes, &piece);
    if (!done.ok()) return Fail(failures_.Report(done.status()));
    if (!piece.empty()) call_.Send(std::move(piece));
    return !*done;
  }
  bool Fail(const Status& status) {
    call_.Fail(status);
    return false;
  }
  void GiveUp(const Status& why) override {
    answer_.reset();
    call_.Abort(why);
  }

  const ReadFailures& failures_;
  std::unique_ptr<RangeAnswer> answer_;
  http::UnaryCall call_;
  bool sending_ = false;
};

class RangeStreamJob final : public http::StreamHandler, public ReaderWork {
 public:
  RangeStreamJob(frontend::Freshness& freshness, const RangeJobs& jobs, StreamCaller caller,
                 env::Time deadline, http::StreamCall call)
      : ReaderWork(jobs.slices, jobs.reader_timeout, call.ref()),
        freshness_(freshness),
        jobs_(jobs),
        caller_(std::move(caller)),
        deadline_(deadline),
        call_(std::move(call)) {}

  void OnMessage(std::string_view message) override {
    if (std::exchange(asked_, true)) return;  // the method accepts one request
    RangeRequest request;
    if (!Parse(message, &request)) return call_.Finish(MalformedRequest());
    if (Status status = Validate(request); !status.ok()) return call_.Finish(status);
    // This member may not know yet that the caller may read this.
    const bool serializable = request.serializable && Check(request).ok();
    held_ = HeldRequest::Hold(jobs_.budget, message);
    if (held_ == nullptr) return call_.Finish(TooMuchHeld());
    if (serializable && freshness_.Fresh()) return Begin();
    freshness_.Await(deadline_, serializable, lifetime_.Guard([this](const Status& status) {
      status.ok() ? Begin() : call_.Finish(ToEtcdError(status));
    }));
  }
  void OnHalfClose() override {
    if (!asked_) call_.Finish(MalformedRequest());
  }
  void OnCancelled() override {
    StopWaiting();
    answer_.reset();
  }
  void OnDrained() override {
    StopWaiting();
    Continue();
  }

 private:
  Status Check(const RangeRequest& request) {
    if (Status status = caller_.Check(); !status.ok()) return status;
    return jobs_.callers.MayRead(caller_.last(), {request.key, request.range_end});
  }
  void Begin() {
    fresh_ = true;
    if (RunSlice()) Continue();
  }
  void Open() {
    if (call_.cancelled()) return;
    RangeRequest request;
    CHECK(Parse(held_->bytes(), &request), "the same bytes were parsed before");
    if (!call_.Reserve(ReservationFor(request, kRangeReservation, *jobs_.budget))) return;
    const std::unique_ptr<HeldRequest> held = std::move(held_);
    if (Status status = Check(request); !status.ok()) return call_.Finish(status);
    auto answer = RangeAnswer::Open(jobs_.store, queue().executor(), request, jobs_.member.header(),
                                    kLimits, jobs_.budget);
    if (!answer.ok()) return call_.Finish(jobs_.failures.Report(answer.status()));
    answer_ = *std::move(answer);
  }
  bool RunSlice() override {
    if (fresh_ && held_ != nullptr) Open();
    if (answer_ == nullptr || !HasRoom(kPieceBytes)) return false;
    TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
    std::string message;
    const Result<bool> last = answer_->NextMessage(slice, kPieceBytes, &message);
    if (!last.ok()) {
      answer_.reset();
      call_.Finish(jobs_.failures.Report(last.status()));
      return false;
    }
    if (!message.empty()) call_.Send(std::move(message));
    if (call_.cancelled()) answer_.reset();
    if (*last && answer_ != nullptr) {
      answer_.reset();
      call_.Finish(OkStatus());
    }
    return answer_ != nullptr && !AwaitsDisk(answer_->scan());
  }
  void GiveUp(const Status& why) override {
    answer_.reset();
    call_.Abort(why);
  }

  frontend::Freshness& freshness_;
  const RangeJobs& jobs_;
  StreamCaller caller_;
  const env::Time deadline_;
  http::StreamCall call_;
  std::unique_ptr<HeldRequest> held_;  // while the request waits
  bool asked_ = false;
  bool fresh_ = false;  // the store is new enough for the request
  std::unique_ptr<RangeAnswer> answer_;
  // Later callbacks check it, because this object may be gone by then.
  Lifetime lifetime_;
};

}  // namespace

bool AnswerRangeInSlices(const RangeJobs& jobs, const RangeRequest& request,
                         http::UnaryCall& call) {
  auto answer = RangeAnswer::Open(jobs.store, jobs.slices->executor(), request,
                                  jobs.member.header(), kLimits, jobs.budget);
  TimeSlice slice(jobs.slices->executor(), frontend::SliceQueue::kSlice);
  const Result<bool> done = answer.ok() ? (*answer)->Measure(slice) : Result<bool>(answer.status());
  if (!done.ok()) {
    call.Fail(jobs.failures.Report(done.status()));
    return true;
  }
  if (*done && (*answer)->whole()) {
    if (!call.HasRoom((*answer)->size())) return false;
    call.Reply((*answer)->TakeWhole());
    return true;
  }
  if (!call.Reserve(ReservationFor(request, kRangeReservation, *jobs.budget))) return false;
  auto job = std::make_unique<RangeJob>(jobs, *std::move(answer), call);
  RangeJob& running = *job;
  call.Attach(std::move(job));
  running.Start();
  return true;
}

std::unique_ptr<http::StreamHandler> NewRangeStream(frontend::Freshness& freshness,
                                                    const RangeJobs& jobs, StreamCaller caller,
                                                    env::Time deadline, http::StreamCall call) {
  return std::make_unique<RangeStreamJob>(freshness, jobs, std::move(caller), deadline,
                                          std::move(call));
}

}  // namespace cairn::etcd
