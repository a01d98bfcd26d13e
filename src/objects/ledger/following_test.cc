#include "src/objects/ledger/following.h"

#include <gtest/gtest.h>

#include "src/objects/ledger/ledger_harness.h"

namespace cairn::objects::following_test {

using Keys = std::map<std::string, std::string>;

class FollowingTest : public ::testing::Test {
 protected:
  static Keys KeysOf(LedgerHarness& ledger) {
    Keys keys;
    for (const char table : std::string("aehnoprt")) keys.merge(ledger.Table(table));
    return keys;
  }
  Result<std::string> Send(const follow::Command& step) {
    return standby_.Apply(follow::Encode(step));
  }

  // Sends the source's changes since the last turn, one in each entry. Returns the turn.
  uint64_t Feed(bool all = false) {
    const std::string from = all ? "" : std::to_string(turns_);
    ++turns_;
    EXPECT_TRUE(Send(follow::Begin{turns_, from, std::to_string(turns_)}).ok());
    const Keys now = KeysOf(source_);
    std::map<std::string, std::optional<std::string>> changes(now.begin(), now.end());
    for (const auto& [key, value] : all ? Keys() : sent_) {
      if (changes[key] == value) changes.erase(key);
    }
    for (const auto& change : changes) EXPECT_TRUE(Send(follow::Keys{turns_, {change}}).ok());
    sent_ = now;
    return turns_;
  }
  follow::Finish FinishOf(uint64_t turn, uint64_t hold) {
    return {turn,
            {{std::string(kLedgerStateRecord), source_.state().SerializeAsString()}},
            hold,
            maker_.value};
  }
  void Finish(uint64_t turn, uint64_t hold = 0) {
    while (!Send(FinishOf(turn, hold))->empty()) {
    }
    standby_.CheckAccounting();
    for (const char table : std::string("nopt"))
      EXPECT_EQ(standby_.Table(table), source_.Table(table));
    EXPECT_EQ(ReferencesOf(standby_), ReferencesOf(source_));
  }
  // With those that are set aside.
  static Keys ReferencesOf(LedgerHarness& ledger) {
    Keys keys = ledger.Table('r');
    for (const auto& [key, value] : ledger.Table('a'))
      EXPECT_TRUE(keys.emplace("Lr" + key.substr(2), value).second);
    return keys;
  }
  void Hold(uint64_t id) {
    pb::LedgerCommand command;
    command.mutable_hold()->set_id(id);
    command.mutable_hold()->set_until_ms(1000);
    source_.Must(command);
  }
  void Promote() {
    ASSERT_TRUE(Send(follow::Seal{std::to_string(turns_)}).ok());
    ASSERT_TRUE(Send(follow::End{}).ok());
  }

  void Refill(ExtentId extent, uint64_t disk) {
    pb::LedgerCommand survey, begin, end;
    survey.mutable_survey()->set_disk(disk);
    survey.mutable_survey()->set_turn(standby_.Disk(disk).turn());
    survey.mutable_survey()->set_last(true);
    standby_.Must(survey);
    begin.mutable_begin_copy()->set_extent(extent.number);
    begin.mutable_begin_copy()->set_disk(disk);
    end.mutable_end_copy()->set_extent(extent.number);
    end.mutable_end_copy()->set_disk(disk);
    end.mutable_end_copy()->set_generation(standby_.Must(begin).generation());
    standby_.Must(end);
  }
  uint32_t Good(ExtentId extent) { return GoodCopies(standby_.Extent(extent)); }
  static void Delete(LedgerHarness& ledger, const pb::SliceList& list) {
    ledger.Drop(list);
    Purge(ledger);
  }
  // One command's worth.
  static void Purge(LedgerHarness& ledger) {
    pb::LedgerCommand purge;
    purge.mutable_purge()->set_cluster(LedgerHarness::kCluster.value);
    purge.mutable_purge()->set_trash_end(UINT64_MAX);
    ledger.Must(purge);
  }

  LedgerHarness source_, standby_;
  const SessionId session_ = source_.OpenSession();
  const LedgerHarness::Made made_ = source_.Create(session_);
  const pb::SliceList first_ = *source_.Name(session_, {made_.Blocks(0, 2)});
  Keys sent_;
  uint64_t turns_ = 0;
  ClusterId maker_ = LedgerHarness::kCluster;  // of the backups
};

TEST_F(FollowingTest, AnExtentIsRefilledAgainOnlyWhileItGrows) {
  Finish(Feed(/*all=*/true));
  EXPECT_EQ(standby_.state().extents(0), 1u);
  for (uint32_t block = 2; block < 10; ++block) {
    Refill(made_.id, 1 + block % 3);
    ASSERT_TRUE(source_.Name(session_, {made_.Blocks(block, block + 1)}).ok());
    if (block == 9) source_.Release(made_.handle);
    Finish(Feed());
    EXPECT_EQ(Good(made_.id), 0u);
    EXPECT_EQ(ReadableCopies(standby_.Extent(made_.id)).size(), 1u) << "old copies do not pile up";
  }
  Refill(made_.id, 1);
  ASSERT_TRUE(source_.Copy(first_, {0, 100}).ok());
  Finish(Feed());
  EXPECT_EQ(Good(made_.id), 1u);
}

TEST_F(FollowingTest, TheCommandsAndTheRecordOfFormat6KeepTheirBytesAndTheirEffect) {
  EXPECT_EQ(codec::Encode(follow::Finish{1, {}}), std::string("\1\0\0\0\0\0\0\0\0", 9));
  const std::string idle(14, '\0');
  EXPECT_EQ(codec::Encode(follow::Record()), idle);
  EXPECT_TRUE(codec::Parse<follow::Record>(idle));
  source_.Drop(first_);
  Hold(1);
  maker_ = ClusterId();
  Finish(Feed(/*all=*/true));
  EXPECT_TRUE(standby_.Table('a').empty());
  EXPECT_EQ(standby_.state().holds_size(), 1);
}

TEST_F(FollowingTest, NoReferenceGoesBeforeAllNewOnesHaveCome) {
  source_.Release(made_.handle);
  Finish(Feed(/*all=*/true));
  Refill(made_.id, 1);
  const pb::SliceList copy = *source_.Copy(first_, {0, first_.bytes()});
  Delete(source_, first_);
  const uint64_t turn = Feed();
  EXPECT_EQ(standby_.Table('r').size(), 2u);
  Finish(turn);
  EXPECT_EQ(Good(made_.id), 1u);
  Delete(source_, copy);
  Finish(Feed());
  EXPECT_TRUE(IsDead(standby_.Extent(made_.id)));
}

TEST_F(FollowingTest, AFormerSiteKeepsItsCopiesButNotWhatNoBackupHad) {
  const SessionId own = standby_.OpenSession();
  const LedgerHarness::Made same = standby_.Create(own);
  ASSERT_EQ(same.id, made_.id);
  ASSERT_TRUE(standby_.Name(own, {same.Blocks(0, 2)}).ok());
  const LedgerHarness::Made lost = standby_.Create(own);
  ASSERT_TRUE(standby_.Name(own, {lost.Blocks(0, 1), same.Blocks(2, 3)}).ok());
  Finish(Feed(/*all=*/true));
  EXPECT_EQ(Good(made_.id), 3u);
  EXPECT_TRUE(IsDead(standby_.Extent(lost.id)));
  EXPECT_TRUE(standby_.Table('h').empty());
  EXPECT_EQ(standby_.lessor().count(), 0u);
}

TEST_F(FollowingTest, CopiesOfOtherBytesUnderTheSameNumberDoNotCount) {
  const SessionId own = standby_.OpenSession();
  (void)standby_.NewHandle(own);
  const LedgerHarness::Made other = standby_.Create(own);
  ASSERT_EQ(other.id.number, made_.id.number);
  ASSERT_TRUE(standby_.Name(own, {other.Blocks(0, 2)}).ok());
  Finish(Feed(/*all=*/true));
  EXPECT_EQ(standby_.Extent(made_.id).random(), made_.id.random);
  EXPECT_EQ(standby_.Extent(made_.id).copies_size(), 0);
}

TEST_F(FollowingTest, AnotherMemberGoesOnWithATurnOrReplacesEverything) {
  Finish(Feed(/*all=*/true));
  Delete(source_, first_);
  const pb::SliceList second = *source_.Name(session_, {made_.Blocks(2, 3)});
  const uint64_t turn = Feed();
  standby_.Restart();
  EXPECT_EQ(Send(follow::Begin{7, "1", "3"}).status().code(), StatusCode::kAborted);
  EXPECT_FALSE(Send(follow::Begin{7, "1", "2"})->empty());
  EXPECT_EQ(Send(follow::Finish{turn, {}}).status().code(), StatusCode::kAborted);
  Delete(source_, second);
  ASSERT_TRUE(source_.Name(session_, {made_.Blocks(3, 4)}).ok());
  Finish(Feed(/*all=*/true));
  EXPECT_TRUE(standby_.Table('f').empty());
}

TEST_F(FollowingTest, NoBytesAreAskedForTheTrashFromBeforeTheBackupsHold) {
  const LedgerHarness::Made later = source_.Create(session_);
  const pb::SliceList held = *source_.Name(session_, {later.Blocks(0, 1)});
  Hold(1);
  source_.Drop(first_);
  Hold(2);
  source_.Drop(held);
  Hold(3);
  Finish(Feed(/*all=*/true), /*hold=*/2);
  EXPECT_TRUE(IsDead(standby_.Extent(made_.id)));
  EXPECT_EQ(standby_.Extent(later.id).references(), 1u) << "a saved file system may name it";
  EXPECT_EQ(standby_.state().extents(0), 1u);
  Finish(Feed(), /*hold=*/3);
  EXPECT_EQ(standby_.state().extents(0), 0u);

  EXPECT_EQ(Send(FinishOf(Feed(), /*hold=*/1)).status().code(), StatusCode::kFailedPrecondition);
  Finish(Feed(/*all=*/true), /*hold=*/1);
  EXPECT_EQ(standby_.state().extents(0), 2u);
}

TEST_F(FollowingTest, TheTrashOfAFrozenSiteCounts) {
  source_.Drop(first_);
  maker_ = ClusterId(8);
  Finish(Feed(/*all=*/true));
  EXPECT_EQ(standby_.state().extents(0), 1u);
}

TEST_F(FollowingTest, AnExtentIsRefilledIfItsTrashIsNamedAgain) {
  const pb::SliceList stays = *source_.Name(session_, {made_.Blocks(2, 3)});
  source_.Release(made_.handle);
  source_.Drop(first_);
  Finish(Feed(/*all=*/true));
  Refill(made_.id, 1);
  const pb::SliceList copy = *source_.Copy(first_, {0, 100});
  Purge(source_);
  Finish(Feed());
  EXPECT_EQ(Good(made_.id), 0u);

  Refill(made_.id, 2);
  source_.Drop(stays);
  source_.Drop(copy);
  Finish(Feed());
  EXPECT_TRUE(IsDead(standby_.Extent(made_.id)));
  ASSERT_TRUE(source_.Copy(stays, {0, 100}).ok());
  Finish(Feed());
  EXPECT_EQ(standby_.state().extents(0), 1u);
}

TEST_F(FollowingTest, APromotedSitePurgesAtOnceWhatWasSetAsideAndWhatWasHeld) {
  pb::SliceList paged;
  for (int i = 0; i < 40; ++i)
    paged = *source_.Name(session_, std::vector(100, made_.Blocks(2, 3)), paged);
  source_.Drop(paged);
  Purge(source_);
  ASSERT_GT(source_.state().purged_slices(), 0u);
  Hold(1);
  source_.Drop(first_);
  Finish(Feed(/*all=*/true), /*hold=*/1);
  EXPECT_EQ(standby_.Extent(made_.id).references(), 1u);
  Promote();
  for (int i = 0; i < 40; ++i) Purge(standby_);
  standby_.CheckAccounting();
  EXPECT_EQ(standby_.state().named_bytes(), 0u);
  EXPECT_TRUE(ReferencesOf(standby_).empty());
}

TEST_F(FollowingTest, TheFenceLetsOnlyUpkeepPassAndTheSealNothing) {
  pb::LedgerCommand hold, open;
  hold.mutable_hold()->set_id(1);
  open.mutable_open_session()->set_ttl_seconds(1);
  const pb::LedgerCommand damage = DamageCommand({made_.id, 1}, DiskId(1));
  const auto passes = [this](const pb::LedgerCommand& command) {
    return LedgerPassesFence(standby_.store(), kLedgerCommand, command.SerializeAsString());
  };
  EXPECT_TRUE(passes(hold)) << "a hand-over makes a backup";
  EXPECT_FALSE(passes(open));
  Finish(Feed(/*all=*/true));
  EXPECT_FALSE(passes(hold));
  EXPECT_TRUE(passes(damage));
  EXPECT_FALSE(Send(follow::Seal{"0"}).ok());
  ASSERT_TRUE(Send(follow::Seal{"1"}).ok());
  EXPECT_FALSE(passes(damage));
  EXPECT_FALSE(Send(follow::Begin{9, "", "2"}).ok());
  ASSERT_TRUE(Send(follow::End{1000}).ok());
  EXPECT_GT(standby_.OpenSession().value, source_.state().last_id() + 1000);
}

}  // namespace cairn::objects::following_test
