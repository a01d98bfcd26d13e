#include "src/services/s3/protocol/request.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <array>

#include "src/base/text.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/names.h"

namespace cairn::s3 {
namespace {

constexpr std::array<std::string_view, 6> kStoredHeaderNames = {
    "cache-control",    "content-disposition", "content-encoding",
    "content-language", "content-type",        "expires"};

// Empty if the host names none. `domains` has commas, and the longest that fits counts.
std::string BucketOfHost(std::string_view host, std::string_view domains) {
  const std::string name = absl::AsciiStrToLower(std::string(host.substr(0, host.find(':'))));
  std::string_view longest;
  while (!domains.empty()) {
    const std::string_view domain = TakeUntil(',', domains);
    if (!absl::EndsWithIgnoreCase(name, {domain.data(), domain.size()})) continue;
    if (name.size() == domain.size()) return {};
    if (name[name.size() - domain.size() - 1] == '.' && domain.size() > longest.size())
      longest = domain;
  }
  return longest.empty() ? std::string() : name.substr(0, name.size() - longest.size() - 1);
}

// `path` has no leading '/'.
void SplitBucketAndKey(std::string_view path, std::string* bucket, std::string* key) {
  *bucket = TakeUntil('/', path);
  *key = path;
}

MaybeError FindLinkHeaders(Request* request) {
  const auto in_name = [](char c) { return absl::ascii_isgraph(c) && c != ':'; };
  const auto in_value = [](char c) { return !absl::ascii_iscntrl(c) || c == '\t'; };
  for (const auto& [name, value] : request->query) {
    if (!absl::StartsWithIgnoreCase(name, "x-amz-")) continue;
    if (!std::ranges::all_of(name, in_name) || !std::ranges::all_of(value, in_value)) {
      return Error{ErrorCode::kInvalidArgument,
                   "the parameter " + Quoted(name) + " has a character that no header can have"};
    }
    std::string lower = absl::AsciiStrToLower(name);
    if (!request->Header(lower)) request->link_headers.emplace_back(std::move(lower), value);
  }
  return {};
}

std::string WithoutAwsChunked(std::string_view encodings) {
  std::string rest;
  for (const std::string_view encoding : Split(encodings, ',')) {
    if (absl::EqualsIgnoreCase(std::string(Trim(encoding)), "aws-chunked")) continue;
    if (!rest.empty()) rest += ',';
    rest += encoding;
  }
  return std::string(Trim(rest));
}

}  // namespace

std::optional<std::string_view> FindValue(const NamedValues& values, std::string_view name) {
  for (const auto& [its_name, value] : values) {
    if (its_name == name) return value;
  }
  return std::nullopt;
}

std::optional<std::string_view> Request::Query(std::string_view name) const {
  return FindValue(query, name);
}

std::optional<std::string_view> Request::Header(std::string_view lower_case_name) const {
  for (const http::Field& field : raw.fields) {
    if (field.name == lower_case_name) return field.value;
  }
  return FindValue(link_headers, lower_case_name);
}

MaybeError ParseRequest(const http::RawRequest& raw, std::string_view domain, Request* request) {
  std::string_view query = raw.target;
  *request = {.raw = raw, .raw_path = TakeUntil('?', query)};
  if (!request->raw_path.starts_with('/')) {
    return Error{ErrorCode::kInvalidURI, "the path must begin with /"};
  }
  std::optional<std::string> path = PercentDecoded(request->raw_path.substr(1), UrlPart::kPath);
  if (!path) return Error{ErrorCode::kInvalidURI, "a % in the path lacks its two hex digits"};
  if (!domain.empty()) request->bucket = BucketOfHost(request->Header("host").value_or(""), domain);
  request->bucket_in_host = !request->bucket.empty();
  if (request->bucket_in_host) {
    request->key = *std::move(path);
  } else if (path->starts_with('/')) {
    return Error{ErrorCode::kInvalidURI, "the path begins with //, so it names no bucket"};
  } else {
    SplitBucketAndKey(*path, &request->bucket, &request->key);
  }
  if (MaybeError error = ParseQuery(query, &request->query)) return error;
  if (MaybeError error = FindLinkHeaders(request)) return error;
  return request->key.empty() ? MaybeError() : CheckKey(request->key);
}

MaybeError ParseQuery(std::string_view text, NamedValues* query) {
  while (!text.empty()) {
    std::string_view parameter = TakeUntil('&', text);
    if (parameter.empty()) continue;
    std::optional<std::string> name = PercentDecoded(TakeUntil('=', parameter), UrlPart::kQuery);
    std::optional<std::string> value = PercentDecoded(parameter, UrlPart::kQuery);
    if (!name || !value) {
      return Error{ErrorCode::kInvalidURI, "a % in the query lacks its two hex digits"};
    }
    if (query->size() == kMaxParameters) {
      return Error{ErrorCode::kInvalidArgument,
                   "the query has more than " + std::to_string(kMaxParameters) + " parameters"};
    }
    query->emplace_back(*std::move(name), *std::move(value));
  }
  return {};
}

MaybeError ParseCopySource(std::string_view text, CopySource* source) {
  constexpr std::string_view kVersion = "?versionId=";
  if (const size_t version = text.find(kVersion); version != std::string_view::npos) {
    source->version = text.substr(version + kVersion.size());
    text = text.substr(0, version);
  }
  // A + is a blank here, as at Amazon. s5cmd relies on that.
  const std::string path = PercentDecoded(text, UrlPart::kQuery).value_or("");
  SplitBucketAndKey(std::string_view(path).substr(path.starts_with('/') ? 1 : 0), &source->bucket,
                    &source->key);
  if (source->bucket.empty() || source->key.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "x-amz-copy-source must be BUCKET/KEY, percent-encoded"};
  }
  return CheckKey(source->key);
}

MaybeError ReadStoredHeaders(const Request& request, NamedValues* headers) {
  headers->clear();
  size_t metadata_bytes = 0, all_bytes = 0;
  return request.ForEachHeader([&](std::string_view name, std::string_view sent) -> MaybeError {
    const bool metadata = name.starts_with(kMetadataPrefix);
    if (!metadata && std::ranges::count(kStoredHeaderNames, name) == 0) return {};
    std::string value = name == "content-encoding" ? WithoutAwsChunked(sent) : std::string(sent);
    if (value.empty() && !metadata) return {};
    all_bytes += name.size() + value.size();
    if (metadata) metadata_bytes += name.size() - kMetadataPrefix.size() + value.size();
    if (metadata_bytes > kMaxMetadataBytes) {
      return Error{ErrorCode::kMetadataTooLarge, "the headers x-amz-meta-* have more than " +
                                                     std::to_string(kMaxMetadataBytes) + " bytes"};
    }
    if (all_bytes > kMaxStoredHeaderBytes) {
      return Error{ErrorCode::kMetadataTooLarge, "the headers to store have more than " +
                                                     std::to_string(kMaxStoredHeaderBytes) +
                                                     " bytes"};
    }
    const auto same = std::ranges::find(*headers, name, &NamedValues::value_type::first);
    if (same == headers->end()) {
      headers->emplace_back(name, std::move(value));
    } else {
      same->second += "," + value;
    }
    return {};
  });
}

}  // namespace cairn::s3
