#include "src/operations/backups/transfer/block_saver.h"

#include <gtest/gtest.h>

#include "proto/cairn/backup.pb.h"
#include "src/operations/backups/backup_harness.h"
#include "src/operations/backups/transfer/refill.h"

namespace cairn::backup::block_saver_test {
namespace {

// Counts what it passes on, in both directions.
class CountingPlace final : public Place {
 public:
  explicit CountingPlace(MemoryFiles& files) : inner_(files, nullptr) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    moved += bytes.size();
    return inner_.Put(name, bytes);
  }
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    return inner_.PutIfAbsent(name, bytes);
  }
  Status Remove(const std::string& name) override { return inner_.Remove(name); }
  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    Result<std::string> bytes = inner_.Get(name, offset, length);
    if (bytes.ok()) moved += bytes->size();
    return bytes;
  }
  Result<std::vector<std::string>> List(const std::string& folder) override {
    ++lists;
    return inner_.List(folder);
  }

  std::atomic<uint64_t> moved = 0, lists = 0;

 private:
  MemoryPlace inner_;
};

// A member of a team. Each extent is next to the two members that its number chooses.
class TeamCluster final : public Cluster {
 public:
  Result<std::string> Call(const std::string& path, const std::string& request) override {
    if (!path.ends_with("Blocks/List")) return fake.Call(path, request);
    blockspb::ListRequest list;
    CHECK(list.ParseFromString(request));
    blockspb::ListReply reply;
    reply.set_last_extent(UINT32_MAX);
    const auto& blocks = fake.data.blocks;
    if (!list.only().empty()) {
      for (const uint64_t number : list.only()) Describe(number, list, &reply);
    } else {
      auto next = blocks.lower_bound(list.from());
      for (int i = 0; i < 100 && next != blocks.end(); ++i) Describe(next++->first, list, &reply);
      if (next != blocks.end()) reply.set_next(next->first);
    }
    listed += reply.extents().size();
    return reply.SerializeAsString();
  }
  Status Refill(size_t line, const std::shared_ptr<const blockspb::RefillRequest>& call) override {
    if (call->last()) ++(call->number() == 0 && !call->may_code() ? copied : refilled);
    return call->kept() ? OkStatus() : Cluster::Refill(line, call);
  }
  Team team() const override { return its_team; }
  Result<blockspb::SaveReply> SaveAt(const std::string& member,
                                     const blockspb::SaveRequest& request) override {
    if (member == broken) return Status(StatusCode::kUnavailable, "it does not answer");
    ++helped;
    return SaveAsHelper(*this, *repository, request);
  }
  env::Duration timeout() const override { return env::seconds(1); }

  FakeCluster fake;
  const Repository* repository = nullptr;
  Team its_team;
  std::string broken;
  std::set<uint64_t> done;  // these lack nothing
  std::vector<uint32_t> kept;
  std::atomic<uint64_t> listed = 0, helped = 0, refilled = 0, copied = 0;

 private:
  // Each extent is listed as lacking only once.
  void Describe(uint64_t number, const blockspb::ListRequest& list, blockspb::ListReply* reply) {
    if (!fake.data.blocks.contains(number) || (list.lacking() && !done.insert(number).second))
      return;
    blockspb::Blocks& extent = *reply->add_extents() = NoBlocksOf({number, 1});
    for (const uint32_t block : fake.data.blocks.at(number)) AddBlock(block, &extent);
    for (const uint64_t i : {number, number + 1}) extent.add_near("m" + std::to_string(i % 3));
    extent.mutable_kept()->Add(kept.begin(), kept.end());
  }
};

class BlockSaverTest : public testing::Test {
 protected:
  BlockSaverTest() {
    auto place = std::make_unique<CountingPlace>(files_);
    place_ = place.get();
    repository_ = *Repository::Open(std::move(place), "place", "", Repository::Mode::kOpenOrCreate);
    cluster_.repository = repository_.get();
  }

  void AddBlocks(uint64_t extent, uint32_t begin, uint32_t end) {
    while (begin < end) blocks_[extent].insert(begin++);
  }
  // Returns the bytes that it has read from the repository, and written there.
  uint64_t Save(const std::vector<uint64_t>& changed, uint64_t last_extent) {
    const WindowScope scope{settled(), changed};
    const Tree base = std::exchange(last_, {}).windows;
    NewPacks packs{*repository_};
    Meter meter(cluster_, 0);
    place_->moved = cluster_.listed = 0;
    BlockSaver saver(cluster_, meter, packs, base, [](bool) { return OkStatus(); });
    EXPECT_EQ(saver.Run(scope, last_extent, &last_), OkStatus());
    return place_->moved;
  }
  uint64_t settled() const {
    cairnpb::BackupHead head;
    CHECK(head.ParseFromString(last_.head));
    return head.settled_extent();
  }

  std::map<std::string, std::string> EntriesOf(const Tree& tree) {
    BlobReader blobs(*repository_);
    TreeReader reader(blobs, tree);
    std::map<std::string, std::string> all;
    for (std::string from;; from = all.rbegin()->first + '\0') {
      const auto entries = *reader.Seek(from);
      if (entries.empty()) return all;
      for (const Entry& entry : entries) all[entry.key] = entry.value;
    }
  }
  void ExpectExactlyTheBlocks() {
    BlockReader reader(*repository_, {&last_.windows, 1});
    std::set<std::string> windows;
    for (const auto& [extent, blocks] : blocks_) {
      for (const uint32_t block : blocks) {
        windows.insert(WindowKey({extent, 1}, block));
        ASSERT_TRUE(*reader.Read({extent, 1}, block) == BlockOf(extent, block)) << extent;
      }
    }
    EXPECT_EQ(EntriesOf(last_.windows).size(), windows.size());
  }

  MemoryFiles files_;
  CountingPlace* place_ = nullptr;
  std::unique_ptr<Repository> repository_;
  TeamCluster cluster_;
  std::map<uint64_t, std::set<uint32_t>>& blocks_ = cluster_.fake.data.blocks;
  Manifest last_;
};

TEST_F(BlockSaverTest, AnEditedTreeEqualsAMapAndCountsItsBytes) {
  Random random(1);
  std::map<std::string, std::string> model;
  BlobReader blobs(*repository_);
  Tree tree;
  uint8_t most_levels = 0;
  for (uint64_t round = 0; round <= 60; ++round) {
    TreeEdits edits;
    for (uint64_t count = random.Below(round % 4 == 0 ? 600 : 4); count > 0; --count) {
      const std::string key = Noise(random.Below(1000), 400);
      edits[key] =
          round < 30 && random.Below(4) > 0 ? std::optional(Noise(count, 50)) : std::nullopt;
    }
    if (round == 60) {
      for (const auto& [key, value] : model) edits[key] = std::nullopt;
    }
    for (const auto& [key, value] : edits)
      value ? (void)(model[key] = *value) : (void)model.erase(key);
    NewPacks packs{*repository_};
    const EditMode mode = round % 7 == 6 ? EditMode::kRewrite : EditMode::kShare;
    tree = *EditTree(packs, blobs, tree, edits, mode, [] { return OkStatus(); });
    ASSERT_TRUE(EntriesOf(tree) == model) << round;
    most_levels = std::max(most_levels, tree.levels);
    EXPECT_LE(tree.bytes, tree.written);
    EXPECT_GE(tree.bytes, 400 * model.size());
    EXPECT_LE(tree.bytes, 700 * model.size() + 4000);
  }
  EXPECT_GE(most_levels, 3);
  EXPECT_EQ(tree.levels, 0);
}

TEST_F(BlockSaverTest, AtTenTimesTheExtentsTheSameChangesCostAboutTheSame) {
  std::vector<uint64_t> costs;
  for (const uint64_t extents : {300, 3000}) {
    last_ = {};
    blocks_.clear();
    for (uint64_t extent = 1; extent <= extents; ++extent) AddBlocks(extent, 0, 1);
    Save({}, extents);
    EXPECT_EQ(Save({}, extents), Save({}, extents));
    EXPECT_EQ(cluster_.listed, 0u);
    blocks_.erase(7);
    AddBlocks(8, 2047, 2050);
    AddBlocks(extents + 1, 0, 10);
    costs.push_back(Save({7, 8}, extents + 1));
    EXPECT_EQ(cluster_.listed, 2u);
    ExpectExactlyTheBlocks();
  }
  EXPECT_LT(costs[1], costs[0] * 3 / 2);
}

TEST_F(BlockSaverTest, ExtentsAfterTheHoldAndThoseWithGapsAreListedAgain) {
  for (uint64_t extent = 1; extent <= 6; ++extent) AddBlocks(extent, 0, 2);
  Save({}, /*last_extent=*/4);
  blocks_.erase(5);
  AddBlocks(3, 2, 4);
  cluster_.fake.lost[3] = {3};
  Save({3}, 6);
  EXPECT_EQ(last_.missing_bytes, objects::kBlockDataBytes);
  EXPECT_EQ(settled(), 2u);
  cluster_.fake.lost.clear();
  Save({}, 6);
  EXPECT_EQ(settled(), 6u);
  ExpectExactlyTheBlocks();
}

TEST_F(BlockSaverTest, ADamagedTreeMakesItListAll) {
  for (uint64_t extent = 1; extent <= 5; ++extent) AddBlocks(extent, 0, 2);
  Save({}, 5);
  files_.erase(PackFile(last_.windows.root.blob.pack));
  Save({}, 5);
  ExpectExactlyTheBlocks();
}

TEST_F(BlockSaverTest, MembersNextToTheDisksSaveLargeWindowsAndABrokenOneIsReplaced) {
  cluster_.its_team = {"m0", {"m0", "m1", "m2"}};
  AddBlocks(1, 0, 5);
  Save({}, 1);
  EXPECT_EQ(cluster_.helped, 0u);
  for (const uint64_t extent : {4, 7}) AddBlocks(extent, 0, kCallBlocks);
  Save({}, 7);
  EXPECT_EQ(cluster_.helped, 2u);
  cluster_.broken = "m1";
  for (const uint64_t extent : {10, 13}) AddBlocks(extent, 0, kCallBlocks);
  Save({}, 13);
  EXPECT_EQ(cluster_.helped, 3u);
  ExpectExactlyTheBlocks();
}

TEST_F(BlockSaverTest, EachExtentIsTheShareOfOneMemberAndTheGivenManifestIsEnough) {
  for (uint64_t extent = 1; extent <= 30; ++extent) AddBlocks(extent, 0, 2);
  AddBlocks(31, 1900, 2300);
  Save({}, 31);
  cluster_.fake.lost = blocks_;
  place_->lists = 0;
  for (const char* self : {"m0", "m1", "m2"}) {
    cluster_.its_team = {self, {"m0", "m1", "m2"}};
    cluster_.done.clear();
    const RefillOptions options{.share = RefillOptions::kOwn, .first = &last_};
    EXPECT_GT(*Refill(cluster_, *repository_, options), 0u);
  }
  EXPECT_EQ(cluster_.refilled, 31u);
  for (const auto& [extent, lost] : cluster_.fake.lost) EXPECT_TRUE(lost.empty()) << extent;
  EXPECT_EQ(place_->lists, 0u);
}

TEST_F(BlockSaverTest, ARefillSendsNoKeptBlocksAndCodesNothingWithAGap) {
  AddBlocks(1, 0, 400);
  Save({}, 1);
  ASSERT_EQ(repository_->Write(last_, kDone), OkStatus());
  cluster_.kept = {0, 390};
  EXPECT_EQ(*Refill(cluster_, *repository_, {}), 10 * objects::kBlockDataBytes);
  cluster_.kept.clear();
  AddBlocks(2, 0, 1);
  ASSERT_TRUE(Refill(cluster_, *repository_, {}).ok());
  EXPECT_EQ(cluster_.copied, 1u);
}

}  // namespace
}  // namespace cairn::backup::block_saver_test
