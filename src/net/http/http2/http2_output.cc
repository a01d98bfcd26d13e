#include "src/net/http/http2/http2_output.h"

#include <algorithm>
#include <array>

#include "src/net/http/cors.h"
#include "src/net/http/grpc.h"
#include "src/net/http/page_policy.h"

namespace cairn::http {
namespace {

uint8_t* Bytes(std::string_view text) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));  // nghttp2 only reads them
}

// A field whose name and value are never freed.
nghttp2_nv StaticField(std::string_view name, std::string_view value) {
  return {Bytes(name), Bytes(value), name.size(), value.size(),
          NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

// A field whose name is never freed.
nghttp2_nv Pair(std::string_view name, std::string_view value) {
  return {Bytes(name), Bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

}  // namespace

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

void Http2Output::Resume(Http2Stream& stream) {
  if (!stream.out.deferred) return;
  stream.out.deferred = false;
  wire_.Resume(stream.id());
}

void Http2Output::PushGrpc(Http2Stream& stream) {
  if (stream.out.headers_sent) return Resume(stream);
  static const std::array<nghttp2_nv, 2> kHeaders = {
      StaticField(":status", "200"), StaticField("content-type", "application/grpc")};
  stream.out.headers_sent = true;
  wire_.Respond(stream, kHeaders, /*body_follows=*/true);
}

void Http2Output::SubmitTrailersOnly(Http2Stream& stream) {
  stream.out.headers_sent = true;
  std::array<nghttp2_nv, 5> fields;
  size_t n = 0;
  fields[n++] = StaticField(":status", "200");
  fields[n++] = StaticField("content-type", "application/grpc");
  fields[n++] = StaticField("grpc-status", StatusCodeText(stream.answer.status));
  if (!stream.answer.message.empty()) fields[n++] = Pair("grpc-message", stream.answer.message);
  if (stream.answer.status == StatusCode::kUnimplemented) {
    fields[n++] = StaticField("grpc-accept-encoding", "identity");
  }
  wire_.Respond(stream, {fields.data(), n}, /*body_follows=*/false);
}

void Http2Output::SubmitTrailers(Http2Stream& stream) {
  std::array<nghttp2_nv, 2> fields;
  size_t n = 0;
  fields[n++] = StaticField("grpc-status", StatusCodeText(stream.answer.status));
  if (!stream.answer.message.empty()) fields[n++] = Pair("grpc-message", stream.answer.message);
  wire_.SubmitTrailers(stream.id(), {fields.data(), n});
}

void Http2Output::SubmitHttpHeaders(Http2Stream& stream, int status, std::string_view type,
                                    int64_t length, bool body_follows) {
  stream.out.headers_sent = true;
  wire_.ForgivePings();
  const std::string status_text = std::to_string(status);
  const std::string length_text = std::to_string(length);
  std::array<nghttp2_nv, 7> fields;
  size_t n = 0;
  fields[n++] = Pair(":status", status_text);
  if (!type.empty()) fields[n++] = Pair("content-type", type);
  if (IsPage(type)) fields[n++] = StaticField("content-security-policy", kPagePolicy);
  if (length >= 0) fields[n++] = Pair("content-length", length_text);
  if (const std::string_view origin = AllowedOrigin(server_.options, stream.head.origin);
      !origin.empty()) {
    fields[n++] = StaticField("access-control-allow-methods", kCorsMethods);
    fields[n++] = Pair("access-control-allow-origin", origin);
    fields[n++] = StaticField("access-control-allow-headers", kCorsHeaders);
  }
  wire_.Respond(stream, {fields.data(), n}, body_follows);
}

void Http2Output::Fill(std::string& out, size_t limit) {
  out_ = &out;
  fill_limit_ = limit;
  if (withheld_bytes_ > 0) Credit(0);
  wire_.Fill(out, limit);
  out_ = nullptr;
}

ssize_t Http2Output::PlanData(Http2Stream& stream, size_t most, uint32_t* flags) {
  const size_t waiting = stream.out.queue.bytes();
  if (waiting == 0 && !stream.answered()) {
    stream.out.deferred = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  if (out_->size() >= fill_limit_) return NGHTTP2_ERR_PAUSE;
  const size_t taken = std::min(most, waiting);
  if (taken > 0) *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
  if (stream.answered() && taken == waiting) {
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (stream.grpc()) {
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      SubmitTrailers(stream);
    }
  }
  return static_cast<ssize_t>(taken);
}

void Http2Output::WriteData(Http2Stream& stream, std::string_view frame_header, size_t size) {
  out_->append(frame_header);
  stream.out.queue.Take(size, *out_);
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
