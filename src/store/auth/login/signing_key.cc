#include "src/store/auth/login/signing_key.h"

#include <openssl/ec.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/store/auth/login/digest.h"

namespace cairn::auth {

enum class Family : uint8_t { kRsa, kRsaPss, kEcdsa, kHmac, kEdwards };

struct SigningMethod {
  std::string_view name;
  Family family;
  const EVP_MD* (*digest)();    // null for EdDSA, which has its own
  std::string_view curve = "";  // of ECDSA, as OpenSSL calls it
  size_t number_bytes = 0;      // of each of the two numbers in an ECDSA signature
};

namespace {

constexpr SigningMethod kMethods[] = {
    {"RS256", Family::kRsa, EVP_sha256},
    {"RS384", Family::kRsa, EVP_sha384},
    {"RS512", Family::kRsa, EVP_sha512},
    {"PS256", Family::kRsaPss, EVP_sha256},
    {"PS384", Family::kRsaPss, EVP_sha384},
    {"PS512", Family::kRsaPss, EVP_sha512},
    {"ES256", Family::kEcdsa, EVP_sha256, "prime256v1", 32},
    {"ES384", Family::kEcdsa, EVP_sha384, "secp384r1", 48},
    {"ES512", Family::kEcdsa, EVP_sha512, "secp521r1", 66},
    {"HS256", Family::kHmac, EVP_sha256},
    {"HS384", Family::kHmac, EVP_sha384},
    {"HS512", Family::kHmac, EVP_sha512},
    {"EdDSA", Family::kEdwards, nullptr},
};

// Null if there is none.
const SigningMethod* FindMethod(std::string_view name) {
  const SigningMethod* const found = std::ranges::find(kMethods, name, &SigningMethod::name);
  return found == std::end(kMethods) ? nullptr : found;
}

using tls::KeyPtr;
using tls::NoPassphrase;
using tls::ReadFrom;
using ContextPtr = std::unique_ptr<EVP_MD_CTX, tls::Freer<EVP_MD_CTX_free>>;
using EcdsaPtr = std::unique_ptr<ECDSA_SIG, tls::Freer<ECDSA_SIG_free>>;

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* Bytes(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

KeyPtr ReadPublic(std::string_view pem) {
  KeyPtr key(PEM_read_bio_PUBKEY(ReadFrom(pem).get(), nullptr, NoPassphrase, nullptr));
  if (key == nullptr) {
    const tls::CertificatePtr certificate(
        PEM_read_bio_X509(ReadFrom(pem).get(), nullptr, NoPassphrase, nullptr));
    if (certificate != nullptr) key.reset(X509_get_pubkey(certificate.get()));
  }
  ERR_clear_error();
  return key;
}

KeyPtr ReadPrivate(std::string_view pem) {
  KeyPtr key(PEM_read_bio_PrivateKey(ReadFrom(pem).get(), nullptr, NoPassphrase, nullptr));
  ERR_clear_error();
  return key;
}

bool Fits(const SigningMethod& method, const EVP_PKEY* key) {
  const int kind = EVP_PKEY_get_base_id(key);
  switch (method.family) {
    case Family::kRsa:
    case Family::kRsaPss:
      return kind == EVP_PKEY_RSA;
    case Family::kEdwards:
      return kind == EVP_PKEY_ED25519;
    case Family::kEcdsa: {
      std::array<char, 64> curve;
      size_t size = 0;
      return kind == EVP_PKEY_EC &&
             EVP_PKEY_get_group_name(key, curve.data(), curve.size(), &size) == 1 &&
             std::string_view(curve.data(), size) == method.curve;
    }
    case Family::kHmac:
      break;
  }
  return false;
}

std::string KeyNeededBy(const SigningMethod& method) {
  switch (method.family) {
    case Family::kEdwards:
      return "an Ed25519 key";
    case Family::kEcdsa:
      return "a key on the curve " + std::string(method.curve);
    default:
      return "an RSA key";
  }
}

std::string Hmac(const SigningMethod& method, std::string_view key, std::string_view text) {
  std::string code(EVP_MAX_MD_SIZE, '\0');
  unsigned int size = 0;
  CHECK(HMAC(method.digest(), key.data(), static_cast<int>(key.size()), Bytes(text), text.size(),
             Bytes(code), &size) != nullptr);
  code.resize(size);
  return code;
}

// OpenSSL writes the two numbers of an ECDSA signature in DER. A token has them side by side.
std::string FromDer(const SigningMethod& method, std::string_view der) {
  const unsigned char* at = Bytes(der);
  const EcdsaPtr numbers(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
  CHECK(numbers != nullptr);
  const int each = static_cast<int>(method.number_bytes);
  std::string flat(2 * method.number_bytes, '\0');
  CHECK(BN_bn2binpad(ECDSA_SIG_get0_r(numbers.get()), Bytes(flat), each) == each);
  CHECK(BN_bn2binpad(ECDSA_SIG_get0_s(numbers.get()), Bytes(flat) + each, each) == each);
  return flat;
}

// Empty: this is no signature of the method.
std::string ToDer(const SigningMethod& method, std::string_view flat) {
  if (flat.size() != 2 * method.number_bytes) return "";
  const int each = static_cast<int>(method.number_bytes);
  const EcdsaPtr numbers(ECDSA_SIG_new());
  CHECK(ECDSA_SIG_set0(numbers.get(), BN_bin2bn(Bytes(flat), each, nullptr),
                       BN_bin2bn(Bytes(flat) + each, each, nullptr)) == 1);
  std::string der(static_cast<size_t>(i2d_ECDSA_SIG(numbers.get(), nullptr)), '\0');
  unsigned char* at = Bytes(der);
  i2d_ECDSA_SIG(numbers.get(), &at);
  return der;
}

// Sets the padding of PS256, PS384 and PS512. Other programs may use salts of any length.
bool SetPadding(const SigningMethod& method, EVP_PKEY_CTX* context, int salt_length) {
  if (method.family != Family::kRsaPss) return true;
  return EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
         EVP_PKEY_CTX_set_rsa_pss_saltlen(context, salt_length) == 1;
}

const EVP_MD* DigestOf(const SigningMethod& method) {
  return method.digest == nullptr ? nullptr : method.digest();
}

}  // namespace

Status CheckSigningMethod(std::string_view method) {
  if (FindMethod(method) != nullptr) return OkStatus();
  return Invalid("unknown signature method " + Quoted(method) +
                 "; give RS256, PS256, ES256, HS256, the same with 384 or 512, or EdDSA");
}

SigningKey::SigningKey(const SigningMethod& method, KeyPtr key, std::string shared, bool can_sign)
    : method_(&method), key_(std::move(key)), shared_(std::move(shared)), can_sign_(can_sign) {}

std::string_view SigningKey::method() const { return method_->name; }

Result<SigningKey> SigningKey::MakeShared(const SigningMethod& method, std::string_view key) {
  if (key.empty()) return Invalid(std::string(method.name) + " needs a private key");
  return SigningKey(method, nullptr, std::string(key), true);
}

Result<SigningKey> SigningKey::Make(std::string_view method, std::string_view public_key,
                                    std::string_view private_key) {
  if (Status s = CheckSigningMethod(method); !s.ok()) return s;
  const SigningMethod* const kind = FindMethod(method);
  if (kind->family == Family::kHmac) return MakeShared(*kind, private_key);
  if (public_key.empty() && private_key.empty()) {
    return Invalid(std::string(method) + " needs a public or a private key");
  }
  KeyPtr verifying = public_key.empty() ? nullptr : ReadPublic(public_key);
  KeyPtr signing = private_key.empty() ? nullptr : ReadPrivate(private_key);
  if (!public_key.empty() && verifying == nullptr) {
    return Invalid("the public key is neither a key nor a certificate in PEM format");
  }
  if (!private_key.empty() && signing == nullptr) {
    return Invalid("the private key is not in PEM format, or needs a passphrase");
  }
  if (verifying != nullptr && signing != nullptr &&
      EVP_PKEY_eq(verifying.get(), signing.get()) != 1) {
    return Invalid("the public key does not belong to the private key");
  }
  const bool can_sign = signing != nullptr;
  SigningKey key(*kind, std::move(can_sign ? signing : verifying), "", can_sign);
  if (!Fits(*kind, key.key_.get())) {
    return Invalid(std::string(method) + " needs " + KeyNeededBy(*kind));
  }
  if (can_sign && key.TrySign("").empty()) {
    return Invalid("the private key is too short for " + std::string(method));
  }
  return key;
}

std::string SigningKey::TrySign(std::string_view text) const {
  const ContextPtr context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* settings = nullptr;  // belongs to `context`
  size_t size = 0;
  std::string signature;
  bool ok =
      EVP_DigestSignInit(context.get(), &settings, DigestOf(*method_), nullptr, key_.get()) == 1 &&
      SetPadding(*method_, settings, RSA_PSS_SALTLEN_DIGEST) &&
      EVP_DigestSign(context.get(), nullptr, &size, Bytes(text), text.size()) == 1;
  if (ok) {
    signature.resize(size);
    ok = EVP_DigestSign(context.get(), Bytes(signature), &size, Bytes(text), text.size()) == 1;
  }
  ERR_clear_error();
  if (!ok) return "";
  signature.resize(size);
  return method_->family == Family::kEcdsa ? FromDer(*method_, signature) : signature;
}

std::string SigningKey::Sign(std::string_view text) const {
  CHECK(can_sign_);
  if (method_->family == Family::kHmac) return Hmac(*method_, shared_, text);
  std::string signature = TrySign(text);
  CHECK(!signature.empty(), "the key could sign when it was read");
  return signature;
}

bool SigningKey::Verify(std::string_view text, std::string_view signature) const {
  if (method_->family == Family::kHmac) {
    return SameSecret(Hmac(*method_, shared_, text), signature);
  }
  std::string der;
  if (method_->family == Family::kEcdsa) {
    der = ToDer(*method_, signature);
    signature = der;
  }
  const ContextPtr context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* settings = nullptr;  // belongs to `context`
  const bool ok = EVP_DigestVerifyInit(context.get(), &settings, DigestOf(*method_), nullptr,
                                       key_.get()) == 1 &&
                  SetPadding(*method_, settings, RSA_PSS_SALTLEN_AUTO) &&
                  EVP_DigestVerify(context.get(), Bytes(signature), signature.size(), Bytes(text),
                                   text.size()) == 1;
  ERR_clear_error();
  return ok;
}

}  // namespace cairn::auth
