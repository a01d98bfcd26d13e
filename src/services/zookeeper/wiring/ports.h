// Ports: all that --listen-zookeeper-urls adds to the process: the front end, its
// four-letter words and its admin pages.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/net/http/server.h"
#include "src/services/zookeeper/admin/admin_server.h"
#include "src/services/zookeeper/wiring/hosted_front_end.h"

namespace cairn::zookeeper {

class Ports {
 public:
  struct Settings {
    std::vector<env::Address> listen{}, listen_pages{};
    std::optional<std::string> advertise{};  // as in HostedFrontEndOptions
    Options options{};
    AdminSettings admin{};
    int64_t quota_bytes = 0;  // 0: the default
  };
  struct Limits {
    size_t connections = 0;
    size_t memory_bytes = 0;  // for the requests and replies of all connections
    http::Options pages;      // of the admin server
  };
  static Result<std::unique_ptr<Ports>> Open(const env::Env& env, member::Host& host, NodeId self,
                                             const Settings& settings, const Limits& limits);

  // `sent` runs whenever the admin pages have sent a whole snapshot.
  void ObserveSnapshots(std::function<void()> sent) { admin_.snapshot_sent = std::move(sent); }
  void Shutdown(env::Duration grace, env::Task done) {
    front_end_->Shutdown(grace, std::move(done));
  }

 private:
  Status ServePages(const env::Env& env, const std::vector<env::Address>& addresses,
                    const http::Options& options);

  Admin admin_;
  std::unique_ptr<HostedFrontEnd> front_end_;
  std::unique_ptr<AdminServer> pages_;  // null without --listen-zookeeper-admin-urls
};

}  // namespace cairn::zookeeper
