// The sizes of the tables' files, and what all sets of a process share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

namespace cairn::mvcc::tables {

inline constexpr size_t kLargeValueBytes = 512;

struct TableCache;
// One cache for blocks, one for indexes and filters, and this many descriptors. Further files are opened for each read.
std::shared_ptr<TableCache> NewTableCache(size_t cache_bytes, int descriptors,
                                          size_t index_bytes = 64 << 20);

struct Options {
  size_t block_bytes = 4096;
  uint64_t file_bytes = 32 << 20;               // of a table, and of a file of values
  size_t large_value_bytes = kLargeValueBytes;  // such versions are kept out of the tables
  uint64_t step_bytes = 2 << 20;                // of a merge
  // This many runs of similar size are merged. Versions are most of the bytes, so they wait for
  // twice as many.
  size_t merge_width = 4;
  // With more runs in a family, a batch first merges some itself.
  size_t most_runs = 40;
  std::shared_ptr<TableCache> table_cache = NewTableCache(32 << 20, 512);

  // Merges join smaller files with their neighbours, and may leave larger ones as they are.
  uint64_t small_file_bytes() const { return file_bytes / 8; }
};

// For tests and the simulator: a little data already has many blocks, files and merges.
inline Options SmallOptions(uint64_t file_bytes = 1 << 20) {
  return {.block_bytes = 256,
          .file_bytes = file_bytes,
          .large_value_bytes = 64,
          .step_bytes = file_bytes / 4,
          .merge_width = 2,
          .most_runs = 8,
          .table_cache = NewTableCache(256 << 10, 8, 256 << 10)};
}

}  // namespace cairn::mvcc::tables
