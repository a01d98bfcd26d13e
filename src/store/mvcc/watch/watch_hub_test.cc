#include "src/store/mvcc/watch/watch_hub.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <numeric>
#include <set>
#include <string>
#include <vector>

#include "src/store/mvcc/files/forwarding_files.h"
#include "src/store/mvcc/watch/watch_harness.h"

namespace cairn::mvcc::watch_hub_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class WatchHubTest : public ::testing::Test {
 protected:
  explicit WatchHubTest(WatchHubOptions options = {}) : harness_(1, options) {}

  WatchHub& hub() { return harness_.hub(); }
  int64_t Watch(const WatchSpec& spec) {
    const Result<int64_t> id = hub().Create(stream_, spec);
    EXPECT_TRUE(id.ok()) << id.status();
    return id.ok() ? *id : -100;
  }
  void Put(std::string_view key, std::string_view value) { harness_.Put(key, value); }
  void Compact(int64_t revision) {
    WriteTxn& txn = harness_.store().Begin(harness_.h().next());
    ASSERT_TRUE(txn.Compact(revision).ok());
    txn.Commit();
  }
  std::vector<std::string> Given() {
    harness_.Run();
    return receiver_.TakeText();
  }

  HubHarness harness_;
  TestReceiver receiver_;
  WatchStreamId stream_ = hub().Open(&receiver_);
};

TEST_F(WatchHubTest, PutsAndDeletesOfOneKeyFromNowOn) {
  Put("a", "0");  // @2
  EXPECT_EQ(Watch({.keys = {"a", ""}}), 0);
  EXPECT_THAT(Given(), IsEmpty());
  Put("b", "x");
  Put("a", "1");
  EXPECT_THAT(Given(), ElementsAre("0: put a=1 @4 | 4"));
  harness_.h().Delete("a");
  EXPECT_THAT(Given(), ElementsAre("0: delete a @5 | 5"));
  harness_.h().Delete("a");  // changes nothing
  EXPECT_THAT(Given(), IsEmpty());
}

TEST_F(WatchHubTest, WhatIsCommittedInOneTurnComesAtOnce) {
  Watch({.keys = {"a", ""}});
  for (int i = 0; i < 3; ++i) Put("a", std::to_string(i));
  EXPECT_THAT(Given(), ElementsAre("0: put a=0 @2, put a=1 @3, put a=2 @4 | 4"));
}

TEST_F(WatchHubTest, AWatchCreatedInTheTurnOfACommitDoesNotSeeIt) {
  Watch({.keys = {"a", ""}});
  Put("a", "1");
  Watch({.keys = {"a", ""}});                       // from 3 on
  Watch({.keys = {"a", ""}, .start_revision = 2});  // includes the commit that is not given out yet
  Put("a", "2");
  EXPECT_THAT(Given(),
              ::testing::UnorderedElementsAre("0: put a=1 @2, put a=2 @3 | 3", "1: put a=2 @3 | 3",
                                              "2: put a=1 @2, put a=2 @3 | 3"));
}

TEST_F(WatchHubTest, PastAndFutureStarts) {
  for (int i = 2; i <= 6; ++i) Put("a", std::to_string(i));
  Watch({.keys = {"a", ""}, .start_revision = 4});
  Watch({.keys = {"a", ""}, .start_revision = 9});
  EXPECT_THAT(Given(), ElementsAre("0: put a=4 @4, put a=5 @5, put a=6 @6 | 6"));
  EXPECT_EQ(hub().stats().behind, 0u);
  Put("a", "7");
  Put("a", "8");
  EXPECT_THAT(Given(), ElementsAre("0: put a=7 @7, put a=8 @8 | 8"));
  Put("a", "9");
  EXPECT_THAT(Given(), ::testing::UnorderedElementsAre("0: put a=9 @9 | 9", "1: put a=9 @9 | 9"));
}

TEST_F(WatchHubTest, PastOutOfTheFiles) {
  for (int i = 2; i <= 6; ++i) Put("a", std::to_string(i));
  harness_.h().FlushAll();
  Put("a", "7");
  Watch({.keys = {"a", ""}, .start_revision = 5, .prev_kv = true});
  EXPECT_THAT(Given(), ElementsAre("0: put a=5 @5 was 4, put a=6 @6 was 5, put a=7 @7 was 6 | 7"));
}

TEST_F(WatchHubTest, RangesPrefixesAndEverything) {
  Watch({.keys = {"b", "d"}});
  Watch({.keys = {"", std::string_view("\0", 1)}});
  Watch({.keys = {"c", std::string_view("\0", 1)}});
  for (const char* key : {"a", "b", "c", "d"}) Put(key, "");
  EXPECT_THAT(Given(),
              ::testing::UnorderedElementsAre("0: put b= @3, put c= @4 | 5",
                                              "1: put a= @2, put b= @3, put c= @4, put d= @5 | 5",
                                              "2: put c= @4, put d= @5 | 5"));
}

TEST_F(WatchHubTest, FiltersAndPreviousValues) {
  Watch({.keys = {"a", ""}, .no_put = true});
  Watch({.keys = {"a", ""}, .no_delete = true});
  Watch({.keys = {"a", ""}, .prev_kv = true});
  Watch({.keys = {"a", ""}, .no_put = true, .no_delete = true});
  Put("a", "1");
  Put("a", "2");
  harness_.h().Delete("a");
  EXPECT_THAT(Given(), ::testing::UnorderedElementsAre(
                           "0: delete a @4 | 4", "1: put a=1 @2, put a=2 @3 | 4",
                           "2: put a=1 @2, put a=2 @3 was 1, delete a @4 was 2 | 4"));
}

TEST_F(WatchHubTest, OneRevisionIsNeverSplitHoweverLarge) {
  Watch({.keys = {"k", "l"}});
  WriteTxn& txn = harness_.store().Begin(harness_.h().next());
  for (int i = 1000; i < 1500; ++i) {
    ASSERT_TRUE(txn.Put("k" + std::to_string(i), std::string(2'000, 'v'), 0).ok());
  }
  txn.Commit();
  for (int i = 0; i < 300; ++i) Put("k", "");
  Watch({.keys = {"k", "l"}, .start_revision = 2});
  harness_.Run();
  std::map<int64_t, size_t> events;
  for (const mvcc::Given& given : receiver_.Take()) {
    EXPECT_TRUE(events[given.watch_id] > 0 || given.events.size() >= 500);
    EXPECT_LT(given.events.size(), 700u);
    events[given.watch_id] += given.events.size();
  }
  EXPECT_EQ(events, (std::map<int64_t, size_t>{{0, 800}, {1, 800}}));
}

// They are read piece by piece, shared, and released again.
TEST_F(WatchHubTest, ManyLargePreviousValues) {
  for (int i = 1000; i < 1150; ++i) Put("k" + std::to_string(i), std::string(100'000, 'v'));
  const int64_t first = harness_.store().revision() + 1;
  for (int i = 1000; i < 1150; ++i) harness_.h().Delete("k" + std::to_string(i));
  Watch({.keys = {"k", "l"}, .start_revision = first, .prev_kv = true});
  Watch({.keys = {"k", "m"}, .start_revision = first, .prev_kv = true});
  Watch({.keys = {"k", "m"}, .start_revision = first});
  harness_.Run();
  std::map<int64_t, int> next;
  for (const mvcc::Given& given : receiver_.Take()) {
    for (const mvccpb::Event& event : given.events) {
      EXPECT_EQ(event.kv().key(), "k" + std::to_string(1000 + next[given.watch_id]++));
      EXPECT_EQ(event.has_prev_kv(), given.watch_id != 2);
      EXPECT_EQ(event.prev_kv().value().size(), given.watch_id != 2 ? 100'000u : 0u);
    }
  }
  EXPECT_EQ(next, (std::map<int64_t, int>{{0, 150}, {1, 150}, {2, 150}}));
}

TEST_F(WatchHubTest, IdsAreChosenOrGivenAndNotGivenTwice) {
  EXPECT_EQ(Watch({.keys = {"a", ""}}), 0);
  EXPECT_EQ(Watch({.keys = {"a", ""}, .id = 1}), 1);
  EXPECT_EQ(Watch({.keys = {"a", ""}}), 2);
  EXPECT_EQ(Watch({.keys = {"a", ""}, .id = 77}), 77);
  EXPECT_EQ(Watch({.keys = {"a", ""}}), 3);
  const Result<int64_t> again = hub().Create(stream_, {.keys = {"b", ""}, .id = 77});
  ASSERT_FALSE(again.ok());
  EXPECT_EQ(again.status().message(), "duplicate watch ID provided on the stream");
  EXPECT_TRUE(hub().Cancel(stream_, 77));
  EXPECT_FALSE(hub().Cancel(stream_, 77));
  EXPECT_EQ(Watch({.keys = {"a", ""}, .id = 77}), 77);
  // Another stream has its own ids.
  TestReceiver other;
  const WatchStreamId stream = hub().Open(&other);
  EXPECT_EQ(*hub().Create(stream, {.keys = {"a", ""}, .id = 77}), 77);
  hub().Close(stream);
}

TEST_F(WatchHubTest, IdsMayBeAnyNumberOf64Bits) {
  const std::vector<int64_t> ids = {INT64_MAX,
                                    INT64_MIN,
                                    int64_t{INT32_MAX},
                                    int64_t{INT32_MAX} + 1,
                                    int64_t{INT32_MIN},
                                    int64_t{INT32_MIN} + 1,
                                    int64_t{INT32_MIN} - 1,
                                    (int64_t{1} << 32) + 5,
                                    5};
  for (const int64_t id : ids) {
    EXPECT_EQ(Watch({.keys = {"a", ""}, .id = id, .progress = true}), id);
    EXPECT_FALSE(hub().Create(stream_, {.keys = {"b", ""}, .id = id}).ok());
  }
  harness_.Run();
  hub().NotifyProgress(stream_);
  harness_.Run();
  std::set<int64_t> told, given;
  for (const mvcc::Given& g : receiver_.Take()) told.insert(g.watch_id);
  EXPECT_EQ(told, (std::set<int64_t>(ids.begin(), ids.end())));
  Put("a", "1");
  harness_.Run();
  for (const mvcc::Given& g : receiver_.Take()) given.insert(g.watch_id);
  EXPECT_EQ(given, told);
  for (const int64_t id : ids) {
    EXPECT_TRUE(hub().Cancel(stream_, id));
    EXPECT_FALSE(hub().Cancel(stream_, id));
  }
  EXPECT_EQ(hub().stats().watches, 0u);
  EXPECT_EQ(Watch({.keys = {"a", ""}, .id = INT64_MAX}), INT64_MAX);
}

TEST_F(WatchHubTest, AStartThatNoStoreReachesIsAWatchThatIsGivenNothing) {
  Watch({.keys = {"a", ""}, .start_revision = INT64_MAX, .id = 1});
  Watch({.keys = {"a", ""}, .start_revision = (int64_t{1} << 48) + 7, .id = 2});
  Put("a", "1");
  EXPECT_THAT(Given(), IsEmpty());
  hub().RequestProgress(stream_);
  EXPECT_THAT(Given(), IsEmpty());
}

TEST_F(WatchHubTest, ARangeThatIsEmptyIsRefused) {
  for (const char* end : {"b", "a"}) {
    const Result<int64_t> id = hub().Create(stream_, {.keys = {"b", end}});
    ASSERT_FALSE(id.ok());
    EXPECT_EQ(id.status().message(), "watcher range is empty");
  }
  EXPECT_EQ(hub().stats().watches, 0u);
}

TEST_F(WatchHubTest, ACancelledWatchIsGivenNothingMore) {
  Put("a", "1");
  Watch({.keys = {"a", ""}});
  Watch({.keys = {"a", ""}, .start_revision = 2});
  Put("a", "2");
  hub().Cancel(stream_, 0);
  hub().Cancel(stream_, 1);
  EXPECT_THAT(Given(), IsEmpty());
  EXPECT_EQ(hub().stats().watches, 0u);
  EXPECT_EQ(hub().stats().behind, 0u);
}

TEST_F(WatchHubTest, AFullStreamGoesOnWhereItStopped) {
  Watch({.keys = {"a", ""}});
  Watch({.keys = {"b", ""}});
  receiver_.MakeRoom(1);
  for (int i = 2; i <= 4; ++i) {
    Put("a", std::to_string(i));
    harness_.Run();
  }
  EXPECT_THAT(receiver_.TakeText(), ElementsAre("0: put a=2 @2 | 2"));
  EXPECT_EQ(hub().stats().behind, 1u);  // "b" has missed nothing
  receiver_.MakeRoom(SIZE_MAX);
  hub().Resume(stream_);
  EXPECT_THAT(Given(), ElementsAre("0: put a=3 @3, put a=4 @4 | 4"));
  EXPECT_EQ(hub().stats().behind, 0u);
  Put("b", "5");
  EXPECT_THAT(Given(), ElementsAre("1: put b=5 @5 | 5"));
}

TEST_F(WatchHubTest, AFullStreamDoesNotHoldUpOthers) {
  TestReceiver slow;
  slow.MakeRoom(0);
  const WatchStreamId stream = hub().Open(&slow);
  ASSERT_TRUE(hub().Create(stream, {.keys = {"a", ""}}).ok());
  Watch({.keys = {"a", ""}});
  for (int i = 2; i <= 4; ++i) {
    Put("a", std::to_string(i));
    EXPECT_THAT(Given(), ElementsAre("0: put a=" + std::to_string(i) + " @" + std::to_string(i) +
                                     " | " + std::to_string(i)));
  }
  EXPECT_EQ(slow.refusals, 1);
  hub().Close(stream);
}

TEST_F(WatchHubTest, AnEventIsEncodedOnceForAll) {
  TestReceiver other;
  const WatchStreamId stream = hub().Open(&other);
  Watch({.keys = {"a", ""}});
  Watch({.keys = {"a", "b"}});
  ASSERT_TRUE(hub().Create(stream, {.keys = {"a", ""}}).ok());
  Put("a", "1");
  harness_.Run();
  ASSERT_EQ(receiver_.encoded_at.size(), 2u);
  ASSERT_EQ(other.encoded_at.size(), 1u);
  EXPECT_EQ(receiver_.encoded_at[0], receiver_.encoded_at[1]);
  EXPECT_EQ(receiver_.encoded_at[0], other.encoded_at[0]);
  hub().Close(stream);
}

TEST_F(WatchHubTest, AClosedStreamIsCalledNoMore) {
  TestReceiver other;
  const WatchStreamId stream = hub().Open(&other);
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(hub().Create(stream, {.keys = {"a", ""}}).ok());
  }
  Put("a", "1");
  hub().Close(stream);
  harness_.Run();
  EXPECT_THAT(other.TakeText(), IsEmpty());
  EXPECT_EQ(hub().stats().watches, 0u);
  EXPECT_EQ(hub().stats().streams, 1u);
}

TEST_F(WatchHubTest, AStreamMayBeClosedWhileItIsCalled) {
  TestReceiver other;
  const WatchStreamId stream = hub().Open(&other);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(hub().Create(stream, {.keys = {"a", ""}}).ok());
  other.on_given = [&] { hub().Close(stream); };
  Put("a", "1");
  harness_.Run();
  EXPECT_EQ(other.Take().size(), 1u);
  EXPECT_EQ(hub().stats().watches, 0u);
}

TEST_F(WatchHubTest, ProgressOnceAllHaveEverything) {
  hub().RequestProgress(stream_);  // no watch: no answer
  EXPECT_THAT(Given(), IsEmpty());
  Put("a", "1");
  Watch({.keys = {"b", ""}});
  Watch({.keys = {"a", ""}, .start_revision = 2});
  hub().RequestProgress(stream_);
  Put("a", "2");
  EXPECT_THAT(Given(), ElementsAre("1: put a=1 @2, put a=2 @3 | 3", "-1: progress | 3"));
  hub().RequestProgress(stream_);
  hub().RequestProgress(stream_);
  Put("x", "");
  EXPECT_THAT(Given(), ElementsAre("-1: progress | 4"));
}

TEST_F(WatchHubTest, NoProgressForAStreamWithAWatchOfTheFuture) {
  Watch({.keys = {"a", ""}});
  const int64_t future = Watch({.keys = {"b", ""}, .start_revision = 10});
  hub().RequestProgress(stream_);
  EXPECT_THAT(Given(), IsEmpty());
  hub().Cancel(stream_, future);
  hub().RequestProgress(stream_);
  EXPECT_THAT(Given(), ElementsAre("-1: progress | 1"));
}

TEST_F(WatchHubTest, ProgressWaitsForRoom) {
  Watch({.keys = {"a", ""}});
  receiver_.MakeRoom(0);
  Put("a", "1");
  hub().RequestProgress(stream_);
  EXPECT_THAT(Given(), IsEmpty());
  receiver_.MakeRoom(1);
  hub().Resume(stream_);
  EXPECT_THAT(Given(), ElementsAre("0: put a=1 @2 | 2"));
  EXPECT_TRUE(receiver_.refused());
  receiver_.MakeRoom(SIZE_MAX);
  hub().Resume(stream_);
  EXPECT_THAT(Given(), ElementsAre("-1: progress | 2"));
}

TEST_F(WatchHubTest, PeriodicProgressOnlyToTheQuiet) {
  Watch({.keys = {"a", ""}, .progress = true});
  Watch({.keys = {"b", ""}, .progress = true});
  Watch({.keys = {"b", ""}});
  Watch({.keys = {"b", ""}, .start_revision = 99, .progress = true});
  Put("a", "1");
  EXPECT_THAT(Given(), ElementsAre("0: put a=1 @2 | 2"));
  hub().NotifyProgress(stream_);
  EXPECT_THAT(Given(), ElementsAre("1: progress | 2"));
  hub().NotifyProgress(stream_);
  EXPECT_THAT(Given(), ::testing::UnorderedElementsAre("0: progress | 2", "1: progress | 2"));
}

TEST_F(WatchHubTest, WithoutWatchesTheTurnIsNotAskedFor) {
  harness_.Run();
  Put("a", "1");
  EXPECT_EQ(hub().stats().position, 2);
  Watch({.keys = {"a", ""}});
  Put("a", "2");
  EXPECT_THAT(Given(), ElementsAre("0: put a=2 @3 | 3"));
}

TEST_F(WatchHubTest, AStartThatIsCompactedEndsTheWatch) {
  for (int i = 2; i <= 6; ++i) Put("a", std::to_string(i));
  Compact(5);
  Watch({.keys = {"a", ""}, .start_revision = 4});
  Watch({.keys = {"a", ""}, .start_revision = 5});
  EXPECT_THAT(Given(),
              ::testing::UnorderedElementsAre("0: compacted | 5", "1: put a=5 @5, put a=6 @6 | 6"));
  EXPECT_FALSE(hub().Cancel(stream_, 0));
  EXPECT_EQ(Watch({.keys = {"a", ""}, .id = 77}), 77);
}

TEST_F(WatchHubTest, ACompactionInTheSameTurnTakesNothingFromTheSynced) {
  Watch({.keys = {"a", ""}, .prev_kv = true});
  for (int i = 2; i <= 6; ++i) Put("a", std::to_string(i));
  Compact(6);
  Put("a", "7");
  EXPECT_THAT(Given(), ElementsAre("0: put a=2 @2, put a=3 @3 was 2, put a=4 @4 was 3, put a=5 @5 "
                                   "was 4, put a=6 @6 was 5, put a=7 @7 was 6 | 7"));
}

TEST_F(WatchHubTest, ACompactionWithinAGapTakesNothingFromTheSynced) {
  Watch({.keys = {"a", ""}});
  EXPECT_THAT(Given(), ElementsAre());
  WriteTxn& txn = harness_.store().Begin(harness_.h().next());
  txn.SkipTo(9);
  ASSERT_TRUE(txn.Compact(7).ok());
  txn.Commit();
  Put("a", "1");
  EXPECT_THAT(Given(), ElementsAre("0: put a=1 @10 | 10"));
}

// This hub gives out little in each turn.
class SlowHubTest : public WatchHubTest {
 protected:
  SlowHubTest()
      : WatchHubTest({.slice_steps = 8, .lagging_revisions = 1'000'000, .pass_bytes = 2048}) {}
};

// A compaction gives nothing out itself, however much the synced watches still lack. They must get
// all of it, with what it replaced, and then the files are cleaned.
TEST_F(SlowHubTest, ACompactionHoldsWhatIsOnItsWay) {
  constexpr int kWatches = 5, kPuts = 1000, kCompacted = 900;
  for (int i = 0; i < kWatches; ++i) Watch({.keys = {"a", ""}, .prev_kv = true});
  for (int i = 2; i < 2 + kPuts; ++i) Put("a", std::to_string(i));
  Compact(kCompacted);
  harness_.store().RemoveHidden();
  EXPECT_THAT(receiver_.Take(), IsEmpty()) << "nothing is given out while an entry is applied";
  EXPECT_EQ(hub().stats().position, 1);
  Watch({.keys = {"a", ""}, .start_revision = 500});  // below the compacted revision: too late

  std::vector<int> seen(kWatches, 2);
  int compacted = 0;
  const auto take = [&] {
    for (const auto& given : receiver_.Take()) {
      compacted += given.kind == mvcc::Given::kCompacted && given.watch_id == kWatches ? 1 : 0;
      for (const mvccpb::Event& event : given.events) {
        int& next = seen[static_cast<size_t>(given.watch_id)];
        ASSERT_EQ(event.kv().mod_revision(), next);
        ASSERT_EQ(event.has_prev_kv(), next > 2);
        ASSERT_EQ(event.prev_kv().value(), next > 2 ? std::to_string(next - 1) : "");
        ++next;
      }
    }
  };
  // Moves all changes to the files. There, nothing that is hidden is left unless it is held.
  int behind = 0;
  for (int i = 0; i < 100'000 && hub().stats().position < 1 + kPuts; ++i) {
    if (i % 10 == 0) Put("b", "x"), harness_.store().Flush();
    harness_.h().world().RunFor(env::microseconds(10));
    behind += hub().stats().position < kCompacted ? 1 : 0;
    EXPECT_TRUE(hub().stats().position >= kCompacted ||
                harness_.store().removed_revision() < kCompacted);
    take();
  }
  EXPECT_GT(behind, 10) << "the changes were given out too fast for this test";
  harness_.Run(env::seconds(10));
  take();
  for (const int next : seen) EXPECT_EQ(next, 2 + kPuts);
  EXPECT_EQ(compacted, 1);
  EXPECT_EQ(harness_.store().removed_revision(), kCompacted);
}

// There is one compaction after another, while the hub never quite catches up. Each one releases
// what has been given out.
TEST_F(SlowHubTest, AHoldMovesWithEachCompaction) {
  Watch({.keys = {"a", ""}});
  int next = 2;
  for (int round = 0; round < 50; ++round) {
    for (int i = 0; i < 100; ++i) Put("a", "x");
    Compact(harness_.store().revision());
    harness_.store().Flush();
    harness_.h().world().RunFor(env::milliseconds(round % 3));
    for (const auto& given : receiver_.Take()) {
      for (const mvccpb::Event& event : given.events) ASSERT_EQ(event.kv().mod_revision(), next++);
    }
  }
  harness_.Run(env::seconds(10));
  for (const auto& given : receiver_.Take()) {
    for (const mvccpb::Event& event : given.events) ASSERT_EQ(event.kv().mod_revision(), next++);
  }
  EXPECT_EQ(next, 2 + 50 * 100);
  harness_.store().RemoveHidden();
  harness_.Run(env::seconds(10));
  EXPECT_EQ(harness_.store().removed_revision(), harness_.store().compacted_revision());
}

TEST_F(WatchHubTest, ACompactionWhileAllAreBehind) {
  receiver_.MakeRoom(0);
  Watch({.keys = {"a", ""}});
  for (int i = 2; i <= 4; ++i) Put("a", std::to_string(i));
  harness_.Run();
  for (int i = 5; i <= 7; ++i) Put("a", std::to_string(i));
  Compact(6);
  Watch({.keys = {"b", ""}, .start_revision = 7});
  Put("b", "8");
  receiver_.MakeRoom(SIZE_MAX);
  hub().Resume(stream_);
  EXPECT_THAT(Given(), ::testing::UnorderedElementsAre("0: compacted | 6", "1: put b=8 @8 | 8"));
}

TEST_F(WatchHubTest, CatchingUpReadsOnlyTheValuesOfWatchedKeys) {
  for (int i = 0; i < 2000; ++i) Put(i == 1500 ? "a" : "other", "v");
  harness_.h().FlushAll();
  const int& reads = harness_.h().counts().gets[static_cast<size_t>(Family::kVersions)];
  const int before = reads;
  Watch({.keys = {"a", ""}, .start_revision = 2});
  EXPECT_THAT(Given(), ElementsAre(::testing::StartsWith("0: put a=v @1502 |")));
  EXPECT_EQ(reads - before, 1);
  EXPECT_EQ(hub().stats().behind, 0u);
}

// Files that cannot be read after `broken` is set.
class BrokenFiles final : public ForwardingFiles {
 public:
  BrokenFiles(std::unique_ptr<SortedFiles> files, const bool* broken)
      : ForwardingFiles(std::move(files)), broken_(broken) {}
  Result<bool> Get(Family family, std::string_view key, std::string* value) override {
    if (*broken_) return Status(StatusCode::kInternal, "the disk has failed");
    return ForwardingFiles::Get(family, key, value);
  }

 private:
  const bool* const broken_;
};

TEST(WatchHubFailureTest, ChangesThatCannotBeReadAreToldAndNothingFollows) {
  bool broken = false;
  HubHarness harness(1, {}, {}, [&](std::unique_ptr<SortedFiles> files) {
    return std::make_unique<BrokenFiles>(std::move(files), &broken);
  });
  TestReceiver receiver;
  const WatchStreamId stream = harness.hub().Open(&receiver);
  for (int i = 2; i <= 6; ++i) harness.Put("a", std::to_string(i));
  harness.h().FlushAll();
  broken = true;
  ASSERT_TRUE(harness.hub().Create(stream, {.keys = {"a", ""}, .start_revision = 3}).ok());
  harness.Run();
  EXPECT_EQ(harness.failure.message(), "the disk has failed");
  ASSERT_TRUE(harness.hub().Create(stream, {.keys = {"a", ""}}).ok());
  harness.Put("a", "7");
  harness.Run();
  EXPECT_THAT(receiver.TakeText(), IsEmpty());
  harness.hub().Close(stream);
  harness.Run();
}

// Sending each hand-over takes a tenth of a millisecond at the end of the turn.
class ManyWatchersTest : public WatchHubTest {
 protected:
  ManyWatchersTest() : WatchHubTest({.many_watches = 10}) {
    receiver_.on_given = [this] {
      for (int i = 0; i < 100; ++i) harness_.h().host().process()->AtTurnEnd([] {});
    };
  }
  // Makes a put every 100 us. Returns the number of events in each hand-over to the first watch.
  std::vector<size_t> Batches(int puts) {
    std::vector<size_t> batches;
    const auto take = [&] {
      for (const mvcc::Given& given : receiver_.Take()) {
        if (given.watch_id == 0) batches.push_back(given.events.size());
      }
    };
    for (int i = 0; i < puts; ++i) {
      Put("a", "1");
      harness_.Run(env::microseconds(100));
      take();
    }
    harness_.Run(env::milliseconds(30));
    take();
    return batches;
  }
};

TEST_F(ManyWatchersTest, AfterAHandOverToManyTheHubRestsAsLongAsThatTook) {
  for (int i = 0; i < 10; ++i) Watch({.keys = {"a", ""}});
  // Each hand-over takes a millisecond, and a rest of the same length follows. So about twenty puts
  // go out together.
  const std::vector<size_t> batches = Batches(200);
  EXPECT_EQ(std::accumulate(batches.begin(), batches.end(), size_t{0}), 200u);
  EXPECT_EQ(batches.front(), 1u) << "the first event after a pause does not wait";
  EXPECT_THAT(batches.size(), ::testing::AllOf(::testing::Ge(9u), ::testing::Le(13u)));
}

TEST_F(ManyWatchersTest, AfterOneToFewItDoesNotRest) {
  for (int i = 0; i < 2; ++i) Watch({.keys = {"a", ""}});
  EXPECT_GT(Batches(200).size(), 60u);
}

TEST_F(ManyWatchersTest, ProgressAskedForInARestComesBehindTheEventsBeforeIt) {
  for (int i = 0; i < 10; ++i) Watch({.keys = {"a", ""}});
  Put("a", "1");
  harness_.Run(env::microseconds(1100));
  ASSERT_EQ(receiver_.Take().size(), 10u);
  Put("a", "2");
  hub().RequestProgress(stream_);
  harness_.Run(env::microseconds(100));
  EXPECT_THAT(receiver_.TakeText(), IsEmpty());
  const std::vector<std::string> given = Given();
  ASSERT_EQ(given.size(), 11u);
  EXPECT_EQ(given.back(), "-1: progress | 3");
}

class SmallSlicesTest : public WatchHubTest {
 protected:
  static WatchHubOptions Small() {
    WatchHubOptions options;
    options.slice_steps = 3;
    options.pass_bytes = 1;
    options.cohorts = 2;
    options.cohort_span = 10;
    return options;
  }
  SmallSlicesTest() : WatchHubTest(Small()) {}
};

TEST_F(SmallSlicesTest, WhoHasLittleToCatchUpDoesNotWaitForWhoHasMuch) {
  for (int i = 0; i < 500; ++i) Put("a", "v");
  for (int i = 0; i < 6; ++i) Watch({.keys = {"a", ""}, .start_revision = 2 + i * 50});
  const int64_t near = Watch({.keys = {"a", ""}, .start_revision = 500});
  size_t before_near = 0;
  bool seen = false;
  for (int i = 0; i < 100 && !seen; ++i) {
    harness_.Run(env::microseconds(20));
    for (const mvcc::Given& given : receiver_.Take()) {
      seen = seen || given.watch_id == near;
      if (!seen) ++before_near;
    }
  }
  EXPECT_TRUE(seen);
  EXPECT_LT(before_near, 100u);
  harness_.Run(env::milliseconds(50));
  EXPECT_EQ(hub().stats().behind, 0u);
}

// A slice has room for three hand-overs, but only for one with this many bytes.
TEST_F(SmallSlicesTest, LargeEventsAreHandedOutOverMoreTurns) {
  for (int i = 0; i < 9; ++i) Watch({.keys = {"a", ""}});
  const auto most_in_a_turn = [&](const std::string& value) {
    Put("a", value);
    size_t given = 0, most = 0;
    for (int i = 0; i < 1000 && given < 9; ++i) {
      harness_.Run(env::microseconds(1));
      const size_t in_turn = receiver_.Take().size();
      given += in_turn;
      most = std::max(most, in_turn);
    }
    EXPECT_EQ(given, 9u);
    return most;
  };
  EXPECT_EQ(most_in_a_turn("small"), 3u);
  EXPECT_EQ(most_in_a_turn(std::string(100'000, 'v')), 1u);
}

TEST_F(SmallSlicesTest, AWatchCancelledWhileItsEventsAreOnTheirWay) {
  for (int i = 0; i < 50; ++i) Watch({.keys = {"a", ""}});
  Put("a", "1");
  // Watches are cancelled one by one, between the slices. At some time the cursor is at one of
  // them.
  std::set<int64_t> cancelled;
  for (int i = 0; i < 50; ++i) {
    harness_.Run(env::microseconds(1));
    for (const mvcc::Given& given : receiver_.Take()) {
      EXPECT_FALSE(cancelled.contains(given.watch_id));
    }
    const int64_t id = (i * 7) % 50;
    EXPECT_TRUE(hub().Cancel(stream_, id));
    cancelled.insert(id);
    if (i % 3 == 0) Watch({.keys = {"a", ""}, .id = 1000 + i});
    if (i % 5 == 0) Put("a", "2");
  }
  harness_.Run();
  EXPECT_EQ(hub().stats().watches, 17u);
}

TEST_F(SmallSlicesTest, ALongRevisionIsGatheredInSlicesAndGivenWhole) {
  for (int i = 0; i < 300; ++i) Put("k" + std::to_string(i), "v");
  const int64_t watch = Watch({.keys = {"k", "l"}});
  const int64_t gone = Watch({.keys = {"k1", ""}});
  harness_.Run();
  receiver_.Take();
  EXPECT_EQ(harness_.h().Delete("k", "l"), 300);
  const int64_t revision = harness_.store().revision();
  std::map<int64_t, std::vector<size_t>> given;  // events of that revision, by watch, by call
  int64_t late = 0, next = 0;
  int turns = 0;
  for (; given[watch].empty() && turns < 10'000; ++turns) {
    if (turns == 20) {
      EXPECT_TRUE(hub().Cancel(stream_, gone));
      late = Watch({.keys = {"k", "l"}, .start_revision = revision});
      next = Watch({.keys = {"k", "l"}});
      Put("k1", "later");
    }
    harness_.Run(env::microseconds(1));
    for (const mvcc::Given& g : receiver_.Take()) {
      given[g.watch_id].push_back(g.events.size());
    }
  }
  EXPECT_GT(turns, 50) << "the loop turns in between";
  EXPECT_THAT(given[watch], ElementsAre(300u));
  harness_.Run(env::milliseconds(20));
  for (const mvcc::Given& g : receiver_.Take()) given[g.watch_id].push_back(g.events.size());
  EXPECT_THAT(given[watch], ElementsAre(300u, 1u));
  EXPECT_THAT(given[late], ElementsAre(300u, 1u));
  EXPECT_THAT(given[next], ElementsAre(1u));
  EXPECT_THAT(given[gone], IsEmpty());
}

}  // namespace
}  // namespace cairn::mvcc::watch_hub_test
