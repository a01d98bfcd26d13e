// Gateways: one S3 gateway on each data loop of a process, all behind the same ports. Use it on its
// owner's loop, and destroy it after the data loops have stopped.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/client/writer.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

class InnerPort;

class Gateways {
 public:
  // Puts the gateway's TLS around the network of the first loop, with tls::Wrap.
  using Wrap = std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)>;

  // The first writer's loop is the owner's, or has not started.
  Gateways(env::Executor& owner, std::vector<objects::Writer> writers);
  Gateways(const Gateways&) = delete;
  Gateways& operator=(const Gateways&) = delete;
  ~Gateways();

  // Call this once. The loops divide the limits in `options`, and borrow memory from `pool`. That and
  // `wrap` may be null.
  Status Open(const std::vector<env::Address>& addresses, const Wrap& wrap,
              const GatewayOptions& options, MemoryPool* pool);
  // Use it on the first loop.
  const InnerPort& inner_port() const;
  // The sums of all loops; about half a second old.
  GatewayStats stats() const;
  // See Gateway. Call it once.
  void Shutdown(env::Duration grace, env::Task done);

 private:
  struct Loop;

  GatewayOptions OptionsOf(size_t loop, GatewayOptions whole, MemoryPool* pool) const;
  void Begin(size_t loop, std::unique_ptr<env::Network> tls, const GatewayOptions& options);
  void PostStats(size_t loop);

  env::Executor& owner_;
  const std::vector<objects::Writer> writers_;
  std::vector<GatewayStats> stats_;
  size_t stopping_ = 0;  // loops
  env::Task stopped_;
  Lifetime lifetime_;
  std::vector<Loop> loops_;  // each belongs to its loop
};

}  // namespace cairn::s3
