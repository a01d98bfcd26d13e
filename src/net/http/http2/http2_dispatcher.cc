#include "src/net/http/http2/http2_dispatcher.h"

#include <memory>
#include <optional>
#include <utility>

#include "src/base/check.h"

namespace cairn::http {
namespace {

constexpr env::Duration kLateAfter = env::seconds(1);

}  // namespace

// No HTTP/2 client closes only its half, because it must go on opening windows.
void Http2Dispatcher::LookAhead(std::string_view bytes) {
  resets_.Scan(bytes);
  if (client_has_left_) return;
  client_has_left_ = connection_.peer_has_closed();
  const env::Time now = server_.env.executor.Now();
  if (last_read_ != now) earlier_read_ = std::exchange(last_read_, now);
}

bool Http2Dispatcher::IsLate(const Http2Stream& stream) const {
  return IsAbandoned(stream) &&
         (!earlier_read_ || server_.env.executor.NowExact() - *earlier_read_ >= kLateAfter);
}

void Http2Dispatcher::Route(Http2Stream& stream) {
  RequestHead& head = stream.head;
  if (head.too_large) return Refuse(stream, 431, "the request's headers are too large\n");
  if (head.grpc_content_type) return StartGrpc(stream);
  if (!head.refusal.ok()) return Refuse(stream, 400, head.refusal.message() + "\n");
  const bool is_method = head.method != nullptr;
  if (is_method) head.path = head.method->stats.path;
  const std::string_view path = head.path;
  stream.http_route = server_.router.FindHttp(path.substr(0, path.find('?')));
  if (stream.http_route == nullptr) {
    return is_method ? Refuse(stream, 415, "gRPC needs content-type application/grpc\n")
                     : Refuse(stream, 404, "not found\n");
  }
  stream.kind = Http2Stream::Kind::kHttp;
  if (!stream.upload()) return;
  CallHttpHandler(stream, {}, /*whole=*/false);
  input_.StartUpload(stream);
}

void Http2Dispatcher::Refuse(Http2Stream& stream, int status, std::string_view text) {
  stream.kind = Http2Stream::Kind::kHttp;
  answers_.FailHttp(stream, status, text);
}

void Http2Dispatcher::StartGrpc(Http2Stream& stream) {
  if (!stream.head.verb.empty()) return Refuse(stream, 405, "gRPC wants POST\n");
  stream.kind = Http2Stream::Kind::kUnary;
  Method* const method = stream.method = stream.head.method;
  if (method == nullptr) {
    answers_.FailCall(stream, Router::WhyMissing(stream.head.path));
    return;
  }
  ++method->stats.started;
  if (method->stream) stream.kind = Http2Stream::Kind::kStreaming;
  if (!stream.head.refusal.ok()) return answers_.FailCall(stream, stream.head.refusal);
  if (stream.head.bad_encoding) {
    answers_.FailCall(stream, Status(StatusCode::kUnimplemented,
                                     "grpc: compressed messages are not supported: send them with "
                                     "grpc-encoding identity"));
    return;
  }
  if (stream.head.bad_timeout) {
    answers_.FailCall(stream, Status(StatusCode::kInternal, "malformed grpc-timeout"));
    return;
  }
  if (stream.head.timeout) {
    if (*stream.head.timeout <= env::Duration(0)) {
      answers_.FailCall(stream, Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
      return;
    }
    server_.call_timers.Arm(stream, wire_.last_receive() + *stream.head.timeout);
  }
  if (method->stream) {
    std::unique_ptr<StreamHandler> handler = method->stream(InfoOf(stream), StreamCall(stream.ref));
    stream.handler = std::move(handler);
    CHECK(stream.handler != nullptr || stream.answered(), "a streaming call without a handler");
  }
}

void Http2Dispatcher::DispatchUnary(Http2Stream& stream, std::string_view message) {
  if (IsAbandoned(stream)) return;
  CountMessage(stream);
  stream.dispatched = true;
  stream.place.HandOver();
  const CallRef ref = stream.ref;
  stream.method->unary(InfoOf(stream), message, UnaryCall(ref));
  // The handler has returned and no longer needs the request.
  Http2Stream* const still = streams_.Find(ref);
  if (still == nullptr) return;
  input_.Drop(*still);
  if (still->head.metadata.empty()) return;
  for (std::string& value : still->head.metadata) value.clear();
  server_.spare_metadata = std::exchange(still->head.metadata, {});
}

void Http2Dispatcher::DispatchStreaming(Http2Stream& stream, std::string_view message) {
  if (IsLate(stream)) return;
  CountMessage(stream);
  stream.handler->OnMessage(message);
}

void Http2Dispatcher::DispatchBody(Http2Stream& stream, std::string_view body, bool whole) {
  if (!whole && stream.http_route->body != HttpRoute::Body::kGrowing) return;
  if (IsAbandoned(stream)) return;
  if (!std::exchange(stream.body_open, !whole)) {
    CallHttpHandler(stream, body, whole);
  } else if (stream.maker != nullptr) {
    stream.maker->OnBody(body, whole);
  }
}

void Http2Dispatcher::EndUpload(Http2Stream& stream) {
  if (stream.maker != nullptr && !IsAbandoned(stream)) stream.maker->OnUpload({}, /*last=*/true);
}

void Http2Dispatcher::CallHttpHandler(Http2Stream& stream, std::string_view body, bool whole) {
  ++server_.stats.requests;
  HttpRequest request;
  const std::string_view target = stream.head.path;
  const size_t question = target.find('?');
  request.method = stream.head.verb.empty() ? std::string_view("POST") : stream.head.verb;
  request.path = target.substr(0, question);
  if (question != std::string_view::npos) request.query = target.substr(question + 1);
  request.body = body;
  request.body_whole = whole;
  request.body_stays = !whole;
  request.site = stream.head.site;
  request.metadata = MetadataOf(stream);
  request.peer = connection_.peer();
  request.common_name = connection_.common_name();
  const CallRef ref = stream.ref;
  if (request.method == "OPTIONS" && !server_.options.cors_origins.empty()) {
    answers_.HttpReply(stream, 200, {}, {});
  } else {
    stream.http_route->handler(request, HttpCall(ref));
  }
  Http2Stream* still = streams_.Find(ref);
  if (still != nullptr && !still->body_open) input_.Drop(*still);
}

bool Http2Dispatcher::HandOver(Http2Stream& stream) {
  if (!stream.grpc()) return false;
  const std::optional<Suspended> suspended = Suspend(stream.handler, stream.maker);
  if (!suspended) return false;
  Restart(*stream.method, InfoOf(stream), stream.ref, *suspended, stream.remote_closed,
          stream.handler);
  return true;
}

void Http2Dispatcher::CountMessage(const Http2Stream& stream) {
  ++stream.method->stats.messages_received;
  ++server_.stats.requests;
}

std::span<const std::string> Http2Dispatcher::MetadataOf(const Http2Stream& stream) const {
  return stream.head.metadata.empty() ? server_.no_metadata : stream.head.metadata;
}

CallInfo Http2Dispatcher::InfoOf(const Http2Stream& stream) const {
  CallInfo info;
  info.path = stream.method->stats.path;
  info.peer = connection_.peer();
  info.common_name = connection_.common_name();
  info.site = stream.head.site;
  info.metadata = MetadataOf(stream);
  if (stream.head.timeout) info.deadline = wire_.last_receive() + *stream.head.timeout;
  return info;
}

}  // namespace cairn::http
