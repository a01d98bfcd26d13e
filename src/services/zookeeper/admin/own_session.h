// OwnSession: a session of the super user that the member itself holds, without a connection.
#pragma once

#include <memory>
#include <vector>

#include "src/env/routine.h"
#include "src/services/zookeeper/api/service.h"
#include "src/services/zookeeper/client/calls.h"

namespace cairn::zookeeper {

class OwnSession {
 public:
  // `service` must outlive it.
  explicit OwnSession(Service& service);
  OwnSession(const OwnSession&) = delete;
  OwnSession& operator=(const OwnSession&) = delete;

  env::Future<Status> Open();
  // Carries out all writes in order. One call at a time. If one is refused, the error
  // names its path, and refusal() says why.
  env::Routine<Status> Write(std::vector<Call> writes);
  // Does not wait for the outcome.
  void Close();

  Error refusal() const { return refusal_; }

 private:
  std::string CommandFor(const std::vector<Call>& writes) const;
  env::Time Deadline() const;

  Service& service_;
  const SessionCommand session_;
  Error refusal_ = Error::kOk;
};

}  // namespace cairn::zookeeper
