// A way into a gateway from its own loop, without a socket. The console uses it, so that its uploads
// pass the same checks as those of any client. Use all of this on the gateway's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "src/env/network.h"
#include "src/env/routine.h"
#include "src/services/s3/protocol/client.h"

namespace cairn::s3 {

// The gateway's network. It passes everything on, and remembers who accepts connections.
class InnerPort final : public env::Network {
 public:
  InnerPort(env::Executor& executor, env::Network& outer) : executor_(executor), outer_(outer) {}

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override;
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return outer_.Connect(address);
  }

  env::Executor& executor() const { return executor_; }
  // Closes the stream if the gateway listens no more.
  void Accept(std::unique_ptr<env::Stream> stream) const;

 private:
  env::Executor& executor_;
  env::Network& outer_;
  std::weak_ptr<AcceptHandler> accept_;  // ends with its listener
};

// One HTTP request on a connection of its own. Destroying it closes the connection.
class InnerRequest {
 public:
  // Policies and the audit log see a client at `peer`.
  InnerRequest(const InnerPort& port, std::string peer, bool encrypted);
  InnerRequest(const InnerRequest&) = delete;
  InnerRequest& operator=(const InnerRequest&) = delete;
  ~InnerRequest();

  // Ends when the gateway has taken the bytes, or there is an outcome. After the `last` bytes, it
  // waits for the outcome. One call at a time.
  env::Routine<> Send(std::string bytes, bool last);
  // A refusal may come before the last bytes. Unavailable: the gateway has not answered.
  const std::optional<Result<ClientAnswer>>& outcome() const;

 private:
  struct Wire;
  class GatewayEnd;

  const std::shared_ptr<Wire> wire_;
};

}  // namespace cairn::s3
