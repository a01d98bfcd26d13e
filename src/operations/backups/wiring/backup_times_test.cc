#include "src/operations/backups/wiring/backup_times.h"

#include <gtest/gtest.h>

#include <optional>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::backup::backup_times_test {

constexpr GroupId kShop(kFirstGroup.value + 1);

class BackupTimesTest : public testing::Test {
 protected:
  BackupTimesTest() {
    stores_.Add({.group = kShop, .name = "shop"});
    Start();
  }

  void Start() {
    host_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] { times_.reset(); });
      times_.emplace(process.env(), "/last-backups");
    });
    world_.RunFor(env::seconds(1));
  }
  void On(env::Task task) {
    host_.process()->Post(std::move(task));
    world_.RunFor(env::seconds(10));
  }
  void CutPower() {
    host_.Kill(env::sim::CrashKind::kPower);
    world_.RunFor(env::seconds(1));
    Start();
  }
  int64_t TimeOf(GroupId store) const { return times_->times().store_ms().at(store.value); }

  placement::StoreMap stores_{1, kShop};
  std::optional<BackupTimes> times_;
  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("m");
};

TEST_F(BackupTimesTest, TheNewestTimesOutliveAPowerCut) {
  On([this] { times_->NoteCluster(stores_); });
  const cairnpb::Backups earlier = times_->times();
  On([this] { times_->NoteStore(kShop, stores_); });
  On([&] { times_->Merge(earlier, stores_); });
  CutPower();
  EXPECT_EQ(times_->times().cluster_ms(), earlier.cluster_ms());
  EXPECT_EQ(TimeOf(kFirstGroup), earlier.cluster_ms());
  EXPECT_GT(TimeOf(kShop), earlier.cluster_ms());
}

TEST_F(BackupTimesTest, ATimeFromAWrongClockHidesNoBackup) {
  host_.SetWallClockOffset(std::chrono::hours(1000));
  On([this] { times_->NoteCluster(stores_); });
  const cairnpb::Backups wrong = times_->times();
  host_.SetWallClockOffset({});
  On([this] { times_->NoteCluster(stores_); });
  On([&] { times_->Merge(wrong, stores_); });
  EXPECT_LT(times_->times().cluster_ms(), wrong.cluster_ms());
}

TEST_F(BackupTimesTest, ForgetsRemovedStoresAndADamagedFile) {
  On([this] { times_->NoteCluster(stores_); });
  On([this] { times_->NoteStore(kFirstGroup, placement::StoreMap(2, kShop)); });
  EXPECT_EQ(times_->times().store_ms().size(), 1u);
  On([this] {
    env::FileSystem& files = host_.process()->env().files;
    std::string bytes = env::ReadWholeFile(files, "/last-backups").value();
    bytes.back() ^= 1;
    ASSERT_TRUE(env::ReplaceFile(files, "/last-backups", bytes).ok());
  });
  CutPower();
  EXPECT_EQ(times_->times().ByteSizeLong(), 0u);
}

}  // namespace cairn::backup::backup_times_test
