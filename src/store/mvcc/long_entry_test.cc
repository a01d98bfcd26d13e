// An entry that is open over many turns of the loop (WriteTxn::DeleteSome), or has many commands.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>

#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::long_entry_test {
namespace {

class LongEntry : public ::testing::Test {
 protected:
  LongEntry() {
    for (int i = 0; i < 500; ++i) {
      h_.Put("k" + std::to_string(1000 + i), "v");
      if (i == 200) h_.FlushAll();
    }
    revision_ = h_.store().revision();
  }
  int64_t Count() { return h_.Range({.keys = kEverything, .count_only = true}).count; }
  // Deletes about `keys` of the remaining keys. Returns whether there are more.
  bool Delete(WriteTxn& txn, size_t keys) {
    const Result<WriteTxn::Deleted> piece = txn.DeleteSome({from_, "l"}, keys);
    EXPECT_TRUE(piece.ok()) << piece.status();
    deleted_ += piece->count;
    if (!piece->rest.has_value()) return false;
    from_ = *piece->rest;
    return true;
  }

  static constexpr KeyRange kEverything{"", std::string_view("\0", 1)};
  StoreHarness h_{1};
  int64_t revision_ = 0;
  std::string from_ = "k";
  int64_t deleted_ = 0;
};

TEST_F(LongEntry, IsSeenByNobodyBeforeItsEndAndThenWhole) {
  int commits = 0;
  h_.store().observers().commit.Add(this, [&] { ++commits; });
  const raft::EntryId before = h_.store().applied();
  WriteTxn& txn = h_.store().Begin(h_.next());
  int pieces = 0;
  while (Delete(txn, 7)) {
    ++pieces;
    EXPECT_EQ(h_.store().revision(), revision_);
    EXPECT_EQ(h_.store().applied(), before);
    EXPECT_EQ(h_.store().stats().keys, 500);
    if (pieces % 10 == 0) {
      EXPECT_EQ(Count(), 500);
    }
    const Revision next{revision_ + 1, 0};
    EXPECT_EQ(*h_.store().Changes(next, INT64_MAX, 1, [](const Change&) { ADD_FAILURE(); }), next);
    EXPECT_EQ(commits, 0);
  }
  EXPECT_GT(pieces, 70);
  EXPECT_EQ(deleted_, 500);
  EXPECT_EQ(Ask(txn, {.keys = kEverything})->count, 0);
  EXPECT_EQ(Count(), 500);
  txn.Commit();
  EXPECT_EQ(commits, 1);
  EXPECT_EQ(Count(), 0);
  int64_t seen = 0;
  const auto next = h_.store().Changes({revision_ + 1, 0}, INT64_MAX, 1 << 20,
                                       [&](const Change& c) { seen += c.deleted; });
  EXPECT_EQ(*next, (Revision{revision_ + 2, 0}));
  EXPECT_EQ(seen, 500);
}

TEST_F(LongEntry, AFlushWaitsForItAndAFlushUnderWayDoesNot) {
  const raft::EntryId before = h_.store().applied();
  h_.store().Flush();
  WriteTxn& txn = h_.store().Begin(h_.next());
  ASSERT_TRUE(Delete(txn, 100));
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(h_.store().durable(), before) << "only the window sealed before the entry";
  EXPECT_EQ(Count(), 500);
  h_.store().Flush();
  std::optional<raft::EntryId> checkpointed;
  h_.store().Checkpoint("/data/copy", "s",
                        [&](Result<Store::CheckpointInfo> made) { checkpointed = made->applied; });
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(h_.store().durable(), before);
  EXPECT_EQ(checkpointed, before) << "nothing else was applied by then";
  EXPECT_EQ(h_.flushes(), 2);
  while (Delete(txn, 100)) h_.world().RunFor(env::milliseconds(1));
  txn.Commit();
  h_.FlushAll();
  EXPECT_EQ(Count(), 0);
  h_.Restart();
  EXPECT_EQ(Count(), 0);
  EXPECT_EQ(h_.store().revision(), revision_ + 1);
}

TEST_F(LongEntry, AFlushAskedForInTheMiddleComesAtItsEnd) {
  WriteTxn& txn = h_.store().Begin(h_.next());
  ASSERT_TRUE(Delete(txn, 100));
  h_.store().Flush();
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(h_.flushes(), 1);
  while (Delete(txn, 100)) continue;
  txn.Commit();
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(h_.flushes(), 2);
  EXPECT_EQ(h_.store().durable(), h_.store().applied());
}

TEST_F(LongEntry, ACrashInTheMiddleLeavesNothingOfIt) {
  h_.FlushAll();
  const raft::EntryId before = h_.store().applied();
  WriteTxn& txn = h_.store().Begin(h_.next());
  ASSERT_TRUE(Delete(txn, 300));
  h_.store().Flush();
  h_.world().RunFor(env::seconds(1));
  h_.Restart(env::sim::CrashKind::kPower);
  EXPECT_EQ(h_.store().applied(), before);
  EXPECT_EQ(h_.store().revision(), revision_);
  EXPECT_EQ(Count(), 500);
  EXPECT_EQ(h_.Delete("k", "l"), 500) << "the entry is applied again from its start";
}

TEST(BatchInStore, ReachesTheFilesWholeOrNotAtAll) {
  for (const bool ends : {false, true}) {
    StoreHarness h(1, {.window_bytes = 4096});
    h.Put("before", "v");
    const raft::EntryId before = h.store().applied(), batch = h.next();
    h.store().BeginBatch();
    for (int i = 0; i < 20; ++i) {
      h.Put("k", std::string(1000, 'v'));
      EXPECT_EQ(h.Range({.keys = {"k", {}}}).count, 1);
      EXPECT_EQ(h.store().revision(), 3 + i);
      h.store().Skip(batch);
      if (i == 10) h.store().Flush();
    }
    EXPECT_EQ(h.store().applied(), before);
    if (ends) h.store().EndBatch(batch);
    h.world().RunFor(env::seconds(1));
    h.Restart(env::sim::CrashKind::kPower);
    EXPECT_EQ(h.store().applied() == batch, ends);
    EXPECT_EQ(h.store().revision() == 22, ends);
    EXPECT_EQ(h.Range({.keys = {"k", {}}}).count, ends ? 1 : 0);
  }
}

// The number of keys that a piece looks at is limited too, not only the number that it deletes.
TEST_F(LongEntry, APieceDoesNotWalkOverAllThatIsGone) {
  EXPECT_EQ(h_.Delete("k", "k14"), 400);
  WriteTxn& txn = h_.store().Begin(h_.next());
  int pieces = 0;
  while (Delete(txn, 61)) ++pieces;
  EXPECT_EQ(deleted_, 100);
  EXPECT_GE(pieces, 6) << "61 keys, or 64 steps, a piece";
  txn.Commit();
}

// Everybody waits for the entry, but only a later ordered read needs the order of these keys. It
// sorts them in slices.
TEST_F(LongEntry, DoesNotSortTheKeysThatItDeletes) {
  h_.FlushAll();
  WriteTxn& txn = h_.store().Begin(h_.next());
  while (Delete(txn, 64)) continue;
  txn.Commit();
  const auto scan = h_.store().Scan({.keys = {"k", "l"}, .keys_only = true});
  ASSERT_TRUE(scan.ok());
  int steps = 1;
  while (*(*scan)->Step(64, 1 << 20, [](const KeyValue&) { ADD_FAILURE(); })) ++steps;
  EXPECT_GE(steps, 2 * (500 / 64)) << "64 keys are sorted in a step, and later visited";
}

// Each piece would search the files, but another thread reads them ahead.
TEST_F(LongEntry, SearchesTheFilesOnceAndReadsTheRestAhead) {
  h_.FlushAll();
  const int before = h_.counts().cursors;
  WriteTxn& txn = h_.store().Begin(h_.next());
  while (Delete(txn, 64)) h_.world().RunFor(env::milliseconds(10));
  txn.Commit();
  EXPECT_EQ(deleted_, 500);
  EXPECT_EQ(h_.counts().cursors - before, 2);
}

// Long keys make short blocks, and a piece ends with its block. A flush that ends meanwhile makes
// the store read ahead anew.
TEST_F(LongEntry, ReadsAheadInManyBlocksWhileAFlushIsUnderWay) {
  const std::string tail(20'000, 'k');
  for (int i = 0; i < 500; ++i) {
    h_.Put("k" + std::to_string(2000 + i) + tail, "v");
    if (i == 300) h_.FlushAll();
  }
  h_.store().Flush();
  WriteTxn& txn = h_.store().Begin(h_.next());
  while (Delete(txn, 16)) h_.world().RunFor(env::microseconds(300));
  txn.Commit();
  EXPECT_EQ(deleted_, 1000);
  EXPECT_EQ(h_.store().stats().keys, 0);
  h_.FlushAll();
  h_.Restart();
  EXPECT_EQ(Count(), 0);
}

TEST_F(LongEntry, MayLeaveOneRangeUnfinishedAndDeleteAnother) {
  h_.FlushAll();
  WriteTxn& txn = h_.store().Begin(h_.next());
  ASSERT_TRUE(txn.DeleteSome({"k1000", "k1200"}, 64)->rest.has_value());
  h_.world().RunFor(env::milliseconds(10));
  from_ = "k1100";
  while (Delete(txn, 64)) h_.world().RunFor(env::milliseconds(10));
  txn.Commit();
  EXPECT_EQ(deleted_, 400);
  EXPECT_EQ(Count(), 36);
}

TEST_F(LongEntry, DeletesWhatTheEntryHasChangedBefore) {
  WriteTxn& txn = h_.store().Begin(h_.next());
  EXPECT_EQ(*txn.DeleteRange({"k1100", "k1200"}), 100);
  ASSERT_TRUE(txn.Put("k1000", "changed", 0).ok());
  EXPECT_EQ(*txn.DeleteRange({"k1000", "k1300"}), 200) << "100 are gone";
  ASSERT_TRUE(txn.Put("k1150", "again", 0).ok());
  ASSERT_TRUE(txn.Put("k9", "new", 0).ok());
  EXPECT_EQ(*txn.DeleteRange({"k", "l"}), 202);
  txn.Commit();
  EXPECT_EQ(Count(), 0);
  EXPECT_EQ(h_.store().stats().keys, 0);
}

}  // namespace
}  // namespace cairn::mvcc::long_entry_test
