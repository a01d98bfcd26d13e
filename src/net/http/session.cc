#include "src/net/http/session.h"

#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "src/net/http/connection.h"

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

void TellSent(Session& session, CallRef ref, size_t bytes) {
  Session::Notes* const notes = session.NotesOf(ref);
  if (notes != nullptr && (*notes)[CallNote::kOfMeter]) (*notes)[CallNote::kOfMeter]->OnSent(bytes);
}

// The session of a call whose handler ends it now, or null. Without an `error`, it has succeeded, and
// its answer has `bytes`.
Session* SessionAtEnd(CallRef ref, const Status* error, size_t bytes = 0) {
  Session* const session = ref.session();
  Session::Notes* const notes = session != nullptr ? session->NotesOf(ref) : nullptr;
  if (notes == nullptr) return session;
  if (bytes > 0) TellSent(*session, ref, bytes);
  for (const std::unique_ptr<CallNote>& note : std::exchange(*notes, {})) {
    if (note) note->OnEnded(error != nullptr ? *error : OkStatus());
  }
  return session;
}

void ReplyOrRefuse(CallRef ref, std::string&& message, bool wrote) {
  Session* const session = SessionAtEnd(ref, nullptr, message.size());
  if (session == nullptr) return;
  if (session->Refuses(message.size())) return session->Finish(ref, NoRoomForAnswer(wrote));
  session->Reply(ref, std::move(message));
}

// Whether a call goes on sending without asking, although the budget is used up.
bool Floods(Session& session, CallRef ref, size_t bytes) {
  const size_t unsent = session.UnsentBytes(ref) + bytes;
  return unsent > kSmallMessage && !session.Cancelled(ref) && session.Refuses(unsent);
}

}  // namespace

SessionSlotHolder::SessionSlotHolder(Session* session)
    : slot_(SlotPool::Instance().Take()),
      generation_(slot_->generation.load(std::memory_order_relaxed)) {
  slot_->session = session;
}

SessionSlotHolder::~SessionSlotHolder() {
  slot_->generation.store(generation_ + 1, std::memory_order_relaxed);
  slot_->session = nullptr;
  SlotPool::Instance().Return(slot_);
}

void Session::SendJoined(CallRef ref, std::span<const std::string_view> pieces, size_t size) {
  std::string message;
  message.reserve(size);
  for (const std::string_view piece : pieces) message.append(piece);
  Send(ref, std::move(message));
}

size_t Session::HeldBytes() const { return connection()->unsent(); }

void Session::Wake(uint64_t call) {
  executor_.Post([ref = RefOf(call)] {
    if (Session* session = ref.session()) session->TellDrained(ref);
  });
}

void Session::EndStalledLater(uint64_t call, env::Duration time) {
  executor_.Post([ref = RefOf(call), time] {
    if (Session* session = ref.session()) session->EndStalled(ref, time);
  });
}

bool CallOutput::HasRoom(size_t bytes) {
  Session* s = ref_.session();
  return s == nullptr || s->HasRoom(ref_, bytes);
}
bool CallOutput::Reserve(size_t bytes) {
  Session* s = ref_.session();
  return s == nullptr || s->Reserve(ref_, bytes);
}
size_t CallOutput::unsent_bytes() const {
  const Session* s = ref_.session();
  return s == nullptr ? 0 : s->UnsentBytes(ref_);
}
bool CallOutput::cancelled() const {
  const Session* s = ref_.session();
  return s == nullptr || s->Cancelled(ref_);
}

void UnaryCall::Reply(std::string message) {
  ReplyOrRefuse(ref_, std::move(message), /*wrote=*/false);
}
void UnaryCall::ReplyToWrite(std::string message) {
  ReplyOrRefuse(ref_, std::move(message), /*wrote=*/true);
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
  if (Session* s = SessionAtEnd(ref_, nullptr, size)) s->Begin(ref_, size, wrote);
}
size_t UnaryCall::Send(std::string piece) {
  Session* s = ref_.session();
  if (s == nullptr) return 0;
  if (Floods(*s, ref_, piece.size())) s->Finish(ref_, NoRoomForAnswer(/*wrote=*/true));
  return s->SendPiece(ref_, std::move(piece));
}

size_t StreamCall::Send(std::string message) {
  Session* s = ref_.session();
  if (s == nullptr) return 0;
  if (Floods(*s, ref_, message.size())) s->Fail(ref_, NoRoomForAnswer(/*wrote=*/false));
  TellSent(*s, ref_, message.size());
  return s->Send(ref_, std::move(message));
}
bool StreamCall::TrySend(std::span<const std::string_view> pieces) {
  Session* s = ref_.session();
  if (s == nullptr) return true;
  size_t size = 0;
  for (const std::string_view piece : pieces) size += piece.size();
  if (!s->HasRoom(ref_, size)) return false;
  TellSent(*s, ref_, size);
  s->SendJoined(ref_, pieces, size);
  return true;
}
void StreamCall::Finish(const Status& status) {
  if (Session* s = SessionAtEnd(ref_, &status)) s->Finish(ref_, status);
}
void StreamCall::Abort(const Status& status) {
  if (Session* s = SessionAtEnd(ref_, &status)) s->Abort(ref_, status);
}

void HttpCall::Reply(int status, std::string_view content_type, std::string body) {
  Session* s = ref_.session();
  if (s == nullptr) return;
  if (!s->Refuses(body.size())) return s->HttpReply(ref_, status, content_type, std::move(body));
  s->HttpReply(ref_, 503, "text/plain; charset=utf-8",
               "too many answers to this client are unsent\n");
}
void HttpCall::Attach(std::unique_ptr<AnswerMaker> maker) {
  if (Session* s = ref_.session()) s->Attach(ref_, std::move(maker));
}
void HttpCall::Begin(int status, std::string_view content_type) {
  if (Session* s = ref_.session()) s->HttpBegin(ref_, status, content_type);
}
size_t HttpCall::Send(std::string piece) {
  Session* s = ref_.session();
  if (s == nullptr) return 0;
  if (Floods(*s, ref_, piece.size())) s->HttpBreak(ref_);
  return s->HttpSend(ref_, std::move(piece));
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

}  // namespace cairn::http
