// StatusFrontEnd: runs a member's monitor, and serves its report and the status page on the client
// port. docs/status.md lists the routes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/env/executor.h"
#include "src/http/server.h"
#include "src/member/host.h"
#include "src/server/etcd_front_end.h"

namespace cairn::server {

class StatusFrontEnd {
 public:
  // Registers its routes with `http`. The references must outlive the result. `name` is the member's, and `listed` is its --initial-cluster.
  static std::unique_ptr<StatusFrontEnd> Make(env::Executor& executor, member::Host& host,
                                              EtcdFrontEnd& etcd, http::Server& http,
                                              const std::string& name,
                                              const std::vector<membership::Member>& listed);
  virtual ~StatusFrontEnd() = default;
};

}  // namespace cairn::server
