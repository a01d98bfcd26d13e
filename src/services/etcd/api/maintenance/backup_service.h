// etcdserverpb.Maintenance.Snapshot: sends a backup, which `etcdctl snapshot save` writes to a file.
//
// One piece of the backup is on its way to the client, and one more is prepared. So a slow client
// costs little memory. A client that takes nothing for a while loses the backup, because it keeps
// files from being removed.
#pragma once

#include <functional>
#include <memory>

#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/backup/backups.h"
#include "src/services/frontend/catch_up.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class BackupService {
 public:
  // `timeout`: if the client takes nothing for this long, the call ends.
  BackupService(Methods& methods, const Callers& callers, env::Executor& executor,
                mvcc::Store& store, const frontend::CatchUp& catch_up,
                std::shared_ptr<frontend::SliceQueue> slices, env::Duration timeout,
                const backup::Source& source);
  BackupService(const BackupService&) = delete;
  BackupService& operator=(const BackupService&) = delete;

 private:
  class Call;

  std::unique_ptr<http::StreamHandler> Open(const http::CallInfo& info, http::StreamCall call);

  const Methods& methods_;
  const Callers& callers_;
  const frontend::CatchUp& catch_up_;
  const std::shared_ptr<frontend::SliceQueue> slices_;
  const env::Duration timeout_;
  const std::function<void()> check_store_, sent_;
  backup::Backups backups_;
};

}  // namespace cairn::etcd
