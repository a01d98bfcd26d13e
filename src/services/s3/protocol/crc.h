// The arithmetic of reflected CRCs whose first value and final mask are all ones.
//
// A number stands for a polynomial, and its lowest bit is the highest power. So a CRC of 32 bits is
// one of 64 bits whose polynomial is multiplied by x^32, and the same code serves both.
#pragma once

#include <cstdint>
#include <string_view>

namespace cairn::s3 {

inline constexpr uint64_t kCrc32Polynomial = 0xedb88320;
inline constexpr uint64_t kCrc32cPolynomial = 0x82f63b78;
inline constexpr uint64_t kCrc64nvmePolynomial = 0x9a6c9329ac4bc9b5;

// The CRC of `crc`'s bytes followed by `bytes`. That of no bytes is 0. Only for these three.
template <uint64_t Polynomial>
uint64_t ExtendCrc(uint64_t crc, std::string_view bytes);
// The CRC of two rows of bytes after one another.
uint64_t JoinCrcs(uint64_t polynomial, uint64_t first, uint64_t second, uint64_t second_bytes);

}  // namespace cairn::s3
