#include "src/net/http/http2/http2_wire.h"

#include <algorithm>
#include <utility>

namespace cairn::http {
namespace {

// How much a client may send on a connection before it gets more window.
constexpr size_t kConnectionWindow = 4 << 20;
constexpr size_t kLeastWindowUpdate = 32 << 10;
// The time between the first and the final GOAWAY, unless the client answers our ping earlier.
constexpr env::Duration kDrainNotice = env::seconds(1);
// A client that resets streams faster than this is attacking (CVE-2023-44487).
constexpr int64_t kResetBurst = 10'000;
constexpr env::Duration kTimePerReset = env::milliseconds(1);
constexpr uint32_t kMaxUnsentAcks = 1000;
constexpr std::string_view kReceiptPing = "received";

}  // namespace

Http2Wire::Http2Wire(Connection& connection)
    : connection_(connection),
      server_(connection.server()),
      window_{.size = kConnectionWindow},
      keepalive_(server_.env.executor.Now()) {
  const size_t max_headers = std::min<size_t>(server_.options.max_header_bytes, UINT32_MAX);
  h2::AppendSettings({{h2::Setting::kMaxConcurrentStreams, server_.options.max_concurrent_streams},
                      {h2::Setting::kInitialWindowSize, uint32_t{kStreamWindow}},
                      {h2::Setting::kMaxHeaderListSize, static_cast<uint32_t>(max_headers)},
                      {h2::Setting::kNoPriorities, 1}},
                     Control());
  h2::AppendWindowUpdate(0, kConnectionWindow - h2::kDefaultWindow, Control());
}

std::string& Http2Wire::Control() {
  connection_.MarkDirty();
  return control_;
}

void Http2Wire::Fail(h2::Error error, std::string_view text) {
  if (!failed()) SendFinalGoaway(error, text);
  drain_ = Drain::kFailed;
}

bool Http2Wire::finished(bool has_streams) const {
  return failed() || ((drain_ == Drain::kFinal || client_leaves_) && !has_streams &&
                      receipt_ == Receipt::kNone);
}

// A closed socket answers the client's next WINDOW_UPDATE with a reset, which destroys the answers
// that are still on their way. The client acknowledges this ping only after it has read them all.
// Server::Shutdown limits the wait.
void Http2Wire::MaybeAskForReceipt(std::string& out) {
  if (receipt_ != Receipt::kDue || (drain_ != Drain::kFinal && !client_leaves_)) return;
  receipt_ = last_accepted_ != 0 ? Receipt::kAwaited : Receipt::kNone;
  if (receipt_ == Receipt::kAwaited) h2::AppendFrame(h2::Type::kPing, 0, 0, kReceiptPing, out);
}

env::Time Http2Wire::NextTimer() const {
  const env::Time next = keepalive_.NextTimer(server_.options);
  return drain_ == Drain::kAnnounced ? std::min(next, drain_started_ + kDrainNotice) : next;
}

bool Http2Wire::OnTimer(env::Time now) {
  const Keepalive::Action action = keepalive_.OnTimer(server_.options, now);
  if (action == Keepalive::Action::kClose) return false;
  if (action == Keepalive::Action::kPing) SendPing();
  if (drain_ == Drain::kAnnounced && drain_started_ + kDrainNotice <= now) SendFinalGoaway();
  return true;
}

h2::Error Http2Wire::Acknowledge(h2::Type type, std::string_view payload) {
  if (++unsent_acks_ > kMaxUnsentAcks) return h2::Error::kEnhanceYourCalm;
  h2::AppendFrame(type, h2::kAck, 0, payload, Control());
  return h2::Error::kNone;
}

h2::Error Http2Wire::OnEndOfSettings(bool ack) {
  if (!ack) return Acknowledge(h2::Type::kSettings, {});
  settings_acked_ = true;
  return h2::Error::kNone;
}

h2::Error Http2Wire::OnPing(std::string_view payload, bool ack, bool has_streams) {
  if (ack) {
    if (receipt_ == Receipt::kAwaited && payload == kReceiptPing) receipt_ = Receipt::kNone;
    if (drain_ == Drain::kAnnounced) SendFinalGoaway();
    return h2::Error::kNone;
  }
  const h2::Error error = Acknowledge(h2::Type::kPing, payload);
  // A client that is still reading its last answers pings to measure the connection.
  if (receipt_ == Receipt::kAwaited) return error;
  if (ping_strikes_.OnPing(server_.options, last_receive(), has_streams)) return error;
  Fail(h2::Error::kEnhanceYourCalm, "too_many_pings");  // grpc clients look for this text
  return h2::Error::kEnhanceYourCalm;
}

void Http2Wire::SendPing() {
  h2::AppendFrame(h2::Type::kPing, 0, 0, std::string(8, '\0'), Control());
}

// The first GOAWAY forbids nothing yet, so requests already on their way are still served. The
// second one follows when the client has answered our ping. It names the last request that counts
// (RFC 9113, section 6.8).
void Http2Wire::StartDrain() {
  if (drain_ != Drain::kNone) return;
  drain_ = Drain::kAnnounced;
  receipt_ = Receipt::kDue;
  drain_started_ = server_.env.executor.Now();
  h2::AppendGoaway(INT32_MAX, h2::Error::kNone, {}, Control());
  SendPing();
}

void Http2Wire::SendFinalGoaway(h2::Error error, std::string_view text) {
  drain_ = Drain::kFinal;
  h2::AppendGoaway(last_accepted_, error, text, Control());
}

// ---- Streams.

bool Http2Wire::Accept(uint32_t id) {
  const bool accepted = drain_ < Drain::kFinal;
  last_stream_ = id;
  (accepted ? last_accepted_ : last_reset_) = id;
  return accepted;
}

void Http2Wire::Reset(Http2Stream& stream, h2::Error error) {
  if (stream.wire.reset) return;
  stream.wire.reset = error;
  last_reset_ = std::max<uint32_t>(last_reset_, stream.id());
  stream.unlink();
  Schedule(stream);
  if (error == h2::Error::kProtocol || error == h2::Error::kFlowControl ||
      error == h2::Error::kStreamClosed) {
    CountReset();
  }
}

void Http2Wire::Reset(uint32_t id, h2::Error error) {
  last_reset_ = std::max(last_reset_, id);
  h2::AppendReset(id, error, Control());
}

// The open calls go on, because an honest client may have cancelled that many.
void Http2Wire::CountReset() {
  resets_paid_ = std::max(resets_paid_, last_receive()) + kTimePerReset;
  if (resets_paid_ - last_receive() > kTimePerReset * kResetBurst && drain_ < Drain::kFinal) {
    SendFinalGoaway(h2::Error::kEnhanceYourCalm, "too_many_resets");
  }
}

// ---- Sending.

void Http2Wire::Schedule(Http2Stream& stream) {
  if (stream.out.queue.bytes() == 0) stream.unlink();  // it needs no window any more
  if (!stream.is_linked()) ready_.push_back(stream);
  connection_.MarkDirty();
}

Http2Stream* Http2Wire::NextTurn(std::string& out) {
  if (!control_.empty()) {
    out.append(std::exchange(control_, {}));
    unsent_acks_ = 0;
  }
  Turns& turns = send_window_ > 0 && !starved_.empty() ? starved_ : ready_;
  if (turns.empty()) return nullptr;
  Http2Stream* stream = &turns.front();
  turns.pop_front();
  return stream;
}

size_t Http2Wire::TakeSendWindow(Http2Stream& stream) {
  const auto queued = static_cast<int64_t>(stream.out.queue.bytes());
  const int64_t allowed = std::min(queued, initial_send_window_ + stream.wire.send_credit);
  if (allowed <= 0) return 0;
  const int64_t size = std::min({allowed, send_window_, int64_t{h2::kMaxFrame}});
  send_window_ -= size;
  stream.wire.send_credit -= size;
  if (size < allowed) (size > 0 ? ready_ : starved_).push_back(stream);
  return static_cast<size_t>(size);
}

size_t Http2Wire::SendWindow(const Http2Stream& stream) const {
  return static_cast<size_t>(std::max<int64_t>(initial_send_window_ + stream.wire.send_credit, 0));
}

h2::Error Http2Wire::OnConnectionWindow(uint32_t bytes) {
  if (send_window_ + bytes > h2::kMaxWindow) return h2::Error::kFlowControl;
  send_window_ += bytes;
  if (!starved_.empty()) connection_.MarkDirty();
  return h2::Error::kNone;
}

bool Http2Wire::OnStreamWindow(Http2Stream& stream, uint32_t bytes) {
  if (initial_send_window_ + stream.wire.send_credit + bytes > h2::kMaxWindow) return false;
  stream.wire.send_credit += bytes;
  if (stream.out.queue.bytes() > 0) Schedule(stream);
  return true;
}

// ---- Receiving.

bool Http2Wire::UseConnectionWindow(size_t bytes) {
  window_.used += bytes;
  return window_.used <= window_.size;
}

// A client begins with the larger default, so it may be in debt once it knows our SETTINGS.
bool Http2Wire::UseStreamWindow(Http2Stream& stream, size_t bytes) const {
  static_assert(kStreamWindow <= h2::kDefaultWindow);
  ReceiveWindow& window = stream.wire.window;
  window.used += bytes;
  return bytes == 0 ||
         window.used <= window.size + (settings_acked_ ? 0 : h2::kDefaultWindow - kStreamWindow);
}

void Http2Wire::WidenWindow(Http2Stream& stream, size_t size) {
  size = std::min<size_t>(size, h2::kMaxWindow);
  if (size <= stream.wire.window.size) return;
  h2::AppendWindowUpdate(stream.id(), size - stream.wire.window.size, Control());
  stream.wire.window.size = size;
}

void Http2Wire::Consume(uint32_t id, ReceiveWindow& window, size_t bytes) {
  window.consumed = std::min(window.consumed + bytes, window.used);
  if (window.consumed >= window.size / 2) Return(id, window, window.consumed);
}

void Http2Wire::ReturnWindow(Http2Stream& stream, size_t kept) {
  ReceiveWindow& window = stream.wire.window;
  if (window.used >= kept + kLeastWindowUpdate) Return(stream.id(), window, window.used - kept);
}

void Http2Wire::Return(uint32_t id, ReceiveWindow& window, size_t bytes) {
  h2::AppendWindowUpdate(id, bytes, Control());
  window.used -= bytes;
  window.consumed = 0;
}

}  // namespace cairn::http
