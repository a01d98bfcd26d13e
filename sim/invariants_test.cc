// The simulators show that sound states pass. These tests show that unsound ones fail.
#include "src/cluster/placement/invariants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/cluster/placement/store_map.h"
#include "src/objects/catalog/invariants.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/ledger/records.h"
#include "src/services/etcd/state/invariants.h"
#include "src/services/jobs/records/invariants.h"
#include "src/services/jobs/records/records.h"
#include "src/services/mount/cleaner/invariants.h"
#include "src/services/mount/machine/keys.h"
#include "src/services/primary/pair/invariants.h"
#include "src/services/primary/pair/records.h"
#include "src/services/sharding/state/invariants.h"
#include "src/services/volumes/state/invariants.h"
#include "src/services/zookeeper/machine/invariants.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::sim::invariants_test {
namespace {

using testing::StartsWith;

class InvariantsTest : public testing::Test {
 protected:
  void Entry(absl::FunctionRef<void(mvcc::WriteTxn&)> change) {
    mvcc::WriteTxn& txn = store_.Begin(files_.next());
    change(txn);
    txn.Commit();
    audit_.Follow(store_);
  }
  void Put(std::string_view key, std::string_view value, int64_t lease = 0) {
    Entry([&](mvcc::WriteTxn& txn) { EXPECT_TRUE(txn.Put(key, value, lease).ok()); });
  }

  mvcc::StoreHarness files_{1};
  mvcc::Store& store_ = files_.store();
  membership::Cluster cluster_{ClusterId(1), store_, {}};
  alarm::Alarms alarms_{store_};
  auth::Directory directory_{store_};
  lease::Lessor lessor_{store_};
  version::Versions versions_{store_, {}};
  const member::MachineParts parts_{GroupId(2), store_,   lessor_,   alarms_,
                                    directory_, cluster_, versions_, {}};
  mvcc::Audit audit_;
  objects::OwnedLists lists_;
};

TEST_F(InvariantsTest, AnAuditKnowsTheKeysAndTheLastChanges) {
  for (const char* key : {"a\xff", "a\xff\xff", "b"}) Put(key, "old");
  Put("b", "new");
  EXPECT_EQ(audit_.Under("a\xff").size(), 2u);
  ASSERT_EQ(audit_.Changed("").size(), 1u);
  EXPECT_EQ(audit_.Changed("b").begin()->second.value_or(mvcc::Audit::Record()).value, "old");
  mvcc::Audit late;
  ASSERT_TRUE(late.Load(store_).ok());
  EXPECT_EQ(late.keys(), 3u);
}

TEST_F(InvariantsTest, AKeyThatNoLeaseHolds) {
  store_.observers().lease = nullptr;
  Put("k", "", 7);
  etcd::CheckInvariants(audit_, store_, lessor_, directory_);
  EXPECT_EQ(audit_.broken(), "a key's lease holds it (k)");
}

TEST_F(InvariantsTest, AUserThatOnlyTheRecordsHave) {
  Entry([](mvcc::WriteTxn& txn) { txn.SetSystem("auth/user/u", auth::Encode(auth::User())); });
  etcd::CheckInvariants(audit_, store_, lessor_, directory_);
  EXPECT_EQ(audit_.broken(), "a restart finds the same users and roles");
}

TEST_F(InvariantsTest, TheNameOfARemovedStore) {
  Entry([](mvcc::WriteTxn& txn) {
    txn.SetSystem("stores", placement::EncodeMap({2, GroupId(2)}));
    txn.SetSystem("store/shop", "2");
  });
  placement::CheckInvariants(audit_, store_);
  EXPECT_THAT(audit_.broken(), StartsWith("a taken name leads to its store"));
}

TEST_F(InvariantsTest, ANodeWithoutAParent) {
  const auto machine = zookeeper::Machine::Open(store_, lessor_, alarms_);
  std::string key, value;
  Put(zookeeper::NodeKey("/a/b", &key), Encode(zookeeper::NodeRecord(), &value));
  zookeeper::CheckInvariants(audit_, **machine);
  EXPECT_EQ(audit_.broken(), "each node has a parent (/a)");
}

TEST_F(InvariantsTest, BytesThatNobodyOwns) {
  objects::pb::ExtentRecord extent;
  extent.set_sealed(true);
  extent.set_references(1);
  Put(objects::LedgerKey::Reference(1, 2, 0).view(), "");
  Put(objects::LedgerKey::Extent(1).view(), extent.SerializeAsString());
  objects::pb::LedgerState state;
  state.add_extents(1);
  objects::CheckLedgerInvariants(audit_, state, lessor_, {});
  EXPECT_EQ(audit_.broken(), "exactly the slices of owned lists have references");
}

TEST_F(InvariantsTest, AnObjectWithoutABucket) {
  Put(objects::catalog_keys::Object(1, "k"), "");
  objects::CheckCatalogInvariants(audit_, store_, &lists_);
  EXPECT_EQ(audit_.broken(), "each object has a bucket");
}

TEST_F(InvariantsTest, AJobThatEndsTwice) {
  jobspb::Job job;
  for (const auto state : {jobspb::Job::KILLED, jobspb::Job::SUCCEEDED}) {
    job.set_state(state);
    Put(jobs::keys::Job(1), job.SerializeAsString());
  }
  jobs::CheckInvariants(audit_, &lists_);
  EXPECT_THAT(audit_.broken(), StartsWith("a job never goes back, and ends once"));
}

TEST_F(InvariantsTest, AnOrphanWithoutAnInode) {
  Put(mount::KeyOf(mount::Table::kOrphans, 5), "");
  mount::CheckInvariants(audit_);
  EXPECT_THAT(audit_.broken(), StartsWith("the records agree with each other"));
}

TEST_F(InvariantsTest, ABlockOutsideACommit) {
  const auto machine = volumes::Machine::Make(parts_, volumes::kMostPatchBytes);
  Put(volumes::BlockKey(0, volumes::BlockKey::kImage).view(), "");
  volumes::CheckInvariants(audit_, store_, static_cast<const volumes::Machine&>(**machine));
  EXPECT_EQ(audit_.broken(), "only commits and uploads change blocks");
}

TEST_F(InvariantsTest, AKeyInARoot) {
  const auto root = sharding::RootMachine::Make(parts_);
  Put("k", "");
  sharding::CheckInvariants(audit_, **root);
  EXPECT_EQ(audit_.broken(), "the root has no keys");
}

TEST_F(InvariantsTest, AGapInTheLogOfAPair) {
  for (const uint64_t number : {1, 3}) {
    Put(primary::Keys("p").Batch(number), primary::EncodePiece({0, true, "state"}));
    primary::CheckInvariants(audit_);
  }
  EXPECT_THAT(audit_.broken(), StartsWith("the log has no gap"));
}

}  // namespace
}  // namespace cairn::sim::invariants_test
