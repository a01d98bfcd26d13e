// Wherever a crash happens, exactly one set of files is in use afterwards, the old one or the new
// one.
#include "src/store/mvcc/files/files_home.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::mvcc::files_home_test {
namespace {

using env::sim::CrashKind;
using env::sim::Process;
using ::testing::ElementsAre;

const raft::EntryId kLast{Term(3), LogIndex(70)};
constexpr char kFolder[] = "/data/store";

Status MakeSet(env::FileSystem& files, const std::string& folder, std::string_view contents) {
  if (Status s = files.CreateDirectories(folder); !s.ok()) return s;
  return env::ReplaceFile(files, folder + "/data", contents);
}

// Reads the contents of the set in use ("" for a new member).
std::string InUse(env::FileSystem& files, FilesHome& home) {
  const auto data = env::ReadWholeFile(files, home.current() + "/data");
  return data.ok() ? *data : "";
}

class FilesHomeTest : public ::testing::Test {
 protected:
  Process& Start() {
    return host_.Start([](Process& p) { p.OnDeath([] {}); });
  }
  void Restart(CrashKind kind) {
    host_.Kill(kind);
    world_.RunFor(env::milliseconds(1));
    process_ = &Start();
  }
  env::FileSystem& files() { return process_->env().files; }

  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("m");
  Process* process_ = &Start();
};

TEST_F(FilesHomeTest, ANewMemberUsesTheFirstSet) {
  auto home = FilesHome::Open(files(), kFolder);
  ASSERT_TRUE(home.ok()) << home.status();
  EXPECT_EQ(home->current(), "/data/store/1");
  EXPECT_EQ(home->incoming(), "/data/store/2");
  EXPECT_FALSE(home->installed());
}

TEST_F(FilesHomeTest, ASwitchIsToldUntilItIsConfirmed) {
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok()) << home.status();
    ASSERT_TRUE(MakeSet(files(), home->current(), "old").ok());
    ASSERT_TRUE(MakeSet(files(), home->incoming(), "new").ok());
    ASSERT_TRUE(home->Switch(kLast).ok());
  }
  Restart(CrashKind::kPower);
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok()) << home.status();
    EXPECT_EQ(InUse(files(), *home), "new");
    EXPECT_EQ(home->installed(), kLast);
    ASSERT_TRUE(home->Confirm().ok());
    EXPECT_FALSE(home->installed());
  }
  Restart(CrashKind::kPower);
  auto home = FilesHome::Open(files(), kFolder);
  ASSERT_TRUE(home.ok()) << home.status();
  EXPECT_EQ(InUse(files(), *home), "new");
  EXPECT_FALSE(home->installed());
  ASSERT_TRUE(MakeSet(files(), home->incoming(), "half").ok());
  EXPECT_THAT(*files().List(kFolder), ElementsAre("1", "2", "3", "current"));
  ASSERT_TRUE(home->RemoveOthers().ok());
  EXPECT_THAT(*files().List(kFolder), ElementsAre("2", "current"));
}

TEST_F(FilesHomeTest, EveryCrashLeavesTheOldSetOrTheNewOne) {
  int switched = 0, kept = 0;
  for (const CrashKind kind : {CrashKind::kPower, CrashKind::kProcess}) {
    for (uint64_t operation = 1; operation <= 14; ++operation) {
      const std::string folder =
          "/data/" + std::to_string(operation) + (kind == CrashKind::kPower ? "power" : "process");
      {
        auto home = FilesHome::Open(files(), folder);
        ASSERT_TRUE(home.ok()) << home.status();
        ASSERT_TRUE(MakeSet(files(), home->current(), "old").ok());
        ASSERT_TRUE(files().SyncDirectory(folder).ok());
      }
      bool told = false;
      process_->Post([&] {
        auto home = FilesHome::Open(files(), folder);
        ASSERT_TRUE(home.ok()) << home.status();
        ASSERT_TRUE(MakeSet(files(), home->incoming(), "new").ok());
        process_->CrashAtFileOperation(operation, kind);
        told = home->Switch(kLast).ok();
      });
      world_.RunFor(env::milliseconds(50));
      Restart(CrashKind::kPower);
      auto home = FilesHome::Open(files(), folder);
      ASSERT_TRUE(home.ok()) << home.status();
      const std::string found = InUse(files(), *home);
      if (found == "new") {
        EXPECT_EQ(home->installed(), kLast);
        ++switched;
      } else {
        EXPECT_EQ(found, "old");
        EXPECT_FALSE(told);
        EXPECT_FALSE(home->installed());
        ++kept;
      }
    }
  }
  EXPECT_GT(switched, 4);
  EXPECT_GT(kept, 4);
}

TEST_F(FilesHomeTest, DamageIsToldAndNothingIsMadeUp) {
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok());
    ASSERT_TRUE(MakeSet(files(), home->current(), "old").ok());
  }
  const auto flip = [&](uint64_t byte) {
    ASSERT_TRUE(host_.disk().FlipBit("/data/store/current", byte, 2));
  };
  for (uint64_t byte = 0; byte < 19; ++byte) {
    for (const uint64_t copy : {0, 4096}) {
      flip(copy + byte);
      auto home = FilesHome::Open(files(), kFolder);
      ASSERT_TRUE(home.ok()) << byte << " is damaged in one copy: " << home.status();
      EXPECT_EQ(InUse(files(), *home), "old");
      flip(copy + byte);
    }
    flip(byte);
    flip(4096 + byte);
    EXPECT_EQ(FilesHome::Open(files(), kFolder).status().code(), StatusCode::kDataLoss) << byte;
    flip(byte);
    flip(4096 + byte);
  }
  ASSERT_TRUE(FilesHome::Open(files(), kFolder).ok());
  ASSERT_TRUE(files().Remove("/data/store/current").ok());
  EXPECT_EQ(FilesHome::Open(files(), kFolder).status().code(), StatusCode::kDataLoss);
}

TEST_F(FilesHomeTest, ASetThatIsKnownToBeDamagedStaysSoUntilAnotherTakesItsPlace) {
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok());
    ASSERT_TRUE(MakeSet(files(), home->current(), "old").ok());
    EXPECT_FALSE(home->damage());
    ASSERT_TRUE(home->MarkDamaged("a block").ok());
  }
  Restart(CrashKind::kPower);
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok());
    EXPECT_EQ(home->damage(), "a block");
    ASSERT_TRUE(home->RemoveOthers().ok());
    // Damage to the mark does not make the set intact.
    ASSERT_TRUE(host_.disk().FlipBit("/data/store/damaged", 12, 1));
    EXPECT_TRUE(FilesHome::Open(files(), kFolder)->damage());
    ASSERT_TRUE(MakeSet(files(), home->incoming(), "half").ok());
    ASSERT_TRUE(home->RemoveIncoming().ok());
    EXPECT_FALSE(files().Exists(home->incoming()));
    ASSERT_TRUE(home->MarkDamaged("a block").ok());
    ASSERT_TRUE(MakeSet(files(), home->incoming(), "new").ok());
    ASSERT_TRUE(home->Switch(kLast).ok());
    EXPECT_FALSE(home->damage());
  }
  Restart(CrashKind::kPower);
  auto home = FilesHome::Open(files(), kFolder);
  ASSERT_TRUE(home.ok());
  EXPECT_FALSE(home->damage());
  EXPECT_EQ(InUse(files(), *home), "new");
  ASSERT_TRUE(home->RemoveOthers().ok());
  EXPECT_THAT(*files().List(kFolder), ElementsAre("2", "current"));
}

// Otherwise a member whose log holds everything could never rebuild its state.
TEST_F(FilesHomeTest, AMarkThatCannotBeReadDoesNotCountForTheSetThatIsBegunAnew) {
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok());
    ASSERT_TRUE(home->MarkDamaged("a block").ok());
  }
  ASSERT_TRUE(host_.disk().FlipBit("/data/store/damaged", 12, 1));
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok());
    EXPECT_TRUE(home->damage());
    ASSERT_TRUE(home->StartOver().ok());
  }
  EXPECT_FALSE(FilesHome::Open(files(), kFolder)->damage());
}

TEST_F(FilesHomeTest, WhichSetWasInUseMayBeLostAndIsNotGuessed) {
  {
    auto home = FilesHome::Open(files(), kFolder);
    ASSERT_TRUE(home.ok());
    ASSERT_TRUE(MakeSet(files(), home->current(), "old").ok());
    ASSERT_TRUE(MakeSet(files(), home->incoming(), "half").ok());
    ASSERT_TRUE(files().SyncDirectory(kFolder).ok());
  }
  ASSERT_TRUE(files().Remove("/data/store/current").ok());
  ASSERT_EQ(FilesHome::Open(files(), kFolder).status().code(), StatusCode::kDataLoss);
  {
    auto home = FilesHome::OpenUnknown(files(), kFolder, "which?");
    ASSERT_TRUE(home.ok()) << home.status();
    EXPECT_EQ(home->damage(), "which?");
  }
  Restart(CrashKind::kProcess);
  // The next run finds that its set does not exist and is marked as damaged. Existing sets stay.
  auto home = FilesHome::Open(files(), kFolder);
  ASSERT_TRUE(home.ok()) << home.status();
  EXPECT_EQ(home->damage(), "which?");
  EXPECT_EQ(InUse(files(), *home), "");
  EXPECT_TRUE(files().Exists("/data/store/1/data"));
  // If the log has everything, the member begins with an empty set.
  ASSERT_TRUE(home->StartOver().ok());
  Restart(CrashKind::kProcess);
  auto again = FilesHome::Open(files(), kFolder);
  ASSERT_TRUE(again.ok());
  EXPECT_FALSE(again->damage());
  EXPECT_EQ(InUse(files(), *again), "");
}

}  // namespace
}  // namespace cairn::mvcc::files_home_test
