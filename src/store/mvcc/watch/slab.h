// Slab: many small objects of one type, named by 32-bit numbers, in blocks that never move. The
// memory of removed objects is kept for new ones.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/base/check.h"

namespace cairn::mvcc {

inline constexpr uint32_t kNone = UINT32_MAX;  // the number of no object

// T is default-constructible and assignable.
template <class T>
class Slab {
 public:
  T& operator[](uint32_t i) { return (*blocks_[i / kBlock])[i % kBlock]; }
  const T& operator[](uint32_t i) const { return (*blocks_[i / kBlock])[i % kBlock]; }

  uint32_t Add() {
    if (!free_.empty()) {
      const uint32_t i = free_.back();
      free_.pop_back();
      return i;
    }
    CHECK(used_ < kNone / 2, "more objects than numbers");
    if (used_ % kBlock == 0) blocks_.push_back(std::make_unique<std::array<T, kBlock>>());
    return used_++;
  }
  void Remove(uint32_t i) {
    (*this)[i] = T();
    free_.push_back(i);
  }
  size_t size() const { return used_ - free_.size(); }
  // All numbers are below this. Those that are not in use have a T().
  uint32_t end() const { return used_; }

 private:
  static constexpr uint32_t kBlock = 256;
  // Arrays of a fixed size, not T[]. T[] would store a count before the first object, and a block
  // would then be slightly too large for the allocation that it should fit.
  std::vector<std::unique_ptr<std::array<T, kBlock>>> blocks_;
  uint32_t used_ = 0;
  std::vector<uint32_t> free_;
};

}  // namespace cairn::mvcc
