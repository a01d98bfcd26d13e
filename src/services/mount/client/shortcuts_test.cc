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

}  // namespace cairn::mount::shortcuts_test
