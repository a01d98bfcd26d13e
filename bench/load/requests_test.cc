#include "bench/load/requests.h"

#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"

namespace cairn::load::requests_test {
namespace {

template <class Message>
Message Parse(std::string_view bytes) {
  Message message;
  EXPECT_TRUE(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return message;
}

// Includes sizes whose length byte equals a byte of the key or the value.
TEST(Requests, AreWhatTheySayForAllSizes) {
  for (const uint32_t key_size : {8u, 16u, 64u, 107u, 118u, 125u, 126u, 127u, 128u, 300u}) {
    for (const uint32_t value_size : {0u, 1u, 2u, 100u, 107u, 118u, 125u, 126u, 128u, 4096u}) {
      Options options;
      options.key_size = key_size;
      options.value_size = value_size;
      RequestMaker maker(options);
      const std::string key = maker.Key(42);
      ASSERT_EQ(key.size(), key_size);
      EXPECT_EQ(key.substr(key_size - 2), "42");

      const auto put = Parse<etcdserverpb::PutRequest>(maker.Put(42));
      EXPECT_EQ(put.key(), key);
      EXPECT_EQ(put.value().size(), value_size);
      const auto range = Parse<etcdserverpb::RangeRequest>(maker.Range(42));
      EXPECT_EQ(range.key(), key);
      EXPECT_EQ(range.range_end(), "");

      const auto txn = Parse<etcdserverpb::TxnRequest>(maker.Txn(42));
      ASSERT_EQ(txn.compare_size(), 1);
      EXPECT_EQ(txn.compare(0).key(), key);
      EXPECT_EQ(txn.compare(0).target(), etcdserverpb::Compare::MOD);
      EXPECT_EQ(txn.compare(0).result(), etcdserverpb::Compare::LESS);
      EXPECT_EQ(txn.compare(0).mod_revision(), int64_t{1} << 62);
      EXPECT_EQ(txn.success(0).request_put().key(), key);
      EXPECT_EQ(txn.success(0).request_put().value().size(), value_size);
      EXPECT_EQ(txn.failure(0).request_range().key(), key);

      const auto transfer = Parse<etcdserverpb::TxnRequest>(maker.Transfer(7, 42));
      ASSERT_EQ(transfer.compare_size(), 2);
      EXPECT_EQ(transfer.compare(0).key(), maker.Key(7));
      EXPECT_EQ(transfer.success(1).request_put().key(), key);

      const auto many = Parse<etcdserverpb::TxnRequest>(maker.PutMany(7, 3));
      ASSERT_EQ(many.success_size(), 3);
      EXPECT_EQ(many.success(2).request_put().key(), maker.Key(9));
    }
  }
}

TEST(Requests, ValuesDiffer) {
  Options options;
  RequestMaker maker(options);
  const std::string first(maker.Put(1));
  EXPECT_NE(first, maker.Put(1));
}

TEST(Requests, RangeOfMany) {
  Options options;
  options.limit = 500;
  options.serializable = true;
  RequestMaker maker(options);
  const auto range = Parse<etcdserverpb::RangeRequest>(maker.Range(1));
  EXPECT_EQ(range.range_end(), std::string(1, '\0'));
  EXPECT_EQ(range.limit(), 500);
  EXPECT_TRUE(range.serializable());
}

TEST(Requests, Watch) {
  RequestMaker maker((Options()));
  const auto watch = Parse<etcdserverpb::WatchRequest>(maker.CreateWatch(5));
  EXPECT_EQ(watch.create_request().key(), maker.Key(5));
}

}  // namespace
}  // namespace cairn::load::requests_test
