// StoreKind: a kind of state machine that stands beside etcd's. The process registers its kinds in
// HostOptions::kinds. docs/adding.md, "A kind of store", has the steps.
#pragma once

#include <functional>
#include <memory>

#include "src/alarm/alarms.h"
#include "src/apply/kind_applier.h"
#include "src/base/status.h"
#include "src/lease/lessor.h"
#include "src/mvcc/store.h"

namespace cairn::member {

struct GroupOptions;

// What every group has. All of it outlives the state machine.
struct MachineParts {
  mvcc::Store& store;
  lease::Lessor& lessor;  // loaded
  alarm::Alarms& alarms;
  // etcd's state machine. Pass it the commands for alarms, compaction and the time of leases.
  apply::CommandApplier& common;
};

struct StoreKind {
  // Runs whenever a group of this kind opens. If the group's state is damaged, the store is empty
  // and the machine gets no entries. DataLoss makes the group repair its state.
  //
  // The machine keeps all of its state in the store, so that snapshots, repair and comparison cover
  // it.
  std::function<Result<std::unique_ptr<apply::KindApplier>>(const MachineParts&)> make = {};
  // Changes the options for groups of this kind. May be empty.
  std::function<void(GroupOptions&)> adjust = {};
};

}  // namespace cairn::member
