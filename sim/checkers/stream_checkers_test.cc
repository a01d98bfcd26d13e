// The checkers of watches and leases, each with good and bad histories.
#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"
#include "sim/checkers/leases.h"
#include "sim/checkers/reference.h"
#include "sim/checkers/watch_streams.h"
#include "src/store/lease/entries.h"

namespace cairn::sim::stream_checkers_test {
namespace {

// Builds a committed log entry by entry.
class LogMaker {
 public:
  void Add(command::Kind kind, std::string_view body, int64_t seen_at = 0) {
    Committed entry{{Term(2), LogIndex(log.size() + 1)}, {}, seen_at};
    command::Encode(kind, body, &entry.command);
    log.push_back(std::move(entry));
  }
  void Put(const std::string& key, const std::string& value, int64_t lease = 0) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    put.set_lease(lease);
    Add(command::Kind::kPut, put.SerializeAsString());
  }
  void PutBoth(const std::string& a, const std::string& b, const std::string& value) {
    etcdserverpb::TxnRequest txn;
    for (const std::string& key : {a, b}) {
      auto* put = txn.add_success()->mutable_request_put();
      put->set_key(key);
      put->set_value(value);
    }
    Add(command::Kind::kTxn, txn.SerializeAsString());
  }
  void Delete(const std::string& key) {
    etcdserverpb::DeleteRangeRequest erase;
    erase.set_key(key);
    Add(command::Kind::kDeleteRange, erase.SerializeAsString());
  }
  void Compact(int64_t revision) {
    etcdserverpb::CompactionRequest compact;
    compact.set_revision(revision);
    Add(command::Kind::kCompact, compact.SerializeAsString());
  }
  void Grant(int64_t id, int64_t ttl) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(id);
    grant.set_ttl(ttl);
    Add(command::Kind::kLeaseGrant, grant.SerializeAsString());
  }
  void Expire(int64_t id, int64_t seen_at, Term term = Term(2)) {
    Add(command::Kind::kLeaseExpire, lease::Encode(lease::Expire{term, log.back().id.index, {id}}),
        seen_at);
  }

  std::vector<Committed> log;
};

class WatchStreamsTest : public ::testing::Test, public LogMaker {
 protected:
  void SetUp() override {
    Put("a", "1");           // revision 2
    Put("b", "1");           // revision 3
    PutBoth("a", "b", "2");  // revision 4
    Delete("a");             // revision 5
    Put("c", "1");           // revision 6
    watch_.key = "a";
    watch_.range_end = "c";
  }
  // The events of revisions [from, to] in the watch's range.
  WatchSegment::Batch Batch(int64_t from, int64_t to) {
    WatchSegment::Batch batch{to, {}};
    const Reference reference(log);
    for (; from <= to; ++from) {
      for (mvccpb::Event& event : reference.Changes(from)) {
        if (event.kv().key() >= watch_.range_end) continue;
        if (!watch_.prev_kv) event.clear_prev_kv();
        batch.events.push_back(std::move(event));
      }
    }
    return batch;
  }
  bool Holds(const std::vector<WatchSegment>& segments, bool complete = true) {
    watch_.segments = segments;
    Violations violations;
    CheckWatchStreams({watch_}, Reference(log), complete, violations);
    return violations.empty();
  }

  WatchLog watch_;
};

TEST_F(WatchStreamsTest, WholeInOnePieceOrInSeveral) {
  EXPECT_TRUE(Holds({{0, 2, {Batch(2, 6)}, 0}}));
  EXPECT_TRUE(Holds({{0, 2, {Batch(2, 3), Batch(4, 4), Batch(5, 6)}, 0}}));
  EXPECT_TRUE(Holds({{0, 2, {Batch(2, 3)}, 0}, {1, 4, {Batch(4, 6)}, 0}}));
  EXPECT_TRUE(Holds({{0, 4, {Batch(4, 6)}, 0}}));
  EXPECT_TRUE(Holds({{0, 7, {}, 0}}));  // starts in the future
  watch_.prev_kv = true;
  EXPECT_TRUE(Holds({{0, 2, {Batch(2, 6)}, 0}}));
}

TEST_F(WatchStreamsTest, LostDoubledOrOutOfOrder) {
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 5)}, 0}}));  // incomplete
  EXPECT_TRUE(Holds({{0, 2, {Batch(2, 5)}, 0}}, false));
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 3), Batch(3, 6)}, 0}}));               // duplicated
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 3), Batch(5, 6)}, 0}}));               // lost
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 3)}, 0}, {1, 5, {Batch(5, 6)}, 0}}));  // gap between members
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 6), {7, {}}}, 0}}));                   // from the future
  WatchSegment::Batch turned = Batch(2, 6);
  std::swap(turned.events[0], turned.events[1]);
  EXPECT_FALSE(Holds({{0, 2, {turned}, 0}}));
}

TEST_F(WatchStreamsTest, ATornTransactionIsFound) {
  WatchSegment::Batch first = Batch(2, 4), second = Batch(5, 6);
  second.events.insert(second.events.begin(), first.events.back());
  first.events.pop_back();
  EXPECT_FALSE(Holds({{0, 2, {first, second}, 0}}));
}

TEST_F(WatchStreamsTest, OtherKeysOrValuesOrFilters) {
  WatchSegment::Batch batch = Batch(2, 6);
  batch.events[1].mutable_kv()->set_value("9");
  EXPECT_FALSE(Holds({{0, 2, {batch}, 0}}));
  batch = Batch(2, 6);
  batch.events.push_back(Reference(log).Changes(6)[0]);  // c is not watched
  batch.events.back().clear_prev_kv();
  EXPECT_FALSE(Holds({{0, 2, {batch}, 0}}));
  watch_.no_delete = true;
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 6)}, 0}}));
  watch_.no_delete = false;
  watch_.prev_kv = true;
  batch = Batch(2, 6);
  batch.events.back().mutable_prev_kv()->set_value("9");
  EXPECT_FALSE(Holds({{0, 2, {batch}, 0}}));
}

TEST_F(WatchStreamsTest, EndedByACompaction) {
  Compact(5);
  EXPECT_TRUE(Holds({{0, 2, {Batch(2, 2)}, 5}, {1, 5, {Batch(5, 6)}, 0}}));
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 5)}, 5}, {1, 5, {Batch(5, 6)}, 0}}));  // it had everything
  EXPECT_FALSE(Holds({{0, 2, {Batch(2, 2)}, 6}, {1, 6, {Batch(6, 6)}, 0}}));  // never compacted
}

class LeasesTest : public ::testing::Test, public LogMaker {
 protected:
  static constexpr int64_t kSecond = 1'000'000'000;

  void Heard(OpKind kind, int64_t asked_at, int64_t ttl) {
    Operation op;
    op.kind = kind;
    op.lease = 7;
    op.asked_at = asked_at;
    op.ttl = ttl;
    history_.Return(history_.Invoke(op), Outcome::kOk);
  }
  bool Holds(int64_t drift_ppm = 0) {
    Violations violations;
    expired_ = CheckLeases(history_, log, Reference(log), drift_ppm, violations);
    return violations.empty();
  }

  History history_;
  size_t expired_ = 0;
};

TEST_F(LeasesTest, NotBeforeTheirTime) {
  Grant(7, 2);
  Put("a", "1", 7);
  Heard(OpKind::kGrant, 1 * kSecond, 2);
  Expire(7, 3 * kSecond);
  EXPECT_TRUE(Holds());
  EXPECT_EQ(expired_, 1u);
  Heard(OpKind::kKeepAlive, 2 * kSecond, 2);
  EXPECT_FALSE(Holds());
  EXPECT_FALSE(Holds(499'999)) << "a clock that gains less than it takes to be 1 s of 2 too early";
  EXPECT_TRUE(Holds(500'000));
}

TEST_F(LeasesTest, AnotherTermsDecisionIsVoid) {
  Grant(7, 2);
  Heard(OpKind::kGrant, 1 * kSecond, 2);
  Expire(7, 2 * kSecond, Term(1));
  EXPECT_TRUE(Holds());
  EXPECT_EQ(expired_, 0u);
}

TEST(ReferenceTest, AnEndedLeaseTakesItsKeysInOneRevision) {
  LogMaker maker;
  maker.Grant(7, 2);
  maker.Put("a", "1", 7);  // revision 2
  maker.Put("b", "1", 7);  // revision 3
  maker.Put("c", "1");     // revision 4
  maker.Put("d", "1", 8);  // refused
  maker.Expire(7, 0);      // revision 5
  const Reference reference(maker.log);
  EXPECT_FALSE(reference.answer(4).ok());
  EXPECT_EQ(reference.revision(), 5);
  const auto changes = reference.Changes(5);
  ASSERT_EQ(changes.size(), 2u);
  EXPECT_EQ(changes[0].type(), mvccpb::Event::DELETE);
  EXPECT_EQ(changes[0].kv().key(), "a");
  EXPECT_EQ(changes[0].prev_kv().mod_revision(), 2);
  EXPECT_EQ(changes[1].kv().key(), "b");
  EXPECT_EQ(reference.At(5, "a", "z").kvs_size(), 1);
}

}  // namespace
}  // namespace cairn::sim::stream_checkers_test
