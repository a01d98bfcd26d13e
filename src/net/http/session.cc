#include "src/net/http/session.h"

#include <deque>
#include <mutex>
#include <utility>
#include <vector>

namespace cairn::http {
namespace {

// Shared by all servers of the process, which may run on several threads. Used once per connection,
// so a lock is cheap enough.
class SlotPool {
 public:
  static SlotPool& Instance() {
    // Never destroyed, because a CallRef may be used until the very end.
    static auto* pool = new SlotPool;
    return *pool;
  }
  SessionSlot* Take() {
    const std::lock_guard lock(mutex_);
    if (free_.empty()) return &slots_.emplace_back();
    SessionSlot* slot = free_.back();
    free_.pop_back();
    return slot;
  }
  void Return(SessionSlot* slot) {
    const std::lock_guard lock(mutex_);
    free_.push_back(slot);
  }

 private:
  std::mutex mutex_;
  std::deque<SessionSlot> slots_;
  std::vector<SessionSlot*> free_;
};

// The session of a call whose handler ends it now, or null. Without an `error`, it has succeeded.
Session* SessionAtEnd(CallRef ref, const Status* error = nullptr) {
  Session* const session = ref.session();
  if (session != nullptr && session->NoteOf(ref) != nullptr)
    session->TakeNote(ref)->OnEnded(error != nullptr ? *error : OkStatus());
  return session;
}

}  // namespace

SessionSlotHolder::SessionSlotHolder(Session* session, env::Lane lane)
    : slot_(SlotPool::Instance().Take()),
      generation_(slot_->generation.load(std::memory_order_relaxed)) {
  slot_->lane.store(lane, std::memory_order_relaxed);
  slot_->session = session;
}

SessionSlotHolder::~SessionSlotHolder() {
  slot_->generation.store(generation_ + 1, std::memory_order_relaxed);
  slot_->session = nullptr;
  SlotPool::Instance().Return(slot_);
}

bool Session::TrySend(CallRef ref, std::span<const std::string_view> pieces, size_t max_unsent) {
  std::string message;
  for (const std::string_view piece : pieces) message.append(piece);
  const size_t unsent = UnsentBytes(ref);
  if (unsent > 0 && unsent + message.size() > max_unsent) return false;
  Send(ref, std::move(message));
  return true;
}

void UnaryCall::Reply(std::string message) {
  if (Session* s = SessionAtEnd(ref_)) s->Reply(ref_, std::move(message), /*wrote=*/false);
}
void UnaryCall::ReplyToWrite(std::string message) {
  if (Session* s = SessionAtEnd(ref_)) s->Reply(ref_, std::move(message), /*wrote=*/true);
}
void UnaryCall::Fail(const Status& status) {
  if (Session* s = SessionAtEnd(ref_, &status)) s->Finish(ref_, status);
}
void UnaryCall::Abort(const Status& status) {
  if (Session* s = SessionAtEnd(ref_, &status)) s->Abort(ref_, status);
}
void UnaryCall::Attach(std::unique_ptr<AnswerMaker> maker) {
  if (Session* s = ref_.session()) s->Attach(ref_, std::move(maker));
}
void UnaryCall::Begin(uint64_t size, bool wrote) {
  if (Session* s = SessionAtEnd(ref_)) s->Begin(ref_, size, wrote);
}
size_t UnaryCall::Send(std::string piece) {
  Session* s = ref_.session();
  return s == nullptr ? 0 : s->SendPiece(ref_, std::move(piece));
}
size_t UnaryCall::unsent_bytes() const {
  const Session* s = ref_.session();
  return s == nullptr ? 0 : s->UnsentBytes(ref_);
}
bool UnaryCall::cancelled() const {
  const Session* s = ref_.session();
  return s == nullptr || s->Cancelled(ref_);
}

size_t StreamCall::Send(std::string message) {
  Session* s = ref_.session();
  return s == nullptr ? 0 : s->Send(ref_, std::move(message));
}
bool StreamCall::TrySend(std::span<const std::string_view> pieces, size_t max_unsent) {
  Session* s = ref_.session();
  return s == nullptr || s->TrySend(ref_, pieces, max_unsent);
}
bool StreamCall::AwaitDrained() {
  Session* s = ref_.session();
  return s != nullptr && s->AwaitDrained(ref_);
}
void StreamCall::Finish(const Status& status) {
  if (Session* s = SessionAtEnd(ref_, &status)) s->Finish(ref_, status);
}
void StreamCall::Abort(const Status& status) {
  if (Session* s = SessionAtEnd(ref_, &status)) s->Abort(ref_, status);
}
size_t StreamCall::unsent_bytes() const {
  const Session* s = ref_.session();
  return s == nullptr ? 0 : s->UnsentBytes(ref_);
}
bool StreamCall::cancelled() const {
  const Session* s = ref_.session();
  return s == nullptr || s->Cancelled(ref_);
}

void HttpCall::Reply(int status, std::string_view content_type, std::string body) {
  if (Session* s = ref_.session()) s->HttpReply(ref_, status, content_type, std::move(body));
}
void HttpCall::Attach(std::unique_ptr<AnswerMaker> maker) {
  if (Session* s = ref_.session()) s->Attach(ref_, std::move(maker));
}
void HttpCall::Begin(int status, std::string_view content_type) {
  if (Session* s = ref_.session()) s->HttpBegin(ref_, status, content_type);
}
size_t HttpCall::Send(std::string piece) {
  Session* s = ref_.session();
  return s == nullptr ? 0 : s->HttpSend(ref_, std::move(piece));
}
void HttpCall::End() {
  if (Session* s = ref_.session()) s->HttpEnd(ref_);
}
void HttpCall::Break() {
  if (Session* s = ref_.session()) s->HttpBreak(ref_);
}
void HttpCall::Consume(size_t bytes) {
  if (Session* s = ref_.session()) s->HttpConsume(ref_, bytes);
}
size_t HttpCall::unsent_bytes() const {
  const Session* s = ref_.session();
  return s == nullptr ? 0 : s->UnsentBytes(ref_);
}
bool HttpCall::cancelled() const {
  const Session* s = ref_.session();
  return s == nullptr || s->Cancelled(ref_);
}

}  // namespace cairn::http
