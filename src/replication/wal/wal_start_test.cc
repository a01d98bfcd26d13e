// A new log with large segments begins with a short one.
#include <gtest/gtest.h>

#include <string>

#include "src/replication/wal/format.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::wal::wal_start_test {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class ShortSegment : public ::testing::Test, protected testing::LogFixture {
 protected:
  ShortSegment() { options.segment_bytes = 17 * kMiB; }

  static std::string Segment(uint64_t number) { return "wal/" + SegmentName(number); }
  uint64_t SizeOf(const std::string& path) { return disk->names().at(path)->cache.size(); }
};

TEST_F(ShortSegment, TheFirstWriteWaitsForLittleFillAndTheRestFollowsSoon) {
  int syncs = 0;
  disk->on_change = [&](std::string_view kind, const std::string&) {
    syncs += kind == "sync" ? 1 : 0;
    return OkStatus();
  };
  Open();
  Put(1, {Entry(1, 1, "a")});
  EXPECT_LE(syncs, 7);
  loop.Pass(env::seconds(2));
  EXPECT_EQ(SizeOf(Segment(1)), 4 * kMiB);
  EXPECT_EQ(SizeOf(Segment(2)), 17 * kMiB);
  disk->on_change = nullptr;
}

TEST_F(ShortSegment, ItHasTheRoomOfAWholeSegmentFromItsStart) {
  Open();
  EXPECT_GE(SizeOf("wal/" + SpareName(2)), 17 * kMiB);
  const auto room = disk->names().at("wal/" + SpareName(2));
  Reopen();
  Put(1, {Entry(1, 1, "a")});
  loop.Pass(env::seconds(2));
  EXPECT_EQ(disk->names().at(Segment(2)), room);
}

// A segment without a record, followed by another one, would be damage.
TEST_F(ShortSegment, TheFirstEntryMayBeLargerAndTheProcessMayDieMeanwhile) {
  Random random(1);
  disk->on_change = [&](std::string_view kind, const std::string&) {
    if (kind != "rename" && kind != "syncdir") return OkStatus();
    testing::LogFixture after;
    after.options = options;
    after.disk = disk->Clone();
    after.Open();
    return OkStatus();
  };
  Open();
  Put(1, {Entry(1, 1, std::string(wal->max_entry_bytes(), 'x'))});
  disk->on_change = nullptr;
  disk->PowerLoss(random);
  Open();
  ASSERT_EQ(ReadAll(1).size(), 1u);
  EXPECT_LT(wal->stats().retained_bytes, 13 * kMiB);
}

TEST_F(ShortSegment, ItDoesNotBecomeASpare) {
  for (const bool restarts : {false, true}) {
    Start();
    Open();
    Put(1, {Entry(1, 1, "a")});
    Put(1, {Entry(1, 2, std::string(4 * kMiB, 'x'))});
    if (restarts) Reopen();
    EXPECT_LT(wal->ReachOf(GroupId(1)).bytes, 9 * kMiB);
    wal->Cut(GroupId(1), {Term(1), LogIndex(1)});
    loop.Pass(env::seconds(2));
    EXPECT_FALSE(disk->Exists(Segment(1)) || disk->Exists("wal/" + SpareName(1)));
  }
}

}  // namespace
}  // namespace cairn::wal::wal_start_test
