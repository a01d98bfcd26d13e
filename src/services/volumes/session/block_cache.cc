#include "src/services/volumes/session/block_cache.h"

#include <iterator>
#include <utility>

namespace cairn::volumes {

BlockCache::Bytes* BlockCache::Find(uint64_t block) {
  const auto place = places_.find(block);
  if (place == places_.end()) return nullptr;
  entries_.splice(entries_.begin(), entries_, place->second);
  return &place->second->bytes;
}

BlockCache::Bytes& BlockCache::FindOrAdd(uint64_t block) {
  if (Bytes* bytes = Find(block)) return *bytes;
  if (entries_.empty() || entries_.size() < capacity_) {
    entries_.emplace_front(block);
    places_.emplace(block, entries_.begin());
  } else {
    entries_.splice(entries_.begin(), entries_, std::prev(entries_.end()));
    auto place = places_.extract(entries_.front().block);
    place.key() = entries_.front().block = block;
    places_.insert(std::move(place));
  }
  return entries_.front().bytes;
}

void BlockCache::Drop(uint64_t block) {
  if (const auto place = places_.extract(block)) entries_.erase(place.mapped());
}

void BlockCache::DropFrom(uint64_t first) {
  entries_.remove_if(
      [&](const Entry& entry) { return entry.block >= first && places_.erase(entry.block) > 0; });
}

}  // namespace cairn::volumes
