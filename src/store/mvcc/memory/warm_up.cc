#include "src/store/mvcc/memory/warm_up.h"

#include <string_view>
#include <utility>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/key_walk.h"
#include "src/store/mvcc/memory/empty_ranges.h"

namespace cairn::mvcc {
namespace {

constexpr env::Duration kSlice = env::microseconds(300);
constexpr env::Duration kWarmUpPause = env::milliseconds(1);
constexpr int kKeysInSlice = 1024;

}  // namespace

WarmUp::WarmUp(env::Executor& executor, const ReadView& view, MemoryBudget& budget,
               size_t value_bytes)
    : executor_(executor),
      view_(view),
      budget_(budget),
      value_bytes_left_(2 * static_cast<int64_t>(value_bytes)) {}

void WarmUp::Start() {
  timer_.At(budget_.NextWarmUp(kWarmUpPause), [this] { Run(); });
}

void WarmUp::Run() {
  if (!keys_done_ && !AddKeys()) {
    EndDeleted();
    keys_done_ = true;
    from_.clear();
  } else if (keys_done_ && !AddValues()) {
    return;
  }
  Start();
}

// If the table lacks a key, the files have its newest version, even while a flush is under way.
// Keys in that flush are still in memory, and so in the table.
bool WarmUp::AddKeys() {
  const env::Time began = executor_.NowExact();
  Moves moves;
  const auto keys =
      OpenFileKeys(*view_.files, WalkOver::kLatest, view_.files_revision, from_, {}, &moves);
  for (int n = 1; keys->Valid() && view_.table->HasRoom(keys->key().size()); ++n) {
    const std::string_view key = keys->key();
    const uint64_t hash = view_.table->Hash(key);
    if (keys->live() && view_.table->Find(key, hash) == nullptr) {
      view_.table->Insert(key, hash, view_.files_revision, {keys->mod(), keys->meta()});
    }
    keys->live() ? EndDeleted() : NoteDeleted(key);
    if (n == kKeysInSlice || (n % 32 == 0 && executor_.NowExact() - began > kSlice)) {
      from_ = std::string(key) + '\0';
      return true;
    }
    keys->Next();
  }
  return false;  // if the files are damaged, reads return the error
}

// During a flush, the revision of `latest` is not known.
void WarmUp::NoteDeleted(std::string_view key) {
  if (deleted_.revision != view_.files_may_reach) EndDeleted();
  if (view_.files_may_reach != view_.files_revision || !view_.latest_is_right()) return;
  if (deleted_.keys++ == 0) deleted_.first = key;
  deleted_.last = key;
  deleted_.revision = view_.files_revision;
}

void WarmUp::EndDeleted() {
  const size_t keys = std::exchange(deleted_.keys, 0);
  if (keys < EmptyRanges::kLeastKeys) return;
  view_.empty_ranges->Learn(view_, deleted_.first, deleted_.last + '\0', deleted_.revision, keys);
}

// A version in the files is the newest of its key if the table says so.
bool WarmUp::AddValues() {
  const env::Time began = executor_.NowExact();
  Moves moves{.left = kKeysInSlice};
  const auto keys =
      OpenFileKeys(*view_.files, WalkOver::kVersions, view_.files_revision, from_, {}, &moves);
  for (int n = 1; keys->Valid() && !view_.values->full() && value_bytes_left_ > 0; ++n) {
    if (!keys->Load()) break;
    value_bytes_left_ -= static_cast<int64_t>(keys->key().size() + keys->value().size());
    KeyState* state = view_.table->Find(keys->key(), view_.table->Hash(keys->key()));
    if (state != nullptr && !state->has_copy && state->live() && state->mod() == keys->mod()) {
      view_.values->Add(state, keys->value());
    }
    if (n % 32 == 0 && executor_.NowExact() - began > kSlice) {
      from_ = std::string(keys->key()) + '\0';
      return true;
    }
    keys->Next();
  }
  // Done: all values are there, or as many as fit. If the files are damaged, reads return the
  // error.
  if (!keys->paused()) return false;
  from_ = keys->key();
  return true;
}

}  // namespace cairn::mvcc
