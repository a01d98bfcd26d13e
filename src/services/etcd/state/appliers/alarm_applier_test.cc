#include "src/services/etcd/state/appliers/alarm_applier.h"

#include <gtest/gtest.h>

#include "src/services/etcd/state/apply_harness.h"
#include "src/services/etcd/state/space_cost.h"

namespace cairn::etcd::alarm_applier_test {
namespace {

using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;

const Status kNoSpaceAnswer(StatusCode::kResourceExhausted, Reason::kNoSpace,
                            "database space exceeded");
const Status kCorruptAnswer(StatusCode::kDataLoss, Reason::kCorrupt, "corrupt cluster");

etcdserverpb::PutRequest MakePut(std::string key, std::string value = "v") {
  etcdserverpb::PutRequest put;
  put.set_key(std::move(key));
  put.set_value(std::move(value));
  return put;
}

// Transactions that must all be refused while there is no space.
std::vector<etcdserverpb::TxnRequest> TxnsWithPuts() {
  std::vector<etcdserverpb::TxnRequest> txns(3);
  *txns[0].add_success()->mutable_request_put() = MakePut("k");
  *txns[1].add_failure()->mutable_request_put() = MakePut("k");
  *txns[2].add_success()->mutable_request_txn()->add_failure()->mutable_request_put() =
      MakePut("k");
  return txns;
}
etcdserverpb::TxnRequest TxnWithoutPuts() {
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_delete_range()->set_key("a");
  txn.add_success()->mutable_request_range()->set_key("a");
  return txn;
}
etcdserverpb::DeleteRangeRequest MakeDelete(std::string key) {
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key(std::move(key));
  return erase;
}

class AlarmApplierTest : public ::testing::Test {
 protected:
  Result<AlarmResponse> Alarm(AlarmRequest::AlarmAction action, etcdserverpb::AlarmType type,
                              uint64_t member = 7) {
    AlarmRequest request;
    request.set_action(action);
    request.set_alarm(type);
    request.set_memberid(member);
    return h_.Apply<AlarmResponse>(command::Kind::kAlarm, request);
  }
  ApplyHarness h_;
};

TEST_F(AlarmApplierTest, WithoutSpaceNothingIsAdded) {
  ASSERT_TRUE(h_.Put(MakePut("a")).ok());
  ASSERT_TRUE(Alarm(AlarmRequest::ACTIVATE, etcdserverpb::NOSPACE).ok());
  const int64_t revision = h_.store().revision();
  EXPECT_EQ(h_.Put(MakePut("a")).status(), kNoSpaceAnswer);
  for (const etcdserverpb::TxnRequest& txn : TxnsWithPuts()) {
    EXPECT_EQ(h_.Txn(txn).status(), kNoSpaceAnswer) << txn.ShortDebugString();
  }
  EXPECT_EQ(h_.store().revision(), revision);
  EXPECT_TRUE(h_.Txn(TxnWithoutPuts()).ok());
  EXPECT_TRUE(h_.DeleteRange(MakeDelete("a")).ok());
  EXPECT_EQ(h_.store().revision(), revision + 1);

  h_.harness().FlushAll();
  h_.Restart();
  EXPECT_EQ(h_.Put(MakePut("a")).status(), kNoSpaceAnswer);
  ASSERT_TRUE(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE).ok());
  EXPECT_TRUE(h_.Put(MakePut("a")).ok());
}

TEST_F(AlarmApplierTest, ACorruptClusterChangesNothing) {
  ASSERT_TRUE(h_.Put(MakePut("a")).ok());
  // If both alarms are raised, the error is about corruption.
  ASSERT_TRUE(Alarm(AlarmRequest::ACTIVATE, etcdserverpb::NOSPACE).ok());
  ASSERT_TRUE(Alarm(AlarmRequest::ACTIVATE, etcdserverpb::CORRUPT).ok());
  const int64_t revision = h_.store().revision();
  EXPECT_EQ(h_.Put(MakePut("a")).status(), kCorruptAnswer);
  EXPECT_EQ(h_.DeleteRange(MakeDelete("a")).status(), kCorruptAnswer);
  EXPECT_EQ(h_.Txn(TxnWithoutPuts()).status(), kCorruptAnswer);
  EXPECT_EQ(h_.Txn(TxnsWithPuts()[0]).status(), kCorruptAnswer);
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(revision);
  EXPECT_EQ(h_.Apply<etcdserverpb::CompactionResponse>(command::Kind::kCompact, compact).status(),
            kCorruptAnswer);
  EXPECT_EQ(h_.store().revision(), revision);
  ASSERT_TRUE(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::CORRUPT).ok());
  EXPECT_EQ(h_.Put(MakePut("a")).status(), kNoSpaceAnswer);
}

TEST_F(AlarmApplierTest, AnswersAsEtcd) {
  ASSERT_TRUE(h_.Put(MakePut("a")).ok());
  for (int i = 0; i < 2; ++i) {
    const auto raised = Alarm(AlarmRequest::ACTIVATE, etcdserverpb::NOSPACE);
    ASSERT_TRUE(raised.ok());
    EXPECT_EQ(raised->header().revision(), 2);
    EXPECT_EQ(raised->header().member_id(), kMember.value);
    ASSERT_EQ(raised->alarms_size(), 1);
    EXPECT_EQ(raised->alarms(0).memberid(), 7u);
    EXPECT_EQ(raised->alarms(0).alarm(), etcdserverpb::NOSPACE);
  }
  // Disarming only affects the alarm of one member.
  EXPECT_EQ(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE, 8)->alarms_size(), 0);
  EXPECT_EQ(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NONE, 7)->alarms_size(), 0);
  EXPECT_EQ(h_.alarms().Get(alarm::Type::kNone).size(), 1u);
  EXPECT_EQ(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE)->alarms_size(), 1);
  EXPECT_EQ(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE)->alarms_size(), 0);
  EXPECT_EQ(Alarm(AlarmRequest::ACTIVATE, etcdserverpb::NONE)->alarms_size(), 0);
  EXPECT_TRUE(h_.alarms().Get(alarm::Type::kNone).empty());
}

TEST_F(AlarmApplierTest, WhatCannotBeUnderstoodChangesNothing) {
  std::string command;
  command::Encode(command::Kind::kAlarm, "\xff", &command);
  EXPECT_EQ(h_.ApplyBytes(command).status().code(), StatusCode::kInvalidArgument);
  const auto unknown = Alarm(AlarmRequest::AlarmAction(9), etcdserverpb::NOSPACE);
  ASSERT_TRUE(unknown.ok());
  EXPECT_EQ(unknown->alarms_size(), 0);
  EXPECT_TRUE(h_.alarms().Get(alarm::Type::kNone).empty());
}

uint64_t CostOf(const etcdserverpb::TxnRequest& txn) {
  const std::string bytes = txn.SerializeAsString();
  TxnRequest parsed;
  EXPECT_EQ(Parse(bytes, kNoOperationLimit, &parsed), ParseOutcome::kOk);
  return SpaceCost(parsed);
}

TEST(SpaceCost, OfATransactionIsThatOfItsDearerBranch) {
  etcdserverpb::TxnRequest txn = TxnWithoutPuts();
  EXPECT_EQ(CostOf(txn), 0u);
  *txn.add_failure()->mutable_request_put() = MakePut("key", "value");
  EXPECT_EQ(CostOf(txn), 264u);
  *txn.add_success()->mutable_request_put() = MakePut("k", "v");
  auto* nested = txn.add_success()->mutable_request_txn();
  *nested->add_failure()->mutable_request_put() = MakePut("k2", "v2");
  *nested->add_success()->mutable_request_put() = MakePut("k3", "v3v");
  EXPECT_EQ(CostOf(txn), 258u + 261u);
}

}  // namespace
}  // namespace cairn::etcd::alarm_applier_test
