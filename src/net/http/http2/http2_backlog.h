// AnswerBacklog: how much of an HTTP/2 connection's answers is unsent, and for how long the client
// has read none of it.
#pragma once

#include <algorithm>
#include <cstddef>

#include "src/env/executor.h"
#include "src/net/http/connection.h"

namespace cairn::http {

class AnswerBacklog {
 public:
  explicit AnswerBacklog(const ServerContext& server) : server_(server) {}

  size_t bytes() const { return bytes_; }
  void OnQueued(size_t size) {
    if (bytes_ == 0) progress_ = server_.env.executor.Now();
    bytes_ += size;
  }
  void OnSent(size_t size) {
    bytes_ -= size;
    progress_ = server_.env.executor.Now();
  }
  void OnDropped(size_t size) { bytes_ -= size; }

  env::Time NextTimer() const {
    return bytes_ == 0 ? env::Time::Never() : std::max(progress_, checked_) + kPatienceWhenFull;
  }
  // False: the connection must be closed.
  bool OnTimer(env::Time now) {
    if (bytes_ == 0 || now < progress_ + kPatienceWhenFull) return true;
    // A client that opens no window may just be slow. Disconnect it only if others need the memory.
    const bool long_ago = progress_ + server_.options.stalled_write_timeout <= now;
    if (server_.Full() || (long_ago && server_.UnderPressure())) return false;
    checked_ = now;
    return true;
  }

 private:
  // When memory is nearly used up, a client that reads nothing for this long is disconnected.
  static constexpr env::Duration kPatienceWhenFull = env::seconds(10);

  const ServerContext& server_;
  size_t bytes_ = 0;
  env::Time progress_;  // when data was last sent, or when the first was queued
  env::Time checked_;   // when the answers were last found to have waited too long
};

}  // namespace cairn::http
