// KeyTable: what is known of keys without asking the files, found by hash.
//
// It holds every key that has a version in memory. Up to its limit, it also holds the most recently
// used others (second chance). So a key that is not here has its newest version in the files. A
// write to a key that is here need not ask them. Which other keys are held only changes how long a
// call takes, never its result.
//
// The hash is seeded, so that nobody can choose keys that collide. The slots are in many segments,
// which grow one by one. So there is never a long pause, and the table takes memory only for keys
// that it holds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "src/base/prefetch.h"
#include "src/env/lane_tally.h"
#include "src/store/mvcc/memory/window.h"

namespace cairn::mvcc {

class KeyTable {
 public:
  // About what a key takes, with its share of the slots.
  static constexpr size_t Cost(size_t key_size) {
    return (sizeof(KeyState) + key_size + 15) / 16 * 16 + 2 * sizeof(uint64_t);
  }

  // `limit_bytes`: the most that the table takes. Only keys that have versions in memory may exceed
  // it. Tables with the same `sum` share the limit.
  KeyTable(size_t limit_bytes, uint64_t seed, env::LaneSum::View* sum = nullptr);
  KeyTable(const KeyTable&) = delete;
  KeyTable& operator=(const KeyTable&) = delete;
  ~KeyTable();  // leaves copies of values alone, as the cache may be gone

  uint64_t Hash(std::string_view key) const;
  KeyState* Find(std::string_view key, uint64_t hash) const;
  // Like Find, but it reads only slots. Rarely, the result is another key's.
  const KeyState* Guess(uint64_t hash) const;
  // Before Find for many keys, call PrefetchSlot for all of them, then PrefetchState for all of
  // them. This fetches the memory for all keys in parallel. PrefetchSegment may come first.
  void PrefetchSegment(uint64_t hash) const { PrefetchLine(&SegmentOf(hash)); }
  void PrefetchSlot(uint64_t hash) const {
    const Segment& segment = SegmentOf(hash);
    if (segment.slots == nullptr) return;
    PrefetchLine(&segment.slots[HomeSlot(segment, static_cast<uint32_t>(hash))]);
  }
  void PrefetchState(uint64_t hash) const;
  // Adds a key that is not here, with what the files know of it. This may first drop keys whose
  // newest version is at or below `files_revision`. A KeyState keeps its address as long as the
  // table holds it.
  KeyState* Insert(std::string_view key, uint64_t hash, int64_t files_revision,
                   const LatestMeta& latest = {});
  // Drops some such keys, for the sake of other tables. False: it met only keys that must stay.
  bool Shrink(int64_t files_revision);

  // Keys whose newest version is above `revision` are not dropped, even if that is in the files.
  void KeepAbove(int64_t revision) { kept_above_ = revision; }

  // How many of its keys exist. Call CountLive for each new version.
  int64_t live() const { return live_; }
  void CountLive(bool before, bool now) { live_ += (now ? 1 : 0) - (before ? 1 : 0); }
  size_t size() const { return size_; }
  // True if one more key of this size fits without dropping another.
  bool HasRoom(size_t key_size) const { return bytes_.all() + Cost(key_size) <= limit_bytes_; }
  bool over_limit() const { return bytes_.all() > limit_bytes_; }
  size_t bytes() const { return bytes_.own(); }
  // Both read the whole table. LongestRun is the largest number of taken slots in a row, and so
  // bounds the slowest call.
  size_t LongestRun() const;
  size_t Slots() const;

 private:
  // Open addressing with linear probing, without tombstones. 0 is a free slot. Other slots have the
  // address of a KeyState in the low 48 bits, and the upper 16 bits of the hash above it. So a
  // different key is nearly always recognized by its slot alone.
  //
  // The lowest bits of the hash choose the segment. The bits above them, up to bit 32, choose the
  // slot.
  struct Segment {
    std::unique_ptr<uint64_t[]> slots;  // null until the first key
    uint32_t mask = 0;
    uint32_t size = 0;
  };

  Segment& SegmentOf(uint64_t hash) { return segments_[hash & (segments_.size() - 1)]; }
  const Segment& SegmentOf(uint64_t hash) const { return segments_[hash & (segments_.size() - 1)]; }
  size_t HomeSlot(const Segment& segment, uint32_t hash) const {
    return (hash >> segment_bits_) & segment.mask;
  }
  void Place(Segment& segment, uint64_t word);
  void Add(uint64_t word);
  void Resize(Segment& segment, uint32_t slots);
  void Spread();
  bool MoveHand(int64_t files_revision);
  void Erase(Segment& segment, size_t slot);

  const size_t limit_bytes_;
  const uint64_t seed_;
  int segment_bits_;
  std::vector<Segment> segments_;  // a power of two
  size_t size_ = 0;
  int64_t live_ = 0;
  int64_t kept_above_ = INT64_MAX;
  env::LaneTally bytes_;
  size_t hand_ = 0;  // how many slots eviction has looked at: see MoveHand
};

}  // namespace cairn::mvcc
