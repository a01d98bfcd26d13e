#include "src/net/http/http2/http2_session.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/net/http/http2/http2_headers.h"

namespace cairn::http {
namespace {

constexpr size_t kKeptStreams = 1024;
// The memory for a stream without data: nghttp2's state and ours.
constexpr size_t kStreamCharge = 1024;
// A client that resets streams faster than this is attacking (CVE-2023-44487).
constexpr uint64_t kResetBurst = 10'000;
constexpr uint64_t kResetsPerSecond = 1'000;

std::string_view View(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

}  // namespace

Http2Shared::Http2Shared(const Options& options) {
  CHECK_EQ(nghttp2_session_callbacks_new(&callbacks_), 0);
  CHECK_EQ(nghttp2_option_new(&option_), 0);
  Http2Session::SetCallbacks(callbacks_);
  nghttp2_option_set_no_auto_window_update(option_, 1);
  nghttp2_option_set_no_closed_streams(option_, 1);
  // We look at each header anyway and do the necessary checks there (http2_headers.cc).
  nghttp2_option_set_no_http_messaging(option_, 1);
  nghttp2_option_set_stream_reset_rate_limit(option_, kResetBurst, kResetsPerSecond);
  nghttp2_option_set_max_continuations(option_, options.max_header_bytes / 16384 + 8);
  nghttp2_option_set_max_outbound_ack(option_, 1000);
}

Http2Shared::~Http2Shared() {
  nghttp2_option_del(option_);
  nghttp2_session_callbacks_del(callbacks_);
}

std::unique_ptr<Http2Stream> Http2Shared::NewStream() {
  if (free_.empty()) return std::make_unique<Http2Stream>();
  std::unique_ptr<Http2Stream> stream = std::move(free_.back());
  free_.pop_back();
  return stream;
}

void Http2Shared::Recycle(std::unique_ptr<Http2Stream> stream) {
  stream->Reset();
  if (free_.size() < kKeptStreams) free_.push_back(std::move(stream));
}

std::unique_ptr<Session> NewHttp2Session(Connection& connection) {
  return std::make_unique<Http2Session>(connection);
}

Http2Session::Http2Session(Connection& connection)
    : connection_(connection),
      server_(connection.server()),
      wire_(connection, {server_.http2->callbacks(), server_.http2->option(), &ReadAnswer, this}),
      input_(connection, wire_),
      output_(connection, wire_),
      answers_(server_, wire_, input_, output_),
      dispatcher_(connection, streams_, wire_, input_, answers_),
      reader_(server_.options, wire_, input_, answers_, dispatcher_) {}

// ---- The connection.

bool Http2Session::OnData(std::string_view bytes) {
  dispatcher_.LookAhead(bytes);
  const bool ok = wire_.Receive(bytes);
  reader_.CommitView();
  if (wire_.wants_write() || finished()) connection_.MarkDirty();
  return ok;
}

void Http2Session::Fill(std::string& out, size_t limit) {
  output_.Fill(out, limit);
  std::vector<CallRef> drained = output_.TakeDrained();
  if (drained.empty()) return;
  // In a later turn, or a client that reads as fast as its handler writes would block the others.
  server_.env.executor.Post([refs = std::move(drained)] {
    for (const CallRef ref : refs) {
      Session* session = ref.session();
      if (session != nullptr) static_cast<Http2Session*>(session)->TellDrained(ref);
    }
  });
}

void Http2Session::OnConnectionClosed() {
  for (size_t i = 0; i < streams_.end_index(); ++i) {
    if (Http2Stream* stream = streams_.At(i)) CloseStream(*stream);
  }
}

env::Time Http2Session::NextTimer() const {
  const env::Time next = std::min({wire_.NextTimer(), output_.NextTimer(), reader_.NextTimer()});
  if (header_block_.since == env::Time::Never()) return next;
  return std::min(next, header_block_.since + server_.options.idle_request_timeout);
}

bool Http2Session::OnTimer() {
  const env::Time now = server_.env.executor.Now();
  if (header_block_.since != env::Time::Never() &&
      header_block_.since + server_.options.idle_request_timeout <= now) {
    return false;
  }
  if (!wire_.OnTimer(now)) return false;
  reader_.FailStalled(streams_, now);
  return output_.OnTimer(now);
}

bool Http2Session::AwaitsClient() const {
  for (size_t i = 0; i < streams_.end_index(); ++i) {
    const Http2Stream* stream = streams_.At(i);
    if (stream == nullptr || stream->answered() || stream->out.queue.bytes() > 0) continue;
    if (!Http2Input::Awaited(*stream)) return false;
  }
  return !streams_.empty();
}

// ---- Streams.

void Http2Session::OpenStream(int32_t stream_id) {
  connection_.ExpectClient();
  if (!connection_.TryCharge(kStreamCharge)) {
    // Nothing of the request was processed, so the client may retry it.
    wire_.Reset(stream_id, NGHTTP2_REFUSED_STREAM);
    return;
  }
  std::unique_ptr<Http2Stream> stream = server_.http2->NewStream();
  stream->started = wire_.last_receive();
  if (!connection_.site().empty()) stream->head.site = connection_.site();
  header_block_.stream = stream.get();
  wire_.Bind(stream_id, stream.get());
  streams_.Add(std::move(stream), slot_, stream_id);
  ++server_.stats.streams;
}

void Http2Session::CloseStream(Http2Stream& stream) {
  if (header_block_.stream == &stream) header_block_.stream = nullptr;
  reader_.OnClosed(stream);
  answers_.OnClosed(stream);
  connection_.Release(kStreamCharge + stream.head_charge);
  --server_.stats.streams;
  wire_.Bind(stream.id(), nullptr);
  // Remove it from the table first, so that calls by its handler do nothing.
  std::unique_ptr<Http2Stream> owned = streams_.Remove(stream.ref.index());
  owned->Disarm();
  if (owned->handler != nullptr && owned->answer.cancel_due) owned->handler->OnCancelled();
  server_.http2->Recycle(std::move(owned));
  if (wire_.draining() && streams_.empty()) connection_.MarkDirty();
}

void Http2Session::OnEndOfHeaders(int32_t stream_id, bool end_stream) {
  header_block_.since = env::Time::Never();
  Http2Stream* stream = std::exchange(header_block_.stream, nullptr);
  if (stream != nullptr) {
    StartRequest(*stream);
  } else {
    stream = wire_.StreamOf(stream_id);  // the client's trailers
    if (stream != nullptr && !end_stream) answers_.RejectMalformed(*stream);
  }
  if (stream != nullptr && end_stream) reader_.OnEndOfRequest(*stream);
}

void Http2Session::StartRequest(Http2Stream& stream) {
  if (stream.head.malformed()) return answers_.RejectMalformed(stream);
  const size_t kept = stream.head.kept_bytes();
  if (!connection_.TryCharge(kept)) return answers_.RefuseStream(stream);
  stream.head_charge = kept;
  dispatcher_.Route(stream);
}

// ---- nghttp2's callbacks.

void Http2Session::SetCallbacks(nghttp2_session_callbacks* callbacks) {
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, &OnBeginHeaders);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, &OnHeader);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &OnFrame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &OnDataChunk);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &OnStreamClose);
  nghttp2_session_callbacks_set_send_data_callback(callbacks, &SendAnswer);
  nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, &OnFrameSent);
}

int Http2Session::OnBeginHeaders(nghttp2_session*, const nghttp2_frame* frame, void* self) {
  auto* session = static_cast<Http2Session*>(self);
  session->header_block_ = {.stream_id = frame->hd.stream_id,
                            .since = session->wire_.last_receive()};
  if (frame->headers.cat == NGHTTP2_HCAT_REQUEST && session->wire_.takes_requests()) {
    session->OpenStream(frame->hd.stream_id);
  }
  return 0;
}

int Http2Session::OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                           size_t name_size, const uint8_t* value, size_t value_size, uint8_t,
                           void* self) {
  auto* session = static_cast<Http2Session*>(self);
  if (session->header_block_.stream != nullptr) {
    session->header_block_.stream->head.Record(session->server_, View(name, name_size),
                                               View(value, value_size));
  } else if (!IsFieldName(View(name, name_size))) {  // in the trailers
    Http2Stream* stream = session->wire_.StreamOf(frame->hd.stream_id);
    if (stream != nullptr) session->answers_.RejectMalformed(*stream);
  }
  return 0;
}

int Http2Session::OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
  auto* session = static_cast<Http2Session*>(self);
  const bool end_stream = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
      session->OnEndOfHeaders(frame->hd.stream_id, end_stream);
      break;
    case NGHTTP2_DATA:
      if (end_stream) {
        Http2Stream* stream = session->wire_.StreamOf(frame->hd.stream_id);
        if (stream != nullptr) session->reader_.OnEndOfRequest(*stream);
      }
      session->reader_.CommitView();
      break;
    case NGHTTP2_PING:
      if ((frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
        session->wire_.OnPing(!session->streams_.empty());
      } else {
        session->wire_.OnPingAck();
      }
      break;
    default:
      break;
  }
  return 0;
}

int Http2Session::OnDataChunk(nghttp2_session*, uint8_t, int32_t stream_id, const uint8_t* data,
                              size_t size, void* self) {
  auto* session = static_cast<Http2Session*>(self);
  session->output_.Credit(size);
  Http2Stream* stream = session->wire_.StreamOf(stream_id);
  if (stream != nullptr) session->reader_.OnBody(*stream, View(data, size));
  return 0;
}

int Http2Session::OnStreamClose(nghttp2_session*, int32_t stream_id, uint32_t, void* self) {
  auto* session = static_cast<Http2Session*>(self);
  Http2Stream* stream = session->wire_.StreamOf(stream_id);
  if (stream != nullptr) session->CloseStream(*stream);
  // If nghttp2 rejects a header block, it ends here and not in OnFrame.
  if (stream_id == session->header_block_.stream_id) {
    session->header_block_.since = env::Time::Never();
  }
  return 0;
}

ssize_t Http2Session::ReadAnswer(nghttp2_session*, int32_t, uint8_t*, size_t size, uint32_t* flags,
                                 nghttp2_data_source* source, void* self) {
  auto* stream = static_cast<Http2Stream*>(source->ptr);
  return static_cast<Http2Session*>(self)->output_.PlanData(*stream, size, flags);
}

int Http2Session::SendAnswer(nghttp2_session*, nghttp2_frame*, const uint8_t* frame_header,
                             size_t size, nghttp2_data_source* source, void* self) {
  constexpr size_t kFrameHeaderBytes = 9;
  auto* session = static_cast<Http2Session*>(self);
  auto* stream = static_cast<Http2Stream*>(source->ptr);
  session->output_.WriteData(*stream, View(frame_header, kFrameHeaderBytes), size);
  return 0;
}

// If an answer is complete before its request, reset the stream to stop the rest of the request
// (RFC 9113, section 8.1). This must wait until now, because nghttp2 drops frames queued before a
// reset.
int Http2Session::OnFrameSent(nghttp2_session*, const nghttp2_frame* frame, void* self) {
  if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0 ||
      (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)) {
    return 0;
  }
  auto* session = static_cast<Http2Session*>(self);
  Http2Stream* stream = session->wire_.StreamOf(frame->hd.stream_id);
  if (stream != nullptr && stream->in.uploading) {
    // Some clients take a reset for a failure and lose the answer. So the rest is read and dropped.
    session->input_.Consume(*stream, stream->in.charge);
  } else if (stream != nullptr && !stream->remote_closed) {
    session->wire_.Reset(stream->id(), NGHTTP2_NO_ERROR);
  }
  return 0;
}

// ---- Calls.

void Http2Session::Reply(CallRef ref, std::string message, bool wrote) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) {
    answers_.Reply(*stream, std::move(message), wrote);
  }
}

void Http2Session::Begin(CallRef ref, uint64_t size, bool wrote) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.Begin(*stream, size, wrote);
}

size_t Http2Session::SendPiece(CallRef ref, std::string piece) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  return stream == nullptr ? 0 : answers_.SendPiece(*stream, std::move(piece));
}

size_t Http2Session::Send(CallRef ref, std::string message) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  if (stream == nullptr) return 0;
  if (answers_.Send(*stream, std::move(message))) return stream->out.queue.bytes();
  // Not inside the handler's own call.
  server_.env.executor.Post([ref] {
    if (Session* session = ref.session()) static_cast<Http2Session*>(session)->TellCancelled(ref);
  });
  return 0;
}

bool Http2Session::TrySend(CallRef ref, std::span<const std::string_view> pieces,
                           size_t max_unsent) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  return stream == nullptr || answers_.TrySend(*stream, pieces, max_unsent);
}

void Http2Session::Finish(CallRef ref, const Status& status) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.Finish(*stream, status);
}

void Http2Session::Abort(CallRef ref, const Status& status) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.Abort(*stream, status);
}

void Http2Session::Fail(CallRef ref, const Status& status) {
  if (Http2Stream* stream = streams_.Find(ref)) answers_.FailCall(*stream, status);
}

void Http2Session::HttpReply(CallRef ref, int status, std::string_view type, std::string body) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) {
    answers_.HttpReply(*stream, status, type, std::move(body));
  }
}

void Http2Session::HttpBegin(CallRef ref, int status, std::string_view type) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.HttpBegin(*stream, status, type);
}

size_t Http2Session::HttpSend(CallRef ref, std::string piece) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  return stream == nullptr ? 0 : answers_.HttpSend(*stream, std::move(piece));
}

void Http2Session::HttpEnd(CallRef ref) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.HttpEnd(*stream);
}

void Http2Session::HttpBreak(CallRef ref) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.HttpBreak(*stream);
}

void Http2Session::HttpConsume(CallRef ref, size_t bytes) {
  Http2Stream* stream = streams_.Find(ref);
  if (stream != nullptr && stream->upload()) input_.Consume(*stream, bytes);
}

void Http2Session::Expire(CallRef ref) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) {
    answers_.CancelCall(*stream,
                        Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
  }
}

void Http2Session::Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) stream->maker = std::move(maker);
}

size_t Http2Session::UnsentBytes(CallRef ref) const {
  const Http2Stream* stream = streams_.Find(ref);
  return stream == nullptr ? 0 : stream->out.queue.bytes();
}

bool Http2Session::AwaitDrained(CallRef ref) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  if (stream == nullptr || stream->out.queue.bytes() == 0) return false;
  stream->out.tell_drained = true;
  return true;
}

void Http2Session::TellDrained(CallRef ref) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  if (stream == nullptr) return;
  if (stream->out.queue.bytes() > 0) {
    // More was sent since then. The handler is notified once that is sent too.
    stream->out.tell_drained = true;
    return;
  }
  if (stream->handler != nullptr) {
    stream->handler->OnDrained();
  } else if (stream->maker != nullptr) {
    stream->maker->OnDrained();
  }
}

void Http2Session::TellCancelled(CallRef ref) {
  Http2Stream* stream = streams_.Find(ref);
  if (stream == nullptr || stream->handler == nullptr || !stream->answer.cancel_due) return;
  stream->answer.cancel_due = false;
  stream->handler->OnCancelled();
}

bool Http2Session::HandOver(CallRef ref) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  return stream != nullptr && dispatcher_.HandOver(*stream);
}

void Http2Session::Evict(CallRef ref, const Status& why) {
  Http2Stream* stream = streams_.Find(ref);
  if (stream == nullptr) return;
  if (!stream->grpc()) return Session::Evict(ref, why);
  Finish(ref, why);
  stream->handler.reset();
}

bool Http2Session::AwaitsRoom(CallRef call) const {
  const Http2Stream* stream = streams_.Find(call);
  return stream != nullptr && stream->in.awaited_room > 0;
}

void Http2Session::RefuseWaiting(CallRef call, const Status& why) {
  answers_.FailCall(*streams_.Find(call), why.ok() ? NoMemoryForRequest() : why);
}

}  // namespace cairn::http
