#include "src/services/etcd/backup/revision_order.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::etcd::backup::revision_order_test {
namespace {

class RevisionOrderTest : public ::testing::Test {
 protected:
  RevisionOrderTest() {
    host_.Start([this](env::sim::Process& process) { files_ = &process.env().files; });
    world_.RunFor(env::milliseconds(1));
    EXPECT_TRUE(files_->CreateDirectories("/data/backup").ok());
  }

  // Adds the revisions 1 to `count`, but not in order, and reads them twice.
  void Check(int64_t count, size_t memory_bytes) {
    RevisionOrder order(*files_, "/data/backup", memory_bytes);
    constexpr int64_t kStep = 7919;  // has no divisor in common with the counts below
    for (int64_t i = 0; i < count; ++i) {
      const int64_t main = i * kStep % count + 1;
      const std::string key = "k" + std::to_string(main);
      ASSERT_TRUE(order.Add({{main, main % 3}, main % 5 == 0, 10'000'000, key}).ok());
    }
    ASSERT_TRUE(order.Finish().ok());
    for (int pass = 0; pass < 2; ++pass) {
      RevisionOrder::Cursor cursor(order);
      for (int64_t main = 1; main <= count; ++main) {
        const Result<bool> more = cursor.Next();
        ASSERT_TRUE(more.ok() && *more) << main;
        const ListedVersion& version = cursor.version();
        ASSERT_EQ(version.revision, (mvcc::Revision{main, main % 3}));
        ASSERT_EQ(version.deleted, main % 5 == 0);
        ASSERT_EQ(version.value_bytes, 10'000'000u);
        ASSERT_EQ(version.key, "k" + std::to_string(main));
      }
      EXPECT_FALSE(*cursor.Next());
      EXPECT_FALSE(*cursor.Next());
    }
  }
  size_t Files() { return files_->List("/data/backup")->size(); }

  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("m");
  env::FileSystem* files_ = nullptr;
};

TEST_F(RevisionOrderTest, InMemory) {
  Check(0, 1 << 20);
  Check(1, 1 << 20);
  Check(10'000, 1 << 20);
  EXPECT_EQ(Files(), 0u);
}

TEST_F(RevisionOrderTest, InFiles) {
  Check(50'000, 200'000);
  EXPECT_GT(Files(), 5u);
}

}  // namespace
}  // namespace cairn::etcd::backup::revision_order_test
