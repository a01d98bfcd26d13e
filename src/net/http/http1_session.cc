#include "src/net/http/http1_session.h"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/rfc7230.hpp>
#include <boost/beast/http/status.hpp>
#include <ctime>
#include <optional>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/net/http/allowed_hosts.h"
#include "src/net/http/connection.h"
#include "src/net/http/cors.h"
#include "src/net/http/http1_parser.h"
#include "src/net/http/http2_stream.h"
#include "src/net/http/page_policy.h"
#include "src/net/http/site_name.h"

namespace cairn::http {
namespace {

// The limit for pipelined bytes that wait while a request is served. Above it, the session stops
// reading.
constexpr size_t kPipelineBytes = 64 << 10;

// How long a refused client has to read the reason. What it still sends is dropped.
constexpr env::Duration kLinger = env::seconds(2);

class Http1Session final : public Session {
 public:
  explicit Http1Session(Connection& connection)
      : connection_(connection),
        server_(connection.server()),
        last_progress_(server_.env.executor.Now()) {}

  bool OnData(std::string_view bytes) override;
  void Fill(std::string& out, size_t limit) override;
  bool finished() const override {
    return closing_ && !serving() && out_.bytes() == 0 &&
           linger_until_ <= server_.env.executor.Now();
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
  size_t Backlog() const override { return out_.bytes(); }

  void Reply(CallRef, std::string, bool) override {}
  size_t Send(CallRef, std::string) override { return 0; }
  void Finish(CallRef, const Status&) override {}
  void Begin(CallRef, uint64_t, bool) override {}
  size_t SendPiece(CallRef, std::string) override { return 0; }
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override {
    if (Current(ref)) maker_ = std::move(maker);
  }
  size_t UnsentBytes(CallRef ref) const override { return Current(ref) ? out_.bytes() : 0; }
  bool Cancelled(CallRef ref) const override { return !Current(ref); }
  void HttpReply(CallRef ref, int status, std::string_view type, std::string body) override;
  void HttpBegin(CallRef ref, int status, std::string_view type) override;
  size_t HttpSend(CallRef ref, std::string piece) override;
  void HttpEnd(CallRef ref) override;
  void HttpBreak(CallRef ref) override;
  void HttpConsume(CallRef ref, size_t bytes) override;

 private:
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
  };
  bool serving() const { return answer_ != Answer::kNone; }
  bool streaming() const { return answer_ == Answer::kInChunks || answer_ == Answer::kUntilClose; }
  bool body_open() const { return request_ == Request::kOpenBody; }

  CallRef CurrentRef() const { return slot_.Ref(0, request_number_); }
  bool Current(CallRef ref) const { return serving() && ref.stream() == request_number_; }
  // A request is served when its body is complete, unless its handler accepts an open body.
  bool Parses() const { return !serving() || body_open(); }
  // The client has not sent a complete request, or the handler has not started to answer an open
  // body. An upload is awaited unless we hold it back.
  bool AwaitsRequest() const {
    return !serving() || (body_open() && (parser_->upload ? !HoldsBack() : !streaming()));
  }
  bool HoldsBack() const {
    return body_open() && parser_->upload && charged_body_ >= kUploadWindow;
  }
  // An upload is answered, and the client may still be sending it.
  bool DropsUpload() const { return body_open() && !serving(); }
  // Reads requests until one is being served or the bytes are used up. Returns the number of bytes
  // used.
  size_t Parse(std::string_view bytes);
  size_t Put(std::string_view bytes, Http1Parser::ErrorCode& error);
  void AwaitAnswer();
  void Dispatch();
  // Acts on what the parser has just read of an upload: its header or a piece.
  void ContinueUpload();
  // Tells a client that waits for it to send its body.
  void InviteUpload();
  // Gives up on the rest of an open body. The client gets a moment to read the answer.
  void AbandonBody();
  void RefuseHost();
  // Ends the current request with an error, and then the connection.
  void Refuse(int status);
  bool Push(std::string bytes);
  std::string Head(int status, std::string_view type) const;
  std::string_view Date() const;
  void EndAnswer();
  void ChargeBody();
  void UpdateReading();
  env::Time PatientUntil() const { return serving_since_ + server_.options.half_closed_patience; }
  bool Patient() const { return server_.env.executor.Now() < PatientUntil(); }
  void TellDrained(CallRef ref);

  Connection& connection_;
  ServerContext& server_;
  std::optional<Http1Parser> parser_;   // for the request that is being read or served
  std::string input_;                   // not parsed yet; charged
  SendQueue out_;                       // charged
  std::unique_ptr<AnswerMaker> maker_;  // for the request that is being served
  size_t charged_body_ = 0;             // of an upload: what its maker has not consumed
  size_t unsent_pieces_ = 0;  // the bytes of HttpSend that Forwarding was not told to be sent
  int32_t request_number_ = 0;
  Request request_ = Request::kNone;
  Answer answer_ = Answer::kNone;
  bool keep_alive_ = false;
  bool closing_ = false;  // close after sending the queued output
  env::Time last_progress_;
  env::Time request_since_;
  size_t head_room_ = 0;  // for the rest of the request's head
  env::Time serving_since_;
  // The time to close after a refusal. Closing while data is unread would reset the connection.
  env::Time linger_until_;
};

bool Http1Session::OnData(std::string_view bytes) {
  if (closing_) return true;  // drop the bytes
  last_progress_ = server_.env.executor.Now();
  if (input_.empty() && Parses()) bytes.remove_prefix(Parse(bytes));
  if (!closing_ && !bytes.empty()) {
    if (!connection_.TryCharge(bytes.size())) {
      Refuse(503);
      UpdateReading();
      return true;
    }
    input_.append(bytes);
    if (Parses()) {
      connection_.MarkDirty();  // Fill parses the rest
      const size_t used = Parse(input_);
      input_.erase(0, used);
      connection_.Release(used);
    }
  }
  UpdateReading();
  return true;
}

// While a request is served, nothing is read for some time, so the end of the client's half goes
// unnoticed. It may only mean that the client has no more requests, or that it has gone.
void Http1Session::UpdateReading() {
  const bool room = input_.size() <= kPipelineBytes;
  if (body_open()) return connection_.SetReading(!HoldsBack());
  connection_.SetReading(serving() ? room && !Patient() : out_.bytes() == 0);
}

// The parser's own limit for the head begins anew with each piece.
size_t Http1Session::Put(std::string_view bytes, Http1Parser::ErrorCode& error) {
  const bool in_head = !parser_->is_header_done();
  const size_t size = in_head ? std::min(bytes.size(), head_room_) : bytes.size();
  const size_t used = parser_->put(boost::asio::const_buffer(bytes.data(), size), error);
  if (!in_head) return used;
  head_room_ -= used;
  if (size < bytes.size() && error == beast::http::error::need_more) {
    error = parser_->is_header_done() ? Http1Parser::ErrorCode()
                                      : Http1Parser::ErrorCode(beast::http::error::header_limit);
  }
  return used;
}

size_t Http1Session::Parse(std::string_view bytes) {
  const size_t all = bytes.size();
  while (!bytes.empty() && Parses() && !closing_) {
    if (request_ == Request::kNone) {
      request_ = Request::kArriving;
      parser_.emplace(server_.options, server_.router, connection_.site());
      request_since_ = last_progress_;
      head_room_ = server_.options.max_header_bytes;
      parser_->eager(true);
      parser_->header_limit(static_cast<uint32_t>(server_.options.max_header_bytes));
      parser_->body_limit(server_.options.max_body_bytes());
    }
    Http1Parser::ErrorCode error;
    const size_t used = Put(bytes, error);
    bytes.remove_prefix(used);
    if (!parser_->upload) ChargeBody();
    if (closing_) break;
    if (error && error != beast::http::error::need_more) {
      Refuse(parser_->StatusOf(error));
      break;
    }
    if (parser_->upload) {
      if (error) break;  // it needs more
      ContinueUpload();
      continue;
    }
    if (body_open()) {
      if (parser_->is_done()) request_ = Request::kEnded;
      if (maker_ != nullptr) maker_->OnBody(parser_->body, !body_open());
      // That may have ended the answer, and with it the request.
      if (closing_) break;
    } else if (parser_->is_done()) {
      Dispatch();
      continue;
    }
    if (parser_->is_header_done() && parser_->expects_continue && !parser_->continued) {
      parser_->continued = true;
      if (bytes.empty()) Push("HTTP/1.1 100 Continue\r\n\r\n");
    }
    if (!serving() && !parser_->body.empty()) {
      const HttpRoute* route = parser_->FindRoute();
      if (route != nullptr && route->body == HttpRoute::Body::kGrowing) Dispatch();
    }
    if (error == beast::http::error::need_more || used == 0) break;
  }
  return all - bytes.size();
}

void Http1Session::ContinueUpload() {
  const std::string_view piece = std::exchange(parser_->upload_piece, {});
  const bool last = parser_->is_done();
  if (!body_open()) {
    Dispatch();
    // A handler on another loop may still refuse it. HttpConsume tells that it has not.
    if (server_.forwarding == nullptr) InviteUpload();
  } else if (last) {
    request_ = Request::kEnded;
    serving_since_ = server_.env.executor.Now();
    // An answer that began before this has announced the end of the connection.
    keep_alive_ = serving() && !streaming() && parser_->keep_alive() && !server_.draining;
    if (!serving()) closing_ = true;
    connection_.MarkDirty();
  }
  if (maker_ == nullptr || (piece.empty() && !last)) return;
  if (!connection_.TryCharge(piece.size())) return Refuse(503);
  charged_body_ += piece.size();
  maker_->OnUpload(piece, last);
}

void Http1Session::InviteUpload() {
  if (!serving() || streaming() || !body_open()) return;
  if (!parser_->expects_continue || parser_->version < 11) return;
  if (!std::exchange(parser_->continued, true)) Push("HTTP/1.1 100 Continue\r\n\r\n");
}

void Http1Session::HttpConsume(CallRef ref, size_t bytes) {
  if (!Current(ref) || !parser_->upload) return;
  InviteUpload();
  if (HoldsBack()) {
    last_progress_ = server_.env.executor.Now();  // the client was waiting for us
    connection_.MarkDirty();                      // Fill resumes reading
  }
  bytes = std::min(bytes, charged_body_);
  charged_body_ -= bytes;
  connection_.Release(bytes);
}

void Http1Session::AbandonBody() {
  if (!body_open()) return;
  request_ = Request::kEnded;
  linger_until_ = server_.env.executor.Now() + kLinger;
}

void Http1Session::ChargeBody() {
  const size_t grown = parser_->body.size() - charged_body_;
  if (grown == 0) return;
  if (!connection_.TryCharge(grown)) {
    Refuse(503);
    return;
  }
  charged_body_ += grown;
}

void Http1Session::AwaitAnswer() {
  answer_ = Answer::kAwaited;
  serving_since_ = server_.env.executor.Now();
  ++request_number_;
  unsent_pieces_ = 0;
}

void Http1Session::Dispatch() {
  AwaitAnswer();
  ++server_.stats.requests;
  request_ = parser_->is_done() ? Request::kEnded : Request::kOpenBody;
  keep_alive_ = parser_->keep_alive() && !server_.draining && !body_open();
  const std::string& verb = parser_->verb;
  if (verb != "GET" && verb != "HEAD" && verb != "POST" && verb != "PUT" && verb != "DELETE" &&
      verb != "OPTIONS" && verb != "PATCH") {
    HttpReply(CurrentRef(), 405, "text/plain; charset=utf-8", "method not allowed\n");
    return;
  }
  if (!connection_.encrypted() && !IsAllowedHost(server_.options.allowed_hosts, parser_->host) &&
      SiteOfHost(server_.options.site_domain, parser_->host).empty()) {
    RefuseHost();
    return;
  }
  // A browser asks for permission before a cross-origin request. OPTIONS without an origin is a
  // health check.
  if (verb == "OPTIONS" && !parser_->origin.empty() && !server_.options.cors_origins.empty()) {
    HttpReply(CurrentRef(), 200, {}, {});
    return;
  }
  const std::string_view target = parser_->Target();
  HttpRequest request;
  const size_t question = target.find('?');
  request.method = verb;
  request.path = target.substr(0, question);
  if (question != std::string_view::npos) request.query = target.substr(question + 1);
  request.body = parser_->body;
  request.body_whole = !body_open() && !parser_->upload;
  request.body_stays = true;
  request.metadata = parser_->metadata;
  request.site = parser_->site;
  request.peer = connection_.peer();
  request.common_name = connection_.common_name();
  const HttpCall call(CurrentRef());
  HttpRoute* route = server_.router.FindHttp(request.path);
  if (route == nullptr) {
    HttpReply(CurrentRef(), 404, "text/plain; charset=utf-8", "not found\n");
    return;
  }
  route->handler(request, call);
}

void Http1Session::RefuseHost() {
  if (const auto left_out = server_.host_limit.Allow(server_.env.executor.Now())) {
    log::Warn(
        "refused an HTTP request for an unknown host name",
        {{"host", parser_->host}, {"remote-addr", connection_.peer()}, {"left-out", *left_out}});
  }
  HttpReply(CurrentRef(), 421, "text/plain; charset=utf-8",
            "this server does not know the host name in the Host header, " + Quoted(parser_->host) +
                "; add it to --host-whitelist, or use TLS\n");
}

// The request cannot be served, and the start of the next one is unknown.
void Http1Session::Refuse(int status) {
  if (streaming()) return HttpBreak(CurrentRef());  // an error in an open body
  const bool answered = DropsUpload();
  AbandonBody();
  if (answered) return EndAnswer();
  AwaitAnswer();
  keep_alive_ = false;
  linger_until_ = server_.env.executor.Now() + kLinger;
  std::string text =
      std::to_string(status) + " " +
      std::string(beast::http::obsolete_reason(static_cast<beast::http::status>(status))) + "\n";
  if (parser_.has_value() && !parser_->why.empty()) text = parser_->why + "\n";
  HttpReply(CurrentRef(), status, "text/plain; charset=utf-8", std::move(text));
}

std::string_view Http1Session::Date() const {
  // Format the text once a second, not for each answer.
  static thread_local time_t made_for = 0;
  static thread_local char text[64] = {};
  const time_t now = static_cast<time_t>(server_.env.executor.UnixNanos() / 1'000'000'000);
  if (now != made_for) {
    made_for = now;
    std::tm parts{};
    gmtime_r(&now, &parts);
    std::strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", &parts);
  }
  return text;
}

std::string Http1Session::Head(int status, std::string_view type) const {
  std::string head = "HTTP/1.1 " + std::to_string(status) + " ";
  head += std::string(beast::http::obsolete_reason(static_cast<beast::http::status>(status)));
  head += "\r\nDate: ";
  head += Date();
  if (!type.empty()) {
    head += "\r\nContent-Type: ";
    head += type;
  }
  if (IsPage(type)) {
    head += "\r\nContent-Security-Policy: ";
    head += kPagePolicy;
  }
  if (!server_.options.cors_origins.empty() && parser_.has_value()) {
    const std::string_view origin = AllowedOrigin(server_.options, parser_->origin);
    if (!origin.empty()) {
      head += "\r\nAccess-Control-Allow-Methods: ";
      head += kCorsMethods;
      head += "\r\nAccess-Control-Allow-Origin: ";
      head += origin;
      head += "\r\nAccess-Control-Allow-Headers: ";
      head += kCorsHeaders;
    }
  }
  if (status == 405) head += "\r\nAllow: GET, HEAD, POST, PUT, DELETE, OPTIONS, PATCH";
  if (!keep_alive_) {
    head += "\r\nConnection: close";
  } else if (parser_.has_value() && parser_->version < 11) {
    head += "\r\nConnection: keep-alive";
  }
  return head;
}

bool Http1Session::Push(std::string bytes) {
  if (bytes.empty()) return true;
  if (!connection_.TryChargeAnswer(bytes.size(), /*alone=*/out_.bytes() == 0)) return false;
  out_.Push(std::move(bytes), /*raw=*/true);
  connection_.MarkDirty();
  return true;
}

void Http1Session::HttpReply(CallRef ref, int status, std::string_view type, std::string body) {
  if (!Current(ref) || streaming()) return;
  std::string head = Head(status, type);
  head += "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n";
  const bool head_only = parser_.has_value() && parser_->verb == "HEAD";
  if (!Push(std::move(head)) || (!head_only && !Push(std::move(body)))) keep_alive_ = false;
  EndAnswer();
}

void Http1Session::HttpBegin(CallRef ref, int status, std::string_view type) {
  if (!Current(ref) || streaming()) return;
  const bool chunked = parser_->version >= 11;
  answer_ = chunked ? Answer::kInChunks : Answer::kUntilClose;
  if (!chunked) keep_alive_ = false;
  std::string head = Head(status, type);
  head += chunked ? "\r\nTransfer-Encoding: chunked\r\n\r\n" : "\r\n\r\n";
  const bool pushed = Push(std::move(head));
  // Otherwise the client would read the next answer as part of this one.
  if (!pushed) keep_alive_ = false;
  if (!pushed || parser_->verb == "HEAD") EndAnswer();
}

size_t Http1Session::HttpSend(CallRef ref, std::string piece) {
  if (!Current(ref) || !streaming() || piece.empty()) return UnsentBytes(ref);
  unsent_pieces_ += piece.size();
  if (answer_ == Answer::kInChunks) {
    char size[32];
    const int n = std::snprintf(size, sizeof size, "%zx\r\n", piece.size());
    piece.insert(0, size, static_cast<size_t>(n));
    piece += "\r\n";
  }
  if (!Push(std::move(piece))) {
    // The missing last chunk tells the client that the answer is incomplete.
    keep_alive_ = false;
    EndAnswer();
    return 0;
  }
  return out_.bytes();
}

void Http1Session::HttpEnd(CallRef ref) {
  if (!Current(ref) || !streaming()) return;
  if (answer_ == Answer::kInChunks && !Push("0\r\n\r\n")) keep_alive_ = false;
  EndAnswer();
}

void Http1Session::HttpBreak(CallRef ref) {
  if (!Current(ref)) return;
  keep_alive_ = false;  // the last chunk or the whole answer is missing
  AbandonBody();
  EndAnswer();
}

void Http1Session::EndAnswer() {
  answer_ = Answer::kNone;
  if (body_open() && !parser_->upload) AbandonBody();
  server_.Retire(std::move(maker_));
  last_progress_ = server_.env.executor.Now();
  connection_.Release(std::exchange(charged_body_, 0));
  connection_.MarkDirty();
  // Some clients read nothing until they have sent everything. A reset would lose their answer.
  if (DropsUpload()) return;
  if (!keep_alive_) closing_ = true;
  request_ = Request::kNone;  // the parser stays, because the handler may still use its strings
}

void Http1Session::Fill(std::string& out, size_t limit) {
  // The last answer is complete, so start the next pipelined request.
  while (!serving() && !closing_ && !input_.empty()) {
    const size_t used = Parse(input_);
    input_.erase(0, used);
    connection_.Release(used);
    if (used == 0) break;
  }
  const size_t size = std::min(out_.bytes(), limit);
  out_.Take(size, out);
  connection_.Release(size);
  UpdateReading();
  if (size == 0) return;
  if (!serving()) last_progress_ = server_.env.executor.Now();
  if (server_.forwarding != nullptr) {
    // The main loop counts neither the head nor the framing of chunks.
    if (!streaming() || unsent_pieces_ <= out_.bytes()) return;
    server_.forwarding->OnSent(connection_, CurrentRef(), unsent_pieces_ - out_.bytes());
    unsent_pieces_ = out_.bytes();
  } else if (out_.bytes() == 0 && streaming() && maker_ != nullptr) {
    server_.env.executor.Post([ref = CurrentRef()] {
      Session* session = ref.session();
      if (session != nullptr) static_cast<Http1Session*>(session)->TellDrained(ref);
    });
  }
}

void Http1Session::TellDrained(CallRef ref) {
  if (Current(ref) && streaming() && maker_ != nullptr && out_.bytes() == 0) maker_->OnDrained();
}

// A client that is still reading its answer is not idle. If it has stopped reading, the
// connection's own timer handles it.
env::Time Http1Session::NextTimer() const {
  if (!AwaitsRequest()) return Patient() ? PatientUntil() : env::Time::Never();
  if (out_.bytes() > 0 || connection_.unwritten()) return env::Time::Never();
  if (closing_) return linger_until_;
  if (request_ == Request::kNone) return last_progress_ + server_.options.idle_http1_timeout;
  // The timeout applies to the whole header, but to each pause within a body.
  const env::Time since = parser_->is_header_done() ? last_progress_ : request_since_;
  return since + server_.options.idle_request_timeout;
}

bool Http1Session::OnTimer() {
  UpdateReading();
  if (NextTimer() > server_.env.executor.Now()) return true;
  // A client may leave its body open and wait for an answer to the part it has sent. Tell it why
  // the request ends.
  const bool in_body =
      AwaitsRequest() && !closing_ && request_ != Request::kNone && parser_->is_header_done();
  if (!in_body) return false;
  Refuse(408);
  UpdateReading();
  return true;
}

void Http1Session::StartDrain() {
  keep_alive_ = false;
  if (!serving() && request_ == Request::kNone) closing_ = true;
}

}  // namespace

std::unique_ptr<Session> NewHttp1Session(Connection& connection) {
  return std::make_unique<Http1Session>(connection);
}

}  // namespace cairn::http
