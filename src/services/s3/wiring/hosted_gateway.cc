#include "src/services/s3/wiring/hosted_gateway.h"

#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/services/s3/webhooks/dispatcher.h"

namespace cairn::s3 {

Result<std::unique_ptr<HostedGateway>> HostedGateway::Make(env::Loops& loops,
                                                           member::HostView& host,
                                                           HostedGatewayOptions options) {
  auto made = Build(loops, host, std::move(options));
  if (made.ok()) (*made)->node_->Start();
  return made;
}

Result<std::unique_ptr<HostedGateway>> HostedGateway::Build(env::Loops& loops,
                                                            member::HostView& host,
                                                            HostedGatewayOptions options) {
  options.node.writes |= !options.listen.empty();
  auto node = objects::Node::Make(loops, host, options.node);
  if (!node.ok()) return node.status();
  auto made = std::make_unique<HostedGateway>(loops.env().executor, *std::move(node));
  made->events_ = std::make_unique<EventDispatcher>(
      EventStore{loops.env(), made->node(), options.node.self, host.group().cluster().id(),
                 options.gateway.region, options.webhook_timeout});
  if (options.listen.empty()) return made;
  made->gateways_ = std::make_unique<Gateways>(made->main_, made->node().writers());
  const Status opened =
      made->gateways_->Open(options.listen, options.wrap, options.gateway, options.pool);
  if (!opened.ok()) return opened;
  return made;
}

HostedGateway::HostedGateway(env::Executor& main, std::unique_ptr<objects::Node> node)
    : main_(main), node_(std::move(node)) {}

HostedGateway::~HostedGateway() { node_->Stop(); }

void HostedGateway::AddReports(background::JobReports* reports) const {
  node_->AddReports(reports);
  events_->AddReports(reports);
}

void HostedGateway::Shutdown(env::Duration grace, env::Task done) {
  if (gateways_ == nullptr) return main_.Post(std::move(done));
  gateways_->Shutdown(grace, std::move(done));
}

}  // namespace cairn::s3
