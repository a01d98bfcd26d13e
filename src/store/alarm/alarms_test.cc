#include "src/store/alarm/alarms.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/store/mvcc/store_harness.h"

namespace cairn::alarm::alarms_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class AlarmsTest : public ::testing::Test {
 protected:
  void Activate(Alarms& alarms, const Alarm& alarm) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    alarms.Activate(txn, alarm);
    txn.Commit();
  }
  void Deactivate(Alarms& alarms, const Alarm& alarm) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    alarms.Deactivate(txn, alarm);
    txn.Commit();
  }
  mvcc::StoreHarness h_{1};
};

constexpr Alarm kFull1{Type::kNoSpace, NodeId(1)};
constexpr Alarm kFull2{Type::kNoSpace, NodeId(0xfedcba9876543210)};
constexpr Alarm kCorrupt1{Type::kCorrupt, NodeId(1)};

TEST_F(AlarmsTest, StandUntilTheLastMembersIsGone) {
  Alarms alarms(h_.store());
  EXPECT_FALSE(alarms.IsRaised(Type::kNoSpace));
  for (const Alarm& alarm : {kCorrupt1, kFull2, kFull1, kFull1}) Activate(alarms, alarm);
  EXPECT_THAT(alarms.Get(Type::kNone), ElementsAre(kFull1, kFull2, kCorrupt1));
  EXPECT_THAT(alarms.Get(Type::kNoSpace), ElementsAre(kFull1, kFull2));
  for (int i = 0; i < 2; ++i) {
    Deactivate(alarms, kFull1);
    EXPECT_TRUE(alarms.IsRaised(Type::kNoSpace));
    EXPECT_FALSE(alarms.IsRaised(kFull1));
  }
  Deactivate(alarms, kFull2);
  EXPECT_FALSE(alarms.IsRaised(Type::kNoSpace));
  EXPECT_THAT(alarms.Get(Type::kNoSpace), IsEmpty());
  EXPECT_TRUE(alarms.IsRaised(kCorrupt1));
}

TEST_F(AlarmsTest, OutliveTheProcess) {
  {
    Alarms alarms(h_.store());
    for (const Alarm& alarm : {kFull1, kFull2, kCorrupt1}) Activate(alarms, alarm);
    Deactivate(alarms, kFull2);
  }
  h_.FlushAll();
  h_.Restart();
  Alarms alarms(h_.store());
  EXPECT_THAT(alarms.Get(Type::kNone), ElementsAre(kFull1, kCorrupt1));
  EXPECT_TRUE(alarms.IsRaised(Type::kNoSpace));
  Deactivate(alarms, kFull1);
  EXPECT_FALSE(alarms.IsRaised(Type::kNoSpace));
}

TEST_F(AlarmsTest, AnyNumberMayBeRaised) {
  Alarms alarms(h_.store());
  const Alarm unknown{Type{-3}, NodeId(0)};
  Activate(alarms, unknown);
  EXPECT_THAT(alarms.Get(Type::kNone), ElementsAre(unknown));
}

TEST(Alarm, TextIsEtcds) {
  EXPECT_EQ(ToString(kCorrupt1), "memberID:1 alarm:CORRUPT ");
  EXPECT_EQ(ToString({Type::kNoSpace, NodeId(0)}), "alarm:NOSPACE ");
  EXPECT_EQ(ToString({Type{7}, NodeId(3)}), "memberID:3 alarm:7 ");
}

}  // namespace
}  // namespace cairn::alarm::alarms_test
