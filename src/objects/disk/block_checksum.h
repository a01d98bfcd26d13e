// ChecksumOfBlock: equals Checksum, but takes half the time for a block on a processor with AVX2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "src/base/checksum.h"

namespace cairn::objects {

uint64_t ChecksumByAvx2(const char* bytes, size_t size, uint64_t seed);

inline uint64_t ChecksumOfBlock(std::string_view bytes, uint64_t seed) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return ChecksumByAvx2(bytes.data(), bytes.size(), seed);
#endif
  return Checksum(bytes, seed);
}

}  // namespace cairn::objects
