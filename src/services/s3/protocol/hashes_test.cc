#include "src/services/s3/protocol/hashes.h"

#include <gtest/gtest.h>

#include "src/base/random.h"
#include "src/services/s3/protocol/crc.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/hash_pair.h"

namespace cairn::s3::hashes_test {
namespace {

std::string Noise(size_t size) {
  Random random(7);
  std::string bytes(size, '\0');
  for (char& c : bytes) c = static_cast<char>(random.Next());
  return bytes;
}

TEST(Hashes, TheCheckValues) {
  const auto of_digits = [](Algorithm a) { return Hex(Hash(a, "123456789").view()); };
  EXPECT_EQ(of_digits(Algorithm::kCrc32), "cbf43926");
  EXPECT_EQ(of_digits(Algorithm::kCrc32c), "e3069283");
  EXPECT_EQ(of_digits(Algorithm::kCrc64nvme), "ae8b14860a799888");
  EXPECT_EQ(of_digits(Algorithm::kMd5), "25f9e794323b453885f5181f1b624d0b");
  EXPECT_EQ(of_digits(Algorithm::kSha1), "f7c3bc1d808e04732adf679965ccc34ca7ae3441");
  EXPECT_EQ(of_digits(Algorithm::kSha256),
            "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225");
}

template <uint64_t Polynomial>
void CompareWithDefinition(uint64_t mask) {
  const std::string bytes = Noise(700);
  uint64_t rest = mask;
  for (size_t size = 0; size + 1 < bytes.size(); ++size) {
    ASSERT_EQ(ExtendCrc<Polynomial>(0, std::string_view(bytes).substr(1, size)), rest ^ mask)
        << size;
    rest ^= static_cast<uint8_t>(bytes[1 + size]);
    for (int bit = 0; bit < 8; ++bit) rest = (rest >> 1) ^ ((rest & 1) * Polynomial);
  }
}

TEST(Hashes, CrcsAgreeWithTheirDefinitionAtEveryLength) {
  CompareWithDefinition<kCrc32Polynomial>(UINT32_MAX);
  CompareWithDefinition<kCrc32cPolynomial>(UINT32_MAX);
  CompareWithDefinition<kCrc64nvmePolynomial>(UINT64_MAX);
}

TEST(Hashes, ACutMakesNoDifference) {
  const std::string bytes = Noise(70'000);
  for (const Algorithm a : {Algorithm::kCrc32, Algorithm::kCrc32c, Algorithm::kCrc64nvme,
                            Algorithm::kSha1, Algorithm::kSha256, Algorithm::kMd5}) {
    for (const size_t cut : {0, 1, 63, 4088, 69'999, 70'000}) {
      const std::string first = bytes.substr(0, cut), second = bytes.substr(cut);
      Hasher hasher(a);
      hasher.Update(first);
      const Digest of_first = hasher.Finish();
      hasher.Update(second);
      EXPECT_EQ(hasher.Finish(), Hash(a, bytes));
      if (!IsCrc(a)) continue;
      EXPECT_EQ(CombineCrcs(a, of_first, Hash(a, second), second.size()), Hash(a, bytes));
    }
  }
}

// The first chunk shifts the blocks of SHA-256 against those of MD5, and the cut begins one of each.
TEST(Hashes, APairEqualsItsTwoHashesAtEveryShiftAndCut) {
  const std::string noise = Noise(400);
  const std::string_view bytes = noise;
  for (const bool in_turns : {false, true}) {
    for (size_t chunk = 0; chunk <= 64; ++chunk) {
      for (size_t cut = 0; cut <= 200; ++cut) {
        HashPair pair(in_turns);
        pair.UpdateBoth(bytes.substr(0, chunk));
        ASSERT_EQ(pair.TakeSha256(), Hash(Algorithm::kSha256, bytes.substr(0, chunk)));
        pair.UpdateBoth(bytes.substr(chunk, cut));
        pair.UpdateBoth(bytes.substr(chunk + cut));
        ASSERT_EQ(pair.TakeSha256(), Hash(Algorithm::kSha256, bytes.substr(chunk)))
            << chunk << " " << cut;
        ASSERT_EQ(pair.Md5(), Hash(Algorithm::kMd5, bytes)) << chunk << " " << cut;
      }
    }
  }
}

// At 512 MiB, the count of bits needs a second word.
TEST(Hashes, APairCountsLongBodies) {
  const std::string zeros(1 << 20, '\0');
  HashPair pair(/*in_turns=*/true);
  for (int i = 0; i < 512; ++i) pair.UpdateBoth(zeros);
  EXPECT_EQ(Hex(pair.Md5().view()), "aa559b4e3523a6c931f08f4df52d58f2");
  EXPECT_EQ(Hex(pair.TakeSha256().view()),
            "9acca8e8c22201155389f65abbf6bc9723edc7384ead80503839f49dcc56d767");
}

// RFC 2202 and RFC 4231.
TEST(Hashes, Hmac) {
  EXPECT_EQ(Hex(Hmac(Algorithm::kSha1, "Jefe").Sign("what do ya want for nothing?").view()),
            "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79");
  const Hmac long_key(Algorithm::kSha256, std::string(131, '\xaa'));
  EXPECT_EQ(Hex(long_key.Sign("Test Using Larger Than Block-Size Key - Hash Key First").view()),
            "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54");
}

}  // namespace
}  // namespace cairn::s3::hashes_test
