#include "src/store/mvcc/memory/upcoming_keys.h"

#include <algorithm>

#include "src/base/prefetch.h"

namespace cairn::mvcc {
namespace {

// How many lookups ahead each load starts. It must be done before the next one needs it.
constexpr size_t kSegmentDistance = 7, kSlotDistance = 5, kStateDistance = 3, kValueDistance = 1;
// A few announced keys may never be looked up, for example those of cancelled reads.
constexpr size_t kNearKeys = 4;

}  // namespace

void UpcomingKeys::Add(uint64_t hash) {
  if (hashes_.size() == kMost) hashes_.pop_front();
  hashes_.push_back(hash);
}

void UpcomingKeys::Reach(uint64_t hash) {
  const bool lost = ++misses_ % kMissesBeforeSearch == 0;
  const size_t end = lost ? hashes_.size() : std::min(hashes_.size(), kNearKeys);
  size_t at = 0;
  while (at < end && hashes_[at] != hash) ++at;
  if (at == end) {
    // Otherwise keys that are never looked up would make these searches long for ever.
    if (lost && !hashes_.empty()) hashes_.pop_front();
    return;
  }
  misses_ = 0;
  for (size_t i = 0; i <= at; ++i) hashes_.pop_front();

  const KeyTable& table = *view_.table;
  if (hashes_.size() > kSegmentDistance) table.PrefetchSegment(hashes_[kSegmentDistance]);
  if (hashes_.size() > kSlotDistance) table.PrefetchSlot(hashes_[kSlotDistance]);
  if (hashes_.size() > kStateDistance) table.PrefetchState(hashes_[kStateDistance]);
  if (hashes_.size() <= kValueDistance) return;
  if (const KeyState* state = table.Guess(hashes_[kValueDistance])) PrefetchValue(*state, view_);
}

void PrefetchValue(const KeyState& state, const ReadView& view) {
  const void* head = nullptr;
  if (state.has_copy) {
    head = state.copy;
  } else if (state.mod_main > view.files_revision) {
    head = state.newest;
  } else {
    return;
  }
  // The processor fetches the rest of a long value by itself.
  constexpr size_t kLineBytes = 64, kLines = 4;
  for (size_t i = 0; i < kLines; ++i) PrefetchLine(static_cast<const char*>(head) + i * kLineBytes);
}

}  // namespace cairn::mvcc
