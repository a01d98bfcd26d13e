// All limits of the S3 protocol. A request beyond one is refused before it changes anything.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::s3 {

inline constexpr size_t kMinBucketNameBytes = 3;
inline constexpr size_t kMaxBucketNameBytes = 63;
inline constexpr size_t kMaxKeyBytes = 1024;

inline constexpr size_t kMaxHeadBytes = 32 << 10;  // in at most http::kMaxFields headers
inline constexpr size_t kMaxParameters = 128;
inline constexpr size_t kMaxMetadataBytes = 2 << 10;      // names and values of x-amz-meta-*
inline constexpr size_t kMaxStoredHeaderBytes = 8 << 10;  // with Content-Type and the like

inline constexpr uint64_t kMaxBodyBytes = uint64_t{5} << 30;  // of one PUT or part
inline constexpr uint64_t kMinPartBytes = 5 << 20;            // of all parts but the last
inline constexpr uint32_t kMaxParts = 10'000;
inline constexpr uint32_t kMaxListed = 1000;  // in one page
inline constexpr uint32_t kMaxDeleted = 1000;

inline constexpr uint64_t kMaxRecordBytes = 16 << 20;  // of one record append
inline constexpr size_t kMaxProducerBytes = 64;
inline constexpr size_t kMaxFormBytes = 32 << 10;  // before the file's content

inline constexpr int kMaxObjectTags = 10;
inline constexpr int kMaxBucketTags = 50;
inline constexpr size_t kMaxTagKeyCharacters = 128;
inline constexpr size_t kMaxTagValueCharacters = 256;
inline constexpr int kMaxCorsRules = 100;
inline constexpr int kMaxLifecycleRules = 1000;
inline constexpr size_t kMaxRuleIdBytes = 255;
inline constexpr uint32_t kMaxKeptVersions = 100;

inline constexpr size_t kMaxChunkBytes = 16 << 20;
inline constexpr size_t kMaxTrailerBytes = 8 << 10;
// Each signature takes memory until it is checked, so a body may have only this many signed chunks
// below that size.
inline constexpr size_t kMaxShortChunks = 4096;
inline constexpr size_t kShortChunkBytes = 1 << 10;

inline constexpr size_t kMaxXmlBytes = 6 << 20;
inline constexpr size_t kMaxXmlElements = 100'000;
inline constexpr size_t kMaxXmlDepth = 8;

inline constexpr int64_t kMaxSkewSeconds = 15 * 60;
inline constexpr int64_t kMaxExpiresSeconds = 7 * 24 * 3600;  // of a link of version 4

}  // namespace cairn::s3
