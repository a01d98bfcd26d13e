// StatusService: runs a member's monitor, and serves its report and the status page on the client
// port. docs/status.md lists the routes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/config/config.h"
#include "src/env/executor.h"
#include "src/etcd/wiring/etcd_front_end.h"
#include "src/http/server.h"
#include "src/member/host.h"

namespace cairnpb {
class Report;
}

namespace cairn::admin {

class StatusService {
 public:
  // Registers its routes with the default store. The references must outlive the result. `name` is
  // the member's.
  static std::unique_ptr<StatusService> Make(env::Executor& executor, member::Host& host,
                                             etcd::EtcdFrontEnd& etcd, http::Server& http,
                                             const std::string& name, const config::Config& config);
  virtual ~StatusService() = default;

  // The report, with all stores.
  virtual cairnpb::Report Look() = 0;
  // What another member last told of its addresses for a named store.
  virtual std::vector<std::string> ClientUrls(NodeId member, GroupId group) const = 0;
};

}  // namespace cairn::admin
