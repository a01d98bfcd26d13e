// Inspects a member's folder while the member does not run, and works on it: `cairn verify` and
// `cairn recover`. See docs/operating/recovery.md.
//
// These calls block, and read all the data.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"
#include "src/cluster/member/groups/catalog.h"
#include "src/cluster/member/snapshots/snapshots.h"
#include "src/env/env.h"
#include "src/raft/types.h"
#include "src/replication/wal/wal.h"
#include "src/store/mvcc/codec.h"

namespace cairn::offline {

using datadir::FolderLock;
using datadir::OfflineFolder;

// The folder as a real member uses it. `memory_limit`: as in Config.
OfflineFolder RealFolder(const std::string& data_dir, const std::string& wal_dir,
                         uint64_t memory_limit);

// NotFound: there is no member. Unavailable: a member runs there.
Result<FolderLock> LockFolder(env::FileSystem& files, const OfflineFolder& folder);

// What a member's folder holds of one group.
struct GroupInspection {
  // ---- The log ----
  Status log;  // DataLoss: the first damage that was found
  // Whether it is known which entries exist. If not, the members below are empty.
  bool log_readable = false;
  raft::HardState hard_state;
  raft::LogShape shape;
  std::vector<LogIndex> lost;             // entries whose data is damaged
  std::map<LogIndex, raft::Entry> confs;  // membership changes whose data is intact
  std::optional<std::string> rejoin;
  // ---- The store ----
  Status store;  // DataLoss: damage
  std::optional<mvcc::DurablePoint> point;
  uint64_t store_bytes = 0;

  // The state can be rebuilt from the log, without other members.
  bool log_holds_all() const {
    return log_readable && lost.empty() && shape.base.index.value == 0 && !rejoin;
  }
  bool intact() const { return log.ok() && store.ok() && !rejoin; }
  // The highest entry up to which this member has the effects or the data of every entry.
  LogIndex usable() const;
};

// This member's copy of a named store.
struct CopyInspection : GroupInspection {
  std::string name;  // empty: the catalog is lost
};

// What a member's folder holds; the base is about the default store. The inspection changes
// nothing, except that a store's database may clean up after its last shutdown, as at any start.
struct Inspection : GroupInspection {
  datadir::Identity identity;
  Status identity_files;  // DataLoss: one of the two is damaged
  // The folder of the log is missing, empty or holds other things, and no request for readmission
  // says that the log was put aside. So the log may be elsewhere.
  bool log_may_be_elsewhere = false;
  member::Catalog catalog;  // empty if there is none
  Status catalog_file;      // DataLoss: it is damaged, in part or as a whole
  std::map<GroupId, CopyInspection> copies;

  bool whole() const;
};

// The caller must have locked the folder. Damage is reported in the Inspection. Errors mean that
// nothing is known:
//   DataLoss            the identity is damaged
//   FailedPrecondition  another program wrote the files, or they could not be looked for
//   Unimplemented       the same
//   others              from the file system
Result<Inspection> Inspect(env::Env env, const OfflineFolder& folder);
// Inspects the log only, for the default store and for the copies that `found` lists.
Status InspectLog(env::FileSystem& files, const OfflineFolder& folder, Inspection* found);
// Whether the log proves that the member's cluster never held a key, a lease or another member, so
// that starting over would lose nothing. False if that is uncertain, for instance while a member
// runs there.
bool IsUnused(env::FileSystem& files, const OfflineFolder& folder);
// An entry that the log holds, or its base.
raft::EntryId EntryAt(const raft::LogShape& log, LogIndex index);
// "912 (term 7)". Of two survivors, the one with the later term at the end of its log knows more.
std::string Text(raft::EntryId id);
// For people, with a verdict at the end.
std::string Describe(const Inspection& inspection);

}  // namespace cairn::offline
