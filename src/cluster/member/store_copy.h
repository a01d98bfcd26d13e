// StoreCopy: this member's copy of a store, as a service sees it. It belongs to one loop, and is
// valid there from GroupObserver::OnOpened to OnClosing. Other loops use a StoreHandle.
#pragma once

#include <string>

#include "src/cluster/apply/applier.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/placement/store_map.h"
#include "src/cluster/version/versions.h"
#include "src/env/env.h"
#include "src/replication/replica/replica.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/command/query_kind.h"
#include "src/store/mvcc/observer_list.h"
#include "src/store/mvcc/store.h"

namespace cairn::background {
class Board;
}
namespace cairn::mvcc {
class SortedFiles;
}

namespace cairn::member {

class StoreCopy {
 public:
  virtual const placement::StoreRecord& record() const = 0;
  GroupId id() const { return record().group; }
  const std::string& name() const { return record().name; }
  const std::string& kind() const { return record().kind; }
  // Differs from store to store. A restore and a recovery change it.
  virtual ClusterId cluster_id() const = 0;
  // Of its loop. The executor drops all tasks and timers when the copy closes.
  virtual env::Env env() const = 0;
  // For the reports of its background jobs.
  virtual background::Board& board() const = 0;

  // Whether new calls of clients should go to this copy. False while it is damaged or catching up
  // after a move, and shortly before a move takes it out of the group. A named store also waits for
  // version::kOldestServed.
  virtual bool serves() const = 0;
  // Not Ok: the state is damaged, for this reason, and is being fetched from another member.
  virtual const Status& damage() const = 0;
  // A client's read has failed. Takes any status, and has damage repaired.
  virtual void OnReadFailed(const Status& why) = 0;

  // ---- Its log

  // Its requests wait for version::kOldestServed: see FormatGate.
  virtual replica::Replica& replica() = 0;
  // Called when the leader changes or the replica stops.
  virtual mvcc::ObserverList<>& replica_observers() = 0;
  // Lets a service answer the queries to the leader (Replica::AskLeader) that begin with the byte
  // `kind`. It takes one of the numbers of its commands. A null handler ends that.
  virtual void SetQueryHandler(command::QueryKind kind, replica::Replica::QueryHandler handler) = 0;

  // ---- Its state

  virtual mvcc::Store& store() = 0;
  // The store's files, from which a worker may read ahead. Null if they are damaged.
  virtual mvcc::SortedFiles* files() = 0;
  // The machine that StoreKind::make has returned, and what gives it the entries.
  virtual apply::KindApplier& kind_applier() = 0;
  virtual apply::Applier& applier() = 0;
  virtual alarm::Alarms& alarms() = 0;
  virtual auth::Directory& directory() = 0;
  virtual const version::Versions& versions() const = 0;

 protected:
  ~StoreCopy() = default;
};

}  // namespace cairn::member
