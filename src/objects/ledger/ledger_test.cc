#include "src/objects/ledger/ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/objects/ledger/ledger_harness.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects::ledger_test {

using testing::ElementsAre;
using testing::UnorderedElementsAre;

class LedgerTest : public testing::Test, public LedgerHarness {
 protected:
  void TearDown() override { CheckAccounting(); }

  Status Purge(ClusterId cluster = kCluster) {
    pb::LedgerCommand command;
    command.mutable_purge()->set_cluster(cluster.value);
    command.mutable_purge()->set_trash_end(UINT64_MAX);
    return Try(command);
  }
  void Saved(uint64_t backup) {
    pb::LedgerCommand command;
    command.set_saved(backup);
    Must(command);
  }
  void Hold(uint64_t id, int64_t until_ms, uint64_t backup = 0) {
    pb::LedgerCommand command;
    command.mutable_hold()->set_backup(backup);
    command.mutable_hold()->set_id(id);
    command.mutable_hold()->set_until_ms(until_ms);
    Must(command);
  }
  Status Pin(Handle handle, const pb::SliceList& list) {
    pb::LedgerCommand command;
    command.mutable_pin()->set_session(handle.session.value);
    command.mutable_pin()->set_handle(handle.number);
    *command.mutable_pin()->mutable_list() = list;
    return Try(command);
  }
  pb::LedgerCommand SurveyCommand(uint64_t disk) {
    pb::LedgerCommand command;
    command.mutable_survey()->set_disk(disk);
    command.mutable_survey()->set_turn(Disk(disk).turn());
    command.mutable_survey()->set_last(true);
    pb::LedgerCommand::Survey::Item* item = command.mutable_survey()->add_items();
    item->set_extent(extent_.id.number);
    item->set_random(extent_.id.random);
    return command;
  }
  // All disks confirm what the record says now.
  pb::LedgerCommand CollectedCommand() {
    pb::LedgerCommand command;
    pb::LedgerCommand::Collected::Item* item = command.mutable_collected()->add_items();
    item->set_extent(extent_.id.number);
    item->set_queued(Extent(extent_.id).queued());
    *item->mutable_confirmed() = Extent(extent_.id).copies();
    return command;
  }
  std::vector<Slice> ManySlices(uint32_t count) const {
    std::vector<Slice> slices;
    slices.reserve(count);
    for (uint32_t i = 0; i < count; ++i) slices.push_back({extent_.id, i * 100, 10});
    return slices;
  }
  std::string States() {
    std::string states;
    const pb::ExtentRecord record = Extent(extent_.id);
    for (const pb::Copy& copy : record.copies()) states += "GAdpx"[copy.state()];
    return states;
  }

  const SessionId session_ = OpenSession();
  const Made extent_ = Create(session_);
};

TEST_F(LedgerTest, OnlyTheHolderNamesBytes) {
  const std::vector<Slice> slices = {extent_.Blocks(0, 2)};
  EXPECT_TRUE(Name(session_, slices).ok());
  EXPECT_EQ(Name(OpenSession(), slices).status().code(), StatusCode::kAborted);
  EXPECT_EQ(Name(session_, {{{extent_.id.number, 5}, 0, 1}}).status().code(), StatusCode::kAborted);
  EXPECT_EQ(Name(session_, {{extent_.id, 0, 0}}).status().code(), StatusCode::kInvalidArgument);
  EXPECT_FALSE(Name(session_, {{extent_.id, UINT32_MAX, 2}}).ok());
  Seal(extent_, 2);
  Seal(extent_, 9);
  EXPECT_TRUE(Name(session_, slices).ok());
  EXPECT_EQ(Name(session_, {extent_.Blocks(1, 3)}).status().code(), StatusCode::kInvalidArgument);
  Release(extent_.handle);
  EXPECT_EQ(Name(session_, slices).status().code(), StatusCode::kAborted);
}

TEST_F(LedgerTest, AnEndedSessionCanDoNothing) {
  const pb::SliceList list = *Name(session_, {extent_.Blocks(0, 1)});
  Restart();
  Expire(session_);
  const int64_t revision = store().revision();
  EXPECT_EQ(Name(session_, {extent_.Blocks(1, 2)}).status().code(), StatusCode::kAborted);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).code(), StatusCode::kAborted);
  EXPECT_EQ(Pin(NewHandle(session_), list).code(), StatusCode::kAborted);
  Entry([&](Ledger& ledger) { EXPECT_FALSE(ledger.FindDraft(NewHandle(session_)).ok()); });
  EXPECT_EQ(store().revision(), revision);
  EXPECT_EQ(lessor().count(), 0u);
}

TEST_F(LedgerTest, ACommandThatComesAfterItsReleaseTakesNothing) {
  const Handle late = NewHandle(session_), draft = NewHandle(session_);
  Release(late);
  EXPECT_EQ(Try(CreateCommand(late)).code(), StatusCode::kAborted);
  EXPECT_EQ(Try(CreateCommand(extent_.handle)).code(), StatusCode::kAborted);

  const pb::SliceList list = *Name(session_, {extent_.Blocks(0, 1)});
  Entry([&](Ledger& ledger) {
    EXPECT_EQ(ledger.FindDraft(draft)->count(), 0u);
    ledger.SaveDraft(draft, list);
    EXPECT_EQ(ledger.FindDraft(draft)->id(), list.id());
  });
  Release(draft);
  Release(draft);
  EXPECT_EQ(state().trash_end(), 1u);
  Entry([&](Ledger& ledger) { EXPECT_FALSE(ledger.FindDraft(draft).ok()); });
}

TEST_F(LedgerTest, ATakenDraftOutlivesItsHandle) {
  const Handle draft = NewHandle(session_);
  const pb::SliceList list = *Name(session_, {extent_.Blocks(0, 1)});
  Entry([&](Ledger& ledger) { ledger.SaveDraft(draft, list); });
  Entry([&](Ledger& ledger) { ledger.TakeDraft(draft); });
  Release(draft);
  EXPECT_EQ(state().trash_end(), 0u);
}

TEST_F(LedgerTest, AHeldExtentIsNeverQueued) {
  Drop(*Name(session_, {extent_.Blocks(0, 1)}));
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(state().queued_extents(), 0u);
  EXPECT_EQ(States(), "GGG");
  Release(extent_.handle);
  EXPECT_EQ(States(), "xxx");
  Must(CollectedCommand());
  EXPECT_TRUE(Table('e').empty());
}

TEST_F(LedgerTest, EveryRangeOfALongListIsFound) {
  const std::vector<Slice> all = ManySlices(600);
  pb::SliceList list;
  std::vector<pb::SliceList> heads;
  for (const int count : {1, 3, 1, 123, 1, 127, 300, 44}) {
    const auto from = all.begin() + list.count();
    heads.push_back(list = *Name(session_, {from, from + count}, list));
  }
  EXPECT_EQ(Table('p').size(), 5u);
  for (const pb::SliceList& head : heads) {
    EXPECT_EQ(*ReadSlices(store(), head, {0, head.bytes()}, 1000),
              std::vector(all.begin(), all.begin() + head.count()));
    EXPECT_EQ(head.slices().empty(), head.count() > 4);
  }
  for (uint32_t i = 0; i + 1 < all.size(); ++i) {
    EXPECT_EQ(*ReadSlices(store(), list, {i * 10, 3}, 9),
              (std::vector<Slice>{{extent_.id, i * 100, 3}}));
    EXPECT_EQ(*ReadSlices(store(), list, {i * 10 + 9, 2}, 9),
              (std::vector<Slice>{{extent_.id, i * 100 + 9, 1}, {extent_.id, i * 100 + 100, 1}}));
  }
  EXPECT_EQ(ReadSlices(store(), list, {5, 5000}, 200)->size(), 200u);
  EXPECT_EQ(ReadSlices(store(), list, {1, 6000}, 9).status().code(), StatusCode::kOutOfRange);
  EXPECT_EQ(ReadSlices(store(), list, {2, UINT64_MAX}, 9).status().code(), StatusCode::kOutOfRange);
}

TEST_F(LedgerTest, ACopyKeepsTheBytesUntilAPurgeHasBegun) {
  const pb::SliceList list = *Name(session_, ManySlices(600));
  Release(extent_.handle);
  Drop(list);
  const pb::SliceList copy = *Copy(list, {5, 10});
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 2 + 600 - kSlicesAtOnce);
  EXPECT_EQ(Copy(list, {5990, 10}).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Pin(NewHandle(session_), list).code(), StatusCode::kNotFound);
  Restart();
  EXPECT_TRUE(Purge().ok());
  EXPECT_TRUE(Table('p').empty());
  EXPECT_EQ(state().purged_bytes(), 6000u);
  EXPECT_EQ(States(), "GGG");

  Drop(copy);
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Copy(copy, {0, 1}).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(States(), "xxx");
}

TEST_F(LedgerTest, APinKeepsOnlyItsOwnList) {
  const pb::SliceList pinned = *Name(session_, {extent_.Blocks(0, 1)});
  const Handle first = NewHandle(session_), second = NewHandle(session_);
  EXPECT_TRUE(Pin(first, pinned).ok());
  Drop(*Name(session_, {extent_.Blocks(1, 2)}, pinned));  // it has grown since
  Drop(*Name(session_, {extent_.Blocks(2, 3)}));
  EXPECT_TRUE(Purge().ok());
  EXPECT_TRUE(Pin(second, pinned).ok());
  Release(first);
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 2u);
  Release(second);
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 0u);
  EXPECT_EQ(state().purged_bytes(), state().dropped_bytes());
}

TEST_F(LedgerTest, ABackupHoldsWhatIsDroppedAfterIt) {
  Drop(*Name(session_, {extent_.Blocks(0, 1)}));
  Hold(1, 1000);
  Drop(*Name(session_, {extent_.Blocks(1, 2)}));
  Hold(1, 2000);
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 1u);
  Hold(1, 0);
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 0u);

  for (int i = 1; i <= 100; ++i) Hold(1000 + i, i);
  EXPECT_EQ(state().holds_size(), 64);
  EXPECT_EQ(state().holds(63).until_ms(), 100);
}

TEST_F(LedgerTest, ASavedBackupHoldsOnlyTheListsThatItMayName) {
  const auto make = [&] { return *Name(session_, {extent_.Blocks(0, 1)}); };
  const auto left_after_drop = [&](const pb::SliceList& list) {
    Drop(list);
    EXPECT_TRUE(Purge().ok());
    return Extent(extent_.id).references();
  };
  Hold(1, 1000, /*backup=*/7);
  Hold(1, 1000, /*backup=*/8);
  Saved(7);
  const pb::SliceList named = make();
  EXPECT_EQ(left_after_drop(make()), 2u) << "one is still being saved";
  Saved(8);
  EXPECT_EQ(left_after_drop(named), 2u);
  EXPECT_EQ(left_after_drop(make()), 2u);
  EXPECT_EQ(state().dropped_bytes() - state().holds(0).dropped_bytes(), 2 * named.bytes());
  const pb::SliceList later = make();
  Hold(2, 2000, /*backup=*/9);
  Saved(9);
  EXPECT_EQ(left_after_drop(later), 3u);
  Hold(2, 2000);
  EXPECT_EQ(left_after_drop(make()), 4u) << "an older member never says that it has saved";
  Hold(1, 0);
  Hold(2, 0);
  EXPECT_EQ(left_after_drop(make()), 0u);
  EXPECT_EQ(state().purged_bytes(), state().dropped_bytes());
}

TEST_F(LedgerTest, APurgeOutOfTurnRespectsPinsAndOutlastsItsHold) {
  Hold(1, 1000, /*backup=*/7);
  Saved(7);
  const pb::SliceList pinned = *Name(session_, {extent_.Blocks(0, 1)});
  const Handle pin = NewHandle(session_);
  EXPECT_TRUE(Pin(pin, pinned).ok());
  Drop(pinned);
  Drop(*Name(session_, ManySlices(600)));
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 1 + 600 - kSlicesAtOnce);
  Hold(1, 0);
  Restart();
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 1u);
  Release(pin);
  EXPECT_TRUE(Purge().ok());
  EXPECT_EQ(Extent(extent_.id).references(), 0u);
  EXPECT_EQ(state().trash_begin(), state().trash_end());
}

TEST_F(LedgerTest, NothingIsPurgedOutOfTurnAfterARecovery) {
  Hold(1, 1000, /*backup=*/7);
  Saved(7);
  Drop(*Name(session_, {extent_.Blocks(0, 1)}));
  for (const ClusterId cluster : {ClusterId(), kCluster}) {
    pb::LedgerCommand command;
    command.mutable_resume()->set_cluster(cluster.value);
    Must(command);
    EXPECT_TRUE(Purge().ok());
    EXPECT_EQ(Extent(extent_.id).references(), cluster == kCluster ? 0u : 1u);
  }
}

TEST_F(LedgerTest, TheOnlyMachineGetsAsManyCopiesAsFit) {
  pb::NodeRecord node;
  pb::LedgerState ledger_state;
  const auto nodes = [&] { return NodeRecords(std::vector{node}); };
  const auto plan = [&](bool shares_room = false) {
    return PlanDiskCopies(node, ledger_state, nodes(), 0, shares_room);
  };
  const auto add = [&](uint64_t blocks, uint64_t free_blocks) {
    pb::DiskRecord& disk = *node.add_disks();
    disk.set_id(node.disks_size());
    disk.set_blocks(blocks);
    disk.set_free_bytes(free_blocks * kBlockBytes);
    return plan();
  };
  EXPECT_EQ(add(400, 600), 0u);
  EXPECT_EQ(add(0, 100), 0u);
  EXPECT_EQ(add(0, 1000), 2u);
  node.set_disk_copies(2);
  ledger_state.add_extents(0);
  ledger_state.add_extents(1);
  EXPECT_EQ(add(0, 400), 2u) << "the second copies are not made yet, so their room seems free";
  node.set_disk_copies(0);
  EXPECT_EQ(add(0, 1000), 3u);
  EXPECT_EQ(plan(/*shares_room=*/true), 0u);
  EXPECT_EQ(PlanDiskCopies(node, ledger_state, nodes(), /*chosen=*/1, false), 1u);
  node.set_disk_copies(3);
  ledger_state.Clear();
  node.mutable_disks(0)->set_blocks(1'000'000);
  EXPECT_EQ(plan(), 3u) << "it never falls by itself";
  pb::NodeRecord renamed = node;
  renamed.set_name("restored");
  EXPECT_EQ(PlanDiskCopies(renamed, ledger_state, nodes(), 0, false), 3u);
  renamed.mutable_disks()->RemoveLast();
  EXPECT_EQ(PlanDiskCopies(renamed, ledger_state, nodes(), 3, false), 0u)
      << "there is another machine";
}

TEST_F(LedgerTest, AnotherClusterPurgesNothingUntilItResumes) {
  Drop(*Name(session_, {extent_.Blocks(0, 1)}));
  EXPECT_EQ(Purge(ClusterId(8)).code(), StatusCode::kFailedPrecondition);
  pb::LedgerCommand command;
  command.mutable_start()->set_store_id(2);
  command.mutable_start()->set_secret("other");
  command.mutable_start()->set_cluster(8);
  Must(command);
  EXPECT_EQ(state().secret(), "secret");
  EXPECT_FALSE(Purge(ClusterId(8)).ok());
  command.mutable_resume()->set_cluster(8);
  Must(command);
  EXPECT_TRUE(Purge(ClusterId(8)).ok());
  EXPECT_EQ(Extent(extent_.id).references(), 0u);
}

TEST_F(LedgerTest, ALateConfirmationLeavesTheExtentInTheQueue) {
  Drop(*Name(session_, {extent_.Blocks(0, 1)}));
  Release(extent_.handle);
  const pb::LedgerCommand punched = CollectedCommand();
  EXPECT_TRUE(Purge().ok());
  Must(punched);
  EXPECT_EQ(States(), "xxx");
  EXPECT_EQ(state().queued_extents(), 1u);
}

TEST_F(LedgerTest, ADamagedCopyGoesOnlyAfterItsSuccessor) {
  EXPECT_TRUE(Name(session_, {extent_.Blocks(0, 1)}).ok());
  Must(SurveyCommand(1));
  Must(SurveyCommand(2));
  Damage(extent_.id, 1, 1);
  pb::LedgerCommand begin, end;
  begin.mutable_begin_copy()->set_extent(extent_.id.number);
  begin.mutable_begin_copy()->set_disk(1);
  EXPECT_FALSE(Try(begin).ok());  // it is still written
  Release(extent_.handle);
  EXPECT_EQ(Must(begin).generation(), 2u);
  EXPECT_EQ(Must(begin).generation(), 2u);
  Must(CollectedCommand());
  EXPECT_EQ(States(), "dGGp");

  end.mutable_end_copy()->set_extent(extent_.id.number);
  end.mutable_end_copy()->set_disk(1);
  end.mutable_end_copy()->set_generation(2);
  Must(end);
  EXPECT_FALSE(Try(begin).ok());
  Must(CollectedCommand());
  EXPECT_EQ(States(), "dGGG");  // disk 3 has not shown its files
  Must(SurveyCommand(3));
  Must(CollectedCommand());
  EXPECT_EQ(States(), "xGGG");
  Must(CollectedCommand());
  Damage(extent_.id, 1, 1);
  EXPECT_EQ(States(), "GGG");
  Damage(extent_.id, 1, 2);
  Must(end);
  EXPECT_EQ(States(), "GGd");
}

TEST_F(LedgerTest, NewsOfADiskCountsOnlyInItsTurn) {
  SetDisk(1, pb::DiskRecord::AWAY);
  const pb::LedgerCommand survey = SurveyCommand(1);
  pb::LedgerCommand lost;
  (*lost.mutable_update_disks()->add_disks() = Disk(1)).set_state(pb::DiskRecord::LOST);
  Register(1, 1);
  Must(survey);
  Must(lost);
  EXPECT_EQ(States(), "GGG");
  EXPECT_EQ(Disk(1).state(), pb::DiskRecord::UP);
  EXPECT_NE(Disk(1).surveyed(), Disk(1).turn());
}

TEST_F(LedgerTest, AChainBeginsAtHomeAndAvoidsWhatIsAwayButNotWhatIsFull) {
  EXPECT_EQ(extent_.disks.front(), 1u);
  EXPECT_THAT(extent_.disks, UnorderedElementsAre(1, 2, 3));
  SetDisk(2, pb::DiskRecord::UP, /*full=*/true);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).reason(), Reason::kNoSpace);
  SetDisk(2, pb::DiskRecord::AWAY, /*full=*/true);
  EXPECT_THAT(Create(session_).disks, ElementsAre(1, 3));
  SetDisk(3, pb::DiskRecord::LOST);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).code(), StatusCode::kUnavailable);
}

TEST_F(LedgerTest, AChainPrefersOtherZonesAndDisksThatHaveNotFailed) {
  const auto chain = [&](const std::vector<uint64_t>& avoid) {
    pb::LedgerCommand command = CreateCommand(NewHandle(session_));
    for (const uint64_t disk : avoid) command.mutable_create_extent()->add_avoid(disk);
    return *ChooseChain(command.create_extent(), ReadNodes(store()));
  };
  EXPECT_THAT(chain({1}), UnorderedElementsAre(2, 3));
  EXPECT_THAT(chain({2, 3}), ElementsAre(1, testing::_));
  EXPECT_EQ(chain({1, 2, 3}).size(), 3u);
  for (uint64_t i = 4; i < 9; ++i) Register(i, i, "n2");
  std::set<uint64_t> used;
  for (int i = 0; i < 100; ++i) {
    const std::vector<uint64_t> disks = chain({});
    EXPECT_THAT(disks, UnorderedElementsAre(1, 3, testing::_));
    used.insert(disks.begin(), disks.end());
  }
  EXPECT_EQ(used.size(), 8u);
}

TEST_F(LedgerTest, OfTwoMachinesOneIsEnoughUnlessThatIsForbidden) {
  SetDisk(3, pb::DiskRecord::REMOVED);
  EXPECT_THAT(Create(session_).disks, ElementsAre(1, 2));
  SetDisk(2, pb::DiskRecord::AWAY);
  EXPECT_THAT(Create(session_).disks, ElementsAre(1));
  pb::LedgerCommand command = CreateCommand(NewHandle(session_));
  command.mutable_create_extent()->set_never_alone(true);
  EXPECT_EQ(Try(command).code(), StatusCode::kUnavailable);
  SetDisk(2, pb::DiskRecord::REMOVED);
  EXPECT_TRUE(Try(command).ok());
}

TEST_F(LedgerTest, ATenantSharesOnlyBytesThatTheOtherStillOwns) {
  pb::LedgerCommand claim, share, disclaim;
  claim.mutable_claim()->set_session(extent_.handle.session.value);
  claim.mutable_claim()->set_tenant(5);
  SetSlice(extent_.Blocks(0, 2), claim.mutable_claim()->add_slices());
  const uint64_t segment = Must(claim).segment();
  Release(extent_.handle);

  share.mutable_claim()->set_tenant(6);
  share.mutable_claim()->set_owner(5);
  share.mutable_claim()->add_shared(segment);
  SetSlice(extent_.Blocks(1, 3), share.mutable_claim()->add_slices());
  EXPECT_FALSE(Try(share).ok());
  SetSlice(extent_.Blocks(1, 2), share.mutable_claim()->mutable_slices(0));
  EXPECT_GT(Must(share).segment(), segment);

  disclaim.mutable_disclaim()->set_tenant(5);
  disclaim.mutable_disclaim()->add_segments(segment);
  Must(disclaim);
  EXPECT_EQ(Try(share).code(), StatusCode::kNotFound);
  EXPECT_EQ(Purge(), OkStatus());
  EXPECT_EQ(Extent(extent_.id).references(), 1u);
}

TEST_F(LedgerTest, ATenantOwnsSegmentsAndGetsThemBackOnlyWhileTheStoreIsFrozen) {
  pb::LedgerCommand claim, disclaim, reclaim;
  claim.mutable_claim()->set_session(extent_.handle.session.value);
  claim.mutable_claim()->set_tenant(5);
  claim.mutable_claim()->set_above(1000);
  SetSlice(extent_.Blocks(0, 2), claim.mutable_claim()->add_slices());
  SetSlice(extent_.Blocks(2, 3), claim.mutable_claim()->add_slices());
  EXPECT_EQ(Must(claim).segment(), 1001u);
  Release(extent_.handle);
  EXPECT_EQ(Try(claim).code(), StatusCode::kAborted);

  disclaim.mutable_disclaim()->set_tenant(5);
  disclaim.mutable_disclaim()->add_segments(1002);
  Must(disclaim);
  Must(disclaim);
  EXPECT_EQ(Table('o').size(), 1u);
  EXPECT_EQ(Table('t').size(), 1u);

  reclaim.mutable_reclaim()->set_cluster(kCluster.value);
  reclaim.mutable_reclaim()->set_tenant(5);
  reclaim.mutable_reclaim()->add_segments(1001);
  reclaim.mutable_reclaim()->add_segments(2000);
  *reclaim.mutable_reclaim()->mutable_slices() = claim.claim().slices();
  Must(reclaim);
  EXPECT_EQ(Table('o').size(), 1u);
  EXPECT_GE(state().last_id(), 2000u);
  reclaim.mutable_reclaim()->set_cluster(kCluster.value + 1);
  Must(reclaim);
  EXPECT_EQ(Purge(), OkStatus());
  EXPECT_EQ(Table('o').size(), 2u);
  EXPECT_EQ(Extent(extent_.id).references(), 2u);
}

}  // namespace cairn::objects::ledger_test
