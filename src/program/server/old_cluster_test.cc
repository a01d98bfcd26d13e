#include "src/program/server/old_cluster.h"

#include <gtest/gtest.h>

#include <optional>

namespace cairn::server::old_cluster_test {
namespace {

using transport::Lineage;

Status Check(transport::FormatRange formats, std::optional<Lineage> lineage) {
  transport::Hello hello;
  hello.name = "m1";
  hello.formats = formats;
  hello.lineage = lineage;
  return CheckNotOfOldCluster(hello);
}

TEST(OldCluster, AReleaseBeforeTheOldestServedIsRefusedAlsoAsAWitness) {
  EXPECT_EQ(Check({1, 5}, std::nullopt).code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Check({3, 5}, std::nullopt).code(), StatusCode::kFailedPrecondition);
}

TEST(OldCluster, TheOldestServedReleaseIsRefusedOnlyIfItHasEarlierData) {
  EXPECT_EQ(Check({1, 6}, Lineage{.mixed = true, .format = 5}).code(),
            StatusCode::kFailedPrecondition);
  EXPECT_TRUE(Check({1, 6}, Lineage{.mixed = true, .format = 6}).ok());
  EXPECT_TRUE(Check({1, 6}, Lineage{.blank = true}).ok());
  EXPECT_TRUE(Check({3, 6}, Lineage{.identity = 2, .settled = true}).ok());
}

TEST(OldCluster, AMemberThatHasThisReleaseAlreadyIsWelcome) {
  EXPECT_TRUE(Check({1, 7}, Lineage{.mixed = true, .format = 5}).ok());
}

}  // namespace
}  // namespace cairn::server::old_cluster_test
