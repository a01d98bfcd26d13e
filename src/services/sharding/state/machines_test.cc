#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/random.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/conversion.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/machines_harness.h"
#include "src/store/command/compaction.h"
#include "src/store/lease/entries.h"

namespace cairn::sharding::machines_test {
namespace {

namespace pb = etcdserverpb;
using command::Kind;
using Step = Replacement::Step;

constexpr GroupId kLow{3}, kHigh{4}, kNewA{5}, kNewB{6};
const std::vector<Shard> kTwo = {{kLow, {"", "m"}}, {kHigh, {"m", ""}}};
const std::vector<Shard> kHalves = {{kNewA, {"", "c"}}, {kNewB, {"c", "m"}}};
const std::string kId(etcd::kRequestIdBytes, 'i');

template <class Request>
std::string Message(const std::string& text) {
  Request request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
  return request.SerializeAsString();
}

template <class Request>
std::string Command(Kind kind, const std::string& text, const etcd::Guard& guard = {}) {
  std::string command;
  etcd::EncodeCommand(guard, kind, Message<Request>(text), &command);
  return command;
}
std::string Put(const std::string& text, const etcd::Guard& guard = {}) {
  return Command<pb::PutRequest>(Kind::kPut, text, guard);
}
std::string Grant(int id) {
  return Command<pb::LeaseGrantRequest>(Kind::kLeaseGrant, "TTL: 9 ID: " + std::to_string(id));
}
std::string Revoke(int id, const etcd::Guard& guard = {}) {
  return Command<pb::LeaseRevokeRequest>(Kind::kLeaseRevoke, "ID: " + std::to_string(id), guard);
}

const std::string kTransfer = R"(compare {key: 'a' version: 0} compare {key: 'z' version: 0}
    success {request_put {key: 'a' value: '1'}} success {request_put {key: 'z' value: '2'}})";

class Machines : public ::testing::Test {
 protected:
  // Step 1 of a transaction. The first refusal ends it.
  Result<Commit> Prepared(const std::string& text, TryId id = {}, const etcd::Guard& guard = {}) {
    const std::string bytes = Message<pb::TxnRequest>(text);
    etcd::TxnRequest txn;
    EXPECT_EQ(Parse(bytes, etcd::kNoOperationLimit, &txn), etcd::ParseOutcome::kOk);
    const std::vector<Shard> shards = ShardsOf(h_.list(), txn, guard);
    votes_.clear();
    for (const Shard& shard : shards) {
      const auto reply = h_.AtShard(shard.group, PrepareCommand(id, guard, txn, shard.bounds));
      if (!reply.ok()) return reply.status();
      votes_.push_back(DecodeVote(*reply).value());
      if (votes_.back().repeated) return Status(StatusCode::kAlreadyExists, "repeated");
    }
    return Tally(id, txn, shards, votes_);
  }
  Refusal Decide(const Result<Commit>& commit) {
    return RefusalOf(h_.AtRoot(CommitCommand(commit.value())).status());
  }
  void Release(TryId id = {}) {
    for (const Shard& shard : h_.list().shards) {
      ASSERT_TRUE(h_.shard(shard.group).Apply(ReleaseCommand(id)).ok());
    }
  }
  Refusal Try(GroupId group, const std::string& command) {
    return RefusalOf(h_.AtShard(group, command).status());
  }
  void AtRoot(const std::string& command) { ASSERT_EQ(h_.AtRoot(command).status(), OkStatus()); }
  void At(GroupId group, const std::string& command) {
    ASSERT_EQ(h_.AtShard(group, command).status(), OkStatus());
  }
  Imported Send(GroupId group, const Import& piece) {
    return codec::Parse<Imported>(*h_.shard(group).Apply(ImportCommand(piece))).value();
  }
  // Imports all of the lower shard, which is sealed, into its halves.
  void CopyLow() {
    GroupHarness<ShardMachine>& old = h_.shard(kLow);
    for (const Shard& to : kHalves) {
      const auto wanted = [&](std::string_view key) { return to.bounds.Has(key); };
      std::string versions, ids;
      const auto copy = [&](const mvcc::Change& change) {
        if (wanted(change.kv.key)) AppendVersion(change, &versions);
      };
      ASSERT_TRUE(old.store().Changes({1, 0}, INT64_MAX, SIZE_MAX, copy).ok());
      Send(to.group, {0, 1, old.store().revision(), 0, versions});
      old.machine().requests().Export(0, wanted, SIZE_MAX, &ids);
      ASSERT_TRUE(h_.shard(to.group).Apply(ImportRequestsCommand(ids)).ok());
    }
  }
  void SealLow() {
    AtRoot(ReplaceCommand(std::span(kTwo).first(1), kHalves));
    AtRoot(StepCommand(kNewA, Step::kSealed));
    h_.Feed(kLow);
  }

  MachinesHarness h_{kTwo};
  std::vector<Vote> votes_;
};

TEST(ConversionTest, ObserversHearOfAFreezeWithinItsEntry) {
  GroupHarness<ShardMachine> plain(kLow);
  bool frozen = false;
  plain.machine().observers().Add(&frozen, [&] { frozen = !plain.machine().plain(); });
  ASSERT_TRUE(plain.Apply(FreezeCommand()).ok());
  EXPECT_TRUE(frozen);
  plain.machine().observers().Remove(&frozen);
}

TEST(ConversionTest, EachStepOutlastsARestartAndMayBeRepeated) {
  GroupHarness<ShardMachine> plain(kLow);
  GroupHarness<RootMachine> root(kHigh);
  ASSERT_TRUE(plain.Apply(Put("key: 'a'")).ok());
  Adoption first, last;
  first.leases.push_back({7, 9, 4});
  last.revision = plain.store().revision();
  last.opening.shards.push_back({kLow, {}});
  last.opening.users = plain.directory().Export();
  for (const Adoption& piece : {first, first, last, last}) {
    ASSERT_TRUE(plain.Apply(FreezeCommand()).ok());
    plain.Restart();
    EXPECT_FALSE(plain.Apply(Put("key: 'late'")).ok());
    ASSERT_TRUE(root.Apply(AdoptCommand(piece)).ok());
    root.Restart();
  }
  EXPECT_EQ(root.lessor().Find(7)->remaining, 4);
  EXPECT_EQ(root.machine().feeds().Newest(kLow), last.revision + 1);
  first.leases.front().id = 8;
  ASSERT_TRUE(root.Apply(AdoptCommand(first)).ok());
  EXPECT_FALSE(root.lessor().Find(8)) << "a late piece must not bring a lease back";

  ASSERT_TRUE(plain.Apply(ThawCommand()).ok());
  plain.Restart();
  EXPECT_TRUE(plain.Apply(Put("key: 'b'")).ok());
}

TEST(ConversionTest, TheCommandsOfVersion5KeepTheirBytes) {
  EXPECT_EQ(FreezeCommand(), coding::Command(kConvert, true));
  EXPECT_EQ(coding::Command(kConvert, Conversion()), coding::Command(kConvert, false));
}

TEST_F(Machines, AWriteTakesItsTicketOnlyInItsTermAfterItsItemsAndForItsOwnKeys) {
  const std::string put = Put("key: 'a' value: '1'");
  const auto apply = [&](const Stamp& stamp) {
    return h_.shard(kLow).Apply(MachinesHarness::WithStamp(stamp, put)).status();
  };
  Stamp stamp = h_.Ticket(kLow, put);
  EXPECT_EQ(RefusalOf(apply(stamp)), Refusal::kStale);
  h_.Feed(kLow);
  EXPECT_EQ(RefusalOf(apply({Term(2), stamp.revision, stamp.item})), Refusal::kStale);
  stamp.revision += 1000;
  EXPECT_TRUE(apply(stamp).ok());
  EXPECT_EQ(h_.shard(kLow).files().Range({.keys = {"a", ""}}).kvs.at(0).mod_revision,
            stamp.revision);
  EXPECT_EQ(RefusalOf(apply(stamp)), Refusal::kStale);
  EXPECT_EQ(Try(kHigh, put), Refusal::kMoved);
  EXPECT_FALSE(h_.shard(kLow).Apply(put).ok());
}

TEST_F(Machines, TheRootHandsOutNoRevisionTwiceAndTakesNoneOfAnotherTerm) {
  const int64_t reserved = h_.root().machine().reserved();
  h_.RestartAll();
  EXPECT_EQ(codec::Parse<Block>(*h_.root().Apply(ReserveCommand(Term(1), 5)))->first, reserved + 1);
  for (const std::string& stale :
       {ReserveCommand(Term(2), 5), MachinesHarness::WithStamp({Term(2), 9}, HorizonCommand(9)),
        MachinesHarness::WithStamp({Term(1), 2}, HorizonCommand(2)),
        MachinesHarness::WithStamp({Term(1), reserved + 6}, Revoke(1))}) {
    EXPECT_EQ(RefusalOf(h_.root().Apply(stale).status()), Refusal::kStale);
  }
  AtRoot(Grant(1));
  EXPECT_FALSE(h_.root().Apply(Revoke(1)).ok());
  EXPECT_FALSE(h_.AtRoot(Put("key: 'a'")).ok());
}

TEST_F(Machines, AnItemStaysUntilAllItsShardsHaveItAndCountsOnceAndInOrder) {
  for (const int64_t horizon : {2, 3}) AtRoot(HorizonCommand(horizon));
  std::vector<std::string> items;
  h_.root().machine().feeds().Commands(kLow, 0, INT64_MAX, SIZE_MAX, &items);
  ASSERT_EQ(items.size(), 3u);
  EXPECT_EQ(RefusalOf(h_.shard(kLow).Apply(items[1]).status()), Refusal::kStale);
  for (const size_t i : {0u, 1u, 0u, 2u}) EXPECT_TRUE(h_.shard(kLow).Apply(items[i]).ok());
  const int64_t last = h_.shard(kLow).machine().item();
  AtRoot(TrimCommand({{{kLow, last}, {kHigh, last - 1}}}));
  h_.RestartAll();
  const Feeds& feeds = h_.root().machine().feeds();
  EXPECT_EQ(feeds.size(), 1u);
  EXPECT_EQ(feeds.Newest(kLow), last);
  EXPECT_EQ(feeds.LastUpTo(kHigh, last - 1), last - 1);
}

TEST_F(Machines, APartHoldsWhatItComparesUntilItsCommit) {
  const Result<Commit> commit = Prepared(kTransfer, {.age = 5, .attempt = 1});
  h_.RestartAll();
  EXPECT_EQ(Try(kLow, Put("key: 'a'")), Refusal::kBlocked);
  EXPECT_EQ(
      Try(kHigh, Command<pb::DeleteRangeRequest>(Kind::kDeleteRange, "key: 'n' range_end: 'zz'")),
      Refusal::kBlocked);
  At(kLow,
     Command<pb::TxnRequest>(Kind::kTxn, "compare {key: 'a'} success {request_put {key: 'b'}}"));
  EXPECT_EQ(RefusalOf(Prepared(kTransfer, {.age = 4}).status()), Refusal::kBlocked);
  EXPECT_EQ(RefusalOf(Prepared("compare {key: 'a' range_end: 'b'}", {.age = 6}).status()),
            Refusal::kYield);
  Release({.age = 5});
  const int64_t revision = codec::Parse<int64_t>(*h_.AtRoot(CommitCommand(*commit))).value();
  EXPECT_EQ(h_.Keys(), "a=1 b= z=2 ");
  EXPECT_EQ(h_.shard(kHigh).files().Range({.keys = {"z", ""}}).kvs.at(0).mod_revision, revision);
  At(kLow, Put("key: 'a'"));
}

TEST_F(Machines, WritesDoNotConflictWithWritesButWithARangeThatIsCompared) {
  const std::string puts = "success {request_put {key: 'a'}} success {request_put {key: 'z'}}";
  ASSERT_TRUE(Prepared(puts, {.age = 1}).ok() && Prepared(puts, {.age = 2}).ok());
  At(kLow, Put("key: 'a'"));
  ASSERT_TRUE(Prepared("compare {key: 'k' range_end: 'p'}", {.age = 3}).ok());
  EXPECT_EQ(Try(kHigh, Put("key: 'n'")), Refusal::kBlocked);
  At(kHigh, Put("key: 'p'"));
  Release({.age = 3});
  At(kHigh, Put("key: 'n'"));
}

TEST_F(Machines, WhateverDropsThePartsAlsoStopsTheirCommit) {
  for (const std::string& command :
       {HorizonCommand(INT64_MAX), command::CompactionCommand(3),
        alarm::DisarmCommand({alarm::Type::kNoSpace, NodeId(1)}),
        Command<pb::AuthRoleAddRequest>(Kind::kRoleAdd, "name: 'r'")}) {
    const Result<Commit> commit = Prepared(kTransfer);
    AtRoot(command);
    h_.RestartAll();
    EXPECT_EQ(Decide(commit), Refusal::kYield);
    EXPECT_EQ(h_.Keys(), "");
    EXPECT_EQ(h_.shard(kLow).machine().parts() + h_.shard(kHigh).machine().parts(), 0u);
  }
  EXPECT_EQ(h_.shard(kHigh).store().compacted_revision(), 3);
  EXPECT_EQ(h_.shard(kHigh).directory().Export(), h_.root().directory().Export());
}

TEST_F(Machines, ALeaseEndsInAllShardsAndStopsTheCommitsThatDependOnIt) {
  for (const std::string text :
       {"compare {key: 'b' version: 1}", "compare {key: 'b' range_end: 'zz' version: 1}",
        "success {request_put {key: 'y' ignore_lease: true}}",
        "success {request_put {key: 'x' lease: 1}}"}) {
    AtRoot(Grant(1));
    At(kLow, Put("key: 'b' lease: 1"));
    At(kHigh, Put("key: 'y' lease: 1"));
    const Result<Commit> commit = Prepared(text);
    const Result<Commit> unrelated = Prepared("compare {key: 'a'}", {.age = 1});
    AtRoot(Revoke(1));
    AtRoot(Grant(1));
    EXPECT_EQ(Decide(commit), Refusal::kYield) << text;
    EXPECT_EQ(Decide(unrelated), Refusal::kNone);
    EXPECT_EQ(h_.Keys(), "");
    Release();
    AtRoot(coding::Command(Kind::kLeaseExpire) +
           lease::Encode(lease::Expire{Term(1), h_.root().lessor().applied(), {1}}));
    EXPECT_EQ(h_.AtShard(kLow, Put("key: 'b' lease: 1")).status().reason(), Reason::kLeaseNotFound);
  }
}

TEST_F(Machines, APartIsJudgedByItsFenceAndTheAlarms) {
  const etcd::Guard fenced{.fence_key = "lock", .fence_revision = INT64_MAX};
  const std::string put = "success {request_put {key: 'z'}}";
  EXPECT_EQ(Prepared(put, {}, fenced).status().reason(), Reason::kFenced);
  At(kLow, Put("key: 'lock'"));
  ASSERT_TRUE(Prepared(put, {}, fenced).ok());
  EXPECT_EQ(Try(kLow, Command<pb::DeleteRangeRequest>(Kind::kDeleteRange, "key: 'lock'")),
            Refusal::kBlocked);
  AtRoot(alarm::RaiseCommand({alarm::Type::kNoSpace, NodeId(1)}));
  EXPECT_EQ(Prepared(put).status().reason(), Reason::kNoSpace);
}

std::string AnyKey(Random& random) {
  return std::string(" key: '") + "akmnz"[random.Below(5)] + "'";
}
std::string AnyRange(Random& random) {
  const char* const ends[] = {"", "", "l", "m", "o", "\\0"};
  return AnyKey(random) + " range_end: '" + ends[random.Below(6)] + "'";
}

std::string AnyTxn(Random& random, int depth) {
  const char* const conditions[] = {"version: 0", "result: GREATER version: 1",
                                    "target: LEASE lease: 1", "target: VALUE value: '1'",
                                    "target: VALUE result: NOT_EQUAL"};
  const char* const puts[] = {"value: '1'",          "value: '2'", "value: '1' lease: 1",
                              "value: '2' lease: 1", "lease: 2",   "ignore_value: true"};
  std::string text;
  for (uint64_t n = random.Below(3); n > 0; --n) {
    text += "compare {" + AnyRange(random) + " " + conditions[random.Below(5)] + "} ";
  }
  for (uint64_t n = random.Below(6); n > 0; --n) {
    text += random.Chance(0.5) ? "success {" : "failure {";
    const uint64_t kind = random.Below(depth == 0 ? 7 : 9);
    text += kind < 5    ? "request_put {" + AnyKey(random) + " " + puts[random.Below(6)]
            : kind == 5 ? "request_delete_range {" + AnyRange(random)
            : kind == 6 ? "request_range {revision: 99999" + AnyRange(random)
                        : "request_txn {" + AnyTxn(random, depth - 1);
    text += "}} ";
  }
  return text;
}

TEST_F(Machines, ATransactionOverShardsDoesWhatItDoesInOne) {
  MachinesHarness one({{kLow, {}}});
  AtRoot(Grant(1));
  ASSERT_TRUE(one.AtRoot(Grant(1)).ok());
  Random random(1);
  int refused = 0;
  for (int n = 0; n < 300; ++n) {
    const std::string text = AnyTxn(random, 2);
    const Result<std::string> expected =
        one.AtShard(kLow, Command<pb::TxnRequest>(Kind::kTxn, text));
    const Result<Commit> commit = Prepared(text);
    ASSERT_EQ(commit.ok(), expected.ok()) << text;
    if (commit.ok()) {
      ASSERT_EQ(Decide(commit), Refusal::kNone);
    } else {
      // Of two puts that cannot be done, either may give the error.
      ASSERT_EQ(commit.status().code() == StatusCode::kOutOfRange,
                expected.status().code() == StatusCode::kOutOfRange)
          << text;
      ++refused;
      Release();
    }
    ASSERT_EQ(h_.Keys(), one.Keys()) << text;
  }
  EXPECT_TRUE(refused > 30 && refused < 200) << refused;
}

TEST_F(Machines, OnlyOneTryWithARequestIdCommits) {
  const etcd::Guard once{.request_id = kId};
  const std::string puts = "success {request_put {key: 'z'}} success {request_put {key: 'd'}}";
  const Result<Commit> commit = Prepared(puts, {.age = 1}, once);
  EXPECT_EQ(RefusalOf(Prepared(puts, {.age = 2}, once).status()), Refusal::kYield);
  const int64_t revision = codec::Parse<int64_t>(*h_.AtRoot(CommitCommand(*commit))).value();
  SealLow();
  CopyLow();
  AtRoot(StepCommand(kNewA, Step::kSwitched));
  EXPECT_FALSE(Prepared(puts, {.age = 2}, once).ok());
  EXPECT_EQ(votes_.at(0).repeated.value().after, revision);
  EXPECT_EQ(h_.shard(kNewA).machine().requests().size(), 0u);
}

TEST_F(Machines, ARepeatedRevokeDoesNotEndTheNextLeaseOfThatId) {
  AtRoot(Grant(1));
  AtRoot(Revoke(1, {.request_id = kId}));
  AtRoot(Grant(1));
  At(kLow, Put("key: 'a' lease: 1"));
  AtRoot(Revoke(1, {.request_id = kId}));
  EXPECT_EQ(h_.Keys(), "a= ");
}

TEST_F(Machines, NewShardsGoOnWhereTheSealedOneEnded) {
  for (const int lease : {1, 2, 3}) AtRoot(Grant(lease));
  for (const char* put : {"key: 'b' lease: 1", "key: 'c' lease: 2", "key: 'd' lease: 3"}) {
    At(kLow, Put(put));
  }
  const int64_t past = h_.shard(kLow).store().revision();
  AtRoot(Revoke(1));
  AtRoot(Command<pb::AuthRoleAddRequest>(Kind::kRoleAdd, "name: 'r'"));
  const Result<Commit> commit = Prepared(kTransfer);
  SealLow();
  EXPECT_EQ(Decide(commit), Refusal::kYield);
  Release();
  AtRoot(Revoke(2));
  CopyLow();
  h_.RestartAll();
  EXPECT_EQ(Try(kLow, Put("key: 'a'")), Refusal::kMoved);
  EXPECT_FALSE(h_.AtShard(kNewA, Put("key: 'a'")).ok());
  AtRoot(StepCommand(kNewA, Step::kSwitched));
  EXPECT_EQ(h_.list().shards, (std::vector<Shard>{kHalves[0], kHalves[1], kTwo[1]}));
  EXPECT_EQ(h_.Keys(), "d= ");
  EXPECT_EQ(h_.shard(kNewB).files().Range({.keys = {"a", "z"}, .revision = past}).count, 2);
  EXPECT_EQ(h_.AtShard(kNewA, Put("key: 'b' lease: 1")).status().reason(), Reason::kLeaseNotFound);
  EXPECT_NE(h_.shard(kNewA).directory().FindRole("r"), nullptr);
  AtRoot(Revoke(3));
  EXPECT_EQ(Decide(Prepared(kTransfer)), Refusal::kNone);
  EXPECT_EQ(h_.Keys(), "a=1 z=2 ");
  EXPECT_FALSE(h_.root().machine().feeds().Has(kLow));
}

TEST_F(Machines, AnAbandonedSealEndsWithTheItemsThatWereHeldBack) {
  AtRoot(Grant(1));
  At(kLow, Put("key: 'b' lease: 1"));
  const Result<Commit> commit = Prepared(kTransfer);
  SealLow();
  AtRoot(Revoke(1));
  EXPECT_EQ(h_.Keys(), "b= ");
  AtRoot(StepCommand(kNewA, Step::kAbandoned));
  EXPECT_EQ(Decide(commit), Refusal::kYield);
  At(kLow, Put("key: 'a'"));
  EXPECT_EQ(h_.Keys(), "a= ");
  EXPECT_FALSE(h_.AtRoot(StepCommand(kNewA, Step::kSwitched)).ok());
}

TEST_F(Machines, AReplacementNeedsNewGroupsForTheSameKeysOfFreeShards) {
  const auto low = std::span(kTwo).first(1);
  const auto begins = [&](std::span<const Shard> from, const std::vector<Shard>& to) {
    return h_.AtRoot(ReplaceCommand(from, to)).ok();
  };
  EXPECT_FALSE(begins(kTwo, kHalves));
  EXPECT_FALSE(begins(kHalves, {{GroupId(9), {"", "m"}}}));
  EXPECT_TRUE(begins(low, kHalves));
  EXPECT_FALSE(h_.AtRoot(StepCommand(kNewA, Step::kSwitched)).ok());
  EXPECT_FALSE(begins(kTwo, {{GroupId(9), {}}}));
  AtRoot(StepCommand(kNewA, Step::kAbandoned));
  AtRoot(RetireCommand(GroupId(9)));
  EXPECT_FALSE(begins(kTwo, {{GroupId(9), {}}}));
  EXPECT_TRUE(begins(kTwo, {{GroupId(10), {}}}));
}

TEST_F(Machines, ARevisionInSeveralPiecesAppearsAtOnceAndNoPieceCountsTwice) {
  const auto version = [](std::string_view key, int64_t revision) {
    std::string bytes;
    AppendVersion({{key, "v", revision, revision, 1, 0}, false, {revision, 0}}, &bytes);
    return bytes;
  };
  const std::string a = version("a", 7), b = version("b", 7), c = version("c", 8);
  EXPECT_EQ(Send(kNewA, {4, 1, 0, 0, c}).kept, 1u);
  EXPECT_EQ(Send(kNewA, {5, 1, 0, 0, a}).kept, 1u);
  for (int n = 0; n < 2; ++n) EXPECT_EQ(Send(kNewA, {5, 1, 0, 1, b}).kept, 2u);
  h_.RestartAll();
  EXPECT_EQ(Send(kNewA, {}).base, 5);
  EXPECT_EQ(Send(kNewA, {6, 1, 9, 2, c}).through, 1);
  EXPECT_FALSE(h_.shard(kNewA).Apply(ImportCommand({5, 1, 9, 2, version("c", 6)})).ok());
  EXPECT_FALSE(h_.shard(kNewA).Apply(ImportCommand({5, 1, 7, 2, c})).ok());
  for (int n = 0; n < 2; ++n) EXPECT_EQ(Send(kNewA, {5, 1, 9, 2, c}).through, 9);
  EXPECT_EQ(h_.shard(kNewA).files().Range({.keys = {"a", "z"}, .revision = 7}).count, 2);
  EXPECT_EQ(h_.shard(kNewA).store().stats().keys, 3);
}

}  // namespace
}  // namespace cairn::sharding::machines_test
