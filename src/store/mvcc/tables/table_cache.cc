#include "src/store/mvcc/tables/table_cache.h"

#include <utility>

#include "src/store/mvcc/tables/options.h"

namespace cairn::mvcc::tables {

std::shared_ptr<TableCache> NewTableCache(size_t cache_bytes, int descriptors, size_t index_bytes) {
  return std::make_shared<TableCache>(cache_bytes, descriptors, index_bytes);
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

IndexCache::Slot::~Slot() {
  const std::lock_guard lock(cache_.mutex_);
  if (bytes_ == nullptr) return;
  cache_.bytes_ -= bytes_->size();
  cache_.filled_.erase(place_);
}

SharedString IndexCache::Slot::Find() {
  const std::lock_guard lock(mutex_);
  used_ = true;
  return bytes_;
}

void IndexCache::Slot::Fill(SharedString bytes) {
  std::vector<SharedString> dropped;  // they are freed outside the lock
  const std::lock_guard all(cache_.mutex_);
  if (bytes_ != nullptr) return;
  std::list<Slot*>& filled = cache_.filled_;
  for (size_t chances = filled.size(); !filled.empty() && !cache_.HasRoom(bytes->size());) {
    Slot& oldest = *filled.front();
    const std::lock_guard lock(oldest.mutex_);
    if (std::exchange(oldest.used_, false) && chances > 0) {
      --chances;
      filled.splice(filled.end(), filled, filled.begin());
    } else {
      cache_.bytes_ -= dropped.emplace_back(std::exchange(oldest.bytes_, nullptr))->size();
      filled.pop_front();
    }
  }
  cache_.bytes_ += bytes->size();
  place_ = filled.insert(filled.end(), this);
  const std::lock_guard lock(mutex_);
  bytes_ = std::move(bytes);
  used_ = false;
}

}  // namespace cairn::mvcc::tables
