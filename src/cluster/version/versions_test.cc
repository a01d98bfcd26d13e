#include "src/cluster/version/versions.h"

#include <gtest/gtest.h>

#include <vector>

#include "src/store/mvcc/store_harness.h"

namespace cairn::version::versions_test {
namespace {

constexpr Range kOld{Version(1), Version(1)};
constexpr Range kBoth{Version(1), Version(2)};
constexpr Range kLater{Version(3), Version(5)};

class VersionsTest : public ::testing::Test {
 protected:
  void Publish(NodeId member, Range speaks) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    Versions::Publish(txn, member, speaks);
    txn.Commit();
  }
  void Agree(Versions& versions, Version to) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    versions.Agree(txn, to);
    txn.Commit();
  }
  mvcc::StoreHarness h_{1};
  const std::vector<NodeId> members_ = {NodeId(1), NodeId(2), NodeId(0xfedcba9876543210)};
};

TEST_F(VersionsTest, BeginsWithTheFirst) {
  const Versions versions(h_.store(), kBoth);
  EXPECT_EQ(versions.agreed(), kFirst);
  EXPECT_TRUE(versions.Allows(kFirst));
  EXPECT_FALSE(versions.Allows(Version(2)));
  EXPECT_TRUE(versions.Check(kFirst).ok());
  EXPECT_EQ(versions.Check(Version(2)).code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(versions.Of(NodeId(1)), std::nullopt);
  EXPECT_EQ(versions.HighestOfAll(members_), kFirst);
  EXPECT_EQ(versions.HighestOfAll({}), kFirst);
}

TEST_F(VersionsTest, TheHighestThatAllSpeakIsThatOfTheLast) {
  const Versions versions(h_.store(), kBoth);
  Publish(members_[0], kBoth);
  Publish(members_[1], kBoth);
  EXPECT_EQ(versions.HighestOfAll(members_), kFirst);  // one member has published nothing
  Publish(members_[2], kOld);
  EXPECT_EQ(versions.HighestOfAll(members_), kFirst);
  Publish(members_[2], kBoth);
  EXPECT_EQ(versions.HighestOfAll(members_), Version(2));
  Publish(members_[1], kLater);  // no common version any more
  EXPECT_EQ(versions.HighestOfAll(members_), kFirst);
  EXPECT_EQ(versions.Of(members_[1]), kLater);
}

TEST_F(VersionsTest, OutliveTheProcessAndSpendNoRevision) {
  {
    Versions versions(h_.store(), kBoth);
    Publish(members_[2], kBoth);
    Agree(versions, Version(2));
    EXPECT_EQ(versions.agreed(), Version(2));
  }
  h_.FlushAll();
  h_.Restart();
  const Versions versions(h_.store(), kBoth);
  EXPECT_EQ(versions.agreed(), Version(2));
  EXPECT_TRUE(versions.Allows(Version(2)));
  EXPECT_EQ(versions.Of(members_[2]), kBoth);
  EXPECT_EQ(h_.store().revision(), 1);
}

TEST_F(VersionsTest, BodiesComeBackAndNonsenseIsRefused) {
  const std::string published = EncodePublished({members_[2], kLater});
  const auto read = DecodePublished(published);
  ASSERT_TRUE(read.has_value());
  EXPECT_EQ(read->member, members_[2]);
  EXPECT_EQ(read->speaks, kLater);
  EXPECT_EQ(DecodeAgreed(EncodeAgreed(Version(300))), Version(300));
  for (size_t n = 0; n < published.size(); ++n)
    EXPECT_EQ(DecodePublished(published.substr(0, n)), std::nullopt) << n;
  EXPECT_EQ(DecodePublished(published + '\0'), std::nullopt);
  const std::string id = published.substr(0, 8);
  EXPECT_EQ(DecodePublished(id + "\x02\x01"), std::nullopt);                  // from 2 to 1
  EXPECT_EQ(DecodePublished(id + std::string("\x00\x01", 2)), std::nullopt);  // 0 is not a version
  EXPECT_EQ(DecodeAgreed(""), std::nullopt);
  EXPECT_EQ(DecodeAgreed(std::string(1, '\0')), std::nullopt);
  EXPECT_EQ(DecodeAgreed("\x02\x02"), std::nullopt);
  EXPECT_EQ(DecodeAgreed("\xff\xff\xff\xff\xff\x01"), std::nullopt);  // more than 32 bits
}

TEST_F(VersionsTest, OnlyAMemberWithACatalogKeepsTheLookOfItsOwnRecord) {
  const Versions versions(h_.store(), {});
  Publish(members_[0], Presume(std::nullopt, kSeventh));
  Publish(members_[1], Presume(kBoth, kSixth));
  Publish(members_[2], Presume(Range{kFirst, kFifth}, kSixth));
  EXPECT_FALSE(versions.HasPublished(members_[0]));
  EXPECT_FALSE(versions.HasPublished(members_[1]));
  EXPECT_TRUE(versions.HasPublished(members_[2]));
  Publish(members_[0], Presume(versions.Of(members_[0]), kSixth));
  EXPECT_TRUE(versions.IsPresumed(members_[0]));
  EXPECT_EQ(versions.HighestOfAll(members_), kSixth);
}

TEST(RangeTest, SaysWhatItContains) {
  EXPECT_FALSE(kLater.Contains(Version(2)));
  EXPECT_TRUE(kLater.Contains(Version(3)));
  EXPECT_TRUE(kLater.Contains(Version(5)));
  EXPECT_FALSE(kLater.Contains(Version(6)));
  EXPECT_EQ(ToString(kOld), "1");
  EXPECT_EQ(ToString(kLater), "3 to 5");
}

}  // namespace
}  // namespace cairn::version::versions_test
