#include "src/config/data_dir.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "src/cluster/member/repair/lost_log.h"
#include "src/env/posix/file.h"
#include "src/replication/wal/segment_files.h"

namespace cairn::config::data_dir_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr char kTwoMembers[] = "--initial-cluster=m1=http://127.0.0.1:1,m2=http://127.0.0.1:2";

class DataDirTest : public ::testing::Test {
 protected:
  DataDirTest() {
    std::filesystem::remove_all(root_);
    std::filesystem::create_directories(root_);
  }
  ~DataDirTest() override { std::filesystem::remove_all(root_); }

  Config Make(const std::string& name, std::vector<std::string> more = {}) const {
    std::vector<std::string> arguments = {
        "--name=" + name, "--data-dir=" + data_dir(),
        "--initial-advertise-peer-urls=http://127.0.0.1:" + name.substr(1)};
    arguments.insert(arguments.end(), more.begin(), more.end());
    auto values = ReadFlags(ProcessFlags(), arguments, {});
    EXPECT_TRUE(values.ok()) << values.status();
    auto config = MakeConfig(*values);
    EXPECT_TRUE(config.ok()) << config.status();
    return *config;
  }
  Result<std::unique_ptr<DataDir>> Open(const Config& config) {
    return DataDir::Open(files_, random_, config);
  }
  // Starts once like a whole member: the log is made, then the folder is marked complete.
  void StartOnce(const Config& config) {
    auto dir = Open(config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    ASSERT_TRUE(files_.CreateDirectories((*dir)->wal_dir()).ok());
    if ((*dir)->identity().log == 0) {
      const uint64_t id = ++logs_;
      ASSERT_TRUE((*dir)->NoteLog(id).ok());
      PutLog((*dir)->wal_dir(), id);
    }
    ASSERT_TRUE((*dir)->MarkComplete().ok());
  }
  void PutLog(const std::string& folder, uint64_t id) {
    ASSERT_TRUE(ReplaceFile(files_, folder + "/log", wal::EncodeIdentity(id, 1)).ok());
  }
  Status ErrorOf(const Config& config) {
    auto dir = Open(config);
    EXPECT_FALSE(dir.ok());
    return dir.status();
  }

  std::string data_dir() const { return root_ + "/d"; }
  std::string identity_path() const { return data_dir() + "/member/identity"; }

  const std::string root_ =
      env::NormalPath(::testing::TempDir() + "/data_dir_test_" +
                      ::testing::UnitTest::GetInstance()->current_test_info()->name());
  env::posix::PosixFileSystem files_;
  Random random_{1};
  uint64_t logs_ = 0;  // logs begun so far
};

TEST_F(DataDirTest, ANewFolderGetsTheIdentityOfTheConfiguration) {
  const Config config = Make("m1", {kTwoMembers});
  auto dir = Open(config);
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->identity().self, config.self);
  EXPECT_EQ((*dir)->identity().cluster, config.cluster);
  EXPECT_EQ((*dir)->identity().first_members, config.initial_cluster);
  EXPECT_EQ((*dir)->store_dir(), data_dir() + "/member/store");
  EXPECT_EQ(std::filesystem::status(data_dir()).permissions(), std::filesystem::perms::owner_all);
}

// Otherwise members that were added to the earlier cluster would mistake this one for theirs, and
// they would vote for each other.
TEST_F(DataDirTest, AClusterThatBeginsAloneIsNotTheOneThatIsLost) {
  const Config config = Make("m1");
  const auto cluster = [this] {
    return datadir::ReadIdentity(files_, data_dir())->identity.cluster;
  };
  StartOnce(config);
  const ClusterId lost = cluster();
  std::filesystem::remove_all(data_dir());
  StartOnce(config);
  const ClusterId anew = cluster();
  EXPECT_NE(anew, lost);
  StartOnce(config);
  EXPECT_EQ(cluster(), anew);
}

TEST_F(DataDirTest, TheSameMemberComesBack) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  auto dir = Open(config);
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_TRUE((*dir)->identity().complete);
}

TEST_F(DataDirTest, MissingFlagsAreTakenFromTheFolder) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  auto values = ReadFlags(ProcessFlags(), std::vector<std::string>{"--data-dir=" + data_dir()}, {});
  auto dir = Open(*MakeConfig(*values));
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->identity().name, "m1");
  EXPECT_EQ((*dir)->identity().first_members, config.initial_cluster);
}

TEST_F(DataDirTest, AnotherMembersFolderIsRefused) {
  StartOnce(Make("m1", {kTwoMembers}));
  const Status s = ErrorOf(Make("m2", {kTwoMembers}));
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("belongs to member \"m1\""));
  EXPECT_THAT(s.message(), HasSubstr("not to member \"m2\""));
}

TEST_F(DataDirTest, AnotherClustersFolderIsRefused) {
  StartOnce(Make("m1", {kTwoMembers}));
  const Status s = ErrorOf(Make("m1", {kTwoMembers, "--initial-cluster-token=other"}));
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("--initial-cluster-token=etcd-cluster"));
}

// As with etcd, the --initial flags may be updated as members come, go and move, or stay as they
// were.
TEST_F(DataDirTest, FlagsOfLaterMembersDescribeTheSameCluster) {
  const Config first = Make("m1", {kTwoMembers});
  StartOnce(first);
  const std::string moved = "m1=http://127.0.0.1:9,m2=http://127.0.0.1:2";
  for (const Config& config : {Make("m1", {kTwoMembers + std::string(",m3=http://127.0.0.1:3")}),
                               Make("m1", {"--initial-cluster=m1=http://localhost:1"}),
                               Make("m1", {"--initial-cluster=" + moved,
                                           "--initial-advertise-peer-urls=http://127.0.0.1:9"})}) {
    auto dir = Open(config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->identity().self, first.self);
    EXPECT_EQ((*dir)->identity().first_members, first.initial_cluster);
  }
}

// The member has a new address, and its flags were rewritten or are out of date.
TEST_F(DataDirTest, TheFolderOverridesTheInitialFlags) {
  const Config first = Make("m1", {kTwoMembers, "--initial-cluster-token=ours"});
  StartOnce(first);
  const std::string moved = "--initial-advertise-peer-urls=http://127.0.0.1:8";
  for (const Config& config :
       {Make("m1", {moved, "--initial-cluster=m1=http://127.0.0.1:8",
                    "--initial-cluster-state=existing"}),
        Make("m1", {moved, kTwoMembers}), Make("m1", {"--initial-cluster=m2=http://127.0.0.1:2"}),
        Make("m1", {"--initial-cluster=nonsense"}), Make("m1", {"--initial-cluster-state=old"}),
        Make("m1", {"--discovery=http://127.0.0.1:1/x"})}) {
    auto dir = Open(config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->identity().self, first.self);
  }
}

// It may be a copy made to test the site, and would then be that member a second time.
TEST_F(DataDirTest, OnlyALoneMemberMayMoveToAddressesUnknownToItsCluster) {
  const std::string elsewhere = "--initial-advertise-peer-urls=http://127.0.0.1:8";
  const std::string list = "--initial-cluster=m1=http://127.0.0.1:8,m2=http://127.0.0.1:9";
  StartOnce(Make("m1", {kTwoMembers}));
  const Status s = ErrorOf(Make("m1", {elsewhere, list}));
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("--initial-cluster-state=existing"));
  EXPECT_TRUE(Open(Make("m1", {elsewhere, list, "--initial-cluster-state=existing"})).ok());
  std::filesystem::remove_all(data_dir());
  StartOnce(Make("m1"));
  EXPECT_TRUE(Open(Make("m1", {elsewhere, "--initial-cluster=m1=http://127.0.0.1:8"})).ok());
}

TEST_F(DataDirTest, AMemberWithoutDataCannotBeginWithFlagsThatContradictEachOther) {
  const Status s = ErrorOf(Make("m1", {"--initial-cluster=m2=http://127.0.0.1:2"}));
  EXPECT_EQ(s.code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(s.message(), HasSubstr("does not name this member"));
  EXPECT_FALSE(files_.Exists(identity_path()));
}

TEST_F(DataDirTest, TheFlagsNeedNotNameTheMembersOfAConvertedDirectory) {
  StartOnce(Make("m1", {kTwoMembers}));
  const Config other = Make("m1", {"--initial-cluster=m1=http://127.0.0.1:9"});
  EXPECT_THAT(ErrorOf(other).message(), HasSubstr("none of these places"));
  Identity identity = datadir::ReadIdentity(files_, data_dir())->identity;
  identity.converted = true;
  ASSERT_TRUE(datadir::WriteIdentity(files_, data_dir(), identity).ok());
  EXPECT_EQ(Open(other).status(), OkStatus());
}

// As after a recovery at a new address, or when all founders have been replaced.
TEST_F(DataDirTest, AMemberThatJoinedWithoutNamingAFounderStillRefusesOtherPlaces) {
  Config config = Make("m1", {kTwoMembers, "--initial-cluster-state=existing"});
  config.joined = Joined{ClusterId(7), NodeId(8), {{NodeId(9), "m9", {"http://127.0.0.1:9"}, {}}}};
  config.joined->members = config.joined->first_members;
  StartOnce(config);
  EXPECT_EQ(Open(Make("m1", {kTwoMembers})).status(), OkStatus());
  EXPECT_EQ(Open(Make("m1", {"--initial-cluster=m9=http://127.0.0.1:9"})).status(), OkStatus());
  const Config copy = Make("m1", {"--initial-cluster=m1=http://127.0.0.1:7,m2=http://127.0.0.1:8"});
  EXPECT_THAT(ErrorOf(copy).message(),
              AllOf(HasSubstr("m2=http://127.0.0.1:2"), HasSubstr("none of these places")));

  ASSERT_TRUE(ReplaceFile(files_, data_dir() + "/member/expected", "damaged").ok());
  EXPECT_EQ(Open(Make("m1", {"--initial-cluster=m9=http://127.0.0.1:9"})).status(), OkStatus());
  EXPECT_THAT(ErrorOf(Make("m1", {kTwoMembers})).message(), HasSubstr("none of these places"));
  EXPECT_TRUE(Open(Make("m1", {kTwoMembers, "--initial-cluster-state=existing"})).ok());
}

// etcdctl member add prints no token, and the site's other members are started with theirs.
TEST_F(DataDirTest, AMemberThatJoinedMayGetTheClustersTokenLater) {
  Config config = Make("m1", {kTwoMembers, "--initial-cluster-state=existing"});
  config.joined = Joined{ClusterId(7), NodeId(8), config.initial_cluster};
  StartOnce(config);
  auto dir = Open(Make("m1", {kTwoMembers, "--initial-cluster-token=ours"}));
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->identity().self, NodeId(8));
}

TEST_F(DataDirTest, OneProcessAtATime) {
  const Config config = Make("m1");
  auto first = Open(config);
  ASSERT_TRUE(first.ok()) << first.status();
  const Status s = ErrorOf(config);
  EXPECT_EQ(s.code(), StatusCode::kUnavailable);
  EXPECT_THAT(s.message(), HasSubstr("in use by another process"));
  first->reset();
  EXPECT_TRUE(Open(config).ok());
}

TEST_F(DataDirTest, OneProcessAtATimeMayUseASeparateLogFolder) {
  const std::string wal = "--wal-dir=" + root_ + "/wal";
  auto first = Open(Make("m1", {wal}));
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ((*first)->wal_dir(), root_ + "/wal");
  Status s = ErrorOf(Make("m2", {wal, "--data-dir=" + root_ + "/other"}));
  EXPECT_EQ(s.code(), StatusCode::kUnavailable);
  // The same directory under another path.
  std::filesystem::create_symlink(root_ + "/wal", root_ + "/link");
  for (const std::string& way : {wal + "/", wal + "/.", "--wal-dir=" + root_ + "/link"}) {
    s = ErrorOf(Make("m2", {way, "--data-dir=" + root_ + "/other"}));
    EXPECT_EQ(s.code(), StatusCode::kUnavailable) << way;
  }
}

TEST_F(DataDirTest, OtherFilesInTheLogsFolderDoNotCountAsALog) {
  std::filesystem::create_directories(root_ + "/disk/lost+found");
  const Config config = Make("m1", {kTwoMembers, "--wal-dir=" + root_ + "/disk/"});
  {
    auto dir = Open(config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->wal_dir(), root_ + "/disk");
    ASSERT_TRUE((*dir)->MarkComplete().ok());
  }
  // This does not hide that the log is gone.
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("its log"));
}

// Otherwise the member would begin an empty cluster with the others.
TEST_F(DataDirTest, AnUnfinishedRestoreIsRefused) {
  const Config config = Make("m1", {kTwoMembers});
  ASSERT_TRUE(files_.CreateDirectories(data_dir() + "/member").ok());
  ASSERT_TRUE(ReplaceFile(files_, data_dir() + "/member/restoring", "7").ok());
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("run `cairn restore` again"));
  // It must not answer the others as a new member either.
  EXPECT_THAT(DataDir::IsNew(files_, config).status().message(),
              HasSubstr("run `cairn restore` again"));
  ASSERT_TRUE(files_.CreateDirectories(config.wal_dir).ok());
  PutLog(config.wal_dir, 7);
  EXPECT_THAT(DataDir::IsNew(files_, config).status().message(),
              HasSubstr("run `cairn restore` again"));
}

TEST_F(DataDirTest, AMemberForgetsThatItWasRestored) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  const std::string mark = data_dir() + "/member/restoring";
  ASSERT_TRUE(ReplaceFile(files_, mark, "7").ok());
  const auto dir = Open(config);
  EXPECT_TRUE(dir.ok()) << dir.status();
  EXPECT_FALSE(files_.Exists(mark));
}

TEST_F(DataDirTest, EtcdsDataIsRefused) {
  std::filesystem::create_directories(data_dir() + "/member/snap");
  const Status s = ErrorOf(Make("m1"));
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("data of etcd"));
}

TEST_F(DataDirTest, AMemberThatLostItsLogDoesNotComeBackAsIfNew) {
  const Config config = Make("m1");
  StartOnce(config);
  std::filesystem::remove_all(config.wal_dir);
  const Status s = ErrorOf(config);
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("its log"));
}

TEST_F(DataDirTest, WithOtherMembersALostLogIsReplacedUnlessItMayBeElsewhere) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  std::filesystem::remove_all(config.wal_dir);
  auto dir = Open(config);
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_TRUE((*dir)->identity().complete);
  dir->reset();
  const Config elsewhere = Make("m1", {kTwoMembers, "--wal-dir=" + root_ + "/mistaken"});
  EXPECT_THAT(ErrorOf(elsewhere).message(), HasSubstr("its log"));
}

// The disk is not mounted, or the path is not a folder: whether there is a log is unknown.
TEST_F(DataDirTest, ALogInAnUnreadableFolderDoesNotCountAsLost) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  std::filesystem::rename(config.wal_dir, root_ + "/the log");
  std::filesystem::create_symlink(root_ + "/not mounted/wal", config.wal_dir);
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("cannot look into the log's folder"));
  std::filesystem::remove(config.wal_dir);
  ASSERT_TRUE(ReplaceFile(files_, config.wal_dir, "a file").ok());
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("cannot look into the log's folder"));
  std::filesystem::remove(config.wal_dir);
  std::filesystem::rename(root_ + "/the log", config.wal_dir);
  EXPECT_TRUE(Open(config).ok());
}

// Otherwise a site whose disks are mounted late would begin new logs on all members and lose track
// of the real ones.
TEST_F(DataDirTest, AnEmptyFolderMayBeADiskThatIsNotMounted) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  std::filesystem::rename(config.wal_dir, root_ + "/the log");
  std::filesystem::create_directories(config.wal_dir);
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("is its disk mounted?"));
  std::filesystem::remove(config.wal_dir);
  std::filesystem::rename(root_ + "/the log", config.wal_dir);
  EXPECT_TRUE(Open(config).ok());
}

// --force-new-cluster gave it a new cluster id after it had moved.
TEST_F(DataDirTest, AMemberOfARecoveredClusterStartsWithItsOldFlags) {
  const Config config = Make("m1", {"--initial-cluster=m1=http://127.0.0.1:1"});
  StartOnce(config);
  Identity identity = datadir::ReadIdentity(files_, data_dir())->identity;
  identity.cluster = ClusterId(7);
  identity.first_members[0].peer_urls = {"http://127.0.0.1:9"};
  ASSERT_TRUE(datadir::WriteIdentity(files_, data_dir(), identity).ok());
  auto dir = Open(config);
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->identity().cluster, ClusterId(7));
}

// With that log, this member would rely on another member's promises.
TEST_F(DataDirTest, TheLogOfAnotherMemberIsRefused) {
  const Config mine = Make("m1", {kTwoMembers, "--wal-dir=" + root_ + "/one"});
  const Config other =
      Make("m2", {kTwoMembers, "--data-dir=" + root_ + "/other", "--wal-dir=" + root_ + "/two"});
  StartOnce(mine);
  StartOnce(other);
  const auto swap = [this] {
    std::filesystem::rename(root_ + "/one", root_ + "/between");
    std::filesystem::rename(root_ + "/two", root_ + "/one");
    std::filesystem::rename(root_ + "/between", root_ + "/two");
  };
  swap();
  for (const Config& config : {mine, other}) {
    const Status s = ErrorOf(config);
    EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
    EXPECT_THAT(s.message(), HasSubstr("is not that of member \"" + config.name + "\""));
    EXPECT_THAT(s.message(), HasSubstr("correct --wal-dir"));
  }
  swap();
  EXPECT_TRUE(Open(mine).ok());
  EXPECT_TRUE(Open(other).ok());
}

// Releases before 0.5.0 read only version 1, from either file.
TEST_F(DataDirTest, OldProgramsStayLockedOutWhenTheIdentityChanges) {
  StartOnce(Make("m1", {}));
  EXPECT_EQ(ReadWholeFile(files_, identity_path())->substr(0, 9), "cairn-id\x01");
  ASSERT_TRUE(datadir::LockOutOldPrograms(files_, data_dir()).ok());
  StartOnce(Make("m1", {"--force-new-cluster"}));
  for (const char* suffix : {"", ".copy"})
    EXPECT_EQ(ReadWholeFile(files_, identity_path() + suffix)->substr(0, 9), "cairn-id\x02");
}

// Version 0.1.0 took quotes and a trailing carriage return as part of a value.
TEST_F(DataDirTest, NoMemberBeginsBesideTheDataOfVersion010) {
  StartOnce(Make("m1"));
  std::filesystem::rename(data_dir(), data_dir() + "\r");
  const std::vector<std::string> environment = {"ETCD_DATA_DIR=" + data_dir() + "\r"};
  const Config config = *MakeConfig(*ReadFlags(ProcessFlags(), {}, environment));
  EXPECT_THAT(DataDir::CheckPlaceBefore(files_, config).message(),
              HasSubstr("\\r\" does, which version 0.1.0 used"));
}

TEST_F(DataDirTest, AStoredNameWithQuotesNeedsNoFlag) {
  Config config = Make("m1");
  StartOnce(config);
  Identity identity = datadir::ReadIdentity(files_, data_dir())->identity;
  identity.name = "'m1'";
  ASSERT_TRUE(datadir::WriteIdentity(files_, data_dir(), identity).ok());
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("leave out --name"));
  config.name_given = false;
  EXPECT_TRUE(Open(config).ok());
}

// As after a crash of the very first start, before it had begun a log.
TEST_F(DataDirTest, AMemberThatHasNoLogYetRefusesAnExistingOne) {
  const Config config = Make("m1", {kTwoMembers});
  ASSERT_TRUE(Open(config).ok());
  std::filesystem::create_directories(config.wal_dir);
  PutLog(config.wal_dir, 7);
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("is not that of member"));
}

TEST_F(DataDirTest, AFolderOfAnEarlierProgramAdoptsTheExistingLog) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  Identity identity = datadir::ReadIdentity(files_, data_dir())->identity;
  identity.log.reset();
  ASSERT_TRUE(datadir::WriteIdentity(files_, data_dir(), identity).ok());
  ASSERT_TRUE(Open(config).ok());
  EXPECT_EQ(datadir::ReadIdentity(files_, data_dir())->identity.log, logs_);
  PutLog(config.wal_dir, 7);
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("is not that of member"));
}

TEST_F(DataDirTest, AMemberThatOthersBeganWithoutMustBeReadmitted) {
  Config config = Make("m1", {kTwoMembers});
  const auto rejoins = [&] { return member::FindRejoin(files_, config.wal_dir)->has_value(); };
  config.others_have_begun = true;
  StartOnce(config);
  EXPECT_TRUE(rejoins());
  ASSERT_TRUE(member::ForgetRejoin(files_, config.wal_dir).ok());
  // This is no longer a first start, so the configuration's values do not count.
  ASSERT_TRUE(Open(config).ok());
  EXPECT_FALSE(rejoins());
}

// If a write fails (the disk was full), the next call writes the value.
TEST_F(DataDirTest, AFailedNoteIsWrittenAgain) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  auto dir = Open(config);
  ASSERT_TRUE(dir.ok()) << dir.status();
  const std::string in_the_way = identity_path() + ".copy.new";
  std::filesystem::create_directories(in_the_way);
  EXPECT_FALSE((*dir)->NoteAlone(true).ok());
  EXPECT_FALSE((*dir)->NoteAlone(true).ok());
  std::filesystem::remove(in_the_way);
  EXPECT_TRUE((*dir)->NoteAlone(true).ok());
  EXPECT_EQ(datadir::ReadIdentity(files_, data_dir())->identity.noted_alone, true);
}

TEST_F(DataDirTest, TheLastNoteDecidesWhetherALostLogIsReplaced) {
  const Config alone = Make("m1");
  StartOnce(alone);
  {
    auto dir = Open(alone);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_TRUE((*dir)->identity().alone());
    ASSERT_TRUE((*dir)->NoteAlone(false).ok());
  }
  std::filesystem::remove_all(alone.wal_dir);
  {
    auto dir = Open(alone);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_FALSE((*dir)->identity().alone());
    ASSERT_TRUE((*dir)->NoteAlone(true).ok());
  }
  EXPECT_THAT(ErrorOf(alone).message(), HasSubstr("its log"));
}

TEST_F(DataDirTest, AMemberThatJoinedASingleOneIsNotAlone) {
  Identity identity;
  identity.self = NodeId(8);
  identity.first_members = {{NodeId(9), "", {"http://a:2380"}, {}}};
  EXPECT_FALSE(identity.alone());
  identity.self = NodeId(9);
  EXPECT_TRUE(identity.alone());
  identity.noted_alone = false;
  EXPECT_FALSE(identity.alone());
  EXPECT_EQ(datadir::DecodeIdentity(datadir::EncodeIdentity(identity))->noted_alone, false);
}

// Otherwise the next start would remove members that were added in the meantime.
TEST_F(DataDirTest, ForceNewClusterIsRememberedUntilAStartWithoutIt) {
  const Config with = Make("m1", {"--force-new-cluster"});
  const auto forced = [this] {
    auto identity = datadir::ReadIdentity(files_, data_dir());
    return identity.ok() && identity->identity.forced;
  };
  EXPECT_EQ(datadir::ReadIdentity(files_, data_dir()).status().code(), StatusCode::kNotFound);
  StartOnce(with);
  EXPECT_TRUE(forced()) << "by a new member too: it goes on to add others";
  StartOnce(with);
  EXPECT_TRUE(forced());
  StartOnce(Make("m1"));
  EXPECT_FALSE(forced());
  StartOnce(with);
  EXPECT_TRUE(forced());
}

TEST_F(DataDirTest, EachCopyOfTheIdentityRepairsTheOther) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  const std::string copy = identity_path() + ".copy";
  const auto whole = ReadWholeFile(files_, identity_path());
  ASSERT_TRUE(whole.ok());
  for (const std::string& path : {identity_path(), copy}) {
    for (const bool gone : {false, true}) {
      SCOPED_TRACE(path + (gone ? " is gone" : " is damaged"));
      std::string damaged = *whole;
      damaged[20] ^= 1;
      ASSERT_TRUE(ReplaceFile(files_, path, damaged).ok());
      if (gone) std::filesystem::remove(path);
      const auto found = datadir::ReadIdentity(files_, data_dir());
      ASSERT_TRUE(found.ok()) << found.status();
      // Folders of earlier versions have no copy.
      EXPECT_EQ(found->damage.ok(), gone && path == copy);
      EXPECT_FALSE(*DataDir::IsNew(files_, config));
      StartOnce(config);
      EXPECT_EQ(*ReadWholeFile(files_, identity_path()), *whole);
      EXPECT_EQ(*ReadWholeFile(files_, copy), *whole);
    }
  }
}

// For example, its port was in use and it gets another one.
TEST_F(DataDirTest, AMemberThatNeverTookPartMayChangeItsIdentity) {
  Config first = Make("m1", {kTwoMembers});
  first.others_have_begun = true;
  {
    auto dir = Open(first);
    ASSERT_TRUE(dir.ok()) << dir.status();
    ASSERT_TRUE((*dir)->NoteLog(7).ok());
    PutLog((*dir)->wal_dir(), 7);
  }
  EXPECT_TRUE(*DataDir::IsNew(files_, first)) << "the others are to be asked again";
  const Config other = Make("m3", {"--initial-cluster-token=other"});
  EXPECT_TRUE(*DataDir::IsNew(files_, other));
  StartOnce(other);
  const Identity identity = datadir::ReadIdentity(files_, data_dir())->identity;
  EXPECT_EQ(identity.self, other.self);
  EXPECT_NE(identity.cluster, first.cluster);
  EXPECT_EQ(identity.log, 7u) << "it is empty, and its own";
  EXPECT_FALSE(member::FindRejoin(files_, other.wal_dir)->has_value()) << "nobody could admit it";
  EXPECT_FALSE(*DataDir::IsNew(files_, other));
  EXPECT_EQ(ErrorOf(first).code(), StatusCode::kFailedPrecondition);
}

// The power failed after the request was recorded and before the identity was written.
TEST_F(DataDirTest, ARejoinWithoutAnIdentityIsForgotten) {
  const Config config = Make("m1");
  ASSERT_TRUE(member::NoteRejoin(files_, config.wal_dir, "the others have begun").ok());
  StartOnce(config);
  EXPECT_FALSE(member::FindRejoin(files_, config.wal_dir)->has_value()) << "nobody could admit it";
}

TEST_F(DataDirTest, ALogWithoutIdentityIsRefused) {
  const Config config = Make("m1");
  StartOnce(config);
  std::filesystem::remove(identity_path());
  std::filesystem::remove(identity_path() + ".copy");
  EXPECT_THAT(ErrorOf(config).message(), HasSubstr("it is not known whose it is"));
}

TEST_F(DataDirTest, AJoiningMemberGetsItsIdentityFromTheCluster) {
  Config config = Make("m1", {"--initial-cluster-state=existing"});
  EXPECT_TRUE(*DataDir::IsNew(files_, config));
  config.joined = Joined{ClusterId(7), NodeId(8), {{NodeId(9), "", {"http://a:2380"}, {}}}};
  {
    auto dir = Open(config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->identity().cluster, ClusterId(7));
    EXPECT_EQ((*dir)->identity().self, NodeId(8));
    EXPECT_EQ((*dir)->identity().first_members, config.joined->first_members);
    EXPECT_TRUE(member::FindRejoin(files_, config.wal_dir)->has_value())
        << "who has told may not know that it has run before";
  }
  StartOnce(config);
  // Now the folder has an identity.
  EXPECT_FALSE(*DataDir::IsNew(files_, config));
  config.joined.reset();
  auto dir = Open(config);
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->identity().self, NodeId(8));
}

TEST_F(DataDirTest, ARemovedMemberDoesNotStartAgain) {
  const Config config = Make("m1");
  StartOnce(config);
  {
    auto dir = Open(config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    ASSERT_TRUE((*dir)->MarkRemoved().ok());
  }
  const Status error = ErrorOf(config);
  EXPECT_EQ(error.code(), StatusCode::kAborted);
  EXPECT_THAT(error.message(), HasSubstr("it was removed from the cluster"));
}

TEST_F(DataDirTest, ADamagedIdentityIsReported) {
  const Config config = Make("m1");
  StartOnce(config);
  std::string bytes = *ReadWholeFile(files_, identity_path());
  bytes[bytes.size() / 2] ^= 1;
  ASSERT_TRUE(ReplaceFile(files_, identity_path(), bytes).ok());
  ASSERT_TRUE(ReplaceFile(files_, identity_path() + ".copy", bytes).ok());
  const Status s = ErrorOf(config);
  EXPECT_EQ(s.code(), StatusCode::kDataLoss);
  EXPECT_THAT(s.message(), HasSubstr(identity_path()));
}

TEST_F(DataDirTest, NoFlipOrCutOfAnIdentityGoesUnnoticed) {
  const Config config = Make("m1", {kTwoMembers});
  StartOnce(config);
  const std::string whole = *ReadWholeFile(files_, identity_path());
  ASSERT_TRUE(datadir::DecodeIdentity(whole).ok());
  EXPECT_EQ(datadir::EncodeIdentity(*datadir::DecodeIdentity(whole)), whole);
  for (size_t i = 0; i < whole.size(); ++i) {
    std::string flipped = whole;
    flipped[i] = static_cast<char>(flipped[i] ^ 0x10);
    EXPECT_EQ(datadir::DecodeIdentity(flipped).status().code(), StatusCode::kDataLoss) << i;
    EXPECT_EQ(datadir::DecodeIdentity(whole.substr(0, i)).status().code(), StatusCode::kDataLoss)
        << i;
  }
}

}  // namespace
}  // namespace cairn::config::data_dir_test
