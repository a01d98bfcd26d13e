// Coding, repair and reads on hard disks: 8 ms for a seek, and 200 MB/s.
#include <gtest/gtest.h>

#include <iostream>

#include "sim/stripes/site.h"
#include "src/base/log.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::sim::stripes::hard_disks_test {

using env::sim::ArmCounts;

constexpr size_t kMachines = 6, kExtents = 3;
constexpr uint64_t kMiB = 1 << 20;
constexpr uint32_t kExtentBytes = objects::kExtentBlocks * objects::kBlockDataBytes;

class HardDisks : public testing::Test {
 protected:
  HardDisks() {
    log::SetSink([](auto...) {}, log::Level::kError);
    pb::LedgerCommand command;
    command.mutable_coding()->set_on(true);
    site_.Apply(command);
  }
  ~HardDisks() override { log::SetSink(nullptr, log::Level::kWarn); }

  // It also begins their counts anew.
  void Spin() {
    for (size_t i = 0; i < kMachines; ++i) site_.machine(i).disk().Spin();
  }
  const ArmCounts& Arm(size_t i) { return site_.machine(i).disk().arm_counts(); }
  uint64_t Sum(uint64_t ArmCounts::*count) {
    uint64_t sum = 0;
    for (size_t i = 0; i < kMachines; ++i) sum += Arm(i).*count;
    return sum;
  }
  void Await(absl::FunctionRef<bool()> done) {
    for (const env::Time end = world_.now() + env::seconds(60); !done();) {
      CHECK(world_.now() < end, "it never happened");
      world_.RunFor(env::milliseconds(1));
    }
  }
  bool AllWhole() {
    const pb::LedgerState state = site_.state();
    return state.stripes_size() == 1 && state.stripes(0).extents() == extents_.size() &&
           state.stripes(0).disks() == 3;
  }

  void AddStripe() {
    const auto slices = site_.Write(std::string(kExtentBytes, 'x'));
    ASSERT_EQ(slices->size(), 1u);
    extents_.push_back(slices->front().extent);
    pb::LedgerCommand command;
    command.mutable_claim()->set_session(site_.session());
    pb::Slice& slice = *command.mutable_claim()->add_slices();
    slice.set_extent(extents_.back().number);
    slice.set_random(extents_.back().random);
    slice.set_length(kExtentBytes);
    site_.Apply(command);
    Spin();
    site_.ReleaseAll();
    Await([this] { return AllWhole() && site_.state().queued_extents() == 0; });
  }

  // Replaces the last disk. Returns the share of its speed at which it fills, from its first write on.
  double Repair() {
    const size_t last = kMachines - 1;
    site_.machine(last).Kill(env::sim::CrashKind::kPower);
    world_.RunFor(env::milliseconds(1));
    site_.machine(last).disk().Lose(Site::DiskPath(0));
    site_.StartMachine(last, {});
    Spin();
    Await([&] { return Arm(last).written_bytes > 0; });
    const env::Time began = world_.now();
    Await([this] { return AllWhole(); });
    EXPECT_EQ(Arm(last).written_bytes, kExtents * 16 * kMiB);
    return static_cast<double>(Arm(last).written_bytes) / 200e6 /
           std::chrono::duration<double>(world_.now() - began).count();
  }

  Site site_{1, {kMachines, 1, kMachines, 512 * kMiB, /*scrubs=*/false}};
  env::sim::World& world_ = site_.world();
  std::vector<objects::ExtentId> extents_;
};

// One test, because the stripes take most of its time.
TEST_F(HardDisks, WorkInLargeSteps) {
  for (size_t i = 0; i < kExtents; ++i) {
    AddStripe();
    // The data once, and then all fragments back.
    EXPECT_EQ(Sum(&ArmCounts::read_bytes) / kMiB, 64u + 96);
    EXPECT_EQ(Sum(&ArmCounts::written_bytes), 96 * kMiB);
    EXPECT_GE(Sum(&ArmCounts::read_bytes) / Sum(&ArmCounts::reads), 2 * kMiB);
  }

  ASSERT_TRUE(site_.Read({extents_[0], 0, 1}).ok());
  Spin();
  ASSERT_TRUE(site_.Read({extents_[0], 5'000'000, 4 * kMiB}).ok());
  std::cout << "a read of 4 MiB takes " << Sum(&ArmCounts::seeks) << " seeks\n";
  EXPECT_EQ(Sum(&ArmCounts::seeks), 4u);

  const double idle = Repair();
  world_.RunFor(env::seconds(1));
  // Three seeks for each fragment allow 0.78. In so short a repair, the last command and each other
  // seek take a few hundredths more.
  EXPECT_GE(idle, 0.62);
  EXPECT_EQ(Sum(&ArmCounts::read_bytes) / kMiB, kExtents * 64);
  EXPECT_GE(Sum(&ArmCounts::read_bytes) / Sum(&ArmCounts::reads), 2 * kMiB);
  EXPECT_GE(Arm(kMachines - 1).written_bytes / Arm(kMachines - 1).writes, 2 * kMiB);

  uint64_t requests = 0;
  for (int reader = 0; reader < 4; ++reader) {
    site_.KeepReading([&] {
      ++requests;
      const auto offset = static_cast<uint32_t>(world_.random().Below(kExtentBytes - kMiB));
      return objects::Slice{extents_[world_.random().Below(kExtents)], offset, kMiB};
    });
  }
  // Returns the readers' MB/s meanwhile.
  const auto beside = [&](absl::FunctionRef<void()> work) {
    const uint64_t before = site_.downloaded_bytes();
    const env::Time began = world_.now();
    work();
    return static_cast<double>(site_.downloaded_bytes() - before) / 1e6 /
           std::chrono::duration<double>(world_.now() - began).count();
  };
  const double alone = beside([this] { world_.RunFor(env::seconds(2)); });
  EXPECT_LE(site_.second_reads(), requests * 5 / 20);
  double busy = 0;
  const double slowed = beside([&] { busy = Repair(); });
  EXPECT_GE(busy, 0.25);
  EXPECT_GE(slowed, alone / 4);
  std::cout << "a repair has " << idle << " of the disk's speed, and " << busy
            << " beside readers, who fall from " << alone << " to " << slowed << " MB/s\n";
}

}  // namespace cairn::sim::stripes::hard_disks_test
