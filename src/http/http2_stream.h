// Http2Stream: one request on an HTTP/2 connection, from its first header to its last frame.
// Objects are reused, so a call needs no allocation here.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/http/admission.h"
#include "src/http/grpc.h"
#include "src/http/router.h"
#include "src/http/server.h"
#include "src/http/session.h"
#include "src/http/timing_wheel.h"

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

struct Http2Stream final : TimingWheel::Timer {
  enum class Kind : uint8_t {
    kHeaders,  // the header block is incomplete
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
  int32_t id() const { return ref.stream(); }

  CallRef ref;  // set by the StreamTable

  Kind kind = Kind::kHeaders;
  bool remote_closed = false;  // END_STREAM has arrived
  bool answered = false;  // the answer is complete; later data from handler and client is dropped
  bool headers_sent = false;  // response headers are submitted
  bool deferred = false;      // nghttp2 waits for resume_data
  bool cancel_due = false;    // the handler must still be notified that the call has ended
  bool tell_drained = false;  // call OnDrained when everything is sent
  bool wrote = false;         // the call that is answered in pieces has changed data
  bool body_open = false;     // the HTTP handler was called before the body was complete
  bool uploading = false;     // more of an upload is expected, even if it is answered

  // ---- The request. Headers:
  env::Time started;  // when the first header arrived
  Method* method = nullptr;
  HttpRoute* http_route = nullptr;
  std::string path, verb, origin, site;
  // The values of Options::metadata, or none. A unary call passes the strings on when its handler
  // returns, so that the next call uses their memory (ServerContext::spare_metadata).
  std::vector<std::string> metadata;
  bool grpc_content_type = false;
  bool bad_encoding = false;
  bool bad_timeout = false;
  bool header_too_large = false;
  bool has_timeout = false;
  env::Duration timeout{0};
  bool malformed = false;       // found while its headers are read
  bool fields_begun = false;    // no pseudo-header may follow
  uint8_t pseudo_headers = 0;   // one bit for each that has arrived
  int64_t content_length = -1;  // -1: unknown
  uint64_t body_bytes = 0;
  size_t header_bytes = 0;
  size_t header_charge = 0;  // for the strings above
  // Body: the received part of a message, charged to the connection.
  std::string in;
  // The charge for `in` and for the rest of a unary request, or for an upload's unconsumed bytes.
  size_t in_charge = 0;
  env::Time in_progress_since;
  size_t awaited_room = 0;  // size of a large request that waits for admission, else 0
  Admission::Place place;   // of an admitted large request

  // ---- The answer.
  std::unique_ptr<StreamHandler> handler;
  std::unique_ptr<AnswerMaker> maker;
  uint64_t left = 0;  // for an answer in pieces: how many bytes its maker must still send
  SendQueue out;      // charged
  StatusCode status = StatusCode::kOk;
  std::string status_message;  // percent-encoded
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
    return stream != nullptr && !stream->answered ? stream : nullptr;
  }
  // All indexes are below this.
  size_t end_index() const { return slots_.size(); }
  bool empty() const { return free_.size() == slots_.size(); }

 private:
  std::vector<std::unique_ptr<Http2Stream>> slots_;
  std::vector<uint32_t> free_;
};

}  // namespace cairn::http
