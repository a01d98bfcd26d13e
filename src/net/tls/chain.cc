#include "src/net/tls/chain.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/net/tls/host_names.h"
#include "src/net/tls/subject.h"

namespace cairn::tls {
namespace {

// Issuers that one search may try, plus signatures that it may check.
constexpr int kSearchSteps = 200;
constexpr int kLeastRsaBits = 1024;
constexpr int kMostRsaBits = 8192;  // of a leaf, whose signature the handshake checks

// Each of the two refuses a critical extension that it does not know.
constexpr std::array kOnlyGoKnows = {NID_subject_key_identifier, NID_authority_key_identifier,
                                     NID_info_access};
constexpr std::array kOnlyOpensslKnows = {NID_netscape_cert_type, NID_id_pkix_OCSP_noCheck,
                                          NID_sbgp_ipAddrBlock, NID_sbgp_autonomousSysNum};

using Chain = std::span<X509* const>;  // from the leaf to the trusted certificate

Flaw MakeFlaw(X509* certificate, int error, const std::string& detail = "") {
  const std::string reason = X509_verify_cert_error_string(error);
  return {certificate, error, detail.empty() ? reason : reason + ": " + detail};
}

// Null if there is none.
ASN1_OCTET_STRING* ExtensionValue(const X509* certificate, int kind) {
  X509_EXTENSION* extension = X509_get_ext(certificate, X509_get_ext_by_NID(certificate, kind, -1));
  return extension != nullptr ? X509_EXTENSION_get_data(extension) : nullptr;
}

bool HasCriticalExtensionUnknownToGo(const X509* certificate) {
  for (int i = -1; (i = X509_get_ext_by_critical(certificate, 1, i)) >= 0;) {
    X509_EXTENSION* extension = X509_get_ext(certificate, i);
    const int kind = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    if (std::ranges::count(kOnlyGoKnows, kind) > 0) continue;
    if (X509_supported_extension(extension) == 0 || std::ranges::count(kOnlyOpensslKnows, kind) > 0)
      return true;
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

// Versions 1 and 2 have no extensions. Go takes such a certificate for an authority if it is trusted.
bool MayBeAuthority(Chain chain, size_t i) {
  return (X509_get_extension_flags(chain[i]) & EXFLAG_CA) != 0 ||
         (i + 1 == chain.size() && X509_get_version(chain[i]) != X509_VERSION_3);
}

Flaw NoAuthority(Chain chain, size_t i) {
  return MakeFlaw(chain[i], X509_V_ERR_INVALID_CA,
                  MayBeAuthority(chain, i) ? "keyUsage lacks keyCertSign"
                                           : "it lacks basicConstraints=CA:TRUE");
}

// Where Go is more lenient: whether it accepts chain[i] despite this error of OpenSSL.
bool IsExcused(int error, Chain chain, size_t i) {
  switch (error) {
    // See kOnlyGoKnows.
    case X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION:
      return !HasCriticalExtensionUnknownToGo(chain[i]);
    // OpenSSL wants an old authority to be self-signed. For Go, an empty keyUsage is like none.
    case X509_V_ERR_INVALID_CA:
    case X509_V_ERR_KEYUSAGE_NO_CERTSIGN: {
      const uint32_t usage = X509_get_key_usage(chain[i]);
      return MayBeAuthority(chain, i) && (usage == 0 || (usage & KU_KEY_CERT_SIGN) != 0);
    }
    // Go ignores constraints on subjects, and those on email addresses and URIs include subdomains.
    // OpenSSL does not say which name it objects to, so ConstraintsAllow then decides alone.
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_EXCLUDED_VIOLATION:
    case X509_V_ERR_UNSUPPORTED_CONSTRAINT_TYPE:
      return !std::ranges::all_of(chain.subspan(i + 1), ConstrainsOnlyHosts);
    // Go reads no email address in a subject, no distances in a name constraint, and no resources of
    // RFC 3779. ConstraintsAllow deals with the names that it does read.
    case X509_V_ERR_UNSUPPORTED_NAME_SYNTAX:
    case X509_V_ERR_SUBTREE_MINMAX:
    case X509_V_ERR_UNNESTED_RESOURCE:
      return true;
    default:
      return false;
  }
}

// Where Go is stricter about an authority.
std::optional<Flaw> AuthorityFlawOnlyForGo(Chain chain, size_t i) {
  X509* authority = chain[i];
  // For OpenSSL, a keyUsage is enough in a trusted certificate.
  if (!MayBeAuthority(chain, i)) return NoAuthority(chain, i);
  // OpenSSL does not count an authority that has its issuer's name.
  const long most_between = X509_get_pathlen(authority);
  if (most_between >= 0 && std::cmp_greater(i - 1, most_between)) {
    return MakeFlaw(authority, X509_V_ERR_PATH_LENGTH_EXCEEDED);
  }
  // Go excludes more: a wildcard that stands for an excluded host, and the subdomains in email
  // addresses and URIs.
  for (X509* certificate : chain.first(i)) {
    if (ConstraintsAllow(authority, certificate)) continue;
    return Flaw{certificate, X509_V_ERR_CERT_REJECTED,
                "the name constraints of \"" + SubjectOf(authority) +
                    "\" do not allow it: " + WhomItIsFor(certificate)};
  }
  return std::nullopt;
}

// Where Go is stricter, or has a rule in place of one that we do not ask OpenSSL to apply.
std::optional<Flaw> FlawOnlyForGo(Chain chain, size_t i, bool of_server) {
  X509* certificate = chain[i];
  // Go's parser refuses these. OpenSSL looks for invalid extensions only in its own search.
  if ((X509_get_extension_flags(certificate) & EXFLAG_INVALID) != 0 ||
      HasRepeatedExtension(certificate)) {
    return MakeFlaw(certificate, X509_V_ERR_INVALID_EXTENSION);
  }
  if (HasMalformedName(certificate)) {
    return MakeFlaw(certificate, X509_V_ERR_INVALID_EXTENSION,
                    "subjectAltName has a name that is not ASCII, or a malformed IP address");
  }
  // See kOnlyOpensslKnows.
  if (HasCriticalExtensionUnknownToGo(certificate)) {
    return MakeFlaw(certificate, X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION);
  }
  // OpenSSL's purposes also ask for a keyUsage and Netscape's type, and refuse anyExtendedKeyUsage.
  if (!HasExtendedUsage(certificate, of_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT)) {
    return MakeFlaw(
        certificate, X509_V_ERR_INVALID_PURPOSE,
        std::string("extendedKeyUsage lacks ") + (of_server ? "serverAuth" : "clientAuth"));
  }
  // Go has lists of keys and hashes. None of OpenSSL's security levels matches them.
  if (!HasUsableKey(certificate)) {
    return Flaw{certificate, X509_V_ERR_CERT_REJECTED,
                std::string("its key is not ") + kUsableKeys};
  }
  if (i + 1 < chain.size() && !HasUsableSignature(certificate)) {
    return Flaw{certificate, X509_V_ERR_CERT_REJECTED,
                std::string("it is signed with ") +
                    OBJ_nid2ln(X509_get_signature_nid(certificate)) +
                    ": sign it with SHA-256, SHA-384 or SHA-512, and in RSA-PSS with a salt "
                    "as long as the hash"};
  }
  return i > 0 ? AuthorityFlawOnlyForGo(chain, i) : std::nullopt;
}

// What X509_verify_cert says about one chain: its signatures, dates, authorities, path lengths,
// critical extensions, name constraints and policies. It checks signatures from the trusted end on, so a
// stranger cannot keep the loop busy with expensive keys.
class Verification {
 public:
  Verification(Chain chain, bool checks_dates) : chain_(chain), unchecked_(chain.size()) {
    const std::unique_ptr<X509_STORE_CTX, Freer<X509_STORE_CTX_free>> owner(X509_STORE_CTX_new());
    X509_STORE_CTX* store = owner.get();
    CHECK(store != nullptr && X509_STORE_CTX_init(store, nullptr, chain[0], nullptr) == 1);
    X509_STORE_CTX_set0_trusted_stack(store, nullptr);
    X509_STORE_CTX_set_app_data(store, this);
    X509_STORE_CTX_set_verify_cb(store, OnStep);
    X509_VERIFY_PARAM* rules = X509_STORE_CTX_get0_param(store);
    // As in Go, any certificate may be trusted, and a common name is never a host name.
    X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_POLICY_CHECK |
                                           (checks_dates ? 0 : X509_V_FLAG_NO_CHECK_TIME));
    X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    X509_VERIFY_PARAM_add0_policy(rules, OBJ_nid2obj(NID_any_policy));
    const bool good = X509_verify_cert(store) == 1 && unchecked_ == 0;
    if (!good && !flaw_) flaw_ = MakeFlaw(chain[0], X509_V_ERR_UNSPECIFIED);
  }

  // The place of an issuer that did not sign the certificate before it, or 0.
  size_t wrong_issuer() const { return wrong_issuer_; }
  // Of those that OpenSSL has found, the one nearest to the leaf. Nothing if the chain is good.
  const std::optional<Flaw>& flaw() const { return flaw_; }

 private:
  static int OnStep(int ok, X509_STORE_CTX* store) {
    auto& self = *static_cast<Verification*>(X509_STORE_CTX_get_app_data(store));
    const auto i = static_cast<size_t>(X509_STORE_CTX_get_error_depth(store));
    if (!self.handed_over_) return self.HandOver(store);
    return ok == 1 ? self.OnChecked(i) : self.OnError(X509_STORE_CTX_get_error(store), i);
  }

  // OpenSSL has no call that verifies a given chain, and its search cannot be led along ours: it ends at
  // any certificate that has its issuer's name. So it gets nothing to search in, and when it reports
  // that, it gets our chain and goes on.
  bool HandOver(X509_STORE_CTX* store) {
    STACK_OF(X509)* certificates = sk_X509_new_null();
    for (X509* certificate : chain_) {
      X509_get_extension_flags(certificate);  // decodes them, as its search would have
      CHECK(X509_add_cert(certificates, certificate, X509_ADD_FLAG_UP_REF) == 1);
    }
    X509_STORE_CTX_set0_verified_chain(store, certificates);
    handed_over_ = true;
    const int error = X509_STORE_CTX_get_error(store);
    return error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
           error == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT;
  }

  bool OnChecked(size_t i) {
    if (i + 1 == unchecked_) unchecked_ = i;
    return i > 0 || !flaw_;
  }

  // After a flaw it goes on to the signatures, because the flaw of a forged chain says nothing.
  bool OnError(int error, size_t i) {
    if (IsExcused(error, chain_, i)) return true;
    if (error == X509_V_ERR_CERT_SIGNATURE_FAILURE) wrong_issuer_ = i + 1;
    if (error == X509_V_ERR_UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY) wrong_issuer_ = i;
    if (!flaw_ || i < flaw_at_) {
      flaw_ = error == X509_V_ERR_INVALID_CA ? NoAuthority(chain_, i) : MakeFlaw(chain_[i], error);
      flaw_at_ = i;
    }
    return wrong_issuer_ == 0;
  }

  const Chain chain_;
  bool handed_over_ = false;
  // How many certificates, from the leaf on, OpenSSL has not yet confirmed. A version of it that
  // ignored the hand-over would leave some, and so refuse the chain.
  size_t unchecked_;
  size_t wrong_issuer_ = 0;
  std::optional<Flaw> flaw_;
  size_t flaw_at_ = 0;
};

// OpenSSL would demand a current, signed list of every issuer, but etcd only compares serial numbers.
// Those are unique for one issuer only, so its own lists decide. If it has none, any list counts for
// a leaf, as in etcd. For an authority that could lock out everybody by accident.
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
    const bool pinned =
        std::ranges::any_of(rules_.authorities.Named(X509_get_subject_name(leaf)),
                            [&](const X509* trusted) { return X509_cmp(trusted, leaf) == 0; });
    if (pinned ? IsGood() : Extend()) return std::nullopt;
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
    const bool good = trusted ? IsGood() : Extend();
    chain_.pop_back();
    if (wrong_issuer_ == chain_.size()) wrong_issuer_ = 0;
    return good;
  }

  bool IsGood() {
    const Verification verification(chain_, rules_.checks_dates);
    wrong_issuer_ = verification.wrong_issuer();
    steps_left_ -= static_cast<int>(chain_.size() - std::max<size_t>(wrong_issuer_, 1));
    namesake_ = namesake_ || wrong_issuer_ != 0;
    if (wrong_issuer_ != 0 || steps_left_ < 0) return false;
    std::optional<Flaw> flaw;
    for (size_t i = 0; i < chain_.size() && !flaw; ++i)
      flaw = FlawOnlyForGo(chain_, i, rules_.of_server);
    if (!flaw) flaw = verification.flaw();
    if (!flaw && chain_.size() > 1) flaw = FlawIfRevoked(chain_.back(), false, rules_.revocations);
    if (flaw && !flaw_) flaw_ = flaw;
    return !flaw;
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
