// Recovery: reads a log directory and finds out what it holds and where it ends. It changes
// nothing. If the tail is torn, it returns repairs, which are made only after everything else was
// found intact.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/replication/wal/group_log.h"
#include "src/replication/wal/record_reader.h"

namespace cairn::wal {

struct SegmentInfo {
  uint64_t number = 0;
  uint64_t generation = 0;
  uint64_t bytes = 0;
};

struct RecoveredLog {
  uint64_t log_id = 0;
  std::map<GroupId, GroupLog> groups;
  // The configuration changes in the groups' logs whose data is intact.
  std::map<GroupId, std::map<LogIndex, raft::Entry>> confs;
  Expected next_record;
  uint8_t version = kOneGroupVersion;   // of the last record
  uint64_t first_segment = 0;           // the lowest that is needed
  std::optional<SegmentInfo> active;    // nullopt: there is no log here yet
  uint64_t tail = kFirstRecord;         // where the next record goes in `active`
  std::optional<SegmentInfo> prepared;  // the segment after `active`
  uint64_t highest_named = 0;           // from the file `log`; 0: there is none
  bool upgraded = false;                // likewise: see Wal::Upgrade
  bool last_is_mark = true;             // no written record lacks the confirmation of a mark
  std::vector<uint64_t> unneeded;       // segments to retire
  std::vector<std::string> spares;
  // The last record is always among them. The process may have died before its sync, or after a
  // failed one. Then the record is only in the page cache, and would never reach the disk.
  std::vector<Repair> repairs;
  // How many of them rewrite a damaged head. 0 unless `without_data` was set.
  size_t mends = 0;
};

// DataLoss: damage, with file, offset and kind. Other errors: the disk could not be read at all.
// `without_data`: see Options::go_on_without_data; the groups' logs then say what is lost.
Result<RecoveredLog> Recover(env::FileSystem& files, const std::string& directory,
                             bool without_data = false);

// Visits the entries [first, last] of a group, which the log holds, until `visit` returns false.
// For callers that have not opened the log: it reads the segments. DataLoss: the data of an entry
// is damaged. Other errors are those of Recover.
Status VisitEntries(env::FileSystem& files, const std::string& directory, const RecoveredLog& log,
                    GroupId group, LogIndex first, LogIndex last,
                    absl::FunctionRef<bool(const raft::Entry&)> visit);

// Makes the repairs durable.
Status MakeRepairs(env::FileSystem& files, const std::vector<Repair>& repairs);

}  // namespace cairn::wal
