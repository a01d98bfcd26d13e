// ExtentTable: the extents and their copies. An entry changes them in memory. Save writes each once,
// and brings all indexes and counters in line, so no rule here has to think of those.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "src/base/status.h"
#include "src/objects/ledger/node_table.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {

// A drain can lower the number of copies while an extent waits for a repair. The extent then has
// enough, but its record has not changed, so nothing would remove its damaged copy, or the pending
// one of a failed try. This finds those. EndCopy with `cancels` hands them to the collector.
bool IsLeftOver(const pb::ExtentRecord& extent, const pb::Copy& copy, const NodeRecords& nodes);

// Whether Collected would drop a copy that may have no successor. Suppose that a drain leaves one
// copy of two, and the other is damaged. No repair runs then, but the damaged copy may have a block
// that has rotted in the good one. A record does not say whether a copy was replaced, so this holds
// whenever fewer than kMaxCopies stay. A stripe never needs fewer fragments than it had.
bool NeedsReadBeforeDrop(const pb::ExtentRecord& extent, const NodeRecords& nodes);

class ExtentTable {
 public:
  using Command = pb::LedgerCommand;

  ExtentTable(LedgerTxn& txn, NodeTable& nodes) : txn_(txn), nodes_(nodes) {}

  // Null: there is no such extent. Valid until Save.
  const pb::ExtentRecord* Find(uint64_t extent);
  // Returns its number. Errors are as for PlaceNewExtent.
  Result<uint64_t> Create(const Command::CreateExtent& request);
  void Seal(const Command::Seal& seal);
  void Release(uint64_t extent);
  void AddReference(uint64_t extent);
  // Without the reference's slice, all of the extent is collected at once.
  void RemoveReference(uint64_t extent, const pb::Slice* slice = nullptr);

  // For a standby (following.h). Adopt gives an extent of the followed site a sealed record. If it
  // `keeps` the extent, that has one more reference until EndAdoption.
  void Adopt(uint64_t extent, const pb::ExtentRecord& theirs, bool keeps);
  void EndAdoption(uint64_t extent, bool grows);
  // Its copies may lack a block that has just become live.
  void Outdate(uint64_t extent);

  void Damage(const Command::Damage& damage);
  void NoteLoss(const Command::Loss& loss);
  void Survey(const Command::Survey& survey);
  // Returns the generation of the pending copy, or 0 if a move needs none.
  Result<uint32_t> BeginCopy(const Command::BeginCopy& begin);
  void EndCopy(const Command::EndCopy& end);
  Status Recode(const Command::Recode& recode, pb::LedgerReply* reply);
  void Collected(const Command::Collected::Item& item);

  // At the end of an entry, before NodeTable::Save.
  void Save();

 private:
  // What the indexes and counters say of an extent.
  struct Indexed {
    static constexpr uint32_t kDead = UINT32_MAX;
    uint32_t good = kDead;          // at most kMaxCopies
    uint32_t weak = kDead;          // its good copies, if the repair should look at it
    std::vector<uint64_t> disks;    // sorted, each once
    std::vector<uint64_t> dropped;  // those of them that have only dropped copies
    bool waiting = false;
    bool moving = false;
    bool recoding = false;
    bool other_parity = false;
    uint32_t reclaimable = 0;
    pb::Stripe stripe;              // or the spread of its copies
    std::vector<uint64_t> keepers;  // the disks of the copies that count
    uint32_t blocks = 0;
    bool unswept = false;
    bool tallied = false;
    pb::Stripe tally;
    std::vector<uint64_t> good_disks;  // only if it is tallied
  };
  struct Entry {
    pb::ExtentRecord record;
    Indexed stored;
    bool changed = false;
    bool collect = false;  // it may have garbage now, anywhere
  };

  static Indexed IndexOf(const pb::ExtentRecord& record);
  Entry* Load(uint64_t extent);
  Entry* Change(uint64_t extent);
  // For an extent that another record names.
  Entry* ChangeNamed(uint64_t extent);
  void SurveyFiles(uint64_t disk, const Command::Survey::Item& item, Entry* entry);
  Result<uint32_t> BeginMove(const Command::BeginCopy& begin);
  Status BeginRecode(Command::Recode recode, Entry* entry, pb::LedgerReply* reply);
  Status RefillStripe(Command::Recode recode, Entry* entry);
  void Tally(const Indexed& from, const Indexed& to);
  void CountStripe(const pb::Stripe& stripe, bool adding);
  void Reindex(uint64_t extent, const Indexed& from, const Indexed& to);

  LedgerTxn& txn_;
  NodeTable& nodes_;
  std::map<uint64_t, Entry> entries_;  // of this entry of the log
};

}  // namespace cairn::objects
