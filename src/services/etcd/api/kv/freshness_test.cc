// Serializable reads with a limit on the age of their data.
#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::freshness_test {
namespace {

constexpr env::Duration kBound = env::seconds(2);
const Status kNoLeader(StatusCode::kUnavailable, "etcdserver: no leader");

class FreshnessTest : public ::testing::Test {
 protected:
  explicit FreshnessTest(env::Duration bound = kBound) : h_(WithBound(bound)) {}
  static Limits WithBound(env::Duration bound) {
    Limits limits;
    limits.serializable_max_staleness = bound;
    return limits;
  }
  Status Get(bool serializable) {
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    range.set_serializable(serializable);
    return h_.Call<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", range).status();
  }
  Status Txn() {
    etcdserverpb::TxnRequest txn;
    auto* range = txn.add_success()->mutable_request_range();
    range->set_key("k");
    range->set_serializable(true);
    return h_.Call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", txn).status();
  }
  Status Stream() {
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    range.set_serializable(true);
    ApiHarness::Stream stream;
    h_.Open("/etcdserverpb.KV/RangeStream", range.SerializeAsString(), &stream, true);
    EXPECT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(20),
                                    [&] { return stream.done.has_value(); }));
    return stream.done.value_or(Status(StatusCode::kUnknown, "no end"));
  }
  int reads() { return h_.replica().reads; }
  ApiHarness h_;
};

TEST_F(FreshnessTest, TheLeaderIsAskedOnlyWhereTheDataMayBeTooOld) {
  EXPECT_TRUE(Get(true).ok());
  EXPECT_EQ(reads(), 1) << "nothing is known of the age yet";
  EXPECT_TRUE(Get(true).ok());
  EXPECT_TRUE(Txn().ok());
  EXPECT_TRUE(Stream().ok());
  EXPECT_EQ(reads(), 1) << "fresh enough";
  h_.world().RunFor(kBound + env::milliseconds(1));
  EXPECT_TRUE(Txn().ok());
  EXPECT_EQ(reads(), 2);
  h_.world().RunFor(kBound + env::milliseconds(1));
  EXPECT_TRUE(Stream().ok());
  EXPECT_EQ(reads(), 3);
  h_.world().RunFor(kBound + env::milliseconds(1));
  EXPECT_TRUE(Get(false).ok());
  EXPECT_TRUE(Get(true).ok());
  EXPECT_EQ(reads(), 4) << "a linearizable read brings the news for all";
}

TEST_F(FreshnessTest, WhatIsKnownGrowsOldWhileTheMachineSleeps) {
  EXPECT_TRUE(Get(true).ok());
  h_.SuspendServer(kBound + env::milliseconds(1));
  EXPECT_TRUE(Get(true).ok());
  EXPECT_EQ(reads(), 2);
}

TEST_F(FreshnessTest, ReadsThatComeOftenDoNotWait) {
  EXPECT_TRUE(Get(true).ok());
  h_.world().RunFor(kBound * 3 / 4);
  h_.replica().hold = true;  // the leader does not answer
  EXPECT_TRUE(Get(true).ok()) << "still within the bound";
  EXPECT_TRUE(Get(true).ok());
  EXPECT_EQ(reads(), 2) << "asked in the background, once";
}

TEST_F(FreshnessTest, AMemberThatMayBeTooFarBehindRefuses) {
  EXPECT_TRUE(Get(true).ok());
  h_.replica().leader_now = kNobody;
  EXPECT_TRUE(Get(true).ok()) << "within the bound nobody is needed";
  h_.world().RunFor(kBound + env::milliseconds(1));
  EXPECT_EQ(Get(true), kNoLeader);
  EXPECT_EQ(Txn(), kNoLeader);
  EXPECT_EQ(Stream(), kNoLeader);
  EXPECT_EQ(reads(), 1) << "at once, for the client to go elsewhere";
}

TEST_F(FreshnessTest, WhatCountsIsWhenTheLeaderWasAsked) {
  h_.replica().read_delay = kBound + env::milliseconds(1);
  EXPECT_TRUE(Get(true).ok()) << "old by the time it comes, but it was asked for since";
  EXPECT_TRUE(Get(true).ok());
  EXPECT_EQ(reads(), 2) << "and nothing for the next one";
}

TEST_F(FreshnessTest, AFailedQuestionSaysNothingOfTheAge) {
  h_.replica().read_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(Get(true), Status(StatusCode::kUnavailable, "etcdserver: request timed out"));
  EXPECT_EQ(Get(true), Status(StatusCode::kUnavailable, "etcdserver: request timed out"));
  EXPECT_EQ(reads(), 2);
}

class UnboundedTest : public FreshnessTest {
 protected:
  UnboundedTest() : FreshnessTest(env::Duration(0)) {}
};

TEST_F(UnboundedTest, NobodyIsEverAsked) {
  h_.replica().leader_now = kNobody;
  EXPECT_TRUE(Get(true).ok());
  h_.world().RunFor(env::seconds(3600));
  EXPECT_TRUE(Get(true).ok());
  EXPECT_TRUE(Txn().ok());
  EXPECT_TRUE(Stream().ok());
  EXPECT_EQ(reads(), 0);
}

TEST_F(UnboundedTest, LoginsShareTheQuestionToTheLeader) {
  std::vector<uint64_t> logins;
  logins.reserve(50);
  for (int i = 0; i < 50; ++i) {
    logins.push_back(h_.Begin("/etcdserverpb.Auth/Authenticate", ""));
  }
  h_.world().RunFor(env::seconds(1));
  for (const uint64_t login : logins) {
    ASSERT_NE(h_.Answer(login), nullptr);
    EXPECT_EQ(h_.Answer(login)->status().message(), "etcdserver: authentication is not enabled");
  }
  EXPECT_LE(reads(), 2) << "one for the first, one for the others";
}

// After a restart, a member first has only the state of its last flush.
class BeginningTest : public ::testing::Test {
 protected:
  Status Get() {
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    range.set_serializable(true);
    return h_.Call<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", range).status();
  }
  void Put(const std::string& key) {
    h_.OnServer([&] {
      mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
      ASSERT_TRUE(txn.Put(key, "", 0).ok());
      txn.Commit();
    });
  }
  void CatchUp() {
    h_.replica().read_error = OkStatus();
    h_.world().RunFor(env::milliseconds(200));
  }
  ApiHarness h_{{}, 1, /*learner=*/false, /*begins=*/true};
};

TEST_F(BeginningTest, NoReadGoesBackInTime) {
  EXPECT_EQ(Get(), h_.replica().read_error) << "the leader is asked";
  CatchUp();
  const int reads = h_.replica().reads;
  EXPECT_TRUE(Get().ok());
  EXPECT_EQ(h_.replica().reads, reads);
}

TEST_F(BeginningTest, WithoutALeaderItServesWhatItsLogHas) {
  h_.OnServer([&] { h_.replica().leader_now = kNobody; });
  const env::Time asked = h_.world().now();
  EXPECT_TRUE(Get().ok());
  EXPECT_GT(h_.world().now(), asked + Limits().election_timeout) << "one might have come";
  EXPECT_TRUE(Get().ok());
}

TEST_F(BeginningTest, AWatchFromNowOnTellsNothingOfWhatWasBefore) {
  ApiHarness::Stream stream;
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  h_.Open("/etcdserverpb.Watch/Watch", request.SerializeAsString(), &stream);
  h_.world().RunFor(env::milliseconds(500));
  Put("k");  // arrives from the log
  EXPECT_TRUE(stream.messages.empty());
  CatchUp();
  ASSERT_EQ(stream.messages.size(), 1u);
  etcdserverpb::WatchResponse created;
  ASSERT_TRUE(created.ParseFromString(stream.messages[0]));
  EXPECT_TRUE(created.created());
  EXPECT_EQ(created.header().revision(), h_.store().revision());
  Put("k");
  h_.world().RunFor(env::milliseconds(100));
  EXPECT_EQ(stream.messages.size(), 2u);
}

TEST(RangesOfALearner, AreLinearizableUnlessItIsTooFarBehind) {
  ApiHarness h({}, 1, /*learner=*/true);
  const auto get = [&h](bool serializable) {
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    range.set_serializable(serializable);
    return h.Call<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", range).status();
  };
  EXPECT_TRUE(get(true).ok());
  EXPECT_EQ(h.replica().reads, 0);
  EXPECT_TRUE(get(false).ok());
  EXPECT_EQ(h.replica().reads, 1) << "the leader says up to where";
  EXPECT_LE(h.replica().last_timeout, env::seconds(1));
  h.replica().read_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(get(false).message(), "etcdserver: rpc not supported for learner")
      << "what etcd's client takes for a reason to ask another";
  EXPECT_TRUE(get(true).ok());
}

}  // namespace
}  // namespace cairn::etcd::freshness_test
