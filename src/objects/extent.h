// The words of the object store. An *extent* is an append-only row of blocks with one writer. Each
// disk of its *chain* has a *copy*. A *slice* is a range of its data, and an object is a list of
// slices.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "src/base/types.h"
#include "src/env/network.h"

namespace cairn::objects {

inline constexpr uint32_t kBlockBytes = 4096;
inline constexpr uint32_t kBlockDataBytes = 4088;  // the rest is the checksum
inline constexpr uint32_t kExtentBlocks = 16384;

// Random, and written on the disk. 0: no disk.
struct DiskId : StrongInt<DiskId> {
  using StrongInt::StrongInt;
};

// One writer, from its start until its lease ends. 0: no session.
struct SessionId : StrongInt<SessionId> {
  using StrongInt::StrongInt;
};

// After a restore the numbers repeat, but the ids do not.
struct ExtentId {
  uint64_t number = 0;
  uint64_t random = 0;

  friend auto operator<=>(const ExtentId&, const ExtentId&) = default;
  template <class H>
  friend H AbslHashValue(H h, const ExtentId& id) {
    return H::combine(std::move(h), id.number, id.random);
  }
};

// It counts bytes of data, so block N begins at N * kBlockDataBytes. It is never empty.
struct Slice {
  ExtentId extent;
  uint32_t offset = 0;
  uint32_t length = 0;

  friend bool operator==(const Slice&, const Slice&) = default;
};

// The blocks [begin, end) of an extent.
struct BlockRange {
  uint32_t begin = 0;
  uint32_t end = 0;

  friend bool operator==(const BlockRange&, const BlockRange&) = default;
};

// Names one file on a disk. Each new copy of an extent has a higher generation, so a late order
// cannot hit a newer one.
struct CopyId {
  ExtentId extent;
  uint32_t generation = 0;

  friend auto operator<=>(const CopyId&, const CopyId&) = default;
};

// Where a copy is.
struct Place {
  DiskId disk;
  uint32_t generation = 0;
  env::Address address;  // of the data port of the disk's node

  friend bool operator==(const Place&, const Place&) = default;
};

struct Chain {
  ExtentId extent;
  std::vector<Place> places;  // the head first
  std::string key{};          // for ApplyKeyStream; empty: the blocks are used as they are stored
};

}  // namespace cairn::objects
