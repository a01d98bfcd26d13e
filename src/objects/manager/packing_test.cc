// When stripes are packed, and what the disks may free meanwhile.
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/manager_harness.h"

namespace cairn::objects::packing_test {

constexpr uint32_t kObjectBlocks = 245;  // 1 MB

class PackingTest : public ManagerTest {
 protected:
  PackingTest() : ManagerTest(6) {
    pb::LedgerCommand command;
    command.set_refuse_twins(true);
    Must(command);
    extent_ = Write(16 * kObjectBlocks);
    for (uint32_t i = 0; i < 16; ++i)
      objects_.push_back(
          *Name(session_, {extent_.Blocks(i * kObjectBlocks, (i + 1) * kObjectBlocks)}));
    Release(extent_.handle);
  }

  void Code() {
    pb::LedgerCommand command;
    command.mutable_coding()->set_on(true);
    Must(command);
    Run(10);
  }
  void DeleteEverySecond() {
    for (size_t i = 0; i < objects_.size(); i += 2) Drop(objects_[i]);
  }
  size_t BlocksOnDisks() const {
    size_t count = 0;
    for (const auto& [id, disk] : nodes_.disks) {
      for (const auto& [copy, blocks] : disk.files) count += blocks.size();
    }
    return count;
  }
  pb::ExtentRecord record() { return Extent(extent_.id); }

  Made extent_;
  std::vector<pb::SliceList> objects_;
};

TEST_F(PackingTest, HalfOfTheObjectsGiveHalfOfTheRoomBack) {
  Code();
  ASSERT_TRUE(record().has_stripe() && !record().has_packing());
  const uint32_t data = record().copies(0).generation();
  uint64_t most_dead = 0;
  after_command_ = [&] { most_dead = std::max(most_dead, figures().dead_bytes); };
  DeleteEverySecond();
  Run(30);
  EXPECT_LE(BlocksOnDisks(), 8 * kObjectBlocks * 16 / 10);
  EXPECT_EQ(record().copies(0).generation(), data) << "only the parity is new";
  EXPECT_GT(most_dead, 8'000'000u);
  EXPECT_EQ(figures().dead_bytes, 0u);
  ExpectIdle();
}

TEST_F(PackingTest, SparseCopiesBecomeAPackedStripeAtOnce) {
  DeleteEverySecond();
  Run(20);
  Code();
  EXPECT_TRUE(record().has_packing());
  EXPECT_EQ(nodes_.pulled.size(), 1u);
  EXPECT_LE(BlocksOnDisks(), 8 * kObjectBlocks * 16 / 10);
}

TEST_F(PackingTest, NoDataIsPunchedWhileOtherParityIsOnADisk) {
  Code();
  const pb::Copy data = record().copies(0), parity = record().copies(5);
  const Blocks& blocks = nodes_.disks[data.disk()].files.at({extent_.id, data.generation()});
  nodes_.read_time = env::seconds(30);
  DeleteEverySecond();
  Run(20);
  ASSERT_EQ(state().recoding_extents(), 1u);
  const size_t before = blocks.size();
  for (const size_t i : {1, 3}) Drop(objects_[i]);
  // The disk then refuses to delete the old parity.
  after_command_ = [&] { nodes_.disks[parity.disk()].read_only = record().has_packing(); };
  Run(70);
  ASSERT_TRUE(record().has_packing());
  EXPECT_EQ(blocks.size(), before);
  after_command_ = nullptr;
  nodes_.disks[parity.disk()].read_only = false;
  Run(70);
  EXPECT_LT(blocks.size(), before * 2 / 3);
}

// If a fragment is slow, such a reader asks the others for the same blocks of their files.
TEST_F(PackingTest, AnOldReaderCannotCondemnTheDataOfAPackedStripe) {
  Code();
  DeleteEverySecond();
  Run(30);
  ASSERT_TRUE(record().has_packing());
  const pb::Copy data = record().copies(0);
  pb::LedgerCommand report = DamageCommand({extent_.id, data.generation()}, DiskId(data.disk()));
  report.mutable_damage()->set_knows_packing(false);
  Must(report);
  EXPECT_EQ(GoodCopies(record()), 3u);
  report.mutable_damage()->set_knows_packing(true);
  Must(report);
  EXPECT_EQ(GoodCopies(record()), 2u);
}

TEST_F(PackingTest, CodingGoesOnBesideARepair) {
  const Made other = Store(1);
  nodes_.read_time = env::seconds(60);
  nodes_.disks[other.disks[0]].files.erase({other.id, 1});
  Must(DamageCommand({other.id, 1}, DiskId(other.disks[0])));
  Run(2);
  nodes_.read_time = {};
  Code();
  EXPECT_TRUE(record().has_stripe());
  EXPECT_EQ(GoodCopies(Extent(other.id)), 2u);
}

}  // namespace cairn::objects::packing_test
