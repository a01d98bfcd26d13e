// When a lifecycle pass may skip its bucket.
#include "src/objects/catalog/catalog_harness.h"
#include "src/objects/catalog/limits.h"

namespace cairn::objects::lifecycle_test {

class QuietBucketTest : public testing::Test, public CatalogHarness {
 protected:
  QuietBucketTest() {
    for (int i = 0; i < 1500; ++i) Do(Put("k" + std::to_string(i)));
    auto rules = For<catalogpb::Write>("");
    rules.mutable_set_setting()->set_kind(catalogpb::Setting::LIFECYCLE);
    catalogpb::LifecycleRule& all = *rules.mutable_set_setting()->add_lifecycle();
    all.set_enabled(true);
    all.set_days(20);
    all.set_upload_days(2);
    catalogpb::LifecycleRule& tagged = *rules.mutable_set_setting()->add_lifecycle();
    tagged.set_enabled(true);
    tagged.set_days(1);
    tagged.add_tags()->set_name("old");
    EXPECT_EQ(Try(rules), catalogpb::OK);
  }

  // The next day's pass. Returns its pages: 2 if it reads the bucket. `meanwhile` runs after the
  // first page is read.
  int Pass(const std::function<void()>& meanwhile = nullptr) {
    now += kDayMillis;
    auto read = For<catalogpb::Read>("");
    read.mutable_caller()->set_is_operator(true);
    read.mutable_find_expired()->set_time(now);
    read.mutable_find_expired()->set_day(kDayMillis);
    read.mutable_find_expired()->set_foresees(foresees_);
    for (int pages = 0;; ++pages) {
      const catalogpb::ReadReply found = Ask(read);
      if (found.outcome() != catalogpb::OK) return pages;
      if (pages == 0 && meanwhile) meanwhile();
      auto write = For<catalogpb::Write>("");
      write.mutable_caller()->set_is_operator(true);
      *write.mutable_expire() = found.expired();
      EXPECT_EQ(Try(write), catalogpb::OK);
    }
  }
  void Tag(const std::string& key) {
    auto write = For<catalogpb::Write>(key);
    write.mutable_set_tags()->add_tags()->set_name("old");
    EXPECT_EQ(Try(write), catalogpb::OK);
  }

  bool foresees_ = true;
};

TEST_F(QuietBucketTest, ItIsNotReadUntilSomethingCanExpire) {
  EXPECT_EQ(Pass() + Pass(), 4);
  for (int day = 3; day <= 20; ++day) EXPECT_EQ(Pass(), 1) << day;
  EXPECT_EQ(Bucket().objects(), 1500u);
  Pass();
  EXPECT_EQ(Bucket().objects(), 0u);
}

TEST_F(QuietBucketTest, AWriteEndsTheQuietAlsoDuringAPass) {
  EXPECT_EQ(Pass() + Pass() + Pass(), 5);
  Tag("k1");
  Pass();
  EXPECT_EQ(Bucket().objects(), 1499u);
  Pass([&] { Tag("k10"); });
  Pass();
  EXPECT_EQ(Bucket().objects(), 1498u);

  EXPECT_EQ(Pass() + Pass(), 3);
  const uint64_t upload = Do(CreateUpload("u")).upload();
  Pass();
  Pass();
  EXPECT_EQ(Parts("u", upload).outcome(), catalogpb::OK);
  Pass();
  EXPECT_NE(Parts("u", upload).outcome(), catalogpb::OK);
}

TEST_F(QuietBucketTest, BeforeTheUpgradeNoRecordHasTheNewField) {
  foresees_ = false;
  EXPECT_EQ(Pass() + Pass() + Pass(), 6);
  EXPECT_EQ(Bucket().quiet_until(), 0);
}

}  // namespace cairn::objects::lifecycle_test
