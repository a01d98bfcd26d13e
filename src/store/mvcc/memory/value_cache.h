// ValueCache: copies of values whose newest version is in the files, for reads of single keys. A
// read from the files looks into several of them, and copies, checks and searches a block. That
// takes about 5 us, which is more than the rest of the read. A copy takes the value's size and 16
// bytes.
//
// The cache is a ring of blocks. New values go into the block at the head. When all the memory is
// in use, the oldest block comes next. Values that were read since its last turn move to its front,
// and the others are dropped (second chance). So there is room for values of any size, and nothing
// is fragmented.
//
// A KeyState with has_copy and its copy point to each other. Both pointers are cleared together: by
// Drop, or when the block is used again. Drop comes before the key gets a newer version, and before
// its state is deleted. What is held only changes how long a read takes, never its result.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string_view>

#include "src/env/lane_tally.h"

namespace cairn::mvcc {

struct KeyState;

struct ValueCopy {
  KeyState* state;  // null: dropped
  uint32_t size;

  std::string_view value() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

class ValueCache {
 public:
  static constexpr size_t kBlockBytes = 64 << 10;
  // Longer values are not held. Reading them takes mostly the time to copy them.
  static constexpr size_t kMaxValueBytes = kBlockBytes / 8;

  // `bytes`: the most memory to use, taken as it is needed. With less than two blocks, nothing is
  // held. Caches with the same `sum` share the limit.
  explicit ValueCache(size_t bytes, env::LaneSum::View* sum = nullptr)
      : most_blocks_(bytes / kBlockBytes), bytes_(sum, bytes) {}
  ValueCache(const ValueCache&) = delete;
  ValueCache& operator=(const ValueCache&) = delete;

  // `value` is the state's newest version, which is in the files and has no copy yet.
  void Add(KeyState* state, std::string_view value);
  // For a state with has_copy. Valid until the next Add or Shrink.
  static std::string_view Read(KeyState* state);
  // Forgets the state's copy if it has one.
  static void Drop(KeyState* state);
  // Frees the oldest block, for the sake of other caches. False: there is none.
  bool Shrink();

  // True if the cache is full, so that each new value replaces others.
  bool full() const { return most_blocks_ < 2 || bytes_.all() >= most_blocks_ * kBlockBytes; }
  size_t bytes() const { return bytes_.own(); }

 private:
  struct Block {
    std::unique_ptr<char[]> data;
    size_t used = 0;
  };
  void NextBlock();
  // Keeps only the values that were read since the last sweep, and at most `most_bytes` of them.
  static void Sweep(Block& block, size_t most_bytes);

  const size_t most_blocks_;
  std::list<Block> blocks_;  // the head is the last one
  env::LaneTally bytes_;
};

}  // namespace cairn::mvcc
