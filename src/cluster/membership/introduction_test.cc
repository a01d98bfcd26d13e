#include "src/cluster/membership/introduction.h"

#include <gtest/gtest.h>

namespace cairn::membership::introduction_test {
namespace {

TEST(Introduction, ComesBackAsItWas) {
  const Introduction told{ClusterId(0xc1),
                          {{NodeId(1), "", {"http://a:2380"}, {}}},
                          {{NodeId(1), "a", {"http://a:2380"}, {"http://a:2379"}},
                           {NodeId(2), "", {"http://b:2380", "http://c:2380"}, {}, true},
                           {NodeId(3), "", {"http://d:2380"}, {}, false, true}},
                          /*begun=*/true};
  const std::string bytes = EncodeIntroduction(told);
  const auto heard = DecodeIntroduction(bytes);
  ASSERT_TRUE(heard.ok()) << heard.status();
  EXPECT_EQ(*heard, told);
  for (size_t n = 0; n < bytes.size(); ++n) {
    EXPECT_FALSE(DecodeIntroduction(std::string_view(bytes).substr(0, n)).ok()) << n;
  }
  EXPECT_FALSE(DecodeIntroduction(bytes + "x").ok());
}

}  // namespace
}  // namespace cairn::membership::introduction_test
