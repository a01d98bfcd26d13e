#include "src/net/http/http2/http2_answers.h"

#include <utility>

#include "src/base/check.h"
#include "src/net/http/grpc.h"

namespace cairn::http {
namespace {

// The reset from which gRPC's clients derive the status that is nearest to `code`. Only
// REFUSED_STREAM gives UNAVAILABLE, and it allows them to repeat the call.
h2::Error ResetFor(StatusCode code, bool wrote) {
  if (code == StatusCode::kCancelled || code == StatusCode::kDeadlineExceeded)
    return h2::Error::kCancel;
  if (code == StatusCode::kUnavailable && !wrote) return h2::Error::kRefusedStream;
  return h2::Error::kInternal;
}

}  // namespace

void Http2Answers::Reply(Http2Stream& stream, std::string&& message) {
  DCHECK(stream.kind == Http2Stream::Kind::kUnary);
  output_.Queue(stream, std::move(message), /*raw=*/false);
  ++stream.method->stats.messages_sent;
  Finish(stream, OkStatus());
}

void Http2Answers::Begin(Http2Stream& stream, uint64_t size, bool wrote) {
  CHECK(stream.kind == Http2Stream::Kind::kUnary && !stream.out.headers_sent);
  CHECK_LE(size, kMaxMessageBytes);
  std::string prefix(kGrpcPrefixBytes, '\0');
  WriteGrpcPrefix(prefix.data(), static_cast<uint32_t>(size));
  output_.Queue(stream, std::move(prefix), /*raw=*/true);
  output_.PushGrpc(stream);
  stream.answer.left = size;
  stream.answer.wrote = wrote;
  stream.place.Leave();  // a slow reader must not keep others waiting
  if (size == 0) SendPiece(stream, {});
}

size_t Http2Answers::SendPiece(Http2Stream& stream, std::string&& piece) {
  CHECK(stream.out.headers_sent, "Begin comes first");
  CHECK_LE(piece.size(), stream.answer.left);
  stream.answer.left -= piece.size();
  if (!piece.empty()) output_.Queue(stream, std::move(piece), /*raw=*/true);
  if (stream.answer.left == 0) {
    ++stream.method->stats.messages_sent;
    Finish(stream, OkStatus());
  } else {
    wire_.Schedule(stream);
  }
  return stream.out.queue.bytes();
}

void Http2Answers::Send(Http2Stream& stream, std::string&& message) {
  DCHECK(stream.kind == Http2Stream::Kind::kStreaming);
  output_.Queue(stream, std::move(message), /*raw=*/false);
  ++stream.method->stats.messages_sent;
  output_.PushGrpc(stream);
}

void Http2Answers::SendJoined(Http2Stream& stream, std::span<const std::string_view> pieces,
                              size_t size) {
  DCHECK(stream.kind == Http2Stream::Kind::kStreaming);
  output_.QueueJoined(stream, pieces, size);
  ++stream.method->stats.messages_sent;
  output_.PushGrpc(stream);
}

void Http2Answers::Finish(Http2Stream& stream, const Status& status) {
  if (stream.answer.left > 0)
    return BreakOff(stream, status.code(), ResetFor(status.code(), stream.answer.wrote));
  MarkAnswered(stream);
  stream.Disarm();
  stream.answer.status = status.code();
  if (!status.ok()) stream.answer.message = EncodeGrpcMessage(status.message());
  wire_.ForgivePings();
  CountHandled(stream, status.code());
  if (!stream.out.headers_sent && stream.out.queue.bytes() == 0) {
    wire_.Schedule(stream);  // only trailers
  } else {
    output_.PushGrpc(stream);
  }
}

void Http2Answers::Abort(Http2Stream& stream, const Status& status) {
  BreakOff(stream, status.code(), h2::Error::kCancel);
}

// etcd's clients resume their watches after INTERNAL, but not after CANCELLED.
void Http2Answers::EndStalled(Http2Stream& stream) {
  if (!stream.answered()) stream.answer.cancel_due = true;
  BreakOff(stream, StatusCode::kInternal, h2::Error::kInternal);
}

void Http2Answers::BreakOff(Http2Stream& stream, StatusCode code, h2::Error error) {
  DropData(stream);
  if (!stream.answered()) CountHandled(stream, code);
  stream.Disarm();
  MarkAnswered(stream);
  wire_.Reset(stream, error);
}

void Http2Answers::HttpReply(Http2Stream& stream, int status, std::string_view type,
                             std::string&& body) {
  if (stream.out.headers_sent) return;
  const auto length = static_cast<int64_t>(body.size());
  const bool body_follows = length > 0 && stream.head.verb != "HEAD";
  if (body_follows) output_.Queue(stream, std::move(body), /*raw=*/true);
  MarkAnswered(stream);
  output_.SubmitHttpHeaders(stream, status, type, length);
}

void Http2Answers::HttpBegin(Http2Stream& stream, int status, std::string_view type) {
  if (stream.out.headers_sent) return;
  if (stream.head.verb == "HEAD") MarkAnswered(stream);
  output_.SubmitHttpHeaders(stream, status, type, -1);
}

size_t Http2Answers::HttpSend(Http2Stream& stream, std::string&& piece) {
  if (!stream.out.headers_sent) return 0;
  output_.Queue(stream, std::move(piece), /*raw=*/true);
  wire_.Schedule(stream);
  return stream.out.queue.bytes();
}

void Http2Answers::HttpEnd(Http2Stream& stream) {
  if (!stream.out.headers_sent) return;
  MarkAnswered(stream);
  wire_.Schedule(stream);
}

void Http2Answers::HttpBreak(Http2Stream& stream) {
  MarkAnswered(stream);
  wire_.Reset(stream, h2::Error::kInternal);
}

void Http2Answers::FailCall(Http2Stream& stream, const Status& status) {
  if (stream.answered()) return;
  input_.Drop(stream);
  Finish(stream, status);
}

void Http2Answers::CancelCall(Http2Stream& stream, const Status& status) {
  FailCall(stream, status);
  if (stream.handler != nullptr) stream.handler->OnCancelled();
}

void Http2Answers::FailHttp(Http2Stream& stream, int status, std::string_view text) {
  input_.Drop(stream);
  if (stream.answered()) return;
  if (stream.out.headers_sent) return HttpBreak(stream);
  SimpleHttpAnswer(stream, status, text);
}

void Http2Answers::RejectMalformed(Http2Stream& stream) {
  wire_.Reset(stream, h2::Error::kProtocol);
  if (stream.answered()) return;
  DropData(stream);
  CountHandled(stream, StatusCode::kInternal);
  stream.answer.cancel_due = true;
  MarkAnswered(stream);
}

void Http2Answers::RefuseStream(Http2Stream& stream) {
  stream.answer.complete = true;
  wire_.Reset(stream, h2::Error::kRefusedStream);
}

void Http2Answers::OnClosed(Http2Stream& stream) {
  client_.Forget(Session::NumberOf(stream.ref));
  DropData(stream);
  if (!stream.grpc() || stream.answered()) return;
  CountHandled(stream, StatusCode::kCancelled);
  stream.answer.cancel_due = true;
}

void Http2Answers::SimpleHttpAnswer(Http2Stream& stream, int status, std::string_view text) {
  const bool body_follows = stream.head.verb != "HEAD";
  const auto length = static_cast<int64_t>(text.size());
  if (body_follows) output_.Queue(stream, std::string(text), /*raw=*/true);
  MarkAnswered(stream);
  output_.SubmitHttpHeaders(stream, status, "text/plain; charset=utf-8", length);
}

void Http2Answers::DropData(Http2Stream& stream) {
  input_.Drop(stream);
  output_.Drop(stream);
}

// Counts only calls that were counted as started. A call that ends or is refused before its headers
// are complete was not.
void Http2Answers::CountHandled(Http2Stream& stream, StatusCode code) {
  if (stream.method == nullptr || !stream.grpc()) return;
  if (server_.forwarding != nullptr) return server_.forwarding->OnHandled(stream, code);
  stream.method->stats.CountHandled(code, server_.env.executor.Now() - stream.started);
}

void Http2Answers::MarkAnswered(Http2Stream& stream) {
  stream.answer.complete = true;
  stream.place.Leave();
  client_.Forget(Session::NumberOf(stream.ref));
  server_.Retire(std::move(stream.maker));
}

}  // namespace cairn::http
