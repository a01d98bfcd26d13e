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
#include "src/net/http/cors.h"
#include "src/net/http/page_policy.h"
#include "src/net/http/site_name.h"

namespace cairn::http {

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
      ParseInput();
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
  connection_.SetReading(serving() ? room && !InGrace() : Backlog() == 0);
}

// The parser's own limit for the head begins anew with each piece.
size_t Http1Session::Put(std::string_view bytes, Http1Parser::ErrorCode& error) {
  if (parser_->NeedsMoreThan(bytes)) {
    error = beast::http::error::need_more;
    return 0;
  }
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
      parser_.emplace(server_.options, server_.router, connection_.site(), raw_head_);
      request_since_ = last_progress_;
      connection_.ExpectClient();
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
      ContinueBody();
      // That may have ended the answer, and with it the request.
      if (closing_) break;
    } else if (parser_->is_done()) {
      Dispatch();
      continue;
    }
    if (parser_->is_header_done() && parser_->expects_continue && !parser_->continued) {
      parser_->continued = true;
      if (bytes.empty()) Push(std::string(kContinue));
    }
    if (!serving() && !parser_->body.empty()) {
      const HttpRoute* route = parser_->FindRoute();
      const bool grows = route != nullptr && route->body == HttpRoute::Body::kGrowing;
      if (grows && !ClientMayHaveLeft()) Dispatch();
    }
    if (error == beast::http::error::need_more || used == 0) break;
  }
  return all - bytes.size();
}

size_t Http1Session::ParseInput() {
  const size_t used = Parse(input_);
  input_.erase(0, used);
  connection_.Release(used);
  return used;
}

// After the client's end, either the rest of the body is here already, or the request breaks off.
void Http1Session::ContinueBody() {
  if (parser_->is_done()) {
    request_ = Request::kEnded;
    serving_since_ = server_.env.executor.Now();
  }
  const auto tell = [this] {
    if (maker_ != nullptr) maker_->OnBody(parser_->body, !body_open());
  };
  if (!ClientMayHaveLeft()) return tell();
  if (!body_open()) IfClientWaits(tell);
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
  if (!last || !ClientMayHaveLeft()) return maker_->OnUpload(piece, last);
  // A maker changes nothing before it has the whole body.
  IfClientWaits([this, kept = std::string(piece)] { maker_->OnUpload(kept, /*last=*/true); });
}

void Http1Session::InviteUpload() {
  if (!serving() || streaming() || !body_open()) return;
  if (!parser_->expects_continue || parser_->version < 11) return;
  if (!std::exchange(parser_->continued, true)) Push(std::string(kContinue));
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
  if (!connection_.encrypted() && server_.options.allowed_hosts.empty() &&
      BreaksOwnHost(parser_->Target(), parser_->host)) {
    return HttpReply(
        CurrentRef(), 421, "application/json",
        R"({"error":"use the member's IP address, or name this host in --host-whitelist"})");
  }
  // A browser asks for permission before a cross-origin request. OPTIONS without an origin is a
  // health check.
  if (verb == "OPTIONS" && !parser_->origin.empty() && !server_.options.cors_origins.empty()) {
    HttpReply(CurrentRef(), 200, {}, {});
    return;
  }
  const bool only_reads = verb == "GET" || verb == "HEAD";
  if (only_reads || body_open() || parser_->upload || !ClientMayHaveLeft()) return CallHandler();
  IfClientWaits([this] { CallHandler(); });
}

bool Http1Session::ClientMayHaveLeft() const {
  return !client_waits_ && connection_.peer_has_closed();
}

// Only sending something tells a client that has left from one that has closed its half.
void Http1Session::IfClientWaits(env::Task then) {
  if_client_waits_.push_back(std::move(then));
  if (std::exchange(probing_, true)) return;
  parser_->continued = true;  // it would come in the middle of the answer
  if (!streaming()) SendAnswerStart();
  env::Executor& executor = server_.env.executor;
  executor.Schedule(executor.NowExact() + kResetTimeout, [ref = self()] {
    if (Session* session = ref.session()) static_cast<Http1Session*>(session)->OnClientWaits();
  });
}

void Http1Session::OnClientWaits() {
  client_waits_ = true;
  for (env::Task& task : std::exchange(if_client_waits_, {})) task();
  connection_.MarkDirty();
}

void Http1Session::CallHandler() {
  const std::string_view target = parser_->Target();
  HttpRequest request;
  const size_t question = target.find('?');
  request.method = parser_->verb;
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

void Http1Session::AppendStatusAndDate(int status, std::string& head) {
  const auto reason = beast::http::obsolete_reason(static_cast<beast::http::status>(status));
  if (!std::exchange(start_sent_, false)) head += kAnswerStart;
  head += std::to_string(status);
  head += ' ';
  head.append(reason.data(), reason.size());
  head += "\r\nDate: ";
  head += Date();
}

void Http1Session::AppendConnection(std::string& head) const {
  if (!keep_alive_) {
    head += "\r\nConnection: close";
  } else if (parser_.has_value() && parser_->version < 11) {
    head += "\r\nConnection: keep-alive";
  }
}

std::string Http1Session::Head(int status, std::string_view type) {
  std::string head;
  AppendStatusAndDate(status, head);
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
  AppendConnection(head);
  return head;
}

void Http1Session::Push(std::string bytes) {
  if (bytes.empty()) return;
  connection_.ChargeAnswer(bytes.size());
  out_.Push(std::move(bytes), /*raw=*/true);
  connection_.MarkDirty();
}

// What is sent into a full socket may stay for long, like a message beyond a stream's window.
bool Http1Session::HasRoom(CallRef ref, size_t bytes) {
  if (!Current(ref)) return true;
  const bool full = connection_.unwritten();
  const Room::Flow flow{Backlog(), full ? 0 : kSocketWindow, /*streaming=*/full};
  if (AskToSend(NumberOf(ref), flow, bytes) == Room::Verdict::kGo) return true;
  wants_room_ = true;
  return false;
}

void Http1Session::HttpReply(CallRef ref, int status, std::string_view type, std::string body) {
  if (!Current(ref) || streaming()) return;
  std::string head = Head(status, type);
  head += "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n";
  const bool head_only = parser_.has_value() && parser_->verb == "HEAD";
  Push(std::move(head));
  if (!head_only) Push(std::move(body));
  EndAnswer();
}

void Http1Session::HttpBegin(CallRef ref, int status, std::string_view type) {
  if (!Current(ref) || streaming()) return;
  const bool chunked = parser_->version >= 11;
  answer_ = chunked ? Answer::kInChunks : Answer::kUntilClose;
  if (!chunked) keep_alive_ = false;
  std::string head = Head(status, type);
  head += chunked ? "\r\nTransfer-Encoding: chunked\r\n\r\n" : "\r\n\r\n";
  Push(std::move(head));
  if (parser_->verb == "HEAD") EndAnswer();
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
  Push(std::move(piece));
  return out_.bytes();
}

void Http1Session::HttpEnd(CallRef ref) {
  if (!Current(ref) || !streaming()) return;
  if (answer_ == Answer::kInChunks) Push("0\r\n\r\n");
  EndAnswer();
}

void Http1Session::HttpBreak(CallRef ref) {
  if (!Current(ref)) return;
  keep_alive_ = false;  // the last chunk or the whole answer is missing
  AbandonBody();
  EndAnswer();
}

void Http1Session::EndAnswer() {
  Forget(NumberOf(CurrentRef()));
  wants_room_ = false;
  answer_ = Answer::kNone;
  if_client_waits_.clear();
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
    if (ParseInput() == 0) break;
  }
  const size_t size = std::min(out_.bytes(), limit);
  out_.Take(size, out);
  connection_.ReleaseAnswer(size);
  UpdateReading();
  if (size == 0) return;
  if (!serving()) last_progress_ = server_.env.executor.Now();
  if (server_.forwarding != nullptr) {
    // The main loop counts neither the head nor the framing of chunks.
    if (!streaming() || unsent_pieces_ <= out_.bytes()) return;
    server_.forwarding->OnSent(connection_, CurrentRef(), unsent_pieces_ - out_.bytes(),
                               kSocketWindow);
    unsent_pieces_ = out_.bytes();
  } else {
    TellDrainedLater();
  }
}

void Http1Session::TellDrainedLater() {
  if (Backlog() > 0 || !(streaming() || wants_room_) || maker_ == nullptr) return;
  server_.env.executor.Post([ref = CurrentRef()] {
    Session* session = ref.session();
    if (session != nullptr) static_cast<Http1Session*>(session)->TellDrained(ref);
  });
}

void Http1Session::TellDrained(CallRef ref) {
  if (!Current(ref) || maker_ == nullptr) return;
  wants_room_ = Backlog() > 0;
  if (!wants_room_) maker_->OnDrained();
}

// A client that is still reading its answer is not idle. If it has stopped reading, the
// connection's own timer handles it.
env::Time Http1Session::NextTimer() const {
  if (!AwaitsRequest()) return InGrace() ? GraceEnd() : env::Time::Never();
  if (Backlog() > 0 || connection_.unwritten()) return env::Time::Never();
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

}  // namespace cairn::http
