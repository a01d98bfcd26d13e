#include <gtest/gtest.h>

#include <map>
#include <string>

#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::flushed_values_test {
namespace {

// Reads each key, compares it with a map, and then changes it in a revision of its own.
class ReadingWriter {
 public:
  explicit ReadingWriter(const StoreOptions& options) : harness(1, options) {}

  void Change(int from, int to, double deletions) {
    harness.store().ExpectReadsBeforeWrites();
    WriteTxn& txn = harness.store().Begin(harness.next());
    const int64_t before = txn.revision();
    for (int i = from; i < to; ++i) {
      const std::string key = std::to_string(i);
      std::string& value = values_[key];  // empty: there is no such key
      const RangeAnswer read = *Ask(txn, {.keys = {key, {}}});
      EXPECT_EQ(read.kvs.empty() ? "" : read.kvs[0].value, value) << key;
      txn.BeginRevision();
      const bool exists = !value.empty();
      value = std::to_string(txn.revision());
      EXPECT_TRUE((exists ? txn.Put(key, value, 0) : txn.Add(key, value, 0)).ok());
      if (!harness.world().random().Chance(deletions)) continue;
      EXPECT_EQ(*txn.DeleteRange({key, {}}), 1);
      value.clear();
    }
    EXPECT_EQ(harness.store().revision(), before);
    txn.Commit();
    EXPECT_EQ(harness.store().revision(), before + to - from);
  }

  StoreHarness harness;

 private:
  std::map<std::string, std::string> values_;
};

TEST(FlushedValues, AWriterWhoseDataFitsNeverReadsTheFiles) {
  ReadingWriter writer({});
  writer.Change(0, 5000, 0.1);
  writer.harness.FlushAll();
  writer.harness.world().RunFor(env::milliseconds(10));
  writer.harness.counts() = {};
  writer.Change(4000, 6000, 0.1);
  EXPECT_EQ(writer.harness.counts().gets, FilesCounts().gets);
}

TEST(FlushedValues, OnlyTheFirstWindowsAreCachedForOtherStores) {
  StoreHarness harness(1, {.cached_first_windows = 1});
  for (const char* key : {"first", "second"}) {
    harness.Put(key, "value");
    harness.FlushAll();
  }
  harness.counts() = {};
  EXPECT_EQ(Ask(harness.store(), {.keys = {"first", {}}})->kvs.at(0).value, "value");
  EXPECT_EQ(harness.counts().gets, FilesCounts().gets);
  EXPECT_EQ(Ask(harness.store(), {.keys = {"second", {}}})->kvs.at(0).value, "value");
  EXPECT_NE(harness.counts().gets, FilesCounts().gets);
}

TEST(FlushedValues, ReadsStayRightWhenKeysAreDroppedOrTheStoreRestarts) {
  ReadingWriter writer({.key_table_bytes = 100 << 10});
  writer.Change(0, 5000, 0.3);
  writer.harness.FlushAll();
  writer.Change(4900, 7000, 0.3);  // while values are being copied
  for (int round = 0; round < 6; ++round) {
    writer.harness.FlushAll();
    if (round == 3) writer.harness.Restart();
    writer.harness.world().RunFor(env::seconds(1));
    writer.Change(7000 - 1000 * round, 7500 - 1000 * round, 0.3);
  }
}

}  // namespace
}  // namespace cairn::mvcc::flushed_values_test
