// Session: one connection's hold on a session. It answers the ConnectRequest, and then keeps the
// session alive for as long as the client is heard.
//
// Opening and attaching are commands. So a member that merely lags never says "expired". It also
// has applied all that the client can have seen elsewhere before it serves a request.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "src/base/lifetime.h"
#include "src/services/zookeeper/api/connection.h"
#include "src/services/zookeeper/api/service.h"
#include "src/services/zookeeper/api/session_lease.h"

namespace cairn::zookeeper {

int64_t NewSessionId(Random& random);

class Session final : private SessionHolder {
 public:
  // The first frame of the inbox is the ConnectRequest. Once the session is established, that frame
  // is popped and Conversation::Work runs. Otherwise the connection is closed.
  Session(Service& service, Connection& connection);
  ~Session() { service_.Release(command_.session, this); }

  bool established() const { return lease_.has_value(); }
  int64_t id() const { return command_.session; }
  uint64_t owner() const { return command_.owner; }
  // For work on behalf of the client. It has given up by then.
  env::Time Deadline() const;

  void OnHeard();
  void OnTick();
  bool MaySend() const;
  // The client has asked to close the session, so its end is no surprise.
  void ExpectEnd() { ending_ = true; }

 private:
  void AwaitZxid(int64_t seen);
  void Propose();
  void OnApplied(int32_t timeout_ms, env::Time proposed);
  void Respond(int32_t timeout_ms);
  void KeepAlive();
  void OnSessionLost() override;

  Service& service_;
  Connection& connection_;
  CommandKind kind_ = CommandKind::kOpen;
  SessionCommand command_;
  bool says_read_only_ = false;
  std::optional<SessionLease> lease_;
  bool ending_ = false, ended_ = false;
  Lifetime lifetime_;
};

}  // namespace cairn::zookeeper
