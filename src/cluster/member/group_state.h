// GroupState: what one group has applied, as this member's disk holds it, and the parts that read
// and write it.
//
// A damaged state is rebuilt from the log if the log holds everything since the beginning.
// Otherwise another member has to send it. Until then the store is empty, and a stand-in replaces
// the applier (docs/internals/snapshots.md#damage).
#pragma once

#include <memory>
#include <optional>

#include "src/cluster/apply/applier.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/wal.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::member {

// The slow part of opening a state, which any thread may do.
struct GroupFiles {
  static GroupFiles Open(env::FileSystem& system, const GroupOptions& options);

  Status status;
  std::optional<mvcc::FilesHome> home;       // if it is known
  std::unique_ptr<mvcc::SortedFiles> files;  // null unless `status` is Ok
};

struct GroupState {
  // `log` is this process's open log. `only_copy`: no other member could send the state. DataLoss:
  // the state is damaged, and this member cannot repair it.
  static Result<std::unique_ptr<GroupState>> Open(env::Env env,
                                                  const placement::StoreRecord& record,
                                                  const HostOptions& host,
                                                  const GroupOptions& options, const wal::Wal& log,
                                                  mvcc::MemoryBudget& budget, GroupFiles files,
                                                  bool only_copy);
  GroupState(env::Env env, GroupId id, const StoreKind& kind, const HostOptions& host,
             const GroupOptions& options, mvcc::FilesHome where,
             std::unique_ptr<mvcc::Store> opened, mvcc::SortedFiles* its_files);

  replica::StateMachine& machine() { return stand_in ? *stand_in : *applier; }

  const GroupId group;
  // Each part uses only those above it.
  mvcc::FilesHome home;
  std::unique_ptr<mvcc::Store> store;
  mvcc::SortedFiles* const files;  // the store's; null if they are damaged
  mvcc::WatchHub watch_hub;
  membership::Cluster cluster;
  alarm::Alarms alarms;
  auth::Directory directory;
  lease::Lessor lessor;
  version::Versions versions;
  env::Task map_observer = [] {};  // see MachineParts::map_changed
  // Open makes these two once the leases are loaded.
  std::unique_ptr<apply::KindApplier> kind_applier;
  std::optional<apply::Applier> applier;

  // Not Ok: the state is damaged, for this reason, and is being fetched from another member.
  Status damage;
  std::unique_ptr<replica::StateMachine> stand_in;  // null unless the state is damaged
};

}  // namespace cairn::member
