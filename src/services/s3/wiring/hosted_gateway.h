// HostedGateway: the object store on a member, with S3's gateway on its data loops. Use it on the main
// loop.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/s3/wiring/gateways.h"

namespace cairn::s3 {

class EventDispatcher;

struct HostedGatewayOptions {
  objects::NodeOptions node{};         // `listen` also sets `writes`
  std::vector<env::Address> listen{};  // empty: the member has no gateway
  // These three are as in Gateways::Open.
  Gateways::Wrap wrap{};
  GatewayOptions gateway{};
  MemoryPool* pool = nullptr;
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
  bool has_gateway() const { return gateways_ != nullptr; }
  // Only with a gateway. Use it on the first data loop.
  const InnerPort& inner_port() const { return gateways_->inner_port(); }
  // About half a second old.
  GatewayStats stats() const { return gateways_ ? gateways_->stats() : GatewayStats(); }
  // Of the jobs on the main loop.
  void AddReports(background::JobReports* reports) const;
  // See Gateway. The disks serve on.
  void Shutdown(env::Duration grace, env::Task done);

 private:
  env::Executor& main_;
  const std::shared_ptr<objects::Node> node_;
  std::unique_ptr<EventDispatcher> events_;
  std::unique_ptr<Gateways> gateways_;
};

}  // namespace cairn::s3
