// SessionLease: what a member knows of a session's lease. It keeps the rule on which locks rest:
// a client learns that it may have lost its session before its ephemeral nodes go.
//
// Let T be the timeout. The member asks the leader at time A to keep the lease alive.
//
// 1. If the leader confirms, the lease lasts until A + T + LeaseMargin(T), whoever leads by then.
// 2. The member sends nothing after A + T/3, not even answers to pings, unless it has asked again.
// 3. A client gives up after 2T/3 of silence, so by A + T. The margin is for bytes on their way.
//
// The margin also lets the member ask only once in that time, however often it hears the client.
//
// All times are Executor::BootTime, which counts while this machine is suspended.
#pragma once

#include <optional>

#include "src/env/time.h"
#include "src/services/zookeeper/machine/sessions.h"

namespace cairn::zookeeper {

class SessionLease {
 public:
  // `proposed`: when the member proposed to open or attach the session. Only opening it has
  // `confirmed` the lease.
  SessionLease(env::Duration timeout, env::Time proposed, bool confirmed)
      : timeout_(timeout), since_(proposed), confirmed_(confirmed) {}

  void OnHeard() { heard_ = true; }
  // Returns true if the caller must ask the leader now, and then call OnAnswer.
  bool MaybeAsk(env::Time now) {
    if (asked_ || !heard_ || (confirmed_ && now - since_ < LeaseMargin(timeout_))) return false;
    asked_ = now;
    heard_ = false;
    return true;
  }
  void OnAnswer(bool confirmed) {
    if (confirmed) {
      confirmed_ = true;
      since_ = *asked_;
    } else {
      heard_ = true;
    }
    asked_.reset();
  }

  bool MaySend(env::Time now) const { return confirmed_ && now - since_ < timeout_ / 3; }
  // The client or the leader has been silent for too long. Closing the connection now still warns a
  // client that does not notice silence while it sends.
  bool Lapsed(env::Time now) const { return now - since_ > timeout_; }
  // The client has been heard, but the leader has not confirmed that yet.
  bool awaits_leader() const { return asked_ || heard_; }

 private:
  const env::Duration timeout_;
  env::Time since_;  // A of the last confirmation
  bool confirmed_;
  bool heard_ = true;  // since the last question
  std::optional<env::Time> asked_;
};

}  // namespace cairn::zookeeper
