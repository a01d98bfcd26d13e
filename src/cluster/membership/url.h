// URLs at which members listen, and at which peers and clients reach them. Only scheme, host and
// port are allowed.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/network.h"

namespace cairn::membership {

enum class Scheme : uint8_t { kHttp, kHttps, kUnix, kUnixs };

// A checked URL. Ids are computed from `text`, and clients see it. It is the URL as given, except
// that surrounding blanks and a slash at the end are removed and the scheme is in lower case.
struct Url {
  std::string text;
  Scheme scheme = Scheme::kHttp;
  // A name, an IPv4 address, or an IPv6 address without brackets. For unix: the path of the socket.
  std::string host;
  std::string port;  // digits; empty for unix

  bool tls() const { return scheme == Scheme::kHttps || scheme == Scheme::kUnixs; }
  // The address to listen on or connect to, with tls::kPrefix if the URL asks for TLS.
  env::Address ToAddress() const;
  friend bool operator==(const Url&, const Url&) = default;
};

// InvalidArgument: the message names the URL and says what is wrong with it.
Result<Url> ParseUrl(std::string_view given);
std::vector<std::string> TextsOf(const std::vector<Url>& urls);

// The places that the URLs lead to, sorted and without duplicates. Different spellings of one place
// give the same text: capitals, forms of an IPv6 address, localhost and 127.0.0.1. Text that is not
// a URL is returned unchanged.
std::vector<std::string> Places(const std::vector<std::string>& urls);

// Returns the addresses of a host name, or nothing if the name is unknown. May block for seconds.
using LookUp = std::function<std::vector<std::string>(const std::string& host)>;

// Whether both lists lead to the same places. Names are looked up only if the texts alone do not
// show it. Without `look_up`, names are compared as text.
bool SamePlaces(const std::vector<std::string>& a, const std::vector<std::string>& b,
                const LookUp& look_up);

}  // namespace cairn::membership
