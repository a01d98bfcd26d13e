#include "src/net/http/local_call.h"

#include <utility>

#include "src/base/check.h"
#include "src/base/fields.h"
#include "src/net/http/grpc.h"

namespace cairn::http {

HttpHead HttpHead::Decode(std::string_view message) {
  WireReader reader(message);
  HttpHead head;
  codec::Read(reader, codec::Fixed(head.status), head.type, head.body);
  return head;
}

std::string HttpHead::Encode() const { return codec::Encode(codec::Fixed(status), type, body); }

std::unique_ptr<LocalSession> LocalSession::Start(env::Executor& executor, const Options& options,
                                                  Method& method, const CallInfo& info,
                                                  LocalReceiver* receiver,
                                                  FollowingReceiver* follower) {
  std::unique_ptr<LocalSession> call(
      new LocalSession(executor, options, method, info, receiver, follower));
  call->Open();
  return call;
}

LocalSession::LocalSession(env::Executor& executor, const Options& options, Method& method,
                           const CallInfo& info, LocalReceiver* receiver,
                           FollowingReceiver* follower)
    : Session(executor, /*room=*/nullptr),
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

void LocalSession::Open() {
  ++method_.stats.started;
  if (deadline_ != env::Time::Never()) {
    deadline_timer_.At(deadline_, [this] {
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
  if (done_) return;
  done_ = true;
  Count(StatusCode::kCancelled);
  if (handler_ != nullptr) handler_->OnCancelled();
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

void LocalSession::HttpReply(CallRef ref, int status, std::string_view type, std::string body) {
  if (!http_begun_) Reply(ref, HttpHead{status, type, body}.Encode());
}

void LocalSession::HttpBegin(CallRef ref, int status, std::string_view type) {
  if (!std::exchange(http_begun_, true)) Send(ref, HttpHead{status, type}.Encode());
}

size_t LocalSession::HttpSend(CallRef ref, std::string piece) {
  return http_begun_ ? Send(ref, std::move(piece)) : 0;
}

void LocalSession::HttpEnd(CallRef ref) {
  if (http_begun_) Finish(ref, OkStatus());
}

void LocalSession::HttpBreak(CallRef ref) {
  Finish(ref, {StatusCode::kAborted, "the answer was broken off"});
}

}  // namespace cairn::http
