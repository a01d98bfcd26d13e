#include "src/operations/common/client_port.h"
#include "src/program/server/budgets.h"
#include "src/program/server/server.h"

namespace cairn::server {

Result<std::unique_ptr<http::Server>> AnswerProbes(env::Env env, const config::Config& config) {
  const auto trouble = [] {
    return "this process is no member yet: it has no data, and waits for the others; its log says "
           "why, and what to do";
  };
  const auto metrics = [speaks = config.speaks] {
    return etcd::MetricsPage(speaks, /*has_leader=*/false);
  };
  return AnswerProbes(env, config, {trouble, metrics});
}

Result<std::unique_ptr<http::Server>> AnswerProbes(env::Env env, const config::Config& config,
                                                   const etcd::Probes& probes) {
  http::Options options = operations::ToHttpOptions(config.etcd, HttpForMetrics(config));
  options.http2 = false;
  auto server = http::Server::Create(env, options);
  etcd::ServeProbes(*server, probes);
  const auto& urls =
      config.listen_metrics_urls.empty() ? config.listen_client_urls : config.listen_metrics_urls;
  for (const membership::Url& url : urls) {
    if (auto bound = server->Listen(url.ToAddress()); !bound.ok()) return bound.status();
  }
  return server;
}

}  // namespace cairn::server
