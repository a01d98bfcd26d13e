// What a connection loop and the main loop send each other once a turn: plain values, in order.
// See loop_server.h. A lane has batches of its own, in which it takes the place of the main loop.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/executor.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"

namespace cairn::http {

// A connection of one loop. Numbers are used again, so the serial number must match too.
struct ConnectionId {
  uint32_t number = 0;
  uint32_t serial = 0;
  friend bool operator==(const ConnectionId&, const ConnectionId&) = default;
};

struct CallId {
  ConnectionId connection;
  uint32_t index = 0;  // as in CallRef
  int32_t stream = 0;
  friend bool operator==(const CallId&, const CallId&) = default;
};

// From a connection loop. The comments name the texts.
struct LoopEvent {
  enum class Kind : uint8_t {
    kOpened,  // peer, common name
    kClosed,
    kLarge,    // site; a unary request of `bytes` asks for admission
    kUnary,    // site, metadata, message
    kStream,   // site, metadata
    kMessage,  // message
    kHalfClose,
    kHttp,     // site, metadata, method, path, query, body
    kBody,     // the next piece of an open body or an upload
    kSent,     // `bytes` of the answer have left the call's queue, and `window` is open
    kEnded,    // with `code`, and not because the main loop said so
    kRefused,  // likewise, but the main loop has never heard of the call
    kRead,     // answers MainEvent::Kind::kRead
    kShutDown,
  };

  Kind kind;
  bool whole = false;  // the body is complete
  bool stays = false;  // HttpRequest::body_stays
  StatusCode code = StatusCode::kOk;
  uint32_t window = 0;
  CallId call = {};
  size_t texts = 0;
  size_t bytes = 0;
  // The main loop's. A connection loop only passes them back.
  Method* method = nullptr;
  HttpRoute* route = nullptr;
  env::Time started = {};
  env::Time deadline = env::Time::Never();
};

// From the main loop. Most are the functions of Session with these names.
struct MainEvent {
  enum class Kind : uint8_t {
    kReply,  // message
    kSend,   // message
    kBegin,  // `number` is the size
    kPiece,  // piece
    // For these three, `number` is the status code and the text its message.
    kFinish,
    kAbort,
    kRefuseWaiting,
    kLetIn,
    kHttpReply,  // type, body; `number` is the status
    kHttpBegin,  // type; likewise
    kHttpSend,   // piece
    kHttpEnd,
    kHttpBreak,
    kHttpConsume,    // `number` bytes
    kEndStalled,     // `number` is the time in nanoseconds
    kEndAllStalled,  // likewise, on all connections
    kClose,          // the connection
    kRead,           // all sockets, and then tell
    kShutdown,       // `number` is the grace in nanoseconds
  };

  Kind kind;
  bool last = false;   // the call has ended on the main loop
  bool wrote = false;  // for kBegin
  CallId call = {};
  size_t texts = 0;
  size_t charged = 0;  // what the main loop has taken from the budget for this
  uint64_t number = 0;
};

// The texts of a batch. Short ones are copied into one buffer, so that no thread frees the other's
// small allocations. Long ones keep a buffer of their own, which moves on without another copy.
class Texts {
 public:
  // Reads the texts of one event in the order in which they were added.
  class Reader {
   public:
    Reader(Texts& texts, size_t at) : texts_(texts), at_(at) {}
    bool next_is_long() const { return Head() > kShort; }
    // Valid as long as the batch.
    std::string_view View() {
      const uint32_t head = Head();
      at_ += sizeof head;
      if (head > kShort) return texts_.long_[head - kShort - 1];
      return {texts_.short_.data() + std::exchange(at_, at_ + head), head};
    }
    std::string Take() {
      if (!next_is_long()) return std::string(View());
      const uint32_t head = Head();
      at_ += sizeof head;
      return std::move(texts_.long_[head - kShort - 1]);
    }

   private:
    uint32_t Head() const {
      uint32_t head;
      std::memcpy(&head, texts_.short_.data() + at_, sizeof head);
      return head;
    }
    Texts& texts_;
    size_t at_;
  };

  void Add(std::string_view text) { Join({&text, 1}, text.size()); }
  void Move(std::string&& text) {
    if (text.size() <= kShort) return Add(text);
    AddHead(kShort + 1 + long_.size());
    long_bytes_ += text.size();
    long_.push_back(std::move(text));
  }
  // Adds one text of `size` bytes.
  void Join(std::span<const std::string_view> pieces, size_t size) {
    std::string* to = &short_;
    if (size <= kShort) {
      AddHead(size);
    } else {
      AddHead(kShort + 1 + long_.size());
      long_bytes_ += size;
      to = &long_.emplace_back();
      to->reserve(size);
    }
    for (const std::string_view piece : pieces) to->append(piece);
  }

  // Where the next text will begin.
  size_t end() const { return short_.size(); }
  size_t bytes() const { return short_.size() + long_bytes_; }
  bool any_long() const { return !long_.empty(); }
  void Reserve(size_t bytes) { short_.reserve(bytes); }

 private:
  static constexpr uint32_t kShort = 2048;

  // The length of a short text, or above kShort the number of a long one.
  void AddHead(size_t value) {
    const auto head = static_cast<uint32_t>(value);
    short_.append(reinterpret_cast<const char*>(&head), sizeof head);
  }

  std::string short_;
  std::vector<std::string> long_;
  size_t long_bytes_ = 0;
};

template <class Event>
struct Batch {
  // The texts that are added next belong to this event.
  Event& Add(typename Event::Kind kind, const CallId& call) {
    return events.emplace_back(Event{.kind = kind, .call = call, .texts = texts.end()});
  }
  size_t bytes() const { return events.size() * sizeof(Event) + texts.bytes(); }
  // Leaves an empty batch, with room for about as much.
  Batch Take() {
    constexpr size_t kKeptEvents = 1024, kKeptTextBytes = 256 << 10;
    Batch taken = std::exchange(*this, {});
    events.reserve(std::min(taken.events.size(), kKeptEvents));
    texts.Reserve(std::min(taken.texts.end(), kKeptTextBytes));
    return taken;
  }

  std::vector<Event> events;
  Texts texts;
};

// The memory of a connection, as its loop counts it.
struct ConnectionReport {
  ConnectionId connection;
  size_t charged = 0;
  size_t unsent = 0;      // the part of that which answers use
  uint64_t received = 0;  // the sum of MainEvent::charged so far
};

// The totals are since the loop's start, at the moment when the batch left.
struct LoopBatch {
  Batch<LoopEvent> batch;
  std::vector<ConnectionReport> connections;  // those that have changed
  struct Totals {
    ServerStats stats;      // `budget_used` is this loop's part
    uint64_t received = 0;  // the sum of MainEvent::charged
    uint64_t arrived = 0;   // sockets
    uint64_t weight = 0;    // the memory that the main loop was told of: batches, and new charges
  } totals;
};

struct MainBatch {
  Batch<MainEvent> batch;
  size_t elsewhere = 0;  // the part of the budget that others use; lanes do not tell
  uint64_t taken = 0;    // Totals::weight of the last batch that the main loop has handled
};

// How far the two loops' views may differ. Both know these.
struct Slack {
  Slack(const Options& options, size_t loops, size_t sides)
      : window(std::clamp<size_t>(options.server_budget_bytes / 8 / loops, 64 << 10, 4 << 20)),
        lane_window(window / sides),
        step(std::min(window / 4, options.connection_budget_bytes / 8)),
        untold(window / 4 / sides) {}

  // A loop reads nothing while the main loop has not taken this much weight.
  const size_t window;
  // The same for a lane, and for the connections that have called it.
  const size_t lane_window;
  // A larger change is told in the same turn. A smaller one may wait for the next batch.
  const size_t step;
  // Each side may take this much weight before it must say so.
  const size_t untold;
};

// All that the threads of a server share. It is rarely written, and never without lanes.
struct alignas(64) SharedCounts {
  std::atomic<uint32_t> tickets{0};  // deal connections out to lanes
  // About what all sides have taken from the budget, and no connection loop has reported yet.
  std::atomic<size_t> unreported{0};
  std::atomic<size_t> reserved{0};  // see Room::ShareReservations
  // By lane: the batches without events that it has not handled yet. They have no weight.
  std::array<std::atomic<uint32_t>, env::kMostLanes + 1> queued_reports{};
};

inline size_t Distance(size_t a, size_t b) { return a > b ? a - b : b - a; }

}  // namespace cairn::http
