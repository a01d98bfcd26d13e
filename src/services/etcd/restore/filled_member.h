// FilledMember: a new member (src/cluster/datadir/new_member.h) whose default store gets the history
// and the records of an etcd.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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
  using Done = datadir::NewMember::Done;

  FilledMember(env::Env env, const datadir::OfflineFolder& folder, datadir::Identity identity);

  Status Check() { return member_.Check(); }
  void Begin(Done done);
  // These are valid from the end of Begin until Finish.
  History& history() { return *history_; }
  mvcc::SortedFiles& files() { return member_.files(); }
  std::string ScratchPath() const { return member_.ScratchPath(); }
  // `point` comes from History::Finish.
  void Finish(const BackupRecords& records, const mvcc::DurablePoint& point,
              std::string_view origin, Done done);
  const MemberSummary& summary() const { return summary_; }  // after Finish
  void Abandon();

 private:
  Random& random_;
  const uint64_t memory_;
  datadir::NewMember member_;
  std::optional<History> history_;  // uses the files of `member_`
  MemberSummary summary_;
};

}  // namespace cairn::etcd::restore
