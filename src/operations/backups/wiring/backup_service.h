// cairnpb.Backup (proto/cairn/backup.proto): what `cairn backup` calls. The default store judges the
// caller. Members then trust each other, so the users of a named store play no part.
#pragma once

#include <functional>
#include <memory>

#include "src/cluster/member/host.h"
#include "src/services/frontend/service.h"

namespace cairn::backup {

class BackupService {
 public:
  struct Options {
    env::Duration request_timeout;
    std::function<void()> saved;  // a client has written a whole backup
  };
  // Adds its calls. The references must outlive the result, and the loop
  // must not run in between.
  static std::unique_ptr<BackupService> Make(member::Host& host, frontend::CallTable& calls,
                                             const Options& options);
  virtual ~BackupService() = default;
};

}  // namespace cairn::backup
