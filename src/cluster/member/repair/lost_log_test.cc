#include "src/cluster/member/repair/lost_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "src/cluster/member/log_folder.h"
#include "src/env/posix/file.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/replication/wal/format.h"

namespace cairn::member::lost_log_test {
namespace {

class LostLogTest : public ::testing::Test {
 protected:
  LostLogTest() {
    std::filesystem::remove_all(root_);
    std::filesystem::create_directories(root_);
  }
  ~LostLogTest() override { std::filesystem::remove_all(root_); }

  void Make(const std::string& segment) {
    ASSERT_TRUE(files_.CreateDirectories(log_).ok());
    ASSERT_TRUE(ReplaceFile(files_, log_ + "/" + Segment(), segment).ok());
  }
  static std::string Segment() { return wal::SegmentName(1); }
  std::string Contents(const std::string& folder) {
    auto bytes = ReadWholeFile(files_, folder + "/" + Segment());
    return bytes.ok() ? *bytes : "nothing";
  }
  std::string Aside() { return Contents(log_ + "/wal.damaged"); }
  Status Put(std::string_view why) { return PutLogAside(files_, log_, why, FurtherLog::kRemove); }
  std::optional<std::string> Rejoin() {
    auto rejoin = FindRejoin(files_, log_);
    EXPECT_TRUE(rejoin.ok()) << rejoin.status();
    return rejoin.ok() ? *rejoin : std::nullopt;
  }
  bool HasLog() { return InspectLogFolder(files_, log_)->has_log(); }

  const std::string root_ = ::testing::TempDir() + "/lost_log_test_" +
                            ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string log_ = root_ + "/wal";
  env::posix::PosixFileSystem files_;
};

TEST_F(LostLogTest, TheLogThatHeldWhatWasPromisedIsKept) {
  Make("promises");
  ASSERT_TRUE(Put("why").ok());
  EXPECT_FALSE(HasLog());
  EXPECT_EQ(Rejoin(), "why");
  EXPECT_EQ(Aside(), "promises");

  // The new log is damaged before the member is readmitted.
  Make("nothing that counts");
  ASSERT_TRUE(Put("again").ok());
  EXPECT_FALSE(HasLog());
  EXPECT_EQ(Aside(), "promises");

  Make("readmitted");
  ASSERT_TRUE(ForgetRejoin(files_, log_).ok());
  EXPECT_EQ(Rejoin(), std::nullopt);
  EXPECT_EQ(Aside(), "promises") << "for whoever wants to look at it";
  ASSERT_TRUE(Put("later").ok());
  EXPECT_EQ(Aside(), "readmitted");
  EXPECT_EQ(Contents(log_ + "/wal.damaged.2"), "promises")
      << "nothing that was put aside is removed";
}

TEST_F(LostLogTest, NothingButTheLogIsTouched) {
  Make("first");
  ASSERT_TRUE(ReplaceFile(files_, log_ + "/log", "head").ok());
  ASSERT_TRUE(ReplaceFile(files_, log_ + "/accounts.db", "of others").ok());
  ASSERT_TRUE(files_.CreateDirectories(log_ + "/photos").ok());
  ASSERT_TRUE(files_.CreateDirectories(log_ + "/wal.damaged/photos").ok()) << "not of this program";
  for (const char* segment : {"first", "second", "third"}) {
    Make(segment);
    ASSERT_TRUE(Put(segment).ok());
    EXPECT_FALSE(HasLog());
    EXPECT_TRUE(files_.Exists(log_ + "/accounts.db"));
    EXPECT_TRUE(files_.Exists(log_ + "/photos"));
    EXPECT_TRUE(files_.Exists(log_ + "/wal.damaged.2/photos"));
  }
  EXPECT_EQ(Aside(), "first");
  EXPECT_TRUE(files_.Exists(log_ + "/wal.damaged/log"));
  EXPECT_FALSE(files_.Exists(log_ + "/wal.damaged/accounts.db"));
}

TEST_F(LostLogTest, WhoKeepsAllKeepsTheLogThatWasBegunSinceToo) {
  for (const char* segment : {"first", "second", "third"}) {
    Make(segment);
    ASSERT_TRUE(PutLogAside(files_, log_, "why", FurtherLog::kKeep).ok());
    EXPECT_FALSE(HasLog());
  }
  EXPECT_EQ(Aside(), "first");
  EXPECT_EQ(Contents(log_ + "/wal.damaged.2"), "second");
  EXPECT_EQ(Contents(log_ + "/wal.damaged.3"), "third");
}

TEST_F(LostLogTest, ALogThatIsBeingMovedAsideDoesNotCountAsNew) {
  Make("promises");
  ASSERT_TRUE(ReplaceFile(files_, log_ + "/log", "head").ok());
  ASSERT_TRUE(NoteRejoin(files_, log_, "why").ok());
  // As after a crash.
  ASSERT_TRUE(files_.CreateDirectories(log_ + "/wal.damaged.new").ok());
  ASSERT_TRUE(files_.Rename(log_ + "/" + Segment(), log_ + "/wal.damaged.new/" + Segment()).ok());
  ASSERT_TRUE(FinishPuttingAside(files_, log_).ok());
  EXPECT_FALSE(HasLog());
  EXPECT_EQ(Aside(), "promises");
  EXPECT_TRUE(files_.Exists(log_ + "/wal.damaged/log"));
  EXPECT_FALSE(files_.Exists(log_ + "/wal.damaged.new"));
}

TEST_F(LostLogTest, AFullDiskStillRecordsTheRejoin) {
  env::sim::World world(1);
  env::sim::Host& host = world.AddHost("m");
  host.Start([&](env::sim::Process& process) {
    env::FileSystem& files = process.env().files;
    ASSERT_TRUE(files.CreateDirectories("/wal").ok());
    ASSERT_TRUE(files.SyncDirectory("/").ok());
    host.disk().faults().capacity_bytes = 0;
    EXPECT_EQ(NoteRejoin(files, "/wal", "why").code(), StatusCode::kResourceExhausted);
  });
  world.RunFor(env::seconds(1));
  host.Kill(env::sim::CrashKind::kPower);
  bool found = false;
  host.Start([&](env::sim::Process& process) {
    const auto rejoin = FindRejoin(process.env().files, "/wal");
    found = rejoin.ok() && rejoin->has_value();
  });
  world.RunFor(env::seconds(1));
  EXPECT_TRUE(found);
}

TEST_F(LostLogTest, AnUnreadableLogDoesNotCountAsMissing) {
  std::filesystem::create_symlink(root_ + "/not mounted", log_);
  EXPECT_EQ(InspectLogFolder(files_, log_).status().code(), StatusCode::kFailedPrecondition);
  EXPECT_FALSE(Put("why").ok());
  EXPECT_TRUE(files_.Exists(log_));
  std::filesystem::remove(log_);
  ASSERT_TRUE(ReplaceFile(files_, log_, "a file").ok());
  EXPECT_FALSE(InspectLogFolder(files_, log_).ok());
  const auto rejoin = FindRejoin(files_, log_ + "/wal");
  EXPECT_FALSE(rejoin.ok()) << "whether one is there is not known";
}

TEST_F(LostLogTest, WhereALogMayLie) {
  for (const char* good : {"/d/member/wal", "/d/wal", "/data", "/d2", "/w"}) {
    EXPECT_TRUE(CheckLogPlace("/d", good).ok()) << good;
  }
  for (const char* bad : {"/d", "/", "/d/member", "/d/member/store", "/d/member/wal/x"}) {
    EXPECT_EQ(CheckLogPlace("/d", bad).code(), StatusCode::kInvalidArgument) << bad;
  }
  EXPECT_FALSE(CheckLogPlace("/data/m1", "/data").ok());
}

TEST_F(LostLogTest, ALogThatStaysWhenARejoinBeginsIsKeptWhenItIsDamagedLater) {
  Make("old");
  ASSERT_TRUE(Put("once").ok());
  ASSERT_TRUE(ForgetRejoin(files_, log_).ok());
  Make("promises");
  ASSERT_TRUE(NoteRejoin(files_, log_, "the disk has lost some of it").ok());
  EXPECT_TRUE(files_.Exists(log_));
  ASSERT_TRUE(Put("and the rest").ok());
  EXPECT_EQ(Aside(), "promises");
}

// The folder may be a disk of its own. Then neither it nor its files can be renamed to a place
// outside.
TEST_F(LostLogTest, AllOfALostLogStaysInItsFolder) {
  Make("promises");
  ASSERT_TRUE(Put("why").ok());
  Make("more");
  ASSERT_TRUE(PutLogAside(files_, log_, "again", FurtherLog::kKeep).ok());
  EXPECT_THAT(*files_.List(root_), ::testing::ElementsAre("wal"));
  const auto contents = InspectLogFolder(files_, log_);
  ASSERT_TRUE(contents.ok());
  EXPECT_FALSE(contents->has_log());
  EXPECT_FALSE(contents->has_others);
  ASSERT_TRUE(ForgetRejoin(files_, log_).ok());
  EXPECT_EQ(Rejoin(), std::nullopt);
}

// The member must still be readmitted.
TEST_F(LostLogTest, ARejoinThatAnEarlierProgramHasNotedBesideTheFolderIsNotPassedOver) {
  Make("promises");
  ASSERT_TRUE(ReplaceFile(files_, log_ + ".plea", "why").ok());
  const Status found = FindRejoin(files_, log_).status();
  EXPECT_EQ(found.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(found.message(), ::testing::HasSubstr("move that file to"));
  ASSERT_TRUE(files_.Rename(log_ + ".plea", log_ + "/wal.plea").ok());
  EXPECT_EQ(Rejoin(), "why");
}

TEST_F(LostLogTest, WhereThereIsNoLogThereIsOnlyTheRejoin) {
  ASSERT_TRUE(Put("why").ok());
  EXPECT_EQ(Rejoin(), "why");
  EXPECT_EQ(Aside(), "nothing");
}

// Otherwise the next start mistakes the folder for a disk that is not mounted.
TEST(NoteRejoin, WhereverItIsInterruptedThereIsNoFolderWithoutARejoin) {
  const std::string log_folder = "/data/member/wal";
  bool whole = false;
  for (uint64_t operation = 1; !whole; ++operation) {
    SCOPED_TRACE(operation);
    env::sim::World world(operation);
    env::sim::Host& host = world.AddHost("m");
    host.Start([&](env::sim::Process& process) {
      process.CrashAtFileOperation(operation, env::sim::CrashKind::kPower);
      whole = NoteRejoin(process.env().files, log_folder, "why").ok() && process.alive();
    });
    world.RunFor(env::seconds(1));
    host.Kill(env::sim::CrashKind::kPower);
    host.Start([&](env::sim::Process& process) {
      env::FileSystem& files = process.env().files;
      const auto rejoin = FindRejoin(files, log_folder);
      ASSERT_TRUE(rejoin.ok()) << rejoin.status();
      EXPECT_EQ(rejoin->has_value(), files.Exists(log_folder));
      EXPECT_TRUE(rejoin->has_value() || !whole);
    });
    world.RunFor(env::seconds(1));
    ASSERT_LT(operation, 100u);
  }
}

}  // namespace
}  // namespace cairn::member::lost_log_test
