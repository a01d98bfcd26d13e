#include "src/objects/check/orphan_check.h"

#include "src/objects/manager/manager_harness.h"

namespace cairn::objects {
namespace {

class OrphanCheckTest : public ManagerTest {
 protected:
  StatusCode DeleteOrphans(ClusterId cluster = kCluster) {
    const auto catch_up = [this](absl::AnyInvocable<void(Status)> done) {
      nodes_.Later([done = std::move(done)]() mutable { done(OkStatus()); });
    };
    ManagerContext context({executor(), store(), nodes_, cluster, {}, {}, catch_up, {}, clock_},
                           options_);
    diskspb::CheckReport report;
    env::Routine<Status> check = CheckOrphans(context, /*deletes=*/true, &report);
    check.Start();
    Run(2);
    return check.result().code();
  }
};

TEST_F(OrphanCheckTest, OnlyFilesWithoutARecordGoAndNoneWhileTheStoreIsFrozen) {
  const Made named = Store(1), open = Write(1);
  const CopyId unknown{{9999, 1}, 1}, namesake{{named.id.number, named.id.random + 1}, 1};
  nodes_.disks[1].files[unknown] = nodes_.disks[1].files[namesake] = {0};
  EXPECT_EQ(DeleteOrphans(ClusterId(8)), StatusCode::kFailedPrecondition);
  EXPECT_EQ(nodes_.disks[1].files.size(), 4u);
  EXPECT_EQ(DeleteOrphans(), StatusCode::kOk);
  EXPECT_EQ(nodes_.disks[1].files.size(), 2u);
  EXPECT_EQ(Files(named), "1.1:0 2.1:0 3.1:0");
  EXPECT_EQ(Files(open), "1.1:0 2.1:0 3.1:0");
}

TEST_F(OrphanCheckTest, AFileOfAKnownExtentStaysUntilTheDisksHaveShownTheirFiles) {
  const Made extent = Store(1);
  const CopyId file{extent.id, 1};
  AddDisk(4, 4);
  for (const uint64_t restarted : {4, 1}) {
    Run(5);
    leads_ = false;
    nodes_.disks[4].files[file] = {0};
    StartMachine(restarted);
    EXPECT_EQ(DeleteOrphans(), StatusCode::kOk);
    EXPECT_TRUE(nodes_.Has(4, file, 0)) << restarted;
    leads_ = true;
  }
  Run(5);
  EXPECT_EQ(DeleteOrphans(), StatusCode::kOk);
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 3.1:0");
}

}  // namespace
}  // namespace cairn::objects
