#include "src/net/tls/self_signed.h"

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/subject.h"

namespace cairn::tls {
namespace {

template <class Write>
std::string ToPem(Write write) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(write(out.get()) == 1);
  return TextIn(out);
}

void AddExtension(X509* certificate, int kind, const std::string& value, X509* issuer = nullptr) {
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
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

bool BelongTogether(const CertificatePtr& certificate, const KeyPtr& key) {
  const bool matches = certificate != nullptr && key != nullptr &&
                       X509_check_private_key(certificate.get(), key.get()) == 1;
  ERR_clear_error();
  return matches;
}

std::string PublicPem(const EVP_PKEY* key) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  const bool written = key != nullptr && PEM_write_bio_PUBKEY(out.get(), key) == 1;
  ERR_clear_error();
  return written ? TextIn(out) : "";
}

std::vector<std::string> HostsIn(const X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, Freer<GENERAL_NAMES_free>> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const BioPtr out(BIO_new(BIO_s_mem()));
    GENERAL_NAME_print(out.get(), sk_GENERAL_NAME_value(names.get(), i));
    const std::string text = TextIn(out);  // such as "IP Address:10.0.0.1"
    hosts.push_back(text.substr(text.find(':') + 1));
  }
  return hosts;
}

// The one of the issuer's certificates that belongs to `signer`, or null.
CertificatePtr AuthorityOf(const KeyPair& issuer, const KeyPtr& signer) {
  const BioPtr listed = ReadFrom(issuer.certificate);
  CertificatePtr authority = NextCertificate(listed);
  while (authority != nullptr && !BelongTogether(authority, signer))
    authority = NextCertificate(listed);
  return authority;
}

// Without `issuer`, it signs itself.
Result<std::string> SignAndWrite(X509* certificate, X509* issuer, const KeyPtr& signer) {
  SetSerial(certificate);
  if (issuer != nullptr && X509_get0_subject_key_id(issuer) != nullptr)
    AddExtension(certificate, NID_authority_key_identifier, "keyid:always", issuer);
  X509_set_issuer_name(certificate,
                       X509_get_subject_name(issuer != nullptr ? issuer : certificate));
  if (X509_sign(certificate, signer.get(), EVP_sha256()) <= 0) return Invalid(TakeError());
  return ToPem([&](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

Result<std::string> Issue(const CertificateRequest& request, const KeyPtr& key, X509* issuer,
                          const KeyPtr& signer) {
  const CertificatePtr certificate(X509_new());
  CHECK(certificate != nullptr);
  X509_set_version(certificate.get(), X509_VERSION_3);
  X509_gmtime_adj(X509_getm_notBefore(certificate.get()), Seconds(request.begins_in));
  X509_gmtime_adj(X509_getm_notAfter(certificate.get()), Seconds(request.ends_in));
  if (key == nullptr || X509_set_pubkey(certificate.get(), key.get()) != 1)
    return Invalid("the public key is malformed: " + TakeError());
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
    AddExtension(certificate.get(), NID_ext_key_usage,
                 request.client_only ? "clientAuth" : "serverAuth,clientAuth");
  }
  // Strict clients, such as Python 3.13, demand both identifiers.
  AddExtension(certificate.get(), NID_subject_key_identifier, "hash");
  return SignAndWrite(certificate.get(), issuer, signer);
}

}  // namespace

KeyPair MakeCertificate(const CertificateRequest& request, const KeyPair* issuer) {
  const std::string key = MakeKey();
  if (issuer != nullptr) return {*SignCertificate(request, PublicKeyOf(key), *issuer), key};
  return {*Issue(request, KeyIn(key), nullptr, KeyIn(key)), key};
}

std::string MakeKey() {
  const KeyPtr key(EVP_EC_gen("P-256"));
  CHECK(key != nullptr);
  return ToPem([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string PublicKeyOf(const std::string& key) { return PublicPem(KeyIn(key).get()); }

Result<std::string> SignCertificate(const CertificateRequest& request,
                                    const std::string& public_key, const KeyPair& issuer) {
  const KeyPtr signer = KeyIn(issuer.key);
  const CertificatePtr authority = AuthorityOf(issuer, signer);
  if (authority == nullptr) return Invalid("the key belongs to none of the CAs");
  return Issue(request, KeyIn(public_key, PEM_read_bio_PUBKEY), authority.get(), signer);
}

Result<std::string> CrossSign(const std::string& authority, const KeyPair& issuer) {
  const KeyPtr signer = KeyIn(issuer.key);
  const CertificatePtr above = AuthorityOf(issuer, signer);
  if (above == nullptr) return Invalid("the key belongs to none of the CAs");
  const CertificatePtr copy = NextCertificate(ReadFrom(authority));
  if (copy == nullptr) return Invalid("the CA's certificate is malformed");
  if (const int at = X509_get_ext_by_NID(copy.get(), NID_authority_key_identifier, -1); at >= 0)
    X509_EXTENSION_free(X509_delete_ext(copy.get(), at));
  return SignAndWrite(copy.get(), above.get(), signer);
}

std::optional<Signed> ReadUnchecked(const std::string& pem) {
  const CertificatePtr owned = NextCertificate(ReadFrom(pem));
  const X509* const leaf = owned.get();
  if (leaf == nullptr) return std::nullopt;
  int days = 0, seconds = 0;
  ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(leaf), X509_get0_notAfter(leaf));
  return Signed{CommonNameOf(leaf), HostsIn(leaf), PublicPem(X509_get0_pubkey(leaf)),
                int64_t{days} * 86'400 + seconds};
}

std::optional<Signed> ReadSigned(const std::string& pem, const std::string& authorities) {
  const CertificatePtr leaf = NextCertificate(ReadFrom(pem));
  const BioPtr listed = ReadFrom(authorities);
  while (const CertificatePtr authority = NextCertificate(listed)) {
    if (leaf != nullptr && X509_verify(leaf.get(), X509_get0_pubkey(authority.get())) == 1)
      return ReadUnchecked(pem);
  }
  return std::nullopt;
}

bool HasExpired(const std::string& pem) {
  const CertificatePtr certificate = NextCertificate(ReadFrom(pem));
  return certificate != nullptr &&
         X509_cmp_time(X509_get0_notAfter(certificate.get()), nullptr) < 0;
}

bool IsPair(const KeyPair& pair) {
  return BelongTogether(NextCertificate(ReadFrom(pair.certificate)), KeyIn(pair.key));
}

}  // namespace cairn::tls
