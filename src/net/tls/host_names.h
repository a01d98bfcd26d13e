// The alternative names of a certificate, judged as Go's crypto/x509 does, and so as etcd does. The
// common name never counts.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/env/network.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

// Only the letters of ASCII change.
std::string LowerCase(std::string_view text);

// Whom the certificate at an address must name. Certificates have neither the zone of an IPv6
// address nor the dot at the end of a full name.
std::string HostOf(const env::Address& address);

// Whether the certificate is for this name or IP address.
bool IsFor(const X509* certificate, std::string_view host);

// Whether it has any host name or IP address.
bool NamesHosts(const X509* certificate);
// Its host names, without the IP addresses.
std::vector<std::string> HostNamesOf(const X509* certificate);

// "it is valid for DNS:a.example, IP Address:10.0.0.1", for messages.
std::string WhomItIsFor(const X509* certificate);

// Whether the name constraints of `authority` allow all alternative names of `certificate`.
bool ConstraintsAllow(const X509* authority, const X509* certificate);

// Whether it constrains other names than hosts, IP addresses, email addresses and URIs.
// ConstraintsAllow ignores those.
bool HasOtherConstraints(const X509* authority);
// Whether it constrains nothing, or nothing but host names and IP addresses.
bool ConstrainsOnlyHosts(const X509* authority);

// Whether its subjectAltName has text that is not ASCII, or an IP address of a wrong length.
bool HasMalformedName(const X509* certificate);

}  // namespace cairn::tls
