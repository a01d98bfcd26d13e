// Facts: what the front end tells operators, through four-letter words and admin pages.
#pragma once

#include <absl/functional/function_ref.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "src/env/time.h"
#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

class Service;

// Counts since the start, or since the last reset.
struct Traffic {
  uint64_t received = 0, sent = 0;  // frames
  uint64_t answered = 0;            // requests, over which the latencies are taken
  uint64_t failed = 0;              // further requests, which this member could not serve
  env::Duration min_latency{0}, max_latency{0}, last_latency{0}, total_latency{0};

  void AddAnswers(size_t count, env::Duration latency) {
    min_latency = answered == 0 ? latency : std::min(min_latency, latency);
    max_latency = std::max(max_latency, latency);
    last_latency = latency;
    total_latency += latency * static_cast<int64_t>(count);
    answered += count;
    sent += count;
  }
};

struct ServerFacts {
  enum class Mode : uint8_t { kStandalone, kLeader, kFollower, kObserver };

  bool serving = false;  // the store is open here, and has a leader
  bool closed = false;   // the cluster refuses strangers
  Mode mode = Mode::kFollower;
  int64_t server_id = 0, leader_id = 0;        // as in `config`; 0: not known
  size_t followers = 0, synced_followers = 0;  // of a leader
  std::string config{};                        // the text of /zookeeper/config
  int64_t zxid = 0;
  uint64_t nodes = 0, ephemerals = 0, sessions = 0;  // of the whole tree
  uint64_t data_bytes = 0;                           // the size of the store
  // The rest is about this member.
  uint64_t connections = 0, outstanding = 0;
  uint64_t watches = 0, watched_paths = 0, watching_connections = 0;
  env::Duration uptime{0};
  Traffic traffic{};
};

struct ConnectionFacts {
  std::string_view peer{};  // "127.0.0.1:40112"
  bool encrypted = false;
  int64_t session = 0;  // 0: none yet
  int32_t timeout_ms = 0;
  uint64_t queued = 0;
  int64_t established_ms = 0, last_reply_ms = 0;  // since 1970
  Op last_op = Op::kPing;
  int32_t last_xid = 0;
  int64_t last_zxid = 0;
  Traffic traffic{};
};

// Visits run on the loop, in no particular order, until the visitor returns false. There may be
// millions of items, so the visitor must set a limit.
class Facts {
 public:
  using PathVisitor = absl::FunctionRef<bool(int64_t session, std::string_view path)>;

  virtual ServerFacts Server() const = 0;
  virtual void VisitConnections(absl::FunctionRef<bool(const ConnectionFacts&)> visit) const = 0;
  virtual void VisitWatches(PathVisitor visit) const = 0;
  // These two cover the clients of all members.
  virtual void VisitSessions(
      absl::FunctionRef<bool(int64_t session, int32_t timeout_ms)> visit) const = 0;
  virtual void VisitEphemerals(PathVisitor visit) const = 0;

  virtual void ResetServerTraffic() = 0;
  virtual void ResetConnectionTraffic() = 0;
  // Closes this share of the connections that have a session, rounded up. Returns their number.
  virtual size_t ShedConnections(size_t percentage) = 0;
  // For work on the store itself. The observer gets the service now and whenever the store opens.
  // It gets null before the store closes. There is only one observer.
  virtual void ObserveService(std::function<void(Service*)> observer) = 0;

 protected:
  ~Facts() = default;
};

}  // namespace cairn::zookeeper
