// Members that are restored from a file of `cairn backup`: they agree on where each store is, and
// are never begun half.
#include "src/operations/offline/restore_archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "src/cluster/archive/archive_harness.h"
#include "src/cluster/datadir/folder_members_harness.h"
#include "src/store/auth/records.h"

namespace cairn::offline::restore_archive_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The store `wide` was on five members, and `small` on m2 alone.
std::string Example() {
  std::vector<archive::SavedStore> stores = {{.name = "default"},
                                             {.name = "wide", .copies = 5},
                                             {.name = "small", .copies = 1, .members = {"m2"}}};
  int keys = 0;
  for (archive::SavedStore& store : stores) {
    mvcc::StoreHarness source(1);
    keys += 10;
    for (int i = 0; i < keys; ++i) source.Put("k" + std::to_string(i), store.name);
    store.pieces = archive::PiecesOf(source);
  }
  return archive::ArchiveOf(stores);
}

class RestoreArchiveTest : public ::testing::Test, public datadir::FolderMembers {
 protected:
  explicit RestoreArchiveTest(size_t size = 3) : FolderMembers(size) {
    speaks_ = {version::kFirst, version::kManyGroups};
    for (size_t i = 0; i < kMembers; ++i) first_[i].name = "m" + std::to_string(i);
  }
  ~RestoreArchiveTest() override { End(); }

  void Use(size_t i, const std::function<void(env::sim::Process&)>& use) {
    Offline(i, use, [this] { restoring_.reset(); });
  }
  // The power fails at the file operation `power_fails_at`, unless that is 0.
  Result<RestoredArchive> RestoreIn(size_t i, const std::string& bytes,
                                    uint64_t power_fails_at = 0) {
    Result<RestoredArchive> result = Status(StatusCode::kAborted, "the power failed");
    Use(i, [&](env::sim::Process& process) {
      if (power_fails_at > 0)
        process.CrashAtFileOperation(power_fails_at, env::sim::CrashKind::kPower);
      archive_.pipe = archive::InputOfBytes(bytes);
      restoring_ = RestoreArchive(
          process.env(), {.backup = "-", .identity = NewIdentity(i), .folder = folder_}, archive_,
          [&](Result<RestoredArchive> restored) { result = std::move(restored); });
    });
    return result;
  }
  bool HasMember(size_t i) {
    bool found = false;
    Use(i, [&](env::sim::Process& process) {
      found = datadir::ReadIdentity(process.env().files, "/data").ok();
    });
    return found;
  }
  void RemoveMember(size_t i) {
    Use(i, [](env::sim::Process& process) {
      EXPECT_TRUE(env::RemoveTree(process.env().files, "/data").ok());
      EXPECT_TRUE(process.env().files.SyncDirectory("/").ok());
      process.Crash(env::sim::CrashKind::kPower);  // the simulated disk forgets its past
    });
  }
  // Of each group, once all copies on this member serve and know a leader; -1: it has no copy.
  std::vector<int64_t> KeysOn(size_t i) {
    std::vector<int64_t> keys;
    for (uint64_t id = 1; id <= 3; ++id) {
      const placement::StoreRecord* record = processes_[i]->stores().Find(GroupId(id));
      member::GroupMember* group = nullptr;
      EXPECT_TRUE((record != nullptr && !record->HasCopyOn(first_[i].id)) || Until([&] {
                    group = processes_[i]->Find(GroupId(id));
                    return group != nullptr && group->serves() &&
                           group->replica().leader() != kNobody;
                  }));
      keys.push_back(group == nullptr ? -1 : group->store().stats().keys);
    }
    return keys;
  }

  const std::string whole_ = Example();
  ArchiveOptions archive_;
  std::shared_ptr<void> restoring_;
};

class LoneRestoreArchiveTest : public RestoreArchiveTest {
 protected:
  LoneRestoreArchiveTest() : RestoreArchiveTest(1) {}
};

TEST_F(RestoreArchiveTest, EachMemberGetsItsCopies) {
  for (size_t i = 0; i < size_; ++i) ASSERT_EQ(RestoreIn(i, whole_).status(), OkStatus());
  for (size_t i = 0; i < size_; ++i) Begin(i);
  EXPECT_THAT(KeysOn(0), ElementsAre(10, 20, -1));
  EXPECT_THAT(KeysOn(1), ElementsAre(10, 20, -1));
  EXPECT_THAT(KeysOn(2), ElementsAre(10, 20, 30));
  EXPECT_EQ(processes_[0]->stores().Find("wide")->copies, 5u) << "it grows with the cluster";
}

TEST_F(RestoreArchiveTest, AWitnessGetsNoCopyAndOtherOptionsMakeAnotherCluster) {
  const auto plain = RestoreIn(0, whole_);
  archive_.witness = "m2";
  const auto beside_witness = RestoreIn(1, whole_);
  EXPECT_NE(beside_witness->member.identity.cluster, plain->member.identity.cluster);
  EXPECT_THAT(beside_witness->stores[1].members, ElementsAre("m0", "m1"));
  EXPECT_THAT(Describe(*RestoreIn(2, whole_)), HasSubstr("nothing was written"));
  EXPECT_FALSE(HasMember(2));
  archive_.witness = "m9";
  EXPECT_EQ(RestoreIn(2, whole_).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(LoneRestoreArchiveTest, OneStoreBecomesTheDefaultStore) {
  archive_.store = "smal";
  EXPECT_THAT(RestoreIn(0, whole_).status().message(), HasSubstr("it has default, wide, small"));
  archive_.store = "small";
  EXPECT_THAT(Describe(*RestoreIn(0, whole_)), HasSubstr("left out: default and wide"));
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  EXPECT_EQ(members_[0]->store().stats().keys, 30);
  EXPECT_TRUE(processes_[0]->stores().all().empty());
}

TEST_F(LoneRestoreArchiveTest, TheStoresKnowOfAClosedClusterWithoutTheDefaultStore) {
  for (const bool closed : {false, true}) {
    mvcc::StoreHarness first(1), other(1);
    mvcc::WriteTxn& txn = first.store().Begin(first.next());
    if (closed) txn.SetSystem(auth::kClosedKey, {});
    txn.Commit();
    const std::string saved =
        archive::ArchiveOf({{.name = "default", .pieces = archive::PiecesOf(first)},
                            {.name = "other", .pieces = archive::PiecesOf(other)}});
    ASSERT_EQ(RestoreIn(0, saved).status(), OkStatus());
    Use(0, [&](env::sim::Process& process) {
      const auto catalog = member::ReadCatalog(process.env().files, datadir::GroupsFolder(folder_));
      ASSERT_EQ(catalog.status(), OkStatus());
      EXPECT_EQ(catalog->map.closed(), closed);
    });
    RemoveMember(0);
  }
}

TEST_F(LoneRestoreArchiveTest, APipeThatEndsEarlyLeavesNothing) {
  EXPECT_THAT(RestoreIn(0, whole_.substr(0, whole_.size() - 1)).status().message(),
              HasSubstr("its end is missing"));
  Use(0, [](env::sim::Process& process) {
    EXPECT_THAT(*process.env().files.List("/data/member"),
                ::testing::IsSubsetOf({std::string("LOCK")}));
  });
}

// Whatever a power failure leaves is not taken for a member, and does not hinder the next try.
TEST_F(LoneRestoreArchiveTest, AnInterruptedRestoreIsRepeated) {
  for (uint64_t operation = 1;; ++operation) {
    ASSERT_LT(operation, 1000u);
    const auto first = RestoreIn(0, whole_, operation);
    if (HasMember(0)) break;
    EXPECT_FALSE(first.ok());
    ASSERT_EQ(RestoreIn(0, whole_).status(), OkStatus()) << operation;
    RemoveMember(0);
  }
  // Everything else was durable before the identity.
  Begin(0);
  ASSERT_EQ(opened_[0], OkStatus());
  EXPECT_THAT(KeysOn(0), ElementsAre(10, 20, 30));
}

}  // namespace
}  // namespace cairn::offline::restore_archive_test
