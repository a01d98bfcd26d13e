// The names in a certificate as text.
#pragma once

#include <string>
#include <string_view>

#include "src/net/tls/openssl.h"

namespace cairn::tls {

// For messages: "CN=m1,O=etcd", at most 256 bytes.
std::string SubjectOf(const X509* certificate);
std::string IssuerOf(const X509* certificate);

// If there are several, the last one counts, as in Go.
std::string CommonNameOf(const X509* certificate);

// As Java's X500Principal.getName writes it, which is ZooKeeper's id of a client. Only the
// attributes of RFC 2253 have names: "1.2.840.113549.1.9.1=#16056140622e63,CN=app".
std::string JavaForm(const X509_NAME* name);

// What OpenSSL writes for the same name: "emailAddress=a@b.c,CN=app". Release 0.2.0 used this as the
// id, so stored ACLs have it. Empty if `java_form` is malformed.
std::string OpensslForm(std::string_view java_form);

}  // namespace cairn::tls
