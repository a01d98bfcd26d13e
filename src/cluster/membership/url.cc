#include "src/cluster/membership/url.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <cctype>
#include <charconv>
#include <optional>
#include <utility>

#include "src/cluster/membership/ip_address.h"
#include "src/net/tls/network.h"

namespace cairn::membership {
namespace {

std::string_view Trim(std::string_view s) {
  const auto blank = [](char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; };
  while (!s.empty() && blank(s.front())) s.remove_prefix(1);
  while (!s.empty() && blank(s.back())) s.remove_suffix(1);
  return s;
}

Status Bad(std::string_view url, std::string_view why) {
  std::string shown;
  for (const char c : url.substr(0, 200)) {
    shown += std::iscntrl(static_cast<unsigned char>(c)) != 0 ? '?' : c;
  }
  return {StatusCode::kInvalidArgument, "bad URL \"" + shown + "\": " + std::string(why)};
}

std::optional<Scheme> SchemeOf(std::string_view s) {
  if (s == "http") return Scheme::kHttp;
  if (s == "https") return Scheme::kHttps;
  if (s == "unix") return Scheme::kUnix;
  if (s == "unixs") return Scheme::kUnixs;
  return std::nullopt;
}

bool HostCharacter(char c) {
  const auto u = static_cast<unsigned char>(c);
  return std::isalnum(u) != 0 || c == '.' || c == '-' || c == '_' || u >= 0x80;
}

// Splits "host:port" or "[v6]:port". Returns nothing for any other form.
std::optional<std::pair<std::string_view, std::string_view>> SplitHostPort(std::string_view s) {
  if (s.starts_with('[')) {
    const size_t close = s.find(']');
    if (close == std::string_view::npos || s.substr(close + 1, 1) != ":") return std::nullopt;
    return std::pair(s.substr(1, close - 1), s.substr(close + 2));
  }
  const size_t colon = s.rfind(':');
  if (colon == std::string_view::npos || s.find(':') != colon) return std::nullopt;
  return std::pair(s.substr(0, colon), s.substr(colon + 1));
}

// Sets host and port of a TCP URL.
Status ParseHostPort(std::string_view text, std::string_view rest, Url* url) {
  if (const size_t slash = rest.find('/'); slash != std::string_view::npos) {
    return Bad(text, "it must not contain a path, write it as scheme://host:port");
  }
  const auto split = SplitHostPort(rest);
  if (!split)
    return Bad(text, "it needs the form scheme://host:port (an IPv6 address in brackets)");
  const auto [host, port] = *split;
  const bool v6 = rest.starts_with('[');
  const bool host_ok = !host.empty() && std::all_of(host.begin(), host.end(), [&](char c) {
    return v6 ? std::isxdigit(static_cast<unsigned char>(c)) != 0 || c == ':' || c == '.' ||
                    c == '%' || std::isalnum(static_cast<unsigned char>(c)) != 0
              : HostCharacter(c);
  });
  if (!host_ok) return Bad(text, "the host is missing or contains a character that no host has");
  unsigned number = 0;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (error != std::errc() || end != port.data() + port.size() || number > 65535) {
    return Bad(text, "the port must be a number from 0 to 65535");
  }
  url->host = host;
  url->port = port;
  return OkStatus();
}

// An IPv4 or IPv6 address in its shortest form. Nothing if the host is a name.
std::optional<std::string> NormalNumber(const std::string& host) {
  const size_t zone = std::min(host.find('%'), host.size());  // fe80::1%eth0
  boost::system::error_code error;
  const auto address = boost::asio::ip::make_address(host.substr(0, zone), error);
  if (error) return std::nullopt;
  return address.to_string() + host.substr(zone);
}

// The same text for all spellings of a host, as far as that is possible without a look-up.
std::string NormalHost(const std::string& host) {
  if (auto number = NormalNumber(host)) return *std::move(number);
  std::string lower = absl::AsciiStrToLower(host);
  return lower == "localhost" ? "127.0.0.1" : lower;
}

struct Place {
  std::string host;
  std::string rest;  // scheme and port
  friend auto operator<=>(const Place&, const Place&) = default;
};

Place PlaceOf(const std::string& text) {
  const auto url = ParseUrl(text);
  if (!url.ok()) return {text, ""};
  const std::string scheme = url->text.substr(0, url->text.find(':') + 1);
  if (url->port.empty()) return {url->host, scheme};
  return {NormalHost(url->host), scheme + std::to_string(std::stoul(url->port))};
}

std::vector<Place> PlacesOf(const std::vector<std::string>& urls) {
  std::vector<Place> places;
  places.reserve(urls.size());
  for (const std::string& url : urls) places.push_back(PlaceOf(url));
  std::ranges::sort(places);
  places.erase(std::unique(places.begin(), places.end()), places.end());
  return places;
}

// Replaces the name of every host by its addresses.
std::vector<std::vector<Place>> Resolved(const std::vector<std::string>& urls,
                                         const LookUp& look_up) {
  std::vector<std::vector<Place>> all;
  for (const Place& place : PlacesOf(urls)) {
    std::vector<Place>& places = all.emplace_back(1, place);
    if (NormalNumber(place.host) || place.rest.ends_with(':')) continue;
    for (const std::string& host : look_up(place.host)) {
      places.push_back({NormalHost(host), place.rest});
    }
  }
  return all;
}

}  // namespace

env::Address Url::ToAddress() const {
  const std::string prefix(tls() ? tls::kPrefix : "");
  if (scheme == Scheme::kUnix || scheme == Scheme::kUnixs) return {prefix + "unix:" + host};
  const bool v6 = host.find(':') != std::string_view::npos;
  return {prefix + (v6 ? "[" + host + "]" : host) + ":" + port};
}

Result<Url> ParseUrl(std::string_view given) {
  const std::string_view text = Trim(given);
  if (text.empty()) return Bad(text, "it is empty");
  if (text.front() == '"' || text.front() == '\'') {
    return Bad(text, "it starts with a quote, which counts as part of the URL; remove the quotes");
  }
  const size_t separator = text.find("://");
  if (separator == std::string_view::npos) {
    return Bad(text, "it has no scheme, write it as http://host:port");
  }
  const std::string scheme = absl::AsciiStrToLower(std::string(text.substr(0, separator)));
  const std::optional<Scheme> known = SchemeOf(scheme);
  if (!known) return Bad(text, "the scheme must be http, https, unix or unixs");
  std::string_view rest = text.substr(separator + 3);
  const bool path = *known == Scheme::kUnix || *known == Scheme::kUnixs;
  if (!path && rest.ends_with('/')) rest.remove_suffix(1);

  Url url;
  url.scheme = *known;
  url.text = scheme + "://" + std::string(rest);
  if (path) {
    const bool plain = std::none_of(rest.begin(), rest.end(), [](char c) {
      return std::iscntrl(static_cast<unsigned char>(c)) != 0 || c == ',' || c == '=';
    });
    if (rest.empty() || !plain)
      return Bad(text, "the path of the socket is missing or not printable");
    url.host = rest;
    return url;
  }
  if (Status status = ParseHostPort(text, rest, &url); !status.ok()) return status;
  return url;
}

std::vector<std::string> TextsOf(const std::vector<Url>& urls) {
  std::vector<std::string> texts;
  texts.reserve(urls.size());
  for (const Url& url : urls) texts.push_back(url.text);
  return texts;
}

std::vector<std::string> Places(const std::vector<std::string>& urls) {
  std::vector<std::string> texts;
  for (const Place& place : PlacesOf(urls)) texts.push_back(place.rest + " " + place.host);
  return texts;
}

bool SamePlaces(const std::vector<std::string>& a, const std::vector<std::string>& b,
                const LookUp& look_up) {
  if (PlacesOf(a) == PlacesOf(b)) return true;
  if (!look_up) return false;
  const auto ours = Resolved(a, look_up), theirs = Resolved(b, look_up);
  const auto all_in = [](const auto& some, const auto& others) {
    return std::ranges::all_of(some, [&](const std::vector<Place>& one) {
      return std::ranges::any_of(others, [&](const std::vector<Place>& other) {
        return std::ranges::find_first_of(one, other) != one.end();
      });
    });
  };
  return all_in(ours, theirs) && all_in(theirs, ours);
}

std::string IpAddressBytes(std::string_view text) {
  if (text.starts_with('[')) {
    text = text.substr(1, text.find(']') - 1);
  } else if (text.find(':') == text.rfind(':')) {
    text = text.substr(0, text.find(':'));
  }
  boost::system::error_code error;
  const auto address =
      boost::asio::ip::make_address(std::string(text.substr(0, text.find('%'))), error);
  if (error) return {};
  const auto as_text = [](const auto& bytes) { return std::string(bytes.begin(), bytes.end()); };
  if (address.is_v4()) return as_text(address.to_v4().to_bytes());
  return as_text(address.to_v6().to_bytes()).substr(address.to_v6().is_v4_mapped() ? 12 : 0);
}

std::string IpAddressText(std::string_view bytes) {
  const auto text_of = [bytes]<class Address>(const Address&) {
    typename Address::bytes_type raw{};
    if (bytes.size() != raw.size()) return std::string();
    std::ranges::copy(bytes, raw.begin());
    return Address(raw).to_string();
  };
  return bytes.size() == 4 ? text_of(boost::asio::ip::address_v4())
                           : text_of(boost::asio::ip::address_v6());
}

std::string IpNetworkBytes(std::string_view text) {
  const size_t slash = text.find('/');
  const std::string address = IpAddressBytes(text.substr(0, slash));
  size_t bits = 8 * address.size();
  if (slash != std::string_view::npos) {
    const char* end = text.data() + text.size();
    const auto read = std::from_chars(text.data() + slash + 1, end, bits);
    if (read.ec != std::errc() || read.ptr != end) return {};
  }
  if (address.empty() || bits > 8 * address.size()) return {};
  return address + static_cast<char>(bits);
}

}  // namespace cairn::membership
