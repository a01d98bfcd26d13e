// The keeper with a real lessor and store in simulated time. The test plays the log.
#include "src/store/lease/keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/store/lease/expiry_order.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::lease::keeper_test {
namespace {

using env::milliseconds;
using env::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class KeeperTest : public ::testing::Test, public KeeperLog {
 protected:
  KeeperTest() { Make(); }
  ~KeeperTest() override { keeper.reset(); }
  void Make() {
    lessor = std::make_unique<Lessor>(harness.store());
    EXPECT_TRUE(lessor->Load().ok());
    keeper = std::make_unique<Keeper>(*harness.host().process(), *lessor, *this, options);
  }

  struct Entry {
    EntryKind kind;
    std::string body;
    Done done;
  };
  void Propose(EntryKind kind, const std::string& body, env::Time, Done done) override {
    log.push_back({kind, body, std::move(done)});
    size_t in_flight = 0;
    for (const Entry& entry : log) {
      if (entry.kind == EntryKind::kExpire) in_flight += DecodeExpire(entry.body)->ids.size();
    }
    most_in_flight = std::max(most_in_flight, in_flight);
    if (commits) harness.host().process()->Post([this] { Commit(); });
  }
  Progress progress() const override { return applied_to; }
  // Applies the oldest proposal as an entry of term `in_term`, as LeaseApplier does.
  void Commit(uint64_t in_term = 0) {
    ASSERT_FALSE(log.empty());
    Entry entry = std::move(log.front());
    log.pop_front();
    bool counts = false;
    mvcc::WriteTxn& txn = harness.store().Begin(harness.next());
    if (entry.kind == EntryKind::kExpire) {
      const auto expire = DecodeExpire(entry.body);
      counts = in_term == 0 || expire->term == Term(in_term);
      sizes.push_back(expire->ids.size());
      ended.insert(ended.end(), expire->ids.begin(), expire->ids.end());
      for (const int64_t id : expire->ids) {
        EXPECT_TRUE(!counts || lessor->Remove(txn, id).ok());
      }
    } else {
      const auto checkpoint = DecodeCheckpoint(entry.body);
      counts = in_term == 0 || checkpoint->term == Term(in_term);
      for (const Checkpoint::Item& item : checkpoint->items) {
        if (!counts || lessor->IsAbsent(item.id, checkpoint->decided_at)) continue;
        lessor->Checkpoint(txn, item.id, item.remaining);
      }
    }
    txn.Commit();
    entry.done(counts ? OkStatus() : Status(StatusCode::kFailedPrecondition, "of another term"));
  }
  void Fail() {
    Entry entry = std::move(log.front());
    log.pop_front();
    entry.done(Status::OutcomeUnknown(StatusCode::kUnavailable, "lost"));
  }
  void Grant(int64_t id, int64_t ttl) {
    mvcc::WriteTxn& txn = harness.store().Begin(harness.next());
    ASSERT_TRUE(lessor->Grant(txn, id, ttl).ok());
    txn.Commit();
  }
  void Revoke(int64_t id) {
    mvcc::WriteTxn& txn = harness.store().Begin(harness.next());
    ASSERT_TRUE(*lessor->Remove(txn, id));
    txn.Commit();
  }
  void Lead(uint64_t new_term) {
    term = Term(new_term);
    keeper->Handle(term, Encode(Query{}), [](const Result<std::string>&) {});
  }
  void KeepAlive(int64_t id) {
    keeper->Handle(term, Encode(Query{command::QueryKind::kKeepAlive, id}),
                   [this](Result<std::string> answer) {
                     answers.push_back(answer.ok() ? *DecodeKeepAliveAnswer(*answer) : -1);
                   });
  }
  TimeToLive LookUp(int64_t id) {
    TimeToLive found;
    keeper->Handle(term, Encode(Query{command::QueryKind::kTimeToLive, id}),
                   [&](Result<std::string> answer) { found = *DecodeTimeToLive(*answer); });
    return found;
  }
  void Pass(env::Duration time) { harness.world().RunFor(time); }
  bool Alive(int64_t id) { return lessor->Find(id).has_value(); }
  // The time until the lease is gone, in milliseconds. 0 if it does not end within `bound`.
  int64_t GoneAfter(int64_t id, env::Duration bound = seconds(100'000)) {
    const env::Time from = harness.world().now();
    const bool gone = harness.world().RunUntil(from + bound, [&] { return !Alive(id); });
    return gone ? (harness.world().now() - from) / milliseconds(1) : 0;
  }

  KeeperOptions options;
  mvcc::StoreHarness harness{1};
  std::unique_ptr<Lessor> lessor;
  std::unique_ptr<Keeper> keeper;
  std::deque<Entry> log;
  Progress applied_to;
  std::vector<size_t> sizes;
  std::vector<int64_t> ended;  // in the order of the entries
  size_t most_in_flight = 0;   // leases whose end was proposed and not yet applied
  bool commits = true;
  Term term;
  std::vector<int64_t> answers;
};

// Expects that the lease ends after `ttl_ms`, but not much later.
#define EXPECT_ENDS_AFTER(gone, ttl_ms)                  \
  do {                                                   \
    const int64_t gone_ms = (gone);                      \
    EXPECT_GE(gone_ms, (ttl_ms));                        \
    EXPECT_LE(gone_ms, (ttl_ms) + (ttl_ms) / 1000 + 60); \
  } while (false)

TEST_F(KeeperTest, ListsTheLeaseFirstThatEndsNext) {
  const auto listed = [this](size_t run) {
    ExpiryOrder order(*lessor, *keeper);
    const std::vector<int64_t> ids = lessor->Ids();
    for (size_t i = 0; i < ids.size(); i += run) {
      order.Add(std::span(ids).subspan(i, std::min(run, ids.size() - i)));
    }
    std::vector<int64_t> in_order;
    while (const auto id = order.Next()) in_order.push_back(*id);
    return in_order;
  };
  EXPECT_THAT(listed(1), IsEmpty());
  const std::vector<std::pair<int64_t, int64_t>> granted = {{9, 60}, {2, 50}, {5, 70}, {4, 10}};
  for (const auto& [id, ttl] : granted) Grant(id, ttl);
  EXPECT_THAT(listed(3), ElementsAre(9, 2, 5, 4)) << "it does not lead";
  Lead(1);
  Pass(seconds(1));
  for (const size_t run : {size_t{1}, size_t{2}, size_t{10}})
    EXPECT_THAT(listed(run), ElementsAre(4, 2, 9, 5));
  Pass(seconds(5));
  KeepAlive(4);
  KeepAlive(2);
  EXPECT_THAT(listed(2), ElementsAre(4, 2, 9, 5));
  Grant(7, 58);
  Pass(seconds(30));
  KeepAlive(2);
  EXPECT_THAT(listed(2), ElementsAre(9, 7, 5, 2)) << "4 has ended";
}

TEST_F(KeeperTest, ALeaseEndsAfterItsTimeAndSoonAfter) {
  Lead(1);
  Grant(1, 2);
  Grant(2, 30);
  EXPECT_ENDS_AFTER(GoneAfter(1), 2000);
  EXPECT_TRUE(Alive(2));
  Grant(3, 10);
  EXPECT_ENDS_AFTER(GoneAfter(3), 10'000);
  EXPECT_TRUE(Alive(2));
  EXPECT_GT(GoneAfter(2), 17'900);
  EXPECT_EQ(keeper->stats().expired, 3u);
}

// Entries committed before a keep-alive take longer to apply than the lease lives.
TEST_F(KeeperTest, TimeBeginsAnewWhenTheLeaderIsConfirmedNotWhenItCanAnswer) {
  Grant(2, 3);
  Lead(1);
  Grant(1, 3);
  const std::string keep = Encode(Query{command::QueryKind::kKeepAlive, 1});
  for (int i = 0; i < 10; ++i) {
    Pass(seconds(1));
    keeper->OnDelayedQuery(term, keep);
  }
  EXPECT_TRUE(Alive(1));
  EXPECT_FALSE(Alive(2));
  EXPECT_THAT(answers, IsEmpty());
  keeper->OnDelayedQuery(Term(2), keep);  // the keeper does not keep time in this term
  keeper->OnDelayedQuery(term, Encode(Query{command::QueryKind::kTimeToLive, 1}));
  keeper->OnDelayedQuery(term, Encode(Query{command::QueryKind::kKeepAlive, 99}));
  keeper->OnDelayedQuery(term, "nonsense");
  EXPECT_ENDS_AFTER(GoneAfter(1), 3000);
}

TEST_F(KeeperTest, ALeaseWhoseEndIsProposedIsNotGivenBackByAQuestionThatWaits) {
  commits = false;
  Lead(1);
  Grant(1, 2);
  Pass(seconds(3));
  ASSERT_THAT(log, SizeIs(1));
  keeper->OnDelayedQuery(term, Encode(Query{command::QueryKind::kKeepAlive, 1}));
  KeepAlive(1);
  EXPECT_THAT(answers, IsEmpty());
  Commit();
  EXPECT_THAT(answers, ElementsAre(0));
}

// The end of a lease could not be proposed. Meanwhile the lease is revoked and its id is granted
// again: the new lease has its own time.
TEST_F(KeeperTest, ALeaseGrantedAgainDoesNotEndForTheOneBefore) {
  commits = false;
  Lead(1);
  Grant(7, 2);
  Pass(milliseconds(2100));
  ASSERT_THAT(log, SizeIs(1));
  Fail();
  Revoke(7);
  Grant(7, 60);
  Pass(seconds(10));
  EXPECT_THAT(log, IsEmpty());
  commits = true;
  EXPECT_ENDS_AFTER(GoneAfter(7), 50'000);
}

TEST_F(KeeperTest, OnlyALeaderKeepsTime) {
  Grant(1, 2);
  Pass(seconds(100));
  EXPECT_TRUE(Alive(1));
  EXPECT_THAT(log, IsEmpty());
  Lead(1);
  keeper->OnRole(std::nullopt);
  Pass(seconds(100));
  EXPECT_TRUE(Alive(1));
  EXPECT_THAT(log, IsEmpty());
}

TEST_F(KeeperTest, KeepAliveBeginsTheTimeAnew) {
  Lead(1);
  Grant(1, 10);
  for (int i = 0; i < 20; ++i) {
    Pass(milliseconds(3300));
    KeepAlive(1);
    EXPECT_EQ(LookUp(1).remaining, 10);
  }
  EXPECT_THAT(answers, SizeIs(20));
  EXPECT_EQ(answers.back(), 10);
  EXPECT_EQ(keeper->stats().checkpointed, 0u) << "a lease that is kept alive costs the log nothing";
  EXPECT_ENDS_AFTER(GoneAfter(1), 10'000);
  KeepAlive(1);
  EXPECT_EQ(answers.back(), 0);
  EXPECT_EQ(LookUp(1).granted, 0);
}

TEST_F(KeeperTest, LookUpTellsTime) {
  Lead(1);
  Grant(1, 60);
  Pass(milliseconds(20'500));
  const TimeToLive found = LookUp(1);
  EXPECT_EQ(found.granted, 60);
  EXPECT_EQ(found.remaining, 39);
}

TEST_F(KeeperTest, ANewLeaderNeitherShortensALeaseNorStartsItAgain) {
  Grant(1, 1000);
  Lead(1);
  Pass(seconds(910));
  EXPECT_EQ(lessor->Find(1)->remaining, 100) << "checkpointed three times";
  keeper->OnRole(std::nullopt);
  Pass(seconds(50));
  Lead(2);
  const int64_t gone = GoneAfter(1);
  EXPECT_GE(gone, 40'000) << "never early";
  EXPECT_LE(gone, 102'000) << "and later by no more than what was not checkpointed";
}

TEST_F(KeeperTest, LeadersThatFollowEachOtherDoNotKeepALeaseForEver) {
  Grant(1, 100);
  int64_t total = 0;
  // Each one leads for a little more than half of the TTL.
  for (uint64_t t = 1; Alive(1) && t < 30; ++t) {
    Lead(t);
    Pass(seconds(52));
    total += 52;
    keeper->OnRole(std::nullopt);
  }
  EXPECT_FALSE(Alive(1));
  EXPECT_GE(total, 100);
  EXPECT_LE(total, 210);
}

// If the period divides the TTL, the last checkpoint would come just before the end.
TEST_F(KeeperTest, NoLeaseIsCheckpointedOnlyToEnd) {
  Lead(1);
  Grant(1, 5);
  Grant(2, 10);
  Grant(3, 40);
  Pass(seconds(60));
  EXPECT_EQ(lessor->count(), 0u);
  EXPECT_EQ(keeper->stats().checkpointed, 2u) << "in the middle of the longer ones' time";
}

TEST_F(KeeperTest, AKeepAliveOfACheckpointedLeaseIsAnsweredOnceTheLogKnows) {
  Lead(1);
  Grant(1, 100);
  Pass(seconds(60));
  ASSERT_EQ(lessor->Find(1)->remaining, 50);
  commits = false;
  KeepAlive(1);
  KeepAlive(1);
  Pass(seconds(1));
  EXPECT_THAT(answers, IsEmpty());
  ASSERT_THAT(log, SizeIs(1)) << "both with one entry";
  Commit();
  EXPECT_THAT(answers, ElementsAre(100, 100));
  EXPECT_EQ(lessor->Find(1)->remaining, 0);
  KeepAlive(1);
  EXPECT_THAT(answers, SizeIs(3)) << "and the next at once";
  keeper->OnRole(std::nullopt);
  commits = true;
  Lead(2);
  EXPECT_GE(GoneAfter(1), 100'000);
}

TEST_F(KeeperTest, ACheckpointThatIsUnderWayCountsAsWell) {
  Lead(1);
  Grant(1, 100);
  commits = false;
  Pass(seconds(55));
  ASSERT_THAT(log, SizeIs(1));
  KeepAlive(1);
  Pass(seconds(1));
  EXPECT_THAT(answers, IsEmpty()) << "it would be applied after the answer and shorten the lease";
  ASSERT_THAT(log, SizeIs(2));
  Commit();
  EXPECT_THAT(answers, IsEmpty());
  Commit();
  EXPECT_THAT(answers, ElementsAre(100));
  EXPECT_EQ(lessor->Find(1)->remaining, 0);
}

// A lease is getting its whole TTL back when it is revoked and its id is granted again. The log
// learns the new lease's whole TTL only from another entry.
TEST_F(KeeperTest, AKeepAliveOfALeaseGrantedAgainWaitsForItsOwnEntry) {
  Lead(1);
  Grant(7, 100);
  Pass(seconds(60));
  ASSERT_EQ(lessor->Find(7)->remaining, 50);
  commits = false;
  KeepAlive(7);
  Pass(seconds(1));
  ASSERT_THAT(log, SizeIs(1));
  Revoke(7);
  EXPECT_THAT(answers, ElementsAre(0));
  Grant(7, 100);
  Pass(seconds(55));
  ASSERT_THAT(log, SizeIs(2)) << "a checkpoint of the new one";
  KeepAlive(7);
  Pass(seconds(1));
  ASSERT_THAT(log, SizeIs(3));
  Commit();
  EXPECT_THAT(answers, ElementsAre(0));
  Commit();
  EXPECT_EQ(lessor->Find(7)->remaining, 50);
  EXPECT_THAT(answers, ElementsAre(0));
  Commit();
  EXPECT_EQ(lessor->Find(7)->remaining, 0);
  EXPECT_THAT(answers, ElementsAre(0, 100));
}

TEST_F(KeeperTest, AKeepAliveWhoseEntryFailedIsNotAnswered) {
  Lead(1);
  Grant(1, 100);
  Pass(seconds(60));
  commits = false;
  KeepAlive(1);
  Pass(seconds(1));
  Fail();
  EXPECT_THAT(answers, IsEmpty());
  KeepAlive(1);  // the client asks again
  Pass(seconds(1));
  Commit();
  EXPECT_THAT(answers, ElementsAre(100));
}

TEST_F(KeeperTest, ALeaseWhoseEndIsProposedIsNotKeptAlive) {
  Lead(1);
  Grant(1, 5);
  Grant(2, 5);
  commits = false;
  Pass(seconds(6));
  ASSERT_THAT(log, SizeIs(1));
  KeepAlive(1);
  EXPECT_EQ(LookUp(1).remaining, 0);
  Pass(seconds(1));
  EXPECT_THAT(answers, IsEmpty());
  Commit();
  EXPECT_THAT(answers, ElementsAre(0));
  EXPECT_FALSE(Alive(2));
}

TEST_F(KeeperTest, AnEndThatFailedIsProposedAgainAndNeverTakenBack) {
  Lead(1);
  Grant(1, 5);
  commits = false;
  Pass(seconds(6));
  Fail();  // It may have failed, but it may also still be applied.
  KeepAlive(1);
  EXPECT_THAT(answers, IsEmpty());
  Pass(seconds(1));
  ASSERT_THAT(log, SizeIs(1));
  Commit();
  EXPECT_THAT(answers, ElementsAre(0));
}

TEST_F(KeeperTest, AnEndThatFailedIsNotProposedForALeaseOfTheSameIdGrantedSince) {
  Lead(1);
  Grant(1, 5);
  Grant(2, 5);
  Grant(3, 5);
  commits = false;
  Pass(seconds(6));
  Fail();
  Revoke(1);
  Grant(1, 60);
  Revoke(2);
  Pass(seconds(1));
  ASSERT_THAT(log, SizeIs(1));
  EXPECT_THAT(DecodeExpire(log.front().body)->ids, ElementsAre(3));
  commits = true;
  Commit();
  EXPECT_ENDS_AFTER(GoneAfter(1), 59'000);
}

TEST_F(KeeperTest, WhatAnOldLeaderDecidedDoesNotCountForTheNext) {
  Lead(1);
  Grant(1, 5);
  commits = false;
  Pass(seconds(6));
  ASSERT_THAT(log, SizeIs(1));
  KeepAlive(1);
  keeper->OnRole(std::nullopt);
  Lead(2);
  KeepAlive(1);
  EXPECT_THAT(answers, ElementsAre(5)) << "the new leader has promised it";
  Commit(2);
  EXPECT_TRUE(Alive(1));
  EXPECT_THAT(answers, SizeIs(1)) << "who waited at the old leader asks the new one";
  commits = true;
  EXPECT_ENDS_AFTER(GoneAfter(1), 5000);
}

TEST_F(KeeperTest, RevokedAndGrantedAgainIsAnotherLease) {
  Lead(1);
  for (int i = 0; i < 1000; ++i) {
    Grant(1, 3600);
    Revoke(1);
    Grant(2 + i, 7200);
    Revoke(2 + i);
  }
  Grant(1, 5);
  EXPECT_ENDS_AFTER(GoneAfter(1), 5000);
  Grant(1, 10);
  EXPECT_ENDS_AFTER(GoneAfter(1), 10'000);
}

TEST_F(KeeperTest, EndlessLeasesDoNotEnd) {
  Lead(1);
  Grant(1, kMaxTtl);
  Pass(seconds(30'000));
  KeepAlive(1);
  EXPECT_THAT(answers, ElementsAre(kMaxTtl));
  EXPECT_EQ(LookUp(1).remaining, kMaxTtl);
  keeper->OnRole(std::nullopt);
  Lead(2);
  Pass(seconds(30'000));
  EXPECT_TRUE(Alive(1));
}

TEST_F(KeeperTest, ManyThatEndTogetherGoInBoundedSteps) {
  options.max_in_flight_weight = 5000;
  keeper.reset();
  lessor.reset();
  Make();
  for (int64_t id = 1; id <= 20'000; ++id) Grant(id, 5);
  for (int k = 0; k < 5000; ++k) harness.Put("k" + std::to_string(k), "", 7);
  Lead(1);
  const env::Time end = harness.world().now() + seconds(6) + milliseconds(5);
  Pass(end - harness.world().now());
  EXPECT_EQ(lessor->count(), 20'000u);
  Pass(seconds(1));
  EXPECT_EQ(lessor->count(), 0u);
  EXPECT_LE(most_in_flight, options.max_in_flight_weight + options.max_entry_weight);
  for (const size_t size : sizes) EXPECT_LE(size, options.max_entry_weight);
  EXPECT_EQ(harness.Range({.keys = {"k", "l"}}).count, 0);
}

TEST_F(KeeperTest, LeasesWithKeysWaitRatherThanWritesWhenTheStoreDoesNotKeepUp) {
  for (int64_t id = 1; id <= 60'000; ++id) {
    Grant(id, 5);
    harness.Put("k" + std::to_string(id), "", id);
  }
  Lead(1);
  applied_to.pressed = true;
  Pass(milliseconds(6500));
  EXPECT_LT(lessor->count(), 60'000u) << "they do go on";
  EXPECT_GT(lessor->count(), 30'000u) << "two or three thousand a tick";
  applied_to.pressed = false;
  Pass(milliseconds(500));
  EXPECT_EQ(lessor->count(), 0u);
}

TEST_F(KeeperTest, LeasesWithoutKeysGoAtOnceEvenThen) {
  for (int64_t id = 1; id <= 100'000; ++id) Grant(id, 5);
  Lead(1);
  applied_to.pressed = true;
  Pass(milliseconds(6500));
  EXPECT_EQ(lessor->count(), 0u);
}

// A new leader visits its leases in the order of a hash table. Its proposals must be the same in
// every process.
TEST_F(KeeperTest, ThoseThatEndTogetherEndInTheOrderOfTheirIds) {
  for (int64_t id = 1; id <= 4000; ++id) Grant(id, 5);
  Lead(1);
  Pass(seconds(20));
  ASSERT_THAT(ended, SizeIs(4000));
  std::vector<int64_t> last(Lessor::kShards, 0);
  for (const int64_t id : ended) {
    int64_t& before = last[Lessor::ShardOf(id)];
    EXPECT_LT(before, id);
    before = id;
  }
}

TEST_F(KeeperTest, AProcessThatWasHeldUpHearsKeepAlivesFirst) {
  Lead(1);
  Grant(1, 5);
  harness.host().process()->Pause();
  Pass(seconds(60));
  // Requests that arrived during the pause are handled in the turns after it.
  harness.host().process()->Post(
      [this] { harness.host().process()->Post([this] { KeepAlive(1); }); });
  harness.host().process()->Resume();
  Pass(milliseconds(10));
  EXPECT_THAT(answers, ElementsAre(5));
  EXPECT_ENDS_AFTER(GoneAfter(1), 4990);
}

TEST_F(KeeperTest, NoLeaseEndsWhileAnotherLoopHasNotReadItsSockets) {
  std::optional<env::Time> stalled_since;
  int questions = 0;
  options.read_until = [&] {
    ++questions;
    return stalled_since.value_or(harness.host().process()->Now());
  };
  keeper.reset();
  Make();
  Lead(1);
  Grant(1, 5);
  Pass(env::milliseconds(4900));
  EXPECT_EQ(questions, 0) << "each question is a message to the main loop";
  stalled_since = harness.host().process()->Now();
  Pass(seconds(60));
  EXPECT_TRUE(Alive(1));
  stalled_since.reset();
  Pass(2 * options.tick);
  EXPECT_FALSE(Alive(1));
}

// While entries wait to be applied, keep-alives wait too. Clients may have to send them again.
TEST_F(KeeperTest, WhileEntriesWaitToBeAppliedNoLeaseEnds) {
  Lead(1);
  Grant(1, 5);
  Grant(2, 5);
  Pass(seconds(3));
  applied_to = {.committed = 10, .applied = 9};
  Pass(seconds(60));
  EXPECT_TRUE(Alive(1));
  EXPECT_THAT(log, IsEmpty());
  applied_to = {.committed = 12, .applied = 12};
  Pass(milliseconds(900));  // one allowance
  KeepAlive(1);
  EXPECT_THAT(answers, ElementsAre(5));
  Pass(milliseconds(200));
  EXPECT_FALSE(Alive(2));
  EXPECT_TRUE(Alive(1));
  EXPECT_ENDS_AFTER(GoneAfter(1), 4800);
}

TEST_F(KeeperTest, EntriesThatAreAppliedOneAfterAnotherHoldNothingUp) {
  applied_to = {.committed = 1000, .applied = 850};
  Lead(1);
  Grant(1, 5);
  for (int i = 0; i < 49; ++i) {
    // There is always something to apply, but no entry waits for long.
    applied_to.committed += 100;
    applied_to.applied = applied_to.committed - 150;
    Pass(milliseconds(100));
    EXPECT_TRUE(Alive(1));
  }
  for (int i = 0; i < 3; ++i) {
    applied_to.committed += 100;
    applied_to.applied = applied_to.committed - 150;
    Pass(milliseconds(100));
  }
  EXPECT_FALSE(Alive(1));
}

// Remembers what clients were promised.
class KeptPromisesTest : public KeeperTest {
 protected:
  void GrantAndNote(int64_t id, int64_t ttl) {
    const env::Time now = harness.world().now();
    Grant(id, ttl);
    promised[id] = now + seconds(ttl);
  }
  void KeepAnyAlive(Random& random) {
    auto at = promised.begin();
    std::advance(at, random.Below(promised.size()));
    keeper->Handle(
        term, Encode(Query{command::QueryKind::kKeepAlive, at->first}),
        [this, id = at->first, sent = harness.world().now()](Result<std::string> answer) {
          const auto found = promised.find(id);
          const int64_t ttl = *DecodeKeepAliveAnswer(*answer);
          if (ttl == 0 || found == promised.end()) return;
          ++kept;
          found->second = std::max(found->second, sent + seconds(ttl));
        });
  }
  void CheckPromises() {
    for (auto at = promised.begin(); at != promised.end();) {
      if (Alive(at->first)) {
        ++at;
        continue;
      }
      ASSERT_GE(harness.world().now(), at->second) << "lease " << at->first << " is gone early";
      ++gone;
      at = promised.erase(at);
    }
  }

  std::map<int64_t, env::Time> promised;  // until when each lease lives at least
  size_t gone = 0, kept = 0;
};

// In all cases a lease lives for its TTL after the last answered keep-alive, and not much longer.
// The time counts from when the client sent the request.
TEST_F(KeptPromisesTest, NeverEarlyOverManyLeadersAndLostEntries) {
  Random random(3);
  commits = false;
  uint64_t t = 0;
  int64_t next_id = 1;
  for (int step = 0; step < 60'000; ++step) {
    switch (random.Below(12)) {
      case 0:
        if (promised.size() > 10) break;
        GrantAndNote(next_id++, static_cast<int64_t>(2 + random.Below(60)));
        break;
      case 1:
        if (!random.Chance(0.2)) break;
        keeper->OnRole(std::nullopt);
        if (random.Chance(0.8)) Lead(++t);
        break;
      case 2:
      case 3:
        if (!log.empty() && random.Chance(0.1)) Fail();
        break;
      case 4:
      case 5:
      case 6:
        if (!log.empty()) Commit(std::max<uint64_t>(t, 1));
        break;
      case 7:
        if (random.Chance(0.8) || promised.empty() || t == 0 || !keeper->keeps_time()) break;
        KeepAnyAlive(random);
        break;
      default:
        Pass(milliseconds(random.Below(random.Chance(0.2) ? 5000 : 500)));
    }
    ASSERT_NO_FATAL_FAILURE(CheckPromises());
  }
  EXPECT_GT(gone, 100u);
  EXPECT_GT(kept, 100u);
  // From here on nothing fails, so every lease ends in time.
  commits = true;
  while (!log.empty()) Commit(std::max<uint64_t>(t, 1));
  Lead(++t);
  Pass(seconds(105));
  EXPECT_EQ(lessor->count(), 0u);
}

}  // namespace
}  // namespace cairn::lease::keeper_test
