// How a connection gets to its loop. The main loop listens and accepts. TLS is a network around
// another one, and must run on the connection's loop. So every loop listens at the same address
// through such a wrapper, and these two networks lie beneath the wrappers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "src/env/network.h"

namespace cairn::http {

// On the main loop. It listens on `real`, but keeps the connections from its wrapper.
class Outlet final : public env::Network {
 public:
  explicit Outlet(env::Network& real) : real_(real) {}

  // Gets the connections of the next listener.
  void Prepare(AcceptHandler accept) { accept_ = std::move(accept); }
  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler) override {
    auto listener = real_.Listen(address, std::move(accept_));
    if (listener.ok()) last_bound_ = (*listener)->BoundTo();
    return listener;
  }
  const env::Address& last_bound() const { return last_bound_; }
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return real_.Connect(address);
  }

 private:
  env::Network& real_;
  AcceptHandler accept_;
  env::Address last_bound_;
};

// On a connection loop. Its listeners have no sockets: they get what the main loop has accepted.
class Inlet final : public env::Network {
 public:
  explicit Inlet(env::Network& real) : real_(real) {}

  // Names the next listener.
  void Prepare(uint32_t port, env::Address bound) {
    next_port_ = port;
    next_bound_ = std::move(bound);
  }
  Result<std::unique_ptr<env::Listener>> Listen(const env::Address&,
                                                AcceptHandler accept) override {
    ports_[next_port_] = std::move(accept);
    return std::unique_ptr<env::Listener>(std::make_unique<Port>(*this));
  }
  // Closes the stream if the listener is gone.
  void Accept(uint32_t port, std::unique_ptr<env::Stream> stream) {
    if (const auto found = ports_.find(port); found != ports_.end()) {
      found->second(std::move(stream));
    }
  }
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return real_.Connect(address);
  }

 private:
  class Port final : public env::Listener {
   public:
    explicit Port(Inlet& inlet)
        : inlet_(inlet), number_(inlet.next_port_), bound_(inlet.next_bound_) {}
    ~Port() override { inlet_.ports_.erase(number_); }
    env::Address BoundTo() const override { return bound_; }

   private:
    Inlet& inlet_;
    const uint32_t number_;
    const env::Address bound_;
  };

  env::Network& real_;
  std::map<uint32_t, AcceptHandler> ports_;
  uint32_t next_port_ = 0;
  env::Address next_bound_;
};

}  // namespace cairn::http
