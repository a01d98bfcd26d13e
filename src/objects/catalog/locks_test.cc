#include <gtest/gtest.h>

#include <string>

#include "src/objects/catalog/catalog_harness.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/versions.h"

namespace cairn::objects::locks_test {
namespace {

using catalogpb::Write;

// New versions in the bucket "b" are retained for 10 days. "k" has one.
class LocksTest : public ::testing::Test {
 protected:
  LocksTest() {
    auto write = CatalogHarness::For<Write>("");
    write.set_set_versioning(catalogpb::ENABLED);
    EXPECT_EQ(h_.Try(write), catalogpb::OK);
    write.mutable_set_lock_rule()->set_mode(catalogpb::Lock::COMPLIANCE);
    write.mutable_set_lock_rule()->set_days(10);
    EXPECT_EQ(h_.Try(write), catalogpb::OK);
    id_ = h_.Do(h_.PutBody("k", h_.Slices(1, 10))).object().id();
  }

  CatalogHarness h_;
  const int64_t until_ = h_.now + 10 * kDayMillis;
  uint64_t id_ = 0;
};

TEST_F(LocksTest, OnlyTheTimeOfAMajorityEndsARetention) {
  Write remove = h_.Delete("k");
  remove.mutable_delete_objects()->mutable_targets(0)->set_version(id_);
  remove.mutable_caller()->set_is_operator(true);
  remove.set_bypass_governance(true);
  auto clear = CatalogHarness::For<Write>("k");
  clear.mutable_set_lock();
  clear.mutable_lock()->set_mode(catalogpb::Lock::NONE);
  h_.now = 2 * until_;
  for (const int64_t reached : {int64_t{0}, until_ - 1}) {
    h_.reached = reached;
    EXPECT_EQ(h_.Do(remove).deleted(0), catalogpb::LOCKED);
    EXPECT_EQ(h_.Try(clear), catalogpb::LOCKED);
  }
  EXPECT_EQ(h_.Purge(), 10u);
  h_.reached = until_;
  EXPECT_EQ(h_.Do(remove).deleted(0), catalogpb::OK);
  EXPECT_EQ(h_.Purge(), 0u);
}

TEST_F(LocksTest, ALifecycleRuleWaitsForTheLock) {
  h_.Do(h_.Delete("k"));
  auto rules = CatalogHarness::For<Write>("");
  rules.mutable_set_setting()->set_kind(catalogpb::Setting::LIFECYCLE);
  catalogpb::LifecycleRule& rule = *rules.mutable_set_setting()->add_lifecycle();
  rule.set_enabled(true);
  rule.set_noncurrent_days(1);
  auto expire = CatalogHarness::For<Write>("");
  expire.mutable_caller()->set_is_operator(true);
  expire.mutable_expire()->set_day(kDayMillis);
  catalogpb::Expire::Target& target = *expire.mutable_expire()->add_targets();
  target.set_key("k");
  target.set_id(id_);
  h_.now = 2 * until_;
  for (const int64_t reached : {until_ - 1, until_}) {
    h_.reached = reached;
    EXPECT_EQ(h_.Try(rules), catalogpb::OK);
    EXPECT_EQ(h_.Try(expire), catalogpb::OK);
    EXPECT_EQ(h_.Purge(), reached < until_ ? 10u : 0u);
  }
}

TEST_F(LocksTest, AnImportWritesEachVersionOnceAndOnlyToItsOwnBucket) {
  const auto as_import = [&](Write write, const std::string& bucket) {
    write.mutable_caller()->set_import_source("source");
    write.set_bucket(bucket);
    return h_.Try(write);
  };
  Write create = h_.CreateBucket("new"), put = h_.Put("k");
  create.mutable_lock();
  put.mutable_origin()->set_version("of the source");
  EXPECT_EQ(h_.Try(put), catalogpb::MALFORMED);
  EXPECT_EQ(as_import(create, "b"), catalogpb::NOT_IMPORTING);
  EXPECT_EQ(as_import(put, "b"), catalogpb::NOT_IMPORTING);
  EXPECT_EQ(as_import(create, "new"), catalogpb::OK);
  EXPECT_EQ(as_import(put, "new"), catalogpb::OK);
  EXPECT_EQ(as_import(put, "new"), catalogpb::PRECONDITION_FAILED);
  create.mutable_origin()->set_ends(true);
  EXPECT_EQ(as_import(create, "new"), catalogpb::OK);
  EXPECT_EQ(as_import(h_.Delete("k"), "new"), catalogpb::NOT_IMPORTING);
  create.clear_origin();
  EXPECT_EQ(as_import(create, "new"), catalogpb::NOT_IMPORTING);
}

}  // namespace
}  // namespace cairn::objects::locks_test
