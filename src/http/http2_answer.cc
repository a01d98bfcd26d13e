// The part of Http2Session that sends answers.
#include <array>
#include <charconv>
#include <utility>

#include "src/base/check.h"
#include "src/http/cors.h"
#include "src/http/grpc.h"
#include "src/http/http2_session.h"
#include "src/http/page_policy.h"

namespace cairn::http {
namespace {

uint8_t* Bytes(std::string_view text) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));  // nghttp2 only reads them
}

// Answers up to this size are always accepted, however much is waiting for the client already. The
// number of calls on a connection limits how many there are.
constexpr size_t kShortAnswer = 1 << 10;

// A field whose name and value are never freed.
nghttp2_nv StaticField(std::string_view name, std::string_view value) {
  return {Bytes(name), Bytes(value), name.size(), value.size(),
          NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

// A field whose name is never freed.
nghttp2_nv Field(std::string_view name, std::string_view value) {
  return {Bytes(name), Bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

// RESOURCE_EXHAUSTED would mean that nothing has happened.
Status NoRoomForAnswer(bool wrote, std::string_view advice) {
  return {wrote ? StatusCode::kUnavailable : StatusCode::kResourceExhausted,
          "the answer does not fit into this connection's limit for unsent data: " +
              std::string(advice)};
}

}  // namespace

void Http2Session::Reply(CallRef ref, std::string message, bool wrote) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return;
  DCHECK(stream->kind == Http2Stream::Kind::kUnary);
  if (message.size() <= kShortAnswer) {
    connection_.Charge(message.size() + kGrpcPrefixBytes);
    Enqueue(*stream, std::move(message), /*raw=*/false);
  } else if (!Queue(*stream, std::move(message), /*raw=*/false)) {
    FailCall(*stream, NoRoomForAnswer(wrote, "read answers faster, or ask for less at a time"));
    return;
  }
  ++stream->method->stats.messages_sent;
  EndAnswer(*stream, OkStatus());
}

void Http2Session::Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) {
  Http2Stream* stream = Find(ref);
  if (stream != nullptr && !stream->answered) stream->maker = std::move(maker);
}

void Http2Session::Begin(CallRef ref, uint64_t size, bool wrote) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return;
  CHECK(stream->kind == Http2Stream::Kind::kUnary && !stream->headers_sent);
  CHECK_LE(size, kMaxMessageBytes);
  std::string prefix(kGrpcPrefixBytes, '\0');
  WriteGrpcPrefix(prefix.data(), static_cast<uint32_t>(size));
  connection_.Charge(prefix.size());
  Enqueue(*stream, std::move(prefix), /*raw=*/true);
  SubmitGrpcHeaders(*stream);
  stream->left = size;
  stream->wrote = wrote;
  stream->place.Leave();  // a slow reader must not keep others waiting
  if (size == 0) SendPiece(ref, {});
}

size_t Http2Session::SendPiece(CallRef ref, std::string piece) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return 0;
  CHECK(stream->headers_sent, "Begin comes first");
  CHECK_LE(piece.size(), stream->left);
  stream->left -= piece.size();
  if (!piece.empty() && !Queue(*stream, std::move(piece), /*raw=*/true)) {
    FailCall(*stream, NoRoomForAnswer(stream->wrote, "read answers faster"));
    return 0;
  }
  if (stream->left == 0) {
    ++stream->method->stats.messages_sent;
    EndAnswer(*stream, OkStatus());
  } else {
    Resume(*stream);
  }
  return stream->out.bytes();
}

size_t Http2Session::Send(CallRef ref, std::string message) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return 0;
  DCHECK(stream->kind == Http2Stream::Kind::kStreaming);
  if (!Queue(*stream, std::move(message), /*raw=*/false)) {
    FailCall(*stream, Status(StatusCode::kResourceExhausted,
                             "the client does not read this stream fast enough"));
    // Not inside the handler's own call.
    stream->cancel_due = true;
    server_.env.executor.Post([ref] {
      if (Session* session = ref.session()) static_cast<Http2Session*>(session)->TellCancelled(ref);
    });
    return 0;
  }
  ++stream->method->stats.messages_sent;
  if (!stream->headers_sent) {
    SubmitGrpcHeaders(*stream);
  } else {
    Resume(*stream);
  }
  return stream->out.bytes();
}

bool Http2Session::TrySend(CallRef ref, std::span<const std::string_view> pieces,
                           size_t max_unsent) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return true;
  DCHECK(stream->kind == Http2Stream::Kind::kStreaming);
  size_t size = kGrpcPrefixBytes;
  for (const std::string_view piece : pieces) size += piece.size();
  const size_t waiting = stream->out.bytes();
  if ((waiting > 0 && waiting + size > max_unsent) || !TakeBudget(size)) {
    stream->tell_drained = true;
    return false;
  }
  backlog_.OnQueued(size);
  char prefix[kGrpcPrefixBytes];
  WriteGrpcPrefix(prefix, static_cast<uint32_t>(size - kGrpcPrefixBytes));
  stream->out.Append({prefix, sizeof prefix}, pieces, size);
  ping_strikes_.Clear();
  ++stream->method->stats.messages_sent;
  if (!stream->headers_sent) {
    SubmitGrpcHeaders(*stream);
  } else {
    Resume(*stream);
  }
  return true;
}

bool Http2Session::AwaitDrained(CallRef ref) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered || stream->out.bytes() == 0) return false;
  stream->tell_drained = true;
  return true;
}

void Http2Session::TellCancelled(CallRef ref) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->handler == nullptr || !stream->cancel_due) return;
  stream->cancel_due = false;
  stream->handler->OnCancelled();
}

void Http2Session::Finish(CallRef ref, const Status& status) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return;
  EndAnswer(*stream, status);
}

void Http2Session::Abort(CallRef ref, const Status& status) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return;
  DropInput(*stream);
  DropQueue(*stream);
  CountHandled(*stream, status.code());
  stream->Disarm();
  MarkAnswered(*stream);
  Submit(nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_CANCEL));
}

size_t Http2Session::UnsentBytes(CallRef ref) const {
  const Http2Stream* stream = Find(ref);
  return stream == nullptr ? 0 : stream->out.bytes();
}

bool Http2Session::Cancelled(CallRef ref) const {
  const Http2Stream* stream = Find(ref);
  return stream == nullptr || stream->answered;
}

void Http2Session::OnDeadline(Http2Stream& stream) {
  if (stream.answered) return;
  AbortCall(stream, Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
}

bool Http2Session::TakeBudget(size_t size) {
  return connection_.TryChargeAnswer(size, /*alone=*/backlog_.bytes() == 0);
}

bool Http2Session::Queue(Http2Stream& stream, std::string message, bool raw) {
  const size_t size = message.size() + (raw ? 0 : kGrpcPrefixBytes);
  if (!TakeBudget(size)) return false;
  Enqueue(stream, std::move(message), raw);
  return true;
}

void Http2Session::Enqueue(Http2Stream& stream, std::string message, bool raw) {
  backlog_.OnQueued(message.size() + (raw ? 0 : kGrpcPrefixBytes));
  stream.out.Push(std::move(message), raw);
  stream.tell_drained = stream.handler != nullptr || stream.maker != nullptr;
  ping_strikes_.Clear();
}

void Http2Session::DropQueue(Http2Stream& stream) {
  const size_t bytes = stream.out.bytes();
  connection_.Release(bytes);
  backlog_.OnDropped(bytes);
  stream.out.Clear();
  // There may be room again: Fill then returns the credit.
  if (withheld_bytes_ > 0) connection_.MarkDirty();
}

void Http2Session::Resume(Http2Stream& stream) {
  if (!stream.deferred) return;
  stream.deferred = false;
  Submit(nghttp2_session_resume_data(session_, stream.id));
}

// Counts only calls that were counted as started. A call that ends or is refused before its headers
// are complete was not.
void Http2Session::CountHandled(Http2Stream& stream, StatusCode code) {
  if (stream.method == nullptr || !stream.grpc()) return;
  stream.method->stats.CountHandled(code, server_.env.executor.Now() - stream.started);
}

void Http2Session::FailCall(Http2Stream& stream, const Status& status) {
  if (stream.answered) return;
  DropInput(stream);
  DropQueue(stream);
  EndAnswer(stream, status);
}

void Http2Session::AbortCall(Http2Stream& stream, const Status& status) {
  FailCall(stream, status);
  if (stream.handler != nullptr) stream.handler->OnCancelled();
}

void Http2Session::EndAnswer(Http2Stream& stream, const Status& status) {
  MarkAnswered(stream);
  stream.Disarm();
  stream.status = status.code();
  if (!status.ok()) stream.status_message = EncodeGrpcMessage(status.message());
  ping_strikes_.Clear();
  CountHandled(stream, status.code());
  if (stream.headers_sent) {
    Resume(stream);
  } else if (stream.out.bytes() == 0) {
    SubmitTrailersOnly(stream);
  } else {
    SubmitGrpcHeaders(stream);
  }
}

void Http2Session::MarkAnswered(Http2Stream& stream) {
  stream.answered = true;
  stream.place.Leave();
  server_.Retire(std::move(stream.maker));
}

void Http2Session::SubmitGrpcHeaders(Http2Stream& stream) {
  static const std::array<nghttp2_nv, 2> kHeaders = {
      StaticField(":status", "200"), StaticField("content-type", "application/grpc")};
  stream.headers_sent = true;
  const nghttp2_data_provider provider = {{.ptr = &stream}, &Http2Session::ReadAnswer};
  Submit(nghttp2_submit_response(session_, stream.id, kHeaders.data(), kHeaders.size(), &provider));
}

void Http2Session::SubmitTrailersOnly(Http2Stream& stream) {
  stream.headers_sent = true;
  std::array<nghttp2_nv, 5> fields;
  size_t n = 0;
  fields[n++] = StaticField(":status", "200");
  fields[n++] = StaticField("content-type", "application/grpc");
  fields[n++] = StaticField("grpc-status", StatusCodeText(stream.status));
  if (!stream.status_message.empty()) fields[n++] = Field("grpc-message", stream.status_message);
  if (stream.status == StatusCode::kUnimplemented) {
    fields[n++] = StaticField("grpc-accept-encoding", "identity");
  }
  Submit(nghttp2_submit_response(session_, stream.id, fields.data(), n, nullptr));
}

void Http2Session::SubmitTrailers(Http2Stream& stream) {
  std::array<nghttp2_nv, 2> fields;
  size_t n = 0;
  fields[n++] = StaticField("grpc-status", StatusCodeText(stream.status));
  if (!stream.status_message.empty()) fields[n++] = Field("grpc-message", stream.status_message);
  Submit(nghttp2_submit_trailer(session_, stream.id, fields.data(), n));
}

void Http2Session::HttpReply(CallRef ref, int status, std::string_view type, std::string body) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered || stream->headers_sent) return;
  const auto length = static_cast<int64_t>(body.size());
  const bool body_follows = length > 0 && stream->verb != "HEAD";
  if (body_follows && !Queue(*stream, std::move(body), /*raw=*/true)) {
    SimpleHttpAnswer(*stream, 503, "too many answers to this client are unsent\n");
    return;
  }
  MarkAnswered(*stream);
  SubmitHttpHeaders(*stream, status, type, length, body_follows);
}

void Http2Session::HttpBegin(CallRef ref, int status, std::string_view type) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered || stream->headers_sent) return;
  if (stream->verb == "HEAD") MarkAnswered(*stream);
  SubmitHttpHeaders(*stream, status, type, -1, !stream->answered);
}

size_t Http2Session::HttpSend(CallRef ref, std::string piece) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered || !stream->headers_sent) return 0;
  if (!Queue(*stream, std::move(piece), /*raw=*/true)) {
    // A status can no longer follow, so the client sees the stream break off.
    MarkAnswered(*stream);
    Submit(nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream->id,
                                     NGHTTP2_ENHANCE_YOUR_CALM));
    return 0;
  }
  Resume(*stream);
  return stream->out.bytes();
}

void Http2Session::HttpEnd(CallRef ref) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered || !stream->headers_sent) return;
  MarkAnswered(*stream);
  Resume(*stream);
}

void Http2Session::HttpBreak(CallRef ref) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return;
  MarkAnswered(*stream);
  Submit(
      nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_INTERNAL_ERROR));
}

void Http2Session::SubmitHttpHeaders(Http2Stream& stream, int status, std::string_view type,
                                     int64_t length, bool body_follows) {
  stream.headers_sent = true;
  ping_strikes_.Clear();
  const std::string status_text = std::to_string(status);
  const std::string length_text = std::to_string(length);
  std::array<nghttp2_nv, 7> fields;
  size_t n = 0;
  fields[n++] = Field(":status", status_text);
  if (!type.empty()) fields[n++] = Field("content-type", type);
  if (IsPage(type)) fields[n++] = StaticField("content-security-policy", kPagePolicy);
  if (length >= 0) fields[n++] = Field("content-length", length_text);
  if (const std::string_view origin = AllowedOrigin(server_.options, stream.origin);
      !origin.empty()) {
    fields[n++] = StaticField("access-control-allow-methods", kCorsMethods);
    fields[n++] = Field("access-control-allow-origin", origin);
    fields[n++] = StaticField("access-control-allow-headers", kCorsHeaders);
  }
  const nghttp2_data_provider provider = {{.ptr = &stream}, &Http2Session::ReadAnswer};
  Submit(nghttp2_submit_response(session_, stream.id, fields.data(), n,
                                 body_follows ? &provider : nullptr));
}

void Http2Session::SimpleHttpAnswer(Http2Stream& stream, int status, std::string_view text) {
  if (stream.answered || stream.headers_sent) return;
  const bool body_follows = stream.verb != "HEAD";
  const auto length = static_cast<int64_t>(text.size());
  if (body_follows) {
    connection_.Charge(text.size());  // short, and the client must get an answer
    Enqueue(stream, std::string(text), /*raw=*/true);
  }
  MarkAnswered(stream);
  SubmitHttpHeaders(stream, status, "text/plain; charset=utf-8", length, body_follows);
}

// Runs in a later turn. Otherwise a client that reads as fast as its handler writes would block the
// others.
void Http2Session::NotifyDrained() {
  if (drained_.empty()) return;
  server_.env.executor.Post([refs = std::exchange(drained_, {})] {
    for (const CallRef ref : refs) {
      Session* session = ref.session();
      if (session != nullptr) static_cast<Http2Session*>(session)->TellDrained(ref);
    }
  });
}

void Http2Session::TellDrained(CallRef ref) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered) return;
  if (stream->out.bytes() > 0) {
    // More was sent since then. The handler is notified once that is sent too.
    stream->tell_drained = true;
    return;
  }
  if (stream->handler != nullptr) {
    stream->handler->OnDrained();
  } else if (stream->maker != nullptr) {
    stream->maker->OnDrained();
  }
}

}  // namespace cairn::http
