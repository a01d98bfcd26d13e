#include "src/net/http/http2/http2_wire.h"

#include <algorithm>

#include "src/base/check.h"

namespace cairn::http {
namespace {

// How much a client may send on a connection before it gets more window.
constexpr int32_t kConnectionWindow = 4 << 20;
constexpr int32_t kLeastWindowUpdate = 32 << 10;
// The time between the first and the final GOAWAY, unless the client answers our ping earlier.
constexpr env::Duration kDrainNotice = env::seconds(1);

}  // namespace

Http2Wire::Http2Wire(Connection& connection, const Setup& setup)
    : connection_(connection),
      server_(connection.server()),
      read_answer_(setup.read_answer),
      keepalive_(server_.env.executor.Now()) {
  CHECK_EQ(nghttp2_session_server_new2(&session_, setup.callbacks, setup.user_data, setup.option),
           0);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, server_.options.max_concurrent_streams},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindow},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE,
       static_cast<uint32_t>(std::min<size_t>(server_.options.max_header_bytes, UINT32_MAX))},
      {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}};
  Submit(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings)));
  SetWindow(0, kConnectionWindow);
}

// nghttp2 only refuses a submission if the stream is gone, which needs no action, or if memory is
// used up.
void Http2Wire::Submit(int result) {
  CHECK(result != NGHTTP2_ERR_NOMEM, "out of memory");
  connection_.MarkDirty();
}

bool Http2Wire::Receive(std::string_view bytes) {
  keepalive_.OnReceive(server_.env.executor.Now());
  const ssize_t taken = nghttp2_session_mem_recv(
      session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  if (taken < 0) {
    // Not HTTP/2, or a flood. Send a GOAWAY if that is still possible.
    nghttp2_session_terminate_session(session_, taken == NGHTTP2_ERR_FLOODED
                                                    ? NGHTTP2_ENHANCE_YOUR_CALM
                                                    : NGHTTP2_PROTOCOL_ERROR);
    failed_ = true;
    connection_.MarkDirty();
  }
  return !failed_;
}

void Http2Wire::Fill(std::string& out, size_t limit) {
  while (out.size() < limit) {
    const uint8_t* data = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &data);
    if (size < 0) failed_ = true;
    if (size <= 0) break;
    out.append(reinterpret_cast<const char*>(data), static_cast<size_t>(size));
  }
}

bool Http2Wire::finished(bool has_streams) const {
  if (failed_) return true;
  if (wants_write()) return false;
  return nghttp2_session_want_read(session_) == 0 || (drain_ == Drain::kFinal && !has_streams);
}

env::Time Http2Wire::NextTimer() const {
  const env::Time next = keepalive_.NextTimer(server_.options);
  return drain_ == Drain::kAnnounced ? std::min(next, drain_started_ + kDrainNotice) : next;
}

bool Http2Wire::OnTimer(env::Time now) {
  const Keepalive::Action action = keepalive_.OnTimer(server_.options, now);
  if (action == Keepalive::Action::kClose) return false;
  if (action == Keepalive::Action::kPing) {
    Submit(nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr));
  }
  if (drain_ == Drain::kAnnounced && drain_started_ + kDrainNotice <= now) SendFinalGoaway();
  return true;
}

void Http2Wire::OnPing(bool has_streams) {
  if (ping_strikes_.OnPing(server_.options, keepalive_.last_receive(), has_streams)) return;
  constexpr std::string_view kReason = "too_many_pings";  // grpc clients look for this text
  Submit(nghttp2_submit_goaway(
      session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
      NGHTTP2_ENHANCE_YOUR_CALM, reinterpret_cast<const uint8_t*>(kReason.data()), kReason.size()));
  failed_ = true;
}

void Http2Wire::OnPingAck() {
  if (drain_ == Drain::kAnnounced) SendFinalGoaway();
}

// The first GOAWAY forbids nothing yet, so requests already on their way are still served. The
// second one follows when the client has answered our ping. It names the last request that counts
// (RFC 9113, section 6.8).
void Http2Wire::StartDrain() {
  if (drain_ != Drain::kNone) return;
  drain_ = Drain::kAnnounced;
  drain_started_ = server_.env.executor.Now();
  nghttp2_submit_shutdown_notice(session_);
  Submit(nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr));
}

void Http2Wire::SendFinalGoaway() {
  drain_ = Drain::kFinal;
  Submit(nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE,
                               nghttp2_session_get_last_proc_stream_id(session_), NGHTTP2_NO_ERROR,
                               nullptr, 0));
}

void Http2Wire::Respond(Http2Stream& stream, std::span<const nghttp2_nv> fields,
                        bool body_follows) {
  const nghttp2_data_provider provider = {{.ptr = &stream}, read_answer_};
  Submit(nghttp2_submit_response(session_, stream.id(), fields.data(), fields.size(),
                                 body_follows ? &provider : nullptr));
}

void Http2Wire::SetWindow(int32_t id, size_t size) {
  Submit(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, id,
                                               static_cast<int32_t>(size)));
}

void Http2Wire::ReturnWindow(int32_t id, size_t kept) {
  const int32_t done = nghttp2_session_get_stream_effective_recv_data_length(session_, id) -
                       static_cast<int32_t>(kept);
  if (done < kLeastWindowUpdate) return;
  Submit(nghttp2_submit_window_update(session_, NGHTTP2_FLAG_NONE, id, done));
}

}  // namespace cairn::http
