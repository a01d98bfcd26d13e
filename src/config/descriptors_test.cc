#include "src/config/descriptors.h"

#include <gtest/gtest.h>

namespace cairn::config::descriptors_test {
namespace {

TEST(DescriptorsTest, SomeAreLeftForTheRest) {
  for (const uint64_t limit : {64, 128, 256, 1024, 2000, 4096, 65536, 66000, 1 << 20}) {
    const Descriptors share = ShareDescriptors(limit);
    const uint64_t used = share.clients + share.metrics + static_cast<uint64_t>(share.store_files);
    ASSERT_LE(used, limit) << limit;
    EXPECT_GE(limit - used, std::min<uint64_t>(512, limit / 4)) << limit;
    EXPECT_GE(limit - used, std::min<uint64_t>(96, limit / 2)) << limit;
    EXPECT_GE(share.clients, std::min<uint64_t>(65280, limit / 5)) << limit;
    EXPECT_GE(share.metrics, 1u) << limit;
  }
}

TEST(DescriptorsTest, ManyClientsWhereThereIsRoom) {
  EXPECT_EQ(ShareDescriptors(1 << 20).clients, 65536u);
  EXPECT_EQ(ShareDescriptors(0).clients, 65536u);
  EXPECT_EQ(ShareDescriptors(65536).store_files, 512);
  EXPECT_GT(ShareDescriptors(1 << 20).store_files, 65536);
}

}  // namespace
}  // namespace cairn::config::descriptors_test
