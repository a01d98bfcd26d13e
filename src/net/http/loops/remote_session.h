// RemoteSession: stands on the main loop or a lane for a connection of another loop. It runs the
// handlers of its calls, and answers at once what they ask: whether a message fits, how much is unsent,
// whether the call is over. For that it counts what it sends, and the other loop reports what has left.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/admission.h"
#include "src/net/http/connection.h"
#include "src/net/http/loops/loop_batch.h"
#include "src/net/http/session.h"

namespace cairn::http {

struct RemoteCall {
  int32_t stream = 0;
  Method* method = nullptr;      // null without gRPC
  MethodStats* stats = nullptr;  // this loop's, of that method
  env::Time started, deadline;
  std::string site;
  std::vector<std::string> metadata;  // of a streaming call, in case it is handed over
  std::string body;                   // of an HTTP request, if it must stay; charged
  size_t awaited_room = 0;
  Admission::Place place;

  size_t unsent = 0;
  size_t window = 0;  // as last reported
  uint64_t left = 0;  // of an answer in pieces
  struct Flags {
    bool upload = false;
    bool half_closed = false;
    bool begun = false;
    bool tell_drained = false;
    bool cancel_due = false;  // the handler must still be told that the call has ended
  } is;

  std::unique_ptr<StreamHandler> handler;
  std::unique_ptr<AnswerMaker> maker;
};

// The calls of one server on one loop. One that has ended lives until the end of the turn, because its
// handler may be running. Then its object is used again.
class RemoteCalls {
 public:
  // `shared` is null without lanes.
  RemoteCalls(ServerContext& server, SharedCounts* shared) : server_(server), shared_(shared) {}

  std::unique_ptr<RemoteCall> New();
  void Retire(std::unique_ptr<RemoteCall> call) {
    ended_.push_back(std::move(call));
    server_.request_flush();
  }
  // Of the calls that have ended.
  void DestroyHandlers();
  void Recycle();

  MethodStats& StatsOf(const Method& method);
  // Of the methods that have been called here.
  std::vector<MethodStats> method_stats() const;
  bool has_lanes() const { return shared_ != nullptr; }

  // A connection loop's part of the budget has changed.
  void OnReported(size_t before, size_t now) { reported_ += now - before; }
  // Updates SharedCounts::unreported and ServerContext::unseen_bytes. Otherwise each lane could spend
  // all that is free.
  void ShareBudget();

 private:
  ServerContext& server_;
  SharedCounts* const shared_;
  size_t reported_ = 0;
  size_t published_ = 0;           // this loop's part of SharedCounts::unreported
  std::deque<MethodStats> stats_;  // by Method::number
  std::vector<std::unique_ptr<RemoteCall>> ended_, free_;
};

// What goes to one loop.
struct Outbox {
  Batch<MainEvent> batch;
  uint64_t charged = 0;  // the sum of MainEvent::charged so far
};

class RemoteSession final : public Session {
 public:
  // `opened` are the texts of LoopEvent::Kind::kOpened.
  RemoteSession(ServerContext& server, RemoteCalls& pool, Outbox& outbox, ConnectionId id,
                Texts::Reader opened);

  // ---- From the connection's loop.
  void OnEvent(const LoopEvent& event, Texts::Reader texts);
  void OnReport(const ConnectionReport& report) {
    if (report.connection == id_) report_ = report;
  }
  void OnConnectionClosed() override;

  bool HasRoom(CallRef ref, size_t bytes) override;
  void Reply(CallRef ref, std::string message) override;
  size_t Send(CallRef ref, std::string message) override;
  void SendJoined(CallRef ref, std::span<const std::string_view> pieces, size_t size) override;
  void Fail(CallRef ref, const Status& status) override;
  void EndStalled(CallRef ref, env::Duration time) override;
  void Finish(CallRef ref, const Status& status) override { End(ref, Kind::kFinish, status); }
  void Abort(CallRef ref, const Status& status) override { End(ref, Kind::kAbort, status); }
  size_t UnsentBytes(CallRef ref) const override;
  bool Cancelled(CallRef ref) const override { return Find(ref) == nullptr; }
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override;
  void LeaveAdmission(CallRef ref) override;
  void Begin(CallRef ref, uint64_t size, bool wrote) override;
  size_t SendPiece(CallRef ref, std::string piece) override;
  void HttpReply(CallRef ref, int status, std::string_view type, std::string body) override;
  void HttpBegin(CallRef ref, int status, std::string_view type) override;
  size_t HttpSend(CallRef ref, std::string piece) override;
  void HttpEnd(CallRef ref) override;
  void HttpBreak(CallRef ref) override;
  void HttpConsume(CallRef ref, size_t bytes) override;
  bool HandOver(CallRef ref) override;
  void Evict(CallRef ref, const Status& why) override;

  bool AwaitsRoom(CallRef ref) const override;
  std::string_view SiteOf(CallRef ref) const override { return Find(ref)->site; }
  bool LetIn(CallRef ref) override;
  void RefuseWaiting(CallRef ref, const Status& why) override;

 private:
  using Kind = MainEvent::Kind;

  // Null if the call has ended.
  RemoteCall* Find(CallRef ref) const {
    RemoteCall* const call = ref.index() < calls_.size() ? calls_[ref.index()].get() : nullptr;
    return call != nullptr && call->stream == ref.stream() ? call : nullptr;
  }
  void Cancel(uint32_t index);
  RemoteCall& Open(CallRef ref, const LoopEvent& event, std::string_view site);
  void OnLarge(CallRef ref, const LoopEvent& event, Texts::Reader texts);
  void OnUnary(CallRef ref, const LoopEvent& event, Texts::Reader texts);
  void OnStream(CallRef ref, const LoopEvent& event, Texts::Reader texts);
  void OnHttp(CallRef ref, const LoopEvent& event, Texts::Reader texts);
  void OnBody(CallRef ref, RemoteCall& call, std::string_view piece, bool whole);
  static void OnSent(RemoteCall& call, size_t bytes);
  void TellDrained(CallRef ref) override;
  void OnEnded(uint32_t index, StatusCode code);
  void ReadMetadata(Texts::Reader& texts, std::vector<std::string>* values) const;
  CallInfo InfoOf(const RemoteCall& call, std::span<const std::string> metadata) const;
  void CountMessage(const RemoteCall& call);

  size_t in_flight() const { return charged_ - report_.received; }
  size_t HeldBytes() const override { return report_.unsent + in_flight(); }
  MainEvent& Add(CallRef ref, Kind kind, size_t charge = 0);
  // Adds a part of the answer, which counts as unsent.
  MainEvent& Queue(CallRef ref, RemoteCall& call, Kind kind, size_t bytes);
  void End(CallRef ref, Kind kind, const Status& status);
  // Ends the call with the event that was added last.
  void EndWithLast(CallRef ref, StatusCode code = StatusCode::kOk);
  void Close(uint32_t index, StatusCode code);

  ServerContext& server_;
  RemoteCalls& pool_;
  Outbox& outbox_;
  const ConnectionId id_;
  const std::string peer_, common_name_;
  std::vector<std::unique_ptr<RemoteCall>> calls_;  // by index, as on the other loop
  size_t open_ = 0;
  uint64_t charged_ = 0;  // the sum of MainEvent::charged so far
  ConnectionReport report_;
};

}  // namespace cairn::http
