// Admission: decides when a large unary request may be sent.
//
// A client may send the first 32 KiB of any request immediately. For the rest it needs flow-control
// window, which it gets only when there is room for the whole request. Until then the request waits
// here in order of arrival, and the rest of its body stays with the client. So an overloaded member
// does not read and refuse the same large writes again and again.
#pragma once

#include <cstddef>
#include <vector>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/net/http/server.h"
#include "src/net/http/timing_wheel.h"

namespace cairn::http {

struct ServerContext;

// How much of a request a client may send before it gets more window. A request above this is
// large.
inline constexpr size_t kStreamWindow = 32 << 10;

Status NoMemoryForRequest();

class Admission {
 public:
  // The room reserved for a large request, from its admission to its answer. A client that sends it
  // slowly keeps its call but loses the room, so a few bad links do not shut out everybody else.
  class Place final : public TimingWheel::Timer {
   public:
    ~Place() override { Leave(); }
    // The request is complete. From now on, its handler accounts for the memory it uses.
    void HandOver();
    // After HandOver, if the handler may be on another loop. One that is stuck must not keep the room.
    void LimitTime();
    void Leave();
    void OnTimer() override { Leave(); }

   private:
    friend class Admission;
    Admission* admission_ = nullptr;  // null: no room is reserved
    size_t bytes_ = 0;
    bool coming_ = false;  // not complete yet
  };

  explicit Admission(ServerContext& server);

  // Returns Ok if a request of `bytes` may be admitted now.
  Status MayEnter(std::string_view site, size_t bytes);
  void Enter(size_t bytes, Place* place);

  bool anyone_waits() const { return !waiting_.empty(); }
  // Whether one more request may wait. Each one occupies memory for the part that is already sent.
  bool MayWait() const;
  void Wait(CallRef call, size_t bytes);
  // Admits the requests that now fit and refuses those that have waited too long. Call it at the
  // end of a turn, because answers free room.
  void Review();

 private:
  bool HasMemoryFor(size_t bytes) const;

  struct Waiting {
    CallRef call;
    size_t bytes;
    env::Time until;
  };

  ServerContext& server_;
  size_t bytes_ = 0;         // of all places
  size_t coming_bytes_ = 0;  // of the requests that are not complete yet
  std::vector<Waiting> waiting_;
  env::Timer timer_;
};

}  // namespace cairn::http
