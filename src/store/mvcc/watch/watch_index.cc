#include "src/store/mvcc/watch/watch_index.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"

namespace cairn::mvcc {
namespace {

bool IsPrefixRange(const KeyRange& range) {
  const size_t n = range.key.size();
  if (n == 0 || range.range_end.size() != n) return false;
  const auto last = static_cast<uint8_t>(range.key.back());
  return last != 0xff && static_cast<uint8_t>(range.range_end.back()) == last + 1 &&
         range.key.substr(0, n - 1) == range.range_end.substr(0, n - 1);
}

}  // namespace

bool WatchIndex::IsEmpty(const KeyRange& range) {
  return !range.range_end.empty() && range.range_end != kNoEnd && range.range_end <= range.key;
}

bool WatchIndex::Range::EndsAbove(std::string_view other) const {
  switch (end_kind) {
    case kUnbounded:
      return true;
    case kPrefix:
      return other.substr(0, key_size) <= key();
    default:
      return other < std::string_view(bytes.get() + key_size, end_size);
  }
}

std::string WatchIndex::Range::End() const {
  if (end_kind == kExplicit) return {bytes.get() + key_size, end_size};
  CHECK(end_kind == kPrefix);
  std::string end(key());
  ++end.back();
  return end;
}

void WatchIndex::Add(uint32_t watch, const KeyRange& range, List list) {
  uint32_t target;
  if (range.range_end.empty()) {
    target = FindPoint(range.key);
    if (target == kNone) {
      target = point_slab_.Add(range.key);
      points_.Insert(Access(), target);
    }
  } else {
    uint32_t node = FindRange(range);
    if (node == kNone) node = NewRange(range);
    target = node | kRangeBit;
  }
  watches_[watch].target = target;
  PushFront(watch, list);
}

uint32_t WatchIndex::NewRange(const KeyRange& range) {
  const uint32_t node = range_slab_.Add();
  Range& r = range_slab_[node];
  r.end_kind = range.range_end == kNoEnd ? kUnbounded : IsPrefixRange(range) ? kPrefix : kExplicit;
  const size_t end_size = r.end_kind == kExplicit ? range.range_end.size() : 0;
  r.key_size = static_cast<uint32_t>(range.key.size()) & 0x7fffffff;
  r.end_size = static_cast<uint32_t>(end_size) & 0x3fffffff;
  r.bytes = std::make_unique_for_overwrite<char[]>(range.key.size() + end_size);
  std::copy(range.key.begin(), range.key.end(), r.bytes.get());
  std::copy_n(range.range_end.begin(), end_size, r.bytes.get() + range.key.size());
  Update(node);
  root_ = Insert(root_, node, range);
  return node;
}

void WatchIndex::KeysOf(uint32_t target, std::string* key, std::string* range_end) const {
  range_end->clear();
  if ((target & kRangeBit) == 0) {
    *key = point_slab_.key(target);
    return;
  }
  const Range& r = range_slab_[target & ~kRangeBit];
  *key = r.key();
  *range_end = r.end_kind == kUnbounded ? std::string(kNoEnd) : r.End();
}

void WatchIndex::Move(uint32_t watch, List from, List to) {
  Unlink(watch, from);
  PushFront(watch, to);
}

void WatchIndex::Remove(uint32_t watch, List from) {
  Unlink(watch, from);
  const uint32_t target = std::exchange(watches_[watch].target, kNone);
  if (First(target, kUpToDate) != kNone || First(target, kLate) != kNone) return;
  if (holds_ == 0) return RemoveIfEmpty(target);
  const bool noted = (target & kRangeBit) != 0 ? range_slab_[target & ~kRangeBit].noted != 0
                                               : point_slab_[target].noted != 0;
  if (noted) return;
  empty_.push_back(target);
  if ((target & kRangeBit) != 0) {
    range_slab_[target & ~kRangeBit].noted = 1;
  } else {
    point_slab_[target].noted = 1;
  }
}

void WatchIndex::Release() {
  CHECK_GT(holds_, 0);
  if (--holds_ > 0) return;
  for (const uint32_t target : empty_) RemoveIfEmpty(target);
  empty_.clear();
}

void WatchIndex::RemoveIfEmpty(uint32_t target) {
  const bool empty = First(target, kUpToDate) == kNone && First(target, kLate) == kNone;
  if ((target & kRangeBit) == 0) {
    point_slab_[target].noted = 0;
    if (!empty) return;
    points_.Erase(Access(), target);
    point_slab_.Remove(target);
    return;
  }
  const uint32_t node = target & ~kRangeBit;
  Range& r = range_slab_[node];
  r.noted = 0;
  if (!empty) return;
  std::string key, end;
  KeysOf(target, &key, &end);
  root_ = Erase(root_, node, {key, end});
  range_slab_.Remove(node);
}

uint32_t* WatchIndex::Head(uint32_t target, List list) {
  if ((target & kRangeBit) != 0) return &range_slab_[target & ~kRangeBit].heads[list];
  return &point_slab_[target].heads[list];
}

void WatchIndex::PushFront(uint32_t watch, List list) {
  Watch& w = watches_[watch];
  uint32_t* head = Head(w.target, list);
  w.before = kNone;
  w.after = *head;
  if (*head != kNone) watches_[*head].before = watch;
  *head = watch;
}

void WatchIndex::Unlink(uint32_t watch, List list) {
  Watch& w = watches_[watch];
  if (w.after != kNone) watches_[w.after].before = w.before;
  if (w.before != kNone) {
    watches_[w.before].after = w.after;
  } else {
    uint32_t* head = Head(w.target, list);
    CHECK_EQ(*head, watch);
    *head = w.after;
  }
  w.before = w.after = kNone;
}

// ---- Single keys

uint64_t WatchIndex::HashOf(std::string_view key) const { return Checksum(key, seed_); }

uint32_t WatchIndex::FindPoint(std::string_view key) const {
  return points_.Find(Access(), HashOf(key),
                      [&](uint32_t point) { return point_slab_.key(point) == key; });
}

// ---- Ranges

uint64_t WatchIndex::Priority(uint32_t node) const {
  uint64_t z = seed_ + (uint64_t{node} + 1) * 0x9e3779b97f4a7c15u;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
  return z ^ (z >> 31);
}

// By key, then by end. No end is the greatest end.
int WatchIndex::Compare(const KeyRange& range, uint32_t node) const {
  const Range& r = range_slab_[node];
  if (const int by_key = range.key.compare(r.key()); by_key != 0) return by_key;
  const bool endless = range.range_end == kNoEnd;
  if (endless || r.end_kind == kUnbounded) {
    return static_cast<int>(endless) - static_cast<int>(r.end_kind == kUnbounded);
  }
  return range.range_end.compare(r.End());
}

uint32_t WatchIndex::FindRange(const KeyRange& range) const {
  uint32_t at = root_;
  while (at != kNone) {
    const int order = Compare(range, at);
    if (order == 0) break;
    at = order < 0 ? range_slab_[at].left : range_slab_[at].right;
  }
  return at;
}

bool WatchIndex::EndLess(uint32_t a, uint32_t b) const {
  const Range& x = range_slab_[a];
  const Range& y = range_slab_[b];
  if (x.end_kind == kUnbounded || y.end_kind == kUnbounded) return x.end_kind != kUnbounded;
  return x.End() < y.End();
}

void WatchIndex::Update(uint32_t node) {
  Range& r = range_slab_[node];
  r.greatest = node;
  for (const uint32_t child : {r.left, r.right}) {
    if (child == kNone) continue;
    const uint32_t below = range_slab_[child].greatest;
    if (EndLess(r.greatest, below)) r.greatest = below;
  }
}

uint32_t WatchIndex::Insert(uint32_t root, uint32_t node, const KeyRange& range) {
  if (root == kNone) return node;
  if (Priority(node) > Priority(root)) {
    Split(root, range, &range_slab_[node].left, &range_slab_[node].right);
    Update(node);
    return node;
  }
  Range& r = range_slab_[root];
  uint32_t& child = Compare(range, root) < 0 ? r.left : r.right;
  child = Insert(child, node, range);
  Update(root);
  return root;
}

// Splits the tree into what is below `range` and what is above it. The tree must not contain
// `range`.
void WatchIndex::Split(uint32_t root, const KeyRange& range, uint32_t* below, uint32_t* above) {
  if (root == kNone) {
    *below = *above = kNone;
    return;
  }
  Range& r = range_slab_[root];
  if (Compare(range, root) < 0) {
    *above = root;
    Split(r.left, range, below, &r.left);
  } else {
    *below = root;
    Split(r.right, range, &r.right, above);
  }
  Update(root);
}

uint32_t WatchIndex::Erase(uint32_t root, uint32_t node, const KeyRange& range) {
  CHECK(root != kNone, "the range is in the tree");
  Range& r = range_slab_[root];
  if (root == node) return Merge(r.left, r.right);
  uint32_t& child = Compare(range, root) < 0 ? r.left : r.right;
  child = Erase(child, node, range);
  Update(root);
  return root;
}

uint32_t WatchIndex::Merge(uint32_t low, uint32_t high) {
  if (low == kNone) return high;
  if (high == kNone) return low;
  if (Priority(low) > Priority(high)) {
    range_slab_[low].right = Merge(range_slab_[low].right, high);
    Update(low);
    return low;
  }
  range_slab_[high].left = Merge(low, range_slab_[high].left);
  Update(high);
  return high;
}

}  // namespace cairn::mvcc
