#include "src/operations/backups/repository/cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <zstd.h>

#include <memory>
#include <span>

#include "src/base/checksum.h"
#include "src/base/fields.h"
#include "src/env/fiber.h"
#include "src/services/s3/protocol/hashes.h"

namespace cairn::backup {
namespace {

constexpr size_t kNonceBytes = 12, kTagBytes = 16, kSumBytes = 8;
constexpr uint64_t kMostPlainBytes = 256 << 20;

unsigned char* Unsigned(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }
const unsigned char* Unsigned(const char* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}

// AES-256-GCM in place. `sealed` ends with the nonce and the tag. Each place has a key of its own, so
// random nonces are safe for any amount of data.
bool Crypt(bool encrypts, std::string_view master, std::string_view place, std::span<char> sealed) {
  const s3::Digest key = s3::Hmac(s3::Algorithm::kSha256, master).Sign(place);
  const int size = static_cast<int>(sealed.size() - kNonceBytes - kTagBytes);
  unsigned char* const text = Unsigned(sealed.data());
  unsigned char* const tag = text + size + kNonceBytes;
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const gcm = owner.get();
  int made = 0;
  return EVP_CipherInit(gcm, EVP_aes_256_gcm(), Unsigned(key.view().data()), text + size,
                        encrypts ? 1 : 0) == 1 &&
         EVP_CipherUpdate(gcm, text, &made, text, size) == 1 &&
         (encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) == 1) &&
         EVP_CipherFinal_ex(gcm, text + size, &made) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1);
}

void AppendCompressed(std::string_view plain, std::string* to) {
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> kContext(
      ZSTD_createCCtx(), ZSTD_freeCCtx);
  const size_t begin = to->size(), room = ZSTD_compressBound(plain.size());
  to->resize(begin + room);
  const size_t size =
      ZSTD_compressCCtx(kContext.get(), to->data() + begin, room, plain.data(), plain.size(), 1);
  CHECK(ZSTD_isError(size) == 0);
  to->resize(begin + size);
}

std::optional<std::string> Decompress(std::string_view packed) {
  const uint64_t size = ZSTD_getFrameContentSize(packed.data(), packed.size());
  if (size > kMostPlainBytes) return std::nullopt;
  std::string plain(size, '\0');
  if (ZSTD_decompress(plain.data(), size, packed.data(), packed.size()) != size)
    return std::nullopt;
  return plain;
}

}  // namespace

std::string RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  if (env::Fiber* const fiber = env::Fiber::current) {
    fiber->FillSecret(bytes);
  } else {
    CHECK(RAND_bytes(Unsigned(bytes.data()), static_cast<int>(count)) == 1);
  }
  return bytes;
}

uint64_t RandomNumber() { return WireReader(RandomBytes(8)).U64(); }

Cipher Cipher::OfPassphrase(std::string_view passphrase, std::string_view salt) {
  std::string key(kKeyBytes, '\0');
  CHECK(EVP_PBE_scrypt(passphrase.data(), passphrase.size(), Unsigned(salt.data()), salt.size(),
                       /*N=*/1 << 15, /*r=*/8, /*p=*/2, /*maxmem=*/64 << 20, Unsigned(key.data()),
                       key.size()) == 1);
  return Cipher(key);
}

void Cipher::Seal(std::string_view name, std::string_view plain, std::string* file) const {
  CHECK_LE(plain.size(), kMostPlainBytes);
  const uint64_t offset = file->size();
  const std::string place = codec::Encode(name, offset);
  AppendCompressed(plain, file);
  if (keys_.empty())
    return WireWriter(file).U64(Checksum(std::string_view(*file).substr(offset), Checksum(place)));
  file->append(RandomBytes(kNonceBytes)).append(kTagBytes, '\0');
  CHECK(Crypt(/*encrypts=*/true, std::string_view(keys_).substr(0, kKeyBytes), place,
              std::span(*file).subspan(offset)));
}

std::optional<std::string> Cipher::Open(std::string_view name, uint64_t offset,
                                        std::string_view sealed) const {
  const std::string place = codec::Encode(name, offset);
  const size_t trailer = keys_.empty() ? kSumBytes : kNonceBytes + kTagBytes;
  if (sealed.size() <= trailer) return std::nullopt;
  const size_t size = sealed.size() - trailer;
  if (keys_.empty()) {
    const uint64_t sum = Checksum(sealed.substr(0, size), Checksum(place));
    if (WireReader(sealed.substr(size)).U64() != sum) return std::nullopt;
    return Decompress(sealed.substr(0, size));
  }
  for (size_t at = 0; at < keys_.size(); at += kKeyBytes) {
    std::string packed(sealed);
    if (Crypt(/*encrypts=*/false, std::string_view(keys_).substr(at, kKeyBytes), place, packed))
      return Decompress(std::string_view(packed).substr(0, size));
  }
  return std::nullopt;
}

}  // namespace cairn::backup
