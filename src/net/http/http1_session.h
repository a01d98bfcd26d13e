// Http1Session: HTTP/1.1, with one request at a time per connection. Pipelined requests wait and
// are answered in order. It gives requests to the router; exchange.cc derives one that does not.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/connection.h"
#include "src/net/http/http1_parser.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/session.h"

namespace cairn::http {

class Http1Session : public Session {
 public:
  explicit Http1Session(Connection& connection, RawHead* raw_head = nullptr)
      : Session(connection.server().env.executor, &connection.server().room),
        connection_(connection),
        server_(connection.server()),
        raw_head_(raw_head),
        last_progress_(server_.env.executor.Now()) {}

  bool OnData(std::string_view bytes) override;
  void Fill(std::string& out, size_t limit) override;
  bool finished() const override {
    return closing_ && !serving() && Backlog() == 0 && linger_until_ <= server_.env.executor.Now();
  }
  void OnConnectionClosed() override {
    answer_ = Answer::kNone;
    maker_.reset();
  }
  env::Time NextTimer() const override;
  bool OnTimer() override;
  void StartDrain() override;
  void WantFlush() override { connection_.MarkDirty(); }
  const Connection* connection() const override { return &connection_; }
  void EndStalled(CallRef, env::Duration time) override { connection_.MaybeCloseStalled(time); }
  // The bytes of answers that the connection has not taken yet.
  virtual size_t Backlog() const { return out_.bytes(); }
  env::Time IdleSince() const override {
    return serving() || Backlog() > 0 || collects_body() ? env::Time::Never() : last_progress_;
  }
  bool AwaitsClient() const override { return serving() ? AwaitsRequest() : collects_body(); }
  bool HasServed() const override { return request_number_ != 0; }

  bool HasRoom(CallRef ref, size_t bytes) override;
  void Reply(CallRef, std::string) override {}
  size_t Send(CallRef, std::string) override { return 0; }
  void Finish(CallRef, const Status&) override {}
  void Begin(CallRef, uint64_t, bool) override {}
  size_t SendPiece(CallRef, std::string) override { return 0; }
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override {
    if (Current(ref)) maker_ = std::move(maker);
  }
  size_t UnsentBytes(CallRef ref) const override { return Current(ref) ? Backlog() : 0; }
  bool Cancelled(CallRef ref) const override { return !Current(ref); }
  void HttpReply(CallRef ref, int status, std::string_view type, std::string body) override;
  void HttpBegin(CallRef ref, int status, std::string_view type) override;
  size_t HttpSend(CallRef ref, std::string piece) override;
  void HttpEnd(CallRef ref) override;
  void HttpBreak(CallRef ref) override;
  void HttpConsume(CallRef ref, size_t bytes) override;

  // Like Exchange's.
  bool ClientMayHaveLeft() const;
  void IfClientWaits(env::Task then);

 protected:
  // The limit for pipelined bytes that wait while a request is served. Above it, the session stops
  // reading.
  static constexpr size_t kPipelineBytes = 64 << 10;
  // HTTP/1 has no window. A socket that is not full is assumed to take this much.
  static constexpr size_t kSocketWindow = 128 << 10;
  // How long a refused client has to read the reason. Its further bytes are dropped.
  static constexpr env::Duration kLinger = env::seconds(2);
  static constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
  // Every answer begins like this, so it can be sent before the answer is known.
  static constexpr std::string_view kAnswerStart = "HTTP/1.1 ";
  // A client that has left answers any byte with a reset. This is the time for that round trip.
  static constexpr env::Duration kResetTimeout = env::milliseconds(250);

  // A request and its answer move on independently, because a handler may take an open body.
  enum class Request : uint8_t {
    kNone,      // the last one is answered, and the next has not begun
    kArriving,  // not dispatched yet
    kOpenBody,  // dispatched, and the rest of its body will follow
    kEnded,     // dispatched, and no more of it is read
  };
  enum class Answer : uint8_t {
    kNone,        // no request is being served
    kAwaited,     // nothing of it is sent
    kInChunks,    // its pieces are being sent
    kUntilClose,  // the same for HTTP/1.0: closing the connection marks its end
    kWithLength,  // the same after a Content-Length
  };
  bool serving() const { return answer_ != Answer::kNone; }
  bool streaming() const { return serving() && answer_ != Answer::kAwaited; }
  bool body_open() const { return request_ == Request::kOpenBody; }
  bool collects_body() const { return request_ == Request::kArriving && parser_->is_header_done(); }

  CallRef CurrentRef() const { return slot_.Ref(0, request_number_); }
  bool Current(CallRef ref) const { return serving() && ref.stream() == request_number_; }
  // A request is served when its body is complete, unless its handler accepts an open body.
  // The next one waits until little is unsent, so a client that does not read costs little.
  virtual bool Parses() const { return body_open() || (!serving() && Backlog() <= kPipelineBytes); }
  // The client has not sent a complete request, or the handler has not started to answer an open
  // body. An upload is awaited unless we hold it back.
  bool AwaitsRequest() const {
    return !serving() || (body_open() && (parser_->upload ? !HoldsBack() : !streaming()));
  }
  virtual bool HoldsBack() const {
    return body_open() && parser_->upload && charged_body_ >= kUploadWindow;
  }
  // An upload is answered, and the client may still be sending it.
  bool DropsUpload() const { return body_open() && !serving(); }
  // Reads requests until one is being served or the bytes are used up. Returns the number of bytes
  // used.
  size_t Parse(std::string_view bytes);
  // The same for the bytes that have waited.
  size_t ParseInput();
  size_t Put(std::string_view bytes, Http1Parser::ErrorCode& error);
  void AwaitAnswer();
  void Dispatch();
  void CallHandler();
  // Tells the maker that an open body has grown.
  void ContinueBody();
  virtual void SendAnswerStart() {
    Push(std::string(kAnswerStart));
    start_sent_ = true;
  }
  void OnClientWaits();
  // Acts on what the parser has just read of an upload: its header or a piece.
  virtual void ContinueUpload();
  // Tells a client that waits for it to send its body.
  void InviteUpload();
  // Gives up on the rest of an open body. The client gets a moment to read the answer.
  void AbandonBody();
  void RefuseHost();
  // Ends the current request with an error, and then the connection.
  virtual void Refuse(int status);
  void Push(std::string bytes);
  std::string Head(int status, std::string_view type);
  // The first and the last lines of a head, without the end of the last one.
  void AppendStatusAndDate(int status, std::string& head);
  void AppendConnection(std::string& head) const;
  std::string_view Date() const;
  void EndAnswer();
  void ChargeBody();
  void UpdateReading();
  env::Time GraceEnd() const { return serving_since_ + server_.options.half_closed_timeout; }
  bool InGrace() const { return server_.env.executor.Now() < GraceEnd(); }
  void TellDrainedLater();
  void TellDrained(CallRef ref) override;

  Connection& connection_;
  ServerContext& server_;
  RawHead* const raw_head_;             // for the parser; may be null
  std::optional<Http1Parser> parser_;   // for the request that is being read or served
  std::string input_;                   // not parsed yet; charged
  SendQueue out_;                       // charged
  std::unique_ptr<AnswerMaker> maker_;  // for the request that is being served
  size_t charged_body_ = 0;             // of an upload: what its maker has not consumed
  size_t unsent_pieces_ = 0;  // the bytes of HttpSend that Forwarding was not told to be sent
  int32_t request_number_ = 0;
  Request request_ = Request::kNone;
  Answer answer_ = Answer::kNone;
  bool wants_room_ = false;  // OnDrained is due even if the answer has not begun
  bool keep_alive_ = false;
  bool closing_ = false;                    // close after sending the queued output
  bool start_sent_ = false;                 // kAnswerStart, for the next head
  bool probing_ = false;                    // a reset is awaited
  bool client_waits_ = false;               // it has closed its half, and no reset has come
  std::vector<env::Task> if_client_waits_;  // of the request that is being served
  env::Time last_progress_;
  env::Time request_since_;
  size_t head_room_ = 0;  // for the rest of the request's head
  env::Time serving_since_;
  // The time to close after a refusal. Closing while data is unread would reset the connection.
  env::Time linger_until_;
};

// For a server with ServerContext::exchanges.
std::unique_ptr<Session> NewExchangeSession(Connection& connection);

}  // namespace cairn::http
