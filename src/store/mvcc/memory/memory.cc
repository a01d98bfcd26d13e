#include "src/store/mvcc/memory/memory.h"

#include "src/base/mutation.h"

namespace cairn::mvcc {

Memory::Memory(SortedFiles& files, const StoreOptions& options, MemoryBudget& budget, uint64_t seed)
    : budget_(budget),
      table_(options.key_table_bytes, seed, &budget.sums().keys),
      values_(options.value_cache_bytes, &budget.sums().values),
      view_{.table = &table_,
            .values = &values_,
            .files = &files,
            .windows = {},
            .empty_ranges = &empty_ranges_} {}

void Memory::Start(int64_t revision, LatestState latest) {
  view_.files_revision = view_.files_may_reach = revision;
  view_.latest = latest;
  OpenWindow(revision);
}

KeyState* Memory::AddKey(std::string_view key, uint64_t hash, const LatestMeta& latest) {
  KeyState* state = table_.Insert(key, hash, view_.files_revision, latest);
  // Beyond its limit, the table holds keys only because they are in windows. So they count towards
  // the window.
  if (table_.over_limit()) window_->Charge(KeyTable::Cost(key.size()));
  return state;
}

std::unique_ptr<Window> Memory::TakeWindow(int64_t revision) {
  std::unique_ptr<Window> taken = std::move(window_);
  OpenWindow(revision);
  return taken;
}

void Memory::OpenWindow(int64_t revision) {
  window_ = std::make_unique<Window>(revision, &budget_.blocks());
  view_.windows.push_back(window_.get());
}

void Memory::OnFlushBegins(int64_t revision) {
  view_.files_may_reach = revision;
  if (MUTATION("window-dropped-early")) DropOldest(revision);
}

void Memory::OnFlushed(int64_t revision) {
  if (!MUTATION("window-dropped-early")) DropOldest(revision);
}

void Memory::DropOldest(int64_t revision) {
  view_.files_revision = revision;
  view_.windows.erase(view_.windows.begin());
}

}  // namespace cairn::mvcc
