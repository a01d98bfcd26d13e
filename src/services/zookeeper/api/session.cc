#include "src/services/zookeeper/api/session.h"

#include <algorithm>
#include <string>

#include "src/base/mutation.h"
#include "src/replication/replica/replica.h"
#include "src/services/zookeeper/api/authentication.h"
#include "src/services/zookeeper/machine/skipped_zxids.h"
#include "src/store/auth/login/digest.h"
#include "src/store/lease/query.h"

namespace cairn::zookeeper {

// Tools take an owner whose top byte is 128 or 255 for a container or a TTL node.
int64_t NewSessionId(Random& random) {
  return static_cast<int64_t>(random.Between(uint64_t{1} << 56, INT64_MAX));
}

Session::Session(Service& service, Connection& connection)
    : service_(service), connection_(connection) {
  JuteReader r(connection.inbox().front());
  const ConnectRequest request = ReadConnectRequest(r);
  const env::Duration timeout = std::clamp<env::Duration>(env::milliseconds(request.timeout_ms),
                                                          service.options.min_session_timeout,
                                                          service.options.max_session_timeout);
  Random& random = service.executor.random();
  command_ = {request.session, random.Next() | 1,
              static_cast<int32_t>(timeout / env::milliseconds(1))};
  says_read_only_ = request.read_only.has_value();
  if (request.session != 0) {
    kind_ = CommandKind::kAttach;
  } else {
    command_.session = NewSessionId(random);
  }
  const std::string& secret = service.copy.machine.ensemble().secret;
  if (!r.ok()) {
    connection.Close();
  } else if (kind_ == CommandKind::kAttach &&
             !auth::SameSecret(request.password, SessionPassword(secret, id()))) {
    Respond(/*timeout_ms=*/0);
  } else {
    AwaitZxid(request.last_zxid);
  }
}

env::Time Session::Deadline() const {
  return service_.executor.Now() + env::milliseconds(command_.timeout_ms);
}

// A client that has seen more than the whole cluster comes from another one. It must not go back in
// time.
void Session::AwaitZxid(int64_t seen) {
  connection_.facts().last_zxid = seen;
  if (seen <= service_.copy.machine.zxid()) return Propose();
  service_.copy.replica.ReadIndex(Deadline(), lifetime_.Guard([this, seen](const Status& status) {
    if (!connection_.open()) return;
    if (seen <= service_.copy.machine.zxid()) return Propose();
    if (status.ok()) service_.WarnOfLaterZxid(connection_.facts().peer, seen);
    connection_.Close();
  }));
}

void Session::Propose() {
  // The client has seen writes that a recovery has lost. It may believe that it holds a lock.
  if (kind_ == CommandKind::kAttach &&
      WasSkipped(service_.copy.machine.store(), connection_.facts().last_zxid))
    return Respond(/*timeout_ms=*/0);
  service_.copy.replica.Propose(Encode(kind_, command_), Deadline(),
                                lifetime_.Guard([this, proposed = service_.executor.BootTime()](
                                                    const Result<std::string>& reply) {
                                  if (!connection_.open()) return;
                                  if (!reply.ok()) return connection_.Fail();
                                  OnApplied(JuteReader(*reply).Int(), proposed);
                                }));
}

void Session::OnApplied(int32_t timeout_ms, env::Time proposed) {
  if (timeout_ms == 0) return Respond(timeout_ms);
  command_.timeout_ms = timeout_ms;
  lease_.emplace(env::milliseconds(timeout_ms), proposed, kind_ == CommandKind::kOpen);
  service_.Hold(id(), this);
  connection_.facts().session = id();
  connection_.facts().timeout_ms = timeout_ms;
  Respond(timeout_ms);
  KeepAlive();
  connection_.WorkLater();
}

void Session::Respond(int32_t timeout_ms) {
  const bool expired = timeout_ms == 0;
  const std::string password = expired
                                   ? std::string(kPasswordBytes, '\0')
                                   : SessionPassword(service_.copy.machine.ensemble().secret, id());
  JuteWriter w(&connection_.output());
  const size_t frame = w.BeginFrame();
  Write(w, ConnectResponse{timeout_ms, expired ? 0 : id(), password,
                           says_read_only_ ? std::optional(false) : std::nullopt});
  w.EndFrame(frame);
  connection_.Answered(1);
  if (expired) return connection_.Finish();
  connection_.Send();
}

void Session::OnHeard() {
  if (!lease_) return;
  lease_->OnHeard();
  KeepAlive();
}

void Session::OnTick() {
  if (lease_->Lapsed(service_.executor.BootTime()) && !MUTATION("zk-ping-without-leader")) {
    return connection_.open() && lease_->awaits_leader() ? connection_.Fail() : connection_.Close();
  }
  KeepAlive();
}

void Session::KeepAlive() {
  if (ended_ || !lease_->MaybeAsk(service_.executor.BootTime())) return;
  service_.copy.replica.AskLeader(
      lease::Encode(lease::Query{command::QueryKind::kKeepAlive, id()}), Deadline(),
      lifetime_.Guard([this](const Result<std::string>& answer) {
        const auto ttl = answer.ok() ? lease::DecodeKeepAliveAnswer(*answer) : std::nullopt;
        if (ttl == 0) return OnSessionLost();
        lease_->OnAnswer(ttl.has_value());
        if (!ttl) return;  // the next tick asks again
        KeepAlive();
        connection_.Send();
      }));
}

bool Session::MaySend() const {
  return !lease_ || ended_ || lease_->MaySend(service_.executor.BootTime()) ||
         MUTATION("zk-ping-without-leader");
}

void Session::OnSessionLost() {
  ended_ = true;
  if (!ending_) connection_.Close();
}

}  // namespace cairn::zookeeper
