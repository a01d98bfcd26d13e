// TableCache: the caches and the descriptors that all sets of tables share. Any thread may
// use them.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace cairn::mvcc::tables {

using SharedBuffer = std::shared_ptr<const char[]>;
using SharedString = std::shared_ptr<const std::string>;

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
  std::array<std::mutex, 256> mutexes_;  // enough to keep contention between loops low
};

// The indexes and filters in memory. The oldest goes first, unless it was used since its last turn.
// One that is larger than the limit stays alone. No lock is held while the disk is read.
class IndexCache {
 public:
  // For one index or filter. The cache outlives it.
  class Slot {
   public:
    explicit Slot(IndexCache& cache) : cache_(cache) {}
    Slot(const Slot&) = delete;
    Slot& operator=(const Slot&) = delete;
    ~Slot();
    // Null if it is not here.
    SharedString Find();
    void Fill(SharedString bytes);

   private:
    IndexCache& cache_;
    std::mutex mutex_;    // taken after the cache's
    SharedString bytes_;  // changes under both
    bool used_ = false;
    std::list<Slot*>::iterator place_;
  };

  explicit IndexCache(size_t limit) : limit_(limit) {}
  size_t bytes() const { return bytes_; }
  bool HasRoom(size_t more) const { return bytes_ + more <= limit_; }

 private:
  const size_t limit_;
  std::atomic<size_t> bytes_ = 0;
  std::mutex mutex_;
  std::list<Slot*> filled_;
};

struct TableCache {
  TableCache(size_t cache_bytes, int descriptors, size_t index_bytes)
      : cache(cache_bytes), indexes(index_bytes), free_descriptors(descriptors) {}

  BlockCache cache;
  IndexCache indexes;
  std::atomic<int> free_descriptors;
  std::atomic<uint64_t> next_file_id = 1;  // for the cache
};

}  // namespace cairn::mvcc::tables
