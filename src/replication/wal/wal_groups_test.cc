// Many groups in one log. wal_sim_test.cc adds crashes at every moment.
#include <gtest/gtest.h>

#include "src/replication/wal/format.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::wal::wal_groups_test {
namespace {

constexpr char kFirst[] = "wal/0000000000000001.wal";
constexpr GroupId kSecond(2);

class WalGroupsTest : public ::testing::Test, public testing::LogFixture {
 protected:
  WalGroupsTest() {
    options.segment_bytes = kMinSegmentBytes;
    options.go_on_without_data = true;
    Open();
  }
  // The first group writes about this many segments, and needs none of them.
  void Churn(int segments) {
    for (int i = 0; i < 4 * segments; ++i) {
      Put(1, {Entry(1, ++written_, std::string(4500, 'x'))});
      wal->Cut(kFirstGroup, {Term(1), LogIndex(written_)});
    }
    loop.Pass(env::seconds(1));
  }
  void Spoil(std::string_view text) {
    disk->Overwrite(kFirst, disk->Contents().at(kFirst).find(text), "?");
  }
  int VersionOnDisk() { return Recover(*disk, "wal")->version; }

 private:
  uint64_t written_ = 0;
};

TEST_F(WalGroupsTest, ATurnOfAllGroupsIsOneSync) {
  for (uint64_t group = 1; group <= 20; ++group) Append(group, {Entry(1, 1, "a")});
  loop.Settle();
  EXPECT_EQ(completed, 20);
  EXPECT_EQ(wal->stats().syncs, 1u);
}

TEST_F(WalGroupsTest, OnlyAfterManyWritesOfSeveralGroupsTheLogWaitsForMore) {
  uint64_t index = 0;
  const auto turn = [&](int entries) {
    for (int i = 0; i < entries; ++i) {
      ++index;
      for (uint64_t group = 1; group <= 3; ++group) Append(group, {Entry(1, index, "a")});
    }
    loop.Turn();
    return wal->stats().syncs;
  };
  EXPECT_EQ(turn(1), 1u);
  EXPECT_EQ(turn(11), 2u);
  EXPECT_EQ(turn(1), 2u);
  EXPECT_EQ(turn(1), 2u);
  loop.Pass(env::milliseconds(1));
  EXPECT_EQ(wal->stats().syncs, 3u);
  EXPECT_EQ(completed, 42);
}

TEST_F(WalGroupsTest, GroupsThatYieldNeitherBlockTheLoopNorMakeTheLogWait) {
  uint64_t index = 0;
  const auto append_many = [&] {
    for (int i = 0; i < 20; ++i) {
      ++index;
      for (uint64_t group = 1; group <= 2; ++group) {
        wal->Append({GroupId(group), {}, {Entry(1, index, "a")}, true, {}, /*yields=*/true},
                    [](const Status&) {});
      }
    }
  };
  append_many();
  loop.Turn();
  EXPECT_EQ(wal->stats().syncs, 0u);
  EXPECT_TRUE(loop.Work("wal-write"));
  append_many();
  Append(3, {Entry(1, 1, "quiet")});
  loop.Turn();
  EXPECT_EQ(completed, 0);
  EXPECT_TRUE(loop.Work("wal-write"));
  loop.Turn();
  EXPECT_EQ(completed, 1);
}

TEST_F(WalGroupsTest, AQuietGroupPassesLargeWritesThatYieldButNotTwiceInARow) {
  std::string order;
  for (uint64_t i = 1; i <= 20; ++i) {
    wal->Append({kFirstGroup, {}, {Entry(1, i, std::string(4000, 'x'))}, true, {}, /*yields=*/true},
                [&](const Status&) { order += 'b'; });
  }
  wal->Append({kSecond, {}, {Entry(1, 1, "a")}}, [&](const Status&) {
    order += 'q';
    wal->Append({kSecond, {}, {Entry(1, 2, "a")}}, [&](const Status&) { order += 'q'; });
  });
  Reopen();
  EXPECT_EQ(order.substr(0, 2), "qb");
  EXPECT_EQ(ReadAll(1).size(), 20u);
  EXPECT_EQ(ReadAll(2).size(), 2u);
}

TEST_F(WalGroupsTest, ASmallWriteOvertakesTheQueueOfAnotherGroup) {
  for (uint64_t i = 1; i <= 10; ++i) Append(1, {Entry(1, i, std::string(5000, 'x'))});
  Append(1, {Entry(1, 11, "keeps its place")});
  int before = -1;
  wal->Append({kSecond, {}, {Entry(1, 1, "a")}}, [&](const Status&) { before = completed; });
  Reopen();
  EXPECT_EQ(before, 1);
  EXPECT_EQ(ReadAll(1).size(), 11u);
}

TEST_F(WalGroupsTest, ACompletionMayCloseAGroupOfTheSameRecord) {
  bool closed = false;
  wal->Append({kFirstGroup, HardState(1, 0, 0), {}}, [&](const Status&) {
    wal->Close(kSecond, [&](const Status& s) { closed = s.ok(); });
  });
  Put(2, {Entry(3, 1, "a")}, HardState(3, 7, 0));
  EXPECT_TRUE(closed);
  EXPECT_EQ(completed, 0);
  EXPECT_EQ(wal->Recovered(kSecond).hard_state, HardState(3, 7, 0));
  EXPECT_EQ(ReadAll(2), std::vector{Entry(3, 1, "a")});
}

TEST_F(WalGroupsTest, OnlyASecondGroupRaisesTheVersion) {
  Churn(2);
  wal->Close(kFirstGroup, Counting());
  wal->End(kSecond, Counting());
  loop.Settle();
  EXPECT_EQ(VersionOnDisk(), 1);
  Put(2, {}, HardState(1, 0, 0));
  EXPECT_EQ(VersionOnDisk(), 2);
  Reopen();
  Churn(3);
  EXPECT_EQ(VersionOnDisk(), 2);
}

TEST_F(WalGroupsTest, AnEndedGroupReleasesItsSegmentsAndMayBeginAgain) {
  Put(2, {Entry(5, 1, std::string(9000, 'b'))}, HardState(5, 1, 1));
  Churn(6);
  EXPECT_GE(wal->stats().segments, 6u) << "it is too large to be carried";
  EXPECT_EQ(wal->ReachOf(kSecond).bytes, wal->stats().retained_bytes);
  EXPECT_EQ(wal->ReachOf(kSecond).oldest_until, LogIndex(1));
  wal->End(kSecond, Counting());
  Reopen();
  EXPECT_EQ(wal->stats().segments, 1u);
  EXPECT_EQ(wal->Groups(), std::vector{kFirstGroup});
  Put(2, {Entry(1, 1, "new")}, HardState(1, 0, 0));
  Reopen();
  EXPECT_EQ(ReadAll(2), std::vector{Entry(1, 1, "new")});
}

TEST_F(WalGroupsTest, AQuietGroupHoldsNoOldSegment) {
  Put(2, {Entry(1, 1, "cut"), Entry(1, 2, "b"), Entry(1, 3, "replaced")});
  Put(2, {Entry(2, 3, "c")}, HardState(2, 1, 2));
  wal->Cut(kSecond, {Term(1), LogIndex(1)});
  for (int i = 0; i < 10; ++i) {
    Churn(1);
    EXPECT_LE(wal->stats().segments, 2u);
    Reopen();
    EXPECT_EQ(ReadAll(2), (std::vector{Entry(1, 2, "b"), Entry(2, 3, "c")}));
  }
}

TEST_F(WalGroupsTest, DamagedEntriesAreCarriedOnlyOnceTheyAreMended) {
  const std::vector entries = {Entry(1, 1, "a"), Entry(1, 2, "fragile"), Entry(1, 3, "c")};
  Put(2, entries);
  Spoil("fragile");
  Churn(4);
  EXPECT_EQ(wal->Lost(kSecond), std::vector{entries[1].id()});
  ASSERT_TRUE(wal->Mend(kSecond, entries[1], Counting()));
  Churn(2);
  Reopen();
  EXPECT_LE(wal->stats().segments, 2u);
  EXPECT_EQ(ReadAll(2), entries);
}

TEST_F(WalGroupsTest, DamageEndsWithItsGroup) {
  Put(2, {Entry(1, 1, "first")});
  Append(2, {Entry(1, 2, "beside the end")});
  wal->End(kSecond, Counting());
  loop.Settle();
  Spoil("first");
  Spoil("beside the end");
  Reopen();
  EXPECT_TRUE(wal->Groups().empty());
  Put(2, {Entry(1, 1, "new")});
  wal->Check({}, 1 << 20, [](const Result<CheckPlace>& next) { EXPECT_TRUE(next.ok()); });
  loop.Settle();
  EXPECT_TRUE(wal->Lost(kSecond).empty());
}

TEST_F(WalGroupsTest, AGroupMayEndWhileItIsMended) {
  Put(2, {Entry(1, 1, "fragile")});
  Spoil("fragile");
  Reopen();
  ASSERT_TRUE(wal->Mend(kSecond, Entry(1, 1, "fragile"), [](const Status&) { ADD_FAILURE(); }));
  wal->End(kSecond, Counting());
  loop.Settle();
  EXPECT_EQ(completed, 2);
}

TEST_F(WalGroupsTest, TheLargestEntryFitsBesideTheMostGroups) {
  const uint64_t most = wal->max_groups();
  const std::string largest(wal->max_entry_bytes(), 'x');
  for (uint64_t group = 1; group <= most; ++group) Append(group, {Entry(1, 1, "a")});
  Put(1, {Entry(1, 2, largest)});
  for (uint64_t group = 1; group <= most; ++group) wal->Cut(GroupId(group), {Term(1), LogIndex(1)});
  Put(1, {Entry(1, 3, largest)}, HardState(1, 1, 1));
  Reopen();
  EXPECT_EQ(wal->Groups().size(), most);
}

}  // namespace
}  // namespace cairn::wal::wal_groups_test
