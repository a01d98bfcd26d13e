#include "src/net/http/http2/http2_output.h"

#include "src/net/http/cors.h"
#include "src/net/http/grpc.h"
#include "src/net/http/page_policy.h"

namespace cairn::http {

void Http2Output::Charge(Http2Stream& stream, size_t size) {
  if (stream.out.queue.bytes() == 0) stream.out.progress = server_.env.executor.Now();
  connection_.ChargeAnswer(size);
  wire_.ForgivePings();
}

void Http2Output::Queue(Http2Stream& stream, std::string message, bool raw) {
  Charge(stream, message.size() + (raw ? 0 : kGrpcPrefixBytes));
  stream.out.queue.Push(std::move(message), raw);
  stream.out.tell_drained = true;
}

void Http2Output::QueueJoined(Http2Stream& stream, std::span<const std::string_view> pieces,
                              size_t size) {
  Charge(stream, kGrpcPrefixBytes + size);
  char prefix[kGrpcPrefixBytes];
  WriteGrpcPrefix(prefix, static_cast<uint32_t>(size));
  stream.out.queue.Append({prefix, sizeof prefix}, pieces, kGrpcPrefixBytes + size);
}

void Http2Output::Drop(Http2Stream& stream) {
  connection_.ReleaseAnswer(stream.out.queue.bytes());
  stream.out.queue.Clear();
}

void Http2Output::PushGrpc(Http2Stream& stream) {
  if (!std::exchange(stream.out.headers_sent, true)) stream.out.headers_due = true;
  wire_.Schedule(stream);
}

void Http2Output::SubmitHttpHeaders(Http2Stream& stream, int status, std::string_view type,
                                    int64_t length) {
  const auto add = [&](std::string_view name, std::string_view value) {
    h2::AppendLiteral({name, value}, stream.out.http_headers);
  };
  add(":status", std::to_string(status));
  if (!type.empty()) add("content-type", type);
  if (IsPage(type)) add("content-security-policy", kPagePolicy);
  if (length >= 0) add("content-length", std::to_string(length));
  if (const std::string_view origin = AllowedOrigin(server_.options, stream.head.origin);
      !origin.empty()) {
    add("access-control-allow-methods", kCorsMethods);
    add("access-control-allow-origin", origin);
    add("access-control-allow-headers", kCorsHeaders);
  }
  stream.out.headers_sent = stream.out.headers_due = true;
  wire_.ForgivePings();
  wire_.Schedule(stream);
}

bool Http2Output::Write(Http2Stream& stream, std::string& out) {
  if (stream.wire.reset) {
    h2::AppendReset(stream.id(), *stream.wire.reset, out);
    return true;
  }
  const size_t size = wire_.TakeSendWindow(stream);
  stream.out.ended = stream.answered() && size == stream.out.queue.bytes();
  const bool headers = std::exchange(stream.out.headers_due, false);
  if (headers) WriteHeaders(stream, out);
  if (size > 0 || (stream.out.ended && !stream.out.grpc() && !headers))
    WriteData(stream, size, out);
  if (stream.out.ended && stream.out.grpc()) WriteTrailers(stream, out);
  return stream.out.ended;
}

void Http2Output::AppendGrpcHeaders(std::string& out) {
  out.push_back(h2::kStatus200);
  encoder_.Append({"content-type", "application/grpc"}, grpc_type_, out);
}

void Http2Output::WriteHeaders(Http2Stream& stream, std::string& out) {
  const size_t begin = h2::BeginHeaders(out);
  encoder_.BeginBlock(out);
  if (stream.out.grpc()) {
    AppendGrpcHeaders(out);
  } else {
    out.append(stream.out.http_headers);
  }
  const bool last = stream.out.ended && !stream.out.grpc() && stream.out.queue.bytes() == 0;
  h2::EndHeaders(begin, stream.id(), last, out);
}

void Http2Output::WriteTrailers(Http2Stream& stream, std::string& out) {
  const AnswerProgress& answer = stream.answer;
  const size_t begin = h2::BeginHeaders(out);
  encoder_.BeginBlock(out);
  if (!stream.out.headers_sent) AppendGrpcHeaders(out);
  if (answer.status == StatusCode::kOk) {
    encoder_.Append({"grpc-status", "0"}, grpc_ok_, out);
  } else {
    h2::AppendLiteral({"grpc-status", StatusCodeText(answer.status)}, out);
  }
  if (!answer.message.empty()) h2::AppendLiteral({"grpc-message", answer.message}, out);
  if (answer.status == StatusCode::kUnimplemented && !stream.out.headers_sent) {
    h2::AppendLiteral({"grpc-accept-encoding", "identity"}, out);
  }
  h2::EndHeaders(begin, stream.id(), /*end_stream=*/true, out);
}

void Http2Output::WriteData(Http2Stream& stream, size_t size, std::string& out) {
  const uint8_t flags = stream.out.ended && !stream.out.grpc() ? h2::kEndStream : 0;
  h2::AppendHead({size, h2::Type::kData, flags, static_cast<uint32_t>(stream.id())}, out);
  if (size == 0) return;
  stream.out.queue.Take(size, out);
  connection_.ReleaseAnswer(size);
  progress_ = stream.out.progress = server_.env.executor.Now();
  // Each piece clears the ping strikes, as in grpc-go's servers. Its clients ping once a round trip
  // during a long answer, to measure the connection.
  wire_.ForgivePings();
  if (stream.answered()) return;
  if (server_.forwarding != nullptr) {
    ReportSent(stream, size);
  } else if (stream.out.queue.bytes() == 0 && stream.out.tell_drained) {
    stream.out.tell_drained = false;
    drained_.push_back(stream.ref);
  }
}

void Http2Output::ReportSent(const Http2Stream& stream, size_t bytes) {
  if (server_.forwarding == nullptr || stream.answered()) return;
  server_.forwarding->OnSent(connection_, stream.ref, bytes, wire_.SendWindow(stream));
}

// On a slow link, a stream with an open window may wait long for its turn. That is no stall.
bool Http2Output::Stalled(const Http2Stream& stream, env::Duration time) const {
  const env::Time now = server_.env.executor.Now();
  if (stream.out.queue.bytes() == 0 || now - stream.out.progress < time) return false;
  return wire_.SendWindow(stream) == 0 || (!connection_.unwritten() && now - progress_ >= time);
}

}  // namespace cairn::http
