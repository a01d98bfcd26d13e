// The checksums that clients may choose: their names, and their values in base64.
#pragma once

#include <array>
#include <optional>
#include <string_view>

#include "src/services/s3/protocol/errors.h"
#include "src/services/s3/protocol/hashes.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

inline constexpr std::string_view kChecksumPrefix = "x-amz-checksum-";

struct ChecksumKind {
  Algorithm algorithm;
  std::string_view name;
  std::string_view header;
  std::string_view element;
};

inline constexpr std::array<ChecksumKind, 5> kChecksumKinds = {{
    {Algorithm::kCrc32, "CRC32", "x-amz-checksum-crc32", "ChecksumCRC32"},
    {Algorithm::kCrc32c, "CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C"},
    {Algorithm::kCrc64nvme, "CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME"},
    {Algorithm::kSha1, "SHA1", "x-amz-checksum-sha1", "ChecksumSHA1"},
    {Algorithm::kSha256, "SHA256", "x-amz-checksum-sha256", "ChecksumSHA256"},
}};

// Not for MD5.
inline const ChecksumKind& KindOf(Algorithm algorithm) {
  return kChecksumKinds.at(static_cast<size_t>(algorithm));
}

// For a name such as "crc32" or "CRC32". The error lists those that are served.
MaybeError ParseChecksumAlgorithm(std::string_view name, Algorithm* algorithm);
MaybeError ParseChecksum(Algorithm algorithm, std::string_view base64, Digest* value);

struct ChecksumHeader {
  Algorithm algorithm;
  std::string_view text;  // not checked, because that of a multipart upload may end in "-N"
};

// The request's x-amz-checksum-ALGORITHM, if it has one. Two are an error.
MaybeError FindChecksumHeader(const Request& request, std::optional<ChecksumHeader>* header);

}  // namespace cairn::s3
