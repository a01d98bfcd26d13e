#include "sim/sites/history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::sim::sites::history_test {
namespace {

using testing::HasSubstr;

env::Time At(int seconds) { return {env::seconds(seconds)}; }

// The first site acknowledges k0 to k3, ten seconds apart. The second has written k4 of its own.
class SiteHistory : public testing::Test {
 protected:
  SiteHistory() {
    for (int i = 0; i < 4; ++i) Acknowledged(first_, 10 * i);
    Acknowledged(history_.Begin({.site = 1}), 0);
  }

  Write& Acknowledged(const Era& era, int second) {
    Write& write = history_.Send(Store::kDefault, era.site, At(second));
    write.acknowledged = At(second + 1);
    write.era = &era;
    return write;
  }
  const Era& Promoted(env::Time has_until, env::Time may_have_until) {
    return history_.Begin({1, Era::Origin::kPromoted, &first_, has_until, may_have_until});
  }
  std::string Check(const Era& era, const std::set<std::string>& keys) const {
    return history_.Check(era, Store::kDefault, keys, At(100)).value_or("");
  }

  History history_;
  const Era& first_ = history_.Begin({});
};

TEST_F(SiteHistory, APlannedSwitchKeepsAllOfTheOldSiteAndNothingElse) {
  const Era& era = Promoted(env::Time::Never(), env::Time::Never());
  EXPECT_EQ(Check(era, {"k0", "k1", "k2", "k3"}), "");
  EXPECT_THAT(Check(era, {"k0", "k1", "k2"}), HasSubstr("lacks k3"));
  EXPECT_THAT(Check(era, {"k0", "k1", "k2", "k3", "k4"}), HasSubstr("foreign k4"));
  EXPECT_THAT(Check(era, {"k0", "k1", "k2", "k3", "x"}), HasSubstr("nobody"));
}

TEST_F(SiteHistory, AForcedSwitchHasTheStateOfOneMomentOfItsBackup) {
  const Era& era = Promoted(At(5), At(25));
  EXPECT_EQ(Check(era, {"k0"}), "");
  EXPECT_EQ(Check(era, {"k0", "k1", "k2"}), "");
  EXPECT_THAT(Check(era, {}), HasSubstr("lacks k0"));
  EXPECT_THAT(Check(era, {"k0", "k2"}), HasSubstr("without the earlier k1"));
  EXPECT_THAT(Check(era, {"k0", "k1", "k2", "k3"}), HasSubstr("foreign k3"));
}

TEST_F(SiteHistory, OnlyAnAcknowledgedRemovalIsCertain) {
  Write& put = Acknowledged(first_, 50);
  Write& removal = history_.Send(Store::kDefault, 0, At(60));
  removal.removes = true;
  put.removal = &removal;
  EXPECT_EQ(Check(first_, {"k0", "k1", "k2", "k3"}), "");
  EXPECT_EQ(Check(first_, {"k0", "k1", "k2", "k3", "k5"}), "");
  removal.acknowledged = At(61);
  removal.era = &first_;
  EXPECT_THAT(Check(first_, {"k0", "k1", "k2", "k3", "k5"}), HasSubstr("removed k5"));
}

}  // namespace
}  // namespace cairn::sim::sites::history_test
