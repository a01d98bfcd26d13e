// The part of Http2Session that reads requests.
#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/http/grpc.h"
#include "src/http/http2_headers.h"
#include "src/http/http2_session.h"

namespace cairn::http {
namespace {

// The memory for a stream without data: nghttp2's state and ours.
constexpr size_t kStreamCharge = 1024;
// For a request whose length is unknown.
constexpr size_t kWideWindow = 1 << 20;
// An upload gets its window back in steps of at least this size.
constexpr size_t kUploadStep = 32 << 10;

// Whether the client of an upload may be waiting for window.
bool HeldBack(const Http2Stream& stream) {
  return stream.uploading && stream.in_charge >= kUploadWindow / 2;
}

}  // namespace

void Http2Session::OpenStream(int32_t stream_id) {
  if (!connection_.TryCharge(kStreamCharge)) {
    // Nothing of the request was processed, so the client may retry it.
    Submit(
        nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream_id, NGHTTP2_REFUSED_STREAM));
    return;
  }
  std::unique_ptr<Http2Stream> stream = server_.http2->NewStream();
  stream->session = this;
  stream->id = stream_id;
  stream->started = keepalive_.last_receive();
  if (!connection_.site().empty()) stream->site = connection_.site();
  header_block_.stream = stream.get();
  nghttp2_session_set_stream_user_data(session_, stream_id, stream.get());
  streams_.Add(std::move(stream));
  ++server_.stats.streams;
}

void Http2Session::CloseStream(Http2Stream& stream) {
  if (view_stream_ == &stream) view_stream_ = nullptr;
  if (header_block_.stream == &stream) header_block_.stream = nullptr;
  DropInput(stream);
  DropQueue(stream);
  connection_.Release(kStreamCharge + stream.header_charge);
  --server_.stats.streams;
  nghttp2_session_set_stream_user_data(session_, stream.id, nullptr);
  if (stream.grpc() && !stream.answered) {
    CountHandled(stream, StatusCode::kCancelled);
    stream.cancel_due = true;
  }
  // Remove it from the table first, so that calls by its handler do nothing.
  std::unique_ptr<Http2Stream> owned = streams_.Remove(stream.index);
  owned->Disarm();
  if (owned->handler != nullptr && owned->cancel_due) owned->handler->OnCancelled();
  server_.http2->Recycle(std::move(owned));
  if (drain_ != Drain::kNone && streams_.empty()) connection_.MarkDirty();
}

void Http2Session::CheckTrailer(int32_t stream_id, std::string_view name) {
  if (IsFieldName(name)) return;
  Http2Stream* stream = StreamOf(stream_id);
  if (stream != nullptr) RejectMalformed(*stream);
}

void Http2Session::RejectMalformed(Http2Stream& stream) {
  if (stream.answered) return;
  DropInput(stream);
  DropQueue(stream);
  CountHandled(stream, StatusCode::kInternal);
  stream.cancel_due = true;
  MarkAnswered(stream);
  Submit(nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_PROTOCOL_ERROR));
}

void Http2Session::OnRequestHeaders(Http2Stream& stream) {
  if (HeadersMalformed(stream)) {
    stream.method = nullptr;
    RejectMalformed(stream);
    return;
  }
  size_t kept = stream.path.size() + stream.verb.size() + stream.origin.size() + stream.site.size();
  for (const std::string& value : stream.metadata) kept += value.size();
  if (!connection_.TryCharge(kept)) {
    stream.method = nullptr;
    stream.answered = true;
    Submit(
        nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_REFUSED_STREAM));
    return;
  }
  stream.header_charge = kept;
  const std::string_view path =
      stream.method != nullptr ? std::string_view(stream.method->stats.path) : stream.path;
  if (stream.header_too_large) {
    stream.kind = Http2Stream::Kind::kHttp;
    stream.method = nullptr;
    SimpleHttpAnswer(stream, 431, "the request's headers are too large\n");
  } else if (stream.grpc_content_type) {
    StartGrpc(stream);
  } else if (stream.status != StatusCode::kOk) {
    stream.kind = Http2Stream::Kind::kHttp;
    stream.method = nullptr;
    SimpleHttpAnswer(stream, 400, stream.status_message + "\n");
  } else if (stream.http_route = server_.router.FindHttp(path.substr(0, path.find('?')));
             stream.http_route != nullptr) {
    stream.kind = Http2Stream::Kind::kHttp;
    if (stream.method != nullptr) stream.path = path;
    stream.method = nullptr;
    if (stream.upload()) StartUpload(stream);
  } else {
    stream.kind = Http2Stream::Kind::kHttp;
    const bool is_method = std::exchange(stream.method, nullptr) != nullptr;
    if (is_method) {
      SimpleHttpAnswer(stream, 415, "gRPC needs content-type application/grpc\n");
    } else {
      SimpleHttpAnswer(stream, 404, "not found\n");
    }
  }
}

void Http2Session::StartGrpc(Http2Stream& stream) {
  if (!stream.verb.empty()) {
    stream.kind = Http2Stream::Kind::kHttp;
    stream.method = nullptr;
    SimpleHttpAnswer(stream, 405, "gRPC wants POST\n");
    return;
  }
  stream.kind = Http2Stream::Kind::kUnary;
  Method* method = stream.method;
  if (method == nullptr) {
    FailCall(stream, Router::WhyMissing(stream.path));
    return;
  }
  ++method->stats.started;
  if (method->stream) stream.kind = Http2Stream::Kind::kStreaming;
  if (stream.status != StatusCode::kOk) {
    FailCall(stream, Status(stream.status, stream.status_message));
    return;
  }
  if (stream.bad_encoding) {
    FailCall(stream, Status(StatusCode::kUnimplemented,
                            "grpc: compressed messages are not supported: send them with "
                            "grpc-encoding identity"));
    return;
  }
  if (stream.bad_timeout) {
    FailCall(stream, Status(StatusCode::kInternal, "malformed grpc-timeout"));
    return;
  }
  if (stream.has_timeout) {
    if (stream.timeout <= env::Duration(0)) {
      FailCall(stream, Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
      return;
    }
    server_.call_timers.Arm(stream, keepalive_.last_receive() + stream.timeout);
  }
  if (method->stream) {
    std::unique_ptr<StreamHandler> handler =
        method->stream(InfoOf(stream), StreamCall(RefOf(stream)));
    stream.handler = std::move(handler);
    CHECK(stream.handler != nullptr || stream.answered, "a streaming call without a handler");
  }
}

std::span<const std::string> Http2Session::MetadataOf(const Http2Stream& stream) const {
  return stream.metadata.empty() ? server_.no_metadata : stream.metadata;
}

CallInfo Http2Session::InfoOf(const Http2Stream& stream) const {
  CallInfo info;
  info.path = stream.method->stats.path;
  info.peer = connection_.peer();
  info.common_name = connection_.common_name();
  info.site = stream.site;
  info.metadata = MetadataOf(stream);
  if (stream.has_timeout) info.deadline = keepalive_.last_receive() + stream.timeout;
  return info;
}

bool Http2Session::HandOver(CallRef ref) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr || stream->answered || !stream->grpc()) return false;
  const std::optional<Suspended> suspended = Suspend(stream->handler, stream->maker);
  if (!suspended) return false;
  Restart(*stream->method, InfoOf(*stream), ref, *suspended, stream->remote_closed,
          stream->handler);
  return true;
}

void Http2Session::Evict(CallRef ref, const Status& why) {
  Http2Stream* stream = Find(ref);
  if (stream == nullptr) return;
  if (!stream->grpc()) return Session::Evict(ref, why);
  Finish(ref, why);
  stream->handler.reset();
}

void Http2Session::StartUpload(Http2Stream& stream) {
  DispatchHttp(stream, {}, /*whole=*/false);
  stream.uploading = true;
  stream.in_progress_since = keepalive_.last_receive();
  ++partial_streams_;
  Submit(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, stream.id,
                                               static_cast<int32_t>(kUploadWindow)));
}

void Http2Session::OnUploadPiece(Http2Stream& stream, std::string_view piece) {
  stream.in_progress_since = keepalive_.last_receive();
  if (stream.maker == nullptr) return Consume(stream, 0);  // dropped
  if (ChargeInput(stream, stream.in_charge + piece.size())) {
    stream.maker->OnUpload(piece, /*last=*/false);
  }
}

void Http2Session::HttpConsume(CallRef ref, size_t bytes) {
  Http2Stream* stream = Find(ref);
  if (stream != nullptr && stream->upload()) Consume(*stream, bytes);
}

void Http2Session::Consume(Http2Stream& stream, size_t bytes) {
  if (HeldBack(stream)) stream.in_progress_since = server_.env.executor.Now();
  bytes = std::min(bytes, stream.in_charge);
  stream.in_charge -= bytes;
  connection_.Release(bytes);
  if (!stream.uploading) return;
  // nghttp2 would return nothing until half of the window is consumed. That could starve a maker
  // that collects large pieces.
  const int32_t done = nghttp2_session_get_stream_effective_recv_data_length(session_, stream.id) -
                       static_cast<int32_t>(stream.in_charge);
  if (done < static_cast<int32_t>(kUploadStep)) return;
  Submit(nghttp2_submit_window_update(session_, NGHTTP2_FLAG_NONE, stream.id, done));
}

void Http2Session::StopUploading(Http2Stream& stream) {
  if (std::exchange(stream.uploading, false)) --partial_streams_;
}

void Http2Session::OnBody(Http2Stream& stream, std::string_view chunk) {
  if (stream.uploading) return OnUploadPiece(stream, chunk);
  if (stream.answered) return;
  if (stream.kind == Http2Stream::Kind::kStreaming) {
    nghttp2_session_consume_stream(session_, stream.id, chunk.size());
    OnStreamingBody(stream, chunk);
    return;
  }
  if (stream.in.empty() && view_stream_ == nullptr) {
    view_stream_ = &stream;
    view_ = chunk;
    return;
  }
  CommitView();
  if (!stream.answered) Keep(stream, chunk);
}

// Copies the bytes seen so far, because the request continues after them.
void Http2Session::CommitView() {
  Http2Stream* stream = std::exchange(view_stream_, nullptr);
  if (stream != nullptr && !stream->answered) Keep(*stream, view_);
}

bool Http2Session::Keep(Http2Stream& stream, std::string_view bytes) {
  if (bytes.empty()) return true;
  const size_t size = stream.in.size() + bytes.size();
  if (stream.kind == Http2Stream::Kind::kHttp && size > server_.options.max_body_bytes()) {
    FailHttp(stream, 413, "the request is too large\n");
    return false;
  }
  if (stream.in.empty() && stream.kind == Http2Stream::Kind::kUnary && size >= kGrpcPrefixBytes &&
      !Reserve(stream, ReadGrpcPrefix(bytes.data()))) {
    return false;
  }
  if (!ChargeInput(stream, size)) return false;
  if (stream.in.empty()) {
    ++partial_streams_;
    WidenWindow(stream);
  }
  stream.in.append(bytes);
  if (stream.kind != Http2Stream::Kind::kStreaming && stream.awaited_room == 0) {
    nghttp2_session_consume_stream(session_, stream.id, bytes.size());
  }
  stream.in_progress_since = keepalive_.last_receive();
  if (stream.kind == Http2Stream::Kind::kHttp) HandOnBody(stream);
  if (stream.kind == Http2Stream::Kind::kUnary && size >= kGrpcPrefixBytes) {
    const GrpcPrefix prefix = ReadGrpcPrefix(stream.in.data());
    Status wrong = CheckPrefix(prefix);
    if (wrong.ok() && size > kGrpcPrefixBytes + prefix.length) {
      wrong = Status(StatusCode::kInternal, "grpc: more than one message in a unary request");
    }
    if (!wrong.ok()) {
      FailCall(stream, wrong);
      return false;
    }
  }
  return true;
}

bool Http2Session::Reserve(Http2Stream& stream, GrpcPrefix prefix) {
  if (Status wrong = CheckPrefix(prefix); !wrong.ok()) {
    FailCall(stream, wrong);
    return false;
  }
  const size_t size = kGrpcPrefixBytes + prefix.length;
  if (size <= kStreamWindow) {
    if (!ChargeInput(stream, size)) return false;
    stream.in.reserve(size);
    return true;
  }
  Status room = OkStatus();
  if (!server_.admission.anyone_waits()) {
    room = server_.admission.MayEnter(stream.site, size);
    if (room.ok() && TakeRoom(stream, size)) return true;
  }
  if (!server_.admission.MayWait()) {
    FailCall(stream, room.ok() ? NoMemoryForRequest() : room);
    return false;
  }
  if (!ChargeInput(stream, kStreamWindow)) return false;
  stream.awaited_room = size;
  server_.admission.Wait(RefOf(stream), size);
  return true;
}

bool Http2Session::TakeRoom(Http2Stream& stream, size_t size) {
  const size_t more = size - stream.in_charge;
  if (!connection_.TryCharge(more)) return false;
  stream.in_charge = size;
  stream.in.reserve(size);
  server_.admission.Enter(size, &stream.place);
  return true;
}

bool Http2Session::AwaitsRoom(CallRef call) const {
  const Http2Stream* stream = Find(call);
  return stream != nullptr && stream->awaited_room > 0;
}

bool Http2Session::LetIn(CallRef call) {
  Http2Stream& stream = *Find(call);
  if (!TakeRoom(stream, stream.awaited_room)) return false;
  stream.awaited_room = 0;
  stream.in_progress_since = server_.env.executor.Now();
  // What had come before it waited was not given back to flow control yet.
  nghttp2_session_consume_stream(session_, stream.id, stream.in.size());
  WidenWindow(stream);
  return true;
}

void Http2Session::RefuseWaiting(CallRef call, const Status& why) {
  FailCall(*Find(call), why.ok() ? NoMemoryForRequest() : why);
}

// Lets the client send the whole request, or at least much of it, without waiting for us.
void Http2Session::WidenWindow(const Http2Stream& stream) {
  if (stream.awaited_room > 0) return;
  const size_t window = stream.kind == Http2Stream::Kind::kUnary
                            ? stream.in_charge
                            : std::max(kWideWindow, stream.in_charge);
  if (window <= kStreamWindow) return;
  Submit(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, stream.id,
                                               static_cast<int32_t>(window)));
}

bool Http2Session::ChargeInput(Http2Stream& stream, size_t size) {
  if (size <= stream.in_charge) return true;
  const size_t more = size - stream.in_charge;
  if (connection_.TryCharge(more)) {
    stream.in_charge = size;
    return true;
  }
  const Status full = NoMemoryForRequest();
  if (stream.kind == Http2Stream::Kind::kHttp) {
    FailHttp(stream, 503, full.message() + "\n");
  } else {
    AbortCall(stream, full);
  }
  return false;
}

void Http2Session::DropInput(Http2Stream& stream) {
  StopUploading(stream);
  if (!stream.in.empty()) --partial_streams_;
  std::string().swap(stream.in);
  const size_t charge = std::exchange(stream.in_charge, 0);
  connection_.Release(charge);
  stream.awaited_room = 0;
}

Status Http2Session::CheckPrefix(GrpcPrefix prefix) const {
  if (prefix.flags == 1) {
    // Calls with an encoding other than identity were already refused because of their headers.
    return Status(StatusCode::kInternal,
                  "grpc: a message is marked as compressed in a call without grpc-encoding");
  }
  if (prefix.flags != 0) {
    return Status(StatusCode::kInternal, "grpc: malformed message prefix");
  }
  if (prefix.length > server_.options.max_request_bytes) {
    return MessageTooLarge(prefix.length, server_.options.max_request_bytes);
  }
  return OkStatus();
}

void Http2Session::OnStreamingBody(Http2Stream& stream, std::string_view chunk) {
  while (!chunk.empty() && !stream.answered) {
    if (stream.in.empty() && chunk.size() >= kGrpcPrefixBytes) {
      const GrpcPrefix prefix = ReadGrpcPrefix(chunk.data());
      if (Status wrong = CheckPrefix(prefix); !wrong.ok()) {
        AbortCall(stream, wrong);
        return;
      }
      const size_t size = kGrpcPrefixBytes + prefix.length;
      if (chunk.size() >= size) {
        CountMessage(stream);
        stream.handler->OnMessage(chunk.substr(kGrpcPrefixBytes, prefix.length));
        chunk.remove_prefix(size);
        continue;
      }
      Keep(stream, chunk);
      return;
    }
    // Take only enough to complete the prefix, and then the message.
    size_t wanted = kGrpcPrefixBytes;
    if (stream.in.size() >= kGrpcPrefixBytes) {
      wanted += ReadGrpcPrefix(stream.in.data()).length;
    }
    const size_t part = std::min(chunk.size(), wanted - stream.in.size());
    if (!Keep(stream, chunk.substr(0, part))) return;
    chunk.remove_prefix(part);
    if (stream.in.size() < kGrpcPrefixBytes) return;
    const GrpcPrefix prefix = ReadGrpcPrefix(stream.in.data());
    if (Status wrong = CheckPrefix(prefix); !wrong.ok()) {
      AbortCall(stream, wrong);
      return;
    }
    if (stream.in.size() == kGrpcPrefixBytes + prefix.length) {
      CountMessage(stream);
      const std::string message = std::move(stream.in);
      stream.in.clear();
      --partial_streams_;
      const size_t charge = std::exchange(stream.in_charge, 0);
      stream.handler->OnMessage(std::string_view(message).substr(kGrpcPrefixBytes));
      connection_.Release(charge);
    }
  }
}

void Http2Session::OnEndOfRequest(Http2Stream& stream) {
  stream.remote_closed = true;
  StopUploading(stream);
  if (stream.answered) return;
  if (stream.content_length >= 0 &&
      stream.body_bytes != static_cast<uint64_t>(stream.content_length)) {
    RejectMalformed(stream);
    return;
  }
  if (stream.kind == Http2Stream::Kind::kStreaming) {
    if (!stream.in.empty()) {
      AbortCall(stream, Status(StatusCode::kInternal,
                               "grpc: the request ended in the middle of a message"));
      return;
    }
    stream.handler->OnHalfClose();
    return;
  }
  std::string_view body = stream.in;
  if (view_stream_ == &stream) {
    body = view_;
    view_stream_ = nullptr;
  }
  if (stream.kind == Http2Stream::Kind::kUnary) {
    DispatchUnary(stream, body);
  } else if (stream.upload()) {
    if (stream.maker != nullptr) stream.maker->OnUpload({}, /*last=*/true);
  } else if (stream.body_open) {
    stream.body_open = false;
    if (stream.maker != nullptr) stream.maker->OnBody(body, /*whole=*/true);
  } else {
    DispatchHttp(stream, body, /*whole=*/true);
  }
}

void Http2Session::CountMessage(const Http2Stream& stream) {
  ++stream.method->stats.messages_received;
  ++server_.stats.requests;
}

void Http2Session::DispatchUnary(Http2Stream& stream, std::string_view body) {
  if (body.size() < kGrpcPrefixBytes) {
    FailCall(stream, Status(StatusCode::kInternal,
                            body.empty() ? "grpc: a unary request without a message"
                                         : "grpc: the request ended in the middle of a message"));
    return;
  }
  const GrpcPrefix prefix = ReadGrpcPrefix(body.data());
  Status wrong = CheckPrefix(prefix);
  body.remove_prefix(kGrpcPrefixBytes);
  if (wrong.ok() && body.size() != prefix.length) {
    wrong = Status(StatusCode::kInternal, body.size() < prefix.length
                                              ? "grpc: the request ended in the middle of a message"
                                              : "grpc: more than one message in a unary request");
  }
  if (!wrong.ok()) {
    FailCall(stream, wrong);
    return;
  }
  CountMessage(stream);
  stream.place.HandOver();
  const CallRef ref = RefOf(stream);
  stream.method->unary(InfoOf(stream), body, UnaryCall(ref));
  // The handler has returned and no longer needs the request.
  Http2Stream* const still = Find(ref);
  if (still == nullptr) return;
  DropInput(*still);
  if (still->metadata.empty()) return;
  for (std::string& value : still->metadata) value.clear();
  server_.spare_metadata = std::exchange(still->metadata, {});
}

void Http2Session::DispatchHttp(Http2Stream& stream, std::string_view body, bool whole) {
  ++server_.stats.requests;
  HttpRequest request;
  const std::string_view target = stream.path;
  const size_t question = target.find('?');
  request.method = stream.verb.empty() ? std::string_view("POST") : stream.verb;
  request.path = target.substr(0, question);
  if (question != std::string_view::npos) request.query = target.substr(question + 1);
  request.body = body;
  request.body_whole = whole;
  request.body_stays = !whole;
  request.site = stream.site;
  request.metadata = MetadataOf(stream);
  request.peer = connection_.peer();
  request.common_name = connection_.common_name();
  const CallRef ref = RefOf(stream);
  if (request.method == "OPTIONS" && !server_.options.cors_origins.empty()) {
    HttpReply(ref, 200, {}, {});
  } else {
    stream.http_route->handler(request, HttpCall(ref));
  }
  Http2Stream* still = Find(ref);
  if (still != nullptr && !still->body_open) DropInput(*still);
}

void Http2Session::HandOnBody(Http2Stream& stream) {
  if (stream.http_route->body != HttpRoute::Body::kGrowing) return;
  if (!std::exchange(stream.body_open, true)) {
    DispatchHttp(stream, stream.in, /*whole=*/false);
  } else if (stream.maker != nullptr) {
    stream.maker->OnBody(stream.in, /*whole=*/false);
  }
}

void Http2Session::FailHttp(Http2Stream& stream, int status, std::string_view text) {
  DropInput(stream);
  if (stream.headers_sent) return HttpBreak(RefOf(stream));
  SimpleHttpAnswer(stream, status, text);
}

void Http2Session::FailStalledUploads(env::Time now) {
  uploads_seen_ = now;
  for (size_t i = 0; i < streams_.end_index(); ++i) {
    Http2Stream* stream = streams_.At(i);
    if (stream == nullptr || stream->remote_closed || stream->awaited_room > 0 ||
        HeldBack(*stream) || (!stream->uploading && (stream->in.empty() || stream->answered)) ||
        stream->in_progress_since + server_.options.idle_request_timeout > now) {
      continue;
    }
    if (stream->uploading) {
      FailHttp(*stream, 408, "the request stopped in the middle\n");
      if (nghttp2_session_get_stream_local_close(session_, stream->id) != 1) continue;
      // It was answered long ago.
      Submit(nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_NO_ERROR));
    } else if (stream->kind == Http2Stream::Kind::kHttp) {
      if (!stream->headers_sent) FailHttp(*stream, 408, "the request stopped in the middle\n");
    } else {
      AbortCall(*stream, Status(StatusCode::kDeadlineExceeded,
                                "the request stopped in the middle of a message"));
    }
  }
}

// Returns the connection window for `bytes`, unless too many answers to this client are unsent.
// nghttp2 combines these: it sends a WINDOW_UPDATE when half of the window is used.
void Http2Session::Credit(size_t bytes) {
  withheld_bytes_ += bytes;
  if (backlog_.bytes() > server_.options.connection_budget_bytes / 2) return;
  nghttp2_session_consume_connection(session_, std::exchange(withheld_bytes_, 0));
}

}  // namespace cairn::http
