// The three ways in which S3 writes a time. Numbers count from 1970, in UTC.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::s3 {

std::string HttpTime(int64_t seconds);      // Fri, 02 Jan 2026 03:04:05 GMT
std::string XmlTime(int64_t milliseconds);  // 2026-01-02T03:04:05.678Z
std::string AmzTime(int64_t seconds);       // 20260102T030405Z

// All return seconds. ParseHttpTime also takes HTTP's two older forms, and "+0000" for "GMT".
std::optional<int64_t> ParseHttpTime(std::string_view text);
std::optional<int64_t> ParseXmlTime(std::string_view text);  // the fraction may be missing
std::optional<int64_t> ParseAmzTime(std::string_view text);
// Milliseconds, from 1970 to the year 9999. It also takes a zone such as +01:00.
std::optional<int64_t> ParseXmlMillis(std::string_view text);

}  // namespace cairn::s3
