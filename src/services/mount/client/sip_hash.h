// SipHash-2-4 of whole words: a hash that nobody can predict without its key.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <initializer_list>

namespace cairn::mount {

constexpr uint64_t SipHash(std::array<uint64_t, 2> key, std::initializer_list<uint64_t> words) {
  uint64_t a = key[0] ^ 0x736f6d6570736575, b = key[1] ^ 0x646f72616e646f6d;
  uint64_t c = key[0] ^ 0x6c7967656e657261, d = key[1] ^ 0x7465646279746573;
  const auto mix = [](uint64_t& sum, uint64_t& other, int bits) {
    sum += other;
    other = std::rotl(other, bits) ^ sum;
  };
  const auto absorb = [&](uint64_t word, int rounds) {
    d ^= word;
    for (; rounds > 0; --rounds) {
      mix(a, b, 13);
      mix(c, d, 16);
      a = std::rotl(a, 32);
      mix(a, d, 21);
      mix(c, b, 17);
      c = std::rotl(c, 32);
    }
    a ^= word;
  };
  for (const uint64_t word : words) absorb(word, 2);
  absorb(uint64_t{8 * words.size()} << 56, 2);
  c ^= 0xff;
  absorb(0, 4);
  return a ^ b ^ c ^ d;
}

// One of the authors' test vectors.
static_assert(SipHash({0x0706050403020100, 0x0f0e0d0c0b0a0908}, {0x0706050403020100}) ==
              0x93f5f5799a932462);

}  // namespace cairn::mount
