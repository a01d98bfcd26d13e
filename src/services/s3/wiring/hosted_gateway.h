// HostedGateway: what S3 builds on a member's part of the object store: its gateway on the data loops,
// and the webhooks. Use it on the loop of the store `files`.
#pragma once

#include <memory>
#include <vector>

#include "src/objects/node/node.h"
#include "src/services/s3/wiring/gateways.h"

namespace cairn::s3 {

class EventDispatcher;

struct HostedGatewayOptions {
  std::vector<env::Address> listen{};  // empty: the member has no gateway
  // These three are as in Gateways::Open.
  Gateways::Wrap wrap{};
  GatewayOptions gateway{};
  MemoryPool* pool = nullptr;
  env::Duration webhook_timeout = env::seconds(30);  // for each POST
};

class HostedGateway {
 public:
  // `env` is that of the store's loop, without TLS. `node` has not started. A gateway needs its Writer.
  static Result<std::unique_ptr<HostedGateway>> Make(const env::Env& env,
                                                     std::shared_ptr<objects::Node> node,
                                                     const HostedGatewayOptions& options);
  explicit HostedGateway(std::shared_ptr<objects::Node> node);  // for Make
  // Stops the node.
  ~HostedGateway();

  objects::Node& node() { return *node_; }
  bool has_gateway() const { return gateways_ != nullptr; }
  // Only with a gateway. Use it on the first data loop.
  const InnerPort& inner_port() const { return gateways_->inner_port(); }
  // Only with a gateway. About half a second old.
  GatewayStats stats() const { return gateways_->stats(); }
  // See Gateway. The disks serve on.
  void Shutdown(env::Duration grace, env::Task done);

 private:
  const std::shared_ptr<objects::Node> node_;
  std::unique_ptr<EventDispatcher> events_;
  std::unique_ptr<Gateways> gateways_;
};

}  // namespace cairn::s3
