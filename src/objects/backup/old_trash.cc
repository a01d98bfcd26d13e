// What a backup leaves out: the blocks that only the trash from before all holds names.
#include <absl/algorithm/container.h>

#include "src/objects/backup/steps.h"
#include "src/objects/ledger/list_table.h"

namespace cairn::objects {
namespace {

// Beyond these, a backup saves the trash too.
constexpr size_t kMostTrashedSlices = 1 << 20, kMostNamedPins = 4096;

void SortDistinct(std::vector<uint64_t>* numbers) {
  absl::c_sort(*numbers);
  numbers->erase(std::unique(numbers->begin(), numbers->end()), numbers->end());
}

env::Routine<Status> AddExtentsOfPages(ManagerContext& context, uint64_t list,
                                       std::vector<uint64_t>* extents) {
  const auto visit = [&](const mvcc::KeyValue& kv) {
    pb::SlicePage page;
    if (!ParseRecord(kv.value, &page)) return false;
    for (const pb::Slice& slice : page.slices()) extents->push_back(slice.extent());
    return extents->size() < kMostTrashedSlices;
  };
  const LedgerKey from = LedgerKey::Page(list, 0), to = LedgerKey::Page(list + 1, 0);
  const mvcc::RangeSpec range{.keys = {from.view(), to.view()}};
  co_return co_await background::Scan(context.parts.executor, context.parts.store, range, visit);
}

}  // namespace

env::Routine<Status> DescribeOldTrash(ManagerContext& context, blockspb::OldTrash* trash) {
  const uint64_t end = UnheldTrashEnd(context.state());
  // The file systems of a frozen store may still claim bytes that are in the trash.
  if (context.frozen() || context.state().trash_begin() >= end) co_return OkStatus();
  background::Pages pins =
      context.Keys(LedgerKey::Pin(0), LedgerKey::Pin(UINT64_MAX), kMostNamedPins);
  co_await pins.Next();
  if (!pins.status().ok() || pins.size() == kMostNamedPins) co_return pins.status();
  trash->set_end(end);
  for (const auto& pin : pins) trash->add_pinned(LedgerKey::FirstNumber(pin.key));
  co_return OkStatus();
}

// A list never leaves the trash alive, so what was read for one page of a listing serves for all.
env::Routine<Result<std::shared_ptr<const TrashedLists>>> ReadTrashedLists(ManagerContext& context,
                                                                           BlockTools& tools,
                                                                           uint64_t end) {
  if (tools.trash != nullptr && tools.trash->end == end) co_return tools.trash;
  TrashedLists trash;
  trash.end = end;
  std::vector<uint64_t> paged;
  const auto visit = [&](const mvcc::KeyValue& kv) {
    pb::SliceList list;
    if (!ParseRecord(kv.value, &list)) return false;
    trash.lists.push_back(list.id());
    if (list.slices().empty()) paged.push_back(list.id());
    for (const pb::Slice& slice : list.slices()) trash.extents.push_back(slice.extent());
    return trash.extents.size() + paged.size() < kMostTrashedSlices;
  };
  const LedgerKey from = LedgerKey::Trash(0), to = LedgerKey::Trash(end);
  const mvcc::RangeSpec range{.keys = {from.view(), to.view()}};
  Status read =
      co_await background::Scan(context.parts.executor, context.parts.store, range, visit);
  for (size_t i = 0; read.ok() && i < paged.size() && trash.extents.size() < kMostTrashedSlices;
       ++i)
    read = co_await AddExtentsOfPages(context, paged[i], &trash.extents);
  if (!read.ok()) co_return read;
  SortDistinct(&trash.lists);
  SortDistinct(&trash.extents);
  tools.trash = std::make_shared<const TrashedLists>(std::move(trash));
  co_return tools.trash;
}

}  // namespace cairn::objects
