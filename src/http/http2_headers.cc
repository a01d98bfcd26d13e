#include "src/http/http2_headers.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "src/http/grpc.h"
#include "src/http/site_name.h"

namespace cairn::http {
namespace {

// Bits of Http2Stream::pseudo_headers.
enum : uint8_t { kMethod = 1, kScheme = 2, kPath = 4, kAuthority = 8 };

// The bytes allowed in a field's name and value (RFC 9113, section 8.2.1; RFC 9110, section 5.6.2).
constexpr std::array<bool, 256> kNameBytes = [] {
  std::array<bool, 256> allowed{};
  for (const char c : std::string_view("!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz")) {
    allowed[static_cast<uint8_t>(c)] = true;
  }
  return allowed;
}();

uint8_t IsControl(char c) {
  const auto byte = static_cast<uint8_t>(c);
  return static_cast<uint8_t>((byte < 0x20 && byte != '\t') || byte == 0x7f);
}

// Every call of a user brings a token. The compiler makes vector instructions of the inner loop.
bool IsFieldValue(std::string_view value) {
  constexpr size_t kBlock = 16;
  std::array<uint8_t, kBlock> controls{};
  for (; value.size() >= kBlock; value.remove_prefix(kBlock)) {
    for (size_t i = 0; i < kBlock; ++i) controls[i] |= IsControl(value[i]);
  }
  return controls == std::array<uint8_t, kBlock>{} && std::ranges::none_of(value, IsControl);
}

bool ParseContentLength(std::string_view text, int64_t* length) {
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, *length);
  return error == std::errc() && at == end && *length >= 0;
}

bool EqualsIgnoringCase(std::string_view text, std::string_view lower) {
  return std::equal(text.begin(), text.end(), lower.begin(), lower.end(),
                    [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a + 32 : a) == b; });
}

void RecordSite(Http2Stream& stream, std::string_view name) {
  const Status named = NameSite(name, &stream.site);
  if (named.ok()) return;
  // Http2Dispatcher sends this answer.
  stream.status = named.code();
  stream.status_message = named.message();
}

// Keeps a field that Options::metadata names. Returns false for any other.
bool RecordMetadata(ServerContext& server, Http2Stream& stream, std::string_view name,
                    std::string_view value) {
  const std::vector<std::string>& names = server.options.metadata;
  for (size_t i = 0; i < names.size(); ++i) {
    if (names[i] != name) continue;
    if (!IsFieldValue(value)) stream.malformed = true;
    if (stream.metadata.empty()) stream.metadata.swap(server.spare_metadata);
    stream.metadata.resize(names.size());
    std::string& kept = stream.metadata[i];
    if (kept.empty()) {
      kept = value;
    } else if (!value.empty() && value != kept) {
      // Known before the request is complete: Http2Dispatcher sends this answer.
      stream.status = StatusCode::kInvalidArgument;
      stream.status_message = "the field " + names[i] + " is repeated with different values";
    }
    return true;
  }
  if (name.empty() || name != server.options.site_field) return false;
  if (!IsFieldValue(value)) stream.malformed = true;
  RecordSite(stream, value);
  return true;
}

// Known names need no check of each byte, and neither do values that are compared with a fixed set.
// A field that nobody reads can do no harm. So the check costs a gRPC call almost nothing.
bool RecordKnownHeader(const ServerContext& server, Http2Stream& stream, std::string_view name,
                       std::string_view value) {
  const auto forbidden = [&] { return stream.malformed = true; };
  switch (name.size()) {
    case 2:
      if (name != "te") return false;
      if (value != "trailers" && !EqualsIgnoringCase(value, "trailers")) stream.malformed = true;
      return true;
    case 4:  // proxies for HTTP/1.1 may send this instead of :authority
      if (name != "host") return false;
      RecordSite(stream, SiteOfHost(server.options.site_domain, value));
      return true;
    case 6:
      if (name != "origin") return false;
      if (server.options.cors_origins.empty()) return true;
      if (!IsFieldValue(value)) stream.malformed = true;
      stream.origin = value;
      return true;
    case 7:
      return name == "upgrade" && forbidden();
    case 10:
      if (name == "user-agent") return true;
      return (name == "connection" || name == "keep-alive") && forbidden();
    case 12:
      if (name == "content-type") {
        stream.grpc_content_type = IsGrpcContentType(value);
      } else if (name == "grpc-timeout") {
        const std::optional<env::Duration> timeout = ParseGrpcTimeout(value);
        stream.has_timeout = timeout.has_value();
        stream.bad_timeout = !timeout.has_value();
        if (timeout.has_value()) stream.timeout = *timeout;
      } else {
        return false;
      }
      return true;
    case 13:
      if (name != "grpc-encoding") return false;
      stream.bad_encoding = value != "identity";
      return true;
    case 14:
      if (name != "content-length") return false;
      if (stream.content_length >= 0 || !ParseContentLength(value, &stream.content_length)) {
        stream.malformed = true;
      }
      return true;
    case 16:
      return name == "proxy-connection" && forbidden();
    case 17:
      return name == "transfer-encoding" && forbidden();
    case 20:
      return name == "grpc-accept-encoding";
    default:
      return false;
  }
}

void RecordPseudoHeader(ServerContext& server, Http2Stream& stream, std::string_view name,
                        std::string_view value) {
  uint8_t bit = 0;
  bool valid = true;
  if (name == ":path") {
    bit = kPath;
    stream.method = server.router.FindMethod(value);
    if (stream.method == nullptr) {
      valid = IsFieldValue(value) && (value.starts_with('/') || value == "*");
      stream.path = value;
    }
  } else if (name == ":method") {
    bit = kMethod;
    if (value != "POST") {
      valid = !value.empty() && IsFieldValue(value);
      stream.verb = value;
    }
  } else if (name == ":scheme") {
    bit = kScheme;
  } else if (name == ":authority") {
    bit = kAuthority;
    const std::string& domain = server.options.site_domain;
    if (!domain.empty()) RecordSite(stream, SiteOfHost(domain, value));
  }
  const bool once = bit != 0 && (stream.pseudo_headers & bit) == 0;
  if (!once || !valid || stream.fields_begun) stream.malformed = true;
  stream.pseudo_headers |= bit;
}

}  // namespace

bool IsFieldName(std::string_view name) {
  bool allowed = !name.empty();
  for (const char c : name) allowed = allowed && kNameBytes[static_cast<uint8_t>(c)];
  return allowed;
}

void RecordHeader(ServerContext& server, Http2Stream& stream, std::string_view name,
                  std::string_view value) {
  stream.header_bytes +=
      name.size() + value.size() + 32;  // counted as for SETTINGS_MAX_HEADER_LIST_SIZE
  if (stream.header_bytes > server.options.max_header_bytes) {
    stream.header_too_large = true;
    return;
  }
  if (name.starts_with(':')) return RecordPseudoHeader(server, stream, name, value);
  stream.fields_begun = true;
  if (!RecordKnownHeader(server, stream, name, value) &&
      !RecordMetadata(server, stream, name, value) && !IsFieldName(name)) {
    stream.malformed = true;
  }
}

bool HeadersMalformed(const Http2Stream& stream) {
  constexpr uint8_t kNeeded = kMethod | kScheme | kPath;
  return stream.malformed ||
         (!stream.header_too_large && (stream.pseudo_headers & kNeeded) != kNeeded);
}

}  // namespace cairn::http
