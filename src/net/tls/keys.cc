#include "src/net/tls/keys.h"

#include <array>

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/net/tls/key_lists.h"
#include "src/net/tls/pem.h"

namespace cairn::tls {
namespace {

using KeyContextPtr = std::unique_ptr<EVP_PKEY_CTX, Freer<EVP_PKEY_CTX_free>>;
using DigestPtr = std::unique_ptr<EVP_MD_CTX, Freer<EVP_MD_CTX_free>>;
using CipherPtr = std::unique_ptr<EVP_CIPHER_CTX, Freer<EVP_CIPHER_CTX_free>>;

constexpr size_t kTagBytes = 16;

const unsigned char* Octets(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* Room(std::string& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

KeyPtr AnyKeyIn(const std::string& pem) {
  if (const CertificatePtr certificate = NextCertificate(ReadFrom(pem))) {
    KeyPtr key(X509_get_pubkey(certificate.get()));
    ERR_clear_error();
    return key;
  }
  KeyPtr key = KeyIn(pem, PEM_read_bio_PUBKEY);
  return key != nullptr ? std::move(key) : KeyIn(pem);
}

std::string PublicDer(const KeyPtr& key) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(i2d_PUBKEY_bio(out.get(), key.get()) == 1);
  return TextIn(out);
}

// Readies AES for the one message from `sender` to `receiver`. One of the two has its private key.
// Null if they do not fit together.
CipherPtr CipherBetween(const KeyPtr& sender, const KeyPtr& receiver, bool sends) {
  const KeyContextPtr agreement(EVP_PKEY_CTX_new((sends ? sender : receiver).get(), nullptr));
  std::string secret(128, '\0');
  size_t size = secret.size();
  if (agreement == nullptr || EVP_PKEY_derive_init(agreement.get()) != 1 ||
      EVP_PKEY_derive_set_peer(agreement.get(), (sends ? receiver : sender).get()) != 1 ||
      EVP_PKEY_derive(agreement.get(), Room(secret), &size) != 1) {
    return nullptr;
  }
  secret.resize(size);
  secret += "cairn: encrypted for a key" + PublicDer(sender) + PublicDer(receiver);
  std::array<unsigned char, 32> key = {};
  CHECK(EVP_Digest(secret.data(), secret.size(), key.data(), nullptr, EVP_sha256(), nullptr) == 1);
  constexpr std::array<unsigned char, 12> kNonce = {};  // each key encrypts only once
  CipherPtr cipher(EVP_CIPHER_CTX_new());
  CHECK(EVP_CipherInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, key.data(), kNonce.data(),
                          sends ? 1 : 0) == 1);
  return cipher;
}

// False if the tag is wrong.
bool RunCipher(const CipherPtr& cipher, std::string& bytes) {
  int size = 0;
  return EVP_CipherUpdate(cipher.get(), Room(bytes), &size, Octets(bytes),
                          static_cast<int>(bytes.size())) == 1 &&
         EVP_CipherFinal_ex(cipher.get(), Room(bytes) + size, &size) == 1;
}

// Edwards keys hash by themselves, and refuse a digest.
const EVP_MD* DigestFor(const EVP_PKEY* key) {
  const int type = EVP_PKEY_get_base_id(key);
  return type == EVP_PKEY_ED25519 || type == EVP_PKEY_ED448 ? nullptr : EVP_sha256();
}

}  // namespace

std::string KeyId(const std::string& pem) {
  if (const CertificatePtr certificate = NextCertificate(ReadFrom(pem)))
    return KeyIdOf(certificate.get());
  const KeyPtr key = AnyKeyIn(pem);
  return key != nullptr ? KeyIdOfDer(PublicDer(key)) : "";
}

Result<std::string> SignBytes(const std::string& private_key, std::string_view bytes) {
  const KeyPtr key = KeyIn(private_key);
  if (key == nullptr) return Invalid("the private key is malformed");
  const DigestPtr digest(EVP_MD_CTX_new());
  std::string signature(static_cast<size_t>(EVP_PKEY_get_size(key.get())), '\0');
  size_t size = signature.size();
  if (EVP_DigestSignInit(digest.get(), nullptr, DigestFor(key.get()), nullptr, key.get()) != 1 ||
      EVP_DigestSign(digest.get(), Room(signature), &size, Octets(bytes), bytes.size()) != 1) {
    return Invalid("the key cannot sign: " + TakeError());
  }
  signature.resize(size);
  return signature;
}

bool IsSignedBy(const std::string& pem, std::string_view bytes, std::string_view signature) {
  const KeyPtr key = AnyKeyIn(pem);
  const DigestPtr digest(EVP_MD_CTX_new());
  const bool good =
      key != nullptr &&
      EVP_DigestVerifyInit(digest.get(), nullptr, DigestFor(key.get()), nullptr, key.get()) == 1 &&
      EVP_DigestVerify(digest.get(), Octets(signature), signature.size(), Octets(bytes),
                       bytes.size()) == 1;
  ERR_clear_error();
  return good;
}

// The result has the new public key in DER, the encrypted bytes, and the tag.
Result<std::string> EncryptFor(const std::string& pem, std::string_view bytes) {
  const KeyPtr receiver = AnyKeyIn(pem);
  if (receiver == nullptr || EVP_PKEY_get_base_id(receiver.get()) != EVP_PKEY_EC)
    return Invalid("the key is not one of an elliptic curve");
  const KeyContextPtr maker(EVP_PKEY_CTX_new(receiver.get(), nullptr));
  EVP_PKEY* made = nullptr;
  if (EVP_PKEY_keygen_init(maker.get()) != 1 || EVP_PKEY_keygen(maker.get(), &made) != 1)
    return Invalid("cannot encrypt for the key: " + TakeError());
  const KeyPtr sender(made);
  const CipherPtr cipher = CipherBetween(sender, receiver, /*sends=*/true);
  if (cipher == nullptr) return Invalid("cannot encrypt for the key: " + TakeError());
  std::string text(bytes), tag(kTagBytes, '\0');
  CHECK(RunCipher(cipher, text));
  CHECK(EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data()) == 1);
  return PublicDer(sender) + text + tag;
}

Result<std::string> Decrypt(const std::string& private_key, std::string_view encrypted) {
  const auto refuse = [] {
    ERR_clear_error();
    return Invalid("the bytes are damaged, or encrypted for another key");
  };
  const KeyPtr receiver = KeyIn(private_key);
  const unsigned char* rest = Octets(encrypted);
  const KeyPtr sender(d2i_PUBKEY(nullptr, &rest, static_cast<long>(encrypted.size())));
  if (receiver == nullptr || sender == nullptr) return refuse();
  encrypted.remove_prefix(static_cast<size_t>(rest - Octets(encrypted)));
  const CipherPtr cipher = CipherBetween(sender, receiver, /*sends=*/false);
  if (cipher == nullptr || encrypted.size() < kTagBytes) return refuse();
  std::string text(encrypted.substr(0, encrypted.size() - kTagBytes));
  std::string tag(encrypted.substr(text.size()));
  CHECK(EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1);
  if (!RunCipher(cipher, text)) return refuse();
  return text;
}

}  // namespace cairn::tls
