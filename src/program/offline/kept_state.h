// KeptState: the state of a member that does not run, with the entries of its log applied. This
// happens in memory; nothing in the folder changes. `cairn recover` uses it to say what it will
// keep before it changes anything.
//
// Its calls block. The caller must have locked the folder.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/cluster/apply/applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/env/env.h"
#include "src/program/offline/offline.h"
#include "src/services/etcd/state/machine.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"

namespace cairn::offline {

class KeptState {
 public:
  // Opens the state from its files. If they are damaged it begins empty, because the log holds
  // everything.
  static Result<std::unique_ptr<KeptState>> Open(env::Env env, const OfflineFolder& folder,
                                                 const Inspection& found);

  // Applies the log's entries up to `last`; store().applied() says how far it came. It stops
  // earlier at an entry that cannot be read or is unknown to this program. It also stops when the
  // changes exceed a quarter of the folder's memory.
  void Apply(LogIndex last);

  const mvcc::Store& store() const { return *store_; }
  const membership::Cluster& cluster() const { return cluster_; }

 private:
  KeptState(env::Env env, const OfflineFolder& folder, const datadir::Identity& identity,
            std::unique_ptr<mvcc::Store> store);
  void ApplyOne(const raft::Entry& entry);

  env::Env env_;
  const std::string log_folder_;
  const GroupId group_;
  const uint64_t most_bytes_;
  // Declared in order of use: each may use those above it.
  std::unique_ptr<mvcc::Store> store_;
  membership::Cluster cluster_;
  alarm::Alarms alarms_;
  auth::Directory directory_;
  lease::Lessor lessor_;
  version::Versions versions_;
  etcd::Machine machine_;
  apply::Applier applier_;
};

}  // namespace cairn::offline
