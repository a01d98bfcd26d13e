// HostedGateway: the object store on a member, with S3's gateway on its data loop. Use it on the main
// loop.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

class EventDispatcher;
class InnerPort;

struct HostedGatewayOptions {
  objects::NodeOptions node{};         // `listen` also sets `writes`
  std::vector<env::Address> listen{};  // empty: the member has no gateway
  // Puts the gateway's TLS around the network of the data loop. Null: no TLS.
  std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)> wrap{};
  GatewayOptions gateway{};
  env::Duration webhook_timeout = env::seconds(30);  // for each POST
};

class HostedGateway {
 public:
  // Makes the node, opens the gateway and starts both. Every member needs objects::AddStoreKind.
  // `loops` is used only during the call. `host` must outlive the result, but no further turn.
  static Result<std::unique_ptr<HostedGateway>> Make(env::Loops& loops, member::HostView& host,
                                                     HostedGatewayOptions options);
  // The same without the start, so that others can build on the node first.
  static Result<std::unique_ptr<HostedGateway>> Build(env::Loops& loops, member::HostView& host,
                                                      HostedGatewayOptions options);
  HostedGateway(env::Executor& main, std::unique_ptr<objects::Node> node);  // for Build
  ~HostedGateway();

  const std::shared_ptr<objects::Node>& shared_node() { return node_; }
  objects::Node& node() { return *node_; }
  bool has_gateway() const { return gateway_ != nullptr; }
  // Only with a gateway. Use it on the data loop.
  const InnerPort& inner_port() const { return *inner_port_; }
  // About half a second old.
  const GatewayStats& stats() const { return stats_; }
  // Of the jobs on the main loop.
  void AddReports(background::JobReports* reports) const;
  // See Gateway. The disks serve on.
  void Shutdown(env::Duration grace, env::Task done);

 private:
  Status OpenGateway(const HostedGatewayOptions& options);
  void PostStats();

  env::Executor& main_;
  GatewayStats stats_;
  Lifetime lifetime_;
  const std::shared_ptr<objects::Node> node_;
  std::unique_ptr<EventDispatcher> events_;
  // These three are the data loop's.
  std::unique_ptr<env::Network> network_;
  std::unique_ptr<InnerPort> inner_port_;
  std::unique_ptr<Gateway> gateway_;
};

}  // namespace cairn::s3
