#include "src/net/tls/self_signed.h"

#include "src/base/check.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {
namespace {

template <class Write>
std::string ToPem(Write write) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(write(out.get()) == 1);
  return TextIn(out);
}

void AddExtension(X509* certificate, int kind, const std::string& value) {
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str());
  CHECK(extension != nullptr, value);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

void AddNames(X509* certificate, const std::vector<std::string>& hosts) {
  std::string names;
  for (const std::string& host : hosts) {
    if (!names.empty()) names += ",";
    names += (IsIpAddress(host) ? "IP:" : "DNS:") + host;
  }
  if (!names.empty()) AddExtension(certificate, NID_subject_alt_name, names);
}

long Seconds(env::Duration time) {
  return static_cast<long>(std::chrono::duration_cast<std::chrono::seconds>(time).count());
}

void SetSerial(X509* certificate) {
  BIGNUM* number = BN_new();
  CHECK(BN_rand(number, 127, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1);
  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));
  BN_free(number);
}

}  // namespace

KeyPair MakeCertificate(const CertificateRequest& request, const KeyPair* issuer) {
  const KeyPtr key(EVP_EC_gen("P-256"));
  const CertificatePtr certificate(X509_new());
  CHECK(key != nullptr && certificate != nullptr);
  X509_set_version(certificate.get(), X509_VERSION_3);
  SetSerial(certificate.get());
  X509_gmtime_adj(X509_getm_notBefore(certificate.get()), Seconds(request.begins_in));
  X509_gmtime_adj(X509_getm_notAfter(certificate.get()), Seconds(request.ends_in));
  X509_set_pubkey(certificate.get(), key.get());
  const auto add = [&](const char* field, const std::string& value) {
    X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate.get()), field, MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(value.data()),
                               static_cast<int>(value.size()), -1, 0);
  };
  add("O", "cairn");
  if (!request.common_name.empty()) add("CN", request.common_name);
  AddNames(certificate.get(), request.hosts);
  if (request.authority) {
    AddExtension(certificate.get(), NID_basic_constraints, "critical,CA:TRUE");
    AddExtension(certificate.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
  } else {
    AddExtension(certificate.get(), NID_key_usage, "critical,digitalSignature,keyEncipherment");
    AddExtension(certificate.get(), NID_ext_key_usage, "serverAuth,clientAuth");
  }
  EVP_PKEY* signer = key.get();
  KeyPtr issuer_key;
  X509_NAME* name = X509_get_subject_name(certificate.get());
  CertificatePtr issuer_certificate;
  if (issuer != nullptr) {
    issuer_certificate.reset(
        PEM_read_bio_X509(ReadFrom(issuer->certificate).get(), nullptr, nullptr, nullptr));
    issuer_key.reset(
        PEM_read_bio_PrivateKey(ReadFrom(issuer->key).get(), nullptr, nullptr, nullptr));
    CHECK(issuer_certificate != nullptr && issuer_key != nullptr);
    signer = issuer_key.get();
    name = X509_get_subject_name(issuer_certificate.get());
  }
  X509_set_issuer_name(certificate.get(), name);
  CHECK(X509_sign(certificate.get(), signer, EVP_sha256()) > 0);
  return {ToPem([&](BIO* out) { return PEM_write_bio_X509(out, certificate.get()); }),
          ToPem([&](BIO* out) {
            return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
          })};
}

bool HasExpired(const std::string& pem) {
  const CertificatePtr certificate(
      PEM_read_bio_X509(ReadFrom(pem).get(), nullptr, nullptr, nullptr));
  ERR_clear_error();
  return certificate != nullptr &&
         X509_cmp_time(X509_get0_notAfter(certificate.get()), nullptr) < 0;
}

bool IsPair(const KeyPair& pair) {
  const CertificatePtr certificate(
      PEM_read_bio_X509(ReadFrom(pair.certificate).get(), nullptr, nullptr, nullptr));
  const KeyPtr key(PEM_read_bio_PrivateKey(ReadFrom(pair.key).get(), nullptr, nullptr, nullptr));
  const bool matches = certificate != nullptr && key != nullptr &&
                       X509_check_private_key(certificate.get(), key.get()) == 1;
  ERR_clear_error();
  return matches;
}

}  // namespace cairn::tls
