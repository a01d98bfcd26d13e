// FolderWriter: writes the folder of a member that does not run, so that it begins a new history.
// A restore and an import fill an empty folder. A promotion replaces a member's stores and its log.
// A recovery keeps them, and appends to the log.
//
// Each leaves out the steps that it does not need. A step is durable before the next one begins,
// except that the stores are synced at the start of Finish.
//
// clang-format off
//   step                                        what a crash after it leaves
//   1. BeginNew: the mark `restoring`, a log    a folder that no start accepts, until step 8
//   2. RemoveLog, or PutLogAside                a member that has lost its log
//   3. OpenStore, for each store                states that no log continues yet
//   Finish:
//   4. the ids of the cluster and of a new log  with a new id: a member that its old peers refuse
//   5. the lineage                              such a member, even with the old id
//   6. each group's log, the first one's last   new histories, which the catalog may not know
//   7. the catalog                              the new member, perhaps with its rejoin request
//   8. the identity; then the marks go          the new member
// clang-format on
//
// Steps 4 and 5 precede the log, because a recovered member is a majority by itself. It must never
// tell its old peers, in their own cluster's name, that they were removed.
//
// After a crash, repeat all steps. Without step 1 the member can start in between, so whoever
// replaces its stores must prevent that, as a promotion does with its order.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"
#include "src/cluster/member/groups/catalog.h"
#include "src/env/env.h"
#include "src/env/routine.h"
#include "src/replication/wal/wal.h"

namespace cairn::datadir {

// How the log of one group goes on. All of it counts as committed.
struct LogStart {
  // A log without entries, for a state that is complete up to `applied`. Raft treats it as a log
  // that was compacted there.
  static LogStart After(GroupId group, raft::EntryId applied) {
    return {.group = group, .term = applied.term, .last = applied.index, .reset = applied};
  }
  void Add(std::string_view command);
  // With this entry, the member that has the `vote` is the whole configuration.
  void AddChange(const raft::ConfChange& change, std::string_view command = {});

  GroupId group;
  Term term;      // of the new entries
  LogIndex last;  // the entries after it are dropped; Add raises it
  NodeId vote = kNobody;
  std::optional<raft::EntryId> reset = {}, cut = {};  // as in wal::Write and Wal::Cut
  std::vector<raft::Entry> entries = {};
};

// What steps 4 to 8 write.
struct FolderPlan {
  std::optional<ClusterId> cluster = {};  // a new id
  // The lineage's next identity: one that is drawn here, or one that all members take unless it is 0.
  bool draws_lineage = false;
  uint64_t lineage = 0;
  // A store or a log holds a skip (src/cluster/apply/skip.h). A program that does not know skips
  // would apply the log in another way, so none may start here, or exchange entries with this member.
  bool skips = false;
  std::vector<LogStart> logs = {};         // without any, the work ends after step 5
  std::function<Status()> check_log = {};  // may read the closed log, after step 6
  std::optional<member::Catalog> catalog = {};
  // The peer URLs of a member that becomes the only voter.
  std::optional<std::vector<std::string>> alone_at = {};
};

class FolderWriter {
 public:
  // `identity`: who the member is, or would be at a first start without data. The caller has locked
  // the folder, unless it calls BeginNew.
  FolderWriter(env::Env env, OfflineFolder folder, Identity identity);
  FolderWriter(const FolderWriter&) = delete;
  FolderWriter& operator=(const FolderWriter&) = delete;
  // Leaves the files as a crash would.
  ~FolderWriter() = default;

  // Changes nothing. FailedPrecondition: the folder holds data, other than interrupted work.
  Status CheckNew();
  // Checks the same, and removes such work. Unavailable: another process uses the folder.
  Status BeginNew();
  // After BeginNew: for a temporary file, which the caller removes before Finish.
  std::string ScratchPath() const { return MarkPath() + ".scratch"; }

  // After either, Finish begins a new log.
  Status RemoveLog();
  Status PutLogAside(std::string_view why);

  // Makes the group's folder if it has none. Close the files before Finish or Abandon.
  Result<std::unique_ptr<mvcc::SortedFiles>> OpenStore(GroupId group);

  env::Routine<Status> Finish(const FolderPlan& plan);
  const Identity& identity() const { return identity_; }

  // After an error: removes what was written since BeginNew. Does nothing without that.
  void Abandon();

 private:
  std::string MarkPath() const { return member_ + "/" + std::string(kRestoreMark); }
  bool IsLogOfMark();
  Status Lock();
  Status ClearAllButMark();
  Status SyncStores();
  Status WriteIds(const FolderPlan& plan);
  Status WriteLineage(const FolderPlan& plan);
  Status OpenLog();
  env::Routine<Status> WriteLogs(const FolderPlan& plan);
  Status UpgradeLog();
  Status Complete(const FolderPlan& plan);

  const env::Env env_;
  env::FileSystem& files_;
  const OfflineFolder folder_;
  const std::string member_, log_folder_;
  Identity identity_;
  FolderLock locks_;
  bool marked_ = false;             // BeginNew has written something that is not complete
  bool log_is_gone_ = false;        // by step 2
  std::set<std::string> unsynced_;  // the folders of the stores that were opened
  std::unique_ptr<wal::Wal> log_;
};

// Removes the log's files, and nothing else that `folder` has.
Status RemoveLogFiles(env::FileSystem& files, const std::string& folder);

}  // namespace cairn::datadir
