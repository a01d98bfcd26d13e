#include "src/services/sharding/recovery/cut.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/machines_harness.h"
#include "src/services/sharding/state/parts.h"
#include "src/store/command/compaction.h"

namespace cairn::sharding::recovery::cut_test {
namespace {

namespace pb = etcdserverpb;
using Step = Replacement::Step;
using ::testing::HasSubstr;

constexpr GroupId kLow{3}, kHigh{4}, kNewA{5}, kNewB{6};
const std::vector<Shard> kTwo = {{kLow, {"", "m"}}, {kHigh, {"m", ""}}};
const std::vector<Shard> kHalves = {{kNewA, {"", "c"}}, {kNewB, {"c", "m"}}};

std::string Command(command::Kind kind, const google::protobuf::MessageLite& request) {
  std::string command;
  etcd::EncodeCommand({}, kind, request.SerializeAsString(), &command);
  return command;
}

void AtRoot(MachinesHarness& h, const std::string& command) {
  ASSERT_EQ(h.AtRoot(command).status(), OkStatus());
}

void Put(MachinesHarness& h, const std::string& key, const std::string& value, int64_t lease = 0) {
  pb::PutRequest put;
  put.set_key(key);
  put.set_value(value);
  put.set_lease(lease);
  ASSERT_TRUE(h.AtShard(h.list().Owner(key).group, Command(command::Kind::kPut, put)).ok());
}

// Puts "a" and "z" in one transaction. The shards have their parts, but not the item.
void PutBoth(MachinesHarness& h, const std::string& value) {
  pb::TxnRequest request;
  for (const char* key : {"a", "z"}) {
    pb::PutRequest* const put = request.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_value(value);
  }
  const std::string bytes = request.SerializeAsString();
  etcd::TxnRequest txn;
  ASSERT_EQ(Parse(bytes, etcd::kNoOperationLimit, &txn), etcd::ParseOutcome::kOk);
  const std::vector<Shard> shards = ShardsOf(h.list(), txn, {});
  std::vector<Vote> votes;
  for (const Shard& shard : shards) {
    const auto vote = h.AtShard(shard.group, PrepareCommand({}, {}, txn, shard.bounds));
    votes.push_back(DecodeVote(vote.value()).value());
  }
  AtRoot(h, CommitCommand(Tally({}, txn, shards, votes).value()));
}

void Trim(MachinesHarness& h) {
  std::vector<Position> positions;
  for (const Shard& shard : h.list().shards) {
    h.Feed(shard.group);
    positions.push_back({shard.group, h.shard(shard.group).machine().item()});
  }
  AtRoot(h, TrimCommand(positions));
}

void SealLow(MachinesHarness& h) {
  AtRoot(h, ReplaceCommand(std::span(kTwo).first(1), kHalves));
  AtRoot(h, StepCommand(kNewA, Step::kSealed));
  h.Feed(kLow);
}

void SplitLow(MachinesHarness& h) {
  SealLow(h);
  mvcc::Store& old = h.shard(kLow).store();
  for (const Shard& to : kHalves) {
    std::string versions;
    const auto copy = [&](const mvcc::Change& change) {
      if (to.bounds.Has(change.kv.key)) AppendVersion(change, &versions);
    };
    ASSERT_TRUE(old.Changes({1, 0}, INT64_MAX, SIZE_MAX, copy).ok());
    ASSERT_TRUE(h.shard(to.group).Apply(ImportCommand({0, 1, old.revision(), 0, versions})).ok());
  }
  AtRoot(h, StepCommand(kNewA, Step::kSwitched));
}

// One history, twice. `late_` goes on where `early_` stops, and the survivor has groups of both.
class Survivor : public ::testing::Test {
 protected:
  Survivor() {
    Both([](MachinesHarness& h) {
      PutBoth(h, "1");
      Trim(h);
    });
  }

  void Both(const std::function<void(MachinesHarness&)>& step) {
    step(early_);
    step(late_);
  }
  void Has(MachinesHarness& h, GroupId group, bool lacks_entries = false) {
    GroupHarness<ShardMachine>& shard = h.shard(group);
    shards_.push_back({group, &shard.machine(), &shard.store(), lacks_entries,
                       [&shard](std::string_view item) { return shard.Apply(item).status(); }});
  }
  // The keys at the cut, as "key=value ", or why there is none. `committed` 0: all of the root is.
  std::string Recovered(MachinesHarness& root_of, int64_t committed = 0) {
    GroupHarness<RootMachine>& root = root_of.root();
    const Result<Cut> cut = FindCut({&root.machine(), &root.store(), &root.lessor(),
                                     committed != 0 ? committed : root.store().revision()},
                                    shards_);
    if (!cut.ok()) return cut.status().message();
    cut_ = *cut;
    EXPECT_GT(cut_.next, late_.root().machine().reserved());
    std::string keys;
    for (const Cut::Piece& piece : cut_.pieces) {
      mvcc::Store& store = *piece.source->store;
      const mvcc::RangeSpec all{piece.bounds.range(), std::min(cut_.revision, store.revision())};
      const mvcc::RangeAnswer answer = mvcc::Ask(store, all).value();
      for (const auto& kv : answer.kvs) keys += kv.key + "=" + kv.value + " ";
    }
    return keys;
  }

  MachinesHarness early_{kTwo}, late_{kTwo};
  std::vector<KeptShard> shards_;
  Cut cut_;
};

TEST_F(Survivor, AnIdleShardHoldsNothingBack) {
  Put(late_, "b", "2");
  Put(late_, "c", "3");
  Has(late_, kLow);
  Has(late_, kHigh);
  EXPECT_EQ(Recovered(late_), "a=1 b=2 c=3 z=1 ");
  EXPECT_EQ(cut_.why, "");
  EXPECT_EQ(cut_.complete, late_.shard(kHigh).store().revision());
}

TEST_F(Survivor, AShardWithItsPartFinishesATransaction) {
  PutBoth(late_, "2");
  late_.Feed(kLow);
  Has(late_, kLow);
  Has(late_, kHigh);
  EXPECT_EQ(Recovered(late_), "a=2 z=2 ");
}

TEST_F(Survivor, AShardWithoutItsPartEndsTheStoreJustBeforeTheTransaction) {
  Put(late_, "b", "kept");
  PutBoth(late_, "2");
  Put(late_, "c", "lost");
  Has(late_, kLow);
  Has(early_, kHigh);
  EXPECT_EQ(Recovered(late_), "a=1 b=kept z=1 ");
  EXPECT_THAT(cut_.why, HasSubstr("the shard at \"m\""));
}

TEST_F(Survivor, AShardThatLacksATrimmedItemEndsTheStore) {
  PutBoth(late_, "2");
  Trim(late_);
  PutBoth(late_, "3");
  Has(late_, kLow);
  Has(early_, kHigh);
  EXPECT_EQ(Recovered(late_), "a=1 z=1 ");
}

TEST_F(Survivor, AShardThatHasLostEntriesEndsTheStore) {
  Put(late_, "y", "2");
  Put(late_, "b", "3");
  Has(late_, kLow);
  Has(early_, kHigh, /*lacks_entries=*/true);
  EXPECT_EQ(Recovered(late_), "a=1 z=1 ");
}

TEST_F(Survivor, ALeaseEndsInAllShards) {
  pb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(9);
  AtRoot(late_, Command(command::Kind::kLeaseGrant, grant));
  Put(late_, "b", "2", 7);
  Put(late_, "y", "2", 7);
  pb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  AtRoot(late_, Command(command::Kind::kLeaseRevoke, revoke));
  late_.Feed(kLow);
  Has(late_, kLow);
  Has(late_, kHigh);
  EXPECT_EQ(Recovered(late_), "a=1 z=1 ");
}

TEST_F(Survivor, ATransactionThatTheRootNeverSawIsTakenBack) {
  PutBoth(late_, "2");
  late_.Feed(kLow);
  Has(late_, kLow);
  Has(late_, kHigh);
  EXPECT_EQ(Recovered(early_), "a=1 z=1 ");
  EXPECT_THAT(cut_.why, HasSubstr("the root is behind"));
}

// A deposed leader of the root has a commit in its log. One shard has gone on under the next leader.
TEST_F(Survivor, ACommitThatNeverCountedIsInNoShard) {
  for (const bool with_item : {false, true}) {
    MachinesHarness deposed(kTwo), real(kTwo);
    for (MachinesHarness* h : {&deposed, &real}) {
      PutBoth(*h, "1");
      Trim(*h);
    }
    const int64_t committed = deposed.root().store().revision();
    PutBoth(deposed, "2");
    for (int skipped = 0; skipped < 10; ++skipped) real.Ticket(kLow, ReleaseCommand({}));
    if (with_item) AtRoot(real, HorizonCommand(committed));
    Put(real, "b", "3");
    shards_.clear();
    Has(real, kLow);
    Has(deposed, kHigh);
    EXPECT_EQ(Recovered(deposed, committed), "a=1 z=1 ") << with_item;
  }
}

TEST_F(Survivor, ASealHoldsItemsBack) {
  SealLow(late_);
  Put(late_, "x", "2");
  AtRoot(late_, HorizonCommand(INT64_MAX));
  Put(late_, "y", "3");
  for (const GroupId group : {kLow, kHigh, kNewA, kNewB}) Has(late_, group);
  EXPECT_EQ(Recovered(late_), "a=1 z=1 ");
}

TEST_F(Survivor, TheOldShardStandsInForANewOneThatStillImports) {
  Both([](MachinesHarness& h) { Put(h, "d", "2"); });
  SplitLow(late_);
  Put(late_, "b", "3");
  PutBoth(late_, "4");
  for (const GroupId group : {kLow, kHigh, kNewA}) Has(late_, group);
  Has(early_, kNewB);
  EXPECT_EQ(Recovered(late_), "a=1 d=2 z=1 ");
  ASSERT_EQ(cut_.pieces.size(), 3);
  EXPECT_EQ(cut_.pieces[1].bounds, kHalves[1].bounds);
  EXPECT_EQ(cut_.pieces[1].source->group, kLow);
}

TEST_F(Survivor, TheNewShardsStandInForAnOldOneThatIsGone) {
  Both([](MachinesHarness& h) {
    Put(h, "d", "2");
    PutBoth(h, "3");
  });
  SplitLow(late_);
  Put(late_, "b", "4");
  Put(late_, "e", "4");
  for (const GroupId group : {kHigh, kNewA, kNewB}) Has(late_, group);
  EXPECT_EQ(Recovered(early_), "a=3 d=2 z=3 ");
  EXPECT_EQ(cut_.pieces.size(), 3);
}

TEST_F(Survivor, AMissingShardIsNamed) {
  Has(late_, kLow);
  EXPECT_THAT(Recovered(late_), HasSubstr("no usable copy of the shard at \"m\""));
}

TEST_F(Survivor, ACompactionMayLeaveNoCommonRevision) {
  PutBoth(late_, "2");
  AtRoot(late_, command::CompactionCommand(late_.root().store().revision()));
  Trim(late_);
  Has(late_, kLow);
  Has(early_, kHigh);
  EXPECT_THAT(Recovered(late_), HasSubstr("has compacted its history"));
}

}  // namespace
}  // namespace cairn::sharding::recovery::cut_test
