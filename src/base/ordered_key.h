// Keys that sort as their parts do. A text stays as it is. A number, a letter or an enum is big-endian,
// and as wide as its type. So only the last text of a key may vary in length.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

namespace cairn {

template <class T>
size_t KeyPartSize(const T& part) {
  if constexpr (std::is_convertible_v<T, std::string_view>) {
    return std::string_view(part).size();
  } else {
    static_assert(sizeof(T) == 1 || std::is_unsigned_v<T>, "negative numbers would sort last");
    return sizeof(T);
  }
}

// For keys that must not allocate. `to` has room for all parts. Returns their end.
template <class T, class... More>
char* WriteOrderedKey(char* to, const T& part, const More&... more) {
  if constexpr (std::is_convertible_v<T, std::string_view>) {
    to += std::string_view(part).copy(to, KeyPartSize(part));
  } else {
    for (size_t left = KeyPartSize(part); left-- > 0;)
      *to++ = static_cast<char>(static_cast<uint64_t>(part) >> (8 * left));
  }
  if constexpr (sizeof...(more) > 0) to = WriteOrderedKey(to, more...);
  return to;
}

std::string OrderedKey(const auto&... parts) {
  std::string key((KeyPartSize(parts) + ...), '\0');
  WriteOrderedKey(key.data(), parts...);
  return key;
}

// The number that begins at `offset`, which must be within the key.
template <class T = uint64_t>
T NumberInKey(std::string_view key, size_t offset) {
  T number = 0;
  for (const char byte : key.substr(offset, sizeof(T)))
    number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

}  // namespace cairn
