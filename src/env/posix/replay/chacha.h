// The block function of ChaCha20 (RFC 8439), with a counter of 64 bits and no nonce. It is written
// here because the preloaded library must not bring OpenSSL into other programs.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

namespace cairn::env::posix {

using ChaChaBlock = std::array<uint32_t, 16>;

inline ChaChaBlock ChaCha20(const std::array<char, 32>& key, uint64_t counter) {
  static_assert(std::endian::native == std::endian::little);
  ChaChaBlock input = {0x61707865, 0x3320646e, 0x79622d32, 0x6b206574};
  std::memcpy(&input[4], key.data(), key.size());
  std::memcpy(&input[12], &counter, sizeof counter);
  ChaChaBlock x = input;
  const auto mix = [&x](size_t sum, size_t term, size_t turned, int bits) {
    x[sum] += x[term];
    x[turned] = std::rotl(x[turned] ^ x[sum], bits);
  };
  for (size_t round = 0; round < 20; ++round) {
    const size_t slant = round % 2;  // columns and diagonals take turns
    for (size_t a = 0; a < 4; ++a) {
      const size_t b = 4 + (a + slant) % 4, c = 8 + (a + 2 * slant) % 4,
                   d = 12 + (a + 3 * slant) % 4;
      mix(a, b, d, 16);
      mix(c, d, b, 12);
      mix(a, b, d, 8);
      mix(c, d, b, 7);
    }
  }
  for (size_t i = 0; i < x.size(); ++i) x[i] += input[i];
  return x;
}

}  // namespace cairn::env::posix
