// What a migration takes from the database of a frozen etcd: the last changes, and everything that
// a watch does not carry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/operations/imports/etcd/replay.h"
#include "src/services/etcd/bolt/reader.h"
#include "src/services/etcd/restore/backup_records.h"
#include "src/store/mvcc/codec.h"

namespace cairn::etcd::migration {

// Whether the database belongs to a cluster with this member.
Result<bool> KnowsMember(const bolt::Reader& database, uint64_t member);

// A copy of a database's end. It is read first and applied later, because a live database is only
// known to be sound after the read.
struct Tail {
  restore::BackupRecords records;
  std::vector<backup::Record> changes;
  bool complete = true;  // otherwise further changes follow
};
// Reads on from the last change of `replay`.
Status ReadTail(const bolt::Reader& database, const Replay& replay, Tail* to,
                size_t most_bytes = 64 << 20);
// Aborted: the database does not prove that nothing is missing.
Status ApplyTail(const Tail& tail, Replay& replay);

// Removes the freeze. If `among_others`, it also removes all that may differ between new members.
void Settle(bool among_others, restore::BackupRecords* records);
// A hash of the state, except for its keys and values.
std::string Fingerprint(const restore::BackupRecords& records, const mvcc::DurablePoint& point);

}  // namespace cairn::etcd::migration
