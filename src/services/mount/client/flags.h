// The flags of open and fallocate that matter to a mount. The values are Linux's, on x86 and ARM.
#pragma once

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

}  // namespace cairn::mount
