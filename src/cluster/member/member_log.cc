#include "src/cluster/member/member_log.h"

#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/env/disk_reads.h"
#include "src/replication/wal/segment_files.h"

namespace cairn::member {
namespace {

// The log is marked before any store gets tables. A release before 0.3 opens the log first, and so
// ends before it can take the tables for damage. A log that does not open stays as it is.
Result<std::unique_ptr<wal::Wal>> OpenUpgraded(env::Env env, const wal::Options& options) {
  auto log = wal::Wal::Open(env, options);
  if (!log.ok()) return log;
  const auto head = wal::ReadIdentity(env.files, options.directory);
  if (!head.ok()) return head.status();
  if (*head && (*head)->prefix.version == wal::kUpgradedVersion) return log;
  log->reset();
  if (Status s = wal::UpgradeIdentity(env.files, options.directory); !s.ok()) return s;
  return wal::Wal::Open(env, options);
}

}  // namespace

Result<std::unique_ptr<MemberLog>> MemberLog::Open(env::Env env, const HostOptions& options) {
  std::unique_ptr<MemberLog> log(new MemberLog(env, options));
  if (Status s = log->Start(); !s.ok()) return s;
  return log;
}

Status MemberLog::Start() {
  const std::string& folder = options_.wal.directory;
  const auto rejoin = FindRejoin(env_.files, folder);
  if (!rejoin.ok()) return rejoin.status();
  rejoining_ = rejoin->has_value();
  if (rejoining_) {
    // At a first start this is normal.
    log::Write(options_.had_log ? log::Level::kWarn : log::Level::kInfo,
               "this member votes and acknowledges once a leader has admitted it",
               {{"reason", **rejoin}});
    if (Status s = FinishPuttingAside(env_.files, folder); !s.ok()) return s;
  }
  const auto contents = InspectLogFolder(env_.files, folder);
  if (!contents.ok()) return contents.status();
  if (options_.had_log && !rejoining_ && !contents->has_head)
    return Replace("the log is gone: " + folder);
  if (!contents->has_log()) return Begin();
  Status opened = OpenWal(/*log_id=*/0);
  if (opened.code() != StatusCode::kDataLoss) return opened;
  // Damage counts only if it shows on a disk that works otherwise.
  const Status probed = env::ProbeDisk(env_.files, folder);
  if (probed.code() == StatusCode::kInternal && !MUTATION("outage-taken-for-damage")) return probed;
  opened = OpenWal(/*log_id=*/0);
  return opened.code() == StatusCode::kDataLoss ? Replace(opened.message()) : opened;
}

// The owner is recorded before the log exists. Otherwise this log could be taken for another
// member's, or another member's log for this one.
Status MemberLog::Begin() {
  const uint64_t log_id = wal::DrawLogId(env_.executor.random());
  if (Status s = options_.note_log(log_id); !s.ok()) return s;
  return OpenWal(log_id);
}

Status MemberLog::OpenWal(uint64_t log_id) {
  wal::Options options;
  options.directory = options_.wal.directory;
  options.log_id = log_id;
  options.segment_bytes = options_.wal.segment_bytes;
  options.inline_sync_bytes = options_.wal.inline_sync_bytes;
  options.go_on_without_data = true;
  auto wal = OpenUpgraded(env_, options);
  if (!wal.ok()) return wal.status();
  wal_ = std::move(wal).value();
  return OkStatus();
}

// Nobody knows what the old log held and promised.
Status MemberLog::Replace(const std::string& why) {
  if (options_.alone_at_start) {
    return {StatusCode::kDataLoss,
            why +
                "; there is no other member to fetch the log from: restore the data directory from "
                "a copy, or see `cairn help recover`"};
  }
  log::Error(
      "the log is damaged beyond repair; it is put aside, and this member neither votes nor "
      "acknowledges until a leader has readmitted it",
      {{"error", why}, {"put-aside", options_.wal.directory + "/" + std::string(kAsideName)}});
  if (Status s = PutLogAside(env_.files, options_.wal.directory, why, FurtherLog::kRemove);
      !s.ok()) {
    return s;
  }
  rejoining_ = true;
  return Begin();
}

Status MemberLog::BeginRejoin(const std::string& why) {
  if (Status s = RejoinAtNextStart(why); !s.ok()) return s;
  rejoining_ = true;
  return OkStatus();
}

Status MemberLog::RejoinAtNextStart(const std::string& why) {
  return NoteRejoin(env_.files, options_.wal.directory, why);
}

Status MemberLog::EndRejoin() {
  rejoining_ = false;
  return ForgetRejoin(env_.files, options_.wal.directory);
}

}  // namespace cairn::member
