// Damage that leaves it known which entries there are. The log opens without their data, reports
// which data it lacks, and accepts it again. Everything else that it returns is what was written.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "src/replication/wal/format.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::wal::wal_check_test {
namespace {

using ::testing::ElementsAre;
using testing::LogFixture;
using testing::MemoryDisk;

const char kFirst[] = "wal/0000000000000001.wal";
constexpr GroupId kGroup(1);

class WalCheckTest : public ::testing::Test, public LogFixture {
 protected:
  void Build() {
    options.segment_bytes = kMinSegmentBytes;
    Open();
    Put(1, {Entry(1, 1, "a"), Entry(1, 2, std::string(1300, 'b'))}, HardState(1, 2, 0));
    Put(2, {}, HardState(4, 1, 0));
    Put(1, {Entry(2, 2, std::string(700, '\0')), Entry(2, 3, "c"), Entry(2, 4, "")},
        HardState(2, 1, 1));
    Put(1, {Entry(2, 5, std::string(40, 'z'))});
    end = kFirstRecord + wal->stats().bytes_written;
    newest = LogIndex(5);
    for (const raft::Entry& e : ReadAll(1)) all.emplace(e.index, e);
    whole = disk->Clone();
    options.go_on_without_data = true;
    Reopen();
    was = wal->Recovered(kGroup);
  }
  void Flip(uint64_t at, int bit) {
    const char c = disk->Contents().at(kFirst)[at];
    disk->Overwrite(kFirst, at, std::string(1, static_cast<char>(c ^ (1 << bit))));
  }
  // The first place of `text` in the segment's data.
  uint64_t PlaceOf(std::string_view text) {
    return disk->Contents().at(kFirst).find(text, kFirstRecord);
  }
  std::vector<raft::EntryId> CheckAll(Status* status) {
    bool more = true;
    for (CheckPlace from; more;) {
      wal->Check(from, 600, [&](Result<CheckPlace> next) {
        *status = next.status();
        more = next.ok() && next->segment != 0;
        if (more) from = *next;
      });
      loop.Settle();
    }
    return wal->Lost(kGroup);
  }

  uint64_t end = 0;
  std::map<LogIndex, raft::Entry> all;
  std::unique_ptr<MemoryDisk> whole;
  GroupState was;
};

TEST_F(WalCheckTest, WhateverBitFlipsItOpensWithTheSameIdentityAndNoWrongData) {
  Build();
  std::map<size_t, int> lost_entries;
  int refused = 0;
  // Every third byte: each field of each head, and some of each entry's data.
  for (uint64_t at = 0; at < end; at += 3) {
    if (at >= sizeof(SegmentHead) && at < kHeadCopyOffset) at = kHeadCopyOffset;
    if (at >= kHeadCopyOffset + sizeof(SegmentHead) && at < kFirstRecord) at = kFirstRecord;
    wal.reset();
    disk = whole->Clone();
    Flip(at, static_cast<int>(at % 8));
    auto opened = TryOpen();
    if (!opened.ok()) {
      ASSERT_EQ(opened.status().code(), StatusCode::kDataLoss) << at << opened.status();
      ++refused;
      continue;
    }
    wal = std::move(*opened);
    ASSERT_EQ(wal->Recovered(kGroup).log, was.log) << at;
    ASSERT_EQ(wal->Recovered(kGroup).hard_state, was.hard_state) << at;
    const std::vector<raft::EntryId> lost = wal->Lost(kGroup);
    ++lost_entries[lost.size()];
    for (const auto& [index, entry] : all) {
      auto read = wal->Read(kGroup, index, index, 1);
      const bool is_lost = !lost.empty() && lost[0] == entry.id();
      ASSERT_EQ(read.ok(), !is_lost) << at << " " << read.status();
      if (read.ok()) {
        ASSERT_THAT(*read, ElementsAre(entry)) << at;
      }
    }
    // After the repair everything is intact again.
    for (const raft::EntryId id : lost) {
      raft::Entry wrong = all.at(id.index);
      wrong.data = SharedBytes::Copy("wrong");
      ASSERT_FALSE(wal->Mend(kGroup, wrong, [](const Status&) {}));
      ASSERT_TRUE(wal->Mend(kGroup, all.at(id.index), Counting()));
    }
    loop.Settle();
    ASSERT_TRUE(wal->Lost(kGroup).empty()) << at;
    wal.reset();
    const auto again = Recover(*disk, "wal", true);
    ASSERT_TRUE(again.ok()) << at << " " << again.status();
    ASSERT_TRUE(again->groups.at(kGroup).lost().empty()) << at;
    ASSERT_EQ(again->mends, 0u) << at;
  }
  // One flipped bit costs one copy of a head, or one entry's data. It is always known which entries
  // exist.
  EXPECT_EQ(refused, 0);
  EXPECT_GT(lost_entries[0], 200);
  EXPECT_GT(lost_entries[1], 100);
  EXPECT_EQ(lost_entries.size(), 2u);
}

TEST_F(WalCheckTest, BothCopiesOfAHeadAreNotMadeUp) {
  Build();
  wal.reset();
  disk = whole->Clone();
  Flip(kFirstRecord + 50, 1);
  // The copy is one sector boundary after the first record's data.
  const uint64_t copy = kFirstRecord + RecordBytes(0, 0) + 2 * kSectorBytes;
  for (uint64_t at = copy - 2 * kSectorBytes; at <= copy + kSectorBytes; at += kSectorBytes) {
    Flip(at + 50, 1);
  }
  EXPECT_EQ(TryOpen().status().code(), StatusCode::kDataLoss);
}

TEST_F(WalCheckTest, LostEntriesThatAreReplacedOrCutAreLostNoMore) {
  Build();
  wal.reset();
  disk = whole->Clone();
  Flip(PlaceOf(std::string(20, 'z')), 0);
  Flip(PlaceOf("a"), 1);
  Open();
  EXPECT_THAT(wal->Lost(kGroup), ElementsAre(raft::EntryId{Term(1), LogIndex(1)},
                                             raft::EntryId{Term(2), LogIndex(5)}));
  Put(1, {Entry(3, 5, "instead")}, HardState(3, 1, 1));
  EXPECT_THAT(wal->Lost(kGroup), ElementsAre(raft::EntryId{Term(1), LogIndex(1)}));
  wal->Cut(kGroup, {Term(1), LogIndex(1)});
  EXPECT_TRUE(wal->Lost(kGroup).empty());
  Put(1, {Entry(3, 6, "more")});  // a cut becomes durable with the next write
  Reopen();
  EXPECT_TRUE(wal->Lost(kGroup).empty());
  EXPECT_EQ(wal->Read(kGroup, LogIndex(5), LogIndex(5), 1)->at(0), Entry(3, 5, "instead"));
}

TEST_F(WalCheckTest, AReadThatMeetsDamageSaysSoAndWhatItWas) {
  Build();
  Flip(PlaceOf(std::string(20, 'z')), 0);
  EXPECT_TRUE(wal->Lost(kGroup).empty());
  auto read = wal->Read(kGroup, LogIndex(3), LogIndex(5), 9999);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->size(), 2u);
  EXPECT_EQ(wal->Read(kGroup, LogIndex(5), LogIndex(5), 9999).status().code(),
            StatusCode::kDataLoss);
  EXPECT_THAT(wal->Lost(kGroup), ElementsAre(raft::EntryId{Term(2), LogIndex(5)}));
  ASSERT_TRUE(wal->Mend(kGroup, all.at(LogIndex(5)), Counting()));
  loop.Settle();
  EXPECT_TRUE(wal->Lost(kGroup).empty());
  EXPECT_TRUE(wal->Read(kGroup, LogIndex(5), LogIndex(5), 9999).ok());
}

TEST_F(WalCheckTest, ACheckFindsOrMendsEveryFlippedBitOfTheRecords) {
  Build();
  Status status;
  EXPECT_TRUE(CheckAll(&status).empty());
  EXPECT_TRUE(status.ok()) << status;
  const std::string bytes = whole->Contents().at(kFirst);
  int heads = 0, data = 0, harmless = 0;
  for (uint64_t at = kFirstRecord; at < end; at += 13) {
    wal.reset();
    disk = whole->Clone();
    Open();
    Flip(at, static_cast<int>(at % 8));
    const bool lost = !CheckAll(&status).empty();
    ASSERT_TRUE(status.ok()) << at << status;
    const bool mended = disk->Contents().at(kFirst) == bytes;
    heads += mended ? 1 : 0;
    data += lost ? 1 : 0;
    if (lost || mended) continue;
    // This is padding, or the data of entries that were replaced.
    ASSERT_TRUE(bytes[at] == '\0' || bytes[at] == 'b') << at;
    ++harmless;
  }
  EXPECT_GT(heads, 20);
  EXPECT_GT(data, 20);
  EXPECT_GT(harmless, 20);
}

TEST_F(WalCheckTest, ACheckFindsTheDataThatCountsOfWhatABatchHasReplaced) {
  options.segment_bytes = kMinSegmentBytes;
  options.go_on_without_data = true;
  Open();
  Append(1, {Entry(1, 1, std::string(600, 'o')), Entry(1, 2, std::string(600, 'p'))});
  Append(1, {Entry(2, 2, std::string(600, 'q'))});
  loop.Settle();
  ASSERT_EQ(wal->stats().records, 1u);
  Flip(PlaceOf(std::string(20, 'p')), 0);
  Status status;
  EXPECT_TRUE(CheckAll(&status).empty()) << "nobody needs it";
  Flip(PlaceOf(std::string(20, 'q')), 0);
  EXPECT_THAT(CheckAll(&status), ElementsAre(raft::EntryId{Term(2), LogIndex(2)}));
  EXPECT_TRUE(status.ok()) << status;
  loop.Pass(env::seconds(1));  // a mark confirms the record
  Reopen();
  EXPECT_THAT(wal->Lost(kGroup), ElementsAre(raft::EntryId{Term(2), LogIndex(2)}));
}

// ---- Blocks that cannot be read ----

class BadBlockTest : public WalCheckTest {
 protected:
  // Records whose heads and copies are in different blocks, in two segments.
  void BuildLarge() {
    options.segment_bytes = 64 << 10;
    options.go_on_without_data = true;
    Open();
    for (uint64_t i = 1; i <= 8; ++i) {
      Put(1, {Entry(1, i, std::string(9000 + 100 * i, static_cast<char>('a' + i)))},
          HardState(1, 2, 0));
    }
    ASSERT_EQ(wal->stats().segments, 2u);
    newest = LogIndex(8);
    for (const raft::Entry& e : ReadAll(1)) all.emplace(e.index, e);
    loop.Pass(env::seconds(1));  // a mark confirms the last
    wal.reset();
    whole = disk->Clone();
    Open();
    was = wal->Recovered(kGroup);
    // The first segment holds five of them.
    records_end = disk->Contents().at(kFirst).rfind(std::string(20, 'f'));
    ASSERT_NE(records_end, std::string::npos);
  }
  void Mend() {
    for (const raft::EntryId id : wal->Lost(kGroup)) {
      ASSERT_TRUE(wal->Mend(kGroup, all.at(id.index), Counting()));
    }
    loop.Settle();
  }
  // Everything is there, now and after a restart.
  void ExpectWhole() {
    ASSERT_TRUE(wal->Lost(kGroup).empty());
    for (const auto& [index, entry] : all) {
      auto read = wal->Read(kGroup, index, index, 1);
      ASSERT_TRUE(read.ok()) << read.status();
      ASSERT_THAT(*read, ElementsAre(entry));
    }
    Put(1, {Entry(2, 9, "more")}, HardState(2, 2, 0));
    wal.reset();
    const auto again = Recover(*disk, "wal", true);
    ASSERT_TRUE(again.ok()) << again.status();
    ASSERT_TRUE(again->groups.at(kGroup).lost().empty());
    ASSERT_EQ(again->groups.at(kGroup).shape().last, LogIndex(9));
    ASSERT_EQ(again->mends, 0u);
  }

  uint64_t records_end = 0;
};

TEST_F(BadBlockTest, WhicheverBlockOfTheRecordsItIsNothingButDataIsLost) {
  BuildLarge();
  size_t lost = 0;
  for (uint64_t at = 0; at < records_end; at += 4096) {
    SCOPED_TRACE("block at " + std::to_string(at));
    wal.reset();
    disk = whole->Clone();
    disk->BreakBlock(kFirst, at);
    ASSERT_NO_FATAL_FAILURE(Open());
    ASSERT_EQ(wal->Recovered(kGroup).log, was.log);
    ASSERT_EQ(wal->Recovered(kGroup).hard_state, was.hard_state);
    lost += wal->Lost(kGroup).size();
    ASSERT_NO_FATAL_FAILURE(Mend());
    ASSERT_NO_FATAL_FAILURE(ExpectWhole());
  }
  EXPECT_GT(lost, 10u);
}

TEST_F(BadBlockTest, ACheckTakesItForLostDataOrMendsIt) {
  BuildLarge();
  for (uint64_t at = 0; at < records_end; at += 4096) {
    SCOPED_TRACE("block at " + std::to_string(at));
    wal.reset();
    disk = whole->Clone();
    Open();
    disk->BreakBlock(kFirst, at);
    Status status;
    CheckAll(&status);
    ASSERT_TRUE(status.ok()) << status;
    ASSERT_NO_FATAL_FAILURE(Mend());
    ASSERT_TRUE(CheckAll(&status).empty());
    ASSERT_TRUE(status.ok()) << status;
    ASSERT_NO_FATAL_FAILURE(ExpectWhole());
  }
}

TEST_F(BadBlockTest, AReadTakesItForLostData) {
  BuildLarge();
  disk->BreakBlock(kFirst, PlaceOf(std::string(20, 'd')) / 4096 * 4096 + 4096);
  EXPECT_EQ(wal->Read(kGroup, LogIndex(3), LogIndex(3), 1).status().code(), StatusCode::kDataLoss);
  EXPECT_THAT(wal->Lost(kGroup), ElementsAre(raft::EntryId{Term(1), LogIndex(3)}));
  ASSERT_NO_FATAL_FAILURE(Mend());
  ASSERT_NO_FATAL_FAILURE(ExpectWhole());
}

TEST_F(BadBlockTest, TheFileLogHasItsContentsTwice) {
  BuildLarge();
  for (const uint64_t at : {0, 4096}) {
    wal.reset();
    disk = whole->Clone();
    disk->BreakBlock("wal/log", at);
    ASSERT_NO_FATAL_FAILURE(Open());
    ASSERT_NO_FATAL_FAILURE(ExpectWhole());
  }
}

// A block with both heads of a record is damaged (docs/reference/formats/disk.md#log). This must
// cost exactly what the document says.
TEST_F(BadBlockTest, ABlockWithBothHeadsOfASmallRecordIsDamageAndNothingWorse) {
  Build();
  for (uint64_t at = kFirstRecord; at < end; at += 4096) {
    wal.reset();
    disk = whole->Clone();
    disk->BreakBlock(kFirst, at);
    EXPECT_EQ(TryOpen().status().code(), StatusCode::kDataLoss) << at;
  }
}

// What a restart would find in the log as it is on the disk now. Changes nothing.
Result<GroupState> WhatANewLifeFinds(MemoryDisk& disk) {
  auto found = Recover(disk, "wal", true);
  if (!found.ok()) return found.status();
  const GroupLog& log = found->groups.at(kGroup);
  return GroupState{log.hard_state(), log.shape()};
}

class LeavingTest : public BadBlockTest {
 protected:
  // Small records in at least three segments. Each has both heads in one block.
  void BuildSmall() {
    options.segment_bytes = kMinSegmentBytes;
    options.go_on_without_data = true;
    Open();
    while (wal->stats().segments < 3) PutNext();
    PutNext();
  }
  void PutNext() {
    newest = newest.Next();
    Put(1, {Entry(3, newest.value, std::string(200, 'e'))}, HardState(3, 2, newest.value - 1));
  }
  static std::string Segment(uint64_t number) { return "wal/" + SegmentName(number); }
  Status Check() {
    Status status;
    CheckAll(&status);
    return status;
  }
  // Cuts the log at `upto`. A restart must find what this process knows.
  void CutAndExpectWhole(LogIndex upto) {
    wal->Cut(kGroup, {Term(3), upto});
    loop.Pass(env::seconds(1));
    EXPECT_EQ(wal->DamagedUpTo(kGroup), LogIndex());
    EXPECT_TRUE(Check().ok());
    const auto next = WhatANewLifeFinds(*disk);
    ASSERT_TRUE(next.ok()) << next.status();
    EXPECT_EQ(next->hard_state, HardState(3, 2, newest.value - 1));
    EXPECT_EQ(next->log.base.index, upto);
    EXPECT_EQ(next->log.last, newest);
    PutNext();
    Reopen();
    EXPECT_EQ(wal->Recovered(kGroup).log.last, newest);
    if (upto != newest) {
      EXPECT_TRUE(wal->Read(kGroup, upto.Next(), newest, 1 << 20).ok());
    }
  }
};

TEST_F(LeavingTest, ACheckFindsTheLowestSegmentsFirstRecordDamaged) {
  for (const uint64_t segment : {1, 2, 3}) {
    wal.reset();
    Start();
    newest = {};
    BuildSmall();
    ASSERT_TRUE(Check().ok());
    disk->BreakBlock(Segment(segment), kFirstRecord);
    EXPECT_EQ(Check().code(), StatusCode::kDataLoss) << segment;
  }
}

TEST_F(LeavingTest, AnOldSegmentWithoutHeadsGoesOnceItIsCut) {
  for (const uint64_t at : {kFirstRecord, kFirstRecord + 3 * 4096}) {
    wal.reset();
    Start();
    newest = {};
    BuildSmall();
    disk->BreakBlock(Segment(1), at);
    EXPECT_EQ(wal->DamagedUpTo(kGroup), LogIndex());
    EXPECT_EQ(Check().code(), StatusCode::kDataLoss);
    const LogIndex upto = wal->DamagedUpTo(kGroup);
    EXPECT_GT(upto, LogIndex(1));
    EXPECT_LT(upto, newest.Prev());
    EXPECT_FALSE(WhatANewLifeFinds(*disk).ok());
    PutNext();
    EXPECT_EQ(wal->DamagedUpTo(kGroup), upto);
    ASSERT_NO_FATAL_FAILURE(CutAndExpectWhole(upto));
    EXPECT_FALSE(disk->names().contains(Segment(1)));
  }
}

TEST_F(LeavingTest, TheSegmentInUseIsLeftAndGoesOnceItIsCut) {
  for (const bool idle : {true, false}) {
    wal.reset();
    Start();
    newest = {};
    BuildSmall();
    disk->BreakBlock(Segment(3), kFirstRecord);
    EXPECT_EQ(Check().code(), StatusCode::kDataLoss);
    const LogIndex upto = newest;
    EXPECT_EQ(wal->DamagedUpTo(kGroup), upto);
    if (idle) {
      loop.Pass(env::seconds(1));
    } else {
      PutNext();
      PutNext();
    }
    EXPECT_EQ(wal->DamagedUpTo(kGroup), upto) << "what comes stands elsewhere";
    ASSERT_NO_FATAL_FAILURE(CutAndExpectWhole(upto));
    for (const uint64_t gone : {1, 2, 3}) EXPECT_FALSE(disk->names().contains(Segment(gone)));
  }
}

// A crash in between would leave two segments without a record, which counts as damage.
TEST_F(LeavingTest, NoSegmentIsPreparedBehindOneWithoutARecord) {
  options.inline_sync_bytes = 0;
  BuildSmall();
  const uint32_t segments = wal->stats().segments;
  while (wal->stats().segments == segments) {
    loop.Settle();
    newest = newest.Next();
    Append(1, {Entry(3, newest.value, std::string(200, 'e'))}, HardState(3, 2, newest.value - 1));
    while (loop.Turn()) {
    }
  }
  // The record that opens the segment is being written.
  disk->BreakBlock(Segment(1), kFirstRecord);
  Status status;
  wal->Check({}, 1 << 20, [&](const Result<CheckPlace>& next) { status = next.status(); });
  ASSERT_TRUE(loop.Work("wal-check"));
  while (loop.Turn() || loop.Work("wal-prepare")) {
  }
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
  EXPECT_TRUE(disk->names().contains(Segment(segments + 1)));
  EXPECT_FALSE(disk->names().contains(Segment(segments + 2)));
  loop.Settle();
  ASSERT_NO_FATAL_FAILURE(CutAndExpectWhole(wal->DamagedUpTo(kGroup)));
}

TEST_F(LeavingTest, AReadThatMeetsItLeavesItToo) {
  BuildSmall();
  disk->BreakBlock(Segment(1), kFirstRecord);
  EXPECT_EQ(wal->Read(kGroup, LogIndex(1), LogIndex(1), 1).status().code(), StatusCode::kDataLoss);
  EXPECT_GT(wal->DamagedUpTo(kGroup), LogIndex(1));
  ASSERT_NO_FATAL_FAILURE(CutAndExpectWhole(wal->DamagedUpTo(kGroup)));
}

// Holds for a crash at any moment. Once a durable record says that the segment is not needed, its
// presence does no harm.
TEST_F(LeavingTest, ADamagedSegmentThatIsNotPutAsideYetIsNoDamage) {
  BuildSmall();
  const std::string first = disk->Contents().at(Segment(1)),
                    second = disk->Contents().at(Segment(2));
  wal->Cut(kGroup, {Term(3), newest.Prev()});
  PutNext();
  loop.Pass(env::seconds(1));
  const auto expected = WhatANewLifeFinds(*disk);
  ASSERT_TRUE(expected.ok()) << expected.status();
  wal.reset();
  for (const auto& [number, bytes] : {std::pair(1, first), std::pair(2, second)}) {
    disk->names()[Segment(number)] =
        std::make_shared<MemoryDisk::Node>(MemoryDisk::Node{bytes, bytes});
  }
  disk->BreakBlock(Segment(1), kFirstRecord);
  disk->BreakBlock(Segment(2), 0);
  disk->BreakBlock(Segment(2), 4096);
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_EQ(wal->Recovered(kGroup).log, expected->log);
  EXPECT_EQ(wal->Recovered(kGroup).hard_state, expected->hard_state);
  PutNext();
  EXPECT_FALSE(disk->names().contains(Segment(1)));
  EXPECT_FALSE(disk->names().contains(Segment(2)));
}

TEST_F(LeavingTest, ABlockWhoseEndIsNotWrittenYetIsLeft) {
  BuildSmall();
  // The record spans several blocks. The copy of its head is in the last one, where the log ends.
  newest = newest.Next();
  Put(1, {Entry(3, newest.value, std::string(9000, 'l'))}, HardState(3, 2, newest.value - 1));
  const std::string segment = Segment(disk->names().contains(Segment(4)) ? 4 : 3);
  disk->BreakBlock(segment, disk->Contents().at(segment).rfind(std::string(20, 'l')));
  Status status;
  CheckAll(&status);
  EXPECT_TRUE(status.ok()) << status;
  loop.Pass(env::seconds(1));
  PutNext();  // into the block that could not be rewritten before
  EXPECT_EQ(WhatANewLifeFinds(*disk)->log.last, newest);
  EXPECT_TRUE(Check().ok());
}

TEST_F(WalCheckTest, ARepairThatLacksDescriptorsIsMadeLater) {
  Build();
  Flip(PlaceOf(std::string(20, 'z')), 0);
  Flip(kFirstRecord + 50, 1);
  disk->on_change = [](std::string_view kind, const std::string&) {
    return kind == "write" ? Status(StatusCode::kResourceExhausted, "Too many open files")
                           : OkStatus();
  };
  Status status;
  const auto lost = CheckAll(&status);
  EXPECT_THAT(lost, ElementsAre(raft::EntryId{Term(2), LogIndex(5)}));
  ASSERT_TRUE(wal->Mend(kGroup, all.at(LogIndex(5)), Counting()));
  loop.Settle();
  EXPECT_EQ(wal->Lost(kGroup), lost);
  disk->on_change = nullptr;
  ASSERT_TRUE(wal->Mend(kGroup, all.at(LogIndex(5)), Counting()));
  EXPECT_TRUE(CheckAll(&status).empty());
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(disk->Contents().at(kFirst), whole->Contents().at(kFirst));
  Put(1, {Entry(2, 6, "more")});
}

TEST_F(WalCheckTest, ACheckGoesThroughAllSegmentsWhileTheLogIsWritten) {
  options.segment_bytes = kMinSegmentBytes;
  Open();
  uint64_t index = 0;
  const auto put = [&] { Put(1, {Entry(1, ++index, std::string(3000, 'x'))}, HardState(1, 1, 0)); };
  for (int i = 0; i < 30; ++i) put();
  ASSERT_GT(wal->stats().segments, 3u);
  Status status;
  size_t steps = 0;
  bool more = true;
  for (CheckPlace from; more; ++steps) {
    bool answered = false;
    wal->Check(from, 4000, [&](Result<CheckPlace> next) {
      answered = true;
      status = next.status();
      more = next.ok() && next->segment != 0;
      if (more) from = *next;
    });
    if (steps < 10) put();
    if (steps == 5) wal->Cut(kGroup, {Term(1), LogIndex(25)});
    loop.Settle();
    ASSERT_TRUE(answered);
  }
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_GT(steps, 5u);
  EXPECT_TRUE(wal->Lost(kGroup).empty());
}

}  // namespace
}  // namespace cairn::wal::wal_check_test
