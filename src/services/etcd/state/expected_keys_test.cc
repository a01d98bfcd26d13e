#include "src/services/etcd/state/expected_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/state/guard.h"

namespace cairn::etcd::expected_keys_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

std::vector<std::string> KeysOf(command::Kind kind, std::string_view body) {
  std::vector<std::string> keys;
  VisitExpectedKeys(kind, body, [&](std::string_view key) { keys.emplace_back(key); });
  return keys;
}

TEST(ExpectedKeysTest, SingleKeysOfEveryCommandThatChangesKeys) {
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_value("value");
  EXPECT_THAT(KeysOf(command::Kind::kPut, put.SerializeAsString()), ElementsAre("a"));
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key("b");
  EXPECT_THAT(KeysOf(command::Kind::kDeleteRange, deletion.SerializeAsString()), ElementsAre("b"));
  deletion.set_range_end("c");
  EXPECT_THAT(KeysOf(command::Kind::kDeleteRange, deletion.SerializeAsString()), IsEmpty());

  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("compared");
  etcdserverpb::Compare* range = txn.add_compare();
  range->set_key("from");
  range->set_range_end("to");
  *txn.add_success()->mutable_request_put() = put;
  *txn.add_success()->mutable_request_delete_range() = deletion;  // deletes a range
  txn.add_success();                                              // an empty operation
  txn.add_failure()->mutable_request_range()->set_key("read");
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_put() = put;
  txn.mutable_failure(1)->mutable_request_txn()->mutable_success(0)->mutable_request_put()->set_key(
      "nested");
  EXPECT_THAT(KeysOf(command::Kind::kTxn, txn.SerializeAsString()),
              ElementsAre("compared", "a", "read", "nested"));

  EXPECT_EQ(FirstKey(command::Kind::kPut, put.SerializeAsString()), "a");
  EXPECT_EQ(FirstKey(command::Kind::kTxn, txn.SerializeAsString()), "compared");
  EXPECT_EQ(FirstKey(command::Kind::kTxn, "\x0a\x7f"), "") << "cut off";
}

TEST(ExpectedKeysTest, ARangeIsFoundWhereverItIs) {
  const auto single = [](command::Kind kind, const google::protobuf::MessageLite& request) {
    const std::string body = request.SerializeAsString();
    std::string wrapped;
    EncodeCommand({.user = "u", .request_id = "0123456789abcdef"}, kind, body, &wrapped);
    EXPECT_EQ(HasOnlySingleKeys(kOnce, wrapped.substr(1)), HasOnlySingleKeys(kind, body));
    return HasOnlySingleKeys(kind, body);
  };
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_value("v");
  txn.add_success()->mutable_request_put()->set_value("v");
  txn.add_success()->mutable_request_delete_range()->set_key("a");
  txn.add_failure()->mutable_request_range()->set_key("a");
  EXPECT_TRUE(single(command::Kind::kTxn, txn));
  EXPECT_TRUE(single(command::Kind::kPut, txn.success(0).request_put()));
  EXPECT_TRUE(single(command::Kind::kDeleteRange, txn.success(1).request_delete_range()));
  EXPECT_FALSE(single(command::Kind::kLeaseRevoke, etcdserverpb::LeaseRevokeRequest()));

  std::vector<etcdserverpb::TxnRequest> wide(4, txn);
  wide[0].mutable_success(1)->mutable_request_delete_range()->set_range_end("z");
  wide[1].mutable_compare(0)->set_range_end("z");
  wide[2].mutable_failure(0)->mutable_request_range()->set_range_end("z");
  *wide[3].add_failure()->mutable_request_txn() = wide[1];
  for (const auto& each : wide) EXPECT_FALSE(single(command::Kind::kTxn, each));
  EXPECT_FALSE(single(command::Kind::kDeleteRange, wide[0].success(1).request_delete_range()));
}

TEST(ExpectedKeysTest, TheKeyOfAFenceAndThoseOfItsCommand) {
  etcdserverpb::PutRequest put;
  put.set_key("a");
  std::string command;
  EncodeCommand({{}, 0, "lock", 7}, command::Kind::kPut, put.SerializeAsString(), &command);
  EXPECT_THAT(KeysOf(command::Kind::kGuarded, std::string_view(command).substr(1)),
              ElementsAre("lock", "a"));
  EXPECT_THAT(KeysOf(command::Kind::kGuarded, "\x01"), IsEmpty());
}

TEST(ExpectedKeysTest, NothingOfOtherOrMalformedCommands) {
  EXPECT_THAT(KeysOf(command::Kind::kCompact, "\x08\x01"), IsEmpty());
  EXPECT_THAT(KeysOf(command::Kind::kPut, "\xff\xff"), IsEmpty());
  EXPECT_THAT(KeysOf(command::Kind::kTxn, "\xff\xff"), IsEmpty());
}

}  // namespace
}  // namespace cairn::etcd::expected_keys_test
