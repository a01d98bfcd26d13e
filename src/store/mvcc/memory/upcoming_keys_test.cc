#include "src/store/mvcc/memory/upcoming_keys.h"

#include <gtest/gtest.h>

namespace cairn::mvcc::upcoming_keys_test {
namespace {

class UpcomingKeysTest : public ::testing::Test {
 protected:
  void Announce(uint64_t count) {
    for (uint64_t hash = 0; hash < count; ++hash) keys_.Add(hash);
  }

  KeyTable table_{1 << 20, /*seed=*/1};
  const ReadView view_{&table_, nullptr, nullptr, {}};
  UpcomingKeys keys_{view_};
};

TEST_F(UpcomingKeysTest, FollowsLookupsThatLeaveOutOrAddKeys) {
  Announce(10);
  keys_.Reach(0);
  keys_.Reach(2);
  EXPECT_EQ(keys_.size(), 7u);
  keys_.Reach(2);
  keys_.Reach(77);
  EXPECT_EQ(keys_.size(), 7u);
}

TEST_F(UpcomingKeysTest, FindsItsPlaceAgainAfterManyKeysWereGivenUp) {
  Announce(1000);
  for (uint64_t i = 0; i < UpcomingKeys::kMissesBeforeSearch; ++i) keys_.Reach(500 + i);
  EXPECT_EQ(keys_.size(), 500 - UpcomingKeys::kMissesBeforeSearch);
}

TEST_F(UpcomingKeysTest, IsBounded) {
  Announce(3 * UpcomingKeys::kMost);
  EXPECT_EQ(keys_.size(), UpcomingKeys::kMost);
}

}  // namespace
}  // namespace cairn::mvcc::upcoming_keys_test
