// Compiled for AVX2. So it must use no inline function that the linker could share with other files.
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace cairn::objects {

uint64_t ChecksumByAvx2(const char* bytes, size_t size, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes, size, seed);
}

}  // namespace cairn::objects
