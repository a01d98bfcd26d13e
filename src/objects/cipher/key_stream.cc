#include "src/objects/cipher/key_stream.h"

#include <openssl/evp.h>

#include <array>
#include <climits>
#include <memory>

#include "src/base/check.h"

namespace cairn::objects {

void ApplyKeyStream(std::string_view key, uint64_t offset, std::string_view from, char* to) {
  CHECK(key.size() == kCipherKeyBytes && from.size() <= INT_MAX);
  // Looking the cipher up costs more than a block does.
  static const EVP_CIPHER* const kCipher = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(
      EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  std::array<unsigned char, 16> counter{}, skipped{};
  for (size_t i = 0; i < 8; ++i) counter[15 - i] = static_cast<uint8_t>(offset / 16 >> (8 * i));
  const auto* secret = reinterpret_cast<const unsigned char*>(key.data());
  int made = 0;
  CHECK(EVP_EncryptInit_ex2(context.get(), kCipher, secret, counter.data(), nullptr) == 1);
  CHECK(EVP_EncryptUpdate(context.get(), skipped.data(), &made, skipped.data(),
                          static_cast<int>(offset % 16)) == 1);
  CHECK(EVP_EncryptUpdate(context.get(), reinterpret_cast<unsigned char*>(to), &made,
                          reinterpret_cast<const unsigned char*>(from.data()),
                          static_cast<int>(from.size())) == 1);
}

}  // namespace cairn::objects
