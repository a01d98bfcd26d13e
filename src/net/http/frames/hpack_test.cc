#include <gtest/gtest.h>

#include "src/base/random.h"
#include "src/net/http/frames/test_hpack.h"

namespace cairn::http::testing::hpack_test {
namespace {

void ExpectAgreement(const std::string& block) {
  h2::HpackDecoder ours;
  ASSERT_EQ(DecodeAll(ours, block), OtherHpack().Decode(block)) << ::testing::PrintToString(block);
}

// That covers the static table, and each way to pad a short code.
TEST(Hpack, AllShortBlocksMeanWhatTheyMeanToNghttp2) {
  for (uint32_t n = 0; n < 1 << 16 && !HasFailure(); ++n) {
    ExpectAgreement(U32(n).substr(2));
    ExpectAgreement("\x01\x82" + U32(n).substr(2));
  }
  ExpectAgreement("\x01\x84\xff\xff\xff\xff");  // the end mark
  ExpectAgreement("\x3f\xe2\x1f");              // a table of 4,097 bytes
  ExpectAgreement("\x01\x7f" + std::string(10, '\xff') + '\x01');
}

TEST(Hpack, EveryByteHasItsCode) {
  for (int byte = 0; byte < 256; ++byte) {
    const Fields fields = {{"a", static_cast<char>(byte) + std::string(80, 'e')}};
    const std::string block = OtherHpack().Encode(fields);
    ASSERT_LT(block.size(), 80u);
    h2::HpackDecoder ours;
    EXPECT_EQ(DecodeAll(ours, block), fields);
  }
}

TEST(Hpack, TheTableFollowsEvictionsAndNewSizes) {
  Random random(1);
  OtherHpack other;
  h2::HpackDecoder ours;
  for (int i = 0; i < 5000; ++i) {
    if (random.Chance(0.02)) other.SetTableLimit(random.Below(4097));
    Fields fields(random.Between(1, 8));
    for (auto& [name, value] : fields) {
      name.assign(random.Between(10, 25), 'n');
      value.assign(random.Below(random.Chance(0.03) ? 5000 : 4), 'v');
    }
    ASSERT_EQ(DecodeAll(ours, other.Encode(fields)), fields);
  }
}

TEST(Hpack, ChangedBlocksMeanWhatTheyMeanToNghttp2) {
  Random random(2);
  OtherHpack other;
  other.SetTableLimit(200);
  std::string good;
  for (const char* path : {"/t/One", "/t/Two", "/t/One"}) good += other.Encode(GrpcFields(path));
  for (int i = 0; i < 50'000 && !HasFailure(); ++i) {
    std::string block = good;
    for (uint64_t n = random.Between(1, 3); n > 0; --n) {
      block.replace(random.Below(block.size()), random.Below(3), random.Below(3),
                    static_cast<char>(random.Next()));
    }
    ExpectAgreement(block);
  }
}

}  // namespace
}  // namespace cairn::http::testing::hpack_test
