// UpcomingKeys: the hashes of keys that will be looked up, in that order.
//
// A lookup misses the processor's cache four times in a row: for the segment, the slot, the
// KeyState and the value. So each lookup starts one of these loads for each of four later keys. A
// wrong or missing announcement only costs time.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "src/base/ring.h"
#include "src/store/mvcc/reader.h"

namespace cairn::mvcc {

class UpcomingKeys {
 public:
  static constexpr size_t kMost = 2048;
  // After this many lookups in a row that were not next, it searches all announced keys.
  static constexpr size_t kMissesBeforeSearch = 16;

  // `view` and its parts outlive this object.
  explicit UpcomingKeys(const ReadView& view) : view_(view) {}

  void Add(uint64_t hash);
  // This key is looked up now. Those that were announced before it are given up.
  void Reach(uint64_t hash);

  size_t size() const { return hashes_.size(); }

 private:
  const ReadView& view_;
  Ring<uint64_t> hashes_;
  size_t misses_ = 0;
};

// Starts to load the newest value of a key, if that is in memory.
void PrefetchValue(const KeyState& state, const ReadView& view);

}  // namespace cairn::mvcc
