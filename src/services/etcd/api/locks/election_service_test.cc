#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "proto/etcd/election.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::election_service_test {
namespace {

using ::testing::ElementsAre;

class ElectionServiceTest : public ::testing::Test {
 protected:
  static std::string PathOf(const char* method) {
    return std::string("/v3electionpb.Election/") + method;
  }
  void Grant(int64_t lease) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(lease);
    grant.set_ttl(60);
    ASSERT_TRUE(h_.CallBytes("/etcdserverpb.Lease/LeaseGrant", grant.SerializeAsString()).ok());
  }
  static v3electionpb::CampaignRequest Candidate(int64_t lease, const std::string& value) {
    v3electionpb::CampaignRequest request;
    request.set_name("e");
    request.set_lease(lease);
    request.set_value(value);
    return request;
  }
  v3electionpb::LeaderKey Win(int64_t lease, const std::string& value) {
    const auto won =
        h_.Call<v3electionpb::CampaignResponse>(PathOf("Campaign"), Candidate(lease, value));
    EXPECT_TRUE(won.ok()) << won.status();
    return won.ok() ? won->leader() : v3electionpb::LeaderKey();
  }
  Result<v3electionpb::LeaderResponse> Leader() {
    v3electionpb::LeaderRequest request;
    request.set_name("e");
    return h_.Call<v3electionpb::LeaderResponse>(PathOf("Leader"), request);
  }
  Status Proclaim(const v3electionpb::LeaderKey& leader, const std::string& value) {
    v3electionpb::ProclaimRequest request;
    *request.mutable_leader() = leader;
    request.set_value(value);
    return h_.Call<v3electionpb::ProclaimResponse>(PathOf("Proclaim"), request).status();
  }
  Status Resign(const v3electionpb::LeaderKey& leader) {
    v3electionpb::ResignRequest request;
    *request.mutable_leader() = leader;
    const auto resigned = h_.Call<v3electionpb::ResignResponse>(PathOf("Resign"), request);
    if (resigned.ok()) {
      EXPECT_EQ(resigned->header().revision(), h_.store().revision());
    }
    return resigned.status();
  }

  ApiHarness h_;
};

TEST_F(ElectionServiceTest, ALeaderProclaimsAndResigns) {
  Grant(0x7b);
  EXPECT_EQ(Leader().status(), Status(StatusCode::kUnknown, "election: no leader"));
  const v3electionpb::LeaderKey leader = Win(0x7b, "one");
  EXPECT_EQ(leader.name(), "e");
  EXPECT_EQ(leader.key(), "e/7b");
  EXPECT_EQ(leader.rev(), h_.store().revision());
  EXPECT_EQ(leader.lease(), 0x7b);
  EXPECT_EQ(Leader()->kv().value(), "one");
  EXPECT_TRUE(Proclaim(leader, "two").ok());
  EXPECT_EQ(Leader()->kv().value(), "two");
  EXPECT_EQ(Leader()->kv().lease(), 0x7b);
  // Another campaign of the leader proclaims, too.
  EXPECT_EQ(Win(0x7b, "three").rev(), leader.rev());
  EXPECT_EQ(Leader()->kv().value(), "three");
  EXPECT_TRUE(Resign(leader).ok());
  EXPECT_TRUE(Resign(leader).ok()) << "as in etcd, nobody minds";
  EXPECT_EQ(Proclaim(leader, "four"), Status(StatusCode::kUnknown, "election: not leader"));
  EXPECT_EQ(Leader().status(), Status(StatusCode::kUnknown, "election: no leader"));
}

TEST_F(ElectionServiceTest, RequestsWithoutALeaderKey) {
  for (const char* method : {"Proclaim", "Resign"}) {
    EXPECT_EQ(h_.CallBytes(PathOf(method), "").status(),
              Status(StatusCode::kUnknown, R"("leader" field must be provided)"));
  }
}

TEST_F(ElectionServiceTest, AnObserverMustNameTheElection) {
  ApiHarness::Stream stream;
  h_.OnClient([&](http::GrpcClient& client) {
    client.HalfClose(client.OpenStream(client.AddMethod(PathOf("Observe")), &stream));
  });
  h_.world().RunFor(env::milliseconds(50));
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_EQ(stream.done->code(), StatusCode::kInternal);
}

TEST_F(ElectionServiceTest, ObserversSeeEachLeader) {
  Grant(1);
  Grant(2);
  v3electionpb::LeaderRequest request;
  request.set_name("e");
  ApiHarness::Stream stream;
  h_.Open(PathOf("Observe"), request.SerializeAsString(), &stream, /*half_close=*/true);
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_TRUE(stream.messages.empty());
  const v3electionpb::LeaderKey first = Win(1, "one");
  const uint64_t second = h_.Begin(PathOf("Campaign"), Candidate(2, "waits").SerializeAsString());
  h_.world().RunFor(env::milliseconds(50));
  ASSERT_TRUE(Proclaim(first, "two").ok());
  EXPECT_EQ(h_.Answer(second), nullptr);
  ASSERT_TRUE(Resign(first).ok());
  h_.world().RunFor(env::milliseconds(50));
  ASSERT_NE(h_.Answer(second), nullptr);
  std::vector<std::string> values;
  int64_t revision = 0;
  for (const std::string& message : stream.messages) {
    v3electionpb::LeaderResponse response;
    ASSERT_TRUE(response.ParseFromString(message));
    values.push_back(response.kv().value());
    EXPECT_GT(response.header().revision(), revision);
    revision = response.header().revision();
  }
  EXPECT_THAT(values, ElementsAre("one", "two", "waits"));
  EXPECT_FALSE(stream.done.has_value());
  h_.OnServer([&] { h_.api().EndStreams(); });
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_EQ(stream.done, Status(StatusCode::kUnavailable, "etcdserver: server stopped"));
}

}  // namespace
}  // namespace cairn::etcd::election_service_test
