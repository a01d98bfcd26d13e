// cairnpb.Backup (proto/cairn/backup.proto): what `cairn backup` calls. The default store judges the
// caller. Members then trust each other, so the users of a named store play no part.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "src/cluster/member/host.h"
#include "src/env/env.h"
#include "src/services/common/service.h"
#include "src/services/etcd/wiring/etcd_front_end.h"

namespace cairn::admin {

class BackupService {
 public:
  struct Options {
    NodeId self;
    std::map<std::string, member::StoreKind, std::less<>> kinds;
    env::Duration request_timeout;
    std::function<void()> saved;  // a client has written a whole backup
  };
  // Registers its methods with the default store. The references must outlive the result, and the loop
  // must not run in between.
  static std::unique_ptr<BackupService> Make(env::Executor& executor, member::Host& host,
                                             etcd::EtcdFrontEnd& etcd, const Options& options);
  virtual ~BackupService() = default;

  // The same methods, for the member itself.
  virtual std::vector<frontend::RootCall> Calls() = 0;
};

}  // namespace cairn::admin
