#include "src/objects/backup/block_calls.h"

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "src/objects/backup/steps.h"
#include "src/objects/ledger/slices.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/figures.h"
#include "src/objects/node/node_harness.h"

namespace cairn::objects::block_calls_test {
namespace {

using Kind = BlockCalls::Kind;

constexpr uint32_t kEach = 10;  // blocks of each object
constexpr size_t kDiskless = 2;

// One extent has the objects a, b and c, on the disks of m0 and m1.
class BlockCallsTest : public testing::Test, public NodesBase {
 protected:
  BlockCallsTest() : NodesBase(1) {
    adjust_node_ = [this](size_t i, NodeOptions& options) {
      options.manager.trash_time = env::seconds(1);
      options.disks = {disk_};
      options.writes = i != kDiskless;
      if (i == kDiskless && !third_disk_) options.disks.clear();
      options.backup_loops = &loops_.emplace_back(*hosts_[i]->process());
    };
  }
  ~BlockCallsTest() override { End(); }

  void SetUp() override {
    ASSERT_TRUE(StartNodes());
    catalogpb::Write write;
    catalogpb::AccessKey& key = *write.mutable_add_access_key();
    key.set_id("id");
    key.set_secret("secret");
    key.set_name("name");
    key.set_account("account");
    ASSERT_EQ(Write(0, write)->outcome(), catalogpb::OK);
    write.set_create_bucket(true);
    Do(write);
    for (const char name : {'a', 'b', 'c'}) Put(name);
  }

  void Do(catalogpb::Write write) {
    write.set_bucket("bucket");
    write.mutable_caller()->set_access_key("id");
    const auto reply = Await<catalogpb::WriteReply>(
        0, [&](const Writer& writer, auto done) { writer.client.Write(write, std::move(done)); });
    ASSERT_EQ(reply->outcome(), catalogpb::OK);
  }
  void Put(char name, uint32_t blocks = kEach) {
    std::string bytes;
    for (uint32_t i = 0; i < blocks; ++i)
      bytes.append(kBlockDataBytes, static_cast<char>(name + 3 * i));
    data_ += bytes;
    std::unique_ptr<Upload> upload;
    const auto slices = Await<std::vector<Slice>>(0, [&](const Writer& writer, auto done) {
      std::vector<SharedBytes> copied;
      upload = writer.extents.BeginUpload(bytes.size());
      upload->Write(bytes, &copied);
      upload->Finish(std::move(done));
    });
    extent_ = slices->front().extent;
    catalogpb::Write write;
    write.set_key(std::string(1, name));
    for (const Slice& slice : *slices)
      SetSlice(slice, write.mutable_put()->mutable_body()->add_slices());
    Do(write);
    ASSERT_TRUE(Await<bool>(0, [&](const Writer&, auto done) {
                  upload.reset();
                  done(true);
                }).ok());
  }
  void Delete(const char* key) {
    catalogpb::Write write;
    write.mutable_delete_objects()->add_targets()->set_key(key);
    Do(write);
  }
  StatusCode Head(const char* key) {
    catalogpb::Read read;
    read.mutable_caller()->set_access_key("id");
    read.set_bucket("bucket");
    read.set_key(key);
    read.mutable_get()->set_head(true);
    const auto ask = [&](const Writer& writer, auto done) {
      writer.client.Read(read, std::move(done));
    };
    return Await<catalogpb::ReadReply>(0, ask).status().code();
  }

  Result<std::string> Call(Kind kind, const google::protobuf::MessageLite& request,
                           size_t at = kDiskless) {
    std::optional<Result<std::string>> reply;
    hosts_[at]->process()->Post([&] {
      nodes_[at]->block_calls()->Serve(kind, request.SerializeAsString(), OkStatus(),
                                       [&](Result<std::string> r) { reply = std::move(r); });
    });
    CHECK(Until([&] { return reply.has_value(); }), "each call ends");
    return *reply;
  }
  StatusCode Hold(uint64_t id, uint32_t seconds, bool renews = false) {
    blockspb::HoldRequest request;
    request.set_id(id);
    request.set_seconds(seconds);
    request.set_renews(renews);
    return Call(Kind::kHold, request).status().code();
  }
  std::vector<BlockRange> List(bool lacking) {
    blockspb::ListRequest request;
    request.set_lacking(lacking);
    request.set_old_disks(old_disks_);
    Result<std::string> bytes = Call(Kind::kList, request);
    for (int i = 0; i < 20 && !bytes.ok(); ++i) {
      world_.RunFor(env::seconds(1));
      bytes = Call(Kind::kList, request);
    }
    blockspb::ListReply reply;
    EXPECT_TRUE(reply.ParseFromString(*bytes));
    unread_disks_ = reply.unread_disks();
    std::vector<BlockRange> ranges;
    for (int i = 0; !reply.extents().empty() && i < reply.extents(0).bounds_size(); i += 2)
      ranges.push_back({reply.extents(0).bounds(i), reply.extents(0).bounds(i + 1)});
    return ranges;
  }
  Result<blockspb::ReadReply> Read(BlockRange range = {0, 3 * kEach}) {
    blockspb::Blocks request;
    SetBlocks(extent_, {range}, &request);
    const Result<std::string> bytes = Call(Kind::kRead, request);
    if (!bytes.ok()) return bytes.status();
    blockspb::ReadReply reply;
    EXPECT_TRUE(reply.ParseFromString(*bytes));
    return reply;
  }
  StatusCode Refill(uint64_t filling, uint32_t number, BlockRange range, bool last,
                    size_t at = kDiskless) {
    blockspb::RefillRequest request;
    request.set_filling(filling);
    request.set_number(number);
    SetBlocks(extent_, {range}, request.mutable_blocks());
    if (!kept_) request.set_data(DataOf(range));
    request.set_kept(kept_);
    request.set_may_code(may_code_);
    request.set_last(last);
    return Call(Kind::kRefill, request, at).status().code();
  }
  std::string DataOf(BlockRange range) const {
    return data_.substr(range.begin * kBlockDataBytes, (range.end - range.begin) * kBlockDataBytes);
  }

  Figures figures() { return ReadFigures(StoreOf(kDiskless)->store(), cluster_); }
  void Restart(const char* disk) {
    disk_ = disk;
    for (size_t i = 0; i < kMembers; ++i) Kill(i, env::sim::CrashKind::kPower);
    ASSERT_TRUE(StartNodes());
  }
  void Freeze() {
    old_disks_ = blockspb::ListRequest::READ_IF_FROZEN;
    ASSERT_TRUE(Await<std::string>(0, [](const Writer& writer, auto done) {
                  writer.client.Propose(ResumeCommand(ClusterId(1)), std::move(done));
                }).ok());
  }
  void DamageEverywhere(uint32_t block) {
    for (size_t i = 0; i < kDiskless; ++i) {
      for (const std::string& path : hosts_[i]->disk().Paths()) {
        if (path.starts_with("/disk/extents/"))
          hosts_[i]->disk().FlipBit(path, block * kBlockBytes, 0);
      }
    }
  }

  // Afterwards the extent has 390 blocks, of which [90, 150) are dead, and three new disks.
  void LoseAnExtentThatIsWorthCoding() {
    for (const char name : {'d', 'e', 'f', 'g', 'h', 'i'}) Put(name, 60);
    Delete("e");
    pb::LedgerCommand command;
    *command.mutable_coding() = UsualCoding();
    command.mutable_coding()->set_scheme(Scheme{2, 1}.code());
    command.mutable_coding()->set_least_blocks(1);
    ASSERT_TRUE(Await<std::string>(0, [&](const Writer& writer, auto done) {
                  writer.client.Propose(EncodeCommand(command), std::move(done));
                }).ok());
    world_.RunFor(env::seconds(10));
    ASSERT_EQ(List(false), (std::vector<BlockRange>{{0, 90}, {150, 390}}));
    third_disk_ = may_code_ = true;
    Restart("/new");
    ASSERT_FALSE(List(true).empty());
  }
  pb::ExtentRecord record() {
    pb::ExtentRecord extent;
    EXPECT_TRUE(
        *ReadRecord(StoreOf(kDiskless)->store(), LedgerKey::Extent(extent_.number), &extent));
    return extent;
  }

  std::deque<env::sim::SimLoops> loops_;
  bool third_disk_ = false, may_code_ = false, kept_ = false;
  std::string disk_ = "/disk", data_;
  ExtentId extent_;
  blockspb::ListRequest::OldDisks old_disks_ = blockspb::ListRequest::IGNORE;
  uint32_t unread_disks_ = 0;  // of the last List
};

TEST_F(BlockCallsTest, AHoldKeepsBlocksAndFreedOnesAreNoDamage) {
  ASSERT_EQ(Hold(7, 100), StatusCode::kOk);
  Delete("b");
  Restart("/disk");
  world_.RunFor(env::seconds(60));
  EXPECT_EQ(List(false), (std::vector<BlockRange>{{0, 30}}));
  EXPECT_EQ(Read()->data(), data_);
  EXPECT_EQ(Hold(7, 1, /*renews=*/true), StatusCode::kOk);
  world_.RunFor(env::seconds(10));
  EXPECT_EQ(Hold(7, 100, /*renews=*/true), StatusCode::kFailedPrecondition);
  EXPECT_EQ(List(false), (std::vector<BlockRange>{{0, 10}, {20, 30}}));
  EXPECT_EQ(Read()->data(), DataOf({0, 10}) + DataOf({20, 30}));
  EXPECT_EQ(Read()->lost(), 0u);
  EXPECT_EQ(figures().missing_copies, 0u);
  EXPECT_EQ(Read({0, 257}).status().code(), StatusCode::kInvalidArgument);
  ++extent_.random;
  EXPECT_EQ(Read()->data(), "");
  EXPECT_EQ(Read()->lost(), 0u);
}

TEST_F(BlockCallsTest, TheHoldsOfKilledBackupsMakeWay) {
  constexpr uint64_t kOfAFile = 1, kRandom = uint64_t{1} << 50;
  ASSERT_EQ(Hold(kOfAFile, 50), StatusCode::kOk);
  for (uint32_t i = 0; i < 70; ++i) ASSERT_EQ(Hold(kRandom + i, 100 + i), StatusCode::kOk);
  EXPECT_EQ(Hold(kRandom, 100, /*renews=*/true), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Hold(kRandom + 68, 100, /*renews=*/true), StatusCode::kOk);
  EXPECT_EQ(Hold(kOfAFile, 100, /*renews=*/true), StatusCode::kOk);
}

TEST_F(BlockCallsTest, ARefillOutlastsRivalsRepeatsAndPowerLoss) {
  Restart("/new");
  EXPECT_EQ(List(true), (std::vector<BlockRange>{{0, 30}}));
  EXPECT_EQ(Read().status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(Head("a"), StatusCode::kUnavailable);
  EXPECT_EQ(Refill(1, 0, {0, 5}, false), StatusCode::kOk);
  Restart("/new");
  EXPECT_FALSE(List(true).empty());
  EXPECT_EQ(Refill(1, 1, {5, 30}, true), StatusCode::kAborted);
  EXPECT_EQ(Refill(2, 0, {0, 5}, false), StatusCode::kOk);
  EXPECT_EQ(Refill(3, 0, {0, 7}, false, 0), StatusCode::kAborted);
  world_.RunFor(env::seconds(10));
  EXPECT_EQ(Refill(3, 0, {0, 7}, false, 0), StatusCode::kOk);
  EXPECT_EQ(Refill(2, 1, {5, 30}, true), StatusCode::kAborted);
  for (const size_t at : {0, 1}) EXPECT_EQ(Refill(3, 1, {7, 9}, false, at), StatusCode::kOk);
  for (const size_t at : {0, 1}) EXPECT_EQ(Refill(3, 2, {9, 30}, true, at), StatusCode::kOk);
  EXPECT_EQ(Refill(4, 0, {0, 5}, false), StatusCode::kAborted);
  Restart("/new");
  EXPECT_TRUE(List(true).empty());
  EXPECT_EQ(Read()->data(), data_);
}

TEST_F(BlockCallsTest, ARestoredStoreNeedsNoTrashAndForgetsTheOldDisks) {
  Delete("c");
  Freeze();
  Restart("/new");
  EXPECT_EQ(List(true), (std::vector<BlockRange>{{0, 20}}));
  EXPECT_EQ(figures().nodes[0].disks_size(), 2);
  EXPECT_EQ(Refill(1, 0, {0, 20}, true), StatusCode::kOk);
  EXPECT_TRUE(List(true).empty());
  EXPECT_TRUE(Until(env::seconds(5), [&] { return figures().missing_copies == 0; }));
  EXPECT_EQ(figures().nodes[0].disks_size(), 1);
}

TEST_F(BlockCallsTest, ARefillForgetsNoDiskThatHasServedSinceTheRestore) {
  Freeze();
  EXPECT_TRUE(List(true).empty());
  world_.RunFor(env::seconds(5));
  Restart("/new");
  EXPECT_FALSE(List(true).empty());
  EXPECT_EQ(Refill(1, 0, {0, 30}, true), StatusCode::kOk);
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(figures().nodes[0].disks_size(), 2);
}

TEST_F(BlockCallsTest, OnlyARestoredStoreReadsItsOldDisksAndOnlyOnce) {
  world_.RunFor(env::seconds(5));  // for the first scrub
  DamageEverywhere(13);
  old_disks_ = blockspb::ListRequest::READ_IF_FROZEN;
  EXPECT_TRUE(List(true).empty());
  EXPECT_EQ(unread_disks_, 0u);
  old_disks_ = blockspb::ListRequest::READ;
  EXPECT_TRUE(List(true).empty());
  EXPECT_EQ(unread_disks_, 2u);
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(List(true), (std::vector<BlockRange>{{0, 30}}));
  EXPECT_EQ(unread_disks_, 0u);
}

TEST_F(BlockCallsTest, LostBlocksHarmOnlyTheirObjectsAndComeBackOneByOne) {
  EXPECT_TRUE(List(true).empty());
  DamageEverywhere(3);
  DamageEverywhere(25);
  EXPECT_EQ(Read()->lost(), 2u);
  EXPECT_EQ(Read()->data(), DataOf({0, 3}) + DataOf({4, 25}) + DataOf({26, 30}));
  EXPECT_EQ(Head("a"), StatusCode::kDataLoss);
  EXPECT_EQ(Head("b"), StatusCode::kOk);
  EXPECT_FALSE(List(true).empty());
  const auto files = [&] {
    return hosts_[0]->disk().Paths().size() + hosts_[1]->disk().Paths().size();
  };
  const size_t before = files();
  for (uint64_t filling = 1; filling <= 5; ++filling)
    EXPECT_EQ(Refill(filling, 0, {0, 10}, true), StatusCode::kDataLoss);
  EXPECT_TRUE(Until([&] { return files() == before + 1; }));
  EXPECT_EQ(Head("a"), StatusCode::kOk);
  EXPECT_EQ(Head("c"), StatusCode::kDataLoss);
  EXPECT_EQ(Refill(6, 0, {20, 30}, true), StatusCode::kOk);
  EXPECT_TRUE(List(true).empty());
  EXPECT_EQ(Read()->data(), data_);
  EXPECT_TRUE(Until([&] { return figures().missing_copies == 0; }));
}

TEST_F(BlockCallsTest, ItListsSingleExtentsAndTheirNodes) {
  blockspb::ListRequest request;
  for (const uint64_t number : {extent_.number, extent_.number + 1000}) request.add_only(number);
  request.set_from(extent_.number + 1);
  blockspb::ListReply reply;
  ASSERT_TRUE(reply.ParseFromString(*Call(Kind::kList, request)));
  EXPECT_TRUE(reply.filtered());
  ASSERT_EQ(reply.extents_size(), 1);
  EXPECT_EQ(reply.extents(0).near_size(), 2);
  request.add_only(1);
  EXPECT_EQ(Call(Kind::kList, request).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(BlockCallsTest, KeptBlocksComeFromDamagedCopies) {
  EXPECT_TRUE(List(true).empty());
  DamageEverywhere(25);
  EXPECT_EQ(Read()->lost(), 1u);
  EXPECT_FALSE(List(true).empty());
  kept_ = true;
  EXPECT_EQ(Refill(1, 0, {0, 26}, false), StatusCode::kAborted);
  EXPECT_EQ(Refill(1, 0, {0, 20}, false), StatusCode::kOk);
  kept_ = false;
  EXPECT_EQ(Refill(1, 1, {20, 30}, true), StatusCode::kOk);
  EXPECT_EQ(Read()->data(), data_);
}

TEST_F(BlockCallsTest, ARefilledStripeOutlastsRivalsPowerLossAndThenAnyDisk) {
  ASSERT_NO_FATAL_FAILURE(LoseAnExtentThatIsWorthCoding());
  EXPECT_EQ(Refill(1, 0, {0, 90}, false), StatusCode::kOk);
  EXPECT_EQ(Refill(2, 0, {0, 90}, false, 0), StatusCode::kAborted);
  EXPECT_EQ(Refill(1, 1, {150, 300}, false, 0), StatusCode::kAborted);
  EXPECT_EQ(Refill(1, 1, {150, 300}, false), StatusCode::kOk);
  Restart("/new");
  EXPECT_FALSE(List(true).empty());
  EXPECT_EQ(Refill(1, 2, {300, 390}, true), StatusCode::kAborted);
  EXPECT_EQ(Refill(3, 0, {0, 90}, false), StatusCode::kOk);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Refill(3, 1, {150, 300}, false), StatusCode::kOk);
  EXPECT_EQ(Refill(3, 2, {300, 390}, true), StatusCode::kOk);
  EXPECT_EQ(SchemeOf(record()), (Scheme{2, 1}));
  EXPECT_EQ(GoodCopies(record()), 2u);
  for (size_t down = 0; down < kMembers; ++down) {
    Kill(down, env::sim::CrashKind::kPower);
    world_.RunFor(env::seconds(10));
    for (const BlockRange range : {BlockRange{0, 90}, BlockRange{150, 390}}) {
      blockspb::Blocks request;
      SetBlocks(extent_, {range}, &request);
      blockspb::ReadReply reply;
      ASSERT_TRUE(reply.ParseFromString(*Call(Kind::kRead, request, (down + 1) % kMembers)));
      EXPECT_TRUE(reply.data() == DataOf(range)) << down;
    }
    Restart("/new");
    ASSERT_TRUE(Until([&] { return figures().missing_copies == 0; }));
  }
}

TEST_F(BlockCallsTest, APendingCopyKeepsAStripeAwayOnlyWhileSomebodyFillsIt) {
  ASSERT_NO_FATAL_FAILURE(LoseAnExtentThatIsWorthCoding());
  may_code_ = false;
  EXPECT_EQ(Refill(1, 0, {0, 90}, false), StatusCode::kOk);
  may_code_ = true;
  EXPECT_EQ(Refill(2, 0, {0, 90}, false), StatusCode::kAborted);
  world_.RunFor(env::seconds(10));
  EXPECT_EQ(Refill(2, 0, {0, 90}, false), StatusCode::kOk);
  EXPECT_EQ(Refill(2, 1, {150, 390}, true), StatusCode::kOk);
  EXPECT_TRUE(record().has_stripe());
  EXPECT_TRUE(Until([&] { return ReadableCopies(record()).size() == 3; }));
}

TEST_F(BlockCallsTest, AStripeThatLacksBlocksNeverCountsAndMakesWayForACopy) {
  ASSERT_NO_FATAL_FAILURE(LoseAnExtentThatIsWorthCoding());
  EXPECT_EQ(Refill(1, 0, {0, 90}, true), StatusCode::kAborted);
  EXPECT_EQ(GoodCopies(record()), 0u);
  EXPECT_EQ(Refill(2, 0, {0, 90}, false), StatusCode::kOk);
  may_code_ = false;
  EXPECT_EQ(Refill(2, 0, {0, 90}, false), StatusCode::kOk);
  EXPECT_EQ(Refill(2, 1, {150, 390}, true), StatusCode::kOk);
  EXPECT_FALSE(record().has_stripe());
  EXPECT_TRUE(Read({150, 390})->data() == DataOf({150, 390}));
}

}  // namespace
}  // namespace cairn::objects::block_calls_test
