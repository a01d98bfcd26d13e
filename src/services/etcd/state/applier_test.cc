#include "src/cluster/apply/applier.h"

#include <gtest/gtest.h>

#include <functional>
#include <set>

#include "src/base/random.h"
#include "src/services/etcd/state/apply_harness.h"
#include "src/services/etcd/state/model.h"

namespace cairn::etcd::applier_test {
namespace {

using etcdserverpb::Compare;

etcdserverpb::PutRequest MakePut(std::string key, std::string value) {
  etcdserverpb::PutRequest put;
  put.set_key(std::move(key));
  put.set_value(std::move(value));
  return put;
}
etcdserverpb::RangeRequest MakeRange(std::string key, std::string range_end = "") {
  etcdserverpb::RangeRequest range;
  range.set_key(std::move(key));
  range.set_range_end(std::move(range_end));
  return range;
}
etcdserverpb::DeleteRangeRequest MakeDelete(std::string key, std::string range_end = "") {
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key(std::move(key));
  erase.set_range_end(std::move(range_end));
  return erase;
}
Compare* AddCompare(etcdserverpb::TxnRequest& txn, std::string key, Compare::CompareTarget target,
                    Compare::CompareResult result) {
  Compare* c = txn.add_compare();
  c->set_key(std::move(key));
  c->set_target(target);
  c->set_result(result);
  return c;
}

TEST(Applier, PutAnswersWithTheWholeHeader) {
  ApplyHarness h;
  const auto reply = h.Put(MakePut("k", "v"));
  ASSERT_TRUE(reply.ok());
  EXPECT_EQ(reply->header().cluster_id(), kCluster.value);
  EXPECT_EQ(reply->header().member_id(), kMember.value);
  EXPECT_EQ(reply->header().revision(), 2);
  EXPECT_EQ(reply->header().raft_term(), 1u);
  EXPECT_FALSE(reply->has_prev_kv());
  EXPECT_EQ(h.applier().stats().operations.puts, 1u);
  EXPECT_EQ(h.applier().stats().operations.put_bytes, 2u);
}

TEST(Applier, PutOptions) {
  ApplyHarness h;
  ASSERT_TRUE(h.Put(MakePut("k", "1")).ok());
  auto put = MakePut("k", "2");
  put.set_prev_kv(true);
  auto reply = h.Put(put);
  ASSERT_TRUE(reply.ok());
  EXPECT_EQ(reply->prev_kv().value(), "1");
  EXPECT_EQ(reply->prev_kv().mod_revision(), 2);
  auto keep = MakePut("k", "");
  keep.set_ignore_value(true);
  keep.set_ignore_lease(true);
  ASSERT_TRUE(h.Put(keep).ok());
  const auto range = h.Range(MakeRange("k"));
  ASSERT_EQ(range->kvs_size(), 1);
  EXPECT_EQ(range->kvs(0).value(), "2");
  EXPECT_EQ(range->kvs(0).version(), 3);
}

TEST(Applier, RefusalsChangeNothing) {
  ApplyHarness h;
  auto keep = MakePut("none", "");
  keep.set_ignore_value(true);
  EXPECT_EQ(h.Put(keep).status(),
            Status(StatusCode::kInvalidArgument, Reason::kKeyNotFound, "key not found"));
  auto leased = keep;
  leased.set_lease(5);
  // A single put asks for the lease first, one in a transaction for the key, as etcd does.
  const Status no_lease(StatusCode::kNotFound, Reason::kLeaseNotFound, "requested lease not found");
  EXPECT_EQ(h.Put(leased).status(), no_lease);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("a", "1");
  *txn.add_success()->mutable_request_put() = leased;
  EXPECT_EQ(h.Txn(txn).status(),
            Status(StatusCode::kInvalidArgument, Reason::kKeyNotFound, "key not found"));
  txn.mutable_success(1)->mutable_request_put()->set_ignore_value(false);
  EXPECT_EQ(h.Txn(txn).status(), no_lease);
  *txn.mutable_success(1)->mutable_request_range() = MakeRange("a");
  txn.mutable_success(1)->mutable_request_range()->set_revision(2);
  EXPECT_EQ(h.Txn(txn).status(), Status(StatusCode::kOutOfRange, Reason::kFutureRevision,
                                        "required revision is a future revision"));
  EXPECT_EQ(h.store().revision(), 1);
  EXPECT_EQ(h.Range(MakeRange("a"))->count(), 0);
  EXPECT_EQ(h.applier().stats().refused, 5u);
}

// The flag is part of the entry, so every member frees the space, not only the one that was asked.
TEST(Applier, APhysicalCompactionCleansTheFilesOfEveryMember) {
  for (const bool physical : {false, true}) {
    ApplyHarness h;
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(h.Put(MakePut("k", "v")).ok());  // revisions 2 to 21
    etcdserverpb::CompactionRequest request;
    request.set_revision(8);  // hides too little to start a merge by itself
    request.set_physical(physical);
    ASSERT_TRUE(h.Apply<etcdserverpb::CompactionResponse>(command::Kind::kCompact, request).ok());
    EXPECT_NE(h.store().durable(), h.store().applied()) << "applying it waits for nothing";
    h.harness().world().RunFor(env::seconds(20));
    EXPECT_EQ(h.store().removed_revision(), physical ? 8 : 0);
  }
}

TEST(Applier, CompactionHidesThePast) {
  ApplyHarness h;
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(h.Put(MakePut("k", std::to_string(i))).ok());
  const auto compact = [&](int64_t revision) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    return h.Apply<etcdserverpb::CompactionResponse>(command::Kind::kCompact, request);
  };
  const Status compacted(StatusCode::kOutOfRange, Reason::kCompacted,
                         "required revision has been compacted");
  const Status future(StatusCode::kOutOfRange, Reason::kFutureRevision,
                      "required revision is a future revision");
  EXPECT_EQ(compact(5).status(), future);
  const auto reply = compact(3);
  ASSERT_TRUE(reply.ok()) << reply.status();
  EXPECT_EQ(reply->header().revision(), 4);
  EXPECT_EQ(reply->header().member_id(), kMember.value);
  for (const int64_t revision : {3, 2, 0, -1}) EXPECT_EQ(compact(revision).status(), compacted);
  auto range = MakeRange("k");
  range.set_revision(2);
  EXPECT_EQ(h.Range(range).status(), compacted);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("k", "not done");
  *txn.add_success()->mutable_request_range() = range;
  EXPECT_EQ(h.Txn(txn).status(), compacted);
  range.set_revision(-1);
  EXPECT_TRUE(h.Range(range).ok()) << "the current one";
  *txn.mutable_success(1)->mutable_request_range() = range;
  EXPECT_EQ(h.Txn(txn).status(), compacted) << "as etcd";
  range.set_revision(3);
  EXPECT_EQ(h.Range(range)->kvs(0).value(), "1");
  EXPECT_EQ(h.store().revision(), 4);
}

TEST(Applier, OperationsInTransactionsAreCounted) {
  ApplyHarness h;
  ASSERT_TRUE(h.Put(MakePut("a", "1")).ok());
  EXPECT_EQ(h.applier().stats().operations.txns, 0u);
  etcdserverpb::TxnRequest txn;
  AddCompare(txn, "a", Compare::VERSION, Compare::GREATER)->set_version(0);
  *txn.add_success()->mutable_request_put() = MakePut("b", "22");
  txn.mutable_success(0)->mutable_request_put()->set_prev_kv(true);
  auto& nested = *txn.add_success()->mutable_request_txn();
  *nested.add_success()->mutable_request_range() = MakeRange("b");
  *nested.add_success()->mutable_request_delete_range() = MakeDelete("a");
  *txn.add_failure()->mutable_request_put() = MakePut("b", "not counted");
  ASSERT_TRUE(h.Txn(txn).ok());
  const apply::Operations& operations = h.applier().stats().operations;
  EXPECT_EQ(operations.puts, 2u);
  EXPECT_EQ(operations.deletes, 1u);
  EXPECT_EQ(operations.ranges, 3u) << "the condition, the version before, the range";
  EXPECT_EQ(operations.txns, 1u);
  EXPECT_EQ(operations.put_bytes, 5u);
}

TEST(Applier, TheBranchNotTakenIsNotChecked) {
  ApplyHarness h;
  etcdserverpb::TxnRequest txn;
  txn.add_failure()->mutable_request_put()->set_key("none");
  txn.mutable_failure(0)->mutable_request_put()->set_ignore_value(true);
  const auto reply = h.Txn(txn);
  ASSERT_TRUE(reply.ok()) << reply.status();
  EXPECT_TRUE(reply->succeeded());
}

// The expected bytes come from etcd 3.4.23.
TEST(Applier, NestedTransactionAnswersAsEtcd) {
  ApplyHarness h;
  ASSERT_TRUE(h.Put(MakePut("a", "1")).ok());
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("b", "");
  auto& nested = *txn.add_success()->mutable_request_txn();
  *nested.add_success()->mutable_request_range() = MakeRange("b");
  *nested.add_success()->mutable_request_delete_range() = MakeDelete("a");
  nested.mutable_success(1)->mutable_request_delete_range()->set_prev_kv(true);
  const auto reply = h.Txn(txn);
  ASSERT_TRUE(reply.ok());
  EXPECT_EQ(reply->header().revision(), 3);
  EXPECT_EQ(reply->header().cluster_id(), kCluster.value);
  const auto& put = reply->responses(0).response_put();
  EXPECT_EQ(put.header().revision(), 3);
  EXPECT_EQ(put.header().cluster_id(), 0u);
  const auto& inner = reply->responses(1).response_txn();
  EXPECT_TRUE(inner.has_header());
  EXPECT_EQ(inner.header().revision(), 0);
  EXPECT_TRUE(inner.succeeded());
  const auto& range = inner.responses(0).response_range();
  EXPECT_EQ(range.header().revision(), 3);
  ASSERT_EQ(range.kvs_size(), 1);
  EXPECT_EQ(range.kvs(0).create_revision(), 3);
  const auto& erase = inner.responses(1).response_delete_range();
  EXPECT_EQ(erase.deleted(), 1);
  EXPECT_EQ(erase.prev_kvs(0).value(), "1");
}

// Conditions of a nested transaction see the state from before the outer one.
TEST(Applier, ConditionsAreDecidedFirst) {
  ApplyHarness h;
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("a", "1");
  auto& nested = *txn.add_success()->mutable_request_txn();
  AddCompare(nested, "a", Compare::VERSION, Compare::GREATER)->set_version(0);
  *nested.add_success()->mutable_request_put() = MakePut("b", "seen");
  *nested.add_failure()->mutable_request_put() = MakePut("b", "not seen");
  ASSERT_TRUE(h.Txn(txn).ok());
  EXPECT_EQ(h.Range(MakeRange("b"))->kvs(0).value(), "not seen");
}

TEST(Applier, ComparesOnEveryTarget) {
  ApplyHarness h;
  ASSERT_TRUE(h.Put(MakePut("a", "x")).ok());  // revision 2
  ASSERT_TRUE(h.Put(MakePut("b", "y")).ok());
  ASSERT_TRUE(h.Put(MakePut("a", "z")).ok());  // a: create 2, mod 4, version 2
  struct Case {
    bool holds;
    std::function<void(Compare&)> set;
  };
  const auto compare = [](Compare::CompareTarget target, Compare::CompareResult result,
                          const std::string& key, const std::string& end, auto set) {
    return [=](Compare& c) {
      c.set_target(target);
      c.set_result(result);
      c.set_key(key);
      c.set_range_end(end);
      set(c);
    };
  };
  const auto none = [](Compare&) {};
  const Case cases[] = {
      {true, compare(Compare::VERSION, Compare::EQUAL, "a", "", [](auto& c) { c.set_version(2); })},
      {false, compare(Compare::VERSION, Compare::GREATER, "a", "b\x01",
                      [](auto& c) { c.set_version(1); })},
      {true, compare(Compare::VERSION, Compare::GREATER, "a", "b\x01",
                     [](auto& c) { c.set_version(0); })},
      {true,
       compare(Compare::CREATE, Compare::LESS, "a", "", [](auto& c) { c.set_create_revision(3); })},
      {true,
       compare(Compare::MOD, Compare::NOT_EQUAL, "a", "", [](auto& c) { c.set_mod_revision(2); })},
      {true, compare(Compare::VALUE, Compare::EQUAL, "a", "", [](auto& c) { c.set_value("z"); })},
      {true,
       compare(Compare::VALUE, Compare::GREATER, "a", "c", [](auto& c) { c.set_value("x"); })},
      {true, compare(Compare::LEASE, Compare::EQUAL, "a", std::string("\0", 1),
                     [](auto& c) { c.set_lease(0); })},
      // A missing key: numbers are 0, and a value is neither equal nor different.
      {true,
       compare(Compare::MOD, Compare::EQUAL, "q", "", [](auto& c) { c.set_mod_revision(0); })},
      {true, compare(Compare::CREATE, Compare::EQUAL, "q", "r", none)},
      {false,
       compare(Compare::VALUE, Compare::NOT_EQUAL, "q", "", [](auto& c) { c.set_value("z"); })},
      {false, compare(Compare::VALUE, Compare::EQUAL, "q", "", none)},
      // A value that was given for another target is ignored.
      {true, compare(Compare::VERSION, Compare::GREATER, "a", "",
                     [](auto& c) { c.set_mod_revision(99); })},
      {true,
       compare(Compare::VALUE, Compare::GREATER, "a", "", [](auto& c) { c.set_version(99); })},
  };
  int at = 0;
  for (const Case& c : cases) {
    etcdserverpb::TxnRequest txn;
    c.set(*txn.add_compare());
    const auto reply = h.Txn(txn);
    ASSERT_TRUE(reply.ok());
    EXPECT_EQ(reply->succeeded(), c.holds) << at;
    EXPECT_EQ(reply->header().revision(), 4);
    ++at;
  }
}

TEST(Applier, RangeOptionsAsEtcd) {
  ApplyHarness h;
  for (const char* key : {"xa", "xb", "xc", "xd", "xe"}) {
    ASSERT_TRUE(h.Put(MakePut(key, std::string(1, key[1]))).ok());  // revisions 2 to 6
  }
  ASSERT_TRUE(h.Put(MakePut("xa", "z")).ok());
  const auto keys = [&](const etcdserverpb::RangeRequest& r) {
    const auto reply = h.Range(r);
    std::string all;
    for (const auto& kv : reply->kvs()) all += kv.key().substr(1);
    return all + (reply->more() ? "+" : "") + std::to_string(reply->count());
  };
  auto r = MakeRange("x", "y");
  EXPECT_EQ(keys(r), "abcde5");
  r.set_limit(2);
  EXPECT_EQ(keys(r), "ab+5");
  r.set_sort_target(etcdserverpb::RangeRequest::MOD);
  EXPECT_EQ(keys(r), "bc+5");  // as in etcd: three keys are read and sorted, two are returned
  r.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  EXPECT_EQ(keys(r), "ae+5");
  r.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  EXPECT_EQ(keys(r), "bc+5");
  r.set_sort_target(etcdserverpb::RangeRequest::VALUE);
  r.set_keys_only(true);
  EXPECT_EQ(keys(r), "bc+5");
  r.set_sort_target(etcdserverpb::RangeRequest::VERSION);
  r.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  EXPECT_EQ(keys(r), "ab+5");
  r.set_sort_target(etcdserverpb::RangeRequest::KEY);
  EXPECT_EQ(keys(r), "ed+5");
  r = MakeRange("x", "y");
  r.set_limit(2);
  r.set_min_mod_revision(4);
  EXPECT_EQ(keys(r), "ac+5");
  r.set_limit(4);
  EXPECT_EQ(keys(r), "acde5");
  r.set_max_mod_revision(6);
  EXPECT_EQ(keys(r), "cde5");
  r.set_count_only(true);
  EXPECT_EQ(keys(r), "5");
  r = MakeRange("x", "y");
  r.set_max_create_revision(3);
  EXPECT_EQ(keys(r), "ab5");
  r = MakeRange("xd", std::string("\0", 1));
  EXPECT_EQ(keys(r), "de2");
  r.set_limit(-3);
  r.set_revision(-1);
  EXPECT_EQ(keys(r), "de2");
  r.set_revision(5);
  EXPECT_EQ(keys(r), "d1");
  EXPECT_EQ(h.Range(r)->header().revision(), 7);
  r.set_revision(8);
  EXPECT_EQ(h.Range(r).status(), Status(StatusCode::kOutOfRange, Reason::kFutureRevision,
                                        "required revision is a future revision"));
}

// The string has its full length from the start, so the fields after the value do not cause another
// copy.
TEST(Applier, ALongValueIsCopiedOnce) {
  ApplyHarness h;
  ASSERT_TRUE(h.Put(MakePut("k", std::string(100'000, 'v'))).ok());
  StoreView view(h.store());
  RangeRequest range;
  range.key = "k";
  std::string answer;
  ASSERT_TRUE(AppendRange(view, range, {kCluster, kMember, Term(1)}, &answer).ok());
  EXPECT_GT(answer.size(), 100'000u);
  EXPECT_LT(answer.capacity(), 101'000u);
}

TEST(Applier, UnknownAndDamagedCommandsAreRefusedAlike) {
  ApplyHarness h;
  for (const std::string& command :
       {std::string(), std::string("\x00", 1),
        std::string("\xff"
                    "abc"),
        std::string("\x01\x0a\x05"
                    "a"),
        std::string("\x02\x08"), std::string("\x03\x0f"), std::string("\x04\x12\xff")}) {
    const raft::EntryId entry = h.harness().next();
    EXPECT_FALSE(h.ApplyBytes(command).ok());
    EXPECT_EQ(h.store().applied(), entry);
    EXPECT_FALSE(h.ApplyBytes(command, false).ok());
  }
  EXPECT_EQ(h.store().revision(), 1);
}

TEST(Applier, MembersPublishNameAndClientUrls) {
  ApplyHarness h;
  etcdserverpb::Member published;
  published.set_id(kMember.value);
  published.set_name("m1");
  published.add_clienturls("http://c:2379");
  published.add_peerurls("http://elsewhere:1");  // a member may not change its own peer URLs
  ASSERT_TRUE(h.Apply<etcdserverpb::Member>(command::Kind::kMemberAttributes, published).ok());
  const membership::Member expected{
      kMember, "m1", {"http://localhost:2380"}, {"http://c:2379"}, false};
  EXPECT_EQ(h.cluster().Members(), std::vector<membership::Member>{expected});
  published.set_id(5);
  EXPECT_EQ(h.Apply<etcdserverpb::Member>(command::Kind::kMemberAttributes, published).status(),
            Status(StatusCode::kNotFound, Reason::kMemberNotFound, "member not found"));
  h.harness().FlushAll();
  h.Restart();
  EXPECT_EQ(h.cluster().Members(), std::vector<membership::Member>{expected});
}

// Two members apply the same log, but only one of them answers. Their states must be equal.
TEST(Applier, AnsweringChangesNothing) {
  ApplyHarness answering(1), silent(2);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("a", "1");
  txn.mutable_success(0)->mutable_request_put()->set_prev_kv(true);
  *txn.add_success()->mutable_request_range() = MakeRange("a", "z");
  *txn.add_success()->mutable_request_delete_range() = MakeDelete("b", "z");
  txn.mutable_success(2)->mutable_request_delete_range()->set_prev_kv(true);
  *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_put() =
      MakePut("aa", "2");
  std::string command;
  command::Encode(command::Kind::kTxn, txn.SerializeAsString(), &command);
  for (int i = 0; i < 3; ++i) {
    EXPECT_NE(*answering.ApplyBytes(command, true), "");
    EXPECT_EQ(*silent.ApplyBytes(command, false), "");
  }
  EXPECT_EQ(*answering.store().Hash(), *silent.store().Hash());
}

// ---- Against the model ----

class RandomRequests {
 public:
  explicit RandomRequests(uint64_t seed) : random_(seed) {}
  Random& random() { return random_; }

  std::string Key() {
    std::string key(1, static_cast<char>('a' + random_.Below(3)));
    if (random_.Chance(0.5)) key += static_cast<char>('a' + random_.Below(3));
    return key;
  }
  std::string End() {
    switch (random_.Below(4)) {
      case 0:
        return std::string("\0", 1);
      case 1:
        return Key() + "\x7f";
      case 2:
        return Key();
      default:
        return "";
    }
  }
  etcdserverpb::PutRequest Put() {
    auto put =
        MakePut(Key(), std::string(random_.Below(4), static_cast<char>('a' + random_.Below(4))));
    put.set_prev_kv(random_.Chance(0.3));
    if (random_.Chance(0.1)) put.set_ignore_value(true), put.clear_value();
    put.set_ignore_lease(random_.Chance(0.1));
    if (random_.Chance(0.02) && !put.ignore_lease()) put.set_lease(4);
    return put;
  }
  etcdserverpb::DeleteRangeRequest Delete() {
    auto erase = MakeDelete(Key(), End());
    erase.set_prev_kv(random_.Chance(0.5));
    return erase;
  }
  etcdserverpb::RangeRequest Range(int64_t revision) {
    auto r = MakeRange(Key(), End());
    const auto number = [&](double chance) {
      return random_.Chance(chance)
                 ? static_cast<int64_t>(random_.Below(static_cast<uint64_t>(revision) + 1))
                 : 0;
    };
    r.set_limit(random_.Chance(0.4) ? static_cast<int64_t>(random_.Below(5)) : 0);
    r.set_revision(number(0.4));
    if (random_.Chance(0.02)) r.set_revision(revision + 1);
    r.set_sort_order(static_cast<etcdserverpb::RangeRequest::SortOrder>(random_.Below(3)));
    r.set_sort_target(static_cast<etcdserverpb::RangeRequest::SortTarget>(random_.Below(5)));
    r.set_keys_only(random_.Chance(0.2));
    r.set_count_only(random_.Chance(0.1));
    r.set_min_mod_revision(number(0.15));
    r.set_max_mod_revision(number(0.15));
    r.set_min_create_revision(number(0.15));
    r.set_max_create_revision(number(0.15));
    return r;
  }
  etcdserverpb::TxnRequest Txn(int64_t revision, int depth) {
    etcdserverpb::TxnRequest txn;
    for (uint64_t n = random_.Below(3); n > 0; --n) {
      Compare& c = *AddCompare(txn, Key(), static_cast<Compare::CompareTarget>(random_.Below(5)),
                               static_cast<Compare::CompareResult>(random_.Below(4)));
      c.set_range_end(End());
      const auto near = static_cast<int64_t>(random_.Below(4));
      switch (random_.Chance(0.1) ? Compare::CompareTarget(random_.Below(5)) : c.target()) {
        case Compare::VERSION:
          c.set_version(near);
          break;
        case Compare::CREATE:
          c.set_create_revision(revision - near);
          break;
        case Compare::MOD:
          c.set_mod_revision(revision - near);
          break;
        case Compare::VALUE:
          c.set_value(std::string(static_cast<size_t>(near), 'b'));
          break;
        default:
          c.set_lease(near / 3);
      }
    }
    // A transaction must not put a key twice, or put and delete it. The front end checks that, so
    // the keys here are all different.
    std::set<std::string> taken;
    for (auto* branch : {txn.mutable_success(), txn.mutable_failure()}) {
      for (uint64_t n = random_.Below(4); n > 0; --n) {
        const uint64_t kind = random_.Below(depth > 0 ? 4 : 3);
        auto put = Put();
        if (kind == 0) *branch->Add()->mutable_request_range() = Range(revision);
        if (kind == 1 && taken.insert(put.key()).second)
          *branch->Add()->mutable_request_put() = put;
        if (kind == 2) *branch->Add()->mutable_request_delete_range() = Delete();
        if (kind == 3) *branch->Add()->mutable_request_txn() = Txn(revision, depth - 1);
      }
    }
    return txn;
  }

 private:
  Random random_;
};

// Compares both after setting the same ids, which the model does not know.
template <class Response>
void ExpectSame(Result<Response> real, Result<Response> model, const std::string& request) {
  if (real.ok()) {
    real->mutable_header()->clear_cluster_id();
    real->mutable_header()->clear_member_id();
    real->mutable_header()->clear_raft_term();
  }
  ASSERT_EQ(real.status(), model.status()) << request;
  if (real.ok()) {
    ASSERT_EQ(real->DebugString(), model->DebugString()) << request;
  }
}

// Runs a command in slices, with the harness' few keys in each. `between` runs between two slices.
template <class Request>
std::pair<std::string, int> InSlices(ApplyHarness& h, command::Kind kind, const Request& request,
                                     const std::function<void()>& between) {
  std::string command;
  command::Encode(kind, request.SerializeAsString(), &command);
  apply::Applier::Reply reply = h.applier().Apply(h.harness().next(), command, true);
  int slices = 1, ended = 0;
  for (; !reply.has_value(); ++slices) {
    h.applier().BetweenEntries([&ended] { ++ended; });
    EXPECT_EQ(ended, 0);
    between();
    reply = h.applier().Continue();
  }
  EXPECT_EQ(ended, slices - 1);
  EXPECT_TRUE(reply->ok()) << reply->status();
  if (const auto late = h.machine().TakeLateTxn(); late != nullptr) {
    reply = AnswerInOneGo(h.store(), *h.harness().host().process(), std::move(*late));
  }
  return {**reply, slices};
}

TEST(LongCommands, ADeleteRangeIsDoneInSlices) {
  ApplyHarness h;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(h.Put(MakePut("k" + std::to_string(i), "v")).ok());
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k");
  erase.set_range_end("l");
  erase.set_prev_kv(true);
  const auto [bytes, slices] = InSlices(h, command::Kind::kDeleteRange, erase, [&] {
    EXPECT_EQ(h.store().revision(), 101);
    EXPECT_EQ(h.harness().Range({.keys = {"k", "l"}, .count_only = true}).count, 100);
    h.applier().Flush();
    h.harness().world().RunFor(env::milliseconds(1));
  });
  // A slice has four times as many keys if they follow one another.
  EXPECT_GE(slices, 100 / (4 * static_cast<int>(ApplyHarness::kSliceKeys)));
  const auto answer = ApplyHarness::Parsed<etcdserverpb::DeleteRangeResponse>(bytes);
  EXPECT_EQ(answer.deleted(), 100);
  EXPECT_EQ(answer.prev_kvs_size(), 100);
  EXPECT_EQ(answer.header().revision(), 102);
  EXPECT_EQ(h.store().stats().keys, 0);
}

// A search in the files takes as long as deleting many keys, and everybody waits for the entry.
TEST(LongCommands, ADeleteRangeRarelySearchesTheFiles) {
  ApplyHarness h;
  for (int i = 0; i < 600; ++i) ASSERT_TRUE(h.Put(MakePut("k" + std::to_string(i), "v")).ok());
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k");
  erase.set_range_end("l");
  const int before = h.harness().counts().cursors;
  InSlices(h, command::Kind::kDeleteRange, erase, [] {});
  EXPECT_LE(h.harness().counts().cursors - before,
            600 / (4 * static_cast<int>(ApplyHarness::kSliceKeys)) + 1);
}

TEST(LongCommands, ATransactionIsDoneInSlicesAndStaysOneRevision) {
  ApplyHarness h;
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(h.Put(MakePut("a" + std::to_string(i), "v")).ok());
    ASSERT_TRUE(h.Put(MakePut("b" + std::to_string(i), "v")).ok());
  }
  etcdserverpb::TxnRequest txn;
  for (const char* key : {"a", "b"}) {
    auto* erase = txn.add_success()->mutable_request_delete_range();
    erase->set_key(key);
    erase->set_range_end(std::string(1, static_cast<char>(*key + 1)));
    auto* range = txn.add_success()->mutable_request_range();
    range->set_key("a");
    range->set_range_end("c");
    range->set_count_only(true);
  }
  *txn.add_success()->mutable_request_put() = MakePut("a", "new");
  const auto [bytes, slices] = InSlices(h, command::Kind::kTxn, txn, [&] {
    EXPECT_EQ(h.store().revision(), 101);
    EXPECT_EQ(h.harness().Range({.keys = {"a", "c"}, .count_only = true}).count, 100);
  });
  EXPECT_GE(slices, 100 / (4 * static_cast<int>(ApplyHarness::kSliceKeys)));
  const auto answer = ApplyHarness::Parsed<etcdserverpb::TxnResponse>(bytes);
  ASSERT_EQ(answer.responses_size(), 5);
  EXPECT_EQ(answer.responses(0).response_delete_range().deleted(), 50);
  EXPECT_EQ(answer.responses(1).response_range().count(), 50);
  EXPECT_EQ(answer.responses(3).response_range().count(), 0);
  EXPECT_EQ(answer.header().revision(), 102);
  EXPECT_EQ(h.store().stats().keys, 1);
}

TEST(LongCommands, ConditionsOverManyKeysAreDecidedInSlices) {
  ApplyHarness h;
  constexpr int kKeys = 1000;
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_TRUE(h.Put(MakePut("k" + std::to_string(1000 + i), "v")).ok());
  }
  etcdserverpb::TxnRequest txn;
  auto* all = txn.add_compare();
  all->set_key("k");
  all->set_range_end("l");
  all->set_target(etcdserverpb::Compare::VALUE);
  all->set_value("v");
  auto* nested = txn.add_success()->mutable_request_txn();
  *nested->add_compare() = *all;
  nested->mutable_compare(0)->set_value("w");
  *nested->add_failure()->mutable_request_put() = MakePut("k1999", "w");
  const auto unchanged = [&] {
    EXPECT_EQ(h.store().revision(), 1 + kKeys);
    h.applier().Flush();
    h.harness().world().RunFor(env::milliseconds(1));
  };
  const auto [bytes, slices] = InSlices(h, command::Kind::kTxn, txn, unchanged);
  EXPECT_GE(slices, kKeys / 64);
  auto answer = ApplyHarness::Parsed<etcdserverpb::TxnResponse>(bytes);
  EXPECT_TRUE(answer.succeeded());
  EXPECT_FALSE(answer.responses(0).response_txn().succeeded());
  EXPECT_EQ(answer.header().revision(), 2 + kKeys);

  // The first key that fails decides the condition.
  ASSERT_TRUE(h.Put(MakePut("k1000", "w")).ok());
  const auto [denied, few] = InSlices(h, command::Kind::kTxn, txn, [] {});
  EXPECT_LE(few, 4);
  answer = ApplyHarness::Parsed<etcdserverpb::TxnResponse>(denied);
  EXPECT_FALSE(answer.succeeded());
  EXPECT_EQ(answer.header().revision(), 3 + kKeys);
}

// This holds for any number of keys and any amount of work before they can be read.
TEST(LongCommands, RangesAreReadAfterTheEntryOfTheirTransaction) {
  ApplyHarness h;
  constexpr int kKeys = 1000;
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_TRUE(h.Put(MakePut("k" + std::to_string(1000 + i), "v")).ok());
  }
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("k1000x", "new");
  *txn.add_success()->mutable_request_range() = MakeRange("k", "l");
  *txn.add_success()->mutable_request_put() = MakePut("k1000y", "new");
  const auto [bytes, slices] = InSlices(h, command::Kind::kTxn, txn, [] {});
  EXPECT_EQ(slices, 1);
  const auto answer = ApplyHarness::Parsed<etcdserverpb::TxnResponse>(bytes);
  ASSERT_EQ(answer.responses_size(), 3);
  EXPECT_EQ(answer.responses(1).response_range().count(), kKeys + 1);
}

// The same for the previous versions of deleted keys. They are only shown where a client waits.
TEST(LongCommands, DeletedKeysAreReadAfterTheEntry) {
  ApplyHarness h;
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k");
  erase.set_range_end("l");
  erase.set_prev_kv(true);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_delete_range() = erase;
  for (const bool in_txn : {false, true}) {
    for (const bool wanted : {false, true}) {
      ASSERT_TRUE(h.Put(MakePut("k", "v")).ok());
      std::string command;
      if (in_txn) {
        command::Encode(command::Kind::kTxn, txn.SerializeAsString(), &command);
      } else {
        command::Encode(command::Kind::kDeleteRange, erase.SerializeAsString(), &command);
      }
      const apply::Applier::Reply reply = h.applier().Apply(h.harness().next(), command, wanted);
      ASSERT_TRUE(reply.has_value() && reply->ok());
      EXPECT_TRUE((*reply)->empty());
      EXPECT_EQ(h.machine().TakeLateTxn() != nullptr, wanted);
    }
  }
}

TEST(LongCommands, ABranchNotTakenDoesNotDelayTheAnswer) {
  ApplyHarness h;
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = MakePut("k", "v");
  *txn.add_failure()->mutable_request_range() = MakeRange("a", "z");
  std::string command;
  command::Encode(command::Kind::kTxn, txn.SerializeAsString(), &command);
  const apply::Applier::Reply reply = h.applier().Apply(h.harness().next(), command, true);
  ASSERT_TRUE(reply.has_value() && reply->ok());
  EXPECT_FALSE((*reply)->empty());
  EXPECT_EQ(h.machine().TakeLateTxn(), nullptr);
}

TEST(LongCommands, ARevokedLeaseLosesItsKeysInSlices) {
  ApplyHarness h;
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(60);
  ASSERT_TRUE(h.Apply<etcdserverpb::LeaseGrantResponse>(command::Kind::kLeaseGrant, grant).ok());
  for (int i = 0; i < 100; ++i) {
    auto put = MakePut("k" + std::to_string(i), "v");
    put.set_lease(7);
    ASSERT_TRUE(h.Put(put).ok());
  }
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  const auto [bytes, slices] = InSlices(h, command::Kind::kLeaseRevoke, revoke, [&] {
    EXPECT_EQ(h.store().revision(), 101);
    EXPECT_EQ(h.harness().Range({.keys = {"k", "l"}, .count_only = true}).count, 100);
  });
  // A slice has twice as many keys if they are already known.
  EXPECT_GE(slices, 100 / (2 * static_cast<int>(ApplyHarness::kSliceKeys)));
  EXPECT_EQ(ApplyHarness::Parsed<etcdserverpb::LeaseRevokeResponse>(bytes).header().revision(),
            102);
  EXPECT_EQ(h.store().stats().keys, 0);
  EXPECT_EQ(h.lessor().key_count(), 0u);
  h.harness().FlushAll();
  h.Restart();
  EXPECT_EQ(h.lessor().count(), 0u);
}

class AgainstModel : public ::testing::TestWithParam<uint64_t> {};

TEST_P(AgainstModel, EveryAnswerIsTheSame) {
  mvcc::StoreOptions options;
  options.window_bytes = 4096;
  ApplyHarness h(GetParam(), options);
  Model model;
  RandomRequests requests(GetParam());
  int refused = 0, txns = 0;
  for (int i = 0; i < 1500 && !::testing::Test::HasFatalFailure(); ++i) {
    switch (requests.random().Below(8)) {
      case 0:
      case 1: {
        const auto put = requests.Put();
        auto expected = model.Put(put);
        refused += expected.ok() ? 0 : 1;
        ExpectSame(h.Put(put), std::move(expected), put.DebugString());
        break;
      }
      case 2: {
        const auto erase = requests.Delete();
        ExpectSame<etcdserverpb::DeleteRangeResponse>(
            h.DeleteRange(erase), model.DeleteRange(erase), erase.DebugString());
        break;
      }
      case 3:
      case 4: {
        const auto range = requests.Range(model.revision());
        ExpectSame(h.Range(range), model.Range(range), range.DebugString());
        break;
      }
      default: {
        const auto txn = requests.Txn(model.revision(), 2);
        auto expected = model.Txn(txn);
        (expected.ok() ? txns : refused) += 1;
        ExpectSame(h.Txn(txn), std::move(expected), txn.DebugString());
      }
    }
    ASSERT_EQ(h.store().revision(), model.revision());
    if (requests.random().Chance(0.01)) h.harness().world().RunFor(env::milliseconds(10));
    if (requests.random().Chance(0.005)) h.harness().FlushAll();
    if (requests.random().Chance(0.002)) h.harness().FlushAll(), h.Restart();
  }
  EXPECT_GT(refused, 10);
  EXPECT_GT(txns, 300);
}
INSTANTIATE_TEST_SUITE_P(Seeds, AgainstModel, ::testing::Range<uint64_t>(1, 13));

}  // namespace
}  // namespace cairn::etcd::applier_test
