// StoreKind: a kind of state machine, such as etcd's or ZooKeeper's. The process registers its kinds in
// HostOptions::kinds. docs/internals/adding.md, "A kind of store", has the steps.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/env/time.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_pass.h"

namespace cairn::member {

class HostView;
class StoreCopy;
struct GroupOptions;

// Every group has these parts. They outlive its state machine.
struct MachineParts {
  GroupId group;
  mvcc::Store& store;
  lease::Lessor& lessor;  // loaded
  alarm::Alarms& alarms;
  auth::Directory& directory;
  membership::Cluster& cluster;
  version::Versions& versions;
  // The first group's machine calls this inside each entry that changes the map of stores.
  std::function<void()> map_changed;
};

// A command for a group, to be proposed once a backup has fixed the state that it saves. It may get
// lost. Empty: there is none.
struct AfterSave {
  GroupId group = {};
  std::string command = {};
};
using BeforeSaveDone = std::function<void(const Status&, const AfterSave&)>;

struct StoreKind {
  // Runs whenever a group of this kind opens. If the group's state is damaged, the store is empty
  // and the machine gets no entries. DataLoss makes the group repair its state.
  //
  // The machine keeps all of its state in the store, so that snapshots, repair and comparison cover
  // it.
  std::function<Result<std::unique_ptr<apply::KindApplier>>(const MachineParts&)> make = {};
  // Changes the options for groups of this kind. May be empty.
  std::function<void(GroupOptions&)> adjust = {};
  // How the group's WatchHub encodes changes. A kind that never watches leaves it empty.
  mvcc::EventFormat events = {};
  // `cairn backup` saves all that is in the store. For each system record (SetSystem), this returns
  // the value that the restored store should have, for example without secrets or old members. It
  // runs on another thread. Empty: the records are saved as they are.
  std::function<std::string(std::string_view name, std::string_view value)> save = {};
  // Runs on the copy's loop before `cairn backup` reads it. It must commit an entry, so that the copy
  // is recent when `done` gets Ok. `done` runs at most once, and never inside the call. May be empty.
  std::function<void(HostView&, StoreCopy&, env::Time deadline, BeforeSaveDone done)> before_save =
      {};
  // A cluster has one such store, with the kind's name. Its loop is known before it exists, so its
  // service can live there: see HostView::OfKind.
  bool single = false;
};

}  // namespace cairn::member
