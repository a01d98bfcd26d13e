// Commons: the cache of blocks and the descriptors that all sets of tables share. Any thread may
// use them.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace cairn::mvcc::tables {

using SharedBuffer = std::shared_ptr<const char[]>;

// Each block has one possible slot, and replaces what is there. So a hit changes nothing, and the
// size needs no counting.
class BlockCache {
 public:
  static constexpr size_t kSlotBytes = 6 << 10;  // larger blocks are not kept

  explicit BlockCache(size_t bytes) : slots_(bytes / kSlotBytes + 1) {}
  // Null if it is not here.
  SharedBuffer Find(uint64_t file, uint64_t offset);
  void Add(uint64_t file, uint64_t offset, SharedBuffer block);

 private:
  struct Slot {
    uint64_t file = 0, offset = 0;
    SharedBuffer block;
  };
  size_t SlotOf(uint64_t file, uint64_t offset) const;

  std::vector<Slot> slots_;
  std::array<std::mutex, 16> mutexes_;
};

struct Commons {
  Commons(size_t cache_bytes, int descriptors)
      : cache(cache_bytes), free_descriptors(descriptors) {}

  BlockCache cache;
  std::atomic<int> free_descriptors;
  std::atomic<uint64_t> next_file_id = 1;  // for the cache
  std::mutex converting;                   // so that only one set is on the disk twice
};

}  // namespace cairn::mvcc::tables
