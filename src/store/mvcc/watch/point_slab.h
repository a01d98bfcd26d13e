// PointSlab: the single keys that are watched. Each is one record that contains the key, and is
// named by a 31-bit number. Records of about equal size share blocks, which never move. The memory
// of removed records is kept for new ones of about that size.
//
// A record takes 16 bytes and its key, rounded up as in kStrides: 32 bytes for a key of 16.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "src/store/mvcc/watch/slab.h"

namespace cairn::mvcc {

// The head of a record; the key follows.
struct WatchPoint {
  uint32_t same_bucket = kNone;
  uint32_t heads[2] = {kNone, kNone};  // the lists of its watches
  uint32_t key_size : 31 = 0;
  uint32_t noted : 1 = 0;  // for the owner's use
};
static_assert(sizeof(WatchPoint) == 16);

class PointSlab {
 public:
  PointSlab() = default;
  PointSlab(const PointSlab&) = delete;
  PointSlab& operator=(const PointSlab&) = delete;
  ~PointSlab();

  // Keys are shorter than 2 GiB, because no request is that large.
  uint32_t Add(std::string_view key);
  void Remove(uint32_t point);

  WatchPoint& operator[](uint32_t point) { return *At(point); }
  const WatchPoint& operator[](uint32_t point) const { return *At(point); }
  std::string_view key(uint32_t point) const;
  size_t size() const { return size_; }

 private:
  // Records in a block. It makes the size of a block just fit what an allocation can have.
  static constexpr uint32_t kBlock = 128;
  static constexpr uint32_t kClasses = 16;
  static constexpr std::array<uint16_t, kClasses> kStrides = {
      24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320,
      // Longer keys have their own memory, and the record holds a pointer to it.
      sizeof(WatchPoint) + sizeof(char*)};
  static constexpr uint32_t kLong = kClasses - 1;
  // A record's number has its class in the bits from here on. The lower bits tell which record of
  // that class it is.
  static constexpr uint32_t kClassShift = 27;
  static_assert(kClasses == 1u << (31 - kClassShift));

  struct Class {
    std::vector<std::unique_ptr<std::byte[]>> blocks;
    uint32_t used = 0;
    std::vector<uint32_t> free;
  };

  static uint32_t ClassOf(uint32_t point) { return point >> kClassShift & (kClasses - 1); }
  static uint32_t ClassFor(size_t key_size);
  std::byte* Record(uint32_t point) const {
    const uint32_t which = ClassOf(point);
    const uint32_t i = point & ((1u << kClassShift) - 1);
    return classes_[which].blocks[i / kBlock].get() + i % kBlock * kStrides[which];
  }
  WatchPoint* At(uint32_t point) const { return reinterpret_cast<WatchPoint*>(Record(point)); }
  char* Tail(uint32_t point) const {
    return reinterpret_cast<char*>(Record(point) + sizeof(WatchPoint));
  }
  char* LongKey(uint32_t point) const;

  std::array<Class, kClasses> classes_;
  size_t size_ = 0;
};

}  // namespace cairn::mvcc
