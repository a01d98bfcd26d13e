// Owners of OpenSSL's objects, and how to read and write its texts. Also for src/store/auth/login,
// which signs tokens.
#pragma once

#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <string_view>

namespace cairn::tls {

template <auto kFree>
struct Freer {
  template <class T>
  void operator()(T* object) const {
    kFree(object);
  }
};

using SslPtr = std::unique_ptr<SSL, Freer<SSL_free>>;
using SslContextPtr = std::unique_ptr<SSL_CTX, Freer<SSL_CTX_free>>;
using BioPtr = std::unique_ptr<BIO, Freer<BIO_free_all>>;
using CertificatePtr = std::unique_ptr<X509, Freer<X509_free>>;
using RevocationListPtr = std::unique_ptr<X509_CRL, Freer<X509_CRL_free>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Freer<EVP_PKEY_free>>;
using Asn1StringPtr = std::unique_ptr<ASN1_STRING, Freer<ASN1_STRING_free>>;

inline std::string_view BytesOf(const ASN1_STRING* value) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
          static_cast<size_t>(ASN1_STRING_length(value))};
}

// As it is encoded. Go compares names by these bytes.
inline std::string_view BytesOf(const X509_NAME* name) {
  const unsigned char* der = nullptr;
  size_t size = 0;
  X509_NAME_get0_der(name, &der, &size);
  return {reinterpret_cast<const char*>(der), size};
}

// Reads from `text`, which must outlive it.
inline BioPtr ReadFrom(std::string_view text) {
  return BioPtr(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// What was written to a BIO in memory.
inline std::string TextIn(const BioPtr& memory) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(memory.get(), &text);
  return {text, static_cast<size_t>(size)};
}

// For keys with a passphrase. Otherwise OpenSSL would ask for it on the terminal.
inline int NoPassphrase(char*, int, int, void*) { return -1; }

// 4 or 16 bytes. Empty if `host` is not an IP address.
inline std::string IpAddressBytes(const std::string& host) {
  const Asn1StringPtr address(a2i_IPADDRESS(host.c_str()));
  ERR_clear_error();  // an invalid one counts as an error
  return address != nullptr ? std::string(BytesOf(address.get())) : "";
}

inline bool IsIpAddress(const std::string& host) { return !IpAddressBytes(host).empty(); }

// The reason of the oldest error in OpenSSL's queue, which this empties.
inline std::string TakeError() {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  const char* reason = ERR_reason_error_string(error);
  return reason != nullptr ? reason : "unknown error";
}

}  // namespace cairn::tls
