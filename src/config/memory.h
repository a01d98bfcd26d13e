// Divides the process's memory among the store, the log and client requests. All parts together
// fit. The remainder serves the system's page cache, which a control group counts as the process's.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::config {

struct Memory {
  size_t key_table = 0;     // StoreOptions
  size_t value_cache = 0;   // the same
  size_t window = 0;        // of one window; there are up to four
  size_t file_blocks = 0;   // the cache of the tables' blocks
  size_t file_indexes = 0;  // that of their indexes and filters

  // Incoming requests, and answers that wait for their readers. MemoryPool lends at most as much.
  size_t clients = 0;
  size_t answers = 0;  // etcd::Limits: answers being made
  size_t watches = 0;  // the same
  // replica::Options: writes in progress. The log's newest part gets the same again.
  size_t commands = 0;
  size_t buffers = 0;  // frontend::Budget
};

// The machine's total memory.
uint64_t PhysicalMemoryBytes();

// The memory that this process may use: its limit, or without one a quarter of the machine, because
// other processes need the rest. `limit`: UINT64_MAX or 0 means none.
uint64_t MemoryGiven(uint64_t limit, uint64_t machine);

// Divides what remains after about 100 MB for everything else. The windows stop growing at 2 GiB,
// the parts for clients at 16 GiB, and the buffers at 32 GiB. The key table and the caches grow on.
// They only take memory for what exists, and looking up a key in the files costs ten times as much
// as a put.
Memory ShareMemory(uint64_t given, bool with_buffers = false);

}  // namespace cairn::config
