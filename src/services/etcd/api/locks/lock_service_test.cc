#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/etcd/lock.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::lock_service_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class LockServiceTest : public ::testing::Test {
 protected:
  static constexpr const char* kLock = "/v3lockpb.Lock/Lock";

  static std::string Request(const std::string& name, int64_t lease) {
    v3lockpb::LockRequest request;
    request.set_name(name);
    request.set_lease(lease);
    return request.SerializeAsString();
  }
  void Grant(int64_t lease) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(lease);
    grant.set_ttl(60);
    ASSERT_TRUE(h_.CallBytes("/etcdserverpb.Lease/LeaseGrant", grant.SerializeAsString()).ok());
  }
  void Revoke(int64_t lease) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    ASSERT_TRUE(h_.CallBytes("/etcdserverpb.Lease/LeaseRevoke", revoke.SerializeAsString()).ok());
  }
  Result<v3lockpb::LockResponse> Lock(const std::string& name, int64_t lease) {
    v3lockpb::LockRequest request;
    request.set_name(name);
    request.set_lease(lease);
    return h_.Call<v3lockpb::LockResponse>(kLock, request);
  }
  void Unlock(const std::string& key) {
    v3lockpb::UnlockRequest request;
    request.set_key(key);
    const auto response = h_.Call<v3lockpb::UnlockResponse>("/v3lockpb.Lock/Unlock", request);
    ASSERT_TRUE(response.ok()) << response.status();
    EXPECT_EQ(response->header().revision(), h_.store().revision());
  }
  uint64_t BeginLock(const std::string& name, int64_t lease) {
    const uint64_t tag = h_.Begin(kLock, Request(name, lease));
    h_.world().RunFor(env::milliseconds(50));
    return tag;
  }
  // The status of a call that has ended.
  Status End(uint64_t tag) {
    EXPECT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(10),
                                    [&] { return h_.Answer(tag) != nullptr; }));
    return h_.Answer(tag) == nullptr ? Status(StatusCode::kUnknown, "none")
                                     : h_.Answer(tag)->status();
  }
  std::vector<std::string> Keys(const std::string& prefix) {
    std::vector<std::string> keys;
    const std::string end = prefix.substr(0, prefix.size() - 1) + "0";
    EXPECT_TRUE(h_.store()
                    .Range({.keys = {prefix, end}},
                           [&](const mvcc::KeyValue& kv) { keys.emplace_back(kv.key); })
                    .ok());
    return keys;
  }

  ApiHarness h_;
};

TEST_F(LockServiceTest, AFreeLockIsTakenWithoutAnotherRead) {
  Grant(0x7b);
  const int reads = h_.replica().reads;
  const auto locked = Lock("job", 0x7b);
  ASSERT_TRUE(locked.ok()) << locked.status();
  EXPECT_EQ(locked->key(), "job/7b");
  EXPECT_EQ(locked->header().revision(), h_.store().revision());
  EXPECT_EQ(locked->header().member_id(), kSelf.value);
  EXPECT_EQ(h_.replica().reads, reads);
  EXPECT_EQ(h_.watch_hub().stats().streams, 0u);
  // The same lease has it already.
  const auto again = Lock("job", 0x7b);
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->key(), "job/7b");
  Unlock("job/7b");
  EXPECT_THAT(Keys("job/"), ::testing::IsEmpty());
  Unlock("job/7b");  // as in etcd, nobody minds
}

TEST_F(LockServiceTest, LeasesThatAreMissing) {
  EXPECT_EQ(Lock("job", 5).status(),
            Status(StatusCode::kNotFound, "etcdserver: requested lease not found"));
  const auto locked = Lock("job", 0);
  ASSERT_TRUE(locked.ok()) << locked.status();
  ASSERT_EQ(h_.lessor().Ids().size(), 1u);
  EXPECT_EQ(h_.lessor().Find(h_.lessor().Ids()[0])->ttl, 60);
  EXPECT_EQ(h_.lessor().Keys(h_.lessor().Ids()[0]), std::vector{locked->key()});
}

TEST_F(LockServiceTest, TheOldestGoesFirstAndEachWakesOnlyTheNext) {
  constexpr int kWaiters = 200;
  for (int i = 1; i <= kWaiters; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  std::vector<uint64_t> tags = {0, 0};
  for (int i = 2; i <= kWaiters; ++i) tags.push_back(BeginLock("job", i));
  EXPECT_EQ(h_.watch_hub().stats().watches, 1u) << "all of them share a watch";
  char key[32];
  for (int i = 2; i <= kWaiters; ++i) {
    ASSERT_EQ(h_.Answer(tags[i]), nullptr) << i;
    snprintf(key, sizeof key, "job/%x", i - 1);
    const int reads = h_.replica().reads;
    Unlock(key);
    ASSERT_TRUE(End(tags[i]).ok()) << End(tags[i]);
    EXPECT_EQ(h_.replica().reads, reads + 1) << "only the next one looks at its key";
  }
  h_.world().RunFor(env::milliseconds(10));
  EXPECT_EQ(h_.watch_hub().stats().streams, 0u);
}

// The header's revision is the token for writes to other systems. They refuse one that is lower than
// the last.
TEST_F(LockServiceTest, ATokenIsHigherThanThatOfTheOwnerBefore) {
  for (int i = 1; i <= 2; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  // The first owner leaves in the turn in which the second one puts its key.
  const uint64_t second = h_.Begin(kLock, Request("job", 2));
  v3lockpb::UnlockRequest unlock;
  unlock.set_key("job/1");
  const uint64_t first = h_.Begin("/v3lockpb.Lock/Unlock", unlock.SerializeAsString());
  ASSERT_TRUE(End(first).ok());
  ASSERT_TRUE(End(second).ok());
  v3lockpb::UnlockResponse unlocked;
  v3lockpb::LockResponse locked;
  ASSERT_TRUE(unlocked.ParseFromString(**h_.Answer(first)));
  ASSERT_TRUE(locked.ParseFromString(**h_.Answer(second)));
  EXPECT_GE(locked.header().revision(), unlocked.header().revision());
}

TEST_F(LockServiceTest, KeysThatClientsPutThemselvesCount) {
  Grant(1);
  etcdserverpb::PutRequest put;
  put.set_key("job/from etcdctl");
  ASSERT_TRUE(h_.CallBytes("/etcdserverpb.KV/Put", put.SerializeAsString()).ok());
  const uint64_t tag = BeginLock("job", 1);
  EXPECT_EQ(h_.Answer(tag), nullptr);
  Unlock("job/from etcdctl");
  EXPECT_TRUE(End(tag).ok());
}

TEST_F(LockServiceTest, AWaiterWhoseLeaseEndsIsToldAtOnce) {
  for (int i = 1; i <= 3; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  const uint64_t second = BeginLock("job", 2), third = BeginLock("job", 3);
  Revoke(2);
  EXPECT_EQ(End(second), Status(StatusCode::kUnknown, "mutex: session is expired"));
  EXPECT_EQ(h_.Answer(third), nullptr);
  Revoke(1);
  EXPECT_TRUE(End(third).ok());
}

TEST_F(LockServiceTest, AClientThatStopsWaitingLeavesNoKey) {
  for (int i = 1; i <= 3; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  const Status late = h_.CallBytes(kLock, Request("job", 2), {}, env::milliseconds(100)).status();
  EXPECT_EQ(late.code(), StatusCode::kDeadlineExceeded);
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_THAT(Keys("job/"), ::testing::ElementsAre("job/1"));
  // The call may even end before its key is put.
  const auto status = h_.CallBytes(kLock, Request("job", 3), {}, env::microseconds(1)).status();
  EXPECT_EQ(status.code(), StatusCode::kDeadlineExceeded);
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_THAT(Keys("job/"), ::testing::ElementsAre("job/1"));
}

TEST_F(LockServiceTest, AKeyThatALaterCallHasTakenOverStays) {
  for (int i = 1; i <= 2; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  ApiHarness::Stream first;
  uint64_t second = 0;
  h_.Open(kLock, Request("job", 2), &first, /*half_close=*/true);
  h_.world().RunFor(env::milliseconds(50));
  second = BeginLock("job", 2);
  h_.OnClients([&] { first.client->Cancel(first.call); });
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_THAT(Keys("job/"), ::testing::ElementsAre("job/1", "job/2"));
  Unlock("job/1");
  EXPECT_TRUE(End(second).ok());
}

TEST_F(LockServiceTest, ACancelledSecondCallGivesUpAPlaceButNeverTheLock) {
  for (int i = 1; i <= 2; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  const uint64_t waiter = BeginLock("job", 2);
  // The call is cancelled while its put is on its way. Earlier, it would not be served at all.
  h_.replica().propose_delay = env::milliseconds(10);
  const auto ask_and_cancel = [&](int64_t lease) {
    const int64_t before = h_.store().revision();
    ApiHarness::Stream again;
    h_.Open(kLock, Request("job", lease), &again, /*half_close=*/true);
    h_.world().RunFor(env::milliseconds(2));
    h_.OnClients([&] { again.client->Cancel(again.call); });
    h_.world().RunFor(env::milliseconds(50));
    EXPECT_GT(h_.store().revision(), before) << "the call has put its key";
  };
  ask_and_cancel(1);
  EXPECT_THAT(Keys("job/"), ::testing::ElementsAre("job/1", "job/2"));
  EXPECT_EQ(h_.Answer(waiter), nullptr);
  ask_and_cancel(2);
  EXPECT_THAT(Keys("job/"), ::testing::ElementsAre("job/1"));
}

TEST_F(LockServiceTest, AMemberThatStopsSendsWaitersAwayButKeepsTheirPlaces) {
  for (int i = 1; i <= 2; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  const uint64_t tag = BeginLock("job", 2);
  h_.OnServer([&] { h_.api().EndStreams(); });
  const Status stopped(StatusCode::kUnavailable, "etcdserver: server stopped");
  EXPECT_EQ(End(tag), stopped);
  Grant(3);
  EXPECT_EQ(Lock("job", 3).status(), stopped) << "it would not wait for long";
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_THAT(Keys("job/"), ::testing::ElementsAre("job/1", "job/2", "job/3"));
}

TEST_F(LockServiceTest, ACompactionHidesNoDeletion) {
  for (int i = 1; i <= 2; ++i) Grant(i);
  ASSERT_TRUE(Lock("job", 1).ok());
  const uint64_t second = BeginLock("job", 2);
  // The deletion and the compaction come in one turn, before the watch has seen either.
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key("job/1");
  h_.Begin("/etcdserverpb.KV/DeleteRange", deletion.SerializeAsString());
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(h_.store().revision() + 1);
  h_.Begin("/etcdserverpb.KV/Compact", compaction.SerializeAsString());
  EXPECT_TRUE(End(second).ok());
}

TEST(LockServiceLimits, WaitersFitIntoTheirMemory) {
  Limits limits;
  limits.watch_bytes = 16 << 10;
  ApiHarness h(limits);
  for (int i = 1; i <= 10; ++i) {
    v3lockpb::LockRequest request;
    request.set_name("job");
    const uint64_t tag = h.Begin("/v3lockpb.Lock/Lock", request.SerializeAsString());
    h.world().RunFor(env::milliseconds(50));
    if (i > 1 && i < 4) {
      EXPECT_EQ(h.Answer(tag), nullptr) << i;
    }
    if (i == 10) {
      ASSERT_NE(h.Answer(tag), nullptr);
      EXPECT_EQ(h.Answer(tag)->status().code(), StatusCode::kResourceExhausted);
    }
  }
}

TEST(LockServiceLimits, TheMetadataOfWaitersCountsToo) {
  Limits limits;
  limits.watch_bytes = 64 << 10;
  ApiHarness h(limits);
  v3lockpb::LockRequest request;
  request.set_name("job");
  std::vector<uint64_t> calls;
  for (int i = 0; i < 4; ++i) {
    calls.push_back(h.Begin("/v3lockpb.Lock/Lock", request.SerializeAsString(),
                            {{"token", std::string(6000, 'x')}}));
    h.world().RunFor(env::milliseconds(50));
  }
  EXPECT_EQ(h.Answer(calls[1]), nullptr);
  ASSERT_NE(h.Answer(calls[3]), nullptr);
  EXPECT_EQ(h.Answer(calls[3])->status().code(), StatusCode::kResourceExhausted);
}

TEST_F(LockServiceTest, OverJson) {
  Grant(0x7b);
  const std::string locked = h_.Http("/v3/lock/lock", "POST", R"({"name":"am9i","lease":"123"})");
  EXPECT_THAT(locked, StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(locked, HasSubstr(R"("key":"am9iLzdi")"));
  EXPECT_THAT(h_.Http("/v3/lock/unlock", "POST", R"({"key":"am9iLzdi"})"),
              StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Keys("job/"), ::testing::IsEmpty());
}

class FencedWriteTest : public LockServiceTest {
 protected:
  using Metadata = std::vector<std::pair<std::string, std::string>>;

  Status Put(const std::string& key, const Metadata& metadata) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    return h_.CallBytes("/etcdserverpb.KV/Put", put.SerializeAsString(), metadata).status();
  }
  // Takes the lock and returns its fence.
  Metadata LockAndFence(int64_t lease) {
    Grant(lease);
    const auto locked = Lock("job", lease);
    EXPECT_TRUE(locked.ok()) << locked.status();
    return {{"cairn-fence", locked->key() + "@" + std::to_string(locked->header().revision())}};
  }
};

TEST_F(FencedWriteTest, NothingIsWrittenOnceTheLockIsLost) {
  const Metadata fence = LockAndFence(0x7b);
  EXPECT_TRUE(Put("a", fence).ok());
  Revoke(0x7b);
  const int64_t revision = h_.store().revision();
  const Status lost = Put("b", fence);
  EXPECT_EQ(lost.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(lost.message(), StartsWith("cairn: the lock is lost: there is no key \"job/7b\""));

  const std::string key = "a";
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key(key);
  etcdserverpb::TxnRequest read;
  read.add_success()->mutable_request_range()->set_key(key);
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(2);
  compaction.set_physical(true);
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(60);
  const std::pair<const char*, std::string> writes[] = {
      {"/etcdserverpb.KV/DeleteRange", deletion.SerializeAsString()},
      {"/etcdserverpb.KV/Txn", read.SerializeAsString()},
      {"/etcdserverpb.KV/Compact", compaction.SerializeAsString()},
      {"/etcdserverpb.Lease/LeaseGrant", grant.SerializeAsString()}};
  for (const auto& [path, request] : writes) {
    EXPECT_EQ(h_.CallBytes(path, request, fence).status(), lost) << path;
  }
  EXPECT_EQ(h_.store().revision(), revision);
  EXPECT_TRUE(Put("b", {}).ok());
  // The same lease may lock again, but that is another time.
  const Metadata next = LockAndFence(0x7b);
  EXPECT_FALSE(Put("c", fence).ok());
  EXPECT_TRUE(Put("c", next).ok());
}

TEST_F(FencedWriteTest, ATransactionThatReadsIsAnsweredWhileTheLockIsHeld) {
  const Metadata fence = LockAndFence(1);
  ASSERT_TRUE(Put("a", {}).ok());
  etcdserverpb::TxnRequest read;
  read.add_success()->mutable_request_range()->set_key("a");
  const auto answer = h_.Call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", read, fence);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(answer->responses(0).response_range().kvs(0).key(), "a");
}

TEST_F(FencedWriteTest, AFenceThatCannotBeReadIsRefused) {
  const Status status = Put("a", {{"cairn-fence", "job/1"}});
  EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(status.message(), HasSubstr("KEY@REVISION"));
}

TEST_F(FencedWriteTest, OverJson) {
  const std::string body = R"({"key":"YQ=="})";
  h_.OpenRaw("POST /v3/kv/put HTTP/1.1\r\nHost: h\r\nCairn-Fence: job/1@1\r\nContent-Length: " +
             std::to_string(body.size()) + "\r\n\r\n" + body);
  EXPECT_THAT(h_.raw_received(), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(h_.raw_received(), HasSubstr("cairn: the lock is lost"));
}

TEST_F(FencedWriteTest, ALockWithinALockIsGivenUpWithoutTheOuterOne) {
  const Metadata fence = LockAndFence(1);
  Grant(2);
  Grant(3);
  ASSERT_TRUE(Lock("inner", 2).ok());
  ApiHarness::Stream waits;
  h_.Open(kLock, Request("inner", 3), &waits, /*half_close=*/true, fence);
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_THAT(Keys("inner/"), ::testing::ElementsAre("inner/2", "inner/3"));
  Revoke(1);
  h_.OnClients([&] { waits.client->Cancel(waits.call); });
  h_.world().RunFor(env::milliseconds(50));
  EXPECT_THAT(Keys("inner/"), ::testing::ElementsAre("inner/2"));
}

}  // namespace
}  // namespace cairn::etcd::lock_service_test
