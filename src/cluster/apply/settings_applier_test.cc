#include "src/cluster/apply/settings_applier.h"

#include <gtest/gtest.h>

#include "src/store/mvcc/store_harness.h"

namespace cairn::apply::settings_applier_test {

class SettingsApplierTest : public ::testing::Test {
 protected:
  Status Apply(const std::string& body) {
    Context context(stores_.store(), stores_.next(), ClusterId(1), NodeId(1), true, 1, 1, stats_);
    Status status = applier_.Apply(context, command::Kind::kSettings, body).status();
    if (context.begun()) context.txn().Commit();
    return status;
  }
  static std::string Record(uint64_t number, const std::string& value) {
    return codec::Encode(SettingsRecord{number, 0, {{"name", value}}});
  }
  std::string Stored() { return ReadSettings(stores_.store()).values["name"]; }

  mvcc::StoreHarness stores_{1};
  Stats stats_;
  membership::Cluster cluster_{ClusterId(1), stores_.store(), {}};
  version::Versions versions_{stores_.store(), {version::kFirst, kClusterSettings}};
  SettingsApplier applier_{versions_, cluster_, std::make_unique<UnknownApplier>()};
};

TEST_F(SettingsApplierTest, BeforeItsFormatTheCommandIsUnknownAsInOlderReleases) {
  versions_.Follow(version::kFifth);
  EXPECT_EQ(Apply(Record(1, "a")).code(), StatusCode::kUnimplemented);
  EXPECT_EQ(Stored(), "");
}

TEST_F(SettingsApplierTest, OnlyTheNextRecordIsTaken) {
  versions_.Follow(kClusterSettings);
  EXPECT_EQ(Apply(Record(2, "early")).code(), StatusCode::kAborted);
  EXPECT_TRUE(Apply(Record(1, "a")).ok());
  EXPECT_EQ(Apply(Record(1, "rival")).code(), StatusCode::kAborted);
  EXPECT_TRUE(Apply(Record(2, "b")).ok());
  EXPECT_EQ(Apply(Record(1, "a")).code(), StatusCode::kAborted) << "a late copy of an old command";
  EXPECT_EQ(Apply("\3").code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Stored(), "b");
}

TEST_F(SettingsApplierTest, FieldsOfALaterReleaseAreStoredAsTheyAre) {
  versions_.Follow(kClusterSettings);
  EXPECT_TRUE(Apply(Record(1, "a") + "more").ok());
  EXPECT_EQ(stores_.store().System(kSettingsKey), Record(1, "a") + "more");
  EXPECT_EQ(Stored(), "a");
}

}  // namespace cairn::apply::settings_applier_test
