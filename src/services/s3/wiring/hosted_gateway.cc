#include "src/services/s3/wiring/hosted_gateway.h"

#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/host_view.h"
#include "src/services/s3/webhooks/dispatcher.h"
#include "src/services/s3/wiring/inner_port.h"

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
  if (Status s = options.listen.empty() ? OkStatus() : made->OpenGateway(options); !s.ok())
    return s;
  return made;
}

HostedGateway::HostedGateway(env::Executor& main, std::unique_ptr<objects::Node> node)
    : main_(main), node_(std::move(node)) {}

HostedGateway::~HostedGateway() { node_->Stop(); }

void HostedGateway::AddReports(background::JobReports* reports) const {
  node_->AddReports(reports);
  events_->AddReports(reports);
}

Status HostedGateway::OpenGateway(const HostedGatewayOptions& options) {
  const objects::Writer writer = node_->writer();
  if (options.wrap) {
    auto network = options.wrap(writer.env);
    if (!network.ok()) return network.status();
    network_ = *std::move(network);
  }
  inner_port_ =
      std::make_unique<InnerPort>(writer.env.executor, network_ ? *network_ : writer.env.network);
  const env::Env env{writer.env.executor, writer.env.files, *inner_port_};
  gateway_ = Gateway::Create(env, writer.client, writer.session, writer.extents, options.gateway);
  for (const env::Address& address : options.listen) {
    const Result<env::Address> bound = gateway_->Listen(address);
    if (!bound.ok()) return bound.status();
    log::Info("serving S3's clients", {{"address", bound->text}});
  }
  env.executor.Post([this] { PostStats(); });
  return OkStatus();
}

// On the data loop.
void HostedGateway::PostStats() {
  env::Executor& data = node_->writer().env.executor;
  data.Schedule(data.Now() + env::milliseconds(500), [this] { PostStats(); });
  main_.Post(
      lifetime_.Guard([this, now = gateway_->stats()]() mutable { stats_ = std::move(now); }));
}

void HostedGateway::Shutdown(env::Duration grace, env::Task done) {
  if (gateway_ == nullptr) return main_.Post(std::move(done));
  node_->writer().env.executor.Post([this, grace, done = std::move(done)]() mutable {
    gateway_->Shutdown(grace, [this, then = std::move(done)]() mutable {
      main_.Post(lifetime_.Guard(std::move(then)));
    });
  });
}

}  // namespace cairn::s3
