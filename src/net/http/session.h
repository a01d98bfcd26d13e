// Session: the protocol of one connection, HTTP/2 or HTTP/1.1. It connects the bytes with the
// calls. A CallRef finds its session through a slot, or learns there that the session is gone.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/net/http/room.h"
#include "src/net/http/server.h"

namespace cairn::http {

class Connection;

// Slots are reused and never freed, so a CallRef may outlive everything. Read the generation before
// `session`: it differs if the slot has a new owner.
struct SessionSlot {
  std::atomic<uint32_t> generation{0};
  Session* session = nullptr;
};

// Owns a slot during the lifetime of a session.
class SessionSlotHolder {
 public:
  explicit SessionSlotHolder(Session* session);
  SessionSlotHolder(const SessionSlotHolder&) = delete;
  SessionSlotHolder& operator=(const SessionSlotHolder&) = delete;
  ~SessionSlotHolder();

  CallRef Ref(uint32_t index, int32_t stream) const {
    return CallRef(slot_, generation_, index, stream);
  }

 private:
  SessionSlot* slot_;
  uint32_t generation_;
};

// Learns how a handler ends a gRPC call, and is destroyed then. If the client has left, it may be
// destroyed without that, at the latest with its session.
class CallNote {
 public:
  enum Owner : uint8_t { kOfAudit, kOfMeter };

  virtual ~CallNote() = default;
  // The handler sends a message, or begins one.
  virtual void OnSent(size_t /*bytes*/) {}
  virtual void OnEnded(const Status& status) = 0;
};

class Session : public Room::Client {
 public:
  // `room` is null if the answers stay within the process.
  Session(env::Executor& executor, Room* room)
      : Client(room), executor_(executor), slot_(this), lane_(executor.lane()) {}

  // ---- For the connection, if the session has one. Only EndStalled may destroy it. ----

  // False if the connection must be closed. The output of Fill is still sent.
  virtual bool OnData(std::string_view /*bytes*/) { return true; }
  // Appends data to send until `out` has `limit` bytes or slightly more.
  virtual void Fill(std::string& /*out*/, size_t /*limit*/) {}
  // Asked when Fill gives nothing. Returns about `limit` bytes that are written without a copy. They
  // stay with the session until OnWritten has counted them.
  virtual std::span<const std::string_view> Lend(size_t /*limit*/) { return {}; }
  virtual void OnWritten(size_t /*bytes*/) {}
  // Whether the session is complete. Close the connection once everything is written.
  virtual bool finished() const { return false; }
  // The connection is gone. Ends every call. The session must not be used afterwards.
  virtual void OnConnectionClosed() {}
  // The time for the next OnTimer if nothing happens before. Ask again after each event.
  virtual env::Time NextTimer() const { return env::Time::Never(); }
  // False if the connection must be closed now because it was idle or silent for too long.
  virtual bool OnTimer() { return true; }
  // Finishes the calls in progress and accepts no new ones.
  virtual void StartDrain() {}
  // Ends the call, or all for self(), if the client has taken nothing of it for this long. It
  // may close the connection, and so destroy the session.
  virtual void EndStalled(CallRef, env::Duration /*time*/) {}
  // Requests another call of Fill.
  virtual void WantFlush() {}
  virtual const Connection* connection() const { return nullptr; }
  // Since when it has served no call and had nothing to send. Never: it is busy.
  virtual env::Time IdleSince() const { return env::Time::Never(); }
  // Whether all its calls wait for the client to send or to read. A call that waits for the server,
  // such as a watch, makes it false.
  virtual bool AwaitsClient() const { return false; }
  // Whether it has ever begun to serve a call.
  virtual bool HasServed() const { return true; }
  env::Lane lane() const { return lane_; }
  void AssertCurrent() const { executor_.AssertCurrent(); }
  // Refers to the session itself, not to a call.
  CallRef self() const { return slot_.Ref(0, 0); }
  CallRef Ref(uint32_t index, int32_t stream) const { return slot_.Ref(index, stream); }
  // The call's number in the Room.
  static uint64_t NumberOf(CallRef ref) {
    return uint64_t{ref.index()} << 32 | static_cast<uint32_t>(ref.stream());
  }

  // ---- For calls. These do nothing if the call of `ref` is over. ----

  // Like CallOutput's.
  virtual bool HasRoom(CallRef ref, size_t bytes) = 0;
  virtual bool Reserve(CallRef ref, size_t bytes) {
    return Cancelled(ref) || AskToReserve(NumberOf(ref), bytes);
  }
  // The functions that send take everything. Their callers have decided that it fits.
  virtual void Reply(CallRef ref, std::string message) = 0;
  virtual size_t Send(CallRef ref, std::string message) = 0;
  // For StreamCall::TrySend: one message of `size` bytes. Sessions override it to avoid a copy.
  virtual void SendJoined(CallRef ref, std::span<const std::string_view> pieces, size_t size);
  virtual void Finish(CallRef ref, const Status& status) = 0;  // also for a unary call that fails
  // Ends the call and drops unsent data.
  virtual void Abort(CallRef ref, const Status& status) { Finish(ref, status); }
  // Like Finish, against the will of the handler. That gets OnCancelled in a later turn.
  virtual void Fail(CallRef ref, const Status& status) { Finish(ref, status); }
  virtual size_t UnsentBytes(CallRef ref) const = 0;
  virtual bool Cancelled(CallRef ref) const = 0;
  virtual void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) = 0;
  virtual void Begin(CallRef ref, uint64_t size, bool wrote) = 0;
  virtual size_t SendPiece(CallRef ref, std::string piece) = 0;
  virtual void HttpReply(CallRef ref, int status, std::string_view type, std::string body) = 0;
  virtual void HttpBegin(CallRef ref, int status, std::string_view type) = 0;
  virtual size_t HttpSend(CallRef ref, std::string piece) = 0;
  virtual void HttpEnd(CallRef ref) = 0;
  virtual void HttpBreak(CallRef ref) = 0;
  virtual void HttpConsume(CallRef, size_t /*bytes*/) {}
  // The call's request is kept within another limit, so its room in Admission is free for others.
  virtual void LeaveAdmission(CallRef) {}
  // The call's deadline has passed.
  virtual void Expire(CallRef) {}

  // ---- For Admission: a large request that waits. The last three require the first. ----

  virtual bool AwaitsRoom(CallRef) const { return false; }
  virtual std::string_view SiteOf(CallRef) const { return {}; }
  // Returns false if the connection has no memory for it now.
  virtual bool LetIn(CallRef) { return false; }
  // Ok stands for a lack of memory.
  virtual void RefuseWaiting(CallRef, const Status& /*why*/) {}

  // ---- For the site that serves a call. No handler or maker of the call may be running. ----

  // Whether the call is open, or its handler or maker still belongs to this session.
  virtual bool Holds(CallRef ref) const { return !Cancelled(ref); }
  // Suspends the call and starts it again. False: its handler does not give it up.
  virtual bool HandOver(CallRef) { return false; }
  // Ends the call if it is open. Its handler is destroyed, and its maker destroyed or retired.
  virtual void Evict(CallRef ref, const Status& why) {
    HttpReply(ref, 503, "text/plain; charset=utf-8", why.message() + "\n");
    HttpBreak(ref);
  }

  // ---- For the observer and the gate of a site. A call has at most one note of each.

  using Notes = std::array<std::unique_ptr<CallNote>, 2>;  // by CallNote::Owner
  void SetNote(CallRef ref, std::unique_ptr<CallNote> note, CallNote::Owner owner) {
    if (notes_.size() <= ref.index()) notes_.resize(ref.index() + 1);
    auto& [stream, notes] = notes_[ref.index()];
    if (std::exchange(stream, ref.stream()) != ref.stream()) notes = {};
    notes[owner] = std::move(note);
  }
  // Null if the call never had one.
  Notes* NotesOf(CallRef ref) {
    const bool has = ref.index() < notes_.size() && notes_[ref.index()].first == ref.stream();
    return has ? &notes_[ref.index()].second : nullptr;
  }

 protected:
  CallRef RefOf(uint64_t call) const {
    return Ref(static_cast<uint32_t>(call >> 32), static_cast<int32_t>(call));
  }
  // Calls OnDrained, now or when nothing of the call is unsent.
  virtual void TellDrained(CallRef) {}

  env::Executor& executor_;
  SessionSlotHolder slot_;

 private:
  size_t HeldBytes() const override;
  void Wake(uint64_t call) final;
  void EndStalledLater(uint64_t call, env::Duration time) final;

  const env::Lane lane_;
  std::vector<std::pair<int32_t, Notes>> notes_;  // by index, with the stream
};

inline Session* CallRef::session() const {
  if (slot_ == nullptr || slot_->generation.load(std::memory_order_relaxed) != generation_)
    return nullptr;
  slot_->session->AssertCurrent();
  return slot_->session;
}

}  // namespace cairn::http
