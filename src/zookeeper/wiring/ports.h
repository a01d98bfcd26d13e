// Ports: all that --listen-zookeeper-urls adds to the process: the front end, its
// four-letter words and its admin pages.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "src/config/zookeeper_flags.h"
#include "src/http/server.h"
#include "src/zookeeper/admin/admin_server.h"
#include "src/zookeeper/wiring/hosted_front_end.h"

namespace cairn::zookeeper {

class Ports {
 public:
  // Takes half of the connections and of the memory out of `clients`, the options for etcd's.
  static Result<std::unique_ptr<Ports>> Open(const env::Env& env, member::Host& host, NodeId self,
                                             const config::Config& config, http::Options& clients);

  void Shutdown(env::Duration grace, env::Task done) {
    front_end_->Shutdown(grace, std::move(done));
  }

 private:
  Status ServePages(const env::Env& env, const config::ZooKeeperConfig& config,
                    http::Options& clients);

  Admin admin_;
  std::unique_ptr<HostedFrontEnd> front_end_;
  std::unique_ptr<AdminServer> pages_;  // null without --listen-zookeeper-admin-urls
};

}  // namespace cairn::zookeeper
