// The headers with which `cairn import-s3` fills a bucket
// (docs/reference/formats/records.md#catalog).
#pragma once

#include <algorithm>
#include <string_view>

namespace cairn::s3 {

inline constexpr const char* kImportSource = "x-cairn-import";
inline constexpr const char* kImportTime = "x-cairn-import-time";
inline constexpr const char* kImportEtag = "x-cairn-import-etag";
inline constexpr const char* kImportVersion = "x-cairn-import-version";
inline constexpr const char* kImportFinished = "x-cairn-import-finished";
inline constexpr const char* kImportQuota = "x-cairn-import-quota";

// Whether a version can keep this id of another store. Our own are shorter.
inline bool IsImportedVersion(std::string_view text) {
  return text.size() >= 24 && text.size() <= 128 &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

}  // namespace cairn::s3
