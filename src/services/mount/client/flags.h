// The flags of open, fallocate and renameat2 that matter to a mount. The values are Linux's, on x86 and ARM.
#pragma once

#include <cstdint>
#include <optional>

namespace cairn::mount {

inline constexpr int kOpenReadOnly = 0;
inline constexpr int kOpenWriteOnly = 1;
inline constexpr int kOpenReadWrite = 2;
inline constexpr int kOpenAccess = 3;  // a mask for these three
inline constexpr int kOpenExclusive = 0200;
inline constexpr int kOpenTruncate = 01000;
inline constexpr int kOpenAppend = 02000;

inline constexpr int kAllocateKeepSize = 1;
inline constexpr int kAllocatePunchHole = 2;
inline constexpr int kAllocateZeroRange = 16;

inline constexpr uint32_t kRenameWhiteout = 4;

// The mode after a write by an ordinary user. No value: it stays.
inline std::optional<uint32_t> WithoutSetId(uint32_t mode) {
  const uint32_t bits = (mode & 00010) != 0 ? 06000 : 04000;
  return (mode & bits) != 0 ? std::optional(mode & ~bits) : std::nullopt;
}

}  // namespace cairn::mount
