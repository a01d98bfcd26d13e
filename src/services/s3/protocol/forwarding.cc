#include "src/services/s3/protocol/forwarding.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "src/base/text.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

// Proxies put their own values into these, and no operation reads them. Each has its usual value.
constexpr auto kReplacedHeaders =
    std::to_array<http::Field>({{"accept-encoding", "identity"}, {"connection", "keep-alive"}});

bool HasArrived(const Request& request, std::string_view name) {
  return std::ranges::count(request.raw.fields, name, &http::Field::name) > 0;
}

// For a header that has not arrived.
std::optional<std::string_view> ValueOfDropped(const Request& request, std::string_view name) {
  if (name == "expect") return "100-continue";
  if (name == "transfer-encoding") return "chunked";
  // A signed length limits the body, and one in chunks could have any size.
  if (name == "content-length" && !request.raw.chunked) return "0";
  // Some SDKs move a header into the link's query, and still list it as signed.
  return FindValue(request.link_headers, name);
}

// Each proxy appends its own entry, so the first is that of the client. Empty if no header has one.
std::string ForwardedScheme(const Request& request) {
  const auto first_entry = [&request](std::string_view name) {
    std::string_view entries = request.Header(name).value_or("");
    return absl::AsciiStrToLower(std::string(Trim(TakeUntil(',', entries))));
  };
  for (const std::string_view name : {"x-forwarded-proto", "x-forwarded-scheme"}) {
    if (std::string scheme = first_entry(name); !scheme.empty()) return scheme;
  }
  std::string pairs = first_entry("forwarded");  // RFC 7239
  std::erase(pairs, '"');
  for (std::string_view pair : Split(pairs, ';')) {
    if (Trim(TakeUntil('=', pair)) == "proto") return std::string(Trim(pair));
  }
  return {};
}

}  // namespace

std::vector<std::vector<http::Field>> GuessSentHeaders(const Request& request,
                                                       std::string_view signed_headers) {
  std::vector<std::vector<http::Field>> guesses;
  guesses.emplace_back(request.raw.fields.begin(), request.raw.fields.end());
  const std::vector<std::string_view> names = Split(signed_headers, ';');
  for (const std::string_view name : names) {
    if (HasArrived(request, name)) continue;
    if (const auto value = ValueOfDropped(request, name)) guesses[0].push_back({name, *value});
  }
  for (const http::Field& usual : kReplacedHeaders) {
    if (std::ranges::count(names, usual.name) == 0 || request.Header(usual.name) == usual.value)
      continue;
    for (size_t i = 0, count = guesses.size(); i < count; ++i) {
      std::vector<http::Field> other = guesses[i];
      std::erase_if(other, [&](const http::Field& field) { return field.name == usual.name; });
      other.push_back(usual);
      guesses.push_back(std::move(other));
    }
  }
  if (guesses[0].size() == request.raw.fields.size()) guesses.erase(guesses.begin());
  return guesses;
}

std::string_view FindLostHeader(const Request& request, std::string_view signed_headers) {
  while (!signed_headers.empty()) {
    const std::string_view name = TakeUntil(';', signed_headers);
    if (!HasArrived(request, name) && !ValueOfDropped(request, name) &&
        std::ranges::count(kReplacedHeaders, name, &http::Field::name) == 0) {
      return name;
    }
  }
  return {};
}

std::string UrlOfClient(const Request& request) {
  const std::string scheme = ForwardedScheme(request);
  const bool tls = scheme == "https" || (scheme != "http" && request.raw.encrypted);
  std::string url = tls ? "https://" : "http://";
  url.append(request.Header("host").value_or("")).append(request.raw_path);
  return url;
}

}  // namespace cairn::s3
