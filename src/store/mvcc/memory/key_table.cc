#include "src/store/mvcc/memory/key_table.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <new>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/prefetch.h"

namespace cairn::mvcc {
namespace {

constexpr int kTagShift = 48;
constexpr uint64_t kPointerMask = (uint64_t{1} << kTagShift) - 1;
// A full table has about this many keys in each segment. A segment that grows moves all its keys at
// once, which takes some 50 us. In very large tables this takes longer, because there are at most 1
// MB of segments.
constexpr size_t kSegmentKeys = 1024;
constexpr int kMostSegmentBits = 16;
// Most of a thousand stores are small. So a table gets all its segments only once these are full.
constexpr int kFirstSegmentBits = 3;
constexpr size_t kUsualKeyBytes = 16;
constexpr uint32_t kLeastSlots = 8;
// An insertion beyond the limit looks at up to this many slots for a key to drop. It skips keys
// that must stay. So it is short even when nearly all keys have versions in memory.
constexpr int kEvictSteps = 32;
constexpr int kShrinkSteps = 1024;
// Eviction looks at a cache line of slots, then at another one far away.
constexpr size_t kLineSlots = 8;
constexpr size_t kLineStride = 0x9e3779b97f4a7c15u;  // odd: visits all lines before any repeats

int SegmentBits(size_t limit_bytes) {
  const size_t segments = limit_bytes / (KeyTable::Cost(kUsualKeyBytes) * kSegmentKeys);
  return std::min(static_cast<int>(std::bit_width(segments)), kMostSegmentBits);
}

KeyState* StateOf(uint64_t word) { return reinterpret_cast<KeyState*>(word & kPointerMask); }
uint64_t TagOf(uint64_t hash) { return hash & ~kPointerMask; }

KeyState* NewState(std::string_view key, uint64_t hash) {
  void* at = ::operator new(sizeof(KeyState) + key.size());
  auto* state = new (at) KeyState{.newest = nullptr,
                                  .mod_main = 0,
                                  .meta = {},
                                  .mod_sub = 0,
                                  .hash = static_cast<uint32_t>(hash),
                                  .key_size = static_cast<uint32_t>(key.size()),
                                  .used = false,
                                  .has_copy = false,
                                  .copy_used = false,
                                  .run = 0};
  if (!key.empty()) std::memcpy(reinterpret_cast<char*>(state + 1), key.data(), key.size());
  CHECK_EQ(reinterpret_cast<uint64_t>(at) & ~kPointerMask, 0u);
  return state;
}

void FreeState(KeyState* state) {
  state->~KeyState();
  ::operator delete(state);
}

}  // namespace

KeyTable::KeyTable(size_t limit_bytes, uint64_t seed, env::LaneSum::View* sum)
    : limit_bytes_(limit_bytes),
      seed_(seed),
      segment_bits_(std::min(SegmentBits(limit_bytes), kFirstSegmentBits)),
      segments_(size_t{1} << segment_bits_),
      bytes_(sum, limit_bytes) {}

KeyTable::~KeyTable() {
  for (const Segment& segment : segments_) {
    for (size_t i = 0; segment.slots != nullptr && i <= segment.mask; ++i) {
      if (segment.slots[i] != 0) FreeState(StateOf(segment.slots[i]));
    }
  }
}

uint64_t KeyTable::Hash(std::string_view key) const { return Checksum(key, seed_); }

KeyState* KeyTable::Find(std::string_view key, uint64_t hash) const {
  const Segment& segment = SegmentOf(hash);
  if (segment.slots == nullptr) return nullptr;
  const uint64_t* slots = segment.slots.get();
  const size_t mask = segment.mask;
  const uint64_t tag = TagOf(hash);
  for (size_t i = HomeSlot(segment, static_cast<uint32_t>(hash)); slots[i] != 0;
       i = (i + 1) & mask) {
    if ((slots[i] & ~kPointerMask) != tag) continue;
    KeyState* state = StateOf(slots[i]);
    if (state->key() == key) {
      state->used = true;
      return state;
    }
  }
  return nullptr;
}

const KeyState* KeyTable::Guess(uint64_t hash) const {
  const uint64_t tag = TagOf(hash);
  const Segment& segment = SegmentOf(hash);
  if (segment.slots == nullptr) return nullptr;
  for (size_t i = HomeSlot(segment, static_cast<uint32_t>(hash)); segment.slots[i] != 0;
       i = (i + 1) & segment.mask) {
    if ((segment.slots[i] & ~kPointerMask) == tag) return StateOf(segment.slots[i]);
  }
  return nullptr;
}

void KeyTable::PrefetchState(uint64_t hash) const {
  const KeyState* state = Guess(hash);
  if (state == nullptr) return;
  PrefetchLine(state);
  PrefetchLine(reinterpret_cast<const char*>(state) + 64);  // the end of its key
}

KeyState* KeyTable::Insert(std::string_view key, uint64_t hash, int64_t files_revision,
                           const LatestMeta& latest) {
  for (int step = 0; step < kEvictSteps && !HasRoom(key.size()); ++step) MoveHand(files_revision);
  if (size_ == kSegmentKeys << segment_bits_ && segment_bits_ < SegmentBits(limit_bytes_)) Spread();
  KeyState* state = NewState(key, hash);
  state->Set(latest);
  CountLive(false, state->live());
  Add(TagOf(hash) | reinterpret_cast<uint64_t>(state));
  ++size_;
  bytes_.Add(Cost(key.size()));
  return state;
}

bool KeyTable::Shrink(int64_t files_revision) {
  bool any = false;
  for (int step = 0; step < kShrinkSteps; ++step) any |= MoveHand(files_revision);
  return any;
}

void KeyTable::Add(uint64_t word) {
  Segment& segment = SegmentOf(StateOf(word)->hash);
  if (segment.size + 1 > (segment.mask + 1) / 4 * 3) Resize(segment, 2 * (segment.mask + 1));
  Place(segment, word);
  ++segment.size;
}

void KeyTable::Spread() {
  segment_bits_ = SegmentBits(limit_bytes_);
  const auto few = std::exchange(segments_, std::vector<Segment>(size_t{1} << segment_bits_));
  for (const Segment& segment : few) {
    for (size_t i = 0; segment.slots != nullptr && i <= segment.mask; ++i) {
      if (segment.slots[i] != 0) Add(segment.slots[i]);
    }
  }
}

void KeyTable::Place(Segment& segment, uint64_t word) {
  size_t i = HomeSlot(segment, StateOf(word)->hash);
  while (segment.slots[i] != 0) i = (i + 1) & segment.mask;
  segment.slots[i] = word;
}

void KeyTable::Resize(Segment& segment, uint32_t slots) {
  const auto old = std::exchange(segment.slots, nullptr);
  const uint32_t count = old == nullptr ? 0 : segment.mask + 1;
  segment.mask = std::max(slots, kLeastSlots) - 1;
  segment.slots = std::make_unique<uint64_t[]>(segment.mask + 1);
  for (uint32_t i = 0; i < count; ++i) {
    if (old[i] != 0) Place(segment, old[i]);
  }
}

// The hand visits one cache line of slots in each segment in turn. The next line in a segment is
// far from the last one. If the hand went through the slots in order, those behind it would be
// empty. Those ahead, filled since the last round, would be twice as full as the table. With linear
// probing, that makes one endless run.
//
// True: it has dropped a key, or taken its second chance.
bool KeyTable::MoveHand(int64_t files_revision) {
  const size_t line = hand_ / kLineSlots;
  Segment& segment = segments_[line & (segments_.size() - 1)];
  if (segment.size == 0) {
    hand_ = (line + 1) * kLineSlots;
    return false;
  }
  const size_t line_in_segment = (line >> segment_bits_) * kLineStride;
  const size_t slot = (line_in_segment * kLineSlots + hand_ % kLineSlots) & segment.mask;
  KeyState* state = StateOf(segment.slots[slot]);
  const bool may_go = state != nullptr && state->mod_main <= std::min(files_revision, kept_above_);
  if (may_go && !std::exchange(state->used, false)) {
    Erase(segment, slot);  // the hand stays, because another key may have moved here
  } else {
    ++hand_;
  }
  return may_go;
}

void KeyTable::Erase(Segment& segment, size_t slot) {
  uint64_t* slots = segment.slots.get();
  const size_t mask = segment.mask;
  KeyState* state = StateOf(slots[slot]);
  bytes_.Subtract(Cost(state->key_size));
  --size_;
  CountLive(state->live(), false);
  --segment.size;
  ValueCache::Drop(state);
  FreeState(state);
  // Closes the gap. Each following key of the run moves into it, unless the key's own place is
  // after the gap.
  size_t gap = slot;
  for (size_t i = (slot + 1) & mask; slots[i] != 0; i = (i + 1) & mask) {
    const size_t home = HomeSlot(segment, StateOf(slots[i])->hash);
    if (((i - home) & mask) >= ((i - gap) & mask)) {
      slots[gap] = slots[i];
      gap = i;
    }
  }
  slots[gap] = 0;
  if (segment.size < mask / 8) Resize(segment, (segment.mask + 1) / 2);
}

size_t KeyTable::Slots() const {
  size_t slots = 0;
  for (const Segment& segment : segments_) {
    if (segment.slots != nullptr) slots += size_t{segment.mask} + 1;
  }
  return slots;
}

size_t KeyTable::LongestRun() const {
  size_t longest = 0;
  for (const Segment& segment : segments_) {
    size_t run = 0;
    if (segment.slots == nullptr) continue;
    for (size_t i = 0; i <= 2 * size_t{segment.mask} + 1 && run <= segment.mask; ++i) {
      run = segment.slots[i & segment.mask] != 0 ? run + 1 : 0;
      longest = std::max(longest, run);
    }
  }
  return longest;
}

}  // namespace cairn::mvcc
