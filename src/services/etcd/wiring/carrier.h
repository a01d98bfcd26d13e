// Carrier: etcd's service while it runs. Its port also carries the calls of `cairn status`, `store`
// and `backup`, the status page and /metrics, and its users guard them. So the process knows this
// one service beyond its interface, and cannot do without it.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "src/net/http/server.h"
#include "src/services/common/service.h"
#include "src/services/etcd/config/etcd_flags.h"
#include "src/services/etcd/wiring/etcd_front_end.h"

namespace cairn::etcd {

class Carrier final : public frontend::Running {
 public:
  // What it asks the process.
  struct Hooks {
    // What another member last told of its addresses for a named store.
    std::function<std::vector<std::string>(NodeId member, GroupId store)> client_urls;
    std::function<void(frontend::MetricsText*)> more_metrics;
  };

  // Call SetHooks before the loop runs again. `config` must outlive the result.
  static Result<std::unique_ptr<Running>> Start(const config::EtcdConfig& config,
                                                const frontend::Process& process);
  // `running` must come from Start.
  static Carrier& Of(Running& running) { return static_cast<Carrier&>(running); }

  void SetHooks(Hooks hooks) { hooks_ = std::move(hooks); }
  // Serves /metrics, /health and the like at more addresses, and nothing else there.
  Status ServeMetrics(std::span<const membership::Url> urls, const http::Options& options);

  EtcdFrontEnd& front_end() { return *front_end_; }
  const EtcdFrontEnd& front_end() const { return *front_end_; }
  const Limits& limits() const { return config_.limits; }
  // Where clients reach a named store through this member.
  std::vector<std::string> ClientUrlsOf(const std::string& store) const {
    return config::ClientUrlsOf(config_, member_, store);
  }

  void Stop(env::Duration grace, env::Task done) override;
  void Describe(cairnpb::Vitals* vitals) const override;
  void AddMetrics(frontend::MetricsText*) const override {}  // it writes the page itself

 private:
  Carrier(const config::EtcdConfig& config, const frontend::Process& process,
          std::unique_ptr<http::Server> http);
  Status MakeFrontEnd(const frontend::Process& process);
  Status Listen();

  const env::Env env_;
  const config::EtcdConfig& config_;
  const config::Common& member_;
  Hooks hooks_;
  const std::unique_ptr<http::Server> http_;
  std::unique_ptr<http::Server> metrics_http_;  // null without ServeMetrics
  std::unique_ptr<EtcdFrontEnd> front_end_;
};

// Adds what every server for etcd's clients needs.
http::Options ToHttpOptions(const config::EtcdConfig& config, http::Options options);
// `setup` must be that of etcd's service. In service.cc.
const config::EtcdConfig& ConfigOf(const frontend::Setup& setup);

}  // namespace cairn::etcd
