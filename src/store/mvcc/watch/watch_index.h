// WatchIndex: which watches take a key. A *target* is what is watched, one key or one range. All
// watches of a target are in two lists: those that are up to date, and those that are behind.
//
// Single keys are found by hash. Ranges are in a treap, ordered by their first key, in which each
// node knows the greatest end below it (an interval tree). If m of n ranges take a key, finding
// them takes O(log n + m) steps.
//
// Memory matters here, because there may be millions of watches:
// - A Watch takes 32 bytes.
// - The target of a single key takes 16 bytes and the key, rounded up (PointSlab).
// - The target of a range takes 40 bytes and its first key. The end is stored only if the range is
//   not a prefix.
// - The hash tables take 2 to 4 bytes for each entry.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/linear_table.h"
#include "src/store/mvcc/watch/point_slab.h"
#include "src/store/mvcc/watch/slab.h"

namespace cairn::mvcc {

enum class WatchPlace : uint8_t {
  kSynced,   // given everything up to the hub's position
  kWaiting,  // behind, to join a cohort
  kMember,   // behind, of a cohort that catches up
  kParked,   // behind, until its stream has room
};

struct Watch {
  // No store reaches this revision. A watch that starts there or above is given nothing.
  static constexpr int64_t kGreatestNext = (int64_t{1} << 53) - 1;
  // The watch is given nothing below this revision.
  int64_t next() const { return int64_t{next_high} << 32 | next_low; }
  void set_next(int64_t revision) {
    revision = std::min(revision, kGreatestNext);
    next_low = static_cast<uint32_t>(revision);
    next_high = static_cast<uint32_t>(revision >> 32) & uint32_t{kGreatestNext >> 32};
  }

  uint32_t next_low = 0;
  uint32_t next_high : 21 = 0;
  uint8_t cohort : 3 = 0;  // its cohort, if kMember
  uint8_t flags : 6 = 0;   // for the hub's use
  WatchPlace place : 2 = WatchPlace::kSynced;
  int32_t id = 0;  // the client's name for it, unique on its stream; or the hub's kLongId
  uint32_t stream = kNone;
  uint32_t target = kNone;
  uint32_t before = kNone, after = kNone;  // in its target's list
  uint32_t same_bucket = kNone;            // in its stream's table
};
static_assert(sizeof(Watch) == 32);

class WatchIndex {
 public:
  enum List : uint8_t { kUpToDate = 0, kLate = 1 };

  // `watches` outlives the index. The seed keeps clients from choosing keys that collide.
  WatchIndex(Slab<Watch>& watches, uint64_t seed) : watches_(watches), seed_(seed) {}
  WatchIndex(const WatchIndex&) = delete;
  WatchIndex& operator=(const WatchIndex&) = delete;

  // Adds the watch to the front of its target's list. `range` must not be empty (see IsEmpty).
  void Add(uint32_t watch, const KeyRange& range, List list);
  void Move(uint32_t watch, List from, List to);
  void Remove(uint32_t watch, List from);

  // The first watch of a list, or kNone; the others follow by Watch::after.
  uint32_t First(uint32_t target, List list) const { return *Head(target, list); }

  // The keys of the target, as in KeyRange.
  void KeysOf(uint32_t target, std::string* key, std::string* range_end) const;

  // Calls visit(target) for each target that takes the key. `visit` must not change the index.
  template <class F>
  void Visit(std::string_view key, F visit) const {
    if (points_.size() > 0) {
      const uint32_t point = FindPoint(key);
      if (point != kNone) visit(point);
    }
    Stab(root_, key, visit);
  }

  // Between Hold and Release, the numbers of targets that lose their last watch are not used again.
  void Hold() { ++holds_; }
  void Release();

  size_t targets() const { return point_slab_.size() + range_slab_.size(); }
  // True for ranges that no key can be in.
  static bool IsEmpty(const KeyRange& range);

 private:
  static constexpr uint32_t kRangeBit = uint32_t{1} << 31;

  enum EndKind : uint32_t { kExplicit, kPrefix, kUnbounded };
  struct Range {
    uint32_t left = kNone, right = kNone;
    uint32_t greatest = kNone;  // the node with the greatest end, of this and all below it
    uint32_t heads[2] = {kNone, kNone};
    uint32_t key_size : 31 = 0;
    uint32_t noted : 1 = 0;  // in empty_
    uint32_t end_size : 30 = 0;
    uint32_t end_kind : 2 = kExplicit;
    std::unique_ptr<char[]> bytes;  // key, end
    std::string_view key() const { return {bytes.get(), key_size}; }
    bool EndsAbove(std::string_view other) const;
    // The end in full; not for kUnbounded.
    std::string End() const;
  };
  static_assert(sizeof(Range) == 40);

  struct PointAccess {
    WatchIndex* index;
    uint64_t Hash(uint32_t point) const { return index->HashOf(index->point_slab_.key(point)); }
    uint32_t& Link(uint32_t point) const { return index->point_slab_[point].same_bucket; }
  };
  PointAccess Access() const { return {const_cast<WatchIndex*>(this)}; }
  uint64_t HashOf(std::string_view key) const;

  uint32_t FindPoint(std::string_view key) const;
  uint32_t FindRange(const KeyRange& range) const;
  uint32_t NewRange(const KeyRange& range);
  uint32_t* Head(uint32_t target, List list);
  const uint32_t* Head(uint32_t target, List list) const {
    return const_cast<WatchIndex*>(this)->Head(target, list);
  }
  void PushFront(uint32_t watch, List list);
  void Unlink(uint32_t watch, List list);
  void RemoveIfEmpty(uint32_t target);

  template <class F>
  void Stab(uint32_t node, std::string_view key, F& visit) const {
    if (node == kNone) return;
    const Range& range = range_slab_[node];
    if (!range_slab_[range.greatest].EndsAbove(key)) return;
    Stab(range.left, key, visit);
    if (range.key() > key) return;
    if (range.EndsAbove(key)) visit(node | kRangeBit);
    Stab(range.right, key, visit);
  }
  uint64_t Priority(uint32_t node) const;
  int Compare(const KeyRange& range, uint32_t node) const;
  bool EndLess(uint32_t a, uint32_t b) const;
  void Update(uint32_t node);
  uint32_t Insert(uint32_t root, uint32_t node, const KeyRange& range);
  uint32_t Erase(uint32_t root, uint32_t node, const KeyRange& range);
  void Split(uint32_t root, const KeyRange& range, uint32_t* below, uint32_t* above);
  uint32_t Merge(uint32_t low, uint32_t high);

  Slab<Watch>& watches_;
  const uint64_t seed_;
  PointSlab point_slab_;
  LinearTable<PointAccess> points_;
  Slab<Range> range_slab_;
  uint32_t root_ = kNone;
  int holds_ = 0;
  std::vector<uint32_t> empty_;  // targets that may go at the last Release
};

inline constexpr std::string_view kNoEnd("\0", 1);  // "every key from here on"

}  // namespace cairn::mvcc
