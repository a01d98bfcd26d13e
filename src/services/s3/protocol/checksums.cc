#include "src/services/s3/protocol/checksums.h"

#include <absl/strings/match.h>

#include "src/base/quoted.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {

MaybeError ParseChecksumAlgorithm(std::string_view name, Algorithm* algorithm) {
  for (const ChecksumKind& kind : kChecksumKinds) {
    if (!absl::EqualsIgnoreCase({name.data(), name.size()}, {kind.name.data(), kind.name.size()})) {
      continue;
    }
    *algorithm = kind.algorithm;
    return {};
  }
  return Error{ErrorCode::kInvalidRequest,
               "the checksum " + Quoted(name) +
                   " is not served; use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256"};
}

MaybeError ParseChecksum(Algorithm algorithm, std::string_view base64, Digest* value) {
  const std::string bytes = FromBase64(base64).value_or("");
  if (bytes.size() != DigestBytes(algorithm)) {
    return Error{bytes.empty() ? ErrorCode::kBadDigest : ErrorCode::kInvalidRequest,
                 std::string(KindOf(algorithm).header) + " must be the base64 of " +
                     std::to_string(DigestBytes(algorithm)) + " bytes"};
  }
  *value = Digest(bytes);
  return {};
}

MaybeError FindChecksumHeader(const Request& request, std::optional<ChecksumHeader>* header) {
  header->reset();
  return request.ForEachHeader([&](std::string_view name, std::string_view value) -> MaybeError {
    if (!name.starts_with(kChecksumPrefix)) return {};
    const std::string_view rest = name.substr(kChecksumPrefix.size());
    if (rest == "algorithm" || rest == "mode" || rest == "type") return {};
    Algorithm algorithm = {};
    if (MaybeError error = ParseChecksumAlgorithm(rest, &algorithm)) return error;
    // The JavaScript SDK puts the checksum of no bytes into each link for an upload.
    if (FindValue(request.link_headers, name) && value == Base64(Hash(algorithm, {}).view())) {
      return {};
    }
    if (*header) return Error{ErrorCode::kInvalidRequest, "a request may have only one checksum"};
    *header = {algorithm, value};
    return {};
  });
}

}  // namespace cairn::s3
