// ClientPort: the port of etcd's clients. It also carries the calls of `cairn`'s commands, the status
// page and /metrics, and its users guard them. So the process owns it, and services build on it.
//
// Its servers are on the main loop. Make and open it before the other loops start.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/config/config.h"
#include "src/net/http/server.h"
#include "src/services/frontend/service.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/router/store_ports.h"

namespace cairn::operations {

class ClientPort {
 public:
  // What it asks and tells the process, from the next turn on. See router::EtcdFrontEndOptions.
  struct Hooks {
    // What another member last told of its addresses for a named store.
    std::function<std::vector<std::string>(NodeId member, GroupId store)> client_urls;
    std::function<void(GroupId)> backup_sent;
    router::MoreMetrics more_metrics;
    traffic::Meter* meter = nullptr;
  };

  // `env` is the main loop's. `config` outlives it.
  ClientPort(const env::Env& env, const config::Config& config, std::unique_ptr<http::Server> http);

  Status Open(member::HostView& host, const frontend::Budget& budget, const Hooks& hooks);
  // Serves /metrics, /health and the like at --listen-metrics-urls, and nothing else there.
  Status ServeMetrics(const http::Options& options);
  // Registers all of them with the default store, which judges each caller by its newest users.
  void Serve(const frontend::CallTable& calls);
  // As in frontend::Running, on the first group's loop.
  void Stop(env::Duration grace, env::Task done);
  void Describe(cairnpb::Vitals* vitals) const;

  router::EtcdFrontEnd& front_end() const { return *front_end_; }
  // Where clients reach a named store through this member.
  std::vector<std::string> ClientUrlsOf(const std::string& store) const {
    return config::ClientUrlsOf(config_.etcd, config_, store, store_ports_->OpenPortOf(store));
  }

 private:
  Status Listen();

  const env::Env env_;
  const config::Config& config_;
  member::HostView* first_ = nullptr;
  const std::unique_ptr<http::Server> http_;
  std::unique_ptr<http::Server> metrics_http_;  // null without --listen-metrics-urls
  std::unique_ptr<router::StorePorts> store_ports_;
  std::unique_ptr<router::EtcdFrontEnd> front_end_;
};

// Adds what every server for etcd's clients needs.
http::Options ToHttpOptions(const config::EtcdConfig& config, http::Options options);

}  // namespace cairn::operations
