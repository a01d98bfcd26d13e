#include "src/net/http/http2/http2_output.h"

#include "src/net/http/cors.h"
#include "src/net/http/grpc.h"
#include "src/net/http/page_policy.h"

namespace cairn::http {

bool Http2Output::TakeBudget(size_t size) {
  return connection_.TryChargeAnswer(size, /*alone=*/backlog_.bytes() == 0);
}

bool Http2Output::Queue(Http2Stream& stream, std::string message, bool raw) {
  const size_t size = message.size() + (raw ? 0 : kGrpcPrefixBytes);
  if (!TakeBudget(size)) return false;
  Enqueue(stream, std::move(message), raw);
  return true;
}

void Http2Output::QueueAnyway(Http2Stream& stream, std::string message, bool raw) {
  connection_.Charge(message.size() + (raw ? 0 : kGrpcPrefixBytes));
  Enqueue(stream, std::move(message), raw);
}

void Http2Output::Enqueue(Http2Stream& stream, std::string&& message, bool raw) {
  backlog_.OnQueued(message.size() + (raw ? 0 : kGrpcPrefixBytes));
  stream.out.queue.Push(std::move(message), raw);
  stream.out.tell_drained = stream.handler != nullptr || stream.maker != nullptr;
  wire_.ForgivePings();
}

bool Http2Output::QueuePieces(Http2Stream& stream, std::span<const std::string_view> pieces,
                              size_t max_unsent) {
  size_t size = kGrpcPrefixBytes;
  for (const std::string_view piece : pieces) size += piece.size();
  const size_t waiting = stream.out.queue.bytes();
  if ((waiting > 0 && waiting + size > max_unsent) || !TakeBudget(size)) {
    stream.out.tell_drained = true;
    return false;
  }
  backlog_.OnQueued(size);
  char prefix[kGrpcPrefixBytes];
  WriteGrpcPrefix(prefix, static_cast<uint32_t>(size - kGrpcPrefixBytes));
  stream.out.queue.Append({prefix, sizeof prefix}, pieces, size);
  wire_.ForgivePings();
  return true;
}

void Http2Output::Drop(Http2Stream& stream) {
  const size_t bytes = stream.out.queue.bytes();
  connection_.Release(bytes);
  backlog_.OnDropped(bytes);
  stream.out.queue.Clear();
  // There may be room again: Fill then returns the credit.
  if (withheld_bytes_ > 0) connection_.MarkDirty();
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
  connection_.Release(size);
  backlog_.OnSent(size);
  // Each piece clears the ping strikes, as in grpc-go's servers. Its clients ping once a round trip
  // during a long answer, to measure the connection.
  wire_.ForgivePings();
  if (stream.answered()) return;
  if (server_.forwarding != nullptr) {
    server_.forwarding->OnSent(connection_, stream.ref, size);
  } else if (stream.out.queue.bytes() == 0 && stream.out.tell_drained) {
    stream.out.tell_drained = false;
    drained_.push_back(stream.ref);
  }
}

void Http2Output::Credit(size_t bytes) {
  withheld_bytes_ += bytes;
  if (backlog_.bytes() > server_.options.connection_budget_bytes / 2) return;
  wire_.ConsumeConnection(std::exchange(withheld_bytes_, 0));
}

}  // namespace cairn::http
