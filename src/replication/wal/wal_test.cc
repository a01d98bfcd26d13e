// The log as its users see it: it returns what was written, in order, after restarts and with
// failing disks.
#include "src/replication/wal/wal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/replication/wal/format.h"
#include "src/replication/wal/record_builder.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::wal::wal_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::LogFixture;
using ::testing::Pair;

class WalTest : public ::testing::Test, public LogFixture {};

TEST_F(WalTest, NewLogIsEmpty) {
  Open();
  EXPECT_TRUE(wal->Groups().empty());
  EXPECT_EQ(wal->Recovered(kFirstGroup).log, raft::LogShape{});
  Reopen();
  EXPECT_TRUE(wal->Groups().empty());
}

TEST_F(WalTest, WritesComeBackAfterARestart) {
  Open();
  Put(1, {Entry(1, 1, "a"), Entry(1, 2, "")}, HardState(1, 7, 0));
  Put(2, {}, HardState(5, 3, 0));
  Put(1, {Entry(2, 3, "ccc")}, HardState(2, 7, 1));
  Reopen();
  EXPECT_THAT(wal->Groups(), ElementsAre(GroupId(1), GroupId(2)));
  const GroupState one = wal->Recovered(GroupId(1));
  EXPECT_EQ(one.hard_state, HardState(2, 7, 1));
  EXPECT_EQ(one.log.last, LogIndex(3));
  EXPECT_THAT(one.log.runs, ElementsAre(raft::TermRun{Term(1), LogIndex(1)},
                                        raft::TermRun{Term(2), LogIndex(3)}));
  EXPECT_EQ(wal->Recovered(GroupId(2)).hard_state, HardState(5, 3, 0));
  EXPECT_THAT(ReadAll(1), ElementsAre(Entry(1, 1, "a"), Entry(1, 2, ""), Entry(2, 3, "ccc")));
}

TEST_F(WalTest, BufferedEntriesAreRead) {
  Open();
  Put(1, {Entry(1, 1, "a"), Entry(1, 2, "b"), Entry(1, 3, "c")}, HardState(1, 0, 0));
  Append(1, {Entry(2, 3, "C"), Entry(2, 4, "D")}, HardState(2, 0, 0));
  Append(1, {Entry(3, 4, "dd")}, HardState(3, 0, 0));
  newest = LogIndex(4);
  EXPECT_THAT(ReadAll(1),
              ElementsAre(Entry(1, 1, "a"), Entry(1, 2, "b"), Entry(2, 3, "C"), Entry(3, 4, "dd")));
  loop.Settle();
  EXPECT_THAT(ReadAll(1),
              ElementsAre(Entry(1, 1, "a"), Entry(1, 2, "b"), Entry(2, 3, "C"), Entry(3, 4, "dd")));
  Reopen();
  EXPECT_THAT(ReadAll(1),
              ElementsAre(Entry(1, 1, "a"), Entry(1, 2, "b"), Entry(2, 3, "C"), Entry(3, 4, "dd")));
}

TEST_F(WalTest, ReadStopsAtMaxBytesButGivesOne) {
  Open();
  Put(1, {Entry(1, 1, "aaaa"), Entry(1, 2, "bbbb"), Entry(1, 3, "cccc")});
  Append(1, {Entry(1, 4, "dddd")});
  const auto read = [&](uint64_t first, size_t max) {
    return wal->Read(GroupId(1), LogIndex(first), LogIndex(4), max).value().size();
  };
  EXPECT_EQ(read(1, 0), 1u);
  EXPECT_EQ(read(1, 8), 2u);
  EXPECT_EQ(read(2, 11), 2u);
  EXPECT_EQ(read(3, 8), 2u);
  EXPECT_EQ(read(1, 100), 4u);
}

TEST_F(WalTest, CompletionsAreInOrderAndNeverInsideAppend) {
  Open();
  std::vector<int> order;
  bool inside = false;
  for (int i = 0; i < 3; ++i) {
    inside = true;
    wal->Append({GroupId(1), std::nullopt, {Entry(1, i + 1, "x")}, i != 1},
                [&, i](const Status& s) {
                  EXPECT_TRUE(s.ok());
                  EXPECT_FALSE(inside);
                  order.push_back(i);
                });
    inside = false;
  }
  loop.Settle();
  EXPECT_THAT(order, ElementsAre(0, 1, 2));
  EXPECT_EQ(wal->stats().syncs, 1u);
}

TEST_F(WalTest, WritesThatArriveDuringASyncShareTheNextOne) {
  options.inline_sync_bytes = 0;
  Open();
  Append(1, {Entry(1, 1, "a")});
  loop.Turn();  // the worker has it now
  for (int i = 2; i < 10; ++i) {
    Append(1, {Entry(1, i, "b")});
    loop.Turn();
  }
  EXPECT_EQ(completed, 0);
  loop.Settle();
  EXPECT_EQ(completed, 9);
  EXPECT_EQ(wal->stats().syncs, 2u);
}

TEST_F(WalTest, OtherTurnEndTasksRunBeforeAnInlineSync) {
  Open();
  bool flushed = false, checked = false;
  wal->Append({GroupId(1), std::nullopt, {Entry(1, 1, "a")}, true}, [](const Status&) {});
  loop.AtTurnEnd([&] { flushed = true; });
  disk->on_change = [&](std::string_view kind, const std::string&) {
    if (kind == "sync") checked = flushed;
    return OkStatus();
  };
  loop.Turn();
  EXPECT_TRUE(checked);
}

TEST_F(WalTest, WritesWithoutSyncWaitForTheNextOrForIdleTime) {
  Open();
  wal->Append({GroupId(1), HardState(1, 0, 0), {}, false}, Counting());
  loop.Settle();
  EXPECT_EQ(completed, 0);
  EXPECT_EQ(wal->stats().syncs, 0u);
  Append(1, {Entry(1, 1, "a")});
  loop.Settle();
  EXPECT_EQ(completed, 2);
  wal->Append({GroupId(1), HardState(1, 0, 1), {}, false}, Counting());
  loop.Pass(env::milliseconds(200));
  EXPECT_EQ(completed, 3);
  EXPECT_EQ(loop.timers(), 0u) << "an idle log stays idle";
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).hard_state, HardState(1, 0, 1));
}

TEST_F(WalTest, SegmentsAreSwitchedRecycledAndBounded) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  for (uint64_t i = 1; i <= 400; ++i) {
    Put(1, {Entry(1, i, std::string(900, static_cast<char>('a' + i % 26)))},
        HardState(1, 0, i - 1));
    if (i > 40) wal->Cut(GroupId(1), {Term(1), LogIndex(i - 40)});
    if (i % 50 == 7) {
      Reopen();
      ASSERT_EQ(wal->Recovered(GroupId(1)).log.last, LogIndex(i));
    }
  }
  loop.Pass(env::seconds(1));
  EXPECT_LE(wal->stats().segments, 5u);
  EXPECT_LE(disk->names().size(), 5u + 1 + 1 + options.spare_segments)
      << "segments, next, log, spares";
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).log.base, (raft::EntryId{Term(1), LogIndex(360)}));
  const auto all = ReadAll(1);
  ASSERT_EQ(all.size(), 40u);
  EXPECT_EQ(all[0].index, LogIndex(361));
}

TEST_F(WalTest, AnIdleGroupDoesNotPinSegmentsOnceItIsCut) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  Put(9, {Entry(1, 1, "idle")}, HardState(1, 4, 1));
  wal->Cut(GroupId(9), {Term(1), LogIndex(1)});
  for (uint64_t i = 1; i <= 200; ++i) {
    Put(1, {Entry(1, i, std::string(900, 'x'))});
    wal->Cut(GroupId(1), {Term(1), LogIndex(i)});
  }
  Reopen();
  EXPECT_EQ(wal->stats().segments, 1u);
  EXPECT_EQ(wal->Recovered(GroupId(9)).hard_state, HardState(1, 4, 1));
  EXPECT_EQ(wal->Recovered(GroupId(9)).log.base, (raft::EntryId{Term(1), LogIndex(1)}));
}

TEST_F(WalTest, EachGroupIsToldWhatItTakesItself) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  const GroupId large(1), small(2), unknown(3);
  for (uint64_t i = 1; i <= 200; ++i) {
    Append(small.value, {Entry(1, i, std::string(100, 's'))});
    Put(large.value, {Entry(1, i, std::string(1500, 'l'))});
  }
  const auto both = static_cast<double>(wal->stats().bytes_written);
  const auto all_of_large = static_cast<double>(wal->RetainedBytes(large));
  const auto all_of_small = static_cast<double>(wal->RetainedBytes(small));
  EXPECT_NEAR(all_of_large + all_of_small, both, both / 20);
  EXPECT_GT(all_of_large, 5 * all_of_small);
  EXPECT_EQ(wal->RetainedBytes(unknown), 0u);

  wal->Cut(small, {Term(1), LogIndex(200)});
  EXPECT_EQ(wal->RetainedBytes(small), 0u);
  EXPECT_GE(static_cast<double>(wal->WrittenBytes(small)), all_of_small) << "more, if carried";
  EXPECT_EQ(static_cast<double>(wal->WrittenBytes(large)), all_of_large);
  EXPECT_EQ(static_cast<double>(wal->RetainedBytes(large)), all_of_large);
  wal->Cut(large, {Term(1), LogIndex(100)});
  const auto half = static_cast<double>(wal->RetainedBytes(large));
  EXPECT_NEAR(half, all_of_large / 2, all_of_large / 10);
  loop.Pass(env::seconds(1));
  Reopen();
  EXPECT_EQ(wal->RetainedBytes(small), 0u);
  EXPECT_NEAR(static_cast<double>(wal->RetainedBytes(large)), half, half / 20);
}

TEST_F(WalTest, ACutOfEntriesThatAreNotWrittenYetKeepsWhatTheDiskNeeds) {
  Open();
  Put(1, {Entry(1, 1, "a"), Entry(1, 2, "b")});
  Append(1, {Entry(1, 3, "c")});
  wal->Cut(GroupId(1), {Term(1), LogIndex(3)});
  Put(2, {Entry(1, 1, "z")});
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).log.base.index, LogIndex(3));
}

TEST_F(WalTest, ACutAtAnEntryWhoseOverwriteWaitsIsNotWrittenBeforeIt) {
  options.inline_sync_bytes = 0;
  Open();
  Put(1, {Entry(1, 1, "a"), Entry(1, 2, "b"), Entry(1, 3, "c")});
  // More than one record can hold, so that the overwrite is not in the first one.
  Append(2, {Entry(1, 1, std::string(15 << 10, 'x'))});
  Append(1, {Entry(2, 2, std::string(15 << 10, 'y'))});
  wal->Cut(GroupId(1), {Term(2), LogIndex(2)});
  loop.Turn();
  ASSERT_TRUE(loop.Work("wal-write"));
  Open();  // as if the process had stopped here
  const raft::LogShape log = wal->Recovered(GroupId(1)).log;
  EXPECT_EQ(log.base.index, LogIndex(0));
  EXPECT_EQ(log.last, LogIndex(3));
}

TEST_F(WalTest, ASnapshotResetsTheLog) {
  Open();
  Put(1, {Entry(1, 1, "a"), Entry(1, 2, "b"), Entry(1, 3, "c")}, HardState(1, 2, 1));
  Put(2, {Entry(1, 1, "other")});
  wal->Append({GroupId(1),
               HardState(5, 3, 40),
               {Entry(5, 41, "n")},
               true,
               raft::EntryId{Term(4), LogIndex(40)}},
              Counting());
  newest = LogIndex(41);
  const auto expect = [&] {
    auto read = wal->Read(GroupId(1), LogIndex(41), LogIndex(41), 100);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_THAT(*read, ElementsAre(Entry(5, 41, "n")));
  };
  expect();  // from memory
  loop.Settle();
  expect();
  Put(1, {Entry(5, 42, "o")});
  Reopen();
  const GroupState state = wal->Recovered(GroupId(1));
  EXPECT_EQ(state.hard_state, HardState(5, 3, 40));
  EXPECT_EQ(state.log.base, (raft::EntryId{Term(4), LogIndex(40)}));
  EXPECT_EQ(state.log.last, LogIndex(42));
  expect();
  newest = LogIndex(1);
  EXPECT_THAT(ReadAll(2), ElementsAre(Entry(1, 1, "other")));
}

TEST_F(WalTest, TheOldLogIsKeptUntilTheSnapshotsResetIsDurable) {
  options.segment_bytes = kMinSegmentBytes;
  options.inline_sync_bytes = 0;
  Open();
  // Entries in the first segment, and another group's writes in the later ones.
  const std::string large(5 << 10, 'a');  // is not carried on
  Put(1, {Entry(1, 1, large), Entry(1, 2, "b")}, HardState(1, 2, 1));
  uint64_t i = 0;
  while (wal->stats().segments < 3) Put(2, {Entry(1, ++i, std::string(900, 'x'))});
  wal->Cut(GroupId(2), {Term(1), LogIndex(i)});
  // Too much for one record, so the reset is not in the first of them.
  Append(2, {Entry(1, i + 1, std::string(5 << 10, 'x'))});
  Append(1, {Entry(1, 3, "c")});
  Append(1, {Entry(1, 4, large)});
  // At an index that the log has, in another term.
  wal->Append({GroupId(1), std::nullopt, {}, true, raft::EntryId{Term(4), LogIndex(2)}},
              Counting());
  loop.Turn();
  ASSERT_TRUE(loop.Work("wal-write"));
  loop.Turn();
  while (loop.Work("wal-prepare")) loop.Turn();
  newest = LogIndex(1);
  Open();  // as if the process had stopped here
  EXPECT_THAT(ReadAll(1), ElementsAre(Entry(1, 1, large), Entry(1, 2, "b"), Entry(1, 3, "c")));

  wal->Append({GroupId(1), std::nullopt, {}, true, raft::EntryId{Term(4), LogIndex(2)}},
              Counting());
  wal->Cut(GroupId(2), {Term(1), LogIndex(i + 1)});
  loop.Pass(env::seconds(1));
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).log.last, LogIndex(2));
  EXPECT_EQ(wal->stats().segments, 1u) << "nothing pins the old ones any more";
}

TEST_F(WalTest, WhatTheWorkerWritesIsKeptWhenAnotherStepFails) {
  options.segment_bytes = kMinSegmentBytes;
  options.inline_sync_bytes = 0;
  Open();
  uint64_t i = 0;
  std::vector<std::pair<uint64_t, bool>> outcomes;
  const auto append = [&] {
    const uint64_t n = ++i;
    wal->Append({GroupId(1), std::nullopt, {Entry(1, n, std::string(900, 'x'))}, true},
                [&outcomes, n](const Status& s) { outcomes.emplace_back(n, s.ok()); });
  };
  // A quarter of the segment is used, so the next one is being prepared.
  disk->on_change = [](std::string_view kind, const std::string& path) {
    return kind == "create" && path.ends_with(".spare")
               ? Status(StatusCode::kInternal, "Input/output error")
               : OkStatus();
  };
  do {
    append();
    loop.Turn();
    loop.Work("wal-write");
    loop.Turn();
    append();
    loop.Turn();  // the worker has it now
  } while (i < 30 && !loop.Work("wal-prepare"));
  ASSERT_LT(i, 30u);
  append();
  loop.Turn();  // reports that the preparation failed
  outcomes.clear();
  EXPECT_TRUE(loop.Work("wal-write"));
  loop.Settle();
  EXPECT_THAT(outcomes, ElementsAre(Pair(i - 1, true), Pair(i, false)));
}

TEST_F(WalTest, ALargeWriteIsSpreadOverRecords) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  std::vector<raft::Entry> entries;
  for (int i = 1; i <= 60; ++i) entries.push_back(Entry(1, i, std::string(1000, 'y')));
  Put(1, entries, HardState(1, 2, 60));
  EXPECT_GT(wal->stats().syncs, 5u);
  EXPECT_EQ(completed, 1);
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).hard_state, HardState(1, 2, 60));
  EXPECT_EQ(ReadAll(1), entries);
}

TEST(RecordBuilderTest, AdjacentEntriesInMemoryAreOnePiece) {
  BytesArena arena;
  Write write;
  write.group = GroupId(1);
  std::string data;
  for (uint64_t i = 1; i <= 100; ++i) {
    data += std::to_string(i);
    write.entries.push_back(
        {Term(1), LogIndex(i), raft::EntryType::kNormal, arena.Copy(std::to_string(i))});
  }
  write.entries.push_back(LogFixture::Entry(1, 101, "elsewhere"));
  RecordBuilder builder;
  builder.Start();
  builder.AddWrite(write);
  builder.Finish(RecordHead());
  const auto pieces = builder.pieces();
  ASSERT_EQ(pieces.size(), 5u) << "head, data, data, padding, copy";
  EXPECT_EQ(pieces[1], data);
  EXPECT_EQ(pieces[2], "elsewhere");
}

TEST_F(WalTest, AFailedSyncFailsEverythingAfterItAndIsNotTriedAgain) {
  for (const char* failing : {"write", "sync"}) {
    Start();
    Open();
    Put(1, {Entry(1, 1, "a")});
    int tries = 0;
    disk->on_change = [&](std::string_view kind, const std::string&) {
      if (kind != failing) return OkStatus();
      ++tries;
      return Status(StatusCode::kInternal, "Input/output error");
    };
    std::vector<Status> outcomes;
    for (int i = 2; i < 6; ++i) {
      wal->Append({GroupId(1), std::nullopt, {Entry(1, i, "b")}, true},
                  [&](const Status& s) { outcomes.push_back(s); });
      if (i % 2 == 1) loop.Settle();
    }
    loop.Pass(env::seconds(1));
    ASSERT_EQ(outcomes.size(), 4u);
    for (const Status& s : outcomes) {
      EXPECT_EQ(s.code(), StatusCode::kInternal);
      EXPECT_THAT(s.message(), HasSubstr("0000000000000001.wal: Input/output error"));
    }
    EXPECT_EQ(tries, 1);
  }
}

TEST_F(WalTest, ADiskThatIsFullStopsTheLogWhenTheRoomIsNeeded) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  disk->on_change = [](std::string_view kind, const std::string&) {
    return kind == "allocate" ? Status(StatusCode::kResourceExhausted, "No space left on device")
                              : OkStatus();
  };
  int ok = 0, full = 0;
  for (uint64_t i = 1; i <= 40; ++i) {
    wal->Append({GroupId(1), std::nullopt, {Entry(1, i, std::string(900, 'x'))}, true},
                [&](const Status& s) {
                  if (s.ok()) {
                    EXPECT_EQ(full, 0) << "in order";
                    ++ok;
                  } else {
                    EXPECT_EQ(s.code(), StatusCode::kResourceExhausted);
                    EXPECT_THAT(s.message(),
                                HasSubstr("0000000000000002.wal could not be prepared"));
                    ++full;
                  }
                });
    loop.Settle();
  }
  EXPECT_GT(ok, 10) << "the room that is there is used";
  EXPECT_EQ(ok + full, 40);
  disk->on_change = nullptr;
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).log.last, LogIndex(ok));
}

TEST_F(WalTest, AFullDiskIsNoMatterOnceASegmentCanBeReused) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  uint64_t i = 0;
  while (wal->stats().segments < 2) Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  int refused = 0;
  disk->on_change = [&refused](std::string_view kind, const std::string& path) {
    if (kind != "create" || !path.ends_with(".spare")) return OkStatus();
    ++refused;
    return Status(StatusCode::kResourceExhausted, "No space left on device");
  };
  while (refused == 0) Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  wal->Cut(GroupId(1), {Term(1), LogIndex(i)});
  const int before = completed;
  for (int n = 0; n < 100; ++n) {
    Put(1, {Entry(1, ++i, std::string(900, 'x'))});
    wal->Cut(GroupId(1), {Term(1), LogIndex(i)});
  }
  EXPECT_EQ(completed, before + 100);
}

TEST_F(WalTest, WithoutRoomForASegmentTheOldOnesAreTooFarBack) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  uint64_t i = 0;
  while (wal->stats().segments < 2) Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  const LogIndex last_of_first(i - 1);
  EXPECT_EQ(wal->ReachOf(GroupId(1)).oldest_until, LogIndex());
  bool refused = false;
  disk->on_change = [&refused](std::string_view kind, const std::string&) {
    refused = refused || kind == "allocate";
    return kind == "allocate" ? Status(StatusCode::kResourceExhausted, "No space left on device")
                              : OkStatus();
  };
  while (!refused) Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  EXPECT_EQ(wal->ReachOf(GroupId(1)).oldest_until, last_of_first);
  EXPECT_EQ(wal->ReachOf(GroupId(1)).bytes, UINT64_MAX);
}

TEST_F(WalTest, ASegmentThatCouldNotBePreparedIsTriedAgainWhileThereIsRoom) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  int refused = 0;
  disk->on_change = [&refused](std::string_view kind, const std::string& path) {
    if (kind != "create" || !path.ends_with(".spare")) return OkStatus();
    ++refused;
    return Status(StatusCode::kResourceExhausted, "Too many open files");
  };
  uint64_t i = 0;
  while (refused == 0) Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  Put(1, {Entry(1, ++i, "not at once")});
  EXPECT_EQ(refused, 1);
  disk->on_change = nullptr;
  loop.Pass(env::seconds(10));
  Put(1, {Entry(1, ++i, "now")});
  EXPECT_TRUE(disk->names().contains("wal/0000000000000002.wal"));
  while (wal->stats().segments < 3) Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  EXPECT_EQ(static_cast<uint64_t>(completed), i);
}

TEST_F(WalTest, ASpareThatCouldNotBeUsedIsUsedLater) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  uint64_t i = 0;
  const auto spares = [&] {
    return std::ranges::count_if(disk->names(),
                                 [](const auto& name) { return name.first.ends_with(".spare"); });
  };
  while (spares() == 0) {
    ASSERT_LT(i, 1000u);
    Put(1, {Entry(1, ++i, std::string(900, 'x'))});
    wal->Cut(GroupId(1), {Term(1), LogIndex(i)});
  }
  int refused = 0;
  disk->on_change = [&refused](std::string_view kind, const std::string& path) {
    if (kind != "allocate" || !path.ends_with(".spare")) return OkStatus();
    ++refused;  // like file systems that never write in place
    return Status(StatusCode::kResourceExhausted, "No space left on device");
  };
  while (refused == 0) {
    ASSERT_LT(i, 1000u);
    Put(1, {Entry(1, ++i, std::string(900, 'x'))});
  }
  std::set<std::string> created;
  disk->on_change = [&created](std::string_view kind, const std::string& path) {
    if (kind == "create" && path.ends_with(".spare")) created.insert(path);
    return OkStatus();
  };
  loop.Pass(env::seconds(10));
  for (int n = 0; n < 200; ++n) {
    Put(1, {Entry(1, ++i, std::string(900, 'x'))});
    wal->Cut(GroupId(1), {Term(1), LogIndex(i)});
  }
  EXPECT_TRUE(created.empty()) << "with room enough put aside, none is made: " << *created.begin();
}

TEST_F(WalTest, ALackOfDescriptorsDoesNotCountAsDamage) {
  Open();
  Put(1, {Entry(1, 1, "a")});
  disk->on_read = [](const std::string&, uint64_t) {
    return Status(StatusCode::kResourceExhausted, "Too many open files");
  };
  EXPECT_EQ(wal->Read(GroupId(1), LogIndex(1), LogIndex(1), 1).status().code(),
            StatusCode::kResourceExhausted);
  Status checked;
  wal->Check({}, 1000, [&](const Result<CheckPlace>& next) { checked = next.status(); });
  loop.Settle();
  EXPECT_EQ(checked.code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(TryOpen().status().code(), StatusCode::kResourceExhausted);
  disk->on_read = [](const std::string& path, uint64_t) {
    return Status(path == "wal/log" ? StatusCode::kOk : StatusCode::kResourceExhausted, "");
  };
  options.go_on_without_data = true;
  EXPECT_EQ(TryOpen().status().code(), StatusCode::kResourceExhausted);
  disk->on_read = nullptr;
  Open();
  EXPECT_THAT(ReadAll(1), ElementsAre(Entry(1, 1, "a")));
}

TEST_F(WalTest, TheNextSegmentsNameIsDurableBeforeItIsWritten) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  std::set<std::string> named;  // named durably by a directory sync since they appeared
  disk->on_change = [&](std::string_view kind, const std::string& path) {
    if (kind == "syncdir") {
      for (const auto& [name, node] : disk->names()) named.insert(name);
    }
    if (kind == "write" && path.ends_with(".wal") && !path.ends_with("1.wal")) {
      EXPECT_TRUE(named.contains(path)) << path;
    }
    return OkStatus();
  };
  for (uint64_t i = 1; i <= 100; ++i) Put(1, {Entry(1, i, std::string(900, 'x'))});
  EXPECT_GT(wal->stats().segments, 3u);
}

}  // namespace
}  // namespace cairn::wal::wal_test
