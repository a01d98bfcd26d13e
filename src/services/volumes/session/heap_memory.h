// HeapMemory: shared memory for sessions of one process, in tests and in the simulator.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "src/services/volumes/session/shared_cache.h"

namespace cairn::volumes {

struct HeapMemory final : SharedMemory {
  explicit HeapMemory(size_t slot_count)
      : count(slot_count), bytes(SharedCache::BytesFor(slot_count), '\0') {}

  size_t slots() const override { return count; }
  char* data() override { return bytes.data(); }
  bool Reserve(size_t offset, size_t length) override { return offset + length <= room; }

  const size_t count;
  std::string bytes;
  size_t room = SIZE_MAX;
};

}  // namespace cairn::volumes
