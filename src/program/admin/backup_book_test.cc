#include "src/program/admin/backup_book.h"

#include <gtest/gtest.h>

#include <optional>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::admin::backup_book_test {

constexpr GroupId kShop(kFirstGroup.value + 1);

class BackupBookTest : public testing::Test {
 protected:
  BackupBookTest() {
    stores_.Add({.group = kShop, .name = "shop"});
    Start();
  }

  void Start() {
    host_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] { book_.reset(); });
      book_.emplace(process.env(), "/last-backups");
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
  int64_t TimeOf(GroupId store) const { return book_->times().store_ms().at(store.value); }

  placement::StoreMap stores_{1, kShop};
  std::optional<BackupBook> book_;
  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("m");
};

TEST_F(BackupBookTest, TheNewestTimesOutliveAPowerCut) {
  On([this] { book_->NoteCluster(stores_); });
  const cairnpb::Backups earlier = book_->times();
  On([this] { book_->NoteStore(kShop, stores_); });
  On([&] { book_->Merge(earlier, stores_); });
  CutPower();
  EXPECT_EQ(book_->times().cluster_ms(), earlier.cluster_ms());
  EXPECT_EQ(TimeOf(kFirstGroup), earlier.cluster_ms());
  EXPECT_GT(TimeOf(kShop), earlier.cluster_ms());
}

TEST_F(BackupBookTest, ATimeFromAWrongClockHidesNoBackup) {
  host_.SetWallClockOffset(std::chrono::hours(1000));
  On([this] { book_->NoteCluster(stores_); });
  const cairnpb::Backups wrong = book_->times();
  host_.SetWallClockOffset({});
  On([this] { book_->NoteCluster(stores_); });
  On([&] { book_->Merge(wrong, stores_); });
  EXPECT_LT(book_->times().cluster_ms(), wrong.cluster_ms());
}

TEST_F(BackupBookTest, ForgetsRemovedStoresAndADamagedFile) {
  On([this] { book_->NoteCluster(stores_); });
  On([this] { book_->NoteStore(kFirstGroup, placement::StoreMap(2, kShop)); });
  EXPECT_EQ(book_->times().store_ms().size(), 1u);
  On([this] {
    env::FileSystem& files = host_.process()->env().files;
    std::string bytes = env::ReadWholeFile(files, "/last-backups").value();
    bytes.back() ^= 1;
    ASSERT_TRUE(env::ReplaceFile(files, "/last-backups", bytes).ok());
  });
  CutPower();
  EXPECT_EQ(book_->times().ByteSizeLong(), 0u);
}

}  // namespace cairn::admin::backup_book_test
