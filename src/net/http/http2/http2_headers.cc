#include "src/net/http/http2/http2_headers.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "src/net/http/grpc.h"
#include "src/net/http/site_name.h"

namespace cairn::http {
namespace {

// Bits of RequestHead::pseudo_headers_.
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

}  // namespace

void RequestHead::RecordSite(std::string_view name) {
  if (Status s = NameSite(name, &site); !s.ok()) refusal = std::move(s);
}

// Keeps a field that Options::metadata names. Returns false for any other.
bool RequestHead::RecordMetadata(ServerContext& server, std::string_view name,
                                 std::string_view value) {
  const std::vector<std::string>& names = server.options.metadata;
  for (size_t i = 0; i < names.size(); ++i) {
    if (names[i] != name) continue;
    if (!IsFieldValue(value)) malformed_ = true;
    if (metadata.empty()) metadata.swap(server.spare_metadata);
    metadata.resize(names.size());
    std::string& kept = metadata[i];
    if (kept.empty()) {
      kept = value;
    } else if (!value.empty() && value != kept) {
      refusal = Status(StatusCode::kInvalidArgument,
                       "the field " + names[i] + " is repeated with different values");
    }
    return true;
  }
  if (name.empty() || name != server.options.site_field) return false;
  if (!IsFieldValue(value)) malformed_ = true;
  RecordSite(value);
  return true;
}

// Known names need no check of each byte, and neither do values that are compared with a fixed set.
// A field that nobody reads can do no harm. So the check costs a gRPC call almost nothing.
bool RequestHead::RecordKnownHeader(const ServerContext& server, std::string_view name,
                                    std::string_view value) {
  const auto forbidden = [&] { return malformed_ = true; };
  switch (name.size()) {
    case 2:
      if (name != "te") return false;
      if (value != "trailers" && !EqualsIgnoringCase(value, "trailers")) malformed_ = true;
      return true;
    case 4:  // proxies for HTTP/1.1 may send this instead of :authority
      if (name != "host") return false;
      RecordSite(SiteOfHost(server.options.site_domain, value));
      return true;
    case 6:
      if (name != "origin") return false;
      if (server.options.cors_origins.empty()) return true;
      if (!IsFieldValue(value)) malformed_ = true;
      origin = value;
      return true;
    case 7:
      return name == "upgrade" && forbidden();
    case 10:
      if (name == "user-agent") return true;
      return (name == "connection" || name == "keep-alive") && forbidden();
    case 12:
      if (name == "content-type") {
        grpc_content_type = IsGrpcContentType(value);
      } else if (name == "grpc-timeout") {
        timeout = ParseGrpcTimeout(value);
        bad_timeout = !timeout.has_value();
      } else {
        return false;
      }
      return true;
    case 13:
      if (name != "grpc-encoding") return false;
      bad_encoding = value != "identity";
      return true;
    case 14:
      if (name != "content-length") return false;
      if (content_length >= 0 || !ParseContentLength(value, &content_length)) {
        malformed_ = true;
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

void RequestHead::RecordPseudoHeader(ServerContext& server, std::string_view name,
                                     std::string_view value) {
  uint8_t bit = 0;
  bool valid = true;
  if (name == ":path") {
    bit = kPath;
    method = server.router.FindMethod(value);
    if (method == nullptr) {
      valid = IsFieldValue(value) && (value.starts_with('/') || value == "*");
      path = value;
    }
  } else if (name == ":method") {
    bit = kMethod;
    if (value != "POST") {
      valid = !value.empty() && IsFieldValue(value);
      verb = value;
    }
  } else if (name == ":scheme") {
    bit = kScheme;
  } else if (name == ":authority") {
    bit = kAuthority;
    const std::string& domain = server.options.site_domain;
    if (!domain.empty()) RecordSite(SiteOfHost(domain, value));
  }
  const bool once = bit != 0 && (pseudo_headers_ & bit) == 0;
  if (!once || !valid || fields_begun_) malformed_ = true;
  pseudo_headers_ |= bit;
}

bool IsFieldName(std::string_view name) {
  bool allowed = !name.empty();
  for (const char c : name) allowed = allowed && kNameBytes[static_cast<uint8_t>(c)];
  return allowed;
}

void RequestHead::Record(ServerContext& server, std::string_view name, std::string_view value) {
  bytes_ += name.size() + value.size() + 32;  // counted as for SETTINGS_MAX_HEADER_LIST_SIZE
  if (bytes_ > server.options.max_header_bytes) {
    too_large = true;
    return;
  }
  if (name.starts_with(':')) return RecordPseudoHeader(server, name, value);
  fields_begun_ = true;
  if (!RecordKnownHeader(server, name, value) && !RecordMetadata(server, name, value) &&
      !IsFieldName(name)) {
    malformed_ = true;
  }
}

bool RequestHead::malformed() const {
  constexpr uint8_t kNeeded = kMethod | kScheme | kPath;
  return malformed_ || (!too_large && (pseudo_headers_ & kNeeded) != kNeeded);
}

size_t RequestHead::kept_bytes() const {
  size_t kept = path.size() + verb.size() + origin.size() + site.size();
  for (const std::string& value : metadata) kept += value.size();
  return kept;
}

void RequestHead::Reset() {
  method = nullptr;
  ClearString(path);
  ClearString(verb);
  ClearString(origin);
  ClearString(site);
  for (std::string& value : metadata) ClearString(value);
  timeout.reset();
  content_length = -1;
  grpc_content_type = too_large = bad_encoding = bad_timeout = false;
  if (!refusal.ok()) refusal = OkStatus();
  malformed_ = fields_begun_ = false;
  pseudo_headers_ = 0;
  bytes_ = 0;
}

}  // namespace cairn::http
