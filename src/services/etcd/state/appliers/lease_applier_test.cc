// Tests leases as commands: which ones are refused, what ends together with a lease, and which
// leases a put may use.
#include "src/services/etcd/state/appliers/lease_applier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/services/etcd/state/apply_harness.h"
#include "src/store/lease/entries.h"

namespace cairn::etcd::lease_applier_test {
namespace {

using etcdserverpb::LeaseGrantRequest;
using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::LeaseRevokeRequest;
using etcdserverpb::LeaseRevokeResponse;
using etcdserverpb::PutRequest;
using ::testing::ElementsAre;

class LeaseApplierTest : public ::testing::Test {
 protected:
  Result<LeaseGrantResponse> Grant(int64_t id, int64_t ttl) {
    LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    return h.Apply<LeaseGrantResponse>(command::Kind::kLeaseGrant, request);
  }
  Result<LeaseRevokeResponse> Revoke(int64_t id) {
    LeaseRevokeRequest request;
    request.set_id(id);
    return h.Apply<LeaseRevokeResponse>(command::Kind::kLeaseRevoke, request);
  }
  static PutRequest PutOf(const std::string& key, int64_t lease) {
    PutRequest put;
    put.set_key(key);
    put.set_value("v");
    put.set_lease(lease);
    return put;
  }
  std::string Put(const std::string& key, int64_t lease) {
    return h.Put(PutOf(key, lease)).status().ToString();
  }
  // All entries of the harness have term 1.
  std::string Decided(command::Kind kind, const std::string& body) {
    std::string command;
    command::Encode(kind, body, &command);
    return h.ApplyBytes(command).status().ToString();
  }
  std::vector<std::string> Keys() {
    etcdserverpb::RangeRequest all;
    all.set_key(std::string(1, '\0'));
    all.set_range_end(std::string(1, '\0'));
    std::vector<std::string> keys;
    const auto answer = h.Range(all);
    for (const auto& kv : answer->kvs())
      keys.push_back(kv.key() + "@" + std::to_string(kv.lease()));
    return keys;
  }

  ApplyHarness h;
};

TEST_F(LeaseApplierTest, GrantAndRevokeAnswerAsEtcd) {
  const auto granted = Grant(7, 60);
  ASSERT_TRUE(granted.ok()) << granted.status();
  EXPECT_EQ(granted->id(), 7);
  EXPECT_EQ(granted->ttl(), 60);
  EXPECT_EQ(granted->header().revision(), 1);
  EXPECT_EQ(granted->header().member_id(), kMember.value);
  EXPECT_EQ(Grant(7, 60).status().ToString(), "FailedPrecondition: lease already exists");
  EXPECT_EQ(Grant(8, 9'000'000'001).status().ToString(), "OutOfRange: too large lease TTL");
  EXPECT_EQ(Grant(0, 5).status().ToString(), "NotFound: requested lease not found");
  EXPECT_EQ(Put("a", 7), "OK");
  const auto revoked = Revoke(7);
  ASSERT_TRUE(revoked.ok()) << revoked.status();
  EXPECT_EQ(revoked->header().revision(), 3);
  EXPECT_EQ(Revoke(7).status().ToString(), "NotFound: requested lease not found");
}

TEST_F(LeaseApplierTest, APutNamesALeaseThatThereIs) {
  EXPECT_EQ(Put("a", 7), "NotFound: requested lease not found");
  EXPECT_EQ(h.store().revision(), 1);
  ASSERT_TRUE(Grant(7, 60).ok());
  EXPECT_EQ(Put("a", 7), "OK");
  EXPECT_THAT(h.lessor().Keys(7), ElementsAre("a"));

  PutRequest keep = PutOf("a", 0);
  keep.set_ignore_lease(true);
  EXPECT_TRUE(h.Put(keep).ok());
  EXPECT_THAT(Keys(), ElementsAre("a@7"));
  EXPECT_EQ(Put("a", 0), "OK");
  EXPECT_THAT(Keys(), ElementsAre("a@0"));
  ASSERT_TRUE(Revoke(7).ok());
  EXPECT_THAT(Keys(), ElementsAre("a@0")) << "it has left the lease";
}

TEST_F(LeaseApplierTest, ATransactionWithAMissingLeaseChangesNothing) {
  ASSERT_TRUE(Grant(7, 60).ok());
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = PutOf("a", 7);
  auto* nested = txn.add_success()->mutable_request_txn();
  *nested->add_success()->mutable_request_put() = PutOf("b", 8);
  EXPECT_EQ(h.Txn(txn).status().ToString(), "NotFound: requested lease not found");
  EXPECT_THAT(Keys(), ElementsAre());
  EXPECT_EQ(h.lessor().key_count(), 0u);
  // On a branch that is not taken, any lease is allowed.
  etcdserverpb::TxnRequest other;
  *other.add_success()->mutable_request_put() = PutOf("a", 7);
  *other.add_failure()->mutable_request_put() = PutOf("b", 8);
  EXPECT_TRUE(h.Txn(other).ok());
  EXPECT_THAT(Keys(), ElementsAre("a@7"));
}

TEST_F(LeaseApplierTest, ALeasesEndCountsInItsOwnTermAlone) {
  ASSERT_TRUE(Grant(7, 60).ok());
  ASSERT_TRUE(Grant(8, 60).ok());
  EXPECT_EQ(Put("b", 7), "OK");
  EXPECT_EQ(Put("a", 7), "OK");
  EXPECT_EQ(Put("c", 8), "OK");
  const int64_t before = h.store().revision();
  // A decision of an earlier leader that was appended under the next one.
  EXPECT_NE(Decided(command::Kind::kLeaseExpire,
                    lease::Encode(lease::Expire{Term(0), LogIndex(1000), {7, 8}})),
            "OK");
  EXPECT_NE(Decided(command::Kind::kLeaseExpire,
                    lease::Encode(lease::Expire{Term(2), LogIndex(1000), {7, 8}})),
            "OK");
  EXPECT_EQ(h.store().revision(), before);
  EXPECT_EQ(h.lessor().count(), 2u);
  EXPECT_EQ(Decided(command::Kind::kLeaseExpire,
                    lease::Encode(lease::Expire{Term(1), LogIndex(1000), {9, 8, 7, 7}})),
            "OK");
  EXPECT_EQ(h.store().revision(), before + 1) << "in one revision";
  EXPECT_EQ(h.lessor().count(), 0u);
  EXPECT_THAT(Keys(), ElementsAre());
  EXPECT_NE(Decided(command::Kind::kLeaseExpire, "\x01short"), "OK");
  EXPECT_EQ(Decided(command::Kind::kLeaseExpire,
                    lease::Encode(lease::Expire{Term(1), LogIndex(1000), {9}})),
            "OK");
}

// The leader decided about a lease before it had applied two entries: one revoked the lease, the
// other granted its id again.
TEST_F(LeaseApplierTest, WhatALeaderDecidedIsOfTheLeasesThatItKnew) {
  ASSERT_TRUE(Grant(7, 5).ok());
  ASSERT_TRUE(Grant(8, 5).ok());
  EXPECT_EQ(Put("a", 7), "OK");
  const LogIndex known = h.store().applied().index;
  EXPECT_EQ(h.lessor().Find(8)->granted, known.Prev());
  ASSERT_TRUE(Revoke(7).ok());
  ASSERT_TRUE(Grant(7, 60).ok());
  EXPECT_EQ(Put("a", 7), "OK");
  for (const bool restarted : {false, true}) {
    if (restarted) {
      h.harness().FlushAll();
      h.Restart();
    }
    EXPECT_EQ(Decided(command::Kind::kLeaseCheckpoint,
                      lease::Encode(lease::Checkpoint{Term(1), known, {{7, 3}, {8, 3}}})),
              "OK");
    EXPECT_EQ(h.lessor().Find(7)->remaining, 0);
    EXPECT_EQ(h.lessor().Find(8)->remaining, 3);
    EXPECT_EQ(
        Decided(command::Kind::kLeaseExpire, lease::Encode(lease::Expire{Term(1), known, {7}})),
        "OK");
    ASSERT_TRUE(h.lessor().Find(7).has_value());
    EXPECT_THAT(Keys(), ElementsAre("a@7"));
  }
  const LogIndex now = h.store().applied().index;
  EXPECT_EQ(
      Decided(command::Kind::kLeaseExpire, lease::Encode(lease::Expire{Term(1), now, {7, 8}})),
      "OK");
  EXPECT_EQ(h.lessor().count(), 0u);
  EXPECT_THAT(Keys(), ElementsAre());
}

TEST_F(LeaseApplierTest, SoDoesACheckpoint) {
  ASSERT_TRUE(Grant(7, 60).ok());
  EXPECT_NE(Decided(command::Kind::kLeaseCheckpoint,
                    lease::Encode(lease::Checkpoint{Term(2), LogIndex(1000), {{7, 20}}})),
            "OK");
  EXPECT_EQ(h.lessor().Find(7)->remaining, 0);
  EXPECT_EQ(Decided(command::Kind::kLeaseCheckpoint,
                    lease::Encode(lease::Checkpoint{Term(1), LogIndex(1000), {{9, 1}, {7, 20}}})),
            "OK");
  EXPECT_EQ(h.lessor().Find(7)->remaining, 20);
  h.harness().FlushAll();
  h.Restart();
  EXPECT_EQ(h.lessor().Find(7)->remaining, 20);
}

}  // namespace
}  // namespace cairn::etcd::lease_applier_test
