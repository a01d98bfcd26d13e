#include "src/net/http/http2/http2_session.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/net/http/http2/http2_headers.h"

namespace cairn::http {
namespace {

constexpr size_t kKeptStreams = 1024;
// The memory for a stream without data.
constexpr size_t kStreamCharge = 1024;

// Headers that are too large get an answer. Beyond this size, encoded or decoded, they are a flood.
size_t MaxBlockBytes(const Options& options) { return options.max_header_bytes + (128 << 10); }

}  // namespace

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

Http2Session::Http2Session(Connection& connection)
    : Session(connection.server().env.executor, &connection.server().room),
      connection_(connection),
      server_(connection.server()),
      frames_(*this, MaxBlockBytes(server_.options) / h2::kMaxFrame),
      wire_(connection),
      input_(connection, wire_),
      output_(connection, wire_),
      answers_(server_, *this, wire_, input_, output_),
      dispatcher_(connection, streams_, wire_, input_, answers_),
      reader_(server_.options, wire_, input_, answers_, dispatcher_) {}

// ---- The connection.

bool Http2Session::OnData(std::string_view bytes) {
  if (wire_.failed()) return false;
  wire_.OnReceive();
  dispatcher_.LookAhead(bytes);
  h2::Error error = frames_.Read(bytes);
  if (error == h2::Error::kNone) error = OnEndOfRead();
  if (error != h2::Error::kNone) wire_.Fail(error);
  if (finished() || server_.draining) connection_.MarkDirty();
  return !wire_.failed();
}

h2::Error Http2Session::OnEndOfRead() {
  // Only now, so that a flood of SETTINGS does not visit all streams for each frame.
  if (std::exchange(windows_changed_, false)) {
    for (size_t i = 0; i < streams_.end_index(); ++i) {
      Http2Stream* stream = streams_.At(i);
      if (stream != nullptr && !wire_.OnStreamWindow(*stream, 0)) return h2::Error::kFlowControl;
    }
  }
  if (!frames_.within_headers()) return h2::Error::kNone;
  block_deadline_ =
      std::min(block_deadline_, wire_.last_receive() + server_.options.idle_request_timeout);
  const size_t more = frames_.block_bytes() - block_charge_;
  if (more > 0 && !connection_.TryCharge(more)) return h2::Error::kEnhanceYourCalm;
  block_charge_ += more;
  return h2::Error::kNone;
}

void Http2Session::Fill(std::string& out, size_t limit) {
  while (out.size() < limit) {
    Http2Stream* stream = wire_.NextTurn(out);
    if (stream == nullptr) break;
    if (output_.Write(*stream, out)) OnLastFrameSent(*stream);
  }
  if (streams_.empty()) wire_.MaybeAskForReceipt(out);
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
  return std::min({wire_.NextTimer(), reader_.NextTimer(), block_deadline_});
}

bool Http2Session::OnTimer() {
  const env::Time now = server_.env.executor.Now();
  if (block_deadline_ <= now || !wire_.OnTimer(now)) return false;
  reader_.FailStalled(streams_, now);
  return true;
}

void Http2Session::EndStalled(CallRef ref, env::Duration time) {
  if (connection_.MaybeCloseStalled(time)) return;
  const auto end = [&](Http2Stream* stream) {
    if (stream == nullptr || !output_.Stalled(*stream, time)) return;
    connection_.NoteStalled();
    answers_.EndStalled(*stream);
  };
  if (NumberOf(ref) != Room::kAllCalls) return end(streams_.Find(ref));
  for (size_t i = 0; i < streams_.end_index(); ++i) end(streams_.At(i));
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

Http2Stream* Http2Session::OpenStream(uint32_t id) {
  if (!wire_.Accept(id)) return nullptr;
  connection_.ExpectClient();
  if (streams_.size() >= server_.options.max_concurrent_streams ||
      !connection_.TryCharge(kStreamCharge)) {
    // Nothing of the request was processed, so the client may retry it.
    wire_.Reset(id, h2::Error::kRefusedStream);
    return nullptr;
  }
  std::unique_ptr<Http2Stream> owned = server_.http2->NewStream();
  Http2Stream* stream = owned.get();
  stream->started = wire_.last_receive();
  if (!connection_.site().empty()) stream->head.site = connection_.site();
  streams_.Add(std::move(owned), slot_, static_cast<int32_t>(id));
  ++server_.stats.streams;
  return stream;
}

void Http2Session::CloseStream(Http2Stream& stream) {
  answers_.OnClosed(stream);
  connection_.Release(kStreamCharge + stream.head_charge);
  --server_.stats.streams;
  // Remove it from the table first, so that calls by its handler do nothing.
  std::unique_ptr<Http2Stream> owned = streams_.Remove(stream.ref.index());
  owned->Disarm();
  if (owned->handler != nullptr && owned->answer.cancel_due) owned->handler->OnCancelled();
  server_.http2->Recycle(std::move(owned));
}

void Http2Session::StartRequest(Http2Stream& stream) {
  if (stream.head.malformed()) return answers_.RejectMalformed(stream);
  const size_t kept = stream.head.kept_bytes();
  if (!connection_.TryCharge(kept)) return answers_.RefuseStream(stream);
  stream.head_charge = kept;
  dispatcher_.Route(stream);
}

void Http2Session::Receive(Http2Stream& stream, std::string_view data, size_t counted,
                           bool end_stream) {
  if (stream.wire.reset) return;
  if (stream.remote_closed) return wire_.Reset(stream, h2::Error::kStreamClosed);
  if (!wire_.UseStreamWindow(stream, counted)) return wire_.Reset(stream, h2::Error::kFlowControl);
  if (counted > data.size()) wire_.ConsumeStream(stream, counted - data.size());  // padding
  reader_.OnData(stream, data, end_stream);
  if (end_stream && stream.out.ended) CloseStream(stream);
}

// If an answer is complete before its request, a reset stops the rest (RFC 9113, section 8.1).
void Http2Session::OnLastFrameSent(Http2Stream& stream) {
  if (stream.wire.reset || stream.remote_closed) return CloseStream(stream);
  if (!stream.in.uploading) return wire_.Reset(stream, h2::Error::kNone);
  // Some clients take a reset for a failure and lose the answer. So the rest is read and dropped.
  input_.Consume(stream, stream.in.charge);
}

// ---- Frames.

h2::Error Http2Session::OnHeaderBlock(uint32_t id, std::string_view block, bool end_stream) {
  block_deadline_ = env::Time::Never();
  if (block_charge_ > 0) connection_.Release(std::exchange(block_charge_, 0));
  if (id <= wire_.last_stream()) return OnTrailers(id, block, end_stream);
  Http2Stream* stream = OpenStream(id);
  // The block of a refused request changes the table too.
  const auto record = [&](const h2::HeaderField& field) {
    if (stream != nullptr) stream->head.Record(server_, field.name, field.value);
  };
  if (!decoder_.Decode(block, MaxBlockBytes(server_.options), record))
    return h2::Error::kCompression;
  if (stream == nullptr) return h2::Error::kNone;
  StartRequest(*stream);
  if (end_stream) Receive(*stream, {}, 0, end_stream);
  return h2::Error::kNone;
}

h2::Error Http2Session::OnTrailers(uint32_t id, std::string_view block, bool end_stream) {
  bool valid = end_stream;
  const auto check = [&](const h2::HeaderField& field) {
    valid = valid && IsFieldName(field.name);
  };
  if (!decoder_.Decode(block, MaxBlockBytes(server_.options), check))
    return h2::Error::kCompression;
  Http2Stream* stream = streams_.WithId(id);
  if (stream == nullptr) {
    if (wire_.MayBeReset(id)) return h2::Error::kNone;
    return id == wire_.last_stream() ? h2::Error::kStreamClosed : h2::Error::kProtocol;
  }
  if (!valid && !stream->remote_closed) {
    answers_.RejectMalformed(*stream);
  } else {
    Receive(*stream, {}, 0, end_stream);
  }
  return h2::Error::kNone;
}

h2::Error Http2Session::OnDataFrame(uint32_t id, std::string_view data, size_t counted,
                                    bool end_stream) {
  if (id > wire_.last_stream()) return h2::Error::kProtocol;
  if (!wire_.UseConnectionWindow(counted)) return h2::Error::kFlowControl;
  wire_.ConsumeConnection(counted);
  if (Http2Stream* stream = streams_.WithId(id)) {
    Receive(*stream, data, counted, end_stream);
  } else if (!wire_.MayBeReset(id)) {
    wire_.Reset(id, h2::Error::kStreamClosed);
  }
  return h2::Error::kNone;
}

h2::Error Http2Session::OnReset(uint32_t id, uint32_t /*error*/) {
  if (id > wire_.last_stream()) return h2::Error::kProtocol;
  if (Http2Stream* stream = streams_.WithId(id)) {
    CloseStream(*stream);
    wire_.CountReset();
  }
  return h2::Error::kNone;
}

void Http2Session::OnSetting(h2::Setting setting, uint32_t value) {
  if (setting == h2::Setting::kHeaderTableSize) output_.SetTableLimit(value);
  if (setting != h2::Setting::kInitialWindowSize) return;
  wire_.SetInitialWindow(value);
  windows_changed_ = true;
}

h2::Error Http2Session::OnWindowUpdate(uint32_t id, uint32_t bytes) {
  if (id == 0) return wire_.OnConnectionWindow(bytes);
  if (id > wire_.last_stream()) return h2::Error::kProtocol;
  Http2Stream* stream = streams_.WithId(id);
  if (stream == nullptr) return h2::Error::kNone;
  if (!wire_.OnStreamWindow(*stream, bytes)) wire_.Reset(*stream, h2::Error::kFlowControl);
  if (stream->out.headers_sent) output_.ReportSent(*stream, 0);
  return h2::Error::kNone;
}

// ---- Calls.

bool Http2Session::HasRoom(CallRef ref, size_t bytes) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  if (stream == nullptr) return true;
  const Room::Flow flow{stream->out.queue.bytes(), output_.WindowOf(*stream),
                        stream->kind == Http2Stream::Kind::kStreaming};
  const Room::Verdict verdict = AskToSend(NumberOf(ref), flow, bytes);
  if (verdict == Room::Verdict::kAwaitClient) stream->out.tell_drained = true;
  return verdict == Room::Verdict::kGo;
}

void Http2Session::Reply(CallRef ref, std::string message) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) {
    answers_.Reply(*stream, std::move(message));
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
  answers_.Send(*stream, std::move(message));
  return stream->out.queue.bytes();
}

void Http2Session::SendJoined(CallRef ref, std::span<const std::string_view> pieces, size_t size) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref))
    answers_.SendJoined(*stream, pieces, size);
}

void Http2Session::Finish(CallRef ref, const Status& status) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.Finish(*stream, status);
}

void Http2Session::Abort(CallRef ref, const Status& status) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) answers_.Abort(*stream, status);
}

void Http2Session::Fail(CallRef ref, const Status& status) {
  Http2Stream* stream = streams_.FindUnanswered(ref);
  if (stream == nullptr) return;
  answers_.FailCall(*stream, status);
  stream->answer.cancel_due = true;
  executor_.Post([ref] {
    if (Session* session = ref.session()) static_cast<Http2Session*>(session)->TellCancelled(ref);
  });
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

void Http2Session::LeaveAdmission(CallRef ref) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) stream->place.Leave();
}

void Http2Session::Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) {
  if (Http2Stream* stream = streams_.FindUnanswered(ref)) stream->maker = std::move(maker);
}

size_t Http2Session::UnsentBytes(CallRef ref) const {
  const Http2Stream* stream = streams_.Find(ref);
  return stream == nullptr ? 0 : stream->out.queue.bytes();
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
