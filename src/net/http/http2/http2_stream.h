// Http2Stream: one request on an HTTP/2 connection, from its first header to its last frame.
// Each part of the session has its own fields here. Objects are reused, so a call needs no
// allocation.
#pragma once

#include <boost/intrusive/list_hook.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/admission.h"
#include "src/net/http/frames/frames.h"
#include "src/net/http/grpc.h"
#include "src/net/http/http2/http2_headers.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"
#include "src/net/http/session.h"
#include "src/net/http/timing_wheel.h"

namespace cairn::http {

// Messages that wait to be sent, each with its gRPC prefix unless it is `raw`. They are taken out
// in pieces of any size.
class SendQueue {
 public:
  void Push(std::string message, bool raw) {
    bytes_ += message.size() + (raw ? 0 : kGrpcPrefixBytes);
    messages_.push_back({std::move(message), raw});
  }
  // Appends a message of `size` bytes with its prefix. Small messages are joined, so that they need
  // no buffers of their own.
  void Append(std::string_view prefix, std::span<const std::string_view> pieces, size_t size);
  // Appends exactly `size` bytes (at most bytes()) to `out`.
  void Take(size_t size, std::string& out);
  size_t bytes() const { return bytes_; }
  void Clear();

 private:
  struct Message {
    std::string body;
    bool raw = false;
  };
  std::vector<Message> messages_;
  static constexpr size_t kJoinBytes = 32 << 10;

  size_t first_ = 0;   // earlier messages are sent
  size_t offset_ = 0;  // in messages_[first_], including its prefix
  size_t bytes_ = 0;
};

// The part of a request's body that no handler has taken yet. Http2Input keeps it and its charge.
struct HeldBody {
  std::string bytes;
  // For `bytes` and for the rest of a unary request, or for an upload's unconsumed bytes.
  size_t charge = 0;
  env::Time last_progress;
  size_t awaited_room = 0;  // size of a large request that waits for admission, else 0
  bool uploading = false;   // more of an upload is expected, even if it is answered
};

// The part of an answer that is not sent yet. Http2Output keeps it and its charge.
struct UnsentAnswer {
  bool grpc() const { return http_headers.empty(); }

  SendQueue queue;
  bool headers_sent = false;  // response headers are submitted
  bool headers_due = false;   // but have not had their turn
  std::string http_headers;   // their block, unless they are gRPC's
  bool ended = false;         // END_STREAM is sent
  bool tell_drained = false;  // call OnDrained when everything is sent
  env::Time progress;         // when data was last sent, or when the first was queued
};

// How far the handler has come with its answer. Http2Answers keeps it.
struct AnswerProgress {
  bool complete = false;    // later data from handler and client is dropped
  bool cancel_due = false;  // the handler must still be notified that the call has ended
  // For an answer in pieces: whether its call has changed data, and the bytes that must follow.
  bool wrote = false;
  uint64_t left = 0;
  StatusCode status = StatusCode::kOk;
  std::string message;  // percent-encoded
};

// How much a client may send on a stream or on the connection.
struct ReceiveWindow {
  size_t size = kStreamWindow;
  size_t used = 0;      // received, and not returned yet
  size_t consumed = 0;  // the part of that which may be returned
};

// A stream's flow control and its end. Http2Wire keeps them.
struct StreamWire {
  ReceiveWindow window;
  int64_t send_credit = 0;         // our window, less the client's initial one
  std::optional<h2::Error> reset;  // RST_STREAM is due
};

// Links the streams that wait for their turn to send.
using TurnHook =
    boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

struct Http2Stream final : TimingWheel::Timer, TurnHook {
  enum class Kind : uint8_t {
    kHeaders,  // not routed yet
    kUnary,
    kStreaming,
    kHttp,  // a request without gRPC
  };

  void OnTimer() override;  // at the deadline
  // Restores the initial state, but keeps small allocations.
  void Reset();
  bool grpc() const { return kind == Kind::kUnary || kind == Kind::kStreaming; }
  bool upload() const {
    return http_route != nullptr && http_route->body == HttpRoute::Body::kUpload;
  }
  bool answered() const { return answer.complete; }
  int32_t id() const { return ref.stream(); }

  CallRef ref;  // set by the StreamTable

  // ---- Http2Session
  env::Time started;  // when the headers arrived
  RequestHead head;
  size_t head_charge = 0;

  // ---- Http2Dispatcher
  Kind kind = Kind::kHeaders;
  Method* method = nullptr;         // of a gRPC call
  HttpRoute* http_route = nullptr;  // of any other request
  bool dispatched = false;  // a unary call has gone to its handler, or to another loop's admission
  bool body_open = false;   // the HTTP handler was called before the body was complete
  std::unique_ptr<StreamHandler> handler;
  std::unique_ptr<AnswerMaker> maker;

  // ---- Http2Reader
  uint64_t body_bytes = 0;
  bool remote_closed = false;  // END_STREAM has arrived

  HeldBody in;
  Admission::Place place;  // of an admitted large request
  AnswerProgress answer;
  UnsentAnswer out;
  StreamWire wire;
};

// Owns the open streams of one connection. An index is used again after its stream has closed.
class StreamTable {
 public:
  void Add(std::unique_ptr<Http2Stream> stream, const SessionSlotHolder& session, int32_t id);
  std::unique_ptr<Http2Stream> Remove(uint32_t index);

  // Null if no stream has this index.
  Http2Stream* At(size_t index) const {
    return index < slots_.size() ? slots_[index].get() : nullptr;
  }
  // Null when the call is over.
  Http2Stream* Find(CallRef ref) const {
    Http2Stream* stream = At(ref.index());
    return stream != nullptr && stream->id() == ref.stream() ? stream : nullptr;
  }
  Http2Stream* FindUnanswered(CallRef ref) const {
    Http2Stream* stream = Find(ref);
    return stream != nullptr && !stream->answered() ? stream : nullptr;
  }
  // Null unless that stream is open.
  Http2Stream* WithId(uint32_t id) const;
  size_t size() const { return slots_.size() - free_.size(); }
  // All indexes are below this.
  size_t end_index() const { return slots_.size(); }
  bool empty() const { return free_.size() == slots_.size(); }

 private:
  std::vector<std::unique_ptr<Http2Stream>> slots_;
  std::vector<uint32_t> free_;
  // Sorted by stream, since ids only rise. Closed ones stay until they are the majority.
  std::vector<CallRef> by_id_;
};

}  // namespace cairn::http
