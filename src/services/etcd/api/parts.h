// The parts of a member that the etcd API works with. EtcdApi gives each service those that it
// uses. Only /metrics shows something of nearly all of them.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/apply/applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/auth_service.h"
#include "src/services/etcd/api/budgets.h"
#include "src/services/etcd/api/locks/lock_claims.h"
#include "src/services/etcd/backup/backups.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/frontend/proposer.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/login/login.h"
#include "src/store/lease/keeper.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

// For a group that has the users and leases of a store, but not its keys. Empty for all others.
struct KeysElsewhere {
  frontend::Proposer::OtherWay propose = {};
  // Takes the calls that locks and elections make. These name the store as their site.
  http::Routes* server = nullptr;
  LockClaims::AwaitTurn await_turn = {};
};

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
  KeysElsewhere elsewhere = {};
  AwaitUserCopies await_user_copies = {};  // only for the default store
  // Whether the default store's authentication is off. Only a named store asks.
  std::function<bool()> cluster_is_open = [] { return false; };
};

}  // namespace cairn::etcd
