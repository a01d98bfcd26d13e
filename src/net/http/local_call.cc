#include "src/net/http/local_call.h"

#include <functional>
#include <utility>

#include "src/base/check.h"
#include "src/env/guarded.h"
#include "src/net/http/grpc.h"

namespace cairn::http {

LocalSession::LocalSession(env::Executor& executor, const Options& options, Method& method,
                           const CallInfo& info, LocalReceiver* receiver,
                           FollowingReceiver* follower)
    : Session(executor, /*room=*/nullptr, executor.lane()),
      started_(executor.Now()),
      max_message_bytes_(options.max_request_bytes),
      method_(method),
      receiver_(receiver),
      follower_(follower),
      peer_(info.peer),
      common_name_(info.common_name),
      site_(info.site),
      resumed_(info.resumed),
      known_(info.known),
      metadata_(info.metadata.begin(), info.metadata.end()),
      deadline_(info.deadline) {
  metadata_.resize(options.metadata.size());
}

void LocalSession::Start() {
  done_ = false;
  ++method_.stats.started;
  if (deadline_ != env::Time::Never()) {
    deadline_timer_ = executor_.Schedule(deadline_, [this] {
      deadline_timer_ = {};
      const CallRef ref = slot_.Ref(0, 0);
      if (done_) return;
      Finish(ref, Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
      if (handler_ != nullptr) handler_->OnCancelled();
    });
  }
  if (!streaming_) return;
  handler_ = method_.stream(Info(), StreamCall(slot_.Ref(0, 0)));
  std::string().swap(resumed_);
}

LocalSession::~LocalSession() {
  if (deadline_timer_.value != 0) executor_.Cancel(deadline_timer_);
  if (done_) return;
  done_ = true;
  Count(StatusCode::kCancelled);
  if (handler_ != nullptr) handler_->OnCancelled();
}

void LocalSession::DropReceiver() {
  struct Nobody final : LocalReceiver {
    // It reads nothing, so that the handler pauses.
    size_t OnMessage(std::string) override { return unsent_bytes(); }
    void OnBegin(uint64_t) override {}
    size_t OnPiece(std::string) override { return unsent_bytes(); }
    size_t unsent_bytes() const override { return kMaxMessageBytes; }
    void OnDone(const Status&) override {}
  };
  static Nobody nobody;
  receiver_ = &nobody;
}

CallInfo LocalSession::Info() const {
  return {.path = method_.stats.path,
          .peer = peer_,
          .common_name = common_name_,
          .known = known_,
          .deadline = deadline_,
          .metadata = metadata_,
          .site = site_,
          .resumed = resumed_};
}

void LocalSession::Send(std::string_view message) {
  if (done_) return;
  if (message.size() > max_message_bytes_) {
    Finish(slot_.Ref(0, 0), MessageTooLarge(message.size(), max_message_bytes_));
    if (handler_ != nullptr) handler_->OnCancelled();
    return;
  }
  ++method_.stats.messages_received;
  if (streaming()) {
    handler_->OnMessage(message);
  } else {
    method_.unary(Info(), message, UnaryCall(slot_.Ref(0, 0)));
  }
}

void LocalSession::HalfClose() {
  half_closed_ = true;
  if (!done_ && streaming()) handler_->OnHalfClose();
}

void LocalSession::Drained() {
  if (done_) return;
  if (handler_ != nullptr) handler_->OnDrained();
  if (!done_ && maker_ != nullptr) maker_->OnDrained();
}

bool LocalSession::HasRoom(CallRef, size_t bytes) { return done_ || receiver_->HasRoom(bytes); }

bool LocalSession::Reserve(CallRef, size_t bytes) { return done_ || receiver_->Reserve(bytes); }

void LocalSession::Reply(CallRef ref, std::string message) {
  if (done_) return;
  ++method_.stats.messages_sent;
  receiver_->OnMessage(std::move(message));
  Finish(ref, OkStatus());
}

size_t LocalSession::Send(CallRef, std::string message) {
  if (done_) return 0;
  ++method_.stats.messages_sent;
  return receiver_->OnMessage(std::move(message));
}

void LocalSession::Finish(CallRef, const Status& status) {
  if (std::exchange(done_, true)) return;
  Count(status.code());
  receiver_->OnDone(status);
}

bool LocalSession::HandOver(CallRef ref) {
  if (done_) return false;
  std::optional<Suspended> suspended = Suspend(handler_, maker_);
  if (!suspended) return false;
  if (follower_ == nullptr) {
    Restart(method_, Info(), ref, *suspended, half_closed_, handler_);
  } else {
    done_ = true;
    follower_->OnSuspended(*std::move(suspended));
  }
  return true;
}

void LocalSession::Evict(CallRef ref, const Status& why) {
  Finish(ref, why);
  handler_.reset();
  maker_.reset();
}

size_t LocalSession::UnsentBytes(CallRef) const { return done_ ? 0 : receiver_->unsent_bytes(); }

bool LocalSession::Cancelled(CallRef) const { return done_; }

void LocalSession::Attach(CallRef, std::unique_ptr<AnswerMaker> maker) {
  if (!done_) maker_ = std::move(maker);
}

void LocalSession::Begin(CallRef ref, uint64_t size, bool) {
  if (done_) return;
  CHECK_LE(size, kMaxMessageBytes);
  left_ = size;
  receiver_->OnBegin(size);
  if (size == 0) SendPiece(ref, {});
}

size_t LocalSession::SendPiece(CallRef ref, std::string piece) {
  if (done_) return 0;
  CHECK_LE(piece.size(), left_);
  left_ -= piece.size();
  const size_t unsent = piece.empty() ? 0 : receiver_->OnPiece(std::move(piece));
  if (left_ == 0 && !done_) {
    ++method_.stats.messages_sent;
    Finish(ref, OkStatus());
  }
  return unsent;
}

// The steps wait here and not in the executor, so that no session outlives its method.
class LocalCalls::Queue : public std::enable_shared_from_this<Queue> {
 public:
  explicit Queue(env::Executor& main) : main_(main) {}

  void Post(env::Task step) {
    steps_.Lock()->push_back(std::move(step));
    main_.Post([weak = weak_from_this()] {
      if (const auto queue = weak.lock()) queue->Run();
    });
  }
  void Run() {
    std::vector<env::Task> steps = std::exchange(*steps_.Lock(), {});
    for (env::Task& step : steps) step();
  }

 private:
  env::Executor& main_;
  env::Guarded<std::vector<env::Task>> steps_;
};

class LocalCalls::Call final : public LocalCall {
 public:
  Call(std::weak_ptr<Queue> queue, std::shared_ptr<LocalSession> session)
      : queue_(std::move(queue)), session_(std::move(session)) {
    Do(&LocalSession::Start);
  }
  ~Call() override {
    if (env::CurrentLane() == env::kMainLoop) return;
    session_->DropReceiver();
    const auto queue = queue_.lock();
    if (queue == nullptr) {
      env::EnterMain();  // its site is gone, but its timer may be left
    } else {
      queue->Post([last = std::move(session_)]() mutable { last.reset(); });
    }
  }

  bool streaming() const override { return session_->streaming(); }
  void Send(std::string_view message) override {
    if (direct()) return session_->Send(message);
    Do([kept = std::string(message)](LocalSession& session) { session.Send(kept); });
  }
  void HalfClose() override { Do(&LocalSession::HalfClose); }
  void Drained() override { Do(&LocalSession::Drained); }

 private:
  bool direct() const { return !posted_ && env::CurrentLane() == env::kMainLoop; }
  template <class Step>
  void Do(Step step) {
    if (direct()) return std::invoke(step, *session_);
    posted_ = true;
    const auto queue = queue_.lock();
    if (queue == nullptr) return;
    queue->Post([weak = std::weak_ptr<LocalSession>(session_), later = std::move(step)] {
      if (const auto session = weak.lock()) std::invoke(later, *session);
    });
  }

  const std::weak_ptr<Queue> queue_;
  std::shared_ptr<LocalSession> session_;
  bool posted_ = false;  // later steps must not overtake
};

LocalCalls::LocalCalls(env::Executor& main, const Options& options)
    : main_(main), options_(options), queue_(std::make_shared<Queue>(main)) {}

std::unique_ptr<LocalCall> LocalCalls::Start(Method& method, const CallInfo& info,
                                             LocalReceiver* receiver) {
  return std::make_unique<Call>(
      queue_, std::make_shared<LocalSession>(main_, options_, method, info, receiver));
}

void LocalCalls::CatchUp() { queue_->Run(); }

}  // namespace cairn::http
