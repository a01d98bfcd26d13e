#include "src/services/etcd/api/calls/request_id.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::request_id_test {
namespace {

using ::testing::HasSubstr;

const std::string kId = "000102030405060708090a0b0c0d0e0f";

class RequestIds : public ::testing::Test {
 protected:
  template <class Request>
  Result<std::string> Call(const std::string& method, const Request& request,
                           const std::string& id) {
    return h_.CallBytes("/etcdserverpb." + method, request.SerializeAsString(),
                        {{"cairn-request-id", id}});
  }
  Status Put(const std::string& id) {
    etcdserverpb::PutRequest put;
    put.set_key("a");
    put.set_value(std::string(300, 'v'));
    return Call("KV/Put", put, id).status();
  }

  ApiHarness h_;
};

TEST_F(RequestIds, AnIdHasSixteenBytes) {
  for (const std::string& bad : {kId + "0", kId.substr(1), kId.substr(1) + "g"}) {
    EXPECT_THAT(Put(bad).message(), HasSubstr("32 hexadecimal digits"));
  }
  EXPECT_TRUE(Put(kId).ok() && Put("00010203-0405-0607-0809-0A0B0C0D0E0F").ok());
  EXPECT_EQ(h_.store().revision(), 2);
}

TEST_F(RequestIds, ARepeatedGrantGetsTheLeaseThatWasDrawnFirst) {
  const etcdserverpb::LeaseGrantRequest grant;
  const std::string first = *Call("Lease/LeaseGrant", grant, kId);
  EXPECT_EQ(*Call("Lease/LeaseGrant", grant, kId), first);
  EXPECT_EQ(h_.lessor().count(), 1u);
}

TEST_F(RequestIds, ALongAnswerIsReadAgainUntilItIsCompacted) {
  ASSERT_TRUE(Put("").ok());
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("a");
  erase.set_range_end("b");
  erase.set_prev_kv(true);
  const std::string first = *Call("KV/DeleteRange", erase, kId);
  ASSERT_TRUE(Put("").ok());
  EXPECT_EQ(*Call("KV/DeleteRange", erase, kId), first);
  h_.Apply([](mvcc::WriteTxn& txn) { ASSERT_TRUE(txn.Compact(3).ok()); });
  EXPECT_THAT(Call("KV/DeleteRange", erase, kId).status().message(), HasSubstr("has happened"));
  EXPECT_EQ(h_.store().revision(), 4);
}

TEST_F(RequestIds, OnlyALeaderEndsThemAndOnlyAfterTenMinutes) {
  const std::string later(32, 'f');
  ASSERT_TRUE(Put(kId).ok());
  h_.replica().node.role = raft::Role::kFollower;
  h_.world().RunFor(env::seconds(700));
  ASSERT_TRUE(Put(kId).ok() && Put(later).ok());
  EXPECT_EQ(h_.store().revision(), 3);
  h_.replica().node.role = raft::Role::kLeader;
  h_.world().RunFor(env::seconds(599));
  ASSERT_TRUE(Put(later).ok());
  EXPECT_EQ(h_.store().revision(), 3);
  ASSERT_TRUE(Put(kId).ok());
  h_.world().RunFor(env::seconds(62));
  ASSERT_TRUE(Put(later).ok());
  EXPECT_EQ(h_.store().revision(), 5);
}

}  // namespace
}  // namespace cairn::etcd::request_id_test
