// The client against a scripted gateway: what it sends, and when. sim/mount checks its results.
#include "src/services/mount/client/client.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cerrno>

#include "src/services/mount/client/client_harness.h"
#include "src/services/mount/client/snapshot_inodes.h"

namespace cairn::mount::client_test {

TEST_F(Mount, SaysWhatToDoIfNoMemberAnswers) {
  options_.gateways = {{"a:2"}};
  const Status status = Start();
  EXPECT_NE(status.message().find("a:2"), std::string::npos) << status;
  EXPECT_NE(status.message().find("--listen-mount-urls"), std::string::npos) << status;
}

TEST_F(Mount, RefusesAFileSystemOfFormat4) {
  options_.gateways = {{"a:1"}};
  gateway_->upgraded = false;
  const Status status = Start();
  EXPECT_NE(status.message().find("upgrade all members"), std::string::npos) << status;
}

TEST_F(Mount, PassesARefusalOn) {
  gateway_->refusal = {wire::Farewell::Cause::kDenied, "wrong password"};
  EXPECT_EQ(Start(), Status(StatusCode::kPermissionDenied, "wrong password"));
}

TEST_F(Mount, MergesAdjacentWritesAndSyncsThem) {
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("new"), 0);
  for (uint64_t i = 0; i < 20; ++i) ASSERT_EQ(Write(10 * i), 0);
  EXPECT_EQ(Sync(), 0);
  EXPECT_EQ(gateway_->applied, 2u);
  EXPECT_EQ(gateway_->Count<wire::LockRequest>(), 1u);
}

TEST_F(Mount, ReportsALossUntilTheHandleIsClosed) {
  ASSERT_TRUE(Start().ok());
  gateway_->files = 1;
  gateway_->confirms = false;
  ASSERT_EQ(Create(NameOf(0)), 0);
  ASSERT_EQ(Write(0), 0);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(Write(0), EIO);
  ASSERT_EQ(Create(NameOf(0)), 0);
  EXPECT_EQ(Sync(), EIO) << "the inode has lost an item";
  EXPECT_EQ(Sync(), 0);
}

TEST_F(Mount, ALossFailsTheSyncOfOtherFilesAndTheStop) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const HandleId bystander = handle();
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  ASSERT_EQ(Create(NameOf(0)), 0);
  EXPECT_EQ(Sync(), EIO) << "the first after the loss";
  EXPECT_EQ(Sync(), 0);
  EXPECT_EQ(Do([&] { client_->Sync(kRequest, bystander); }), EIO) << "it was open";
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  EXPECT_EQ(Sync(), EIO) << "it is above the loss";
  EXPECT_EQ(Sync(), 0);
  Do([&] { client_->Stop(seconds(1), [&](const Status& s) { end_ = s; }); }, seconds(2));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
}

TEST_F(Mount, CloseOfAChangedFileWaitsForAllChanges) {
  OpenShortFile(kOpenReadOnly);
  const HandleId read = handle();
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  ASSERT_EQ(Write(0), 0);
  ASSERT_EQ(Do([&] { client_->Make(kRequest, kRootIno, "folder", {040755}); }), 0);
  EXPECT_EQ(Close(read), 0);
  EXPECT_EQ(Close(handle()), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest); }, seconds(5)), kWaits);
  EXPECT_EQ(Confirm(2), kWaits);
  EXPECT_EQ(Confirm(3), 0);

  // As for `fchmod`, the kernel names no handle.
  ASSERT_EQ(Do([&] { client_->Open(kRequest, Ino(kFirstFile), kOpenReadWrite); }), 0);
  ASSERT_EQ(Do([&] { client_->SetAttributes(kRequest, {Ino(kFirstFile), 0600}, {}); }), 0);
  EXPECT_EQ(Close(handle()), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest, /*fatal=*/true); }), EINTR);
}

TEST_F(Mount, CloseAndSyncfsReportAnEarlierLossButLeaveItToFsync) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Do([&] { client_->Make(kRequest, kRootIno, "folder", {040755}); }), 0);
  EXPECT_EQ(Do([&] { client_->SyncAll(kRequest); }), kWaits);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(kernel_.error, EIO);
  gateway_->confirms = true;
  ASSERT_EQ(Create("first"), 0);
  EXPECT_EQ(Close(handle()), EIO);
  EXPECT_EQ(Close(handle()), EIO) << "a shell ignores the first";
  ASSERT_EQ(Create("second"), 0);
  EXPECT_EQ(Close(handle()), 0);
  EXPECT_EQ(Do([&] { client_->SyncAll(kRequest); }), EIO);
  EXPECT_EQ(Sync(), EIO);
  EXPECT_EQ(Do([&] { client_->SyncAll(kRequest); }), 0);
}

TEST_F(Mount, TheTimerOfAClosedFileDoesNotSplitTheNext) {
  options_.journal_delay = milliseconds(200);
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("first"), 0);
  ASSERT_EQ(Close(handle()), 0);
  world_.RunFor(milliseconds(100));
  ASSERT_EQ(Create("second"), 0);
  world_.RunFor(milliseconds(150));
  EXPECT_EQ(gateway_->applied, 1u);
  world_.RunFor(milliseconds(150));
  EXPECT_EQ(gateway_->applied, 2u);
}

TEST_F(Mount, AReadOnlyMountGivesNoFileLockThatTheClusterCannotRecord) {
  options_.read_only = true;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Do([&] { client_->Open(kRequest, Ino(kFirstFile), kOpenReadOnly); }), 0);
  const auto lock = [&] { client_->SetFileLock(kRequest, handle(), {}, Client::Locking::kTry); };
  EXPECT_EQ(Do(lock), ENOLCK);
  gateway_->full_subtrees = {wire::kSeventhFormatMark};
  world_.RunFor(seconds(3));
  EXPECT_EQ(Do(lock), 0);
}

TEST_F(Mount, ChangesAndEvenAScratchCloseWaitOnceTheLinkIsDown) {
  options_.sync_close = false;
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  EXPECT_EQ(Close(handle()), 0);
  gateway_->refusal.emplace();
  EndSession(wire::Farewell::Cause::kElsewhere);
  EXPECT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, "new"); }), 0) << "the lease lasts";
  EXPECT_EQ(Write(0), kWaits);
  EXPECT_EQ(Do([&] { client_->Flush(Request(2), handle(), 0); }), kWaits);
  gateway_->refusal.reset();
  EXPECT_EQ(Await(seconds(1)), 0) << "the write";
  EXPECT_EQ(Do([] {}), kWaits);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(kernel_.error, EIO) << "the close";
}

TEST_F(Mount, StaysWithAGatewayThatWithholdsTheLease) {
  ASSERT_TRUE(Start().ok());
  gateway_->silent = true;
  world_.RunFor(seconds(10));
  gateway_->silent = false;
  gateway_->returning = true;
  world_.RunFor(seconds(5));
  const uint64_t links = client_->stats().links;
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Await(seconds(10)), kWaits);
  gateway_->returning = false;
  EXPECT_EQ(Await(seconds(1)), 0);
  EXPECT_EQ(client_->stats().links, links);
}

TEST_F(Mount, ARefusedUserGetsEaccesUntilThePasswordIsRight) {
  options_.new_password = [this] { return options_.password; };
  ASSERT_TRUE(Start().ok());
  gateway_->password = "new";
  EndSession(wire::Farewell::Cause::kElsewhere);
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Await(2 * options_.denial_timeout), EACCES);
  EXPECT_EQ(Create("new"), EACCES);
  options_.password = "new";
  world_.RunFor(seconds(3));
  EXPECT_EQ(Create("new"), 0);
}

TEST_F(Mount, APauseIsConfirmedOnceAllIsSavedAndOutlastsItsLink) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  gateway_->full_subtrees = {Ino(wire::kPauseMarks + 1), wire::kSeventhFormatMark};
  world_.RunFor(seconds(3));
  EXPECT_EQ(Write(0), kWaits);
  EXPECT_EQ(gateway_->Count<wire::Paused>(), 0u);
  gateway_->confirms = true;
  for (const size_t links : {1u, 2u}) {
    EndSession(wire::Farewell::Cause::kElsewhere);
    EXPECT_EQ(Await(seconds(3)), kWaits);
    EXPECT_EQ(gateway_->Count<wire::Paused>(), links);
    EXPECT_EQ(gateway_->applied, 1u);
  }
  gateway_->full_subtrees = {wire::kSeventhFormatMark};
  EXPECT_EQ(Await(seconds(3)), 0);
}

TEST_F(Mount, CallsFailAndTheStopEndsOnceTheSiteNoLongerServes) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  gateway_->refusal = {wire::Farewell::Cause::kFenced, "another site has taken over"};
  EndSession(wire::Farewell::Cause::kElsewhere);
  ASSERT_EQ(Write(0), kWaits);
  EXPECT_EQ(Await(2 * options_.denial_timeout), EROFS);
  EXPECT_EQ(Sync(), EIO);
  Do([&] { client_->Stop(std::chrono::hours(24), [&](const Status& s) { end_ = s; }); },
     seconds(1));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
}

TEST_F(Mount, FailsOnceTheFileSystemIsGone) {
  ASSERT_TRUE(Start().ok());
  EndSession(wire::Farewell::Cause::kNotFound);
  EXPECT_EQ(end_, Status(StatusCode::kNotFound, "it is over"));
  EXPECT_EQ(Create("new"), EIO);
}

TEST_F(Mount, ASignalEndsOnlyALongWait) {
  ASSERT_TRUE(Start().ok());
  gateway_->silent = true;
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest); }), kWaits);
  EXPECT_EQ(Await(options_.interrupt_after), EINTR);
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest, true); }), EINTR);
}

TEST_F(Mount, StopCountsWhatIsUnconfirmed) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  ASSERT_EQ(Sync(), kWaits);
  EXPECT_EQ(Do([&] { client_->Stop(seconds(1), [&](const Status& s) { end_ = s; }); }), ENOTCONN);
  world_.RunFor(seconds(2));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
  EXPECT_EQ(gateway_->Count<wire::Goodbye>(), 0u);
}

TEST_F(Mount, AFullFileSystemStillDeletes) {
  gateway_->full = true;
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Create("new"), ENOSPC);
  ASSERT_EQ(Create(NameOf(0), kOpenReadWrite | kOpenTruncate), 0);
  EXPECT_EQ(Write(0), ENOSPC);
  EXPECT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(0)); }), 0);
}

TEST_F(Mount, CreateChecksTheModeOfAFileThatExistsByNow) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Create(NameOf(0), kOpenReadWrite | kOpenExclusive), EEXIST);
  EXPECT_EQ(Create(NameOf(0), kOpenReadWrite, 1), 0);
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly, 2), EACCES);
  kernel_.in_group = true;
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly, 2), 0);
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly | kOpenTruncate, 2), EACCES);
  kernel_.in_group.reset();
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly, 2), ESTALE) << "the kernel knows the groups";
  EXPECT_EQ(Create(NameOf(0), kOpenReadWrite, 1), 0);
}

// The kernel sends these only if its cached names are stale.
TEST_F(Mount, RenamingAFileOntoItselfMakesTheKernelLookAgain) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  const auto rename = [&](item::Rename::How how) {
    const auto flags = static_cast<uint32_t>(how);
    return Do([&] { client_->Rename(kRequest, kRootIno, NameOf(0), kRootIno, NameOf(0), flags); });
  };
  EXPECT_EQ(rename(item::Rename::How::kReplace), ESTALE);
  EXPECT_EQ(rename(item::Rename::How::kExchange), ESTALE);
  EXPECT_EQ(rename(item::Rename::How::kNoReplace), EEXIST);
}

TEST_F(Mount, KeepsTheNameOfANewDirectoryAfterARevocation) {
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, "new"); }), 0);
  process_->Post([this] { gateway_->Send(wire::Revoke{{kRootIno}, gateway_->grant}); });
  world_.RunFor(milliseconds(100));
  EXPECT_EQ(Do([&] { client_->Make(kRequest, kRootIno, "new", {040755}); }), 0);
  EXPECT_EQ(Do([&] { client_->GetAttributes(kRequest, kRootIno, false); }), 0);
  EXPECT_EQ(client_->stats().names_dropped, 0u);
}

TEST_F(Mount, KeepsAPinOnAFileThatIsOpenedWhileItsLockIsGivenUp) {
  gateway_->files = 1;
  options_.max_locks = 1;
  ASSERT_TRUE(Start().ok());
  // The second grant comes before the call runs again, and pushes the file's lock out.
  gateway_->extra_grant = true;
  ASSERT_EQ(Create(NameOf(0)), 0);
  world_.RunFor(milliseconds(100));
  EXPECT_EQ(gateway_->kept.at(Ino(kFirstFile)), LockMode::kPin);
}

TEST_F(Mount, KeepsAPinUntilTheKernelForgets) {
  gateway_->files = 2;
  ASSERT_TRUE(Start().ok());
  for (const uint64_t file : {0U, 1U}) {
    const Ino ino(kFirstFile + file);
    kernel_.can_prune = file == 1;
    ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(file)); }), 0);
    Do([&] { gateway_->Send(wire::Revoke{{ino}, gateway_->grant}); }, 4 * options_.pin);
    EXPECT_EQ(gateway_->kept.at(ino), kernel_.can_prune ? LockMode::kPin : LockMode::kNone);
    EXPECT_EQ(kernel_.pruned == ino, kernel_.can_prune);
    Do([&] { client_->Forget(ino, 1); });
    EXPECT_EQ(gateway_->kept.at(ino), LockMode::kNone);
  }
}

TEST_F(Mount, AStaleNameInAnOldKernelKeepsNoDeletedFile) {
  gateway_->files = 2;
  ASSERT_TRUE(Start().ok());
  for (const uint64_t file : {0U, 1U}) {
    const Ino ino(kFirstFile + file);
    const bool renamed_elsewhere = file == 1;
    ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(file)); }), 0);
    if (renamed_elsewhere) Do([&] { gateway_->Send(wire::Revoke{{ino}, gateway_->grant}); });
    ASSERT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(file)); }), 0);
    world_.RunFor(4 * options_.pin);
    EXPECT_EQ(gateway_->kept.at(ino), renamed_elsewhere ? LockMode::kNone : LockMode::kPin);
  }
}

TEST_F(Mount, AWriteDropsPagesThatAnotherThreadMayHaveReadMeanwhile) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const auto drops_after = [&](uint32_t reader, uint64_t offset) {
    kernel_.caller.thread = reader;
    EXPECT_EQ(Do([&] { client_->Read(kRequest, handle(), offset, 4096); }), 0);
    kernel_.caller.thread = 1;
    EXPECT_EQ(Write(0), 0);
    return client_->stats().pages_dropped;
  };
  EXPECT_EQ(drops_after(1, 0), 0u);
  EXPECT_EQ(drops_after(2, 4096), 0u);
  EXPECT_EQ(drops_after(2, 0), 1u);
}

TEST_F(Mount, AnAppendWaitsUntilThePaddedPageIsGone) {
  OpenShortFile(kOpenWriteOnly | kOpenAppend);
  kernel_.drop_time = seconds(2);
  ASSERT_EQ(Write(10, {.append = true}), kWaits);
  EXPECT_EQ(Await(seconds(2)), 0);
  EXPECT_EQ(Write(20, {.append = true}), 0) << "nobody has read the page again";
  ASSERT_EQ(Do([&] { client_->GetAttributes(kRequest, Ino(kFirstFile), true); }), 0);
  EXPECT_TRUE(kernel_.only_for_caller) << "the writer raises the size";
}

TEST_F(Mount, NoReplyTellsOfRemoteGrowthUntilThePaddedPageIsGone) {
  OpenShortFile(kOpenReadOnly);
  const Ino ino(kFirstFile);
  kernel_.drop_time = seconds(6);
  gateway_->file_bytes = 20;
  Do([&] { gateway_->Send(wire::Revoke{{ino}, gateway_->grant}); });
  EXPECT_EQ(Do([&] { client_->GetAttributes(Request(2), ino, false); }), kWaits);
  EXPECT_EQ(Do([&] { client_->Lookup(Request(3), kRootIno, NameOf(0)); }), kWaits);
  EXPECT_EQ(Do([&] { client_->Link(Request(4), ino, kRootIno, "link"); }), kWaits);
  EXPECT_EQ(Create(NameOf(0)), kWaits);
  EXPECT_EQ(Await(seconds(2)), 0);
}

TEST_F(Mount, ACachedWriteWaitsOnlyBrieflyForADropThatItMayBlock) {
  options_.drop_timeout = seconds(2);
  OpenShortFile(kOpenWriteOnly);
  kernel_.drop_time = seconds(60);
  ASSERT_EQ(Write(10), kWaits);
  EXPECT_EQ(Await(options_.drop_timeout), 0);
}

TEST_F(Mount, ACachedWriteKeepsTheLastPageUnlessThatWasFetchedAgain) {
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("log"), 0);
  ASSERT_EQ(Write(0), 0);
  for (const uint64_t drops : {0U, 1U}) {
    ASSERT_EQ(ReadFirstPage(), 0);
    ASSERT_EQ(Write(10 + 10 * drops), 0);
    EXPECT_EQ(client_->stats().pages_dropped, drops);
  }
}

TEST_F(Mount, AQuotaRefusesOnlyNetGrowth) {
  gateway_->full = true;
  gateway_->full_subtrees = {wire::kWholeFileSystem};
  gateway_->files = 2;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const uint64_t size = gateway_->file_bytes;
  EXPECT_EQ(Write(size - 10), 0);
  EXPECT_EQ(Write(size - 9), ENOSPC);
  const item::SetAttributes cut{.ino = Ino(kFirstFile), .size = size - 10};
  ASSERT_EQ(Do([&] { client_->SetAttributes(kRequest, cut, {}); }), 0);
  EXPECT_EQ(Write(size - 10), 0);
  EXPECT_EQ(Write(size), ENOSPC);
  ASSERT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(1)); }), 0);
  EXPECT_EQ(Write(size), 0);
  world_.RunFor(5 * options_.pin);
  EXPECT_EQ(Write(size + 10), ENOSPC) << "by now the gateway has counted the removal";
}

TEST_F(Mount, MappedPagesWithoutRoomAreSavedOrReported) {
  gateway_->full = true;
  options_.journal_bytes = 1000;
  OpenShortFile(kOpenReadWrite);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Write(0, {.mapped = true}), 0);
  EXPECT_EQ(Sync(), 0);
  EXPECT_EQ(Write(0, {.mapped = true}), ENOSPC);
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  EXPECT_EQ(Sync(), EIO);
  Do([&] { client_->Stop(seconds(1), [&](const Status& s) { end_ = s; }); }, seconds(2));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
}

TEST_F(Mount, AListingSeeksBothWays) {
  gateway_->files = 9;
  options_.list_page = 3;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  EXPECT_EQ(ListFrom(0, 3), (std::vector<std::string>{".", "..", NameOf(0)}));
  const uint64_t early = kernel_.next_offset;
  EXPECT_EQ(ListFrom(early, 6).back(), NameOf(6));
  const uint64_t late = kernel_.next_offset;
  EXPECT_EQ(ListFrom(early, 2), (std::vector{NameOf(1), NameOf(2)}));
  EXPECT_EQ(ListFrom(late, 2), (std::vector{NameOf(7), NameOf(8)}));
  EXPECT_TRUE(ListFrom(kernel_.next_offset, 1).empty());
  EXPECT_TRUE(ListFrom(500, 1).empty());
}

TEST_F(Mount, AListingGoesOnInAnyHandleAfterItsNeighboursAreDeleted) {
  gateway_->files = 9;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(OpenRoot(), 0);
  ASSERT_EQ(ListFrom(0, 6).back(), NameOf(3));
  for (const uint64_t file : {1U, 3U, 4U})
    ASSERT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(file)); }), 0);
  ASSERT_EQ(OpenRoot(), 0);
  EXPECT_EQ(ListFrom(kernel_.next_offset, 1), std::vector{NameOf(5)});
}

TEST_F(Mount, AnotherMountSearchesOnceForAnOffset) {
  gateway_->files = 6000;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(OpenRoot(), 0);
  ASSERT_EQ(ListFrom(2, 5000).back(), NameOf(4999));
  Remount();
  const uint64_t waited = client_->stats().calls_that_waited;
  for (uint64_t file = 5000; file < gateway_->files; file += 100) {
    ASSERT_EQ(OpenRoot(), 0);
    ASSERT_EQ(ListFrom(kernel_.next_offset, 100).front(), NameOf(file));
  }
  // A search this long would wait each time. The others wait for the lock, and for the last names.
  EXPECT_LE(client_->stats().calls_that_waited - waited, 3u);
}

TEST_F(Mount, AHandleHoldsOnlyForItsFileSystemAndFolder) {
  const Ino file(kFirstFile), folder(7);
  gateway_->files = 1;
  gateway_->inodes[folder] = {.mode = 040755, .links = 2, .parent = kRootIno};
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Lookup(kRootIno, NameOf(0)), 0);
  const uint32_t generation = kernel_.named.generation;
  const auto holds = [&] {
    Remount();
    EXPECT_EQ(Lookup(file, "."), 0);
    return kernel_.named.attributes.ino == file && kernel_.named.generation == generation;
  };
  EXPECT_TRUE(holds());
  ASSERT_EQ(Lookup(folder, ".."), 0);
  EXPECT_EQ(kernel_.named.attributes.ino, kRootIno);
  EXPECT_EQ(kernel_.named.generation, 0u);
  gateway_->life = 2;
  EXPECT_FALSE(holds());
  gateway_->life = 1;
  gateway_->root = folder;
  EXPECT_FALSE(holds());
}

TEST_F(Mount, HandlesOfDeletedOrForgedInodesAreStale) {
  const Ino folder(7), outside(8), gone(9), orphan(10);
  gateway_->root = folder;
  gateway_->inodes = {{folder, {.mode = 040755, .links = 2, .parent = kRootIno}},
                      {outside, {.mode = 040755, .links = 2, .parent = kRootIno}},
                      {gone, {}},
                      {orphan, {.mode = 0100644}}};
  ASSERT_TRUE(Start().ok());
  for (const Ino ino : {gone, orphan, kRootIno, Ino(wire::kSnapshotsIno.value + 1),
                        Ino(0xa000'0123'4567'89ab), Ino(UINT64_MAX)})
    EXPECT_EQ(Lookup(ino, "."), ESTALE) << ino.value;
  EXPECT_EQ(Lookup(outside, ".."), ESTALE);
  EXPECT_EQ(Lookup(Ino(kFirstFile), ".."), ENOTDIR);
  ASSERT_EQ(Lookup(folder, ".."), 0);
  EXPECT_EQ(kernel_.named.attributes.ino, folder);
}

TEST_F(Mount, OnlyTheKernelsSearchForAPathListsTheSnapshots) {
  ASSERT_TRUE(Start().ok());
  const auto is_listed_for = [&](uint32_t thread) {
    kernel_.caller.thread = thread;
    EXPECT_EQ(OpenRoot(), 0);
    return ListFrom(0, 9).back() == ".snapshots";
  };
  kernel_.caller.thread = 1;
  ASSERT_EQ(Lookup(wire::kSnapshotsIno, ".."), 0);
  EXPECT_FALSE(is_listed_for(2));
  EXPECT_TRUE(is_listed_for(1));
  EXPECT_FALSE(is_listed_for(1));
}

TEST_F(Mount, WithDirsyncEachChangeButAWriteAwaitsItsCommit) {
  options_.dirsync = true;
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  gateway_->confirms = false;
  const Ino file(kFirstFile);
  const std::function<void()> changes[] = {
      [&] { client_->Make(kRequest, kRootIno, "folder", {040755}); },
      [&] { client_->Link(kRequest, file, kRootIno, "link"); },
      [&] { client_->Rename(kRequest, kRootIno, "link", kRootIno, "moved", 0); },
      [&] { client_->Unlink(kRequest, kRootIno, "moved"); },
      [&] { client_->RemoveDirectory(kRequest, kRootIno, "folder"); },
      [&] {
        client_->SetAttributes(kRequest, {file, 0600}, {});
      },
      [&] { client_->SetXattr(kRequest, file, "user.a", "b", 0); },
      [&] { client_->RemoveXattr(kRequest, file, "user.a"); },
      [&] { client_->Open(kRequest, file, kOpenReadWrite | kOpenTruncate); },
      [&] { client_->Allocate(kRequest, handle(), 0, 0, 10); },
      [&] { client_->Create(kRequest, kRootIno, "new", {0644}, kOpenReadWrite); }};
  for (const auto& change : changes) {
    ASSERT_EQ(Do(change), kWaits) << gateway_->applied;
    EXPECT_EQ(Do([&] { client_->Interrupt(kRequest); }, 2 * options_.interrupt_after), kWaits);
    ASSERT_EQ(Do([&] { gateway_->Send(wire::Confirmed{++gateway_->applied}); }), 0);
    ASSERT_EQ(gateway_->Count<wire::Change>(), gateway_->applied);
  }
  EXPECT_EQ(Write(0), 0);
  ASSERT_EQ(Create("lost"), kWaits);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(Await(seconds(2)), EIO);
}

TEST_F(Mount, WithDirsyncConcurrentChangesLeaveTogether) {
  options_.dirsync = true;
  gateway_->confirms = false;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Do([&] { client_->Make(Request(2), kRootIno, "folder", {040755}); }), kWaits);
  EXPECT_EQ(gateway_->Count<wire::Change>(), 2u);
}

TEST_F(Mount, ASynchronousWriteReportsALossThroughAnotherHandle) {
  gateway_->files = 1;
  gateway_->confirms = false;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  ASSERT_EQ(Write(0), 0);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  gateway_->confirms = true;
  ASSERT_EQ(Create(NameOf(0)), 0);
  EXPECT_EQ(Write(10, {.sync = true}), EIO);
  EXPECT_EQ(Write(10, {.sync = true}), 0);
}

TEST_F(Mount, AnAppendAtAStaleEndCorrectsTheKernelsSize) {
  OpenShortFile(kOpenWriteOnly | kOpenAppend);
  ASSERT_EQ(Write(10, {.append = true}), 0);
  EXPECT_EQ(client_->stats().sizes_stored, 0u);
  gateway_->file_bytes = 50;
  Do(
      [&] {
        gateway_->Send(wire::Revoke{{Ino(kFirstFile)}, gateway_->grant});
      },
      env::milliseconds(100));  // before the mount refreshes the size by itself
  ASSERT_EQ(Write(20, {.append = true}), 0);
  EXPECT_EQ(client_->stats().sizes_stored, 1u);
}

TEST_F(Mount, TellsTheKernelUnaskedThatAnOpenFileHasGrown) {
  OpenShortFile(kOpenReadOnly);
  gateway_->file_bytes = 50;
  Do([&] { gateway_->Send(wire::Revoke{{Ino(kFirstFile)}, gateway_->grant}); }, seconds(3));
  EXPECT_EQ(client_->stats().sizes_stored, 1u);
  const uint64_t requests = client_->stats().lock_requests;
  world_.RunFor(seconds(30));
  EXPECT_EQ(client_->stats().lock_requests, requests) << "the file rests";
}

TEST_F(Mount, CachesTheNamesOfSnapshotsOnlyUnderTheirLock) {
  gateway_->snapshots = {{"monday", {Ino(1), FileType::kDirectory}}};
  ASSERT_TRUE(Start().ok());
  const auto lists_for = [&](const std::string& name) {
    const size_t before = gateway_->Count<wire::List>();
    EXPECT_EQ(Do([&] { client_->Lookup(kRequest, wire::kSnapshotsIno, name); }), 0);
    return gateway_->Count<wire::List>() - before;
  };
  EXPECT_EQ(lists_for("monday"), 1u);
  EXPECT_EQ(lists_for("monday"), 0u);
  EXPECT_EQ(lists_for("tuesday"), 1u);
  EXPECT_EQ(lists_for("tuesday"), 1u);

  process_->Post([&] { gateway_->Send(wire::Revoke{{wire::kSnapshotsIno}, gateway_->grant}); });
  world_.RunFor(seconds(1));
  EXPECT_EQ(gateway_->kept.erase(wire::kSnapshotsIno), 1u);
  EXPECT_EQ(lists_for("monday"), 1u);
  world_.RunFor(seconds(12));
  EXPECT_EQ(gateway_->kept.erase(wire::kSnapshotsIno), 1u);
}

TEST(SnapshotInodes, NumbersDoNotDependOnTheOrderOfUse) {
  SnapshotInodes one, other;
  const Ino usual = MakeIno(SessionId(9000), 5'000'000),
            huge = MakeIno(SessionId(1 << 26), 1ULL << 35);
  for (const uint64_t snapshot : {1, 2, 30'000}) {
    for (const Ino ino : {kRootIno, usual, huge}) {
      const Ino local = one.ToLocal(snapshot, ino);
      EXPECT_GT(local, wire::kSnapshotsIno);
      EXPECT_EQ(one.ToStored(local).snapshot, snapshot);
      EXPECT_EQ(one.ToStored(local).ino, ino);
      EXPECT_EQ(other.ToStored(local).ino, ino != huge ? ino : Ino());
    }
  }
  EXPECT_EQ(other.ToLocal(2, usual), one.ToLocal(2, usual));
}

TEST_F(Mount, AsksAheadInAListing) {
  gateway_->files = 400;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  ListFrom(0, 500);
  ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(300)); }), 0);
  EXPECT_EQ(client_->stats().lock_requests, 2u) << "one file in the middle";
  for (uint64_t i = 0; i < gateway_->files; ++i)
    ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(i)); }), 0);
  EXPECT_EQ(gateway_->Count<wire::LockRequest>(), 5u);
}

TEST_F(Mount, ReadsAheadOnlyInOrder) {
  gateway_->files = 1;
  options_.read_block_bytes = 128 << 10;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const auto read = [&](uint64_t block) {
    ASSERT_EQ(Do([&] { client_->Read(kRequest, handle(), block << 14, 1 << 14); }), 0);
  };
  for (const uint64_t block : {9u, 3u, 30u}) read(block);
  EXPECT_EQ(gateway_->Count<wire::Read>(), 3u);
  for (uint64_t block = 0; block < 64; ++block) read(block);
  EXPECT_EQ(gateway_->Count<wire::Read>(), 3u + 2 + 8);
}

// A sixty-fourth of a million files, with the limit on locks in proportion. The kernel forgets none.
TEST_F(Mount, AMillionFilesFitIn512MiB) {
  constexpr size_t kScale = 64;
  options_.max_locks /= kScale;
  ASSERT_TRUE(Start().ok());
  const auto heap = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  const size_t before = heap();
  for (uint64_t i = 0; i < 1'000'000 / kScale; i += 125) {
    Do([&] {
      for (uint64_t j = i; j < i + 125; ++j)
        client_->Make(kRequest, kRootIno, NameOf(j), {0100644});
    });
    world_.RunFor(milliseconds(100));
  }
  EXPECT_EQ(gateway_->applied, 1'000'000 / kScale);
  EXPECT_LT(heap() - before, (384u << 20) / kScale) << "the rest is for the journal and for reads";
}

}  // namespace cairn::mount::client_test
