// Every piece of a scan gets further, however many keys are too new for its revision.
#include <gtest/gtest.h>

#include <string>

#include "src/store/mvcc/hash_scan.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::scan_progress_test {
namespace {

constexpr int kNewKeys = 300;

template <class Step>
bool Ends(Step step) {
  for (int pieces = 0; pieces < 100; ++pieces) {
    if (!step().value()) return true;
  }
  return false;
}

// The parameter is the prefix of the new keys: before, between or after the three old ones.
class ScanProgressTest : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    h_.Put("b", "in the files");
    h_.Put("f", "in the files");
    h_.FlushAll();
    h_.Put("d", "in memory");
    revision_ = h_.store().revision();
    hash_ = Hash();
    for (int i = 0; i < kNewKeys; ++i) h_.Put(GetParam() + std::to_string(i), "too new");
    // Only a range puts them into the window's ordered keys.
    EXPECT_EQ(h_.Range({.keys = {"a", "z"}}).count, kNewKeys + 3);
  }

  uint64_t Hash() {
    const auto scan = h_.store().ScanHash(revision_).value();
    EXPECT_TRUE(Ends([&] { return scan->Step(1, 1); }));
    return scan->hash();
  }
  std::string Keys() {
    const auto scan = h_.store().Scan({.keys = {"a", "z"}, .revision = revision_}).value();
    std::string keys;
    EXPECT_TRUE(
        Ends([&] { return scan->Step(1, 1, [&](const KeyValue& kv) { keys += kv.key; }); }));
    return keys;
  }

  StoreHarness h_{1};
  int64_t revision_ = 0;
  uint64_t hash_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Prefixes, ScanProgressTest, ::testing::Values("a", "c", "e", "g"));

TEST_P(ScanProgressTest, NewKeysInMemory) {
  EXPECT_EQ(Hash(), hash_);
  EXPECT_EQ(Keys(), "bdf");
}

// The files get them before the store hears of it, so for a while both sides must skip them.
TEST_P(ScanProgressTest, NewKeysAtEachMomentOfTheirFlush) {
  h_.store().Flush();
  EXPECT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(10), [&] {
    EXPECT_EQ(Hash(), hash_);
    EXPECT_EQ(Keys(), "bdf");
    return h_.store().durable() == h_.store().applied();
  }));
}

}  // namespace
}  // namespace cairn::mvcc::scan_progress_test
