#include "src/services/etcd/bolt/format.h"

#include <cstring>

namespace cairn::bolt {

uint64_t MetaChecksum(const Meta& meta) {
  unsigned char bytes[offsetof(Meta, checksum)];
  std::memcpy(bytes, &meta, sizeof bytes);
  uint64_t hash = 0xcbf29ce484222325;
  for (const unsigned char byte : bytes) hash = (hash ^ byte) * 0x100000001b3;
  return hash;
}

}  // namespace cairn::bolt
