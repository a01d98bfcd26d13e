// cairnpb.Stores (proto/cairn/stores.proto): what `cairn store` calls.
#pragma once

#include <memory>
#include <string>

#include "src/cluster/member/host.h"
#include "src/operations/status/status_service.h"
#include "src/services/frontend/service.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::stores {

class StoresService {
 public:
  struct Options {
    std::string groups_folder;
    member::FilesKind files;
    env::Duration request_timeout;
  };
  // Adds its calls. The references must outlive the result, and the loop
  // must not run in between.
  static std::unique_ptr<StoresService> Make(member::Host& host, router::EtcdFrontEnd& etcd,
                                             frontend::CallTable& calls,
                                             status::StatusService& status, const Options& options);
  virtual ~StoresService() = default;
};

}  // namespace cairn::stores
