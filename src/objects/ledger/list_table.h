// ListTable: lists of slices, with their pages and references; the trash, and what delays it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/objects/ledger/extent_table.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {

// The position up to which backups allow the trash to be purged.
uint64_t UnheldTrashEnd(const pb::LedgerState& state);
// Whether a purge up to this position has anything to do.
bool HasTrashToPurge(const pb::LedgerState& state, uint64_t trash_end);
// The key that a reference has once it is set aside. This also converts a prefix.
inline std::string AsideKey(std::string_view reference) {
  return std::string("La").append(reference.substr(2));
}

class ListTable {
 public:
  ListTable(LedgerTxn& txn, ExtentTable& extents) : txn_(txn), extents_(extents) {}

  // These three are as Ledger's.
  void Add(std::span<const Slice> slices, pb::SliceList* to);
  Result<uint64_t> Copy(const pb::SliceList& from, ListRange range, size_t max_slices,
                        pb::SliceList* to);
  void Drop(const pb::SliceList& list, bool copied);

  // NotFound: its purge has begun.
  Status Pin(const pb::SliceList& list);
  void Unpin(uint64_t list);
  void Hold(const pb::LedgerCommand::Hold& hold);
  void Saved(uint64_t backup);
  void Purge(uint64_t trash_end);
  // Takes the references of the trash's list at `position` from their extents, but leaves the rest to
  // a purge. `slices` are done already. Both move on by a page. Returns the work done.
  size_t SetAsideStep(uint64_t* position, uint32_t* slices);

 private:
  // Whether all references of the list still exist.
  bool IsIntact(const pb::SliceList& list);
  void AddToPages(std::span<const Slice> slices, pb::SliceList* to);
  void Enqueue(const pb::SliceList& list);
  // `slices` of the list at `position` are gone. Both move on by a page. Returns the work done.
  size_t PurgeStep(const pb::SliceList& list, uint64_t* position, uint32_t* slices);
  // Removes the page that begins at the slice `first`, and returns the number of its slices.
  uint32_t PurgePage(const pb::SliceList& list, uint32_t first);

  LedgerTxn& txn_;
  ExtentTable& extents_;
};

}  // namespace cairn::objects
