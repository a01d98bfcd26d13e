#include "src/operations/sites/followed_bytes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/cluster/monitor/words.h"
#include "src/operations/backups/backup_harness.h"
#include "src/operations/backups/transfer/save.h"

namespace cairn::standby::followed_bytes_test {

using testing::HasSubstr;
using testing::Not;

class FollowedBytesTest : public testing::Test {
 protected:
  FollowedBytesTest() {
    for (uint64_t extent = 1; extent <= 6; ++extent) cluster_.data.blocks[extent] = {0, 7};
    for (uint32_t block = 0; block < 300; ++block) cluster_.data.blocks[7].insert(block);
  }

  backup::MemoryFiles files_;
  backup::FakeCluster cluster_;
  const std::unique_ptr<backup::Repository> repository_ =
      *backup::Repository::Open(std::make_unique<backup::MemoryPlace>(files_, nullptr), "place", {},
                                backup::Repository::Mode::kOpenOrCreate);
};

TEST_F(FollowedBytesTest, OnlyBytesThatNoBackupHasAreALoss) {
  const backup::Manifest manifest = *backup::Save(cluster_, *repository_, {});
  cluster_.lost = cluster_.data.blocks;
  ASSERT_EQ(FetchBytes(cluster_, *repository_, manifest), OkStatus());
  EXPECT_EQ(*VerifyBytes(cluster_), 312u * objects::kBlockDataBytes);

  cluster_.lost[8] = cluster_.data.blocks[8] = {3};
  const Status fetched = FetchBytes(cluster_, *repository_, manifest);
  EXPECT_EQ(fetched.code(), StatusCode::kDataLoss);
  EXPECT_THAT(fetched.message(), HasSubstr("cairn repository check"));
  EXPECT_THAT(fetched.message(), Not(HasSubstr("drop-lost")));
}

TEST_F(FollowedBytesTest, AVerificationCountsAllThatIsUnreadable) {
  cluster_.lost = {{1, {7}}, {7, {0, 299}}};
  const Status verified = VerifyBytes(cluster_).status();
  EXPECT_EQ(verified.code(), StatusCode::kDataLoss);
  EXPECT_THAT(verified.message(), HasSubstr(monitor::Size(3 * objects::kBlockDataBytes)));
}

TEST_F(FollowedBytesTest, AVerificationEndsWithItsProcess) {
  cluster_.stopping = true;
  EXPECT_EQ(VerifyBytes(cluster_).status().code(), StatusCode::kCancelled);
  EXPECT_EQ(cluster_.blocks_read, 0u);
}

}  // namespace cairn::standby::followed_bytes_test
