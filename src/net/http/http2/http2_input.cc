#include "src/net/http/http2/http2_input.h"

#include <algorithm>

namespace cairn::http {
namespace {

// For a request whose length is unknown.
constexpr size_t kWideWindow = 1 << 20;

// Whether the client of an upload may be waiting for window.
bool HeldBack(const Http2Stream& stream) {
  return stream.in.uploading && stream.in.charge >= kUploadWindow / 2;
}

}  // namespace

bool Http2Input::Charge(Http2Stream& stream, size_t size) {
  if (size <= stream.in.charge) return true;
  if (!connection_.TryCharge(size - stream.in.charge)) return false;
  stream.in.charge = size;
  return true;
}

Status Http2Input::Reserve(Http2Stream& stream, size_t size) {
  if (size <= kStreamWindow) {
    if (!Charge(stream, size)) return NoMemoryForRequest();
    stream.in.bytes.reserve(size);
    return OkStatus();
  }
  if (server_.forwarding != nullptr) {
    if (!Charge(stream, kStreamWindow)) return NoMemoryForRequest();
    stream.in.awaited_room = size;
    stream.dispatched = true;
    server_.forwarding->OnLarge(stream);
    return OkStatus();
  }
  Status room = OkStatus();
  if (!server_.admission.anyone_waits()) {
    room = server_.admission.MayEnter(stream.head.site, size);
    if (room.ok() && TakeRoom(stream, size)) return OkStatus();
  }
  if (!server_.admission.MayWait()) {
    server_.options.memory.CountRefusal();
    return room.ok() ? NoMemoryForRequest() : room;
  }
  if (!Charge(stream, kStreamWindow)) return NoMemoryForRequest();
  stream.in.awaited_room = size;
  server_.admission.Wait(stream.ref, size);
  return OkStatus();
}

bool Http2Input::TakeRoom(Http2Stream& stream, size_t size) {
  const size_t more = size - stream.in.charge;
  // On a connection loop, the main loop has found the room.
  if (server_.forwarding == nullptr) {
    if (!connection_.Fits(more)) return false;
    server_.admission.Enter(size, &stream.place);
  }
  connection_.Charge(more);
  stream.in.charge = size;
  stream.in.bytes.reserve(size);
  return true;
}

bool Http2Input::LetIn(Http2Stream& stream) {
  if (!TakeRoom(stream, stream.in.awaited_room)) return false;
  stream.in.awaited_room = 0;
  stream.in.last_progress = server_.env.executor.Now();
  connection_.ExpectClient();
  // Flow control has not yet been credited for the bytes that came before the request waited.
  wire_.ConsumeStream(stream, stream.in.bytes.size());
  WidenWindow(stream);
  return true;
}

// Lets the client send the whole request, or at least much of it, without waiting for us.
void Http2Input::WidenWindow(Http2Stream& stream) {
  if (stream.in.awaited_room > 0) return;
  const size_t window = stream.kind == Http2Stream::Kind::kUnary
                            ? stream.in.charge
                            : std::max(kWideWindow, stream.in.charge);
  wire_.WidenWindow(stream, window);
}

void Http2Input::Append(Http2Stream& stream, std::string_view bytes) {
  if (stream.in.bytes.empty()) {
    ++partial_streams_;
    WidenWindow(stream);
  }
  stream.in.bytes.append(bytes);
  if (stream.kind != Http2Stream::Kind::kStreaming && stream.in.awaited_room == 0) {
    wire_.ConsumeStream(stream, bytes.size());
  }
  stream.in.last_progress = wire_.last_receive();
}

void Http2Input::Drop(Http2Stream& stream) {
  StopUploading(stream);
  if (!stream.in.bytes.empty()) --partial_streams_;
  std::string().swap(stream.in.bytes);
  const size_t charge = std::exchange(stream.in.charge, 0);
  connection_.Release(charge);
  stream.in.awaited_room = 0;
}

void Http2Input::StartUpload(Http2Stream& stream) {
  stream.in.uploading = true;
  stream.in.last_progress = wire_.last_receive();
  ++partial_streams_;
  wire_.WidenWindow(stream, kUploadWindow);
}

void Http2Input::Consume(Http2Stream& stream, size_t bytes) {
  if (HeldBack(stream)) {
    stream.in.last_progress = server_.env.executor.Now();
    connection_.ExpectClient();
  }
  bytes = std::min(bytes, stream.in.charge);
  stream.in.charge -= bytes;
  connection_.Release(bytes);
  // ConsumeStream would return nothing until half of the window is consumed. That could starve a
  // maker that collects large pieces.
  if (stream.in.uploading) wire_.ReturnWindow(stream, stream.in.charge);
}

void Http2Input::StopUploading(Http2Stream& stream) {
  if (std::exchange(stream.in.uploading, false)) --partial_streams_;
}

bool Http2Input::Stalled(const Http2Stream& stream, env::Time now) const {
  const bool partial = stream.in.uploading || (!stream.in.bytes.empty() && !stream.answered());
  return partial && !stream.remote_closed && stream.in.awaited_room == 0 && !HeldBack(stream) &&
         stream.in.last_progress + server_.options.idle_request_timeout <= now;
}

// A stream of messages may rest for ever once its handler has got one.
bool Http2Input::Awaited(const Http2Stream& stream) {
  if (stream.remote_closed || stream.in.awaited_room > 0 || HeldBack(stream)) return false;
  if (stream.kind == Http2Stream::Kind::kStreaming)
    return stream.body_bytes == stream.in.bytes.size();
  return !(stream.body_open && stream.out.headers_sent);
}

}  // namespace cairn::http
