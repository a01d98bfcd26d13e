// Connection: one client's byte stream. It detects HTTP/2 or HTTP/1.1 and passes bytes between the
// stream and the session. It also keeps the connection's timer and its share of the memory budget.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/net/http/admission.h"
#include "src/net/http/room.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"
#include "src/net/http/session.h"
#include "src/net/http/timing_wheel.h"

namespace cairn::http {

class Connection;
class ExchangeHandler;
class Http2Shared;
struct Http2Stream;

// On a connection loop, whose handlers only pass calls on (loop_server.h). It hears what the main
// loop must know besides the calls.
class Forwarding {
 public:
  // Returns Connection::number.
  virtual uint32_t OnOpened(Connection& connection) = 0;
  virtual void OnClosed(Connection& connection) = 0;
  // It has read or written, so its charge may have changed.
  virtual void OnChanged(Connection& connection) = 0;
  // The same, after it has read.
  virtual void OnRead(Connection& connection) = 0;
  // A large request waits for Session::LetIn.
  virtual void OnLarge(const Http2Stream& stream) = 0;
  // Part of an answer has left the queue of a call that is still open, or its window has changed.
  virtual void OnSent(const Connection& connection, CallRef call, size_t bytes, size_t window) = 0;
  // A gRPC call has ended.
  virtual void OnHandled(const Http2Stream& stream, StatusCode code) = 0;

 protected:
  ~Forwarding() = default;
};

// Shared by the connections of one server.
struct ServerContext {
  ServerContext(const env::Env& e, const Options& o);
  ServerContext(const ServerContext&) = delete;
  ServerContext& operator=(const ServerContext&) = delete;
  ~ServerContext();

  // Whether a connection whose requests hold `held` may charge `bytes` more for them.
  bool Fits(size_t held, size_t bytes) const;
  // What counts against requests. Answers count up to three quarters of the budget.
  size_t CountedBytes() const;
  Room::Usage AnswerUsage();

  // Logs the first lack of room, and NoteConnections logs when there is room again.
  bool HasRoomForConnection(size_t connections);
  void NoteConnections(size_t connections);
  // Like Routes'.
  Result<std::unique_ptr<LocalCall>> StartLocal(const CallInfo& info, LocalReceiver* receiver);

  env::Env env;
  const Options options;
  const std::vector<std::string> no_metadata =
      std::vector<std::string>(options.metadata.size());  // what most calls bring
  // Goes from call to call, so that each one's token lands in memory that the CPU has cached.
  std::vector<std::string> spare_metadata = {};
  Router router;
  ServerStats stats;
  size_t unseen_bytes = 0;        // other lanes use this much of the budget, beyond `stats`
  env::Task update_unseen;        // empty without lanes
  TimingWheel call_timers;        // deadlines of calls
  TimingWheel connection_timers;  // idle connections; coarse
  std::unique_ptr<Http2Shared> http2;
  bool draining = false;
  bool crowded = false;                  // the warning about connections is already logged
  Forwarding* forwarding = nullptr;      // null: the handlers are on this loop
  ExchangeHandler* exchanges = nullptr;  // null: requests go to the router
  Gatekeeper gatekeeper;                 // may be empty
  env::LogLimit tls_limit;
  env::LogLimit host_limit;
  env::LogLimit stall_limit;
  Admission admission{*this};
  // Calls Session::EndStalled for all connections, at the end of the turn or later.
  absl::AnyInvocable<void(env::Duration)> end_stalled;
  Room room{env.executor, options.memory, [this] { return AnswerUsage(); },
            [this](env::Duration time) { end_stalled(time); }};
  // Takes the makers of calls that have ended. They are destroyed at the end of the turn, because
  // one of them may be calling this.
  void Retire(std::unique_ptr<AnswerMaker> maker) {
    if (maker == nullptr) return;
    retired.push_back(std::move(maker));
    request_flush();
  }
  std::vector<std::unique_ptr<AnswerMaker>> retired;
  // Requests Connection::Flush at the end of the turn.
  env::Task request_flush;
  // Closes a connection that serves no call, or whose client is slow. False: all are busy.
  absl::AnyInvocable<bool()> close_idle_connection;
  std::vector<Connection*> dirty;
};

// Like Server::Create, and tells the server's context.
std::unique_ptr<Server> NewServer(const env::Env& env, const Options& options,
                                  ServerContext** context);

class Connection final : public env::StreamHandler, private TimingWheel::Timer {
 public:
  Connection(ServerContext& server, std::unique_ptr<env::Stream> stream, std::string site);
  ~Connection() override;

  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  // Writes the session's output. Runs at the end of a turn if MarkDirty was called.
  void Flush(std::string& scratch);
  void StartDrain();
  // Cancels the calls and drops unsent data. The owner destroys the connection at the end of the
  // turn.
  void Close();
  bool closed() const { return closed_; }
  // It reads nothing while it is held: its handlers are behind, or it is the turn of other connections.
  void Hold(bool held) {
    held_ = held;
    UpdateReading();
  }
  // Like Session's. A connection whose output waits for its client is busy.
  env::Time IdleSince() const;
  // Since when its client has been behind the slowest fair pace. Never: it is not, or nothing waits
  // for it.
  env::Time SlowSince() const;
  bool HasServed() const { return session_ != nullptr && session_->HasServed(); }
  Session* session() const { return session_.get(); }  // null until the protocol is known
  uint32_t number() const { return number_; }          // from Forwarding

  // ---- For the session.

  ServerContext& server() { return server_; }
  const std::string& peer() const { return peer_; }
  const std::string& common_name() const { return common_name_; }
  const std::string& site() const { return site_; }  // that of its listener
  bool encrypted() const { return stream_->IsEncrypted(); }
  bool peer_has_closed() const { return stream_->PeerHasClosed(); }
  // Call this when Fill has something to write or finished() has become true.
  void MarkDirty();
  // Whether a request's bytes fit into the connection's and the server's budget.
  bool Fits(size_t bytes) const { return server_.Fits(charged_ - unsent_, bytes); }
  // Charges them if they fit. Otherwise the caller must refuse the request.
  bool TryCharge(size_t bytes);
  // Charges the memory unconditionally.
  void Charge(size_t bytes);
  void Release(size_t bytes);
  size_t charged() const { return charged_; }
  // The same for answers. The Room has decided about them.
  void ChargeAnswer(size_t bytes);
  void ReleaseAnswer(size_t bytes);
  size_t unsent() const { return unsent_; }
  // Closes it, and destroys the session, if the socket has taken nothing for this long.
  bool MaybeCloseStalled(env::Duration time);
  // Counts and logs a call or a connection that has lost its memory to others.
  void NoteStalled();
  // Whether the socket has not accepted all output yet.
  bool unwritten() const { return !unwritten_.empty() || lent_unwritten_; }
  // Backpressure by the session: an HTTP/1.1 session pauses while it serves a request.
  void SetReading(bool on);
  // It is the client's turn from now on. The time before does not count against its pace.
  void ExpectClient();

 private:
  void OnTimer() override;
  void UpdateReading();
  void UpdateTimer();
  env::Time NextTimer() const;
  // Creates the session once the protocol is known. Until then it waits for the rest of the
  // preface.
  void Detect(std::string_view bytes);
  void WarnOfTls();
  // Bytes that have moved in either direction earn the client time.
  void Credit(size_t bytes);
  void CountSent(size_t bytes);
  // Returns the number of bytes that the socket has taken.
  size_t WriteLent(std::span<const std::string_view> pieces);

  ServerContext& server_;
  std::unique_ptr<env::Stream> stream_;
  std::string peer_;
  std::string common_name_;  // of the client's verified certificate
  const std::string site_;
  std::unique_ptr<Session> session_;
  std::string preface_;    // received before the protocol was known
  std::string unwritten_;  // not accepted by the socket yet; charged
  size_t unwritten_begin_ = 0;
  size_t charged_ = 0;
  size_t unsent_ = 0;  // the part of that which answers use
  env::Time opened_;
  env::Time write_progress_;  // the last time that the socket took unwritten output
  env::Time due_;             // the client is slow from then on
  uint32_t number_ = 0;
  bool lent_unwritten_ = false;  // the socket has not taken all of Session::Lend
  bool dirty_ = false;
  bool closed_ = false;
  bool session_wants_reading_ = true;
  bool reading_ = true;
  bool held_ = false;
};

}  // namespace cairn::http
