#include "src/services/mount/cleaner/invariants.h"

#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/machine/keys.h"

namespace cairn::mount {
namespace {

// Operators check these rules too, so Fsck has their code:
//
// - Each entry names an inode of its type, and a path leads from the root to each named inode.
//
// - An inode counts its links, entries and xattrs, and has no bytes beyond its size.
//
// - The pieces of a chunk do not overlap, and lie in segments or inline data that exist.
//
// - A segment counts its live bytes, and the holds of snapshots.
//
// - No two live sessions hold a lock in modes that conflict.
//
// - The indexes and the sums, also those of subtrees, agree with the records.
void AuditRecords(mvcc::Audit& audit) {
  const FsckReport report = Fsck::OfRecords([&audit](std::string_view prefix, mvcc::Visitor visit) {
    for (const auto& [key, record] : audit.Under(prefix)) visit(record.View(key));
  });
  for (const std::string& line : report.lines)
    audit.Require(false, "the records agree with each other", line);
}

// Fsck sees only one revision, so it cannot know these.
void AuditNumbers(mvcc::Audit& audit, const Head& head) {
  audit.RequireNoFall(head.last_session, "no number of a session is used twice");
  audit.RequireNoFall(head.last_number, "no number of a grant is used twice");
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit) {
  if (!audit.Touched("")) return;
  Head head;
  if (const mvcc::Audit::Record* record = audit.Find(KeyOf(Table::kHead)))
    audit.Require(DecodeRecord(record->value, &head), "the head can be decoded");
  AuditNumbers(audit, head);
  if (!head.incomplete()) AuditRecords(audit);  // a clone gets its records over many entries
}

}  // namespace cairn::mount
