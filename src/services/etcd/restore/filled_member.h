// FilledMember: a new member (src/cluster/datadir/new_member.h) whose default store gets the history
// and the records of an etcd.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/datadir/folder_writer.h"
#include "src/cluster/datadir/new_member.h"
#include "src/services/etcd/restore/backup_history.h"
#include "src/services/etcd/restore/backup_records.h"

namespace cairn::etcd::restore {

struct MemberSummary : datadir::MadeMember {
  mvcc::DurablePoint point;
  size_t leases = 0, users = 0, roles = 0, alarms = 0;
  bool authentication = false;
  std::vector<std::string> warnings = {};  // WarningsAbout
};
// What the member holds, and who it is. For people.
std::string Describe(const MemberSummary& member);

// Call Begin, fill history(), and call Finish. After any error, call Abandon.
class FilledMember {
 public:
  // `identity`: who the member would be at a first start without data.
  FilledMember(env::Env env, const datadir::OfflineFolder& folder, datadir::Identity identity);

  Status Check() { return writer_.CheckNew(); }
  Status Begin();
  // These are valid from Begin until Finish.
  History& history() { return *history_; }
  std::string ScratchPath() const { return writer_.ScratchPath(); }
  // `point` comes from History::Finish. `skips`: as in datadir::RestoreOptions.
  env::Routine<Result<MemberSummary>> Finish(const BackupRecords& records, mvcc::DurablePoint point,
                                             ClusterId cluster, bool skips);
  void Abandon();

 private:
  env::Executor& executor_;
  const datadir::OfflineFolder folder_;
  datadir::FolderWriter writer_;
  std::unique_ptr<mvcc::SortedFiles> files_;  // until the store owns them
  std::optional<History> history_;            // uses `files_`
};

}  // namespace cairn::etcd::restore
