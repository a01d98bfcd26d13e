#include "src/operations/imports/etcd/final_state.h"

#include <algorithm>
#include <charconv>

#include "src/operations/imports/etcd/freeze.h"
#include "src/services/etcd/backup/sha256.h"

namespace cairn::etcd::migration {

Result<bool> KnowsMember(const bolt::Reader& database, uint64_t member) {
  bool known = false;
  const auto compare = [&](std::string_view key, std::string_view) {
    uint64_t id = 0;
    std::from_chars(key.data(), key.data() + key.size(), id, 16);
    known |= id == member;
    return OkStatus();
  };
  const Result<bool> visited = database.Visit(backup::kMembersBucket, compare);
  return visited.ok() ? known : visited;
}

Status ReadTail(const bolt::Reader& database, const Replay& replay, Tail* to, size_t most_bytes) {
  auto records = restore::ReadBackupRecords(database);
  if (!records.ok()) return records.status();
  *to = {.records = *std::move(records), .changes = {}};
  size_t bytes = 0;
  const auto copy = [&](std::string_view key, std::string_view value) {
    to->complete = bytes < most_bytes;
    if (!to->complete) return Status(StatusCode::kCancelled, "");
    to->changes.push_back({std::string(key), std::string(value)});
    if (backup::DecodeRevision(key) > replay.last()) bytes += key.size() + value.size();
    return OkStatus();
  };
  // The last revision is read again, to see that the database is not older than the replay.
  const std::string from = backup::EncodeRevision({replay.last().main, 0});
  const Status visited = database.Visit(backup::kKeyBucket, copy, from).status();
  return to->complete ? visited : OkStatus();
}

Status ApplyTail(const Tail& tail, Replay& replay) {
  if (Status s = CheckNotCorrupt(tail.records.alarms); !s.ok()) return s;
  const int64_t compacted = tail.records.compacted_revision;
  // Revision 1 has no changes, and a compaction may have removed those of its own revision.
  const bool older = tail.changes.empty() && replay.last().main > std::max<int64_t>(compacted, 1);
  if (older || !IsFrozen(tail.records.alarms)) {
    return {StatusCode::kAborted, "somebody has ended the freeze"};
  }
  if (compacted > replay.certain()) return replay.Overtaken();
  for (const backup::Record& record : tail.changes) {
    if (record.value.empty()) continue;  // the trace of --bump-revision
    const auto change = backup::DecodeChange(record.key, record.value);
    if (!change) return {StatusCode::kDataLoss, "a change in etcd's database cannot be read"};
    if (Status s = replay.Add(*change); !s.ok()) return s;
  }
  return OkStatus();
}

void Settle(bool among_others, restore::BackupRecords* records) {
  restore::DropFreeze(&records->alarms);
  if (!among_others) return;
  // A frozen etcd still makes checkpoints of leases. Without them, no lease ends too early.
  for (backup::Lease& lease : records->leases) lease.remaining = 0;
  // etcd may drop the deletions of the compacted revision itself. A member whose snapshot came
  // before the compaction has them, and another one does not. So none may keep that revision.
  if (records->compacted_revision > 0) ++records->compacted_revision;
}

std::string Fingerprint(const restore::BackupRecords& records, const mvcc::DurablePoint& point) {
  backup::Sha256 hash;
  hash.Add(mvcc::EncodeDurablePoint(point));
  hash.Add(auth::Encode(records.auth));
  const auto add = [&](const auto& all) {
    hash.Add(backup::EncodeNumber(all.size()));
    for (const auto& one : all) {
      const backup::Record record = backup::Encode(one);
      hash.Add(record.key + record.value);
    }
  };
  add(records.leases);
  add(records.alarms);
  add(records.users);
  add(records.roles);
  return hash.End();
}

}  // namespace cairn::etcd::migration
