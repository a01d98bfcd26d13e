#include "src/services/s3/protocol/crc.h"

#include <array>
#include <cstddef>
#include <cstring>

#if defined(__x86_64__)
#include <wmmintrin.h>
#elif defined(__aarch64__)
#include <sys/auxv.h>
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

using CrcBlock [[gnu::vector_size(16)]] = uint64_t;

// MultiplyHalves adds the carry-less products of both lower halves and of both upper halves.
#if defined(__x86_64__)

#define CAIRN_FOLDS [[gnu::target("pclmul")]]
bool CanFold() { return __builtin_cpu_supports("pclmul"); }

CAIRN_FOLDS CrcBlock MultiplyHalves(CrcBlock a, CrcBlock b) {
  const auto x = reinterpret_cast<__m128i>(a), y = reinterpret_cast<__m128i>(b);
  return reinterpret_cast<CrcBlock>(_mm_clmulepi64_si128(x, y, 0x00) ^
                                    _mm_clmulepi64_si128(x, y, 0x11));
}

#elif defined(__aarch64__)

// This is assembly, because older Clangs give the intrinsics only to programs that always need them.
// It is volatile, so that the compiler does not move it before the question to the processor.
#define CAIRN_FOLDS
bool CanFold() { return (::getauxval(AT_HWCAP) & HWCAP_PMULL) != 0; }

CrcBlock MultiplyHalves(CrcBlock a, CrcBlock b) {
  CrcBlock lower, upper;
  __asm__ volatile(".arch_extension aes\n pmull %0.1q, %2.1d, %3.1d\n pmull2 %1.1q, %2.2d, %3.2d"
                   : "=&w"(lower), "=w"(upper)
                   : "w"(a), "w"(b));
  return lower ^ upper;
}

// For the two CRCs of 32 bits. Processors without PMULL, such as the Raspberry Pi 4's, have these too.
template <uint64_t Polynomial>
uint64_t DivideByInstruction(uint64_t rest, std::string_view bytes) {
  for (uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
    std::memcpy(&word, bytes.data(), sizeof word);
    if constexpr (Polynomial == kCrc32Polynomial) {
      __asm__ volatile(".arch_extension crc\n crc32x %w0, %w0, %1" : "+r"(rest) : "r"(word));
    } else {
      __asm__ volatile(".arch_extension crc\n crc32cx %w0, %w0, %1" : "+r"(rest) : "r"(word));
    }
  }
  return DivideByTable<Polynomial>(rest, bytes);
}

#endif

#ifdef CAIRN_FOLDS

// Returns 128 bits that leave the same remainder as `block` * x^Bits + `next`. A carry-less product
// of reflected numbers has one factor x too many, so both exponents are lower by one.
template <uint64_t Polynomial, int Bits>
CAIRN_FOLDS CrcBlock Fold(CrcBlock block, CrcBlock next) {
  constexpr CrcBlock kFactors = {XToThe(Polynomial, Bits + 63), XToThe(Polynomial, Bits - 1)};
  return MultiplyHalves(block, kFactors) ^ next;
}

CrcBlock CrcBlockAt(std::string_view bytes, size_t index) {
  CrcBlock block;
  std::memcpy(&block, bytes.data() + index * sizeof block, sizeof block);
  return block;
}

// Needs at least 64 bytes. Four rows of blocks hide the multiplier's latency.
template <uint64_t Polynomial>
CAIRN_FOLDS uint64_t DivideByFolding(uint64_t rest, std::string_view bytes) {
  const size_t count = bytes.size() / 16;
  CrcBlock a = CrcBlockAt(bytes, 0);
  a[0] ^= rest;
  CrcBlock b = CrcBlockAt(bytes, 1);
  CrcBlock c = CrcBlockAt(bytes, 2);
  CrcBlock d = CrcBlockAt(bytes, 3);
  size_t i = 4;
  for (; i + 4 <= count; i += 4) {
    a = Fold<Polynomial, 512>(a, CrcBlockAt(bytes, i));
    b = Fold<Polynomial, 512>(b, CrcBlockAt(bytes, i + 1));
    c = Fold<Polynomial, 512>(c, CrcBlockAt(bytes, i + 2));
    d = Fold<Polynomial, 512>(d, CrcBlockAt(bytes, i + 3));
  }
  a = Fold<Polynomial, 128>(Fold<Polynomial, 128>(Fold<Polynomial, 128>(a, b), c), d);
  for (; i < count; ++i) a = Fold<Polynomial, 128>(a, CrcBlockAt(bytes, i));
  rest = DivideByTable<Polynomial>(0, {reinterpret_cast<const char*>(&a), sizeof a});
  return DivideByTable<Polynomial>(rest, bytes.substr(count * 16));
}

#endif

}  // namespace

template <uint64_t Polynomial>
uint64_t ExtendCrc(uint64_t crc, std::string_view bytes) {
  constexpr uint64_t kMask = Polynomial > UINT32_MAX ? UINT64_MAX : UINT32_MAX;
#if defined(__aarch64__)
  if (kMask == UINT32_MAX && (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0) {
    return DivideByInstruction<Polynomial>(crc ^ kMask, bytes) ^ kMask;
  }
#endif
#ifdef CAIRN_FOLDS
  if (bytes.size() >= 64 && CanFold())
    return DivideByFolding<Polynomial>(crc ^ kMask, bytes) ^ kMask;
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
