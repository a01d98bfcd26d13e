// This uses OpenSSL's functions for single algorithms, which version 3 calls deprecated. Its EVP
// functions allocate and take locks for each hash, which costs more than hashing a request does.
#include "src/services/s3/protocol/hashes.h"

#include <openssl/crypto.h>

#include <algorithm>

#include "src/base/check.h"
#include "src/services/s3/protocol/crc.h"

namespace cairn::s3 {
namespace {

Digest DigestOfCrc(Algorithm algorithm, uint64_t crc) {
  std::array<char, 8> bytes = {};
  const size_t size = DigestBytes(algorithm);
  for (size_t i = size; i > 0; --i, crc >>= 8) bytes.at(i - 1) = static_cast<char>(crc);
  return Digest({bytes.data(), size});
}

uint64_t CrcOfDigest(const Digest& digest) {
  uint64_t crc = 0;
  for (const char c : digest.view()) crc = crc << 8 | static_cast<uint8_t>(c);
  return crc;
}

template <class Context>
Digest FinishCopy(Context context, int (*finish)(unsigned char*, Context*), size_t size) {
  std::array<char, SHA256_DIGEST_LENGTH> bytes = {};
  finish(reinterpret_cast<unsigned char*>(bytes.data()), &context);
  return Digest({bytes.data(), size});
}

}  // namespace

size_t DigestBytes(Algorithm algorithm) {
  constexpr std::array<size_t, 6> kBytes = {4, 4, 8, 20, 32, 16};
  return kBytes.at(static_cast<size_t>(algorithm));
}

Digest::Digest(std::string_view bytes) : size_(static_cast<uint8_t>(bytes.size())) {
  CHECK_LE(bytes.size(), bytes_.size());
  std::ranges::copy(bytes, bytes_.begin());
}

Hasher::Hasher(Algorithm algorithm) : algorithm_(algorithm), crc_(0) {
  if (algorithm == Algorithm::kMd5) MD5_Init(&md5_);
  if (algorithm == Algorithm::kSha1) SHA1_Init(&sha1_);
  if (algorithm == Algorithm::kSha256) SHA256_Init(&sha256_);
}

void Hasher::Update(std::string_view bytes) {
  switch (algorithm_) {
    case Algorithm::kCrc32:
      crc_ = ExtendCrc<kCrc32Polynomial>(crc_, bytes);
      break;
    case Algorithm::kCrc32c:
      crc_ = ExtendCrc<kCrc32cPolynomial>(crc_, bytes);
      break;
    case Algorithm::kCrc64nvme:
      crc_ = ExtendCrc<kCrc64nvmePolynomial>(crc_, bytes);
      break;
    case Algorithm::kSha1:
      SHA1_Update(&sha1_, bytes.data(), bytes.size());
      break;
    case Algorithm::kSha256:
      SHA256_Update(&sha256_, bytes.data(), bytes.size());
      break;
    case Algorithm::kMd5:
      MD5_Update(&md5_, bytes.data(), bytes.size());
      break;
  }
}

Digest Hasher::Finish() const {
  const size_t size = DigestBytes(algorithm_);
  if (algorithm_ == Algorithm::kMd5) return FinishCopy(md5_, MD5_Final, size);
  if (algorithm_ == Algorithm::kSha1) return FinishCopy(sha1_, SHA1_Final, size);
  if (algorithm_ == Algorithm::kSha256) return FinishCopy(sha256_, SHA256_Final, size);
  return DigestOfCrc(algorithm_, crc_);
}

Digest Hash(Algorithm algorithm, std::string_view bytes) {
  Hasher hasher(algorithm);
  hasher.Update(bytes);
  return hasher.Finish();
}

bool SameSignature(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

Digest CombineCrcs(Algorithm crc, const Digest& first, const Digest& second,
                   uint64_t second_bytes) {
  constexpr std::array<uint64_t, 3> kPolynomials = {kCrc32Polynomial, kCrc32cPolynomial,
                                                    kCrc64nvmePolynomial};
  return DigestOfCrc(crc, JoinCrcs(kPolynomials.at(static_cast<size_t>(crc)), CrcOfDigest(first),
                                   CrcOfDigest(second), second_bytes));
}

// RFC 2104.
Hmac::Hmac(Algorithm algorithm, std::string_view key) : inner_(algorithm), outer_(algorithm) {
  std::array<char, 64> block = {};
  const Digest hashed = key.size() > block.size() ? Hash(algorithm, key) : Digest();
  std::ranges::copy(hashed.empty() ? key : hashed.view(), block.begin());
  for (char& c : block) c ^= 0x36;
  inner_.Update({block.data(), block.size()});
  for (char& c : block) c ^= 0x36 ^ 0x5c;
  outer_.Update({block.data(), block.size()});
}

Digest Hmac::Sign(std::string_view message) const {
  Hasher inner = inner_, outer = outer_;
  inner.Update(message);
  outer.Update(inner.Finish().view());
  return outer.Finish();
}

}  // namespace cairn::s3
