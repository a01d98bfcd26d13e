#include "tests/model/sharding_model.h"

#include <gtest/gtest.h>

namespace cairn::sharding::model::sharding_model_test {
namespace {

TEST(ShardingModel, TheOrderOfRevisionsExplainsEveryAnswer) {
  const Walks walks = Walk(Bug::kNone, 2'000);
  EXPECT_EQ(walks.failure, "") << "history " << walks.histories;
  for (const uint64_t count : {walks.commits, walks.events, walks.switches, walks.unseals})
    EXPECT_GT(count, 200u);
}

TEST(ShardingModel, EachRuleIsNeeded) {
  for (int number = 1; number < static_cast<int>(Bug::kEnd); ++number)
    EXPECT_NE(Walk(static_cast<Bug>(number), 50'000).failure, "") << "bug " << number;
}

}  // namespace
}  // namespace cairn::sharding::model::sharding_model_test
