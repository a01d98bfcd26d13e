#include "src/services/volumes/state/invariants.h"

#include <algorithm>

#include "src/services/volumes/state/records.h"

namespace cairn::volumes {
namespace {

void AuditCommit(mvcc::Audit& audit, const Machine& machine) {
  const Snapshot& head = machine.head();
  const std::optional<Upload>& upload = machine.upload();
  const mvcc::Audit::Record* saved = audit.Find(kHeadKey);
  audit.Require(saved == nullptr ? head.commit.id == 0
                                 : saved->value == codec::Encode(head) &&
                                       saved->mod_revision == head.commit.revision,
                "a restart finds the same head");
  saved = audit.Find(kUploadKey);
  audit.Require(
      upload ? saved != nullptr && saved->value == codec::Encode(*upload) : saved == nullptr,
      "a restart finds the same upload");

  const bool commits = audit.Touched(kHeadKey);
  audit.Require(!upload || !commits, "an upload's base stays the head");
  audit.Require(upload || commits || !audit.Touched(kUploadKey),
                "an upload ends only with a new head: its own, or an empty commit");
  audit.Require(commits || audit.Touched(kUploadKey) || !audit.Touched("b"),
                "only commits and uploads change blocks");
}

void AuditBlocks(mvcc::Audit& audit, const Machine& machine) {
  for (const auto& [key, before] : audit.Changed("b")) {
    const mvcc::Audit::Record* now = audit.Find(key);
    const std::optional<BlockKey> block = BlockKey::Parse(key);
    audit.Require(block && (now == nullptr || DecodeBlockValue(*block, now->value).ok()),
                  "each block can be decoded", key);
  }
  const auto blocks = audit.Under("b");
  if (blocks.empty()) return;
  const std::optional<Upload>& upload = machine.upload();
  const uint64_t end =
      std::max<uint64_t>(BlocksIn(machine.head().size), upload ? upload->next_block : 0);
  const std::string& key = std::prev(blocks.end())->first;
  const std::optional<BlockKey> last = BlockKey::Parse(key);
  audit.Require(last && last->index() < end, "only an upload has blocks beyond the head's size",
                key);
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit, const mvcc::Store& store, const Machine& machine) {
  AuditCommit(audit, machine);
  AuditBlocks(audit, machine);
  audit.Require(store.CheckRevision(machine.head().commit.revision).ok(),
                "nothing is compacted beyond the head");
  for (const auto& [revision, end] : machine.pins())
    audit.Require(store.CheckRevision(revision).ok(), "nothing is compacted beyond a pin");
}

}  // namespace cairn::volumes
