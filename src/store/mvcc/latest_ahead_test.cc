#include "src/store/mvcc/latest_ahead.h"

#include <gtest/gtest.h>

#include <string>

#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::latest_ahead_test {
namespace {

// A key can have more than a megabyte.
TEST(LatestAheadTest, LongKeysMakeShortBlocks) {
  StoreHarness h(1);
  const std::string tail(100'000, 'k');
  for (int i = 0; i < 100; ++i) h.Put(std::to_string(100 + i) + tail, "v");
  h.FlushAll();
  const auto files = tables::OpenToRead(h.host().process()->env().files, "/data/store");
  ASSERT_TRUE(files.ok()) << files.status();
  LatestAhead ahead(*h.host().process(), **files);
  ahead.Start("", "", 101);
  std::string from;
  int keys = 0;
  while (true) {
    h.world().RunFor(env::milliseconds(10));
    const auto block = ahead.Take(from, 101);
    ASSERT_NE(block, nullptr);
    size_t bytes = 0;
    for (; block->Valid(); block->Next(), ++keys) bytes += block->key().size();
    EXPECT_LE(bytes, 2u << 20);
    if (!block->paused()) break;
    from = block->key();
  }
  EXPECT_EQ(keys, 100);
}

TEST(LatestAheadTest, IsNotBelievedAfterAFlush) {
  StoreHarness h(1);
  h.Put("a", "v");
  h.FlushAll();
  const auto files = tables::OpenToRead(h.host().process()->env().files, "/data/store");
  ASSERT_TRUE(files.ok()) << files.status();
  LatestAhead ahead(*h.host().process(), **files);
  ahead.Start("a", "b", 2);
  h.world().RunFor(env::milliseconds(10));
  EXPECT_NE(ahead.Take("a", 2), nullptr);
  EXPECT_EQ(ahead.Take("a", 3), nullptr);
  ahead.Start("a", "b", 3);
  EXPECT_EQ(ahead.Take("a", 3), nullptr) << "it is being read again";
  h.world().RunFor(env::milliseconds(10));
  EXPECT_NE(ahead.Take("a", 3), nullptr);
}

}  // namespace
}  // namespace cairn::mvcc::latest_ahead_test
