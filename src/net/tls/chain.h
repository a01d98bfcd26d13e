// Decides whether a certificate leads to a trusted authority. It accepts what Go's crypto/x509 accepts,
// and so etcd.
//
// The search for chains is ours: OpenSSL's tries only one issuer of a name and takes key identifiers as
// binding, while Go tries all, so that an authority can be replaced. OpenSSL verifies each chain that
// we find. Where Go differs, IsExcused and FlawOnlyForGo in chain.cc name the difference.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "src/net/tls/authorities.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

struct Flaw {
  X509* certificate;  // the leaf, or one of its authorities
  int error;          // X509_V_ERR_...; OpenSSL chooses the alert by it
  std::string reason;
};

struct ChainRules {
  Authorities& authorities;
  std::span<const RevocationListPtr> revocations;
  bool of_server;  // the other side accepts the connection
  bool checks_dates = true;
};

// `sent` is what the other side has sent: its own certificate, and then others in any order. Returns
// nothing if there is a chain without a flaw. Otherwise returns the flaw that says most.
std::optional<Flaw> FindChain(std::span<X509* const> sent, const ChainRules& rules);

// Compares the name and checks the signature, and nothing else.
bool HasSigned(const X509* issuer, X509* certificate);

// Whether Go can use the certificate's key. kUsableKeys says which it can.
bool HasUsableKey(const X509* certificate);
inline constexpr const char* kUsableKeys =
    "RSA with at least 1024 bits, ECDSA with the named curve P-256, P-384 or P-521, or Ed25519";

// In TLS 1.2, OpenSSL's handshake wants the key usage digitalSignature in a server's ECDSA
// certificate. This makes it believe so. Call it before any other use of the certificate.
void IgnoreKeyUsage(X509* certificate);

}  // namespace cairn::tls
