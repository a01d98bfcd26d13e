#include "tests/model/extent_model.h"

#include <gtest/gtest.h>

namespace cairn::objects::model::extent_model_test {
namespace {

constexpr uint64_t kMaxStates = 1'000'000;

TEST(ExtentModel, NoNamedBlockIsEverLost) {
  for (const ExtentWorld& world : ExtentWorlds(0)) {
    const ExtentSearch search = Search(world, kMaxStates);
    EXPECT_EQ(search.loss, "") << world.name;
    EXPECT_TRUE(search.complete) << world.name;
    EXPECT_GT(search.states, 10'000u) << world.name;
    EXPECT_EQ(search.drained, world.new_copies > 0) << world.name;
  }
}

TEST(ExtentModel, EachRuleIsNeeded) {
  for (int number = 1; number < static_cast<int>(Bug::kEnd); ++number) {
    const auto bug = static_cast<Bug>(number);
    ExtentWorld world = ExtentWorlds(0)[bug < Bug::kRepairBeforeSeal ? 0 : 1];
    world.bug = bug;
    EXPECT_NE(Search(world, kMaxStates).loss, "") << "bug " << number;
  }
}

}  // namespace
}  // namespace cairn::objects::model::extent_model_test
