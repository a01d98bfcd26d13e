#include "src/net/tls/key_lists.h"

#include <array>

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/base/text.h"

namespace cairn::tls {
namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";
constexpr size_t kKeyIdBytes = 32;

}  // namespace

Result<KeyIds> ParseKeyList(std::string_view text) {
  KeyIds keys;
  size_t number = 0;
  for (const std::string_view line : Split(text, '\n')) {
    ++number;
    const std::string_view id = Trim(line.substr(0, line.find('#')));
    if (id.empty()) continue;
    if (id.size() != 2 * kKeyIdBytes || id.find_first_not_of(kHexDigits) != std::string::npos) {
      return Invalid("line " + std::to_string(number) +
                     " is not the SHA-256 of a public key in 64 lower-case hex digits");
    }
    keys.emplace(id);
  }
  return keys;
}

std::string KeyIdOf(const X509* certificate) {
  const BioPtr der(BIO_new(BIO_s_mem()));
  CHECK(i2d_X509_PUBKEY_bio(der.get(), X509_get_X509_PUBKEY(certificate)) == 1);
  return KeyIdOfDer(TextIn(der));
}

std::string KeyIdOfDer(std::string_view public_key) {
  std::array<unsigned char, kKeyIdBytes> hash = {};
  CHECK(EVP_Digest(public_key.data(), public_key.size(), hash.data(), nullptr, EVP_sha256(),
                   nullptr) == 1);
  std::string id;
  for (const size_t byte : hash) id += {kHexDigits[byte / 16], kHexDigits[byte % 16]};
  return id;
}

}  // namespace cairn::tls
