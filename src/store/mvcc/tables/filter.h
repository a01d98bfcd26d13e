// A Bloom filter with 10 bits for each key, all of whose probes are in one line of the processor's
// cache. It says yes to about 1% of absent keys.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace cairn::mvcc::tables {

inline constexpr size_t kFilterLineBytes = 64;

// Calls `probe` with the byte and the bit of each probe, until it returns false.
template <class Probe>
bool AllProbes(size_t filter_bytes, uint64_t hash, Probe probe) {
  const size_t line = ((hash >> 32) * (filter_bytes / kFilterLineBytes) >> 32) * kFilterLineBytes;
  auto bits = static_cast<uint32_t>(hash);
  for (int i = 0; i < 6; ++i, bits *= 0x9e3779b9) {
    if (!probe(line + (bits >> 26), static_cast<char>(1 << (bits >> 23 & 7)))) return false;
  }
  return true;
}

inline std::string BuildFilter(std::span<const uint64_t> hashes) {
  std::string filter((hashes.size() * 10 / 8 / kFilterLineBytes + 1) * kFilterLineBytes, '\0');
  for (const uint64_t hash : hashes) {
    AllProbes(filter.size(), hash,
              [&](size_t byte, char bit) { return (filter[byte] |= bit) != 0; });
  }
  return filter;
}

inline bool MayContain(std::string_view filter, uint64_t hash) {
  return filter.size() < kFilterLineBytes ||
         AllProbes(filter.size(), hash,
                   [&](size_t byte, char bit) { return (filter[byte] & bit) != 0; });
}

}  // namespace cairn::mvcc::tables
