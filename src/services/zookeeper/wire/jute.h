// Jute, the encoding of ZooKeeper's protocol: big-endian integers, and bytes behind their length.
//
// A JuteReader copies nothing and never reads past its end. After the first failure every read
// returns zero, so the caller checks ok() once at the end.
#pragma once

#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/wire.h"

namespace cairn::zookeeper {

// A buffer may be null, which clients tell apart from an empty one.
using Data = std::optional<std::string_view>;

class JuteWriter {
 public:
  explicit JuteWriter(std::string* to) : to_(to) {}

  void Bool(bool v) { to_->push_back(v ? '\1' : '\0'); }
  void Int(int32_t v) { WireWriter(to_).U32(__builtin_bswap32(static_cast<uint32_t>(v))); }
  void Long(int64_t v) { WireWriter(to_).U64(__builtin_bswap64(static_cast<uint64_t>(v))); }
  void Count(size_t n) { Int(static_cast<int32_t>(n)); }
  void Bytes(std::string_view v) { to_->append(v); }
  void String(std::string_view v) {
    Count(v.size());
    Bytes(v);
  }
  void Buffer(Data v) { v ? String(*v) : Int(-1); }

  // Leaves room for an int that is known later, and returns its place for Fill or EndFrame.
  size_t Reserve() {
    Int(0);
    return to_->size() - sizeof(int32_t);
  }
  void Fill(size_t place, size_t n) {
    const uint32_t swapped = __builtin_bswap32(static_cast<uint32_t>(n));
    std::memcpy(to_->data() + place, &swapped, sizeof swapped);
  }
  size_t BeginFrame() { return Reserve(); }
  void EndFrame(size_t place) { Fill(place, to_->size() - place - sizeof(int32_t)); }

 private:
  std::string* to_;
};

class JuteReader {
 public:
  explicit JuteReader(std::string_view from) : from_(from) {}

  bool Bool() { return from_.U8() != 0; }
  int32_t Int() { return static_cast<int32_t>(__builtin_bswap32(from_.U32())); }
  int64_t Long() { return static_cast<int64_t>(__builtin_bswap64(from_.U64())); }
  Data Buffer() {
    const int32_t size = Int();
    if (size == -1) return std::nullopt;
    return from_.Bytes(static_cast<uint32_t>(size));
  }
  // A null string reads as an empty one, because some clients write it so.
  std::string_view String() { return Buffer().value_or(std::string_view()); }
  // The length of a vector, 0 for null. It fails if the rest cannot hold that many ints.
  size_t Count() {
    const int32_t n = Int();
    if (n == -1) return 0;
    if (static_cast<uint32_t>(n) > rest().size() / sizeof(int32_t)) Fail();
    return ok() ? static_cast<size_t>(n) : 0;
  }

  void Fail() { from_.Bytes(UINT64_MAX); }
  std::string_view rest() const { return from_.rest(); }
  bool ok() const { return from_.ok(); }

 private:
  WireReader from_;
};

}  // namespace cairn::zookeeper
