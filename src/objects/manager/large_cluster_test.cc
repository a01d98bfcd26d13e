// 20 machines with 100 disks lose and gain disks. The ledger and the manager are those that ship.
// CAIRN_TEST_DAYS=30 makes it a month, with more extents; `./x endurance --disks` runs that.
#include <cstdio>
#include <cstdlib>

#include "src/objects/manager/manager_harness.h"

namespace cairn::objects::large_cluster_test {

using std::chrono::hours;
using std::chrono::minutes;

constexpr uint64_t kMachines = 20, kDisksEach = 5, kZones = 4;

uint64_t NumberIn(const char* variable, uint64_t otherwise) {
  const char* text = std::getenv(variable);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

class LargeClusterTest : public ManagerTest {
 protected:
  struct Stored {
    ExtentId extent;
    uint32_t blocks = 0;
    pb::SliceList list;
  };

  LargeClusterTest() : ManagerTest(0) {
    // The usual waits, but the manager looks less often.
    options_ = {.away_after = minutes(2), .tick = minutes(1), .scrub_interval = hours(hours_ / 4)};
    nodes_.read_time = env::seconds(20);
    StartManager();
    while (machines_.size() < kMachines) AddMachine();
    Pass(minutes(10));
  }

  static std::string ZoneOf(uint64_t machine) { return "zone" + std::to_string(machine % kZones); }
  static uint64_t MachineOf(const FakeNodes::FakeDisk& disk) {
    return std::stoull(disk.node.substr(1));
  }
  template <class Container>
  auto AnyOf(const Container& all) {
    return *std::next(all.begin(), static_cast<ptrdiff_t>(random_.Below(all.size())));
  }

  void Plug(uint64_t machine) {
    const uint64_t bytes = (32 + 32 * random_.Below(2)) << 20;
    nodes_.disks[++last_id_] = {
        .node = "a" + std::to_string(machine), .free_bytes = bytes, .total_bytes = bytes};
    sound_.insert(last_id_);
    ++counts_["disks added"];
  }
  void AddMachine() {
    const uint64_t machine = machines_.empty() ? 1 : *machines_.rbegin() + 1;
    machines_.insert(machine);
    for (uint64_t i = 0; i < kDisksEach; ++i) Plug(machine);
    StartMachine(machine, ZoneOf(machine));
  }
  void BeginDrain(uint64_t disk) {
    Drain(disk);
    sound_.erase(disk);
    draining_.insert(disk);
  }

  void Trouble(uint64_t kind) {
    const uint64_t id = AnyOf(sound_);
    FakeNodes::FakeDisk& disk = nodes_.disks[id];
    const uint64_t machine = MachineOf(disk);
    if (kind % 4 == 0) {
      disk.up = false;
      disk.files.clear();
      sound_.erase(id);
      ++counts_["disks dead"];
    } else if (kind % 4 == 1 || kind % 16 == 14) {
      Plug(machine);
      StartMachine(machine, ZoneOf(machine));
    } else if (kind % 8 == 2) {
      BeginDrain(id);
    } else if (kind % 16 == 6) {
      AddMachine();
      for (const uint64_t other : std::set(sound_)) {
        if (MachineOf(nodes_.disks[other]) == machine) BeginDrain(other);
      }
      ++counts_["machines replaced"];
    } else {
      Reboot(machine, kind % 8 == 3 ? minutes(6) : minutes(40));
    }
  }

  void Reboot(uint64_t machine, env::Duration time) {
    std::vector<FakeNodes::FakeDisk*> stopped;
    for (auto& [id, disk] : nodes_.disks) {
      if (disk.up && MachineOf(disk) == machine) stopped.push_back(&disk);
    }
    for (FakeNodes::FakeDisk* disk : stopped) disk->up = false;
    const uint64_t repaired = state().repaired_copies(), missing = figures().missing_copies;
    Pass(time);
    for (FakeNodes::FakeDisk* disk : stopped) disk->up = true;
    StartMachine(machine, ZoneOf(machine));
    StartManager();  // a new leader
    if (time < options_.repair_after && missing == 0) {
      EXPECT_EQ(state().repaired_copies(), repaired) << "a short reboot needs no repair";
    }
    Pass(minutes(5));
    ++counts_["reboots"];
  }

  void Rot() {
    const Stored stored = AnyOf(stored_);
    const pb::Copy copy = AnyOf(ReadableCopies(Extent(stored.extent)));
    const auto block = static_cast<uint32_t>(random_.Below(stored.blocks));
    auto& files = nodes_.disks[copy.disk()].files;
    const auto file = files.find({stored.extent, copy.generation()});
    if (file != files.end()) counts_["blocks rotten"] += file->second.erase(block);
  }

  void Churn(size_t written, size_t deleted) {
    while (written-- > 0) {
      Stored& stored = stored_.emplace_back();
      stored.blocks = static_cast<uint32_t>(random_.Between(1, 12));
      stored.extent = Store(stored.blocks, &stored.list).id;
    }
    while (deleted-- > 0) {
      std::swap(stored_[random_.Below(stored_.size())], stored_.back());
      Drop(stored_.back().list);
      stored_.pop_back();
    }
  }

  // The operator takes out what is drained, and the disks measure their room.
  void Pass(env::Duration time) {
    world().RunFor(time);
    EXPECT_EQ(figures().extents_without_good_copy, 0u);
    std::erase_if(draining_, [this](uint64_t disk) {
      if (!IsDrained(Disk(disk))) return false;
      nodes_.disks[disk].up = false;
      nodes_.disks[disk].files.clear();
      ++counts_["disks drained"];
      return true;
    });
    for (const pb::NodeRecord& node : ReadNodes(store())) {
      for (const pb::DiskRecord& known : node.disks()) {
        FakeNodes::FakeDisk& disk = nodes_.disks[known.id()];
        disk.free_bytes = disk.total_bytes - known.blocks() * kBlockBytes;
      }
    }
  }

  // How many good copies really have all blocks.
  size_t IntactCopies(const Stored& stored) {
    const pb::ExtentRecord extent = Extent(stored.extent);
    return static_cast<size_t>(std::ranges::count_if(extent.copies(), [&](const pb::Copy& copy) {
      const auto& files = nodes_.disks[copy.disk()].files;
      const auto file = files.find({stored.extent, copy.generation()});
      return copy.state() == pb::Copy::GOOD && file != files.end() &&
             file->second.size() == stored.blocks;
    }));
  }

  // Of the fullest disk, over that of the emptiest.
  double FillRatio() {
    double least = 1, most = 0;
    for (const uint64_t id : sound_) {
      const pb::DiskRecord disk = Disk(id);
      const double fill =
          static_cast<double>(disk.blocks()) / static_cast<double>(CapacityOf(disk));
      least = std::min(least, fill);
      most = std::max(most, fill);
    }
    return most / least;
  }

  const uint64_t days_ = NumberIn("CAIRN_TEST_DAYS", 0);
  const uint64_t hours_ = days_ > 0 ? 24 * days_ : 8;
  Random random_{NumberIn("CAIRN_TEST_SEED", 1)};
  uint64_t last_id_ = 1000;
  std::set<uint64_t> machines_, sound_, draining_;
  std::vector<Stored> stored_;
  std::map<std::string, uint64_t> counts_;
};

TEST_F(LargeClusterTest, LosesAndGainsDisksAndEndsWholeAndBalanced) {
  const size_t extents = days_ > 0 ? 6000 : 400;
  while (stored_.size() < extents) Churn(200, 0), Pass(minutes(1));
  counts_.clear();
  const uint64_t hours_between = days_ > 0 ? 6 : 1;
  for (uint64_t hour = 0; hour < hours_ && !HasFailure(); ++hour) {
    Churn(10, 10);
    Rot();
    if (hour % hours_between == 0) Trouble(hour / hours_between);
    Pass(hours(1));
    if (hour % 24 != 23) continue;
    for (const Stored& stored : stored_) ASSERT_GT(IntactCopies(stored), 0u);
    stores().Compact(store().revision());
  }
  const uint64_t scrubs = state().scrub().pass();
  while (state().scrub().pass() == scrubs || state().scrub().next() != 0) Pass(hours(1));
  Pass(hours(1));

  const NodeRecords nodes = ReadNodes(store());
  for (const Stored& stored : stored_) {
    ASSERT_EQ(std::pair(IntactCopies(stored), ZonesOf(stored.extent, nodes)), std::pair(3ul, 3ul));
  }
  EXPECT_TRUE(draining_.empty());
  const Figures end = figures();
  EXPECT_EQ(end.missing_copies + end.moving_copies + end.queued_extents + end.trash_bytes, 0u);
  // With few extents, a single one is a large part of a disk.
  EXPECT_LT(FillRatio(), days_ > 0 ? 1.12 : 1.5);
  counts_["disks at the end"] = sound_.size();
  counts_["copies repaired"] = end.repaired_copies;
  counts_["copies moved"] = end.moved_copies;
  counts_["bad blocks found"] = end.bad_blocks;
  counts_["percent between the fullest and the emptiest disk"] =
      static_cast<uint64_t>(100 * (FillRatio() - 1));
  for (const auto& [name, count] : counts_) std::printf("%8lu %s\n", count, name.c_str());
}

}  // namespace cairn::objects::large_cluster_test
