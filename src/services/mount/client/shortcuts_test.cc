// How the client saves commits when a file changes hands, and requests when a program scans.
#include <gtest/gtest.h>

#include <cerrno>

#include "src/services/mount/client/client_harness.h"

namespace cairn::mount::shortcuts_test {

using client_test::NameOf;
using env::milliseconds;
using env::seconds;

constexpr Ino kFile{client_test::kFirstFile};
constexpr LockId kFileLocks{kFile, LockPart::kFileLocks};

class Turns : public client_test::Mount {
 protected:
  void Open(bool seventh_format = true) {
    if (seventh_format) gateway_->full_subtrees = {wire::kSeventhFormatMark};
    gateway_->notes_releases = true;
    options_.journal_delay = seconds(60);
    options_.hold = milliseconds(100);
    OpenShortFile(kOpenWriteOnly | kOpenAppend);
  }
  int Flock(Client::Locking how) {
    const FileLock lock{.flock = true, .exclusive = true};
    return Do([&] { client_->SetFileLock(kRequest, handle(), lock, how); });
  }
  void TakeTurn() {
    ASSERT_EQ(Flock(Client::Locking::kWait), 0);
    ASSERT_EQ(Write(10, {.append = true}), 0);
    ASSERT_EQ(Flock(Client::Locking::kUnlock), 0);
  }
  void Revoke(const std::vector<LockId>& locks, env::Duration wait = milliseconds(50)) {
    gateway_->releases.clear();
    const auto revoke = [&] {
      for (const LockId id : locks) gateway_->Send(wire::Revoke{id, gateway_->grant});
    };
    Do(revoke, wait);
  }
  uint64_t Size() {
    EXPECT_EQ(Do([&] { client_->GetAttributes(kRequest, kFile, false); }), 0);
    return kernel_.size;
  }
};

TEST_F(Turns, OneRequestGetsBothLocksAndOneReleaseGoesWithTheChanges) {
  Open();
  TakeTurn();
  Revoke({{kFile}, kFileLocks});
  const size_t requests = gateway_->Count<wire::LockRequest>();
  gateway_->confirms = false;
  TakeTurn();
  EXPECT_EQ(gateway_->Count<wire::LockRequest>(), requests + 1);
  EXPECT_EQ(Size(), 20u);  // so the release of the content waits for a drop
  EXPECT_EQ(gateway_->Count<wire::Change>(), 3u);
  Revoke({{kFile}, kFileLocks});
  ASSERT_EQ(gateway_->releases.size(), 1u);
  EXPECT_EQ(gateway_->releases[0].locks.size(), 2u);
  EXPECT_EQ(gateway_->releases[0].after, 6u);
  EXPECT_EQ(gateway_->Count<wire::Change>(), 6u);
}

TEST_F(Turns, AMountThatNoLongerWritesAsksOnlyForWhatItNeeds) {
  Open();
  TakeTurn();
  for (const size_t locks : {2U, 1U}) {
    Revoke({{kFile}, kFileLocks});
    Size();
    EXPECT_EQ(gateway_->last_request.locks.size(), locks);
  }
}

TEST_F(Turns, BeforeFormat7AReleaseWaitsForItsChanges) {
  Open(/*seventh_format=*/false);
  gateway_->confirms = false;
  TakeTurn();
  Revoke({{kFile}, kFileLocks});
  EXPECT_TRUE(gateway_->releases.empty());
  Confirm(3);
  ASSERT_FALSE(gateway_->releases.empty());
  for (const wire::Release& release : gateway_->releases) EXPECT_EQ(release.after, 0u);
}

// The gateway's file always has 10 bytes.
TEST_F(Turns, AGrantThatOvertakesTheReleaseUndoesNoChange) {
  Open();
  gateway_->confirms = false;
  ASSERT_EQ(Write(10, {.append = true}), 0);
  Revoke({{kFile}});
  ASSERT_EQ(gateway_->releases.size(), 1u);
  EXPECT_EQ(Size(), 20u);
  Revoke({{kFile}});
  Confirm(1);
  EXPECT_EQ(Size(), 10u) << "now the records of the grant count";
}

TEST_F(Turns, ABusyProgramKeepsTheFileLocksUntilItUnlocks) {
  options_.hold_gap = seconds(1);
  Open();
  ASSERT_EQ(Flock(Client::Locking::kWait), 0);
  Revoke({kFileLocks}, options_.hold * 3 / 2);
  EXPECT_TRUE(gateway_->releases.empty());
  ASSERT_EQ(Flock(Client::Locking::kUnlock), 0);
  world_.RunFor(options_.hold / 4);
  EXPECT_EQ(gateway_->releases.size(), 1u);

  ASSERT_EQ(Flock(Client::Locking::kWait), 0);
  Revoke({kFileLocks}, 3 * options_.hold);
  EXPECT_EQ(gateway_->releases.size(), 1u) << "it does not wait for long";
}

TEST_F(Turns, AWriterKeepsItsTurnWhileItWaitsForACommit) {
  Open();
  ASSERT_EQ(Write(10, {.append = true}), 0);
  Revoke({{kFile}});
  gateway_->confirms = false;
  ASSERT_EQ(Write(10, {.append = true}), 0);
  ASSERT_EQ(Sync(), kWaits);
  Revoke({{kFile}}, options_.hold);
  EXPECT_TRUE(gateway_->releases.empty());
  world_.RunFor(4 * options_.hold);
  EXPECT_EQ(gateway_->releases.size(), 1u) << "but not for long";
}

class Scans : public client_test::Mount {
 protected:
  void List() {
    gateway_->files = 3;
    ASSERT_TRUE(Start().ok());
    ASSERT_EQ(OpenRoot(), 0);
    ListFrom(0, 9);
  }
  env::Duration TimeoutOf(uint64_t file) {
    EXPECT_EQ(Lookup(kRootIno, NameOf(file)), 0);
    EXPECT_EQ(kernel_.named.name_timeout, kernel_.named.attributes.timeout);
    return kernel_.named.name_timeout;
  }
};

TEST_F(Scans, OnlyClosedFilesOfAListingStayLongerAndOnlySoMany) {
  options_.max_prolonged = 2;
  gateway_->inodes[Ino(kFile.value + 1)] = {.mode = 040755, .links = 2};
  List();
  EXPECT_EQ(TimeoutOf(0), seconds(5));
  EXPECT_EQ(TimeoutOf(1), seconds(1)) << "a directory";
  ASSERT_EQ(Do([&] { client_->Open(kRequest, kFile, kOpenReadOnly); }), 0);
  EXPECT_EQ(TimeoutOf(0), seconds(1)) << "it is open";
  EXPECT_EQ(TimeoutOf(2), seconds(5));
  EXPECT_EQ(TimeoutOf(2), seconds(1)) << "the limit";
  world_.RunFor(seconds(12));
  EXPECT_EQ(TimeoutOf(2), seconds(5));
  Remount();
  EXPECT_EQ(TimeoutOf(2), seconds(1)) << "nobody has listed it";
}

TEST_F(Scans, AListingRepeatsAttributesOnlyShortlyBeforeTheyExpire) {
  List();
  const auto attributes_after = [&](env::Duration time) {
    world_.RunFor(time);
    EXPECT_EQ(Do([&] { client_->ReadDirectory(kRequest, handle(), 0, 9, /*plus=*/true); }), 0);
    return kernel_.with_attributes;
  };
  for (const uint64_t file : {0U, 1U, 2U}) TimeoutOf(file);
  EXPECT_EQ(attributes_after(seconds(3)), 0u);
  EXPECT_EQ(attributes_after(milliseconds(1500)), 3u);
  EXPECT_EQ(attributes_after({}), 0u);
  Do([&] { client_->Forget(kFile, 2); }, milliseconds(1));
  EXPECT_EQ(attributes_after({}), 1u);
}

TEST_F(Scans, NoTimeoutOutlastsTheLease) {
  List();
  TimeoutOf(0);
  gateway_->silent = true;
  const env::Time end_of_lease = world_.now() + seconds(10);
  world_.RunFor(seconds(7));
  const env::Duration timeout = TimeoutOf(0);
  EXPECT_LE(world_.now() + timeout, end_of_lease - seconds(1));
}

TEST_F(Scans, LongTimeoutsAreDroppedWhenTheLeaseEnds) {
  List();
  TimeoutOf(0);
  gateway_->silent = true;
  world_.RunFor(seconds(10));
  EXPECT_EQ(kernel_.attribute_drops, 1u);
}

TEST_F(Scans, LongTimeoutsAreDroppedWhenTheMountLeaves) {
  List();
  TimeoutOf(0);
  Do([&] { client_->Stop(seconds(1), [](const Status&) {}); });
  EXPECT_EQ(kernel_.attribute_drops, 1u);
}

TEST_F(Scans, TheGateKnowsANameForAsLongAsTheKernel) {
  List();
  world_.RunFor(TimeoutOf(2) - seconds(1));
  gateway_->files = 2;
  Do([&] { gateway_->Send(wire::Revoke{{kRootIno}, gateway_->grant}); }, milliseconds(100));
  ASSERT_EQ(Do([&] { client_->GetAttributes(kRequest, kRootIno, false); }), 0);
  EXPECT_EQ(client_->stats().names_dropped, 1u);
}

}  // namespace cairn::mount::shortcuts_test
