#include "tests/model/sites_model.h"

#include <gtest/gtest.h>

#include "tests/model/race_model.h"

namespace cairn::standby::model::sites_model_test {
namespace {

constexpr uint64_t kMaxStates = 2'000'000;

TEST(SitesModel, AllInvariantsHold) {
  for (const SitesWorld& world : SitesWorlds(0)) {
    const SitesSearch search = Search(world, kMaxStates);
    EXPECT_EQ(search.fault, "") << world.name;
    EXPECT_TRUE(search.complete) << world.name;
    EXPECT_TRUE(search.switched && search.forced && search.rehearsed) << world.name;
  }
}

TEST(SitesModel, EachTaskMustKeepItsPromise) {
  for (int number = 1; number < static_cast<int>(Bug::kEnd); ++number) {
    const auto bug = static_cast<Bug>(number);
    SitesWorld world = SitesWorlds(0)[bug < Bug::kRotUnseen            ? 0
                                      : bug < Bug::kRecoveryLiftsFence ? 2
                                                                       : 3];
    world.bug = bug;
    EXPECT_NE(Search(world, kMaxStates).fault, "") << "bug " << number;
  }
}

TEST(RaceModel, OneValueWinsIfListingsAreFresh) {
  for (const RaceWorld& world : {RaceWorld{{1, 2, 3}, 4}, RaceWorld{{1, 2, 2}, 5}}) {
    const cairn::model::Searched search = Search(world, kMaxStates);
    EXPECT_EQ(search.fault, "");
    EXPECT_TRUE(search.complete);
  }
  EXPECT_NE(Search(RaceWorld{{1, 2}, 4, /*stale_listings=*/true}, kMaxStates).fault, "");
}

}  // namespace
}  // namespace cairn::standby::model::sites_model_test
