// An upgraded log uses segments again without fill, and still tells a torn record from damage.
#include <gtest/gtest.h>

#include <string>

#include "src/replication/wal/format.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/segment_files.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::wal::wal_reuse_test {
namespace {

// All entries are zeros. So a new record has much in common with the old sectors in its place.
class ReuseTest : public ::testing::Test, protected testing::LogFixture {
 protected:
  void SetUp() override {
    Open();
    wal->Upgrade(Counting());
    loop.Settle();
    for (int i = 0; i < 200; ++i) PutZeros();
  }
  void PutZeros() {
    Put(1, {Entry(1, ++last_, std::string(3000, '\0'))});
    if (last_ > 2) wal->Cut(GroupId(1), {Term(1), LogIndex(last_ - 2)});
  }
  // Writes until there is one.
  std::string Spare() {
    for (;; PutZeros()) {
      for (const auto& [name, node] : disk->names()) {
        if (name.ends_with(".spare")) return name;
      }
    }
  }
  // Writes one more record, which no mark follows. Returns the disk's files as they were before.
  std::map<std::string, std::string> WriteLastRecord() {
    const RecoveredLog log = Recover(*disk, "wal").value();
    path_ = "wal/" + SegmentName(log.active->number);
    tail_ = log.tail;
    if (tail_ + 8192 > options.segment_bytes) return PutZeros(), WriteLastRecord();
    auto before = disk->Contents();
    const int earlier = completed;
    Append(1, {Entry(1, ++last_, std::string(3000, '\0'))});
    while (completed == earlier) loop.Turn();
    wal.reset();
    return before;
  }

  uint64_t last_ = 0, tail_ = 0;
  std::string path_;
};

// This disk has no direct I/O, so nothing proves what an earlier process has left on it.
TEST_F(ReuseTest, ASegmentIsFilledAgainOnlyAfterARestart) {
  for (const bool restarts : {false, true}) {
    const std::string spare = Spare();
    const auto node = disk->names().at(spare);
    const auto records = [&] {
      return node->cache.substr(kFirstRecord, options.segment_bytes - kFirstRecord);
    };
    const std::string old = records();
    if (restarts) Reopen();
    while (disk->names().contains(spare)) PutZeros();
    EXPECT_EQ(records() != old, restarts);
  }
  Reopen();
  EXPECT_EQ(wal->Recovered(GroupId(1)).log.last, LogIndex(last_));
}

TEST_F(ReuseTest, SoIsTheSpareOfAnUnfinishedPreparation) {
  const auto active = [&] { return Recover(*disk, "wal").value().active->number; };
  options.spare_segments = 8;
  options.segment_bytes *= 4;  // so the last segment is retired before the next is prepared
  Reopen();
  for (const uint64_t before = active(); active() < before + 2;) PutZeros();
  const std::string left = "wal/" + SpareName(active() + 1);
  const std::string old(disk->Contents().at("wal/" + SegmentName(active())).size(), 'x');
  ASSERT_TRUE(env::ReplaceFile(*disk, left, old).ok());
  const auto node = disk->names().at(left);
  Reopen();
  // A newer spare gets its number. It is needed only when the log grows.
  for (const uint64_t before = active(); active() == before;) PutZeros();
  ASSERT_TRUE(disk->names().contains(left));
  while (disk->names().contains(left)) Put(1, {Entry(1, ++last_, std::string(3000, '\0'))});
  EXPECT_NE(node->cache.substr(kFirstRecord, 8), "xxxxxxxx");
}

TEST_F(ReuseTest, ARecordWithAnOldSectorIsTorn) {
  const std::string old = WriteLastRecord().at(path_);
  const auto whole = std::move(disk);
  // A whole sector, its beginning, and its end.
  for (const auto& [at, bytes] : {std::pair(1024, 512), {1024, 100}, {1400, 136}}) {
    disk = whole->Clone();
    disk->Overwrite(path_, tail_ + at, old.substr(tail_ + at, bytes));
    disk->Overwrite(path_, tail_ + 1100, "x");
    Open();
    EXPECT_EQ(wal->Recovered(GroupId(1)).log.last, LogIndex(last_ - 1)) << at << " " << bytes;
    wal.reset();
  }
}

TEST_F(ReuseTest, AnyOtherWrongSectorOfTheLastRecordIsDamage) {
  WriteLastRecord();
  const auto whole = std::move(disk);
  for (const std::string& damage : {std::string("x"), std::string(512, '\0')}) {
    disk = whole->Clone();
    disk->Overwrite(path_, tail_ + 1024, damage);
    EXPECT_EQ(TryOpen().status().code(), StatusCode::kDataLoss);
  }
}

TEST_F(ReuseTest, SoIsALastRecordInAWrongPlace) {
  const std::string old = WriteLastRecord().at(path_);
  const std::string record = disk->Contents().at(path_).substr(tail_, 4096);
  disk->Overwrite(path_, tail_, old.substr(tail_, 4096));
  disk->Overwrite(path_, tail_ + 4096, record);
  EXPECT_EQ(TryOpen().status().code(), StatusCode::kDataLoss);
}

TEST_F(ReuseTest, ASpareWithZerosOrABadBlockIsFilled) {
  for (const bool zeros : {true, false}) {
    const std::string spare = Spare();
    if (zeros) disk->Overwrite(spare, kFirstRecord, std::string(4096, '\0'));
    if (!zeros) disk->BreakBlock(spare, kFirstRecord);
    while (disk->names().contains(spare)) PutZeros();
    EXPECT_TRUE(Recover(*disk, "wal").ok());
    for (int i = 0; i < 30; ++i) PutZeros();
  }
}

TEST_F(ReuseTest, ASegmentWithoutHeadsIsLeft) {
  WriteLastRecord();
  Open();
  disk->Overwrite(path_, 0, std::string(kFirstRecord, 'x'));
  const LogIndex last(last_);
  EXPECT_EQ(wal->Read(GroupId(1), last, last, 1).status().code(), StatusCode::kDataLoss);
  EXPECT_EQ(wal->DamagedUpTo(GroupId(1)), last);
}

TEST_F(ReuseTest, EarlierReleasesRefuseTheLogFromTheUpgradeOn) {
  Reopen();
  for (int i = 0; i < 30; ++i) PutZeros();
  EXPECT_GT(ReadIdentity(*disk, "wal").value()->prefix.version, kVersion);
}

}  // namespace
}  // namespace cairn::wal::wal_reuse_test
