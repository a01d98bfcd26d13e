// AdminServer: ZooKeeper's admin pages over HTTP, below /commands.
#pragma once

#include <memory>

#include "src/net/http/server.h"
#include "src/services/zookeeper/admin/admin.h"

namespace cairn::zookeeper {

class AdminServer {
 public:
  // `admin` and `facts` must outlive the server.
  static std::unique_ptr<AdminServer> Create(const env::Env& env, http::Options options,
                                             const Admin& admin, Facts& facts);
  virtual ~AdminServer() = default;

  // Returns the address in use.
  virtual Result<env::Address> Listen(const env::Address& address) = 0;
};

}  // namespace cairn::zookeeper
