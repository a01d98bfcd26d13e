// Revisions with gaps, and versions from another store (WriteTxn::SkipTo and Import).
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::gaps_test {
namespace {

const KeyRange kAll{"a", "z"};

std::vector<std::string> ChangesFrom(Store& store, int64_t revision) {
  std::vector<std::string> changes;
  const auto note = [&](const Change& change) {
    changes.push_back((change.deleted ? "-" : "+") + std::string(change.kv.key) +
                      std::to_string(change.revision.main) + "." +
                      std::to_string(change.revision.sub));
  };
  EXPECT_TRUE(store.Changes({revision, 0}, store.revision(), SIZE_MAX, note).ok());
  return changes;
}

TEST(Gaps, AnEntryCanCompactWhatItHasSkipped) {
  StoreHarness h(1);
  WriteTxn& txn = h.store().Begin(h.next());
  txn.SkipTo(10);
  EXPECT_EQ(txn.Compact(11).reason(), Reason::kFutureRevision);
  EXPECT_TRUE(txn.Compact(9).ok());
  txn.Commit();
  EXPECT_EQ(h.store().compacted_revision(), 9);
}

TEST(Gaps, ARevisionInAGapShowsTheStateBeforeIt) {
  StoreHarness h(1);
  h.Put("a", "1");
  WriteTxn* txn = &h.store().Begin(h.next());
  txn->SkipTo(99);
  ASSERT_TRUE(txn->Put("a", "2", 0).ok());
  txn->SkipTo(50);
  txn->Commit();
  EXPECT_EQ(h.store().revision(), 100);
  txn = &h.store().Begin(h.next());
  txn->SkipTo(200);
  txn->Commit();
  for (int run = 0; run < 2; ++run) {
    EXPECT_EQ(h.store().revision(), 200);
    EXPECT_EQ(h.Range({.keys = kAll, .revision = 99}).kvs.at(0).value, "1");
    EXPECT_EQ(h.Range({.keys = kAll, .revision = 150}).kvs.at(0).mod_revision, 100);
    EXPECT_EQ(ChangesFrom(h.store(), 3), std::vector<std::string>{"+a100.0"});
    h.FlushAll();
    h.Restart();
  }
}

TEST(Gaps, ImportedVersionsKeepTheirMetadata) {
  StoreHarness h(1);
  WriteTxn& txn = h.store().Begin(h.next());
  for (const Change& change : {Change{{"b", "old", 3, 20, 7, 0}, false, {20, 5}},
                               Change{{"c", "gone", 4, 20, 2, 0}, false, {20, 9}},
                               Change{{"a", "", 0, 30, 0, 0}, true, {30, 2}},
                               Change{{"c", "", 0, 40, 0, 0}, true, {40, 1}}}) {
    ASSERT_TRUE(txn.Import(change).ok());
  }
  txn.Commit();
  h.Put("b", "new");
  for (int run = 0; run < 2; ++run) {
    EXPECT_EQ(h.Range({.keys = kAll}).kvs, (std::vector<OwnedKeyValue>{{"b", "new", 3, 41, 8, 0}}));
    EXPECT_EQ(h.Range({.keys = kAll, .revision = 35}).count, 2);
    EXPECT_EQ(h.store().stats().keys, 1);
    EXPECT_EQ(ChangesFrom(h.store(), 2),
              (std::vector<std::string>{"+b20.0", "+c20.1", "-a30.0", "-c40.0", "+b41.0"}));
    h.FlushAll();
    h.Restart();
  }
}

}  // namespace
}  // namespace cairn::mvcc::gaps_test
