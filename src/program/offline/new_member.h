// NewMember: makes the folder of a member whose cluster begins with data, for `cairn restore` and
// `cairn migrate`.
//
// All members of that cluster begin with the same state, after the same first entry of the log.
// Raft takes this for a log that was cut there.
//
// Until the member's identity is written, which is the last step, no start accepts the folder. So
// interrupted work can only be repeated.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/program/config/data_dir.h"
#include "src/program/offline/backup_history.h"
#include "src/program/offline/backup_records.h"
#include "src/program/offline/offline.h"
#include "src/replication/wal/wal.h"

namespace cairn::offline {

struct MemberSummary {
  std::string data_dir;
  config::Identity identity;
  mvcc::DurablePoint point;
  size_t leases = 0, users = 0, roles = 0, alarms = 0;
  bool authentication = false;
  std::vector<std::string> warnings = {};  // WarningsAbout
};
// What the member holds, and who it is. For people.
std::string Describe(const MemberSummary& member);
// Only who and where it is.
std::string DescribePlace(const MemberSummary& member);
// What to do after a restore. The member called `witness` needs none.
std::string NextSteps(const config::Identity& identity, const std::string& witness = "");

// Call Begin, fill history(), and call Finish; or fill files(), and call FinishWith. After any error, call Abandon.
class NewMember {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;  // runs once, in a later turn

  // `identity`: who the member would be at a first start without data.
  NewMember(env::Env env, OfflineFolder folder, config::Identity identity);
  NewMember(const NewMember&) = delete;
  NewMember& operator=(const NewMember&) = delete;
  // Cancels the work, and leaves the files as a crash would.
  ~NewMember();

  // Changes nothing. FailedPrecondition: the folder holds data, other than interrupted work.
  Status Check();
  // Checks the same. Unavailable: another process uses the folder.
  void Begin(Done done);

  // These three are valid from the end of Begin until Finish.
  History& history() { return *history_; }
  mvcc::SortedFiles& files() { return *files_; }
  // For a temporary file, which the caller removes before Finish.
  std::string ScratchPath() const;

  // `point` comes from History::Finish. `origin` is any text that identifies the state, and it
  // becomes part of the cluster's id. So members with other data, or with none, cannot pass for
  // members of this cluster.
  void Finish(const BackupRecords& records, const mvcc::DurablePoint& point,
              std::string_view origin, Done done);
  // `write` commits one more entry of the term 1. `groups` has the last entry of each other group
  // whose folder the caller has made durable.
  void FinishWith(absl::FunctionRef<void(mvcc::Store&)> write,
                  const std::map<GroupId, raft::EntryId>& groups, std::string_view origin,
                  Done done);
  const MemberSummary& summary() const { return summary_; }  // after Finish

  // Removes what was written.
  void Abandon();

 private:
  class Place;

  Status BeginLog();
  void BeginLogAfter(GroupId group, raft::EntryId last, wal::Wal::Done done);
  Status OpenFiles();
  void Flush();
  Status PutInPlace();
  void EndWith(const Status& so_far, Status (NewMember::*last_step)());

  env::Env env_;
  const OfflineFolder folder_;
  const std::unique_ptr<Place> place_;
  Done done_;
  bool begun_ = false;  // something was written that is not complete
  std::unique_ptr<wal::Wal> log_;
  std::string set_;                           // the folder of the store's files
  std::unique_ptr<mvcc::SortedFiles> files_;  // until the store owns them
  std::unique_ptr<History> history_;
  std::unique_ptr<mvcc::Store> store_;
  MemberSummary summary_;
  Lifetime lifetime_;
};

}  // namespace cairn::offline
