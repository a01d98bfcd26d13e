// The rules for pings on an HTTP/2 connection, in both directions. Http2Wire sends the frames.
#pragma once

#include <cstdint>
#include <utility>

#include "src/env/executor.h"
#include "src/net/http/server.h"

namespace cairn::http {

// Our pings, which find out whether a silent client is still there.
class Keepalive {
 public:
  enum class Action : uint8_t { kNone, kPing, kClose };

  explicit Keepalive(env::Time now) : last_receive_(now) {}

  // Any bytes count as the answer to a ping.
  void OnReceive(env::Time now) {
    last_receive_ = now;
    ping_sent_ = env::Time::Never();
  }
  env::Time last_receive() const { return last_receive_; }

  env::Time NextTimer(const Options& options) const {
    return ping_sent_ == env::Time::Never() ? last_receive_ + options.keepalive_interval
                                            : ping_sent_ + options.keepalive_timeout;
  }
  Action OnTimer(const Options& options, env::Time now) {
    if (now < NextTimer(options)) return Action::kNone;
    if (ping_sent_ != env::Time::Never()) return Action::kClose;
    ping_sent_ = now;
    return Action::kPing;
  }

 private:
  env::Time last_receive_;
  env::Time ping_sent_ = env::Time::Never();  // our unanswered ping
};

// gRPC's policy for the client's pings: one that comes too early is a strike. Data sent to the
// client clears the strikes.
class PingStrikes {
 public:
  void Clear() { last_ping_ = env::Time::Never(); }

  // False: the client has too many strikes.
  bool OnPing(const Options& options, env::Time now, bool has_streams) {
    const env::Time previous = std::exchange(last_ping_, now);
    if (previous == env::Time::Never()) {
      strikes_ = 0;
      return true;
    }
    if (now >= previous + (has_streams ? options.keepalive_min_time : kMinTimeIdle)) return true;
    return ++strikes_ <= kMaxStrikes;
  }

 private:
  // The default of gRPC's servers for a connection without streams.
  static constexpr env::Duration kMinTimeIdle = env::seconds(7200);
  static constexpr int kMaxStrikes = 2;

  env::Time last_ping_ = env::Time::Never();  // Never: there was none since Clear
  int strikes_ = 0;
};

}  // namespace cairn::http
