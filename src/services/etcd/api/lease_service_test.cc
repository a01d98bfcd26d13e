// The Lease service over a real front end, store and keeper. The replica commits immediately unless
// the test says otherwise.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::lease_service_test {
namespace {

using etcdserverpb::LeaseGrantRequest;
using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::LeaseKeepAliveRequest;
using etcdserverpb::LeaseKeepAliveResponse;
using etcdserverpb::LeaseLeasesRequest;
using etcdserverpb::LeaseLeasesResponse;
using etcdserverpb::LeaseRevokeRequest;
using etcdserverpb::LeaseRevokeResponse;
using etcdserverpb::LeaseTimeToLiveRequest;
using etcdserverpb::LeaseTimeToLiveResponse;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kKeepAlive[] = "/etcdserverpb.Lease/LeaseKeepAlive";

class LeaseServiceTest : public ::testing::Test {
 protected:
  Result<LeaseGrantResponse> Grant(int64_t id, int64_t ttl) {
    LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    return h.Call<LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request);
  }
  Result<LeaseRevokeResponse> Revoke(int64_t id) {
    LeaseRevokeRequest request;
    request.set_id(id);
    return h.Call<LeaseRevokeResponse>("/etcdserverpb.Lease/LeaseRevoke", request);
  }
  Result<LeaseTimeToLiveResponse> TimeToLive(int64_t id, bool keys = true) {
    LeaseTimeToLiveRequest request;
    request.set_id(id);
    request.set_keys(keys);
    return h.Call<LeaseTimeToLiveResponse>("/etcdserverpb.Lease/LeaseTimeToLive", request);
  }
  std::vector<int64_t> Leases() {
    const auto answer =
        h.Call<LeaseLeasesResponse>("/etcdserverpb.Lease/LeaseLeases", LeaseLeasesRequest());
    EXPECT_TRUE(answer.ok()) << answer.status();
    std::vector<int64_t> ids;
    for (const auto& lease : answer->leases()) ids.push_back(lease.id());
    return ids;
  }
  // Writes directly to the store, because thousands of calls would take long.
  void GrantMany(int64_t from, int64_t to) {
    h.OnServer([&] {
      mvcc::WriteTxn& txn = h.store().Begin({Term(7), h.store().applied().index.Next()});
      for (int64_t id = from; id < to; ++id) EXPECT_TRUE(h.lessor().Grant(txn, id, 1000).ok());
      txn.Commit();
    });
  }
  void Put(const std::string& key, int64_t lease) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_lease(lease);
    EXPECT_TRUE(h.Call<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", put).ok());
  }
  static std::string KeepAliveOf(int64_t id) {
    LeaseKeepAliveRequest request;
    request.set_id(id);
    return request.SerializeAsString();
  }
  static LeaseKeepAliveResponse Parsed(const std::string& bytes) {
    LeaseKeepAliveResponse response;
    EXPECT_TRUE(response.ParseFromString(bytes));
    EXPECT_EQ(response.SerializeAsString(), bytes);
    return response;
  }
  void Run(env::Duration time = env::milliseconds(10)) { h.world().RunFor(time); }

  ApiHarness h;
  ApiHarness::Stream stream;
};

TEST_F(LeaseServiceTest, GrantChoosesWhatTheClientLeavesOpen) {
  const auto chosen = Grant(0, 60);
  ASSERT_TRUE(chosen.ok()) << chosen.status();
  EXPECT_GT(chosen->id(), 0);
  EXPECT_EQ(chosen->ttl(), 60);
  EXPECT_EQ(chosen->header().cluster_id(), kCluster.value);
  EXPECT_NE(Grant(0, 60)->id(), chosen->id());
  const auto given = Grant(-5, 1);
  ASSERT_TRUE(given.ok());
  EXPECT_EQ(given->id(), -5);
  EXPECT_EQ(given->ttl(), 2) << "the least that survives an election";
  EXPECT_EQ(Grant(6, -7)->ttl(), 2);
  EXPECT_EQ(Grant(-5, 60).status().ToString(),
            "FailedPrecondition: etcdserver: lease already exists");
  const int proposals = h.replica().proposals;
  EXPECT_EQ(Grant(9, 9'000'000'001).status().ToString(),
            "OutOfRange: etcdserver: too large lease TTL");
  EXPECT_EQ(h.replica().proposals, proposals);
  EXPECT_EQ(Leases().size(), 4u);
}

TEST_F(LeaseServiceTest, MinimumIsOneAndAHalfElections) {
  using env::milliseconds;
  EXPECT_EQ(Limits::MinLeaseTtl(milliseconds(100), milliseconds(1000)), 2);
  EXPECT_EQ(Limits::MinLeaseTtl(milliseconds(50), milliseconds(500)), 1);
  EXPECT_EQ(Limits::MinLeaseTtl(milliseconds(500), milliseconds(5000)), 8);
}

TEST_F(LeaseServiceTest, RevokeListAndTimeToLive) {
  ASSERT_TRUE(Grant(7, 60).ok());
  ASSERT_TRUE(Grant(3, 100).ok());
  Put("b", 7);
  Put("a", 7);
  EXPECT_THAT(Leases(), ElementsAre(7, 3)) << "the one that ends next comes first";
  const auto found = TimeToLive(7);
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_EQ(found->id(), 7);
  EXPECT_EQ(found->grantedttl(), 60);
  EXPECT_GE(found->ttl(), 59);
  EXPECT_THAT(found->keys(), ElementsAre("a", "b"));
  EXPECT_EQ(found->header().revision(), 3);
  EXPECT_EQ(TimeToLive(7, false)->keys_size(), 0);

  EXPECT_TRUE(Revoke(7).ok());
  EXPECT_EQ(Revoke(7).status().ToString(), "NotFound: etcdserver: requested lease not found");
  const auto gone = TimeToLive(7);
  ASSERT_TRUE(gone.ok());
  EXPECT_EQ(gone->ttl(), -1);
  EXPECT_EQ(gone->grantedttl(), 0);
  EXPECT_THAT(Leases(), ElementsAre(3));
  EXPECT_EQ(h.store().revision(), 4);
}

// Its header tells a revision, so it must wait until this member has caught up, like any read.
TEST_F(LeaseServiceTest, TimeToLiveIsNotOlderThanAcknowledgedWrites) {
  for (const int64_t id : {int64_t{7}, int64_t{99}}) {  // 99 does not exist
    ASSERT_TRUE(id == 99 || Grant(id, 10).ok());
    h.replica().read_error = Status(StatusCode::kUnavailable, "not caught up");
    EXPECT_EQ(TimeToLive(id, false).status().code(), StatusCode::kUnavailable);
    h.replica().read_error = OkStatus();
    EXPECT_TRUE(TimeToLive(id, false).ok());
  }
}

TEST_F(LeaseServiceTest, AnUnattendedLeaseEnds) {
  ASSERT_TRUE(Grant(7, 5).ok());
  Put("a", 7);
  // The first query makes this member start to count the leases' time, as a leader does.
  EXPECT_GE(TimeToLive(7)->ttl(), 4);
  Run(env::seconds(4));
  EXPECT_THAT(Leases(), ElementsAre(7));
  Run(env::seconds(4));
  EXPECT_THAT(Leases(), ElementsAre());
  EXPECT_EQ(h.store().stats().keys, 0);
  const std::string page = h.Http("/metrics");
  EXPECT_THAT(page, HasSubstr("etcd_debugging_lease_granted_total 1"));
  EXPECT_THAT(page, HasSubstr("etcd_debugging_lease_revoked_total 1"));
  EXPECT_THAT(page, HasSubstr("etcd_debugging_server_lease_expired_total 1"));
  EXPECT_THAT(page, HasSubstr("etcd_debugging_lease_ttl_total_bucket{le=\"4\"} 0"));
  EXPECT_THAT(page, HasSubstr("etcd_debugging_lease_ttl_total_bucket{le=\"8\"} 1"));
}

TEST_F(LeaseServiceTest, OneStreamKeepsManyAlive) {
  ASSERT_TRUE(Grant(7, 5).ok());
  ASSERT_TRUE(Grant(8, 50).ok());
  h.Open(kKeepAlive, KeepAliveOf(7), &stream);
  h.Send(KeepAliveOf(8), &stream);
  h.Send(KeepAliveOf(9), &stream);
  Run();
  ASSERT_EQ(stream.messages.size(), 3u);
  EXPECT_EQ(Parsed(stream.messages[0]).id(), 7);
  EXPECT_EQ(Parsed(stream.messages[0]).ttl(), 5);
  EXPECT_EQ(Parsed(stream.messages[0]).header().revision(), 1);
  EXPECT_EQ(Parsed(stream.messages[1]).ttl(), 50);
  EXPECT_EQ(Parsed(stream.messages[2]).id(), 9);
  EXPECT_EQ(Parsed(stream.messages[2]).ttl(), 0) << "there is no such lease";
  for (int i = 0; i < 10; ++i) {
    Run(env::seconds(2));
    h.Send(KeepAliveOf(7), &stream);
  }
  Run();
  EXPECT_EQ(stream.messages.size(), 13u);
  EXPECT_THAT(Leases(), ElementsAre(7, 8));
  EXPECT_FALSE(stream.done.has_value());
  EXPECT_THAT(h.Http("/metrics"), HasSubstr("etcd_debugging_lease_renewed_total 12"));
}

TEST_F(LeaseServiceTest, AClientThatSendsNoMoreGetsItsAnswersAndTheEnd) {
  ASSERT_TRUE(Grant(7, 5).ok());
  h.Open(kKeepAlive, KeepAliveOf(7), &stream, true);
  Run();
  EXPECT_EQ(stream.messages.size(), 1u);
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_TRUE(stream.done->ok()) << *stream.done;
}

TEST_F(LeaseServiceTest, WhatTheLeaderCannotSayEndsTheStream) {
  ASSERT_TRUE(Grant(7, 5).ok());
  h.replica().ask_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  h.Open(kKeepAlive, KeepAliveOf(7), &stream);
  Run();
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_EQ(stream.done->ToString(), "Unavailable: etcdserver: request timed out");
  EXPECT_EQ(TimeToLive(7).status().ToString(), "Unavailable: etcdserver: request timed out");
}

TEST_F(LeaseServiceTest, AStreamThatWantsALeaderEndsWhenNoneComes) {
  ASSERT_TRUE(Grant(7, 50).ok());
  h.Open(kKeepAlive, KeepAliveOf(7), &stream, false, {{"hasleader", "true"}});
  ApiHarness::Stream other;
  h.Open(kKeepAlive, KeepAliveOf(7), &other);
  Run();
  EXPECT_EQ(stream.messages.size(), 1u);
  h.OnServer([&] {
    h.replica().leader_now = kNobody;
    h.api().OnReplicaChanged();
  });
  Run(env::milliseconds(2900));
  EXPECT_FALSE(stream.done.has_value());
  Run(env::milliseconds(200));
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_EQ(stream.done->ToString(), "Unavailable: etcdserver: no leader");
  EXPECT_FALSE(other.done.has_value());
}

TEST_F(LeaseServiceTest, AStreamThatWantsALeaderIsRefusedWhereThereIsNone) {
  h.OnServer([&] { h.replica().leader_now = kNobody; });
  h.Open(kKeepAlive, "", &stream, false, {{"hasleader", "true"}});
  Run();
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_EQ(stream.done->ToString(), "Unavailable: etcdserver: no leader");
}

TEST(LeaseServiceOfALearner, RefusesWithTheCodeThatTheClientKnows) {
  ApiHarness h({}, 1, /*learner=*/true);
  const std::vector<std::pair<std::string, StatusCode>> codes = {
      {"3.4", StatusCode::kUnavailable},        {"3.5", StatusCode::kUnavailable},
      {"3.6", StatusCode::kFailedPrecondition}, {"3.10", StatusCode::kFailedPrecondition},
      {"4.0", StatusCode::kFailedPrecondition}, {"", StatusCode::kFailedPrecondition}};
  for (const auto& [version, code] : codes) {
    const auto answer =
        h.CallBytes("/etcdserverpb.Lease/LeaseLeases", "", {{"client-api-version", version}});
    EXPECT_EQ(answer.status(), Status(code, "etcdserver: rpc not supported for learner"))
        << version;
  }
}

TEST(LeaseServiceOfALearner, KeepsNothingAlive) {
  ApiHarness h({}, 1, /*learner=*/true);
  ApiHarness::Stream stream;
  h.Open(kKeepAlive, LeaseKeepAliveRequest().SerializeAsString(), &stream);
  h.world().RunFor(env::milliseconds(100));
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_EQ(stream.done->ToString(),
            "FailedPrecondition: etcdserver: rpc not supported for learner");
  EXPECT_EQ(stream.messages.size(), 0u);
}

TEST_F(LeaseServiceTest, MalformedRequests) {
  for (const char* path : {"LeaseGrant", "LeaseRevoke", "LeaseTimeToLive"}) {
    EXPECT_FALSE(h.CallBytes(std::string("/etcdserverpb.Lease/") + path, "\x0f").ok()) << path;
  }
  h.Open(kKeepAlive, "\x0f", &stream);
  Run();
  EXPECT_TRUE(stream.done.has_value() && !stream.done->ok());
}

// The lease has more keys than fit into a frame between members. Any member can list them.
TEST_F(LeaseServiceTest, ALeaseOfManyKeys) {
  ASSERT_TRUE(Grant(7, 1000).ok());
  constexpr int kKeys = 5000;
  const std::string tail(1000, 'k');
  h.OnServer([&] {
    mvcc::WriteTxn& txn = h.store().Begin({Term(7), h.store().applied().index.Next()});
    for (int i = 0; i < kKeys; ++i) {
      ASSERT_TRUE(txn.Put(std::to_string(10'000 + i) + tail, "", 7).ok());
    }
    txn.Commit();
  });
  h.replica().largest_answer = 1000;
  const auto found = TimeToLive(7);
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_EQ(found->grantedttl(), 1000);
  ASSERT_EQ(found->keys_size(), kKeys);
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(found->keys(i), std::to_string(10'000 + i) + tail);
  }
  // Listing the keys waits until this member has caught up.
  h.replica().read_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(TimeToLive(7).status().ToString(), "Unavailable: etcdserver: request timed out");
}

// More leases than are listed in one step.
TEST_F(LeaseServiceTest, AListOfManyLeases) {
  for (const int64_t count : {3000, 60'000}) {
    GrantMany(1 + count, 1 + 2 * count);
    const std::vector<int64_t> leases = Leases();
    EXPECT_TRUE(std::is_sorted(leases.begin(), leases.end())) << "as they were granted";
    ASSERT_EQ(leases.size(), h.lessor().count());
    EXPECT_TRUE(std::adjacent_find(leases.begin(), leases.end()) == leases.end());
    EXPECT_EQ(leases.back(), 2 * count);
  }
}

// Entries that take several turns of the loop. No client may see part of one.
class LongEntriesTest : public LeaseServiceTest {
 protected:
  LongEntriesTest() {
    etcdserverpb::DeleteRangeRequest erase;
    erase.set_key("a");
    erase.set_range_end("b");
    command::Encode(command::Kind::kDeleteRange, erase.SerializeAsString(), &command_);
    GrantMany(1, 4);
  }
  // Fills the range and deletes the first part of it.
  void BeginEntry() {
    mvcc::WriteTxn& txn = h.store().Begin(NextEntry());
    for (int i = 0; i < 2000; ++i) {
      ASSERT_TRUE(txn.Put("a" + std::to_string(10'000 + i), "", 1).ok());
    }
    txn.Commit();
    ASSERT_FALSE(h.applier().Apply(NextEntry(), command_, false).has_value());
  }
  void EndEntry() {
    while (!h.applier().Continue().has_value()) continue;
  }
  raft::EntryId NextEntry() { return {Term(7), h.store().applied().index.Next()}; }
  std::vector<uint64_t> Ask() {
    LeaseTimeToLiveRequest keys;
    keys.set_id(1);
    keys.set_keys(true);
    return {h.Begin("/etcdserverpb.Lease/LeaseLeases", ""),
            h.Begin("/etcdserverpb.Lease/LeaseTimeToLive", keys.SerializeAsString())};
  }

  std::string command_;
};

TEST_F(LongEntriesTest, ListsAreMadeBetweenThem) {
  h.OnServer([this] { BeginEntry(); });
  const std::vector<uint64_t> calls = Ask();
  Run(env::seconds(1));
  for (const uint64_t call : calls) EXPECT_EQ(h.Answer(call), nullptr);
  // The next entry starts in the same turn in which the first one ends.
  h.OnServer([this] {
    EndEntry();
    BeginEntry();
  });
  Run();
  for (const uint64_t call : calls) {
    ASSERT_NE(h.Answer(call), nullptr);
    EXPECT_TRUE(h.Answer(call)->ok()) << h.Answer(call)->status();
  }
  h.OnServer([this] { EndEntry(); });
  EXPECT_THAT(TimeToLive(1)->keys(), ElementsAre());
}

TEST_F(LongEntriesTest, WhoeverWaitsForTheEndOfOneIsToldWhenItNeverComes) {
  h.OnServer([this] { BeginEntry(); });
  const std::vector<uint64_t> calls = Ask();
  Run();
  h.OnServer([this] {
    h.replica().Stop(Status(StatusCode::kInternal, "the disk has failed"));
    h.api().OnReplicaChanged();
  });
  Run();
  for (const uint64_t call : calls) {
    ASSERT_NE(h.Answer(call), nullptr);
    EXPECT_EQ(h.Answer(call)->status().ToString(), "Unavailable: etcdserver: server stopped");
  }
}

}  // namespace
}  // namespace cairn::etcd::lease_service_test
