#include "src/net/tls/chain.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "src/net/tls/host_names.h"
#include "src/net/tls/subject.h"

namespace cairn::tls {
namespace {

// Issuers that one search may try, plus signatures that it may check.
constexpr int kSearchSteps = 200;
constexpr int kLeastRsaBits = 1024;
constexpr int kMostRsaBits = 8192;  // of a leaf, whose signature the handshake checks

// A certificate with any other critical extension is refused.
constexpr std::array kKnownExtensions = {NID_key_usage,
                                         NID_ext_key_usage,
                                         NID_basic_constraints,
                                         NID_subject_alt_name,
                                         NID_subject_key_identifier,
                                         NID_authority_key_identifier,
                                         NID_info_access,
                                         NID_name_constraints,
                                         NID_crl_distribution_points,
                                         NID_certificate_policies,
                                         NID_policy_constraints,
                                         NID_policy_mappings,
                                         NID_inhibit_any_policy};

Flaw MakeFlaw(X509* certificate, int error, const std::string& detail = "") {
  const std::string reason = X509_verify_cert_error_string(error);
  return {certificate, error, detail.empty() ? reason : reason + ": " + detail};
}

// Null if there is none.
ASN1_OCTET_STRING* ExtensionValue(const X509* certificate, int kind) {
  X509_EXTENSION* extension = X509_get_ext(certificate, X509_get_ext_by_NID(certificate, kind, -1));
  return extension != nullptr ? X509_EXTENSION_get_data(extension) : nullptr;
}

bool HasUnknownCriticalExtension(const X509* certificate) {
  for (int i = -1; (i = X509_get_ext_by_critical(certificate, 1, i)) >= 0;) {
    const int kind = OBJ_obj2nid(X509_EXTENSION_get_object(X509_get_ext(certificate, i)));
    if (std::ranges::count(kKnownExtensions, kind) == 0) return true;
    if (kind == NID_name_constraints && HasOtherConstraints(certificate)) return true;
  }
  return false;
}

bool HasRepeatedExtension(const X509* certificate) {
  for (int i = 0; i < X509_get_ext_count(certificate); ++i) {
    const ASN1_OBJECT* kind = X509_EXTENSION_get_object(X509_get_ext(certificate, i));
    if (X509_get_ext_by_OBJ(certificate, kind, i) >= 0) return true;
  }
  return false;
}

// Without the extension, or with an empty list in it, a certificate is good for everything.
bool HasExtendedUsage(X509* certificate, uint32_t usage) {
  constexpr std::string_view kEmptyList("\x30\x00", 2);
  const ASN1_OCTET_STRING* list = ExtensionValue(certificate, NID_ext_key_usage);
  return list == nullptr || BytesOf(list) == kEmptyList ||
         (X509_get_extended_key_usage(certificate) & (usage | XKU_ANYEKU)) != 0;
}

bool HasUsableSignature(X509* certificate) {
  int digest = NID_undef;
  int kind = NID_undef;
  uint32_t flags = 0;
  if (X509_get_signature_info(certificate, &digest, &kind, nullptr, &flags) != 1) return false;
  if (kind == NID_ED25519) return true;
  // The flag says that the salt is as long as the hash.
  if (kind == NID_rsassaPss && (flags & X509_SIG_INFO_TLS) == 0) return false;
  return digest == NID_sha256 || digest == NID_sha384 || digest == NID_sha512;
}

// What is wrong with a certificate in any place of a chain.
std::optional<Flaw> FlawOfItsOwn(X509* certificate, const ChainRules& rules) {
  const bool of_server = rules.of_server;
  if ((X509_get_extension_flags(certificate) & EXFLAG_INVALID) != 0 ||
      HasRepeatedExtension(certificate)) {
    return MakeFlaw(certificate, X509_V_ERR_INVALID_EXTENSION);
  }
  if (HasMalformedName(certificate)) {
    return MakeFlaw(certificate, X509_V_ERR_INVALID_EXTENSION,
                    "subjectAltName has a name that is not ASCII, or a malformed IP address");
  }
  if (HasUnknownCriticalExtension(certificate)) {
    return MakeFlaw(certificate, X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION);
  }
  if (rules.checks_dates && X509_cmp_current_time(X509_get0_notBefore(certificate)) >= 0) {
    return MakeFlaw(certificate, X509_V_ERR_CERT_NOT_YET_VALID);
  }
  if (rules.checks_dates && X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) {
    return MakeFlaw(certificate, X509_V_ERR_CERT_HAS_EXPIRED);
  }
  if (!HasExtendedUsage(certificate, of_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT)) {
    return MakeFlaw(
        certificate, X509_V_ERR_INVALID_PURPOSE,
        std::string("extendedKeyUsage lacks ") + (of_server ? "serverAuth" : "clientAuth"));
  }
  if (!HasUsableKey(certificate)) {
    return Flaw{certificate, X509_V_ERR_CERT_REJECTED,
                std::string("its key is not ") + kUsableKeys};
  }
  return std::nullopt;
}

// `below`: the certificates that depend on it, from the leaf on.
std::optional<Flaw> FlawAsAuthority(X509* authority, std::span<X509* const> below, bool trusted) {
  // Version 1 has no extensions. Such a certificate is an authority only if it is listed as one.
  const bool old_root = trusted && X509_get_version(authority) != X509_VERSION_3;
  if (!old_root && (X509_get_extension_flags(authority) & EXFLAG_CA) == 0) {
    return MakeFlaw(authority, X509_V_ERR_INVALID_CA, "it lacks basicConstraints=CA:TRUE");
  }
  const uint32_t usage = X509_get_key_usage(authority);
  if (usage != 0 && (usage & KU_KEY_CERT_SIGN) == 0) {
    return MakeFlaw(authority, X509_V_ERR_INVALID_CA, "keyUsage lacks keyCertSign");
  }
  const long most_between = X509_get_pathlen(authority);
  if (most_between >= 0 && std::ssize(below) - 1 > most_between) {
    return MakeFlaw(authority, X509_V_ERR_PATH_LENGTH_EXCEEDED);
  }
  for (X509* certificate : below) {
    if (ConstraintsAllow(authority, certificate)) continue;
    return Flaw{certificate, X509_V_ERR_CERT_REJECTED,
                "the name constraints of \"" + SubjectOf(authority) +
                    "\" do not allow it: " + WhomItIsFor(certificate)};
  }
  return std::nullopt;
}

// Policies only matter if an authority demands one.
bool PoliciesAllow(std::span<X509* const> chain) {
  STACK_OF(X509)* certificates = sk_X509_new_null();
  for (X509* certificate : chain) sk_X509_push(certificates, certificate);
  STACK_OF(ASN1_OBJECT)* any = sk_ASN1_OBJECT_new_null();
  sk_ASN1_OBJECT_push(any, OBJ_nid2obj(NID_any_policy));
  X509_POLICY_TREE* tree = nullptr;
  int demanded = 0;
  const int result = X509_policy_check(&tree, &demanded, certificates, any, 0);
  X509_policy_tree_free(tree);
  sk_ASN1_OBJECT_free(any);
  sk_X509_free(certificates);
  return result == X509_PCY_TREE_VALID;
}

// Serial numbers are unique for one issuer only, so its own lists decide. If it has none, any list
// counts for a leaf, as in etcd. For an authority that could lock out everybody by accident.
std::optional<Flaw> FlawIfRevoked(X509* certificate, bool leaf,
                                  std::span<const RevocationListPtr> lists) {
  const X509_NAME* issuer = X509_get_issuer_name(certificate);
  const auto of_issuer = [&](const RevocationListPtr& list) {
    return X509_NAME_cmp(X509_CRL_get_issuer(list.get()), issuer) == 0;
  };
  const bool any_counts = leaf && std::ranges::none_of(lists, of_issuer);
  for (const RevocationListPtr& list : lists) {
    X509_REVOKED* entry = nullptr;
    if ((any_counts || of_issuer(list)) &&
        X509_CRL_get0_by_serial(list.get(), &entry, X509_get0_serialNumber(certificate)) == 1) {
      // A root often has the number of a certificate that it has signed.
      if (!leaf && HasSigned(certificate, certificate)) return std::nullopt;
      return Flaw{certificate, X509_V_ERR_CERT_REVOKED, "certificate is revoked"};
    }
  }
  return std::nullopt;
}

// Two editions of one certificate, which a chain has only once.
bool AreEditions(const X509* a, const X509* b) {
  const auto names = [](const X509* certificate) {
    const ASN1_OCTET_STRING* value = ExtensionValue(certificate, NID_subject_alt_name);
    return value != nullptr ? BytesOf(value) : std::string_view();
  };
  return BytesOf(X509_get_subject_name(a)) == BytesOf(X509_get_subject_name(b)) &&
         BytesOf(X509_get0_pubkey_bitstr(a)) == BytesOf(X509_get0_pubkey_bitstr(b)) &&
         names(a) == names(b);
}

// Follows the names of issuers, depth first, and judges each chain that ends at a trusted one.
class ChainSearch {
 public:
  ChainSearch(std::span<X509* const> sent, const ChainRules& rules)
      : others_(sent.subspan(1)), rules_(rules), chain_{sent[0]} {}

  std::optional<Flaw> Run() {
    X509* leaf = chain_[0];
    for (const X509* trusted : rules_.authorities.Named(X509_get_subject_name(leaf))) {
      if (X509_cmp(trusted, leaf) == 0) return FlawOfItsOwn(leaf, rules_);
    }
    if (Extend()) return std::nullopt;
    if (flaw_) return flaw_;
    if (BytesOf(X509_get_issuer_name(leaf)) == BytesOf(X509_get_subject_name(leaf))) {
      return MakeFlaw(leaf, X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT);
    }
    return MakeFlaw(leaf, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
                    "its issuer \"" + IssuerOf(leaf) + "\" " +
                        (namesake_ ? "leads to a trusted name, but with another key"
                                   : "is not trusted, or an intermediate certificate is missing"));
  }

 private:
  // Whether a good chain begins with chain_.
  bool Extend() {
    const X509_NAME* issuer = X509_get_issuer_name(chain_.back());
    for (X509* trusted : rules_.authorities.Named(issuer)) {
      if (Try(trusted, true)) return true;
    }
    return std::ranges::any_of(others_, [&](X509* other) {
      return BytesOf(X509_get_subject_name(other)) == BytesOf(issuer) && Try(other, false);
    });
  }

  bool Try(X509* issuer, bool trusted) {
    if (wrong_issuer_ != 0 || --steps_left_ < 0) return false;
    if (std::ranges::any_of(chain_, [&](X509* one) { return AreEditions(one, issuer); }))
      return false;
    chain_.push_back(issuer);
    const bool good = trusted ? IsSigned() && HasNoFlaw() : Extend();
    chain_.pop_back();
    if (wrong_issuer_ == chain_.size()) wrong_issuer_ = 0;
    return good;
  }

  // From the trusted end on, so that a stranger cannot keep the loop busy with expensive keys.
  bool IsSigned() {
    for (size_t i = chain_.size() - 1; i > 0; --i) {
      if (--steps_left_ < 0) return false;
      if (X509_verify(chain_[i - 1], X509_get0_pubkey(chain_[i])) == 1) continue;
      namesake_ = true;
      wrong_issuer_ = i;
      return false;
    }
    return true;
  }

  bool HasNoFlaw() {
    std::optional<Flaw> flaw;
    for (size_t i = 0; i < chain_.size() && !flaw; ++i) flaw = FlawAt(i);
    if (!flaw && !PoliciesAllow(chain_)) flaw = MakeFlaw(chain_[0], X509_V_ERR_NO_EXPLICIT_POLICY);
    if (flaw && !flaw_) flaw_ = flaw;
    return !flaw;
  }

  std::optional<Flaw> FlawAt(size_t i) const {
    X509* certificate = chain_[i];
    const bool trusted = i + 1 == chain_.size();
    if (auto flaw = FlawOfItsOwn(certificate, rules_)) return flaw;
    if (!trusted && !HasUsableSignature(certificate)) {
      return Flaw{certificate, X509_V_ERR_CERT_REJECTED,
                  std::string("it is signed with ") +
                      OBJ_nid2ln(X509_get_signature_nid(certificate)) +
                      ": sign it with SHA-256, SHA-384 or SHA-512, and in RSA-PSS with a salt "
                      "as long as the hash"};
    }
    if (i == 0) return std::nullopt;
    if (auto flaw = FlawAsAuthority(certificate, std::span(chain_).first(i), trusted)) return flaw;
    return trusted ? FlawIfRevoked(certificate, false, rules_.revocations) : std::nullopt;
  }

  const std::span<X509* const> others_;
  const ChainRules& rules_;
  std::vector<X509*> chain_;  // from the leaf on
  // The place in chain_ of an issuer that did not sign the one before, or 0. Nothing that comes after
  // it can mend the chain, so the search goes back there.
  size_t wrong_issuer_ = 0;
  int steps_left_ = kSearchSteps;
  std::optional<Flaw> flaw_;  // of the first chain whose signatures are right
  bool namesake_ = false;     // a chain had the right names, but a wrong signature
};

}  // namespace

std::optional<Flaw> FindChain(std::span<X509* const> sent, const ChainRules& rules) {
  ERR_set_mark();  // each wrong signature leaves errors
  std::optional<Flaw> flaw = ChainSearch(sent, rules).Run();
  for (size_t i = 0; i < sent.size() && !flaw; ++i) {
    flaw = FlawIfRevoked(sent[i], i == 0, rules.revocations);
  }
  ERR_pop_to_mark();
  if (!flaw && EVP_PKEY_get_bits(X509_get0_pubkey(sent[0])) > kMostRsaBits) {
    return Flaw{sent[0], X509_V_ERR_CERT_REJECTED,
                "its key has more than " + std::to_string(kMostRsaBits) + " bits"};
  }
  return flaw;
}

bool HasSigned(const X509* issuer, X509* certificate) {
  return X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(certificate)) == 0 &&
         X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
}

bool HasUsableKey(const X509* certificate) {
  const EVP_PKEY* key = X509_get0_pubkey(certificate);
  if (key == nullptr) return false;
  const int kind = EVP_PKEY_get_base_id(key);
  if (kind == EVP_PKEY_RSA) return EVP_PKEY_get_bits(key) >= kLeastRsaBits;
  if (kind != EVP_PKEY_EC) return kind == EVP_PKEY_ED25519;
  X509_ALGOR* algorithm = nullptr;
  X509_PUBKEY_get0_param(nullptr, nullptr, nullptr, &algorithm, X509_get_X509_PUBKEY(certificate));
  int form = 0;
  const void* parameter = nullptr;
  X509_ALGOR_get0(nullptr, &form, &parameter, algorithm);
  if (form != V_ASN1_OBJECT) return false;
  const int curve = OBJ_obj2nid(static_cast<const ASN1_OBJECT*>(parameter));
  // P-224 is only good for authorities, because handshakes do not offer it.
  return curve == NID_X9_62_prime256v1 || curve == NID_secp384r1 || curve == NID_secp521r1 ||
         curve == NID_secp224r1;
}

// OpenSSL reads the extensions once and remembers the result. It is shown another value for that
// moment, so the certificate itself stays as it was signed.
void IgnoreKeyUsage(X509* certificate) {
  ASN1_OCTET_STRING* value = ExtensionValue(certificate, NID_key_usage);
  if (value == nullptr) return;
  const std::string real(BytesOf(value));
  constexpr std::string_view kSignAndEncipher = "\x03\x02\x05\xa0";
  ASN1_STRING_set(value, kSignAndEncipher.data(), static_cast<int>(kSignAndEncipher.size()));
  X509_get_key_usage(certificate);
  ASN1_STRING_set(value, real.data(), static_cast<int>(real.size()));
}

}  // namespace cairn::tls
