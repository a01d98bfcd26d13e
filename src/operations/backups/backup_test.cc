#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/cairn/ledger.pb.h"
#include "src/base/log.h"
#include "src/operations/backups/backup_harness.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/tree.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/caretaker.h"
#include "src/operations/backups/transfer/refill.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/backups/transfer/saved.h"
#include "src/operations/backups/transfer/schedule.h"
#include "src/operations/backups/wiring/access.h"

namespace cairn::backup::backup_test {
namespace {

using frontend::Retention;
using testing::ElementsAre;
using testing::HasSubstr;

class BackupTest : public testing::Test {
 protected:
  BackupTest() {
    AddKeys(40, 500);
    AddBlocks(1, 2045, 2051);
    AddBlocks(2, 0, 3);
  }

  void AddKeys(int count, size_t bytes) {
    for (int i = 0; i < count; ++i) cluster_.data.keys[std::to_string(i)] = Noise(++seed_, bytes);
  }
  void AddBlocks(uint64_t extent, uint32_t begin, uint32_t end) {
    while (begin < end) cluster_.data.blocks[extent].insert(begin++);
  }
  void Change() {
    AddKeys(1, 500);
    cluster_.data.blocks.erase(cluster_.data.blocks.rbegin()->first);
    AddBlocks(++last_extent_, 0, 2);
  }

  Result<std::unique_ptr<Repository>> Open(MemoryPlace::Hook hook = nullptr) {
    return Repository::Open(std::make_unique<MemoryPlace>(files_, std::move(hook)), "place",
                            passphrase_, Repository::Mode::kOpenOrCreate);
  }
  Result<Manifest> BackUp(MemoryPlace::Hook hook = nullptr, const SaveOptions& options = {}) {
    const auto repository = Open(std::move(hook));
    return repository.ok() ? Save(cluster_, **repository, options) : repository.status();
  }
  Status Prune(const std::string& rule, MemoryPlace::Hook hook = nullptr) {
    const auto repository = Open(std::move(hook));
    if (!repository.ok()) return repository.status();
    const auto expired = Expired(**repository, *Retention::Parse(rule), [](auto&) { return true; });
    if (!expired.ok()) return expired.status();
    if (Status s = RemoveUnpinned(**repository, *expired).status(); !s.ok()) return s;
    return Sweep(**repository, /*most_packs=*/8).status();
  }
  Status BackUpBySchedule() {
    cluster_.Pause(env::seconds(60));
    const Schedule::Options options{"m1", 60, *Retention::Parse("last=1")};
    const Status saved = Schedule(options).Poll(cluster_, **Open(), 0);
    const Status pruned = Caretaker(options).Run(cluster_, **Open());
    return saved.ok() ? pruned : saved;
  }
  void RemoveFinished() {
    const auto repository = *Open();
    const Contents contents = *repository->List();
    for (const auto& [id, stages] : contents) {
      if (stages.finished() && !stages.has[kBegun]) CHECK(repository->Remove(id).ok());
    }
    CHECK(Sweep(*repository).ok());
  }
  Checked CheckAll() {
    return *Check(**Open(), [](auto&) {});
  }
  size_t Bytes() const {
    size_t bytes = 0;
    for (const auto& [name, file] : files_) bytes += file.size();
    return bytes;
  }

  // Wrong data fails the test. An error is returned.
  Status Restores(const ClusterData& data, const std::string& backup = "") {
    auto repository = *Open();
    const Result<Manifest> manifest = Choose(*repository, backup);
    if (!manifest.ok()) return manifest.status();
    const auto saved = SavedInRepository(std::move(repository), *manifest);
    for (const char* store : {"default", "files"}) {
      auto reader = saved->Open(store);
      if (!reader.ok()) return reader.status();
      std::map<std::string, std::string> keys;
      for (auto piece = reader->NextPiece(); !piece.ok() || *piece != "\4point";
           piece = reader->NextPiece()) {
        if (!piece.ok()) return piece.status();
        CHECK(archive::VisitEntries(*piece, [&](std::string_view key, std::string_view value) {
                keys.emplace(key.substr(1), value);
                return OkStatus();
              }).ok());
      }
      EXPECT_TRUE(keys == data.keys);
    }
    for (const auto& [extent, blocks] : data.blocks) {
      for (const uint32_t block : blocks) {
        const auto bytes = saved->Read({{extent, 1}, block * objects::kBlockDataBytes + 8, 4080});
        if (!bytes.ok()) return bytes.status();
        EXPECT_TRUE(*bytes == BlockOf(extent, block).substr(8));
      }
    }
    return OkStatus();
  }

  // Runs `trial` on the same files again and again. Its hook does `event` at a later call each time.
  void AtEachCall(const std::function<bool()>& event,
                  const std::function<void(MemoryPlace::Hook)>& trial) {
    const MemoryFiles before = files_;
    int at = 0;
    for (int calls = 1; calls >= at && !HasFailure(); ++at) {
      SCOPED_TRACE(at);
      files_ = before;
      calls = 0;
      trial([&, lives = true]() mutable { return lives = calls++ == at ? event() : lives; });
    }
    EXPECT_GT(at, 10);
  }

  MemoryFiles files_;
  FakeCluster cluster_;
  std::string passphrase_;
  uint64_t seed_ = 0, last_extent_ = 10;
};

TEST_F(BackupTest, ALaterOneWritesOnlyTheChanges) {
  AddKeys(10'000, 400);
  AddBlocks(3, 0, 600);
  const Manifest first = *BackUp();
  EXPECT_EQ(BackUp()->added_bytes, 0u);
  const ClusterData before = cluster_.data;
  cluster_.data.keys["5000 and a half"] = "new";
  cluster_.data.keys.erase("1234");
  AddBlocks(3, 600, 610);
  cluster_.blocks_read = 0;
  EXPECT_LT(BackUp()->added_bytes, first.added_bytes / 25);
  EXPECT_EQ(cluster_.blocks_read, 10u);
  EXPECT_EQ(Restores(before, "1"), OkStatus());
  EXPECT_EQ(Restores(cluster_.data), OkStatus());
}

TEST_F(BackupTest, TreesOfEverySizeAndWithLongKeysHaveAllEntries) {
  cluster_.data = {};
  for (uint64_t count = 0; count < 20; ++count) {
    ASSERT_TRUE(BackUp().ok());
    ASSERT_EQ(Restores(cluster_.data), OkStatus());
    cluster_.data.keys[Noise(count, count % 3 == 0 ? 200'000 : 3000)] = "";
  }
}

TEST_F(BackupTest, SpaceFollowsTheLiveData) {
  AddKeys(200, 2000);
  AddBlocks(3, 0, 1000);
  for (int round = 0; round < 20; ++round) {
    // Each round leaves a few live nodes in its packs.
    AddKeys(200 - 10 * round, 2000);
    std::erase_if(cluster_.data.blocks[3], [&](int block) { return block % 21 == round; });
    const uint64_t live = BackUp()->bytes;
    ASSERT_EQ(Prune("last=1"), OkStatus());
    EXPECT_LT(Bytes(), 3 * live);
  }
  EXPECT_EQ(Restores(cluster_.data), OkStatus());
}

TEST_F(BackupTest, ABackupThatIsKilledAnywhereSpoilsNoOther) {
  ASSERT_TRUE(BackUp().ok());
  const ClusterData first = cluster_.data;
  Change();
  cluster_.call_time = env::milliseconds(400);
  AtEachCall([] { return false; },
             [&](MemoryPlace::Hook hook) {
               (void)BackUp(std::move(hook));
               EXPECT_THAT(CheckAll().problems, ElementsAre());
               EXPECT_EQ(Restores(first, "1"), OkStatus());
               cluster_.Pause(std::chrono::hours(1));
               ASSERT_TRUE(BackUp().ok());
               ASSERT_EQ(Prune("last=1"), OkStatus());
               EXPECT_EQ(Restores(cluster_.data), OkStatus());
               RemoveFinished();
               EXPECT_EQ(files_.size(), 2u) << "only the two files config stay";
             });
}

TEST_F(BackupTest, APruneThatIsKilledAnywhereSpoilsNoBackup) {
  for (int i = 0; i < 4; ++i) {
    Change();
    ASSERT_TRUE(BackUp().ok());
  }
  AtEachCall([] { return false; },
             [&](MemoryPlace::Hook hook) {
               (void)Prune("last=1", std::move(hook));
               EXPECT_THAT(CheckAll().problems, ElementsAre());
               EXPECT_EQ(Restores(cluster_.data), OkStatus());
             });
}

TEST_F(BackupTest, ABackupOutlastsTheRemovalOfItsForerunnerAtAnyMoment) {
  ASSERT_TRUE(BackUp().ok());
  Change();
  AtEachCall([&] { return RemoveFinished(), true; },
             [&](MemoryPlace::Hook hook) {
               ASSERT_EQ(BackUp(std::move(hook)).status(), OkStatus());
               EXPECT_EQ(Restores(cluster_.data), OkStatus());
             });
}

TEST_F(BackupTest, ABackupThatWasGivenUpDoesNotFinishWithoutItsPacks) {
  const auto give_up = [&] {
    std::erase_if(files_, [](const auto& file) { return file.first.ends_with(".begun"); });
    return Sweep(**Open()).ok();
  };
  AtEachCall(give_up, [&](MemoryPlace::Hook hook) {
    const Status saved = BackUp(std::move(hook)).status();
    EXPECT_EQ(Restores(cluster_.data).code(), saved.ok() ? StatusCode::kOk : StatusCode::kNotFound);
  });
}

TEST_F(BackupTest, APruneSparesWhatABackupAndAnotherPruneLeaveAtAnyMoment) {
  for (int i = 0; i < 2; ++i, Change()) ASSERT_TRUE(BackUp().ok());
  AtEachCall([&] { return BackUp().ok() && Prune("last=1").ok(); },
             [&](MemoryPlace::Hook hook) {
               EXPECT_EQ(Prune("last=1", std::move(hook)), OkStatus());
               EXPECT_THAT(CheckAll().problems, ElementsAre());
               EXPECT_EQ(CheckAll().sound.size(), 1u);
             });
}

TEST_F(BackupTest, TheNextBackupGoesOnWhereOneWasKilled) {
  for (uint64_t extent = 3; extent < 100; ++extent) AddBlocks(extent, 0, 1);
  cluster_.call_time = env::seconds(15);
  ASSERT_FALSE(BackUp([&] { return cluster_.blocks_read < 90; }).ok());
  ASSERT_EQ(Prune("last=1"), OkStatus());
  cluster_.blocks_read = 0;
  ASSERT_TRUE(BackUp().ok());
  EXPECT_LT(cluster_.blocks_read, 40u);
  EXPECT_EQ(Restores(cluster_.data), OkStatus());
}

TEST_F(BackupTest, AnyDamagedOrMissingFileIsNamedAndTheNextBackupIsSound) {
  cluster_.stamp = "unchanged";
  ASSERT_TRUE(BackUp().ok());
  const MemoryFiles sound = files_;
  for (const auto& [name, bytes] : sound) {
    for (const std::string how : {"flip", "cut", "remove"}) {
      SCOPED_TRACE(how + " " + name);
      files_ = sound;
      if (how == "flip") files_[name][bytes.size() / 2] ^= 1;
      if (how == "cut") files_[name].resize(bytes.size() / 2);
      if (how == "remove") files_.erase(name);
      // A crash may leave a manifest without its copy.
      if (how == "remove" && name.starts_with("backups/") && name.ends_with(".copy")) continue;
      EXPECT_THAT(CheckAll().problems, ElementsAre(HasSubstr(name)));
      EXPECT_EQ(Restores(cluster_.data).ok(), !name.starts_with("data/"));
      ASSERT_TRUE(BackUp().ok());
      EXPECT_EQ(Restores(cluster_.data), OkStatus());
    }
  }
}

TEST_F(BackupTest, APruneFreesNothingWhileItCannotTellWhatABackupNeeds) {
  ASSERT_TRUE(BackUp().ok());
  for (auto& [name, bytes] : files_) {
    if (name.starts_with("backups/")) bytes[0] ^= 1;
  }
  const size_t count = files_.size();
  EXPECT_THAT(Prune("last=1").message(), HasSubstr("while the backup 1 exists"));
  EXPECT_GE(files_.size(), count);

  // It might be the other cluster's, so only a command removes it now.
  cluster_.identity = 80;
  ASSERT_TRUE(BackUp().ok());
  cluster_.identity = 70;
  EXPECT_THAT(BackUpBySchedule().message(), HasSubstr("while the backup 1 exists"));
  EXPECT_EQ(Prune("last=9"), OkStatus());
  EXPECT_THAT(CheckAll().problems, ElementsAre());
  EXPECT_THAT(CheckAll().sound, ElementsAre("3", "2"));
}

TEST_F(BackupTest, APruneNoticesAMissingPackAndKeepsSoundBackupsUntilThereIsANewOne) {
  ASSERT_TRUE(BackUp().ok());
  AddBlocks(3, 0, 1);
  ASSERT_EQ(files_.erase(PackFile({BackUp()->id.run, 0})), 1u);
  ASSERT_TRUE(BackUp().ok());
  EXPECT_THAT(Prune("last=1").message(), HasSubstr("is missing"));
  EXPECT_EQ(Prune("last=1"), OkStatus());
  EXPECT_TRUE(Choose(**Open(), "1").ok());
  ASSERT_TRUE(BackUp().ok());
  EXPECT_EQ(Prune("last=1"), OkStatus());
  EXPECT_EQ(Restores(cluster_.data), OkStatus());
}

TEST_F(BackupTest, EncryptionHidesTheDataAndNoticesChanges) {
  passphrase_ = "right";
  ASSERT_TRUE(BackUp().ok());
  EXPECT_EQ(Restores(cluster_.data), OkStatus());
  for (auto& [name, bytes] : files_) {
    for (const std::string& plain :
         {BlockOf(2, 0), cluster_.data.keys["1"], std::string("default")})
      EXPECT_EQ(bytes.find(plain.substr(0, 16)), std::string::npos) << name;
    if (name.starts_with("data/")) bytes[40] ^= 1;
  }
  EXPECT_EQ(Restores(cluster_.data).code(), StatusCode::kDataLoss);
  passphrase_ = "wrong";
  EXPECT_THAT(Open().status().message(), HasSubstr("the key is wrong"));
  passphrase_ = "";
  EXPECT_THAT(Open().status().message(), HasSubstr("it is encrypted"));
}

TEST_F(BackupTest, GapsAreNamedAndPushOutNoWholeBackup) {
  ASSERT_TRUE(BackUp().ok());
  cluster_.files_are_down = true;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(GapsOf(*BackUp()), "the store files");
  ASSERT_EQ(Prune("last=1"), OkStatus());
  EXPECT_THAT(CheckAll().sound, ElementsAre("3", "1"));
  cluster_.files_are_down = false;
  EXPECT_EQ(BackUp()->added_bytes, 0u);
  cluster_.drops_holds = true;
  EXPECT_THAT(BackUp().status().message(), HasSubstr("no longer keeps the bytes"));
}

TEST_F(BackupTest, BytesThatTheClusterHasLostStayInTheRepositoryAndComeBack) {
  AddBlocks(3, 0, 900);
  ASSERT_TRUE(BackUp().ok());
  std::erase_if(cluster_.data.blocks[3], [](int block) { return block % 3 != 0; });
  AddBlocks(4, 0, 1);
  cluster_.lost = cluster_.data.blocks;
  cluster_.lost[3].erase(0);
  EXPECT_EQ(BackUp()->missing_bytes, objects::kBlockDataBytes);
  ASSERT_TRUE((*Open())->Remove(Choose(**Open(), "1")->id).ok());
  ASSERT_TRUE(BackUp(nullptr, {.full = true}).ok());
  EXPECT_EQ(Refill(cluster_, **Open(), {}).status().code(), StatusCode::kDataLoss);
  EXPECT_EQ(FindLacking(cluster_)->first, 4u);
}

TEST_F(BackupTest, ARefillWaitsForTheOldDisksOnlyIfAskedTo) {
  AddBlocks(3, 0, 10);
  ASSERT_TRUE(BackUp().ok());
  cluster_.lost[3] = {4};
  cluster_.old_disks_read_at = cluster_.Now() + env::seconds(3600);
  EXPECT_EQ(FindLacking(cluster_)->unread_disks, 1u);
  EXPECT_EQ(*Refill(cluster_, **Open(), {}), 0u);
  EXPECT_TRUE(Refill(cluster_, **Open(), {.awaits_old_disks = true}).ok());
  EXPECT_TRUE(cluster_.lost[3].empty());
}

TEST_F(BackupTest, AClusterThatWentBackNeitherPrunesNorHidesItsLaterState) {
  ASSERT_TRUE(BackUp().ok());
  const ClusterData old = std::exchange(cluster_.data, {});
  for (const uint64_t index : {5, 50, 500}) {
    cluster_.applied_index = index;
    ASSERT_TRUE(BackUp().ok());
    ASSERT_EQ(Prune("last=1"), OkStatus());
  }
  EXPECT_THAT(Restores(old).message(), HasSubstr("choose one with --backup"));
  EXPECT_EQ(Restores(old, "1"), OkStatus());
}

TEST_F(BackupTest, AClusterWithTheSameIdAndSizeIsStillAnother) {
  ASSERT_EQ(BackUpBySchedule(), OkStatus());
  const ClusterData old = cluster_.data;
  cluster_.identity = 80;
  Change();
  for (int i = 0; i < 2; ++i) ASSERT_EQ(BackUpBySchedule(), OkStatus());
  EXPECT_THAT(CheckAll().sound, ElementsAre("3", "1"));
  for (const char* name : {"", "latest"})
    EXPECT_THAT(Restores(old, name).message(), HasSubstr("several clusters"));
  EXPECT_EQ(Restores(old, log::Hex(70)), OkStatus());
  EXPECT_EQ(Choose(**Open(), "", [] { return 70; })->id.number, 1u);
  EXPECT_FALSE(Choose(**Open(), "", [] { return 90; }).ok());
}

TEST_F(BackupTest, OnlyAnUpgradedClusterContinuesBackupsWithoutAnIdentityAndNonePrunesThem) {
  cluster_.identity = 0;
  for (int i = 0; i < 2; ++i) ASSERT_EQ(BackUpBySchedule(), OkStatus());
  const MemoryFiles before = files_;
  cluster_.identity = 70;
  Change();
  for (const bool upgraded : {false, true}) {
    files_ = before;
    cluster_.upgraded = upgraded;
    for (int i = 0; i < 2; ++i) ASSERT_EQ(BackUpBySchedule(), OkStatus());
    EXPECT_THAT(CheckAll().sound, ElementsAre("4", "2", "1"));
    EXPECT_EQ(Restores(cluster_.data).ok(), upgraded);
  }
}

TEST_F(BackupTest, APinThatMeetsAPruneAtAnyMomentHoldsOrFails) {
  const BackupId id = BackUp()->id;
  const ClusterData first = cluster_.data;
  Change();
  ASSERT_TRUE(BackUp().ok());
  bool pinned = false;
  AtEachCall([&] { return pinned = PinBackup(**Open(), id, 5, 0).ok(), true; },
             [&](MemoryPlace::Hook hook) {
               pinned = false;
               EXPECT_EQ(Prune("last=1", std::move(hook)), OkStatus());
               EXPECT_EQ(Restores(first, "1").ok(), pinned);
             });
}

TEST_F(BackupTest, ARestoresPinEndsWithItOrExpiresAndAKeptBackupStays) {
  for (const uint64_t restore : {0, 5, 7}) {
    const BackupId id = BackUp()->id;
    ASSERT_EQ(PinBackup(**Open(), id, restore, /*now=*/0), OkStatus());
  }
  const auto left = [&] {
    EXPECT_TRUE(Prune("last=1").ok() && Prune("last=1").ok());
    return CheckAll().sound;
  };
  ASSERT_TRUE(BackUp().ok());
  EXPECT_THAT(left(), ElementsAre("4", "3", "2", "1"));
  ASSERT_EQ(UnpinRestore(**Open(), 7), OkStatus());
  EXPECT_THAT(left(), ElementsAre("4", "2", "1"));
  cluster_.Pause(env::seconds(kRestorePinSeconds));
  ASSERT_TRUE(BackUp().ok());
  EXPECT_THAT(left(), ElementsAre("5", "1"));
}

TEST_F(BackupTest, OnlyADamagedPackIsWrittenAgainAndItsMarkGoesWithIt) {
  ASSERT_TRUE(BackUp().ok());
  AddBlocks(3, 0, 2);
  const Manifest second = *BackUp();
  char& byte = files_.at(PackFile({second.id.run, 0}))[50];
  for (const bool damaged : {true, false, true}) {
    byte ^= 1;
    EXPECT_EQ(CheckAll().damaged.size(), damaged ? 1u : 0u);
    EXPECT_EQ(KnownDamaged(**Open(), *(*Open())->List())->contains(second.id), damaged);
    EXPECT_NE(FindBytes(**Open(), second).ok(), damaged);
  }
  cluster_.blocks_read = 0;
  ASSERT_TRUE(BackUp().ok());
  EXPECT_EQ(cluster_.blocks_read, 2u);
  ASSERT_EQ(Prune("last=1"), OkStatus());
  EXPECT_TRUE(Marks::Read(**Open())->damaged.empty());
  EXPECT_EQ(Restores(cluster_.data), OkStatus());
}

TEST_F(BackupTest, TheMarkOfAnOlderCheckStillMakesTheNextBackupFull) {
  ASSERT_TRUE(BackUp().ok());
  files_["backups/distrusted-1"] = "\n";
  const uint64_t blocks = cluster_.blocks_read;
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(BackUp().ok());
  EXPECT_EQ(cluster_.blocks_read, 2 * blocks);
}

TEST_F(BackupTest, AFullBackupBecomesTheBaseOnlyWhenItHasFinished) {
  for (uint64_t extent = 3; extent < 30; ++extent) AddBlocks(extent, 0, 1);
  ASSERT_TRUE(BackUp().ok());
  cluster_.call_time = env::seconds(15);
  cluster_.blocks_read = 0;
  FakeCluster same;
  same.data = cluster_.data;
  bool met = false;
  const auto meet = [&] {
    return cluster_.blocks_read < 25 || std::exchange(met, true) || Save(same, **Open(), {}).ok();
  };
  const Manifest full = *BackUp(meet, {.full = true});
  EXPECT_TRUE(met);
  EXPECT_EQ(same.blocks_read, 0u);
  EXPECT_TRUE(BackUp()->windows.root.blob == full.windows.root.blob);
  EXPECT_TRUE(Marks::Read(**Open())->full.empty());
}

TEST_F(BackupTest, ABackupWhoseMasterKeyIsLostSaysSoAndPushesOutNoOther) {
  objects::pb::WrappedKeys keys;
  keys.set_master(0xabc);
  cluster_.records["ledger/keys"] = keys.SerializeAsString();
  const auto hold = [&](uint64_t session, uint64_t master) {
    objects::pb::KeyHolder holder;
    holder.set_session(session);
    holder.add_masters(master);
    cluster_.records["ledger/holder/" + std::to_string(session)] = holder.SerializeAsString();
  };
  hold(9, 0xabc);
  ASSERT_EQ(BackUpBySchedule(), OkStatus());
  hold(10, 0xdef);
  EXPECT_THAT(BackUpBySchedule().message(), HasSubstr("master key " + log::Hex(0xabc)));
  cluster_.drops_holds = true;
  EXPECT_FALSE(BackUpBySchedule().ok());
  ASSERT_EQ(Prune("last=1"), OkStatus());
  EXPECT_THAT(CheckAll().sound, ElementsAre("2", "1"));
  cluster_.drops_holds = false;
  hold(11, 0xabc);
  ASSERT_EQ(BackUpBySchedule(), OkStatus());
  EXPECT_EQ(CheckAll().sound.size(), 1u);
}

TEST_F(BackupTest, TheClockOfAnotherClusterEndsNoPinAndNoRunningBackup) {
  Manifest running = *BackUp();
  const BackupId pinned = std::exchange(running.id, BackupId{2, 2});
  ASSERT_EQ(PinBackup(**Open(), pinned, 5, /*now=*/0), OkStatus());
  ASSERT_EQ((*Open())->Write(running, kBegun), OkStatus());
  cluster_.Pause(env::seconds(2 * kRestorePinSeconds));
  for (const bool foreign : {true, false}) {
    cluster_.identity = foreign ? 80 : running.identity;
    ASSERT_EQ(BackUpBySchedule(), OkStatus());
    EXPECT_EQ(Marks::Read(**Open())->IsPinned(pinned), foreign);
    EXPECT_EQ(files_.contains(FileOf(running.id, kBegun)), foreign);
  }
}

TEST_F(BackupTest, ABackupForAStandbyLeavesOutTheTrashToo) {
  ASSERT_EQ(PinBackup(**Open(), BackUp()->id, 5, /*now=*/0), OkStatus());
  cluster_.listed_without_trash = false;
  ASSERT_TRUE(BackUp().ok());
  EXPECT_TRUE(cluster_.listed_without_trash);
  cluster_.format = 6;
  ASSERT_TRUE(BackUp().ok());
  EXPECT_FALSE(cluster_.listed_without_trash) << "a standby of 0.5.0 would miss it";
}

TEST_F(BackupTest, TheChoiceAmongClustersNamesGaps) {
  ASSERT_TRUE(BackUp().ok());
  cluster_.identity = 80;
  cluster_.files_are_down = true;
  ASSERT_TRUE(BackUp().ok());
  EXPECT_THAT(Choose(**Open(), "").status().message(), HasSubstr("LACKS the store files"));
}

TEST(ScheduleWatchTest, ItTellsForHowLongAScheduleStandsStill) {
  const auto at = [](int seconds) { return env::Time() + env::seconds(seconds); };
  ScheduleWatch watch(at(0));
  EXPECT_EQ(watch.Observe(0, at(300)), env::seconds(300));
  EXPECT_EQ(watch.Observe(1, at(301)), env::seconds(0));
  EXPECT_EQ(watch.Observe(1, at(600)), env::seconds(299));
}

TEST_F(BackupTest, TheRateIsLimited) {
  AddBlocks(3, 0, 500);
  const uint64_t bytes = BackUp(nullptr, {.bytes_a_second = 100'000})->added_bytes;
  EXPECT_GE(cluster_.Now().since_start, env::seconds(bytes / 100'000 - 1));
}

TEST_F(BackupTest, OneMemberKeepsTheScheduleAndAnotherStepsIn) {
  ASSERT_TRUE(BackUp().ok());
  const auto repository = *Open();
  std::vector<std::pair<env::Time, Schedule>> members;
  for (const char* name : {"m1", "m2", "m3"})
    members.emplace_back(env::Time(), Schedule({name, 60, *Retention::Parse("last=2")}));
  for (int second = 0; second < 600; ++second, cluster_.Pause(env::seconds(1))) {
    for (size_t rank = second < 270 ? 0 : 1; rank < members.size(); ++rank) {
      auto& [next, schedule] = members[rank];
      if (cluster_.Now() < next) continue;
      ASSERT_EQ(schedule.Poll(cluster_, *repository, rank), OkStatus());
      next = cluster_.Now() + schedule.pause();
    }
  }
  ASSERT_EQ(Caretaker({"m2", 60, *Retention::Parse("last=2")}).Run(cluster_, *repository),
            OkStatus());
  EXPECT_THAT(CheckAll().sound, ElementsAre("11", "10", "1"));
  EXPECT_EQ(Choose(*repository, "")->scheduled_by, "m2");
}

TEST(RetentionTest, ItKeepsTheNewestOfEachPeriod) {
  constexpr int64_t kHour = 3600, kMonday = 1'798'416'000;  // 2026-12-28
  const std::vector<int64_t> times = {kMonday + 25 * kHour, kMonday + 24 * kHour, kMonday,
                                      kMonday - 1, kMonday - 28 * 24 * kHour};
  const auto kept = [&](const char* rule) { return Retention::Parse(rule)->Keeps(times); };
  EXPECT_THAT(kept("daily=2"), ElementsAre(true, false, true, false, false));
  EXPECT_THAT(kept("Weekly = 2, last=2"), ElementsAre(true, true, false, true, false));
  EXPECT_THAT(kept("monthly=9"), ElementsAre(true, false, false, false, true));
  for (const char* wrong : {"", "7", "daily=0", "daily=-1", "dayly=1", "daily=1,daily=2"})
    EXPECT_FALSE(Retention::Parse(wrong).ok()) << wrong;
}

TEST(AccessTest, FilesAreReadAsPeopleSaveThem) {
  EXPECT_EQ(*PassphraseIn("\xEF\xBB\xBFtwo words \r\n"), "two words");
  EXPECT_FALSE(PassphraseIn("\n").ok());
  for (const char* file : {"export AWS_ACCESS_KEY_ID=a=b # ours\n# AWS_X=1\nAWS_REGION=\"r\"\r\n",
                           "[old]\nregion=x\n[default]\naws_access_key_id = a=b\nregion = r"}) {
    EXPECT_THAT(VariablesIn(file), ElementsAre("AWS_ACCESS_KEY_ID=a=b", "AWS_REGION=r"));
  }
}

}  // namespace
}  // namespace cairn::backup::backup_test
