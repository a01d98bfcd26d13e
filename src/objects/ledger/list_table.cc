#include "src/objects/ledger/list_table.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/objects/ledger/list_pages.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {
namespace {

constexpr uint32_t kInlineSlices = 4;
constexpr uint32_t kPageSlices = 128;
constexpr int kMaxHolds = 64;
constexpr int kMaxSaving = 256;  // backups of one hold

using StoredSlices = google::protobuf::RepeatedPtrField<pb::Slice>;

bool IsPaged(const pb::SliceList& list) { return list.count() > kInlineSlices; }

Status ListIsGone() { return {StatusCode::kNotFound, Reason::kOther, "the bytes were deleted"}; }

Status BeyondList() {
  return {StatusCode::kOutOfRange, Reason::kOther, "the range ends beyond the list"};
}

bool Covers(const pb::SliceList& list, ListRange range) {
  return range.offset <= list.bytes() && range.length <= list.bytes() - range.offset;
}

// Moves from `range` to `to` what lies in `slices`. These begin at the list's byte `start`.
void Cut(const StoredSlices& slices, uint64_t start, size_t max_slices, ListRange* range,
         std::vector<Slice>* to) {
  for (const pb::Slice& slice : slices) {
    if (range->length == 0 || to->size() >= max_slices) return;
    const uint64_t skipped = range->offset - start;
    start += slice.length();
    if (range->offset >= start) continue;
    const uint64_t length = std::min(slice.length() - skipped, range->length);
    to->push_back({{slice.extent(), slice.random()},
                   static_cast<uint32_t>(slice.offset() + skipped),
                   static_cast<uint32_t>(length)});
    range->offset += length;
    range->length -= length;
  }
}

Result<bool> ReadListPage(auto& from, const LedgerKey& key, pb::SlicePage* page) {
  if constexpr (std::is_same_v<decltype(from), ReadSlicePage&>) {
    return from(key.view(), page);
  } else {
    return ReadRecord(from, key, page);
  }
}

// Pages only grow, so they also serve an older head of their list.
template <class From>
Result<std::vector<Slice>> ReadList(From& from, const pb::SliceList& list, ListRange range,
                                    size_t max_slices) {
  if (!Covers(list, range)) return BeyondList();
  std::vector<Slice> slices;
  if (!IsPaged(list)) {
    Cut(list.slices(), 0, max_slices, &range, &slices);
    return slices;
  }
  pb::SlicePage page;
  const auto load = [&](uint32_t number) {
    const Result<bool> found = ReadListPage(from, LedgerKey::Page(list.id(), number), &page);
    return found.ok() && !*found ? ListIsGone() : found.status();
  };
  uint32_t first = 0;
  for (uint32_t last = (list.count() - 1) / kPageSlices; first < last && range.offset > 0;) {
    const uint32_t middle = last - (last - first) / 2;
    if (Status s = load(middle); !s.ok()) return s;
    if (page.start() <= range.offset) {
      first = middle;
    } else {
      last = middle - 1;
    }
  }
  while (range.length > 0 && slices.size() < max_slices) {
    if (Status s = load(first++); !s.ok()) return s;
    Cut(page.slices(), page.start(), max_slices, &range, &slices);
  }
  return slices;
}

// A backup that will not say when it has its state may name any list.
void AddBackup(uint64_t backup, pb::BackupHold* hold) {
  if (backup != 0 && hold->saving_size() < kMaxSaving) return hold->add_saving(backup);
  hold->clear_saving();
  hold->clear_last_list();
}

// After a recovery, older records of a file system may name any list.
bool IsRecovered(const pb::LedgerState& state) { return state.cluster() == 0; }

bool IsUnheld(const pb::LedgerState& state, uint64_t list) {
  const auto may_name = [list](const pb::BackupHold& hold) {
    if (!hold.saving().empty() || hold.last_list() == 0) return true;
    if (MUTATION("objects-backup-holds-all")) return true;
    return list <= hold.last_list() && !MUTATION("objects-saved-backup-ignored");
  };
  return !IsRecovered(state) && !state.holds().empty() && absl::c_none_of(state.holds(), may_name);
}

// A list whose purge has begun out of turn is finished that way.
bool HasTrashInTurn(const pb::LedgerState& state, uint64_t trash_end) {
  return state.trash_begin() < std::min(trash_end, UnheldTrashEnd(state)) &&
         state.unheld_purged_slices() == 0;
}

uint64_t NextOutOfTurn(const pb::LedgerState& state) {
  return std::max(state.unheld_begin(), state.trash_begin());
}

}  // namespace

Result<std::vector<Slice>> ReadSlices(mvcc::Store& store, const pb::SliceList& list,
                                      ListRange range, size_t max_slices) {
  return ReadList(store, list, range, max_slices);
}

Result<std::vector<Slice>> ReadSlicesFrom(ReadSlicePage read, const pb::SliceList& list,
                                          ListRange range, size_t max_slices) {
  return ReadList(read, list, range, max_slices);
}

uint64_t UnheldTrashEnd(const pb::LedgerState& state) {
  uint64_t end = state.trash_end();
  if (MUTATION("objects-backup-ignored")) return end;
  for (const pb::BackupHold& hold : state.holds()) end = std::min(end, hold.trash_from());
  return end;
}

bool HasTrashToPurge(const pb::LedgerState& state, uint64_t trash_end) {
  return HasTrashInTurn(state, trash_end) ||
         (!IsRecovered(state) && NextOutOfTurn(state) < std::min(trash_end, state.unheld_end()));
}

void ListTable::Add(std::span<const Slice> slices, pb::SliceList* to) {
  if (slices.empty()) return;
  const bool fresh = to->id() == 0;
  if (fresh) to->set_id(txn_.NextId());
  if (fresh) to->set_encrypted(txn_.state().encrypted_from() != 0);
  if (to->count() + slices.size() > kInlineSlices) {
    AddToPages(slices, to);
  } else {
    for (const Slice& slice : slices) SetSlice(slice, to->add_slices());
  }
  pb::Reference reference;
  for (const Slice& slice : slices) {
    reference.set_offset(slice.offset);
    reference.set_length(slice.length);
    txn_.Put(LedgerKey::Reference(slice.extent.number, to->id(), to->count()), reference, fresh);
    extents_.AddReference(slice.extent.number);
    if (slice.extent.number < txn_.state().encrypted_from()) to->set_encrypted(false);
    to->set_count(to->count() + 1);
    to->set_bytes(to->bytes() + slice.length);
    txn_.ChangeState().set_named_bytes(txn_.state().named_bytes() + slice.length);
  }
}

void ListTable::AddToPages(std::span<const Slice> slices, pb::SliceList* to) {
  uint32_t number = to->count() / kPageSlices;
  uint64_t bytes = to->bytes();
  pb::SlicePage page;
  if (!IsPaged(*to)) {
    page.mutable_slices()->Swap(to->mutable_slices());
  } else if (to->count() % kPageSlices == 0) {
    page.set_start(bytes);
  } else if (!txn_.Get(LedgerKey::Page(to->id(), number), &page)) {
    txn_.Note(DamagedLedger());
  }
  for (const Slice& slice : slices) {
    if (page.slices_size() == static_cast<int>(kPageSlices)) {
      txn_.Put(LedgerKey::Page(to->id(), number++), page);
      page.clear_slices();
      page.set_start(bytes);
    }
    SetSlice(slice, page.add_slices());
    bytes += slice.length;
  }
  txn_.Put(LedgerKey::Page(to->id(), number), page);
}

// A purge removes the first reference first.
bool ListTable::IsIntact(const pb::SliceList& list) {
  pb::SlicePage page;
  if (IsPaged(list) && !txn_.Get(LedgerKey::Page(list.id(), 0), &page)) return false;
  const StoredSlices& first = IsPaged(list) ? page.slices() : list.slices();
  pb::Reference reference;
  return !first.empty() &&
         txn_.Get(LedgerKey::Reference(first[0].extent(), list.id(), 0), &reference);
}

Result<uint64_t> ListTable::Copy(const pb::SliceList& from, ListRange range, size_t max_slices,
                                 pb::SliceList* to) {
  if (!Covers(from, range)) return BeyondList();
  if (range.length == 0) return uint64_t{0};
  if (!IsIntact(from) && !MUTATION("objects-copy-not-checked")) return ListIsGone();
  const Result<std::vector<Slice>> slices = ReadList(txn_.raw(), from, range, max_slices);
  if (!slices.ok()) {
    if (slices.status().code() != StatusCode::kNotFound) txn_.Note(slices.status());
    return slices.status();
  }
  const uint64_t before = to->bytes();
  Add(*slices, to);
  return to->bytes() - before;
}

void ListTable::Drop(const pb::SliceList& list, bool copied) {
  if (list.count() == 0) return;
  pb::LedgerState& state = txn_.ChangeState();
  const uint64_t bytes = copied ? 0 : list.bytes();
  state.set_dropped_bytes(state.dropped_bytes() + bytes);
  if (copied) state.set_named_bytes(state.named_bytes() - list.bytes());
  const bool unheld = IsUnheld(state, list.id());
  if (!copied && !unheld) return Enqueue(list);
  pb::SliceList marked = list;
  marked.set_copied(copied);
  marked.set_unheld(unheld);
  for (pb::BackupHold& hold : *state.mutable_holds()) {
    if (unheld) hold.set_dropped_bytes(hold.dropped_bytes() + bytes);
  }
  Enqueue(marked);
}

void ListTable::Enqueue(const pb::SliceList& list) {
  pb::LedgerState& state = txn_.ChangeState();
  txn_.Put(LedgerKey::Trash(state.trash_end()), list, /*fresh=*/true);
  state.set_trash_end(state.trash_end() + 1);
  if (list.unheld()) state.set_unheld_end(state.trash_end());
}

Status ListTable::Pin(const pb::SliceList& list) {
  if (list.count() > 0 && !IsIntact(list)) return ListIsGone();
  pb::PinRecord pin;
  txn_.Get(LedgerKey::Pin(list.id()), &pin);
  pin.set_count(pin.count() + 1);
  txn_.Put(LedgerKey::Pin(list.id()), pin);
  return OkStatus();
}

void ListTable::Unpin(uint64_t list) {
  pb::PinRecord pin;
  if (!txn_.Get(LedgerKey::Pin(list), &pin)) return txn_.Note(DamagedLedger());
  pin.set_count(pin.count() - 1);
  if (pin.count() > 0) return txn_.Put(LedgerKey::Pin(list), pin);
  txn_.Delete(LedgerKey::Pin(list));
  if (pin.has_dropped()) Enqueue(pin.dropped());
}

void ListTable::Hold(const pb::LedgerCommand::Hold& hold) {
  auto& holds = *txn_.ChangeState().mutable_holds();
  const auto found = absl::c_find_if(holds, [&](const auto& h) { return h.id() == hold.id(); });
  if (found != holds.end()) {
    found->set_until_ms(hold.until_ms());
    AddBackup(hold.backup(), &*found);
    if (hold.until_ms() == 0) holds.erase(found);
    return;
  }
  if (hold.until_ms() == 0) return;
  // Frequent backups must not fail. The newest hold then also serves for this one, so it keeps more.
  if (holds.size() == kMaxHolds) {
    pb::BackupHold& newest = holds[kMaxHolds - 1];
    newest.set_until_ms(std::max(newest.until_ms(), hold.until_ms()));
    newest.set_id(txn_.NextId());  // neither backup may end it
    return AddBackup(hold.backup(), &newest);
  }
  pb::BackupHold* added = holds.Add();
  added->set_id(hold.id());
  added->set_until_ms(hold.until_ms());
  added->set_trash_from(txn_.state().trash_end());
  added->set_dropped_bytes(txn_.state().dropped_bytes());
  AddBackup(hold.backup(), added);
}

void ListTable::Saved(uint64_t backup) {
  for (pb::BackupHold& hold : *txn_.ChangeState().mutable_holds()) {
    const auto found = absl::c_find(hold.saving(), backup);
    if (found == hold.saving().end()) continue;
    hold.mutable_saving()->erase(found);
    hold.set_last_list(txn_.state().last_id());
  }
}

void ListTable::Purge(uint64_t trash_end) {
  pb::SliceList list;
  for (size_t work = 0; work < kSlicesAtOnce && HasTrashToPurge(txn_.state(), trash_end);) {
    pb::LedgerState& state = txn_.ChangeState();
    const bool in_turn = HasTrashInTurn(state, trash_end);
    uint64_t position = in_turn ? state.trash_begin() : NextOutOfTurn(state);
    uint32_t slices = in_turn ? state.purged_slices() : state.unheld_purged_slices();
    const bool found = txn_.Get(LedgerKey::Trash(position), &list);
    if (!found && position >= state.unheld_begin()) return txn_.Note(DamagedLedger());
    if (found && (in_turn || list.unheld())) {
      work += PurgeStep(list, &position, &slices);
    } else {
      ++position;
      ++work;
    }
    if (in_turn) {
      state.set_trash_begin(position);
      state.set_purged_slices(slices);
    } else {
      PROBE("disks", "trash is purged out of turn");
      state.set_unheld_begin(position);
      state.set_unheld_purged_slices(slices);
    }
  }
}

size_t ListTable::PurgeStep(const pb::SliceList& list, uint64_t* position, uint32_t* slices) {
  size_t work = 1;
  pb::PinRecord pin;
  if (*slices == 0 && txn_.Get(LedgerKey::Pin(list.id()), &pin)) {
    RARE_PROBE("s3", "the purge meets a pinned list");
    *pin.mutable_dropped() = list;
    txn_.Put(LedgerKey::Pin(list.id()), pin);
  } else {
    const uint32_t purged = PurgePage(list, *slices);
    work += purged;
    *slices += purged;
    if (*slices < list.count()) return work;
    pb::LedgerState& state = txn_.ChangeState();
    if (!list.copied()) state.set_purged_bytes(state.purged_bytes() + list.bytes());
  }
  txn_.Delete(LedgerKey::Trash((*position)++));
  *slices = 0;
  return work;
}

uint32_t ListTable::PurgePage(const pb::SliceList& list, uint32_t first) {
  pb::LedgerState& state = txn_.ChangeState();
  uint32_t index = first;
  pb::SlicePage page;
  if (IsPaged(list)) {
    const LedgerKey key = LedgerKey::Page(list.id(), index / kPageSlices);
    if (!txn_.Get(key, &page)) txn_.Note(DamagedLedger());
    txn_.Delete(key);
  }
  for (const pb::Slice& slice : IsPaged(list) ? page.slices() : list.slices()) {
    const LedgerKey key = LedgerKey::Reference(slice.extent(), list.id(), index++);
    if (txn_.Records::Delete(key.view()) || !txn_.Records::Delete(AsideKey(key.view())))
      extents_.RemoveReference(slice.extent(), &slice);
    if (!list.copied()) state.set_named_bytes(state.named_bytes() - slice.length());
  }
  return index - first;
}

// The followed site's purge may have left gaps in the trash, and taken the first pages of a list.
size_t ListTable::SetAsideStep(uint64_t* position, uint32_t* slices) {
  pb::SliceList list;
  pb::SlicePage page;
  if (txn_.Get(LedgerKey::Trash(*position), &list) && IsPaged(list))
    txn_.Get(LedgerKey::Page(list.id(), *slices / kPageSlices), &page);
  const StoredSlices& named = IsPaged(list) ? page.slices() : list.slices();
  uint32_t index = *slices;
  for (const pb::Slice& slice : named) {
    const LedgerKey key = LedgerKey::Reference(slice.extent(), list.id(), index++);
    pb::Reference reference;
    if (!txn_.Get(key, &reference)) continue;
    txn_.Delete(key);
    txn_.Records::Put(AsideKey(key.view()), reference);
    extents_.RemoveReference(slice.extent());
  }
  *slices += kPageSlices;
  if (*slices >= list.count()) {
    ++*position;
    *slices = 0;
  }
  return 1 + static_cast<size_t>(named.size());
}

}  // namespace cairn::objects
