#include "src/net/tls/ciphers.h"

#include "src/net/tls/openssl.h"

namespace cairn::tls {
namespace {

// Go's first names for two suites. Their standard names end in _SHA256.
std::string StandardName(const std::string& name) {
  return name.ends_with("_WITH_CHACHA20_POLY1305") ? name + "_SHA256" : name;
}

}  // namespace

Result<std::string> OpensslCiphers(std::span<const std::string> names) {
  const SslContextPtr context(SSL_CTX_new(TLS_method()));
  SSL_CTX_set_cipher_list(context.get(), "ALL:!aNULL:!eNULL");
  const STACK_OF(SSL_CIPHER)* known = SSL_CTX_get_ciphers(context.get());
  std::string list;
  for (const std::string& name : names) {
    const SSL_CIPHER* found = nullptr;
    for (int i = 0; i < sk_SSL_CIPHER_num(known); ++i) {
      const SSL_CIPHER* cipher = sk_SSL_CIPHER_value(known, i);
      if (StandardName(name) == SSL_CIPHER_standard_name(cipher)) found = cipher;
    }
    if (found == nullptr) {
      return Status(StatusCode::kInvalidArgument,
                    "--cipher-suites: " + name + " is unknown or not secure");
    }
    // TLS 1.3 has its own suites, which cannot be configured, as in Go.
    if (SSL_CIPHER_get_version(found) == std::string_view("TLSv1.3")) continue;
    if (!list.empty()) list += ':';
    list += SSL_CIPHER_get_name(found);
  }
  if (list.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "--cipher-suites names no suite for TLS 1.2; those of TLS 1.3 are always on");
  }
  return list;
}

std::optional<Version> ParseVersion(std::string_view text) {
  if (text == "TLS1.2") return Version::kTls12;
  if (text == "TLS1.3") return Version::kTls13;
  return std::nullopt;
}

}  // namespace cairn::tls
