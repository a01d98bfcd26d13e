#pragma once

#include <functional>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/member/snapshots/snapshot_link.h"
#include "src/cluster/member/snapshots/snapshot_options.h"
#include "src/env/env.h"
#include "src/replication/replica/replica.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/store.h"

namespace cairn::member {

// The member as the parts of Snapshots see it. They share one object, which outlives them.
struct SnapshotMember {
  env::Env env;
  GroupId group;
  SnapshotOptions options;
  FilesKind kind;  // of the sets of files in `home`
  mvcc::FilesHome& home;
  mvcc::Store& store;
  replica::Replica& replica;
  raft::ConfState first_conf;  // of the group, before any change
  SnapshotLink& link;
  env::Worker& worker;
  // The files in use have changed under the group: it closes in a later turn, and opens again.
  std::function<void()> reopen;
  // A copy of the files in use is damaged, so the files themselves may be, too.
  std::function<void()> check_store;

  env::Time Now() const { return env.executor.Now(); }
};

}  // namespace cairn::member
