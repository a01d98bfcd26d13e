// BlockCache: the blocks that were used last. A block's bytes stay in place until it is dropped.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <unordered_map>

#include "src/services/volumes/format/block.h"

namespace cairn::volumes {

class BlockCache {
 public:
  using Bytes = std::array<char, kBlockBytes>;

  explicit BlockCache(size_t capacity) : capacity_(capacity) {}

  // Null if it is not there.
  Bytes* Find(uint64_t block);
  bool Has(uint64_t block) const { return places_.contains(block); }
  // The bytes of a block that was not there are undefined. May drop another one.
  Bytes& FindOrAdd(uint64_t block);
  void Drop(uint64_t block);
  void DropFrom(uint64_t first);

 private:
  struct Entry {
    explicit Entry(uint64_t number) : block(number) {}
    uint64_t block;
    Bytes bytes;
  };

  const size_t capacity_;
  std::list<Entry> entries_;  // the one used last comes first
  std::unordered_map<uint64_t, std::list<Entry>::iterator> places_;
};

}  // namespace cairn::volumes
