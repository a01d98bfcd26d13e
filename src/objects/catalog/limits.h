// The limits of the catalog. The state machine refuses what is beyond them, so they are part of the
// format.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::objects {

inline constexpr int64_t kDayMillis = int64_t{24} * 3600 * 1000;

inline constexpr size_t kMaxKeyBytes = 1024;
// For buckets, accounts, access keys and their secrets, ETags, checksums and digests.
inline constexpr size_t kMaxNameBytes = 128;
inline constexpr size_t kMaxHeaderBytes = 16 << 10;  // all names and values; as much again for tags
inline constexpr size_t kMaxInlineBytes = 1024;      // Body::data
inline constexpr uint64_t kMaxObjectBytes = uint64_t{1} << 50;  // so that no sum overflows
inline constexpr int kMaxGrants = 100;
inline constexpr uint32_t kMaxAccessKeys = 10'000;
inline constexpr uint32_t kMaxBuckets = 10'000;  // a list of them is one answer
inline constexpr int kMaxDeleteTargets = 1000;
inline constexpr uint32_t kMaxListed = 1000;
inline constexpr uint32_t kMaxParts = 10'000;
inline constexpr size_t kMaxSettingBytes = 256 << 10;
inline constexpr int kRememberedRecords = 16;  // of each producer
// The sum of the weights (commands.h) of the writes in one command.
inline constexpr size_t kMaxBatchWeight = 2048;

}  // namespace cairn::objects
