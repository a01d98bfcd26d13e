// The parts of a member that the etcd API works with. EtcdApi gives each service those that it
// uses. Only /metrics shows something of nearly all of them.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/alarm/alarms.h"
#include "src/apply/applier.h"
#include "src/auth/directory.h"
#include "src/auth/login/login.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/executor.h"
#include "src/etcd/api/budgets.h"
#include "src/etcd/backup/backups.h"
#include "src/etcd/state/machine.h"
#include "src/http/server.h"
#include "src/lease/keeper.h"
#include "src/lease/lessor.h"
#include "src/membership/cluster.h"
#include "src/mvcc/store.h"
#include "src/mvcc/watch_hub.h"
#include "src/replica/replica.h"
#include "src/version/versions.h"

namespace cairn::etcd {

struct Parts {
  env::Executor& executor;
  replica::Replica& replica;
  mvcc::Store& store;
  mvcc::WatchHub& watch_hub;
  const membership::Cluster& cluster;
  const alarm::Alarms& alarms;
  auth::Directory& directory;
  const version::Versions& versions;
  const lease::Lessor& lessor;
  const lease::Keeper& keeper;
  Machine& machine;
  apply::Applier& applier;
  auth::Login& login;
  http::Routes& server;
  NodeId self;
  backup::Source backup = {};
  // Called for each failed read of the store, whatever the reason. May be empty.
  std::function<void(const Status&)> read_failed = {};
  std::shared_ptr<Budgets> budgets = nullptr;  // null: this API has its own
  // Both are empty for the default store. A named one lists the members that have a copy of it.
  std::string store_name = {};
  std::function<std::vector<membership::Member>()> copies = {};
  // While this is true, calls that require a leader wait for one instead of failing.
  std::function<bool()> expects_leader = [] { return false; };
};

}  // namespace cairn::etcd
