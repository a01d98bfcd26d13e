#include "src/store/mvcc/tables/commons.h"

#include <utility>

#include "src/store/mvcc/tables/options.h"

namespace cairn::mvcc::tables {

std::shared_ptr<Commons> NewCommons(size_t cache_bytes, int descriptors) {
  return std::make_shared<Commons>(cache_bytes, descriptors);
}

size_t BlockCache::SlotOf(uint64_t file, uint64_t offset) const {
  const uint64_t hash = ((file << 32) + offset) * 0x9e3779b97f4a7c15;
  return (hash >> 32) * slots_.size() >> 32;
}

SharedBuffer BlockCache::Find(uint64_t file, uint64_t offset) {
  const size_t at = SlotOf(file, offset);
  const std::lock_guard lock(mutexes_[at % mutexes_.size()]);
  const Slot& slot = slots_[at];
  return slot.file == file && slot.offset == offset ? slot.block : nullptr;
}

void BlockCache::Add(uint64_t file, uint64_t offset, SharedBuffer block) {
  const size_t at = SlotOf(file, offset);
  Slot other{file, offset, std::move(block)};  // the old block is freed outside the lock
  const std::lock_guard lock(mutexes_[at % mutexes_.size()]);
  std::swap(slots_[at], other);
}

}  // namespace cairn::mvcc::tables
