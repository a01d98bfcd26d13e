// OwnSession: a session of the super user that the member itself holds, without a connection.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <vector>

#include "src/base/lifetime.h"
#include "src/services/zookeeper/api/service.h"
#include "src/services/zookeeper/client/calls.h"

namespace cairn::zookeeper {

class OwnSession {
 public:
  // Never runs inside the call that takes it, or after the session's destruction.
  using Done = absl::AnyInvocable<void(const Status&)>;

  // `service` must outlive it.
  explicit OwnSession(Service& service);
  OwnSession(const OwnSession&) = delete;
  OwnSession& operator=(const OwnSession&) = delete;

  void Open(Done done);
  // Carries out all writes in order. One call at a time. If one is refused, `done` gets an error
  // that names its path, and refusal() says why.
  void Write(std::vector<Call> writes, Done done);
  // Does not wait for the outcome.
  void Close();

  Error refusal() const { return refusal_; }

 private:
  std::string CommandFor(const std::vector<Call>& writes) const;
  env::Time Deadline() const;

  Service& service_;
  const SessionCommand session_;
  Error refusal_ = Error::kOk;
  Lifetime lifetime_;
};

}  // namespace cairn::zookeeper
