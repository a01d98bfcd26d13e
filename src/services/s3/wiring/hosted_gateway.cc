#include "src/services/s3/wiring/hosted_gateway.h"

#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/services/s3/webhooks/dispatcher.h"

namespace cairn::s3 {

Result<std::unique_ptr<HostedGateway>> HostedGateway::Make(const env::Env& env,
                                                           std::shared_ptr<objects::Node> node,
                                                           const HostedGatewayOptions& options) {
  auto made = std::make_unique<HostedGateway>(std::move(node));
  made->events_ = std::make_unique<EventDispatcher>(
      EventStore{env, made->node(), options.gateway.region, options.webhook_timeout});
  if (options.listen.empty()) return made;
  made->gateways_ = std::make_unique<Gateways>(env.executor, made->node().writers());
  const Status opened =
      made->gateways_->Open(options.listen, options.wrap, options.gateway, options.pool);
  if (!opened.ok()) return opened;
  return made;
}

HostedGateway::HostedGateway(std::shared_ptr<objects::Node> node) : node_(std::move(node)) {}

HostedGateway::~HostedGateway() { node_->Stop(); }

void HostedGateway::Shutdown(env::Duration grace, env::Task done) {
  if (gateways_ == nullptr) return node_->host().executor().Post(std::move(done));
  gateways_->Shutdown(grace, std::move(done));
}

}  // namespace cairn::s3
