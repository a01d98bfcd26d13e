#include "src/operations/stores/refusals.h"

#include <gmock/gmock.h>

#include <string>
#include <vector>

namespace cairn::stores::refusals_test {

using ::testing::HasSubstr;

TEST(StoreRefusals, AStoreGetsNoPortOfTheCluster) {
  const std::vector<membership::Member> members = {
      {NodeId(1), "m1", {"https://m1:7001"}, {"unix://socket", "https://m1:4001"}}};
  for (const uint32_t port : {7001U, 4001U, 9000U, 2383U, 65536U})
    EXPECT_EQ(CheckNotOwnPort(port, members).code(), StatusCode::kInvalidArgument) << port;
  for (const uint32_t port : {0U, 2379U, 2401U, 65535U})
    EXPECT_EQ(CheckNotOwnPort(port, members), OkStatus()) << port;
}

class FillRefusals : public ::testing::Test {
 protected:
  FillRefusals() {
    store_.set_kind("etcd");
    store_.set_leader("m1");
    store_.set_revision(1);
  }
  std::string Why(ClusterUsers users = ClusterUsers::kClosed) const {
    return CheckFillable(store_, request_, users).message();
  }

  cairnpb::Store store_;
  cairnpb::StoreRequest request_;
};

TEST_F(FillRefusals, OnlyAStoreThatIsKnownToBeUnusedIsFilled) {
  EXPECT_EQ(Why(), "");
  store_.set_quota_bytes(100);
  request_.set_data_bytes(101);
  EXPECT_THAT(Why(), HasSubstr("cairn store quota"));
  store_.set_revision(2);
  EXPECT_THAT(Why(), HasSubstr("has had writes"));
  store_.clear_leader();
  EXPECT_THAT(Why(), HasSubstr("has no leader"));
  store_.set_kind("volume");
  EXPECT_THAT(Why(), HasSubstr("no store of keys"));
}

TEST_F(FillRefusals, NoGuardIsLost) {
  store_.set_users(true);
  EXPECT_EQ(Why(ClusterUsers::kHalfOpen), "") << "etcd's users are not known yet";
  request_.set_own_users(false);
  EXPECT_EQ(Why(ClusterUsers::kClosed), "");
  EXPECT_THAT(Why(ClusterUsers::kHalfOpen), HasSubstr("would lose its users"));
  request_.set_own_users(true);
  EXPECT_EQ(Why(ClusterUsers::kHalfOpen), "");
  EXPECT_THAT(Why(ClusterUsers::kOff), HasSubstr("cannot guard it"));
}

}  // namespace cairn::stores::refusals_test
