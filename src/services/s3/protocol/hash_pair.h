// HashPair: the MD5 and the SHA-256 of a body, computed side by side on one thread.
//
// Each step of MD5 waits for the one before, so it leaves the vector units idle. SHA-256 has
// instructions that need only those. If the two take turns block by block, the processor runs much of
// SHA-256 meanwhile. OpenSSL does all the arithmetic.
#pragma once

#include <openssl/md5.h>
#include <openssl/sha.h>

#include <string_view>

#include "src/services/s3/protocol/hashes.h"

namespace cairn::s3 {

class HashPair {
 public:
  // Without instructions for SHA-256, taking turns is slower.
  static bool TurnsPay();

  explicit HashPair(bool in_turns = TurnsPay());

  void UpdateMd5(std::string_view bytes);
  void UpdateBoth(std::string_view bytes);
  Digest Md5() const;  // of the bytes so far
  // Of the bytes that UpdateBoth has got since the last call.
  Digest TakeSha256();

 private:
  bool in_turns_;
  MD5_CTX md5_{};
  SHA256_CTX sha256_{};
};

}  // namespace cairn::s3
