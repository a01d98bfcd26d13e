#include "src/store/mvcc/watch/point_slab.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "src/base/check.h"

namespace cairn::mvcc {

PointSlab::~PointSlab() {
  const Class& longs = classes_[kLong];
  for (uint32_t i = 0; i < longs.used; ++i) delete[] LongKey(kLong << kClassShift | i);
}

uint32_t PointSlab::ClassFor(size_t key_size) {
  const auto longer = kStrides.begin() + kLong;
  const auto fits = std::lower_bound(kStrides.begin(), longer, sizeof(WatchPoint) + key_size);
  return static_cast<uint32_t>(fits - kStrides.begin());
}

char* PointSlab::LongKey(uint32_t point) const {
  char* key = nullptr;
  std::memcpy(&key, Tail(point), sizeof key);
  return key;
}

std::string_view PointSlab::key(uint32_t point) const {
  const char* bytes = ClassOf(point) == kLong ? LongKey(point) : Tail(point);
  return {bytes, At(point)->key_size};
}

uint32_t PointSlab::Add(std::string_view key) {
  CHECK_LT(key.size(), size_t{1} << 31);
  const uint32_t which = ClassFor(key.size());
  Class& c = classes_[which];
  uint32_t point = 0;
  if (!c.free.empty()) {
    point = c.free.back();
    c.free.pop_back();
  } else {
    CHECK(c.used < 1u << kClassShift, "more objects than numbers");
    if (c.used % kBlock == 0) {
      c.blocks.push_back(
          std::make_unique_for_overwrite<std::byte[]>(size_t{kBlock} * kStrides[which]));
    }
    point = which << kClassShift | c.used++;
  }
  auto* record = ::new (At(point)) WatchPoint();
  record->key_size = static_cast<uint32_t>(key.size()) & 0x7fffffff;
  if (which == kLong) {
    char* bytes = new char[key.size()];
    std::memcpy(bytes, key.data(), key.size());
    std::memcpy(Tail(point), &bytes, sizeof bytes);
  } else if (!key.empty()) {
    std::memcpy(Tail(point), key.data(), key.size());
  }
  ++size_;
  return point;
}

void PointSlab::Remove(uint32_t point) {
  if (ClassOf(point) == kLong) {
    delete[] LongKey(point);
    char* none = nullptr;
    std::memcpy(Tail(point), &none, sizeof none);
  }
  classes_[ClassOf(point)].free.push_back(point);
  --size_;
}

}  // namespace cairn::mvcc
