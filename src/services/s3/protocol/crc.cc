#include "src/services/s3/protocol/crc.h"

#include <array>
#include <cstddef>

#if defined(__x86_64__)
#include <wmmintrin.h>
#endif

namespace cairn::s3 {
namespace {

constexpr uint64_t kOne = uint64_t{1} << 63;

constexpr uint64_t TimesX(uint64_t polynomial, uint64_t a) {
  return (a >> 1) ^ ((a & 1) != 0 ? polynomial : 0);
}

constexpr uint64_t Times(uint64_t polynomial, uint64_t a, uint64_t b) {
  uint64_t product = 0;
  for (; a != 0; a <<= 1, b = TimesX(polynomial, b)) product ^= (a & kOne) != 0 ? b : 0;
  return product;
}

constexpr uint64_t XToThe(uint64_t polynomial, uint64_t exponent) {
  uint64_t power = kOne;
  for (uint64_t square = kOne >> 1; exponent != 0; exponent >>= 1) {
    if ((exponent & 1) != 0) power = Times(polynomial, power, square);
    square = Times(polynomial, square, square);
  }
  return power;
}

// Row N has the effect of a byte that N more follow.
template <uint64_t Polynomial>
constexpr auto kCrcTable = [] {
  std::array<std::array<uint64_t, 256>, 8> table = {};
  for (size_t byte = 0; byte < 256; ++byte) {
    uint64_t rest = byte;
    for (auto& row : table) {
      for (int bit = 0; bit < 8; ++bit) rest = TimesX(Polynomial, rest);
      row[byte] = rest;
    }
  }
  return table;
}();

template <uint64_t Polynomial>
uint64_t DivideByTable(uint64_t rest, std::string_view bytes) {
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    uint64_t next = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < 8; ++i) {
      next ^= kCrcTable<Polynomial>[7 - i][static_cast<uint8_t>(rest >> (8 * i)) ^
                                           static_cast<uint8_t>(bytes[i])];
    }
    rest = next;
  }
  for (const char c : bytes) {
    rest = (rest >> 8) ^
           kCrcTable<Polynomial>[0][static_cast<uint8_t>(rest) ^ static_cast<uint8_t>(c)];
  }
  return rest;
}

#if defined(__x86_64__)

// Returns 128 bits that leave the same remainder as `block` * x^Bits + `next`. A carry-less product
// of reflected numbers has one factor x too many, so both exponents are lower by one.
template <uint64_t Polynomial, int Bits>
__attribute__((target("pclmul"))) __m128i Fold(__m128i block, __m128i next) {
  constexpr auto kLow = static_cast<int64_t>(XToThe(Polynomial, Bits + 63));
  constexpr auto kHigh = static_cast<int64_t>(XToThe(Polynomial, Bits - 1));
  const __m128i factors = _mm_set_epi64x(kHigh, kLow);
  return _mm_clmulepi64_si128(block, factors, 0x00) ^ _mm_clmulepi64_si128(block, factors, 0x11) ^
         next;
}

// Needs at least 64 bytes. Four rows of blocks hide the multiplier's latency.
template <uint64_t Polynomial>
__attribute__((target("pclmul"))) uint64_t DivideByFolding(uint64_t rest, std::string_view bytes) {
  const auto* blocks = reinterpret_cast<const __m128i_u*>(bytes.data());
  const size_t count = bytes.size() / 16;
  __m128i a = _mm_loadu_si128(blocks) ^ _mm_set_epi64x(0, static_cast<int64_t>(rest));
  __m128i b = _mm_loadu_si128(blocks + 1);
  __m128i c = _mm_loadu_si128(blocks + 2);
  __m128i d = _mm_loadu_si128(blocks + 3);
  size_t i = 4;
  for (; i + 4 <= count; i += 4) {
    a = Fold<Polynomial, 512>(a, _mm_loadu_si128(blocks + i));
    b = Fold<Polynomial, 512>(b, _mm_loadu_si128(blocks + i + 1));
    c = Fold<Polynomial, 512>(c, _mm_loadu_si128(blocks + i + 2));
    d = Fold<Polynomial, 512>(d, _mm_loadu_si128(blocks + i + 3));
  }
  a = Fold<Polynomial, 128>(Fold<Polynomial, 128>(Fold<Polynomial, 128>(a, b), c), d);
  for (; i < count; ++i) a = Fold<Polynomial, 128>(a, _mm_loadu_si128(blocks + i));
  rest = DivideByTable<Polynomial>(0, {reinterpret_cast<const char*>(&a), sizeof a});
  return DivideByTable<Polynomial>(rest, bytes.substr(count * 16));
}

#endif

}  // namespace

template <uint64_t Polynomial>
uint64_t ExtendCrc(uint64_t crc, std::string_view bytes) {
  constexpr uint64_t kMask = Polynomial > UINT32_MAX ? UINT64_MAX : UINT32_MAX;
#if defined(__x86_64__)
  if (bytes.size() >= 64 && __builtin_cpu_supports("pclmul")) {
    return DivideByFolding<Polynomial>(crc ^ kMask, bytes) ^ kMask;
  }
#endif
  return DivideByTable<Polynomial>(crc ^ kMask, bytes) ^ kMask;
}
template uint64_t ExtendCrc<kCrc32Polynomial>(uint64_t, std::string_view);
template uint64_t ExtendCrc<kCrc32cPolynomial>(uint64_t, std::string_view);
template uint64_t ExtendCrc<kCrc64nvmePolynomial>(uint64_t, std::string_view);

// The first value and the final mask cancel each other.
uint64_t JoinCrcs(uint64_t polynomial, uint64_t first, uint64_t second, uint64_t second_bytes) {
  return Times(polynomial, XToThe(polynomial, 8 * second_bytes), first) ^ second;
}

}  // namespace cairn::s3
