// Which bytes of an upload go to stripes and which to chains, with the real ledger and data nodes.
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "sim/stripes/gateway.h"
#include "src/base/log.h"
#include "src/objects/ledger/new_extent.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::sim::uploads::uploads_test {

namespace pb = stripes::pb;
using env::seconds;
using objects::kBlockDataBytes;

constexpr size_t kMiB = 1 << 20;
constexpr size_t kRow = size_t{4} * objects::kUnitBlocks * kBlockDataBytes;  // of 4+2

class UploadsTest : public testing::Test {
 protected:
  UploadsTest() {
    log::SetSink([](auto...) {}, log::Level::kError);
  }
  ~UploadsTest() override {
    gateway_.reset();
    site_.reset();
    log::SetSink(nullptr, log::Level::kWarn);
  }

  void Build(stripes::Shape shape, const objects::PortOptions& options = {}) {
    site_.emplace(1, shape);
    gateway_.emplace(*site_, options, false);
    Code(objects::UsualCoding());
  }
  void Code(const pb::Coding& coding) {
    pb::LedgerCommand command;
    *command.mutable_coding() = coding;
    site_->Apply(command);
  }
  void Pass(env::Duration time) {
    gateway_->Await(time, [] { return false; });
  }

  // It begins when time passes next.
  Body& Begin(size_t size) {
    Body& body = bodies_.emplace_back();
    body.bytes.resize(size);
    site_->world().random().Fill(body.bytes);
    gateway_->Begin(body);
    return body;
  }
  // Returns how many of its bytes are in stripes.
  size_t End(const Body& body) {
    CHECK(gateway_->Await(seconds(60), [&] { return body.result.has_value(); }));
    CHECK(body.result->ok(), body.result->status().message());
    EXPECT_TRUE(body.copied == body.bytes);
    EXPECT_TRUE(*gateway_->Read(**body.result) == body.bytes);
    size_t coded = 0;
    for (const objects::Slice& slice : **body.result)
      coded += site_->extents()[slice.extent.number].has_stripe() ? slice.length : 0;
    return coded;
  }

  std::deque<Body> bodies_;
  std::optional<stripes::Site> site_;
  std::optional<Gateway> gateway_;
};

TEST_F(UploadsTest, TheFirstLargeBodyTakesHalfTheRoomOfCopies) {
  Build({1, 6, 1});
  ASSERT_NE(site_->nodes()[0].disks(5).surveyed(), site_->nodes()[0].disks(5).turn());
  const Body& body = Begin(4 * kMiB);
  EXPECT_EQ(End(body), 4 * kRow);
  EXPECT_EQ((*body.result)->size(), 2u);
  EXPECT_LT(site_->machine(0).disk().used_bytes(), 4 * kMiB * 152 / 100);
}

TEST_F(UploadsTest, ABodyOfFourMiBTakesOneSyncOnEachDisk) {
  Build({6, 1, 6});
  const auto syncs_for = [&](size_t size) {
    const uint64_t before = site_->syncs();
    Body& body = Begin(size);
    body.gap = env::milliseconds(1);  // longer than a sync
    (void)End(body);
    return site_->syncs() - before;
  };
  EXPECT_EQ(syncs_for(4 * kRow), 6u);
  Code(pb::Coding());
  gateway_->Restart(env::sim::CrashKind::kProcess);
  EXPECT_EQ(syncs_for(4 * kMiB), 3u);
  // The disks do not wait long for a client that falls silent.
  Begin(4 * kMiB).stop_at = 600'000;
  Pass(env::milliseconds(100));
  EXPECT_GT(gateway_->counters().uploaded_bytes, 4 * kMiB);
}

TEST_F(UploadsTest, WhatFillsNoRowTakesAChain) {
  Build({6, 1, 6});
  const std::pair<size_t, size_t> sizes[] = {{2 * kMiB - 1, 0},
                                             {3 * kRow, 3 * kRow},
                                             {2 * kRow + kRow / 4 * 3, 2 * kRow},
                                             {3 * kRow - 5000, 3 * kRow - 5000}};
  for (const auto& [size, coded] : sizes) {
    Body& whole = Begin(size);
    whole.part_bytes = size;
    EXPECT_EQ(End(whole), coded) << size;
    Body& unknown = Begin(size);
    unknown.tells_size = false;
    EXPECT_EQ(End(unknown), size < 2 * kMiB ? 2 * kRow : coded) << size;
  }
  Body& tiny = Begin(10);
  tiny.tells_size = false;
  EXPECT_EQ(End(tiny), 0u);
}

TEST_F(UploadsTest, NoStripeIsWeakerOrNarrowerThanItShouldBe) {
  Build({6, 1, 6});
  const auto coded_with = [&](const pb::Coding& coding) {
    Code(coding);
    gateway_->Restart(env::sim::CrashKind::kProcess);
    return End(Begin(2 * kMiB)) > 0;
  };
  pb::Coding weak = objects::UsualCoding(), later = weak;
  weak.set_scheme(objects::Scheme{4, 1}.code());
  later.set_copies_first(true);
  EXPECT_FALSE(coded_with(pb::Coding()));
  EXPECT_FALSE(coded_with(weak));
  EXPECT_FALSE(coded_with(later));
  EXPECT_TRUE(coded_with(objects::UsualCoding()));
  const pb::ExtentRecord open = site_->extents()[(*bodies_.back().result)->front().extent.number];
  EXPECT_FALSE(objects::ShouldRetireStripe(open, objects::UsualCoding(), site_->nodes()));
  EXPECT_TRUE(objects::ShouldRetireStripe(open, later, site_->nodes()));

  site_->StartMachine(5, {0});
  Pass(seconds(8));
  EXPECT_TRUE(objects::ShouldRetireStripe(open, objects::UsualCoding(), site_->nodes()));
  EXPECT_EQ(End(Begin(2 * kMiB)), 0u);
  site_->StartMachine(5, {});
  Pass(seconds(11));
  (void)End(Begin(2 * kMiB));  // this one makes the writer ask again
  EXPECT_EQ(End(Begin(2 * kMiB)), 2 * kRow);
}

TEST_F(UploadsTest, EntriesFromBeforeFormat6MakeChains) {
  Build({6, 2, 6});
  std::vector<pb::NodeRecord> records;
  for (const pb::NodeRecord& node : site_->nodes())
    records.emplace_back(node).clear_shares_machines();
  const objects::NodeRecords nodes(records);
  pb::LedgerCommand::CreateExtent request;
  const std::vector<uint64_t> chain = *objects::ChooseChain(request, nodes);
  request.set_stripe(true);
  request.mutable_beside()->Add(chain.begin(), chain.end());
  EXPECT_EQ(objects::PlaceNewExtent(request, site_->state(), nodes)->disks, chain);
}

TEST_F(UploadsTest, RowsStayWholeWhileUploadsWaitForMemory) {
  Build({6, 1, 6}, {.memory_bytes = 16 * kMiB});
  for (size_t i = 0; i < 6; ++i) site_->machine(i).disk().faults().sync_slowdown = 50;
  for (int i = 0; i < 3; ++i) Begin(3 * kRow);
  uint64_t peak = 0;
  gateway_->Await(seconds(2), [&] {
    peak = std::max(peak, gateway_->counters().buffered_bytes);
    return false;
  });
  EXPECT_LE(peak, 4 * kMiB);
  for (const Body& body : bodies_) {
    EXPECT_EQ(End(body), 3 * kRow);
    EXPECT_EQ((*body.result)->size(), 1u);
  }
}

TEST_F(UploadsTest, StripesTakeNoMoreDescriptorsThanTheWriterHas) {
  Build({6, 1, 6}, {.max_connections = 24});
  Body &first = Begin(3 * kRow), &second = Begin(3 * kRow);
  first.gap = second.gap = env::milliseconds(1);  // so that they need their stripes together
  EXPECT_EQ(End(first), 3 * kRow);
  EXPECT_LT(End(second), 3 * kRow);
}

TEST_F(UploadsTest, IdleRowsStarveNobody) {
  Build({6, 1, 6}, {.memory_bytes = 16 * kMiB});
  for (size_t i = 1; i <= 20; ++i) Begin(2 * kMiB).stop_at = 3000 * i;
  const env::Time began = site_->world().now();
  (void)End(Begin(2 * kMiB));
  EXPECT_LT(site_->world().now() - began, seconds(2));
}

TEST_F(UploadsTest, SmallBodiesSpreadOverAllDisksOnlyUnderLoad) {
  Build({3, 4, 3});
  const auto disks_of_rounds = [&](int rounds, env::Duration pause) {
    const size_t first = bodies_.size();
    for (int round = 0; round < rounds; ++round) {
      for (int i = 0; i < 8; ++i) Begin(20'000);
      Pass(pause);
    }
    std::set<uint64_t> disks;
    auto extents = site_->extents();
    for (size_t i = first; i < bodies_.size(); ++i) {
      EXPECT_EQ(End(bodies_[i]), 0u);
      for (const pb::Copy& copy : extents[(*bodies_[i].result)->front().extent.number].copies())
        disks.insert(copy.disk());
    }
    return disks.size();
  };
  EXPECT_EQ(disks_of_rounds(8, seconds(1)), 3u);
  EXPECT_EQ(disks_of_rounds(36, env::milliseconds(10)), 12u);
  EXPECT_LE(site_->extents().size(), 4u + 3) << "four chains are enough, beside the spare ones";
}

}  // namespace cairn::sim::uploads::uploads_test
