// Adds magic numbers, versions and checksums to fields.h, for files and stored records.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "src/base/checksum.h"
#include "src/base/fields.h"

namespace cairn::codec {

// A reader fails unless it finds this value. A number has the width of its type, a text no length.
template <class T>
struct Always {
  explicit Always(T constant) : value(constant) {}
  T value;
};
template <class T>
void Fields(auto& io, const Always<T>& field) {
  if constexpr (Text<T>) {
    for (const char letter : field.value) io(Always(letter));
  } else {
    T found = field.value;
    io(Fixed(found));
    io.Check(found == field.value);
  }
}

// A bool or an optional value of a format whose readers have always taken any byte but 0 as true.
template <class T>
struct Loose {
  explicit Loose(T& field) : value(field) {}
  T& value;
};
template <class T>
void Fields(auto& io, const Loose<T>& field) {
  uint8_t set = field.value ? 1 : 0;
  io(Fixed(set));
  if constexpr (std::is_same_v<T, bool>) {
    field.value = set != 0;
  } else if constexpr (!Is<T, bool>) {
    if constexpr (!std::is_const_v<T>) {
      if (set == 0) field.value.reset();
      if (set != 0 && !field.value) field.value.emplace();
    }
    if (field.value) io(*field.value);
  }
}

inline std::string WithChecksum(std::string bytes) {
  WireWriter(&bytes).U64(Checksum(bytes));
  return bytes;
}

// Nothing if the bytes do not end with their checksum.
inline std::optional<std::string_view> WithoutChecksum(std::string_view bytes) {
  if (bytes.size() < sizeof(uint64_t)) return std::nullopt;
  const std::string_view body = bytes.substr(0, bytes.size() - sizeof(uint64_t));
  if (WireReader(bytes.substr(body.size())).U64() != Checksum(body)) return std::nullopt;
  return body;
}

// Reads the fields and their checksum, and no further.
bool ReadWithChecksum(WireReader& from, auto&&... fields) {
  const std::string_view all = from.rest();
  codec::Read(from, fields...);
  return codec::Read(from, Always(Checksum(all.substr(0, all.size() - from.rest().size()))));
}

}  // namespace cairn::codec
