// Stopped members of a simulated world, and what `cairn verify` and `cairn recover` do with their
// folders. They change nothing unasked, and what they report as done is done.
#include "src/operations/offline/lone_member.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/datadir/folder_members_harness.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/lineage.h"
#include "src/replication/wal/format.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/files/forwarding_files.h"

namespace cairn::offline::lone_member_test {
namespace {

using datadir::kWal;
using env::seconds;
using env::sim::CrashKind;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kSegment[] = "/data/member/wal/0000000000000001.wal";

class LoneMemberTest : public ::testing::Test, public datadir::FolderMembers {
 protected:
  explicit LoneMemberTest(size_t size = 1) : FolderMembers(size) {}
  ~LoneMemberTest() override { End(); }

  static std::string Marker(int n) { return "marker " + std::to_string(n) + ";"; }
  bool Put(size_t i, int n) {
    const auto put = PutOf("k" + std::to_string(n), Marker(n));
    return ProposeAndWait(i, command::Kind::kPut, put).ok();
  }
  // Whether all running members have applied what the leader has.
  bool Level(size_t leader) {
    return std::ranges::all_of(members_, [&](const auto& member) {
      return member == nullptr || member->store().applied() == members_[leader]->store().applied();
    });
  }
  // Flushes, so that the state's files hold it too.
  void Flush(size_t leader) {
    ASSERT_TRUE(Until([&] { return Level(leader); }));
    for (size_t i = 0; i < kMembers; ++i) {
      if (members_[i] == nullptr) continue;
      hosts_[i]->process()->Post([this, i] { members_[i]->store().Flush(); });
      ASSERT_TRUE(
          Until([&] { return members_[i]->store().durable() == members_[i]->store().applied(); }));
    }
  }
  // The leader writes 100 keys. Then all members stop, with a state that is durable up to some of
  // them.
  void Fill() {
    for (size_t i = 0; i < size_; ++i) Begin(i);
    size_t leader = 0;
    ASSERT_TRUE(Until([&] {
      for (leader = 0; leader < size_ && !Leads(leader);) ++leader;
      return leader < size_;
    }));
    for (int n = 0; n < 80; ++n) ASSERT_TRUE(Put(leader, n));
    ASSERT_NO_FATAL_FAILURE(Flush(leader));
    for (int n = 80; n < 100; ++n) ASSERT_TRUE(Put(leader, n));
    ASSERT_TRUE(Until([&] { return Level(leader); }));
    world_.RunFor(seconds(1));
    for (size_t i = 0; i < size_; ++i) Kill(i);
  }
  void Forget() {
    making_.reset();
    plan_.reset();
  }
  void Offline(size_t i, const std::function<void(env::sim::Process&)>& use) {
    datadir::FolderMembers::Offline(i, use, [this] { Forget(); });
  }
  std::string Read(size_t i, const std::string& path) {
    std::string bytes;
    Offline(i, [&](env::sim::Process& process) {
      auto read = env::ReadWholeFile(process.env().files, path);
      if (read.ok()) bytes = *read;
    });
    return bytes;
  }
  std::map<std::string, std::string> Contents(size_t i) {
    std::map<std::string, std::string> all;
    for (const std::string& path : hosts_[i]->disk().Paths()) all[path] = Read(i, path);
    return all;
  }
  // Damages the data of the entry that put this key.
  void LoseEntry(size_t i, int n) {
    const size_t at = Read(i, kSegment).find(Marker(n));
    ASSERT_NE(at, std::string::npos);
    ASSERT_TRUE(hosts_[i]->disk().FlipBit(kSegment, at, 2));
  }
  // A member records damage to its state like this.
  void MarkStateDamaged(size_t i) {
    Offline(i, [](env::sim::Process& process) {
      auto home = mvcc::FilesHome::Open(process.env().files, "/data/member/store");
      ASSERT_TRUE(home.ok()) << home.status();
      ASSERT_TRUE(home->MarkDamaged("a block").ok());
    });
  }
  Status Plan(size_t i) {
    Status status;
    Offline(i, [&](env::sim::Process& process) {
      auto plan = PlanLoneMember(process.env(), folder_);
      status = plan.status();
      if (plan.ok()) told_ = Describe(*plan);
    });
    return status;
  }
  // The power fails at the file operation `power_fails_at`, unless that is 0.
  Status Recover(size_t i, bool new_cluster = true, std::vector<std::string> peer_urls = {},
                 uint64_t power_fails_at = 0) {
    Status status(StatusCode::kInternal, "not done");
    Offline(i, [&](env::sim::Process& process) {
      if (power_fails_at > 0) process.CrashAtFileOperation(power_fails_at, CrashKind::kPower);
      auto plan = PlanLoneMember(process.env(), folder_, peer_urls);
      if (!plan.ok()) {
        status = plan.status();
        return;
      }
      plan_ = std::move(*plan);
      making_ = MakeLoneMember(process.env(), folder_, *plan_, new_cluster,
                               [&](const Status& s) { status = s; });
    });
    return status;
  }
  Inspection InspectMember(size_t i) {
    Inspection found;
    Offline(i, [&](env::sim::Process& process) {
      auto inspected = Inspect(process.env(), folder_);
      EXPECT_TRUE(inspected.ok()) << inspected.status();
      if (inspected.ok()) found = *std::move(inspected);
    });
    return found;
  }
  // Checks that it leads, holds the keys below `keys`, and accepts another.
  void ExpectAlone(size_t i, int keys) {
    EXPECT_TRUE(InspectMember(i).whole()) << Describe(InspectMember(i));
    Begin(i);
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
    ASSERT_TRUE(Until([&] { return Leads(i); })) << "it has no leader";
    EXPECT_TRUE(Put(i, 1000));
    EXPECT_EQ(members_[i]->store().stats().keys, keys + 1);
    EXPECT_EQ(members_[i]->replica().status().conf.voters, std::vector<NodeId>{first_[i].id});
    Kill(i);
  }

  std::optional<LoneMemberPlan> plan_;
  std::shared_ptr<void> making_;
  std::string told_;
};

class SurvivorTest : public LoneMemberTest {
 protected:
  SurvivorTest() : LoneMemberTest(3) {}
};

TEST_F(LoneMemberTest, WhereNothingIsDamagedThereIsNothingToDo) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("there is nothing to do"));
}

TEST_F(LoneMemberTest, AClusterIsUnusedUntilSomethingIsWritten) {
  const auto is_unused = [this] {
    bool unused = false;
    Offline(0,
            [&](env::sim::Process& process) { unused = IsUnused(process.env().files, folder_); });
    return unused;
  };
  EXPECT_FALSE(is_unused()) << "nobody knows";
  for (const bool writes : {false, false, true}) {
    Begin(0);
    ASSERT_TRUE(Until([&] { return Leads(0); }));
    if (writes) {
      ASSERT_TRUE(Put(0, 1));
    }
    Kill(0);
    EXPECT_EQ(is_unused(), !writes);
  }
}

TEST_F(LoneMemberTest, WhatTheLogLostBehindTheStateIsCutAwayWithAllBehindIt) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  LoseEntry(0, 98);
  ASSERT_EQ(InspectMember(0).lost.size(), 1u);
  ASSERT_GT(InspectMember(0).lost.front(), InspectMember(0).point->applied.index);
  const ClusterId before = InspectMember(0).identity.cluster;
  const Status s = Recover(0);
  ASSERT_TRUE(s.ok()) << s;
  EXPECT_NE(InspectMember(0).identity.cluster, before)
      << "it is not known who was added behind the loss";
  ExpectAlone(0, 98);
}

TEST_F(LoneMemberTest, WhatTheLogLostBelowTheStateCostsNothing) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  LoseEntry(0, 5);
  ASSERT_LT(InspectMember(0).lost.front(), InspectMember(0).point->applied.index);
  EXPECT_THAT(Describe(InspectMember(0)), HasSubstr("repair: start the member"));
  const ClusterId before = InspectMember(0).identity.cluster;
  EXPECT_TRUE(Recover(0).ok());
  EXPECT_EQ(InspectMember(0).identity.cluster, before);
  ExpectAlone(0, 100);
}

TEST_F(SurvivorTest, ASurvivorsLossesGoWithItsCluster) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  LoseEntry(0, 5);
  LoseEntry(0, 97);
  ASSERT_TRUE(Recover(0).ok());
  ExpectAlone(0, 97);
  LoseEntry(1, 5);
  ASSERT_TRUE(Recover(1).ok());
  ExpectAlone(1, 100);
}

// Files that are intact only as far as a start reads them.
class DamagedWithin final : public mvcc::ForwardingFiles {
 public:
  using ForwardingFiles::ForwardingFiles;
  Status Verify() override { return {StatusCode::kDataLoss, "a block in their midst"}; }
};

TEST_F(SurvivorTest, ADamagedStateIsMadeAnewFromALogThatHoldsEverything) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  const member::FilesKind whole = folder_.files;
  folder_.files.open =
      [whole](env::FileSystem& files,
              const std::string& folder) -> Result<std::unique_ptr<mvcc::SortedFiles>> {
    auto opened = whole.open(files, folder);
    if (!opened.ok()) return opened.status();
    return std::unique_ptr<mvcc::SortedFiles>(new DamagedWithin(*std::move(opened)));
  };
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("with revision 101 and 100 keys.\n"));
  ASSERT_TRUE(Recover(0).ok());
  folder_.files = whole;
  EXPECT_FALSE(InspectMember(0).store.ok()) << "the next start is to know of it";
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  EXPECT_TRUE(Put(0, 1000));
  EXPECT_EQ(members_[0]->store().stats().keys, 101);
  Kill(0);
  EXPECT_TRUE(InspectMember(0).whole()) << Describe(InspectMember(0));
}

// The log repairs its head from the copy, and loses nothing.
TEST_F(LoneMemberTest, ADamagedHeadWhoseCopyIsWholeDoesNotKeepTheStateFromBeingMadeAnew) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(hosts_[0]->disk().FlipBit(kSegment, 20, 0));
  MarkStateDamaged(0);
  ASSERT_FALSE(InspectMember(0).log.ok());
  EXPECT_THAT(Describe(InspectMember(0)), HasSubstr("repair: run `cairn recover`"));
  const Status s = Recover(0);
  ASSERT_TRUE(s.ok()) << s;
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  EXPECT_TRUE(Put(0, 1000));
  EXPECT_EQ(members_[0]->store().stats().keys, 101);
}

TEST_F(SurvivorTest, WhatTheMemberWillServeAndWhoGoesIsTold) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_LT(InspectMember(0).point->keys, 100) << "the log holds some alone";
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("with revision 101 and 100 keys.\n"));
  for (const size_t other : {1, 2}) {
    EXPECT_THAT(told_, HasSubstr(log::Hex(first_[other].id.value)));
    EXPECT_THAT(told_, HasSubstr(first_[other].peer_urls.front()));
  }
  folder_.memory = 100;
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("these were not counted")) << "it takes too much memory";
}

// Entries that it had acknowledged before are not in its present log.
TEST_F(SurvivorTest, WhoHasLostItsLogMayHaveLostWhatItAcknowledgedItself) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, Not(HasSubstr("this member itself acknowledged")));
  Offline(0, [](env::sim::Process& process) {
    EXPECT_TRUE(member::NoteRejoin(process.env().files, kWal, "the disk is gone").ok());
  });
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("this member itself acknowledged"));
}

// The original may still run where the copy was made, so these are two clusters.
TEST_F(LoneMemberTest, ACopyThatGoesOnElsewhereIsFoundThere) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  const ClusterId before = InspectMember(0).identity.cluster;
  const std::vector<std::string> now = {"http://m2:2380"};
  ASSERT_TRUE(Recover(0, /*new_cluster=*/true, now).ok());
  EXPECT_NE(InspectMember(0).identity.cluster, before);
  const datadir::Identity identity = InspectMember(0).identity;
  Offline(0, [&](env::sim::Process& process) {
    const auto expected = datadir::ExpectedMembers(process.env().files, folder_.data_dir, identity);
    ASSERT_EQ(expected.size(), 1u);
    EXPECT_EQ(expected[0].peer_urls, now) << "its flags name only the new place";
  });
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0) && Put(0, 1000); }));
  EXPECT_EQ(members_[0]->cluster().Find(first_[0].id)->peer_urls, now);
}

// It was unpacked in the original's place. The original may come back too.
TEST_F(LoneMemberTest, ACopyInTheOriginalsPlaceIsAClusterOfItsOwnToo) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  const ClusterId before = InspectMember(0).identity.cluster;
  ASSERT_TRUE(Recover(0, /*new_cluster=*/true, first_[0].peer_urls).ok());
  EXPECT_NE(InspectMember(0).identity.cluster, before);
  ExpectAlone(0, 100);
}

// Members that were added after the lost entry are unknown, and could not be told that they were
// removed.
TEST_F(LoneMemberTest, ForceKeepsTheIdOnlyWhereNoMemberCanHaveBeenForgotten) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  LoseEntry(0, 98);
  const ClusterId before = InspectMember(0).identity.cluster;
  ASSERT_TRUE(Recover(0, /*new_cluster=*/false).ok());
  EXPECT_NE(InspectMember(0).identity.cluster, before);
  ExpectAlone(0, 98);
}

// --force-new-cluster keeps the cluster's id, so a member that returns with its old data must learn
// that it was removed. The state may only know it as a first member.
TEST_F(LoneMemberTest, EachRecoveryDrawsAnIdentity) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  uint64_t before = 0;
  Offline(0, [&](env::sim::Process& process) {
    membership::LineageFile file(process.env(), "/data/member");
    ASSERT_TRUE(file.Load().ok());
    before = file.get().identity;
  });
  for (const bool new_cluster : {true, false}) {
    ASSERT_TRUE(Recover(0, new_cluster).ok());
    Offline(0, [&](env::sim::Process& process) {
      membership::LineageFile file(process.env(), "/data/member");
      ASSERT_TRUE(file.Load().ok() && file.get().settled);
      EXPECT_EQ(file.get().former, before);
      EXPECT_NE(file.get().identity, before);
      before = file.get().identity;
    });
  }
}

class SiteSurvivorTest : public LoneMemberTest {
 protected:
  // The record is only in the log.
  void Become(apply::SiteRole role, bool is_final = false) {
    ASSERT_NO_FATAL_FAILURE(Fill());
    const uint64_t identity = first_identity_ = Identity();
    site_ = apply::SiteRecord{.owner = identity}.Become(role);
    site_.is_final = is_final;
    site_.backup.number = 7;
    std::string settings;
    const apply::SettingsRecord record{1, identity, {{"backup-repository", "/backups"}}};
    command::Encode(command::Kind::kSettings, codec::Encode(record), &settings);
    Begin(0);
    ASSERT_TRUE(Until([&] { return Leads(0) && members_[0]->versions().Allows(apply::kSites); }));
    for (const std::string& command : {settings, apply::SiteCommand(site_)}) {
      FirstLoop(0).Post([this, command] {
        members_[0]->replica().Propose(
            command, FirstLoop(0).Now() + seconds(5),
            [](const Result<std::string>& r) { EXPECT_EQ(r.status(), OkStatus()); });
      });
    }
    ASSERT_TRUE(Until([&] { return apply::ReadSite(members_[0]->store(), identity) == site_; }));
    Kill(0);
  }
  uint64_t Identity() {
    uint64_t identity = 0;
    Offline(0, [&](env::sim::Process& process) {
      identity = *ReadClusterIdentity(process.env(), folder_);
    });
    return identity;
  }
  // Starts the member, and returns its record.
  apply::SiteRecord ExpectWrites(bool takes_writes) {
    const uint64_t identity = Identity();
    EXPECT_NE(identity, first_identity_);
    Begin(0);
    EXPECT_TRUE(Until([&] { return Leads(0); }));
    EXPECT_EQ(Put(0, 1000), takes_writes);
    EXPECT_EQ(apply::ReadSettings(members_[0]->store()).owner,
              takes_writes ? first_identity_ : identity);
    apply::SiteRecord site = apply::ReadSite(members_[0]->store(), identity);
    EXPECT_EQ(site.fence, site_.fence);
    Kill(0);
    return site;
  }

  uint64_t first_identity_ = 0;
  apply::SiteRecord site_;
};

TEST_F(SiteSurvivorTest, AStandbyStaysOneThoughItsLogDoesNotFitIntoMemory) {
  ASSERT_NO_FATAL_FAILURE(Become(apply::SiteRole::kStandby));
  folder_.memory = 100;
  ASSERT_EQ(Plan(0), OkStatus());
  EXPECT_THAT(told_, HasSubstr("stays a standby"));
  ASSERT_EQ(Recover(0), OkStatus());
  EXPECT_EQ(ExpectWrites(false).role, apply::SiteRole::kStandby);
}

TEST_F(SiteSurvivorTest, AnActiveSiteRemembersItsIdentityButNotItsRepository) {
  ASSERT_NO_FATAL_FAILURE(Become(apply::SiteRole::kActive));
  ASSERT_EQ(Recover(0), OkStatus());
  EXPECT_THAT(ExpectWrites(true).formers, ::testing::ElementsAre(first_identity_));
}

TEST_F(SiteSurvivorTest, AHandOverOutlastsInterruptedRecoveries) {
  ASSERT_NO_FATAL_FAILURE(Become(apply::SiteRole::kHandingOver));
  for (uint64_t operation = 1; !Recover(0, true, {}, operation).ok(); ++operation) {
    SCOPED_TRACE(operation);
    ASSERT_LT(operation, 200u);
    bool may_start = false;
    Offline(0, [&](env::sim::Process& process) {
      may_start = CheckNotRecovering(process.env().files, folder_.data_dir).ok();
    });
    if (may_start && Identity() != first_identity_) ExpectWrites(false);
  }
  const apply::SiteRecord site = ExpectWrites(false);
  EXPECT_EQ(site.role, apply::SiteRole::kHandedOver);
  EXPECT_EQ(site.name(), first_identity_);
}

TEST_F(SiteSurvivorTest, APromotionThatHasTakenOverIsNotRecovered) {
  ASSERT_NO_FATAL_FAILURE(Become(apply::SiteRole::kPromoting, /*is_final=*/true));
  const auto before = Contents(0);
  EXPECT_THAT(Recover(0).message(), HasSubstr("restore backup 7"));
  EXPECT_TRUE(Contents(0) == before);
}

TEST(StoresPlan, ACopyThatLagsGetsTheFenceAfterItsOtherCommands) {
  StoresPlan plan;
  plan.catalog.map = {1, GroupId(2)};
  plan.catalog.map.Add({.group = GroupId(2), .name = "home", .kind = "fs"});
  plan.commands = {{"fs", "suspend"}};
  plan.fence = NodeId(9);
  const alarm::Alarm fence{alarm::Type::kFenced, plan.fence};
  EXPECT_THAT(
      plan.CommandsFor(GroupId(2)),
      ::testing::ElementsAre(alarm::DisarmCommand(fence), "suspend", alarm::RaiseCommand(fence)));
}

TEST_F(SurvivorTest, TheOthersAreRemovedForGood) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(Recover(0, /*new_cluster=*/false).ok());
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  EXPECT_TRUE(Put(0, 1000));
  for (const size_t other : {1, 2}) {
    EXPECT_TRUE(members_[0]->cluster().Removed(first_[other].id));
  }
}

// The log still mentions it, long after the cluster itself removed it.
TEST_F(SurvivorTest, WhoWasRemovedBeforeIsNotListedAgain) {
  for (size_t i = 0; i < size_; ++i) Begin(i);
  size_t leader = 0;
  ASSERT_TRUE(Until([&] {
    for (leader = 0; leader < size_ && !Leads(leader);) ++leader;
    return leader < size_;
  }));
  const size_t removed = (leader + 1) % size_, other = (leader + 2) % size_;
  etcdserverpb::MemberRemoveRequest remove;
  remove.set_id(first_[removed].id.value);
  ASSERT_TRUE(Put(leader, 1));
  const Status outcome = ProposeAndWait(leader, command::Kind::kMemberRemove, remove);
  ASSERT_TRUE(outcome.ok()) << outcome;
  for (size_t i = 0; i < size_; ++i) Kill(i);
  ASSERT_TRUE(Plan(leader).ok());
  const std::string listed = told_.substr(told_.find("Members that would be removed"));
  EXPECT_THAT(listed, HasSubstr(log::Hex(first_[other].id.value)));
  EXPECT_THAT(listed, Not(HasSubstr(log::Hex(first_[removed].id.value))));
}

TEST_F(SurvivorTest, TellingWhatItWouldDoChangesNothingAndNobodyComesBetween) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  // The log would rewrite this head from its copy.
  ASSERT_TRUE(hosts_[0]->disk().FlipBit(kSegment, 20, 0));
  const auto before = Contents(0);
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("Members that would be removed"));
  EXPECT_TRUE(Contents(0) == before);
  Offline(0, [&](env::sim::Process& process) {
    auto plan = PlanLoneMember(process.env(), folder_);
    ASSERT_TRUE(plan.ok());
    EXPECT_EQ(LockFolder(process.env().files, folder_).status().code(), StatusCode::kUnavailable);
  });
}

TEST_F(SurvivorTest, ALogThatIsNotThereMayBeElsewhere) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(hosts_[0]->disk().Lose(kWal));
  const auto before = Contents(0);
  const Status s = Recover(0);
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("--wal-dir"));
  EXPECT_TRUE(Contents(0) == before);
  // This looks like the mount point of an unmounted disk.
  Offline(0, [](env::sim::Process& process) {
    EXPECT_TRUE(process.env().files.CreateDirectories(kWal).ok());
  });
  EXPECT_EQ(Recover(0).code(), StatusCode::kFailedPrecondition);
  // The operator has recorded that the log is lost.
  Offline(0, [](env::sim::Process& process) {
    EXPECT_TRUE(member::NoteRejoin(process.env().files, kWal, "the disk is gone").ok());
  });
  EXPECT_TRUE(Recover(0).ok());
  EXPECT_TRUE(InspectMember(0).whole());
}

TEST_F(SurvivorTest, ALogOfALaterVersionIsNotTakenForADamagedOne) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  Offline(0, [](env::sim::Process& process) {
    auto file = process.env().files.Open(kSegment, env::OpenMode::kReadWrite);
    ASSERT_TRUE(file.ok());
    std::string bytes(sizeof(wal::SegmentHead), '\0');
    ASSERT_TRUE((*file)->ReadAt(0, bytes).ok());
    auto head = wal::Unseal<wal::SegmentHead>(bytes);
    ASSERT_TRUE(head.has_value());
    head->prefix.version = wal::kVersion + 1;
    for (const uint8_t copy : {uint8_t{0}, uint8_t{1}}) {
      head->prefix.copy = copy;
      wal::Seal(&*head);
      const std::string_view sealed(reinterpret_cast<const char*>(&*head), sizeof *head);
      ASSERT_TRUE((*file)->WriteAt(copy * wal::kHeadCopyOffset, sealed).ok());
    }
    ASSERT_TRUE((*file)->Sync().ok());
  });
  const auto before = Contents(0);
  EXPECT_EQ(Recover(0).code(), StatusCode::kUnimplemented);
  EXPECT_TRUE(Contents(0) == before);
}

TEST_F(SurvivorTest, WhoeverWasRemovedIsNoSurvivor) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  Offline(0, [](env::sim::Process& process) {
    auto found = datadir::ReadIdentity(process.env().files, "/data");
    ASSERT_TRUE(found.ok());
    found->identity.removed = true;
    ASSERT_TRUE(datadir::WriteIdentity(process.env().files, "/data", found->identity).ok());
  });
  const Status s = Recover(0);
  EXPECT_EQ(s.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(s.message(), HasSubstr("was removed"));
}

// For example at another site. It was only told of the others' cluster, and accepts no writes as it
// is.
TEST_F(LoneMemberTest, ALearnerThatSurvivesIsAMemberThatTakesWrites) {
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  etcdserverpb::Member learner;
  learner.set_id(first_[1].id.value);
  learner.add_peerurls(first_[1].peer_urls.front());
  learner.set_islearner(true);
  const Status added = ProposeAndWait(0, command::Kind::kMemberAdd, learner);
  ASSERT_TRUE(added.ok()) << added;
  Begin(1);
  for (int n = 0; n < 100; ++n) ASSERT_TRUE(Put(0, n));
  ASSERT_NO_FATAL_FAILURE(Flush(0));
  world_.RunFor(seconds(1));
  for (const size_t i : {0, 1}) Kill(i);
  ASSERT_TRUE(Recover(1).ok());
  Begin(1);
  ASSERT_TRUE(Until([&] { return Leads(1); }));
  EXPECT_TRUE(Put(1, 1000));
  const auto self = members_[1]->cluster().Find(first_[1].id);
  ASSERT_TRUE(self.has_value());
  EXPECT_FALSE(self->is_learner);
  EXPECT_EQ(self->peer_urls, first_[1].peer_urls) << "new members look for it there";
}

// With other founders, the old entries would have other results.
TEST_F(SurvivorTest, TheLogIsReplayedWithItsOwnFounders) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  const datadir::Identity before = InspectMember(1).identity;
  ASSERT_TRUE(Recover(1).ok());
  const datadir::Identity after = InspectMember(1).identity;
  EXPECT_EQ(after.first_members, before.first_members);
  EXPECT_TRUE(after.alone());
  ASSERT_NO_FATAL_FAILURE(MarkStateDamaged(1));
  ASSERT_TRUE(Recover(1).ok());
  Begin(1);
  ASSERT_TRUE(Until([&] { return Leads(1) && Put(1, 1000); }));
  EXPECT_EQ(members_[1]->cluster().Members().size(), 1u);
}

TEST_F(LoneMemberTest, ASurvivorThatHasNotHeardOfItsOwnJoiningBecomesAMember) {
  Begin(1);
  world_.RunFor(seconds(1));
  Kill(1);
  ASSERT_TRUE(Recover(1, /*new_cluster=*/true, first_[1].peer_urls).ok());
  Begin(1);
  ASSERT_TRUE(Until([&] { return Leads(1) && Put(1, 1000); }));
  const std::vector<membership::Member> members = members_[1]->cluster().Members();
  ASSERT_EQ(members.size(), 1u);
  EXPECT_EQ(members[0].peer_urls, first_[1].peer_urls);
  EXPECT_FALSE(members[0].joining);
}

// Whenever the power fails, the unreadable log is still there and the next attempt succeeds.
TEST_F(SurvivorTest, ADamagedLogIsKeptWhereverRecoveryIsInterrupted) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(hosts_[0]->disk().Lose(std::string(kWal) + "/log"));
  for (uint64_t operation = 1; operation < 60; operation += 2) {
    SCOPED_TRACE(operation);
    (void)Recover(0, true, {}, operation);
    const std::string in_place = Read(0, kSegment);
    bool kept = in_place.find(Marker(99)) != std::string::npos;
    for (const std::string& path : hosts_[0]->disk().Paths()) {
      if (path.find("wal.damaged") == std::string::npos) continue;
      kept = kept || Read(0, path).find(Marker(99)) != std::string::npos;
    }
    EXPECT_TRUE(kept);
  }
  ASSERT_TRUE(Recover(0).ok());
  Begin(0);
  EXPECT_TRUE(Until([&] { return Leads(0); }));
}

// A member that waits to be readmitted still receives entries, and it may hold the last copy of
// them.
TEST_F(SurvivorTest, ALogThatWasBegunByARejoinIsKeptToo) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  Offline(0, [](env::sim::Process& process) {
    env::FileSystem& files = process.env().files;
    EXPECT_TRUE(env::ReplaceFile(files, "/data/member/wal/wal.plea", "lost").ok());
    EXPECT_TRUE(files.CreateDirectories("/data/member/wal/wal.damaged").ok());
    EXPECT_TRUE(env::ReplaceFile(files, "/data/member/wal/wal.damaged/first", "promises").ok());
  });
  ASSERT_TRUE(hosts_[0]->disk().Lose(std::string(kWal) + "/log"));
  ASSERT_TRUE(Recover(0).ok());
  EXPECT_EQ(Read(0, "/data/member/wal/wal.damaged/first"), "promises");
  EXPECT_THAT(Read(0, "/data/member/wal/wal.damaged.2/0000000000000001.wal"),
              HasSubstr(Marker(99)));
  Begin(0);
  EXPECT_TRUE(Until([&] { return Leads(0); }));
}

TEST_F(SurvivorTest, AFolderThatHoldsOtherThingsIsNotTakenForALostLog) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  const auto before = Contents(0);
  for (const char* wrong : {"/srv", "/data", "/", "/data/member/store"}) {
    SCOPED_TRACE(wrong);
    Offline(0, [](env::sim::Process& process) {
      EXPECT_TRUE(process.env().files.CreateDirectories("/srv").ok());
      EXPECT_TRUE(env::ReplaceFile(process.env().files, "/srv/accounts", "of others").ok());
    });
    folder_.wal_dir = wrong;
    EXPECT_FALSE(Recover(0).ok());
    EXPECT_EQ(Read(0, "/srv/accounts"), "of others");
  }
  folder_.wal_dir.clear();
  for (const auto& [path, bytes] : before) EXPECT_EQ(Read(0, path), bytes) << path;
  EXPECT_TRUE(Recover(0).ok());
}

// Otherwise it would tell the others, in their own cluster's name, that they were removed.
TEST_F(SurvivorTest, WhereverRecoveryIsInterruptedItDoesNotLeadTheOldCluster) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  bool done = false;
  for (uint64_t operation = 1; !done; ++operation) {
    SCOPED_TRACE(operation);
    ASSERT_LT(operation, 100u);
    done = Recover(0, true, {}, operation).ok();
    // A process supervisor does not know about the recovery and starts the member.
    Begin(0);
    ASSERT_TRUE(opened_[0].ok()) << opened_[0];
    world_.RunFor(seconds(5));
    const bool leads = Leads(0);
    Kill(0);
    EXPECT_TRUE(!leads || InspectMember(0).identity.cluster != cluster_);
  }
  Begin(0);
  EXPECT_TRUE(Until([&] { return Leads(0); }));
}

TEST_F(SurvivorTest, ASecondTimeThereIsNothingToDoThoughTheStateNamesTheOthersYet) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_TRUE(Recover(0).ok());
  ASSERT_LT(InspectMember(0).point->applied.index, InspectMember(0).shape.last);
  ASSERT_TRUE(Plan(0).ok());
  EXPECT_THAT(told_, HasSubstr("there is nothing to do"));
  ExpectAlone(0, 100);
}

// Both heads of several records are damaged, and there is no other copy. The running member knows
// what they said; a restarted one would not.
TEST_F(LoneMemberTest, WhatOfTheLogCannotBeMendedIsNeededNoMoreBeforeItIsMissed) {
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  for (int n = 0; n < 100; ++n) ASSERT_TRUE(Put(0, n));
  ASSERT_TRUE(hosts_[0]->disk().BreakBlock(kSegment, 16384));
  world_.RunFor(seconds(20));
  ASSERT_NE(members_[0], nullptr) << "it goes on: " << opened_[0];
  EXPECT_GT(processes_[0]->scrub_stats().damages, 0u);
  ASSERT_TRUE(Put(0, 100));
  Kill(0, CrashKind::kPower);
  ExpectAlone(0, 101);
}

// With one member away, restarting another to be readmitted would leave no majority.
TEST_F(SurvivorTest, WhatOfTheLogCannotBeMendedStopsNobody) {
  for (size_t i = 0; i < 3; ++i) Begin(i);
  ASSERT_TRUE(Until([&] { return Leads(0) || Leads(1) || Leads(2); }));
  const size_t leader = Leads(0) ? 0 : Leads(1) ? 1 : 2;
  const size_t other = (leader + 1) % 3, away = (leader + 2) % 3;
  for (int n = 0; n < 100; ++n) ASSERT_TRUE(Put(leader, n));
  Kill(away);
  for (const size_t i : {leader, other}) {
    ASSERT_TRUE(hosts_[i]->disk().BreakBlock(kSegment, 16384));
    world_.RunFor(seconds(20));
    ASSERT_TRUE(members_[i] != nullptr && members_[i]->whole());
    EXPECT_GT(processes_[i]->scrub_stats().damages, 0u);
    ASSERT_TRUE(Put(leader, 100));
  }
  // The member that was away lacks entries that both others have cut.
  Begin(away);
  ASSERT_TRUE(Until([&] {
    if (members_[away] == nullptr) Begin(away);  // a snapshot replaced its files
    return members_[away] != nullptr && members_[away]->store().stats().keys == 101;
  }));
  for (size_t i = 0; i < 3; ++i) Kill(i, CrashKind::kPower);
  for (size_t i = 0; i < 3; ++i)
    EXPECT_TRUE(InspectMember(i).whole()) << Describe(InspectMember(i));
}

// Only the old files of the state held what the log lost.
TEST_F(LoneMemberTest, ADamagedStateIsNotReplacedByALogThatHasLostEntries) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  LoseEntry(0, 5);
  MarkStateDamaged(0);
  const auto before = Contents(0);
  Begin(0);
  EXPECT_EQ(opened_[0].code(), StatusCode::kDataLoss) << opened_[0];
  EXPECT_THAT(opened_[0].message(), HasSubstr("no other member"));
  Kill(0);
  for (const auto& [path, bytes] : before) {
    if (path.find("/store/") == std::string::npos) continue;
    EXPECT_EQ(Read(0, path), bytes) << path;
  }
}

TEST_F(SurvivorTest, ADamagedStateAndALogThatHasLostEntriesAreMadeGoodByTheOthers) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  LoseEntry(0, 5);
  MarkStateDamaged(0);
  for (size_t i = 0; i < 3; ++i) Begin(i);
  EXPECT_TRUE(Until([&] {
    if (members_[0] == nullptr) Begin(0);  // it restarted
    return members_[0] != nullptr && members_[0]->whole() &&
           members_[0]->store().stats().keys == 100;
  }));
}

// The operator chooses the survivor by it. A term that a member has only heard of says nothing
// about its log.
TEST(Describe, TheTermThatIsShownIsThatOfTheLastEntry) {
  Inspection found;
  found.log_readable = true;
  found.hard_state.term = Term(9);
  found.shape = {
      {Term(5), LogIndex(50)}, LogIndex(912), {{Term(6), LogIndex(51)}, {Term(7), LogIndex(300)}}};
  found.point.emplace().applied = {Term(7), LogIndex(800)};
  EXPECT_THAT(Describe(found), HasSubstr("entries 51 to 912 (term 7)"));
  LoneMemberPlan plan;
  plan.found = found;
  plan.keep = LogIndex(299);
  plan.term = Term(10);
  EXPECT_THAT(Describe(plan), HasSubstr("after entry 299 (term 6)"));
}

}  // namespace
}  // namespace cairn::offline::lone_member_test
