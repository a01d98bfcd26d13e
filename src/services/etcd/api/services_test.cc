#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"
#include "proto/grpc/health.pb.h"
#include "src/base/random.h"
#include "src/cluster/membership/errors.h"
#include "src/services/etcd/api/api_harness.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd::services_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kRange[] = "/etcdserverpb.KV/Range";
constexpr char kPut[] = "/etcdserverpb.KV/Put";
constexpr char kDelete[] = "/etcdserverpb.KV/DeleteRange";
constexpr char kTxn[] = "/etcdserverpb.KV/Txn";
constexpr char kMembers[] = "/etcdserverpb.Cluster/MemberList";
constexpr char kStatus[] = "/etcdserverpb.Maintenance/Status";
constexpr char kCheck[] = "/grpc.health.v1.Health/Check";

etcdserverpb::PutRequest MakePut(std::string key, std::string value) {
  etcdserverpb::PutRequest put;
  put.set_key(std::move(key));
  put.set_value(std::move(value));
  return put;
}
etcdserverpb::RangeRequest MakeRange(std::string key, bool serializable = false) {
  etcdserverpb::RangeRequest range;
  range.set_key(std::move(key));
  range.set_serializable(serializable);
  return range;
}

// Some keys are in memory and others need the disk. All are answered.
TEST(KvService, KeysThatOnlyTheFilesHaveAreRead) {
  ApiHarness h;
  for (int i = 0; i < 200; ++i) {
    const std::string n = std::to_string(i);
    ASSERT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k" + n, "v" + n)).ok());
  }
  h.store().Flush();
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(10),
                                 [&] { return h.store().durable() == h.store().applied(); }));
  for (int i = 0; i < 200; ++i) {
    const std::string n = std::to_string(i);
    const auto range = h.Call<etcdserverpb::RangeResponse>(
        kRange, MakeRange("k" + n, /*serializable=*/i % 2 == 0));
    ASSERT_TRUE(range.ok()) << range.status();
    ASSERT_EQ(range->kvs_size(), 1);
    EXPECT_EQ(range->kvs(0).value(), "v" + n);
    EXPECT_EQ(range->count(), 1);
    EXPECT_EQ(range->header().revision(), 201);
  }
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("none"))->count(), 0);
}

// Reads `keys` keys, each of which takes 10 ms if it comes from the disk. Calls made meanwhile must
// not wait for them. Returns the answer.
Result<std::string> ReadWhileOthersAreServed(ApiHarness& h, int keys) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < keys; ++i) {
    *txn.add_success()->mutable_request_range() = MakeRange("k" + std::to_string(i), true);
  }
  h.read_time() = env::milliseconds(10);
  const uint64_t call = h.Begin(kTxn, txn.SerializeAsString());
  int others = 0;
  for (; h.Answer(call) == nullptr && others < 10'000; ++others) {
    const env::Time begun = h.world().now();
    const uint64_t other = h.Begin(kMembers, "");
    EXPECT_TRUE(h.world().RunUntil(begun + env::milliseconds(9),
                                   [&] { return h.Answer(other) != nullptr; }));
  }
  EXPECT_GT(others, 5) << "it was not read from the disk";
  if (h.Answer(call) == nullptr) return Status(StatusCode::kDeadlineExceeded, "no answer");
  return *h.Answer(call);
}

TEST(KvService, ATransactionThatWaitsForTheDiskHoldsUpNobody) {
  ApiHarness h;
  for (int i = 0; i < 200; ++i) {
    const std::string n = std::to_string(i);
    ASSERT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k" + n, "v" + n)).ok());
  }
  h.OnServer([&] { h.store().Flush(); });
  h.world().RunFor(env::seconds(1));
  ASSERT_EQ(h.store().durable(), h.store().applied());
  const Result<std::string> answer = ReadWhileOthersAreServed(h, 8);
  ASSERT_TRUE(answer.ok()) << answer.status();
  etcdserverpb::TxnResponse response;
  ASSERT_TRUE(response.ParseFromString(*answer));
  ASSERT_EQ(response.responses_size(), 8);
  for (int i = 0; i < 8; ++i) {
    const etcdserverpb::RangeResponse& range = response.responses(i).response_range();
    ASSERT_EQ(range.kvs_size(), 1);
    EXPECT_EQ(range.kvs(0).value(), "v" + std::to_string(i));
  }
}

TEST(KvService, WritesThenReads) {
  ApiHarness h;
  const auto put = MakePut("k", "v");
  const auto reply = h.Call<etcdserverpb::PutResponse>(kPut, put);
  ASSERT_TRUE(reply.ok()) << reply.status();
  EXPECT_EQ(reply->header().revision(), 2);
  EXPECT_EQ(reply->header().raft_term(), 7u);
  // The command contains the client's bytes unchanged.
  EXPECT_EQ(h.replica().last_command, "\x01" + put.SerializeAsString());
  const auto range = h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k"));
  ASSERT_TRUE(range.ok());
  EXPECT_EQ(range->kvs(0).value(), "v");
  EXPECT_EQ(range->header().cluster_id(), kCluster.value);
  EXPECT_EQ(range->header().member_id(), kSelf.value);
  EXPECT_EQ(range->header().raft_term(), 7u);
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k");
  EXPECT_EQ(h.Call<etcdserverpb::DeleteRangeResponse>(kDelete, erase)->deleted(), 1);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put;
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, txn)->header().revision(), 4);
  EXPECT_EQ(h.replica().proposals, 3);
  EXPECT_EQ(h.replica().reads, 1);
}

TEST(KvService, SerializableReadsAskNobody) {
  ApiHarness h;
  h.replica().leader_now = kNobody;
  h.replica().hold = true;
  EXPECT_TRUE(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k", true)).ok());
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("k");
  *txn.add_success()->mutable_request_range() = MakeRange("k", true);
  EXPECT_TRUE(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).ok());
  EXPECT_EQ(h.replica().reads, 0);
  // One range that is not serializable, on any branch, makes the whole transaction wait.
  h.replica().hold = false;
  *txn.add_failure()->mutable_request_range() = MakeRange("k");
  EXPECT_TRUE(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).ok());
  EXPECT_EQ(h.replica().reads, 1);
  // Conditions alone must not be decided on stale data.
  txn.clear_success();
  txn.clear_failure();
  EXPECT_TRUE(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).ok());
  EXPECT_EQ(h.replica().reads, 2);
  EXPECT_EQ(h.replica().proposals, 0);
}

TEST(KvService, NestedReadOnlyTransactionNeedsNoEntry) {
  ApiHarness h;
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_range() =
      MakeRange("k");
  const auto reply = h.Call<etcdserverpb::TxnResponse>(kTxn, txn);
  ASSERT_TRUE(reply.ok());
  EXPECT_TRUE(reply->responses(0).response_txn().responses(0).has_response_range());
  EXPECT_EQ(h.replica().proposals, 0);
  txn.mutable_success(0)
      ->mutable_request_txn()
      ->mutable_success(0)
      ->mutable_request_range()
      ->set_revision(9);
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).status().code(), StatusCode::kOutOfRange);
}

TEST(KvService, RefusesInEtcdsWordsBeforeTheLog) {
  Limits limits;
  limits.max_request_bytes = 1000;
  limits.max_txn_ops = 2;
  ApiHarness h(limits);
  const auto invalid = [](std::string m) {
    return Status(StatusCode::kInvalidArgument, std::move(m));
  };
  EXPECT_EQ(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("", "v")).status(),
            invalid("etcdserver: key is not provided"));
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("")).status(),
            invalid("etcdserver: key is not provided"));
  EXPECT_EQ(h.Call<etcdserverpb::DeleteRangeResponse>(kDelete, etcdserverpb::DeleteRangeRequest())
                .status(),
            invalid("etcdserver: key is not provided"));
  EXPECT_EQ(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k", std::string(1000, 'v'))).status(),
            invalid("etcdserver: request is too large"));
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 3; ++i) *txn.add_success()->mutable_request_put() = MakePut("k", "v");
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).status(),
            invalid("etcdserver: too many operations in txn request"));
  txn.mutable_success()->RemoveLast();
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).status(),
            invalid("etcdserver: duplicate key given in txn request"));
  etcdserverpb::TxnRequest deep;
  etcdserverpb::TxnRequest* innermost = &deep;
  for (int i = 0; i < 200; ++i) innermost = innermost->add_success()->mutable_request_txn();
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, deep).status(),
            invalid("etcdserver: transactions are nested too deeply: 200 levels are allowed"));
  EXPECT_EQ(h.replica().proposals, 0);
  EXPECT_EQ(h.replica().reads, 0);
}

TEST(KvService, ErrorsOfTheReplicaReachTheClient) {
  ApiHarness h;
  h.replica().propose_error =
      Status::OutcomeUnknown(Status(StatusCode::kUnavailable, Reason::kTimedOut, "late"));
  EXPECT_EQ(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k", "v")).status(),
            Status(StatusCode::kUnavailable, "etcdserver: request timed out"));
  h.replica().read_error = Status(StatusCode::kUnavailable, Reason::kLeaderChanged, "new");
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k")).status(),
            Status(StatusCode::kUnavailable, "etcdserver: leader changed"));
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, etcdserverpb::TxnRequest()).status(),
            Status(StatusCode::kUnavailable, "etcdserver: leader changed"));
  auto range = MakeRange("k", true);
  range.set_revision(100);
  EXPECT_EQ(
      h.Call<etcdserverpb::RangeResponse>(kRange, range).status(),
      Status(StatusCode::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"));
}

// A client that reads damaged data triggers the repair and is sent to another member.
TEST(KvService, DamageThatAReadMeetsIsTold) {
  ApiHarness h;
  for (const char* key : {"k", "l"}) {
    ASSERT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut(key, "v")).ok());
  }
  h.OnServer([&] { h.store().Flush(); });
  h.world().RunFor(env::seconds(1));
  ASSERT_EQ(h.store().durable(), h.store().applied());
  h.files_error() = Status(StatusCode::kDataLoss, "a block is damaged");
  etcdserverpb::RangeRequest range = MakeRange("k");
  range.set_range_end("z");
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range;
  const std::string told = "Unavailable: etcdserver: corrupt cluster: a block is damaged";
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, range).status().ToString(), told);
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).status().ToString(), told);
  EXPECT_EQ(h.Call<etcdserverpb::HashKVResponse>("/etcdserverpb.Maintenance/HashKV",
                                                 etcdserverpb::HashKVRequest())
                .status()
                .ToString(),
            told);
  ApiHarness::Stream stream;
  h.Open("/etcdserverpb.KV/RangeStream", range.SerializeAsString(), &stream, /*half_close=*/true);
  h.world().RunFor(env::milliseconds(100));
  EXPECT_EQ(stream.done->ToString(), told);
  EXPECT_EQ(h.failed_reads(), std::vector<Status>(4, h.files_error()));
  // Errors of other kinds are passed on unchanged.
  range.set_revision(99);
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, range).status().code(),
            StatusCode::kOutOfRange);
}

TEST(KvService, DeadlineIsTheEarlierOfTwo) {
  ApiHarness h;
  ASSERT_TRUE(h.CallBytes(kPut, MakePut("k", "v").SerializeAsString(), {}, env::seconds(100)).ok());
  EXPECT_EQ(h.replica().last_timeout, env::seconds(7));
  ASSERT_TRUE(h.CallBytes(kRange, MakeRange("k").SerializeAsString(), {}, env::seconds(2)).ok());
  EXPECT_LE(h.replica().last_timeout, env::seconds(2));
  EXPECT_GT(h.replica().last_timeout, env::seconds(1));
}

TEST(KvService, HasLeaderAndStoppedMembers) {
  ApiHarness h;
  h.replica().leader_now = kNobody;
  const std::vector<std::pair<std::string, std::string>> has_leader = {{"hasleader", "true"}};
  const Status no_leader(StatusCode::kUnavailable, "etcdserver: no leader");
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k", true), has_leader).status(),
            no_leader);
  EXPECT_EQ(h.Call<etcdserverpb::MemberListResponse>(kMembers, etcdserverpb::MemberListRequest(),
                                                     has_leader)
                .status(),
            no_leader);
  EXPECT_TRUE(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k", true)).ok());
  h.replica().leader_now = kOther;
  EXPECT_TRUE(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k", true), has_leader).ok());
  h.replica().health_now = Status(StatusCode::kInternal, "disk gone");
  EXPECT_EQ(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k", true)).status(),
            Status(StatusCode::kUnavailable, "etcdserver: server stopped: disk gone"));
}

TEST(KvService, MutatedRequestsNeverHurt) {
  ApiHarness h;
  Random random(5);
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("k");
  *txn.add_success()->mutable_request_put() = MakePut("k", "v");
  *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_range() =
      MakeRange("k");
  const std::pair<const char*, std::string> requests[] = {
      {kPut, MakePut("key", "value").SerializeAsString()},
      {kRange, MakeRange("key").SerializeAsString()},
      {kTxn, txn.SerializeAsString()},
      {kDelete, "\x0a\x01k"},
      {kMembers, "\x08\x01"},
      {kStatus, ""},
      {kCheck, "\x0a\x01s"},
  };
  int malformed = 0, ok = 0;
  for (int i = 0; i < 1500; ++i) {
    const auto& [path, whole] = requests[random.Below(std::size(requests))];
    std::string bytes = whole;
    for (uint64_t n = random.Below(3); n > 0; --n) {
      bytes.insert(random.Below(bytes.size() + 1), 1, static_cast<char>(random.Next()));
      bytes[random.Below(bytes.size())] = static_cast<char>(random.Next());
    }
    const Result<std::string> reply = h.CallBytes(path, bytes);
    ok += reply.ok() ? 1 : 0;
    malformed += reply.status().code() == StatusCode::kInternal ? 1 : 0;
  }
  EXPECT_GT(malformed, 100);
  EXPECT_GT(ok, 100);
  EXPECT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k", "v")).ok());
}

TEST(ClusterService, MemberList) {
  ApiHarness h;
  h.replica().leader_now = kNobody;
  etcdserverpb::MemberListRequest request;
  auto reply = h.Call<etcdserverpb::MemberListResponse>(kMembers, request);
  ASSERT_TRUE(reply.ok());
  ASSERT_EQ(reply->members_size(), 2);
  EXPECT_EQ(reply->members(0).id(), kSelf.value);
  EXPECT_EQ(reply->members(0).peerurls(0), "http://a:2380");
  EXPECT_EQ(reply->members(0).name(), "");
  EXPECT_EQ(reply->members(1).id(), kOther.value);
  EXPECT_EQ(reply->header().cluster_id(), kCluster.value);
  EXPECT_EQ(h.replica().reads, 0);
  request.set_linearizable(true);
  h.replica().read_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(h.Call<etcdserverpb::MemberListResponse>(kMembers, request).status(),
            Status(StatusCode::kUnavailable, "etcdserver: request timed out"));
}

TEST(ClusterService, AddressesThatNoMemberCanHaveAreRefused) {
  ApiHarness h;
  const std::vector<std::string> cases[] = {{"http://c"}, {"http://c:1", "http://c:1"}, {}};
  for (const std::vector<std::string>& urls : cases) {
    etcdserverpb::MemberAddRequest add;
    etcdserverpb::MemberUpdateRequest update;
    update.set_id(kOther.value);
    add.mutable_peerurls()->Assign(urls.begin(), urls.end());
    *update.mutable_peerurls() = add.peerurls();
    for (const Status& status :
         {h.CallBytes("/etcdserverpb.Cluster/MemberAdd", add.SerializeAsString()).status(),
          h.CallBytes("/etcdserverpb.Cluster/MemberUpdate", update.SerializeAsString()).status()}) {
      EXPECT_EQ(status,
                Status(StatusCode::kInvalidArgument, "etcdserver: given member URLs are invalid"));
    }
  }
}

TEST(ClusterService, AChangeWaitsForAMemberThatIsStarting) {
  constexpr char kAdd[] = "/etcdserverpb.Cluster/MemberAdd";
  ApiHarness h;
  etcdserverpb::MemberAddRequest add;
  add.add_peerurls("http://c:1");
  // The second is the refusal of a leader on another member.
  for (const Status& refusal : {membership::Unhealthy(), EtcdError(Reason::kLearnerNotReady)}) {
    h.replica().conf_error = refusal;
    EXPECT_EQ(h.CallBytes(kAdd, add.SerializeAsString(), {}, env::seconds(3)).status(),
              ToEtcdError(refusal))
        << "the client learns the reason before its deadline";
  }
  const uint64_t call = h.Begin(kAdd, add.SerializeAsString());
  h.world().RunFor(env::seconds(3));
  EXPECT_EQ(h.Answer(call), nullptr);
  h.replica().conf_error = OkStatus();
  h.world().RunFor(env::seconds(1));
  ASSERT_NE(h.Answer(call), nullptr);
  EXPECT_EQ(h.Answer(call)->status(), OkStatus());
}

TEST(MaintenanceService, StatusWithAndWithoutALeader) {
  ApiHarness h;
  ASSERT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k", "v")).ok());
  h.replica().node.commit_index = LogIndex(5);
  auto reply = h.Call<etcdserverpb::StatusResponse>(kStatus, etcdserverpb::StatusRequest());
  ASSERT_TRUE(reply.ok());
  EXPECT_EQ(reply->version(), "3.6.9");
  EXPECT_EQ(reply->leader(), kSelf.value);
  EXPECT_EQ(reply->raftindex(), 5u);
  EXPECT_EQ(reply->raftterm(), 7u);
  EXPECT_EQ(reply->raftappliedindex(), 1u);
  EXPECT_GT(reply->dbsize(), 0);
  EXPECT_EQ(reply->header().revision(), 2);
  EXPECT_EQ(reply->errors_size(), 0);
  h.replica().leader_now = kNobody;
  h.replica().health_now = Status(StatusCode::kInternal, "disk gone");
  reply = h.Call<etcdserverpb::StatusResponse>(kStatus, etcdserverpb::StatusRequest());
  ASSERT_TRUE(reply.ok());
  EXPECT_EQ(reply->leader(), 0u);
  ASSERT_EQ(reply->errors_size(), 2);
  EXPECT_EQ(reply->errors(0), "etcdserver: no leader");
  EXPECT_THAT(reply->errors(1), HasSubstr("disk gone"));
}

TEST(MaintenanceService, ThereIsNoVersionToDowngradeTo) {
  ApiHarness h;
  const auto answer = [&](etcdserverpb::DowngradeRequest::DowngradeAction action,
                          const char* version) {
    etcdserverpb::DowngradeRequest request;
    request.set_action(action);
    request.set_version(version);
    return h.CallBytes("/etcdserverpb.Maintenance/Downgrade", request.SerializeAsString()).status();
  };
  for (const auto action :
       {etcdserverpb::DowngradeRequest::VALIDATE, etcdserverpb::DowngradeRequest::ENABLE}) {
    for (const char* version : {"3.5", "3.5.0", "4.0"}) {
      EXPECT_EQ(answer(action, version).message(), "etcdserver: invalid downgrade target version");
    }
    for (const char* version : {"", "3", "3.", "v3.5", "3.5.0.1", "3.5-rc"}) {
      EXPECT_EQ(answer(action, version).message(),
                "etcdserver: wrong downgrade target version format")
          << version;
    }
  }
  etcdserverpb::DowngradeRequest cancel;
  cancel.set_action(etcdserverpb::DowngradeRequest::CANCEL);
  const auto cancelled =
      h.Call<etcdserverpb::DowngradeResponse>("/etcdserverpb.Maintenance/Downgrade", cancel);
  ASSERT_TRUE(cancelled.ok()) << cancelled.status();
  EXPECT_EQ(cancelled->version(), "3.6");
}

TEST(Services, UnknownMethodsAreUnimplemented) {
  ApiHarness h;
  const Status status = h.CallBytes("/etcdserverpb.KV/Nonsense", "").status();
  EXPECT_EQ(status.code(), StatusCode::kUnimplemented);
  EXPECT_THAT(status.message(), HasSubstr("unknown method Nonsense"));
}

std::string HealthBytes(grpc::health::v1::HealthCheckResponse::ServingStatus status) {
  grpc::health::v1::HealthCheckResponse response;
  response.set_status(status);
  return response.SerializeAsString();
}

TEST(HealthService, CheckAndWatch) {
  ApiHarness h;
  const std::string serving = HealthBytes(grpc::health::v1::HealthCheckResponse::SERVING);
  const std::string not_serving = HealthBytes(grpc::health::v1::HealthCheckResponse::NOT_SERVING);
  EXPECT_EQ(*h.CallBytes(kCheck, ""), serving);
  EXPECT_EQ(h.CallBytes(kCheck, "\x0a\x01x").status(),
            Status(StatusCode::kNotFound, "unknown service"));
  ApiHarness::Stream known, unknown;
  h.Open("/grpc.health.v1.Health/Watch", "", &known);
  h.Open("/grpc.health.v1.Health/Watch", "\x0a\x01x", &unknown);
  const auto wait = [&](size_t messages) {
    return h.world().RunUntil(h.world().now() + env::seconds(5),
                              [&] { return known.messages.size() == messages; });
  };
  ASSERT_TRUE(wait(1));
  h.OnServer([&] {
    h.replica().leader_now = kNobody;
    h.api().OnReplicaChanged();
    h.api().OnReplicaChanged();
  });
  ASSERT_TRUE(wait(2));
  EXPECT_EQ(*h.CallBytes(kCheck, ""), not_serving);
  h.OnServer([&] {
    h.replica().leader_now = kOther;
    h.api().OnReplicaChanged();
  });
  ASSERT_TRUE(wait(3));
  EXPECT_EQ(known.messages, (std::vector<std::string>{serving, not_serving, serving}));
  EXPECT_EQ(unknown.messages, std::vector<std::string>{HealthBytes(
                                  grpc::health::v1::HealthCheckResponse::SERVICE_UNKNOWN)});
  EXPECT_FALSE(known.done.has_value());
}

TEST(Endpoints, Health) {
  ApiHarness h;
  std::string reply = h.Http("/health");
  EXPECT_THAT(reply, StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(reply, HasSubstr("{\"health\":\"true\",\"reason\":\"\"}"));
  EXPECT_EQ(h.replica().reads, 1);
  EXPECT_THAT(h.Http("/health?serializable=true"), HasSubstr("\"true\""));
  EXPECT_EQ(h.replica().reads, 1);
  h.replica().read_error = Status(StatusCode::kUnavailable, "said \"no\"");
  EXPECT_THAT(h.Http("/health"),
              HasSubstr("{\"health\":\"false\",\"reason\":\"RANGE ERROR:said \\\"no\\\"\"}"));
  h.replica().leader_now = kNobody;
  reply = h.Http("/health");
  EXPECT_THAT(reply, StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(reply, HasSubstr("{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}"));
  EXPECT_THAT(h.Http("/health?serializable=true"), StartsWith("HTTP/1.1 200"));
  h.replica().health_now = Status(StatusCode::kInternal, "disk gone");
  EXPECT_THAT(h.Http("/health?serializable=true"), HasSubstr("STOPPED:disk gone"));
  EXPECT_THAT(h.Http("/health", "DELETE"), StartsWith("HTTP/1.1 405"));
}

TEST(DeleteLimit, WhoWouldDeleteTooManyIsRefusedBeforeTheLogHasIt) {
  Limits limits;
  limits.max_deleted_keys = 1000;
  ApiHarness h(limits);
  h.OnServer([&] {
    mvcc::WriteTxn& txn = h.store().Begin({Term(7), h.store().applied().index.Next()});
    for (const char* prefix : {"a", "b"}) {
      for (int i = 0; i < 700; ++i) {
        ASSERT_TRUE(txn.Put(prefix + std::to_string(i), "v", 0).ok());
      }
    }
    txn.Commit();
  });
  etcdserverpb::DeleteRangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(std::string(1, '\0'));
  const auto refused = h.Call<etcdserverpb::DeleteRangeResponse>(kDelete, all);
  EXPECT_EQ(refused.status().code(), StatusCode::kResourceExhausted);
  EXPECT_THAT(refused.status().message(), HasSubstr("more than 1000 keys at once"));
  etcdserverpb::TxnRequest txn;
  for (const char* prefix : {"a", "b"}) {
    auto* erase = txn.add_failure()->mutable_request_txn()->add_success();
    erase->mutable_request_delete_range()->set_key(prefix);
    erase->mutable_request_delete_range()->set_range_end(prefix[0] == 'a' ? "b" : "c");
  }
  EXPECT_EQ(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).status().code(),
            StatusCode::kResourceExhausted);
  EXPECT_EQ(h.replica().proposals, 0);
  // Several smaller requests succeed. A request for one key, or in a store with few keys, needs no
  // count.
  etcdserverpb::DeleteRangeRequest some;
  some.set_key("a1");
  EXPECT_EQ(h.Call<etcdserverpb::DeleteRangeResponse>(kDelete, some)->deleted(), 1);
  some.set_key("a");
  some.set_range_end("b");
  EXPECT_EQ(h.Call<etcdserverpb::DeleteRangeResponse>(kDelete, some)->deleted(), 699);
  h.world().RunFor(env::seconds(1));
  EXPECT_EQ(h.Call<etcdserverpb::DeleteRangeResponse>(kDelete, all)->deleted(), 700);
  EXPECT_EQ(h.replica().proposals, 3);
}

// All writes wait until an entry's conditions are decided.
TEST(DeleteLimit, ConditionsOverTooManyKeysAreRefusedBeforeTheLogHasThem) {
  Limits limits;
  limits.max_compared_keys = 1000;
  ApiHarness h(limits);
  h.OnServer([&] {
    mvcc::WriteTxn& txn = h.store().Begin({Term(7), h.store().applied().index.Next()});
    for (int i = 0; i < 600; ++i) ASSERT_TRUE(txn.Put("k" + std::to_string(i), "v", 0).ok());
    txn.Commit();
  });
  etcdserverpb::TxnRequest txn;
  const auto compare = [&](int64_t version) {
    auto* all = txn.add_compare();
    all->set_key("k");
    all->set_range_end("l");
    all->set_target(etcdserverpb::Compare::VERSION);
    all->set_version(version);
  };
  compare(1);
  *txn.add_success()->mutable_request_put() = MakePut("a", "once");
  EXPECT_TRUE(h.Call<etcdserverpb::TxnResponse>(kTxn, txn)->succeeded());
  compare(1);
  const auto refused = h.Call<etcdserverpb::TxnResponse>(kTxn, txn);
  EXPECT_EQ(refused.status().code(), StatusCode::kResourceExhausted);
  EXPECT_THAT(refused.status().message(), HasSubstr("look at more than 1000 keys"));
  EXPECT_EQ(h.replica().proposals, 1);
  // The first key that fails the condition decides it, however many there are.
  txn.clear_compare();
  for (int i = 0; i < 10; ++i) compare(0);
  *txn.add_failure()->mutable_request_put() = MakePut("a", "again");
  EXPECT_FALSE(h.Call<etcdserverpb::TxnResponse>(kTxn, txn)->succeeded());
}

// Requests that wait to be counted use the memory budget, like all large requests.
TEST(DeleteLimit, WhatIsCountedHasItsPartOfTheMemory) {
  Limits limits;
  limits.max_deleted_keys = 1;
  limits.answer_bytes = 10'000;
  ApiHarness h(limits);
  for (const char* key : {"a", "b"}) {
    ASSERT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut(key, "v")).ok());
  }
  h.world().RunFor(env::seconds(1));
  const int before = h.replica().proposals;
  etcdserverpb::TxnRequest txn;
  auto* erase = txn.add_success()->mutable_request_delete_range();
  erase->set_key("x");
  erase->set_range_end("y");
  *txn.add_success()->mutable_request_put() = MakePut("a", std::string(20'000, 'v'));
  const auto refused = h.Call<etcdserverpb::TxnResponse>(kTxn, txn);
  EXPECT_EQ(refused.status().code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(h.replica().proposals, before);
  txn.mutable_success(1)->mutable_request_put()->set_value("small");
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(h.Call<etcdserverpb::TxnResponse>(kTxn, txn).ok());
}

// Operators who restart members one by one rely on these answers.
TEST(Endpoints, AMemberThatMayNotVoteIsAliveAndNotReady) {
  ApiHarness h;
  h.damage().rejoining = true;
  EXPECT_THAT(h.Http("/health"), StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(h.Http("/health"), HasSubstr("may not vote until a leader has readmitted it"));
  EXPECT_THAT(h.Http("/readyz"), HasSubstr("[-]may_vote failed: this member may not vote"));
  EXPECT_THAT(h.Http("/readyz?exclude=may_vote"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(h.Http("/health?serializable=true"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(h.Http("/livez"), StartsWith("HTTP/1.1 200"));
  h.damage().rejoining = false;
  EXPECT_THAT(h.Http("/health"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(h.Http("/readyz"), StartsWith("HTTP/1.1 200"));
}

TEST(Endpoints, LivezAndReadyz) {
  ApiHarness h;
  EXPECT_THAT(h.Http("/livez"), HasSubstr("\r\n\r\nok\n"));
  EXPECT_THAT(h.Http("/livez?verbose"), HasSubstr("\r\n\r\n[+]serializable_read ok\nok\n"));
  EXPECT_THAT(h.Http("/readyz?verbose=1"),
              HasSubstr("\r\n\r\n[+]data_corruption ok\n[+]serializable_read ok\n"
                        "[+]linearizable_read ok\n[+]non_learner ok\n[+]may_vote ok\nok\n"));
  h.replica().read_error = Status(StatusCode::kUnavailable, "etcdserver: no leader");
  const std::string reply = h.Http("/readyz");
  EXPECT_THAT(reply, StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(reply, HasSubstr("[-]linearizable_read failed: etcdserver: no leader\n"));
  EXPECT_THAT(h.Http("/readyz?verbose&exclude=linearizable_read&exclude=nonsense"),
              HasSubstr("\r\n\r\n[+]data_corruption ok\n[+]serializable_read ok\n"
                        "[+]non_learner ok\n[+]may_vote ok\nok\n"));
  EXPECT_THAT(h.Http("/readyz/serializable_read?verbose"),
              HasSubstr("\r\n\r\n[+]serializable_read ok\nok\n"));
  EXPECT_THAT(h.Http("/readyz/linearizable_read"), StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(h.Http("/livez/linearizable_read"), StartsWith("HTTP/1.1 404"));
  EXPECT_THAT(h.Http("/livez"), StartsWith("HTTP/1.1 200"));
  h.replica().health_now = Status(StatusCode::kDataLoss, "damaged");
  EXPECT_THAT(h.Http("/livez"), StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(h.Http("/readyz/data_corruption"), HasSubstr("[-]data_corruption failed: damaged"));
}

TEST(Endpoints, Version) {
  ApiHarness h;
  EXPECT_THAT(
      h.Http("/version"),
      HasSubstr("\r\n\r\n{\"etcdserver\":\"3.6.9\",\"etcdcluster\":\"3.6.0\",\"storage\":\"3.6.0\","
                "\"cairn\":\"" CAIRN_VERSION "\"}"));
}

TEST(Endpoints, Metrics) {
  ApiHarness h;
  ASSERT_TRUE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("k", "v")).ok());
  EXPECT_FALSE(h.Call<etcdserverpb::PutResponse>(kPut, MakePut("", "v")).ok());
  ASSERT_TRUE(h.Call<etcdserverpb::RangeResponse>(kRange, MakeRange("k")).ok());
  h.OnServer([&] {
    h.syncs().Observe(env::microseconds(1500));
    h.syncs().Observe(env::seconds(20));
    h.api().OnFlush();
  });
  const std::string page = h.Http("/metrics");
  EXPECT_THAT(page, HasSubstr("Content-Type: text/plain; version=0.0.4"));
  EXPECT_THAT(page,
              HasSubstr("cairn_build_info{formats=\"1 to 2\",version=\"" CAIRN_VERSION "\"} 1\n"));
  for (const char* line : {
           "etcd_server_has_leader 1\n",
           "from_another_loop 1\n",
           "etcd_server_is_leader 1\n",
           "etcd_server_id{server_id=\"11\"} 1\n",
           "etcd_server_version{server_version=\"3.6.9\"} 1\n",
           "etcd_cluster_version{cluster_version=\"3.6\"} 1\n",
           "# TYPE etcd_server_proposals_committed_total gauge\n",
           "etcd_server_proposals_committed_total 99\n",
           "etcd_mvcc_put_total 1\n",
           "etcd_mvcc_range_total 1\n",
           "etcd_mvcc_txn_total 0\n",
           "etcd_debugging_mvcc_keys_total 1\n",
           "etcd_disk_wal_fsync_duration_seconds_count 2\n",
           "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 0\n",
           "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 1\n",
           "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.192\"} 1\n",
           "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 2\n",
           "etcd_disk_backend_commit_duration_seconds_count 1\n",
           "cairn_store_flush_duration_seconds_count 1\n",
           "etcd_disk_backend_commit_duration_seconds_bucket{le=\"8.192\"} 1\n",
           "etcd_mvcc_hash_duration_seconds_bucket{le=\"0.01\"} 0\n",
           "etcd_mvcc_hash_rev_duration_seconds_bucket{le=\"163.84\"} 0\n",
           "etcd_network_peer_sent_bytes_total{To=\"22\"} 5\n",
           "# TYPE etcd_network_peer_sent_failures_total counter\n",
           "etcd_network_peer_sent_failures_total{To=\"22\"} 7\n",
           "etcd_network_active_peers{Local=\"11\",Remote=\"22\"} 1\n",
           // NOLINTNEXTLINE(bugprone-suspicious-missing-comma): a line too long
           "grpc_server_started_total{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_"
           "type=\"unary\"} 2\n",
           "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\",grpc_service="
           "\"etcdserverpb.KV\",grpc_type=\"unary\"} 1\n",
           "grpc_server_handled_total{grpc_code=\"InvalidArgument\",grpc_method=\"Put\",grpc_"
           "service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 1\n",
           "grpc_type=\"server_stream\"} 0\n",
           "# TYPE grpc_server_handling_seconds histogram\n",
           "grpc_server_handling_seconds_count{grpc_method=\"Put\",grpc_service=\"etcdserverpb."
           "KV\","
           "grpc_type=\"unary\"} 2\n",
           "grpc_server_handling_seconds_bucket{grpc_method=\"Put\",grpc_service="
           "\"etcdserverpb.KV\",grpc_type=\"unary\",le=\"0.005\"} 2\n",
           "# TYPE etcd_network_peer_round_trip_time_seconds histogram\n",
           "etcd_network_peer_round_trip_time_seconds_bucket{To=\"22\",le=\"0.0001\"} 0\n",
           "etcd_network_peer_round_trip_time_seconds_bucket{To=\"22\",le=\"0.0002\"} 1\n",
           "etcd_network_peer_round_trip_time_seconds_count{To=\"22\"} 1\n",
           "process_open_fds ",
       }) {
    EXPECT_THAT(page, HasSubstr(line));
  }
}

}  // namespace
}  // namespace cairn::etcd::services_test
