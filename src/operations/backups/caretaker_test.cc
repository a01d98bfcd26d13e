// What a schedule costs and checks as its repository grows, and changes of the repository's key.
#include "src/operations/backups/transfer/caretaker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/operations/backups/backup_harness.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/packs.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/save.h"

namespace cairn::backup::caretaker_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

struct Costs {
  size_t requests = 0, lists = 0, listed = 0, bytes_read = 0;
};

// Counts as S3 would.
class CountingPlace final : public Place {
 public:
  CountingPlace(MemoryFiles& files, Costs& costs, const MemoryPlace::Hook& hook)
      : inner_(files, [&costs, &hook] { return ++costs.requests, !hook || hook(); }),
        costs_(costs) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    return inner_.Put(name, bytes);
  }
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    return inner_.PutIfAbsent(name, bytes);
  }
  Status Remove(const std::string& name) override { return inner_.Remove(name); }
  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    Result<std::string> bytes = inner_.Get(name, offset, length);
    if (bytes.ok()) costs_.bytes_read += bytes->size();
    return bytes;
  }
  Result<std::vector<std::string>> List(const std::string& folder) override {
    return ListAfter(folder, "", SIZE_MAX);
  }
  Result<std::vector<std::string>> ListAfter(const std::string& folder, const std::string& after,
                                             size_t most) override {
    auto names = inner_.ListAfter(folder, after, most);
    ++costs_.lists;
    if (names.ok()) costs_.listed += names->size();
    return names;
  }

 private:
  MemoryPlace inner_;
  Costs& costs_;
};

class CaretakerTest : public testing::Test {
 protected:
  Result<std::unique_ptr<Repository>> Open(const std::string& passphrase = "") {
    return Repository::Open(std::make_unique<CountingPlace>(files_, costs_, hook_), "place",
                            passphrase, Repository::Mode::kOpenOrCreate);
  }
  void AddExtent(uint32_t blocks) {
    std::set<uint32_t>& extent = cluster_.data.blocks[++last_extent_];
    while (extent.size() < blocks) extent.insert(static_cast<uint32_t>(extent.size()));
  }
  Status BackUp(Schedule& schedule) {
    cluster_.Pause(env::seconds(60));
    return schedule.Poll(cluster_, **Open(), 0);
  }

  MemoryFiles files_;
  Costs costs_;
  MemoryPlace::Hook hook_;
  FakeCluster cluster_;
  uint64_t last_extent_ = 0;
};

TEST_F(CaretakerTest, AScheduledBackupCostsTheSameAmongTenTimesAsMany) {
  AddExtent(1);
  Schedule schedule({"m1", 60, std::nullopt});
  const auto cost_after = [&](int backups) {
    for (int i = 0; i < backups; ++i) {
      costs_ = {};
      EXPECT_EQ(BackUp(schedule), OkStatus());
    }
    return std::pair(costs_.requests, costs_.listed);
  };
  const auto among_few = cost_after(10);
  EXPECT_EQ(cost_after(90), among_few);
  // The backups that it last saw have gone, and a command uses one of their numbers again.
  std::erase_if(files_, [](const auto& file) {
    return file.first > "backups/00000051" && file.first.starts_with("backups/");
  });
  ASSERT_EQ(Save(cluster_, **Open(), {})->id.number, 51u);
  ASSERT_EQ(BackUp(schedule), OkStatus());
  EXPECT_EQ(Choose(**Open(), "")->id.number, 52u);
}

TEST_F(CaretakerTest, APruneNeedsFewListsAndAFiftiethOfTheTime) {
  for (int i = 0; i < 300; ++i) AddExtent(1);
  const Schedule::Options options{"m1", 60, *frontend::Retention::Parse("last=20")};
  Schedule schedule(options);
  Caretaker caretaker(options);
  env::Duration busy{0};
  size_t most_lists = 0;
  for (int i = 0; i < 60; ++i) {
    ASSERT_EQ(BackUp(schedule), OkStatus());
    const auto repository = *Open();
    const env::Time began = cluster_.Now();
    costs_ = {};
    hook_ = [this] { return cluster_.Pause(env::milliseconds(100)), true; };
    ASSERT_EQ(caretaker.Run(cluster_, *repository), OkStatus());
    hook_ = nullptr;
    busy += cluster_.Now() - began;
    most_lists = std::max(most_lists, costs_.lists);
  }
  EXPECT_LE(most_lists, 12u);
  EXPECT_LT(busy, cluster_.Now().since_start / 35);
  EXPECT_LT((*Open())->List()->size(), 40u);
}

TEST_F(CaretakerTest, ASweepEndsBesideBackupsThatWritePacksFasterThanItCanAskForThem) {
  int backups = 0, calls = 0;
  const auto back_up = [&] {
    for (int i = 0; i < 30; ++i) AddExtent(1);
    const auto other = Repository::Open(std::make_unique<MemoryPlace>(files_, nullptr), "place", "",
                                        Repository::Mode::kOpenOrCreate);
    return ++backups < 10 && Save(cluster_, **other, {}).ok();
  };
  ASSERT_TRUE(back_up());
  // The first comes while it walks the backup that it has listed.
  hook_ = [&] { return calls++ % 20 != 8 || back_up(); };
  EXPECT_EQ(Sweep(**Open()).status(), OkStatus());
  EXPECT_GT(backups, 1);
  hook_ = nullptr;
  EXPECT_THAT(Check(**Open(), [](auto&) {})->problems, ElementsAre());
}

TEST_F(CaretakerTest, ASweepEndsAlthoughEachListingShowsANewBackup) {
  int backups = 0;
  const auto back_up = [&] {
    AddExtent(1);
    const auto other = Repository::Open(std::make_unique<MemoryPlace>(files_, nullptr), "place", "",
                                        Repository::Mode::kOpenOrCreate);
    return ++backups < 30 && Save(cluster_, **other, {}).ok();
  };
  ASSERT_TRUE(back_up());
  size_t lists = 0;
  hook_ = [&] { return std::exchange(lists, costs_.lists) == costs_.lists || back_up(); };
  EXPECT_EQ(Sweep(**Open()).status(), OkStatus());
  EXPECT_GT(backups, 2);
  hook_ = nullptr;
  EXPECT_THAT(Check(**Open(), [](auto&) {})->problems, ElementsAre());
}

TEST_F(CaretakerTest, ASweepInSeveralRangesSparesAPackBesideTheRestOfItsFirstWrite) {
  for (int i = 0; i < 5; ++i) AddExtent(1);
  ASSERT_TRUE(Save(cluster_, **Open(), {}).ok());
  const MemoryFiles sound = files_;
  for (size_t most = 1; most < 4; ++most) {
    for (const auto& [name, bytes] : sound) files_[name + ".new"] = "";
    files_[PackFile({most, 0})] = "of no backup";
    EXPECT_EQ(*Sweep(**Open(), most), 1u);
    for (const auto& [name, bytes] : sound) EXPECT_TRUE(files_.contains(name)) << name;
  }
}

TEST_F(CaretakerTest, OneRoundReadsEachPackOnceAndTheNextBackupReplacesTheBadOnes) {
  constexpr int kRound = 20;
  for (int i = 0; i < 60; ++i) AddExtent(8);
  ASSERT_TRUE(Save(cluster_, **Open(), {}).ok());
  // Some packs are only the first backup's.
  cluster_.data.blocks.erase(cluster_.data.blocks.begin(), cluster_.data.blocks.find(30));
  ASSERT_TRUE(Save(cluster_, **Open(), {.full = true}).ok());
  size_t bytes = 0, damaged = 0;
  for (auto& [name, file] : files_) {
    bytes += file.size();
    if (file.size() < size_t{8} * objects::kBlockDataBytes) continue;
    file[100] ^= 1;
    ++damaged;
  }
  ASSERT_EQ(damaged, 91u);
  const Schedule::Options options{"m1", 60, std::nullopt, 0, int64_t{kRound} * 60};
  int reports = 0;
  for (int i = 0; i < kRound; ++i) {
    cluster_.Pause(env::seconds(60));
    costs_ = {};
    // Each is another member's, or comes after a restart.
    const Status status = Caretaker(options).Run(cluster_, **Open());
    reports += status.code() == StatusCode::kDataLoss ? 1 : 0;
    EXPECT_LT(costs_.bytes_read, bytes / 6);
  }
  EXPECT_GT(reports, kRound / 2);
  EXPECT_EQ(Marks::Read(**Open())->damaged.size(), damaged);
  const auto news = std::make_shared<ScheduleNews>();
  Schedule schedule(options, news);
  ASSERT_EQ(BackUp(schedule), OkStatus());
  EXPECT_EQ(news->damaged_packs, damaged);
  EXPECT_THAT(Check(**Open(), [](auto&) {})->sound, ElementsAre("3"));
  // What has a mark is no news, and a long pause makes no large slice.
  cluster_.Pause(std::chrono::hours(100));
  costs_ = {};
  EXPECT_EQ(Caretaker(options).Run(cluster_, **Open()), OkStatus());
  EXPECT_LT(costs_.bytes_read, bytes / 2);
  EXPECT_EQ(Marks::Read(**Open())->damaged.size(), damaged);
}

TEST_F(CaretakerTest, AfterARestartTheLastWholeBackupCountsWithItsAge) {
  AddExtent(1);
  const Schedule::Options options{"m1", 60, std::nullopt};
  Schedule before(options);
  ASSERT_EQ(BackUp(before), OkStatus());
  cluster_.files_are_down = true;
  for (int i = 0; i < 9; ++i) ASSERT_FALSE(BackUp(before).ok());
  const auto news = std::make_shared<ScheduleNews>();
  Schedule after(options, news);
  ASSERT_FALSE(BackUp(after).ok());
  ScheduleWatch watch{env::Time()};
  EXPECT_GE(watch.Observe(news->last_whole_seconds, env::Time(), news->age_seconds),
            env::seconds(600));
}

TEST_F(CaretakerTest, AChangeOfTheKeyMayBeKilledAndStopsNothingThatRuns) {
  AddExtent(1);
  const auto running = *Open("old");
  ASSERT_TRUE(Save(cluster_, *running, {}).ok());
  const std::string copy = files_.at("config.copy");
  hook_ = [&] { return files_.at("config.copy") == copy; };
  ASSERT_FALSE(running->ChangeKey("new").ok());
  hook_ = nullptr;
  EXPECT_TRUE(Open("old").ok());
  EXPECT_THAT(Check(*running, [](auto&) {})->problems, ElementsAre(HasSubstr("half done")));

  // The repetition keeps what was saved meanwhile, and a stale change adds no key in its place.
  const std::string old_config = files_.at("config");
  ASSERT_TRUE(Save(cluster_, **Open("new"), {}).ok());
  ASSERT_EQ((*Open("new"))->ChangeKey("new"), OkStatus());
  EXPECT_TRUE(running->HasNewKey());
  EXPECT_THAT(running->ChangeKey("other").message(), HasSubstr("has just been changed"));
  const auto renewed = *Open("new");
  // A backup that mends the copy does not bring the old key back.
  files_.erase("config.copy");
  ASSERT_TRUE(Save(cluster_, *running, {}).ok());
  EXPECT_THAT(Open("old").status().message(), HasSubstr("the key is wrong"));
  const Checked checked = *Check(*renewed, [](auto&) {});
  EXPECT_THAT(checked.problems, ElementsAre());
  EXPECT_THAT(checked.sound, ElementsAre("3", "2", "1"));

  // The old key opens no later file, not even with the old `config`.
  AddExtent(1);
  const BackupId later = Save(cluster_, *renewed, {})->id;
  EXPECT_THAT(Check(*renewed, [](auto&) {})->problems, ElementsAre());
  EXPECT_EQ(running->Read(later, kDone).status().code(), StatusCode::kUnavailable);
  files_["config"] = old_config;
  EXPECT_EQ((*Open("old"))->Read(later, kDone).status().code(), StatusCode::kDataLoss);

  files_.clear();
  EXPECT_THAT((*Open())->ChangeKey("new").message(), HasSubstr("it is not encrypted"));
  EXPECT_THAT(running->ChangeKey("new").message(), HasSubstr("another one has taken its place"));
}

TEST(S3UrlTest, AmazonsMayHaveTheBucketInTheHost) {
  const auto object = [](const char* url) {
    const auto place = S3Place(url, {"AWS_ACCESS_KEY_ID=i", "AWS_SECRET_ACCESS_KEY=s"}, nullptr);
    const Place::Object found = *(*place)->ObjectOf("config");
    return found.bucket + " " + found.key;
  };
  EXPECT_EQ(object("http://b.s3.eu-west-1.amazonaws.com/p/q"), "b p/q/config");
  EXPECT_EQ(object("http://my.b.s3.amazonaws.com"), "my.b config");
  EXPECT_EQ(object("http://s3.amazonaws.com/b/p"), "b p/config");
  EXPECT_EQ(object("http://my.s3.example.com/b/p"), "b p/config");
}

}  // namespace
}  // namespace cairn::backup::caretaker_test
