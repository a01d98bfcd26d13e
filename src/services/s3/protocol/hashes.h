// The hashes of S3. All types here are plain values. They allocate nothing and share nothing, so
// any thread may use them.
#pragma once

#include <openssl/md5.h>
#include <openssl/sha.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cairn::s3 {

enum class Algorithm : uint8_t { kCrc32, kCrc32c, kCrc64nvme, kSha1, kSha256, kMd5 };

inline bool IsCrc(Algorithm algorithm) { return algorithm <= Algorithm::kCrc64nvme; }
size_t DigestBytes(Algorithm algorithm);

// The raw value of a hash. That of a CRC is big-endian.
class Digest {
 public:
  Digest() = default;
  explicit Digest(std::string_view bytes);  // at most 32
  std::string_view view() const { return {bytes_.data(), size_}; }
  bool empty() const { return size_ == 0; }

  friend bool operator==(const Digest&, const Digest&) = default;

 private:
  std::array<char, 32> bytes_ = {};
  uint8_t size_ = 0;
};

class Hasher {
 public:
  explicit Hasher(Algorithm algorithm);
  void Update(std::string_view bytes);
  Digest Finish() const;  // of the bytes so far

 private:
  Algorithm algorithm_;
  union {
    uint64_t crc_;
    MD5_CTX md5_;
    SHA_CTX sha1_;
    SHA256_CTX sha256_;
  };
};

Digest Hash(Algorithm algorithm, std::string_view bytes);
// Like ==, but its time does not tell where signatures differ.
bool SameSignature(std::string_view a, std::string_view b);
// The CRC of two rows of bytes after one another. It takes a few microseconds.
Digest CombineCrcs(Algorithm crc, const Digest& first, const Digest& second, uint64_t second_bytes);

// HMAC with SHA-1 or SHA-256. The work for the key is done once.
class Hmac {
 public:
  Hmac(Algorithm algorithm, std::string_view key);
  Digest Sign(std::string_view message) const;

 private:
  Hasher inner_, outer_;
};

}  // namespace cairn::s3
