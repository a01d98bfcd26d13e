// The checkers of client histories, each with good and bad histories.
#include <gtest/gtest.h>

#include <algorithm>

#include "proto/etcd/rpc.pb.h"
#include "sim/checkers/exactly_once.h"
#include "sim/checkers/linearizability.h"
#include "sim/checkers/operation_tag.h"
#include "sim/checkers/revisions.h"
#include "sim/checkers/transactions.h"
#include "src/base/random.h"
#include "src/store/command/command.h"
#include "src/store/lease/entries.h"

namespace cairn::sim::history_checkers_test {
namespace {

using Kind = RegisterOp::Kind;

RegisterOp Write(Value v, uint64_t from, uint64_t to) {
  return {
      .kind = Kind::kWrite, .argument = v, .known = to != kNever, .invoked = from, .returned = to};
}
RegisterOp Read(Value v, uint64_t from, uint64_t to) {
  return {.kind = Kind::kRead, .known = true, .read = v, .invoked = from, .returned = to};
}
RegisterOp Delete(bool there, uint64_t from, uint64_t to) {
  return {.kind = Kind::kDelete,
          .known = to != kNever,
          .succeeded = there,
          .invoked = from,
          .returned = to};
}
RegisterOp Swap(Value expected, Value v, bool done, Value read, uint64_t from, uint64_t to) {
  return {.kind = Kind::kSwap,
          .argument = v,
          .expected = expected,
          .known = to != kNever,
          .succeeded = done,
          .read = read,
          .invoked = from,
          .returned = to};
}

bool Ok(const std::vector<RegisterOp>& ops) { return CheckRegister(ops) == Verdict::kLinearizable; }

TEST(LinearizabilityTest, ReadAfterWrite) {
  EXPECT_TRUE(Ok({Write(1, 1, 2), Read(1, 3, 4)}));
  EXPECT_FALSE(Ok({Write(1, 1, 2), Read(0, 3, 4)}));                  // lost or stale
  EXPECT_FALSE(Ok({Write(1, 1, 2), Write(2, 3, 4), Read(1, 5, 6)}));  // stale
  EXPECT_FALSE(Ok({Read(1, 1, 2), Write(1, 3, 4)}));                  // from the future
}

TEST(LinearizabilityTest, ConcurrentReadsMustAgreeOnTheOrder) {
  EXPECT_TRUE(Ok({Write(1, 1, 10), Read(0, 2, 3), Read(1, 4, 5)}));
  EXPECT_FALSE(Ok({Write(1, 1, 10), Read(1, 2, 3), Read(0, 4, 5)}));
  EXPECT_TRUE(Ok({Write(1, 1, 10), Write(2, 2, 11), Read(2, 12, 13)}));
  EXPECT_TRUE(Ok({Write(1, 1, 10), Write(2, 2, 11), Read(1, 12, 13)}));
  EXPECT_FALSE(Ok({Write(1, 1, 10), Write(2, 2, 11), Read(1, 12, 13), Read(2, 14, 15)}));
}

TEST(LinearizabilityTest, UnknownOutcomeMayHappenLateOrNever) {
  EXPECT_TRUE(Ok({Write(1, 1, kNever), Read(0, 2, 3), Read(0, 4, 5)}));
  EXPECT_TRUE(Ok({Write(1, 1, kNever), Read(0, 2, 3), Read(1, 4, 5)}));
  EXPECT_FALSE(Ok({Write(1, 1, kNever), Read(0, 2, 3), Read(1, 4, 5), Read(0, 6, 7)}));
  EXPECT_FALSE(Ok({Read(1, 1, 2), Write(1, 3, kNever)}));
  // Write 1 was applied twice: first 1, then 2, then 1 again.
  EXPECT_FALSE(
      Ok({Write(1, 1, kNever), Read(1, 2, 3), Write(2, 4, 5), Read(2, 6, 7), Read(1, 8, 9)}));
}

TEST(LinearizabilityTest, SwapsAndDeletes) {
  EXPECT_TRUE(
      Ok({Swap(0, 1, true, 0, 1, 2), Swap(1, 2, true, 0, 3, 4), Swap(1, 3, false, 2, 5, 6)}));
  EXPECT_FALSE(Ok({Swap(0, 1, true, 0, 1, 5), Swap(0, 2, true, 0, 2, 6)}));  // both found no key
  EXPECT_FALSE(Ok({Write(1, 1, 2), Swap(1, 2, false, 1, 3, 4)}));
  EXPECT_TRUE(Ok({Write(1, 1, 2), Delete(true, 3, 4), Read(0, 5, 6), Delete(false, 7, 8)}));
  EXPECT_FALSE(Ok({Write(1, 1, 2), Delete(true, 3, 4), Delete(true, 5, 6)}));
  EXPECT_TRUE(Ok({Write(1, 1, 2), Delete(false, 3, kNever), Read(1, 5, 6), Read(0, 7, 8)}));
}

// A correct history: each operation takes effect between its call and its return. One write in 30
// never returns, and about as many others never take effect.
std::vector<RegisterOp> RightHistory(size_t count) {
  Random random(1);
  std::vector<RegisterOp> ops;
  Value value = 0, next = 0;
  uint64_t now = 100;
  while (ops.size() < count) {
    now += 10;
    const uint64_t from = now - random.Below(30), to = now + 1 + random.Below(30);
    if (random.Chance(0.3)) {
      value = ++next;
      ops.push_back(Write(value, from, random.Chance(0.03) ? kNever : to));
    } else if (random.Chance(0.02)) {
      ops.push_back(Write(++next, from, kNever));  // never takes effect
    } else if (random.Chance(0.1)) {
      ops.push_back(Delete(value != 0, from, to));
      value = 0;
    } else {
      ops.push_back(Read(value, from, to));
    }
    ops.back().number = ops.size() - 1;
  }
  return ops;
}

TEST(LinearizabilityTest, ThousandsOfConcurrentOperationsAreDecided) {
  EXPECT_EQ(CheckRegister(RightHistory(4000)), Verdict::kLinearizable);
}

TEST(LinearizabilityTest, OneStaleReadAmongHundredsIsFound) {
  std::vector<RegisterOp> ops = RightHistory(200);
  size_t read = ops.size() - 20;
  while (ops[read].kind != Kind::kRead) --read;
  ops[read].read = 1;  // overwritten long ago
  size_t stuck_at = 0;
  EXPECT_EQ(CheckRegister(ops, 20'000'000, &stuck_at), Verdict::kNotLinearizable);
  EXPECT_EQ(stuck_at, read);
}

Operation Op(OpKind kind, const std::string& key, Value argument, uint64_t from, uint64_t to,
             int64_t revision) {
  Operation op;
  op.kind = kind;
  op.key = key;
  op.argument = argument;
  op.invoked = from;
  op.returned = to;
  op.outcome = Outcome::kOk;
  op.revision = revision;
  op.succeeded = true;
  return op;
}

Operation Saw(const std::string& key, Found found, uint64_t from, uint64_t to, int64_t revision) {
  Operation op = Op(OpKind::kGet, key, 0, from, to, revision);
  if (found.value != 0) op.found[key] = found;
  return op;
}

// Each operation has its own client. The operations run one after another in the given order.
bool RevisionsOk(const std::vector<Operation>& ops) {
  History history;
  for (const Operation& op : ops) {
    const size_t number = history.Invoke(op);
    if (op.returned != kNever) history.Return(number, Outcome::kOk);
  }
  Violations found;
  CheckRevisions(history, found);
  return found.empty();
}

TEST(RevisionsTest, EachChangeHasItsOwnAndTheyRise) {
  EXPECT_TRUE(RevisionsOk({Op(OpKind::kPut, "a", 1, 0, 0, 2), Op(OpKind::kPut, "b", 2, 0, 0, 3)}));
  EXPECT_FALSE(RevisionsOk({Op(OpKind::kPut, "a", 1, 0, 0, 2), Op(OpKind::kPut, "b", 2, 0, 0, 2)}));
  EXPECT_FALSE(RevisionsOk({Op(OpKind::kPut, "a", 1, 0, 0, 3), Op(OpKind::kPut, "b", 2, 0, 0, 2)}));
}

TEST(RevisionsTest, ReadOfAnotherKeyMustNotBeOlder) {
  // Correct for each key alone. But the second client reads the store as it was before the first
  // client's write.
  EXPECT_FALSE(RevisionsOk({Op(OpKind::kPut, "a", 1, 0, 0, 2), Saw("b", {}, 0, 0, 1)}));
}

TEST(RevisionsTest, ReadsShowWhatTheRevisionHolds) {
  const Operation put = Op(OpKind::kPut, "a", 1, 0, 0, 2);
  EXPECT_TRUE(RevisionsOk({put, Saw("a", {1, 2, 1}, 0, 0, 2)}));
  EXPECT_FALSE(RevisionsOk({put, Saw("a", {9, 2, 1}, 0, 0, 2)}));  // a different value
  EXPECT_FALSE(RevisionsOk({put, Saw("a", {}, 0, 0, 2)}));         // lost
  EXPECT_FALSE(RevisionsOk({put, Op(OpKind::kPut, "a", 2, 0, 0, 3), Saw("a", {1, 2, 1}, 0, 0, 3)}));
  EXPECT_FALSE(RevisionsOk({put, Saw("a", {3, 7, 2}, 0, 0, 2)}));  // from the future
  EXPECT_FALSE(
      RevisionsOk({put, Op(OpKind::kPut, "a", 2, 0, 0, 3), Saw("a", {2, 3, 2}, 0, 0, 3),
                   Op(OpKind::kPut, "a", 3, 0, 0, 4), Saw("a", {3, 4, 2}, 0, 0, 4)}));  // version
  EXPECT_TRUE(RevisionsOk({put, Op(OpKind::kDelete, "a", 0, 0, 0, 3), Saw("a", {}, 0, 0, 3)}));
}

TEST(ExactlyOnceTest, LostRefusedAndDoubled) {
  const auto check = [](Outcome outcome, int times) {
    History history;
    const size_t number = history.Invoke(Op(OpKind::kPut, "a", 5, 0, kNever, 0));
    history.Return(number, outcome);
    Violations found;
    CheckExactlyOnce(history,
                     times == 0 ? std::map<size_t, int>{} : std::map<size_t, int>{{number, times}},
                     found);
    return found.empty();
  };
  EXPECT_TRUE(check(Outcome::kOk, 1));
  EXPECT_FALSE(check(Outcome::kOk, 0));
  EXPECT_FALSE(check(Outcome::kOk, 2));
  EXPECT_TRUE(check(Outcome::kFailed, 0));
  EXPECT_FALSE(check(Outcome::kFailed, 1));
  EXPECT_TRUE(check(Outcome::kUnknown, 0));
  EXPECT_TRUE(check(Outcome::kUnknown, 1));
  EXPECT_FALSE(check(Outcome::kUnknown, 2));
}

// ---- Transactions ----

class TransactionsTest : public ::testing::Test {
 protected:
  // Sends the request. Commit puts its command into the log.
  size_t Ask(command::Kind kind, const google::protobuf::Message& message) {
    Operation op;
    op.kind = kind == command::Kind::kPut ? OpKind::kPut : OpKind::kTxn;
    command::Encode(kind, message.SerializeAsString(), &op.request);
    const size_t number = history_.Invoke(op);
    TagOperation(number, &history_.at(number).request);
    return number;
  }
  size_t Put(const std::string& key, Value value) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(ValueText(value));
    return Ask(command::Kind::kPut, put);
  }
  void Commit(size_t number) {
    log_.push_back({{Term(1), LogIndex(log_.size() + 1)}, history_.at(number).request, 0});
  }
  void Return(size_t number, const google::protobuf::Message& reply) {
    history_.at(number).reply = reply.SerializeAsString();
    history_.Return(number, Outcome::kOk);
  }
  void PutReturns(size_t number, int64_t revision) {
    etcdserverpb::PutResponse reply;
    reply.mutable_header()->set_revision(revision);
    reply.mutable_header()->set_member_id(7);
    Return(number, reply);
  }
  size_t Read(int64_t revision, const std::map<std::string, Found>& found) {
    Operation op;
    op.kind = OpKind::kRange;
    op.key = "a";
    op.range_end = "z";
    const size_t number = history_.Invoke(op);
    history_.at(number).revision = revision;
    history_.at(number).found = found;
    history_.Return(number, Outcome::kOk);
    return number;
  }
  bool Holds() {
    Violations violations;
    applied_ = CheckTransactions(history_, log_, Reference(log_), violations);
    return violations.empty();
  }

  History history_;
  std::vector<Committed> log_;
  std::map<size_t, int> applied_;
};

TEST_F(TransactionsTest, AnswersAreThoseOfTheLogInOrder) {
  const size_t a = Put("a", 1), b = Put("b", 2);
  Commit(b);
  Commit(a);
  PutReturns(a, 3);
  PutReturns(b, 2);
  Read(3, {{"a", {1, 3, 1}}, {"b", {2, 2, 1}}});
  EXPECT_TRUE(Holds());
  EXPECT_EQ(applied_, (std::map<size_t, int>{{a, 1}, {b, 1}}));
  Read(2, {{"b", {2, 2, 1}}});
  EXPECT_TRUE(Holds());
  Read(2, {{"a", {1, 2, 1}}});
  EXPECT_FALSE(Holds());
}

TEST_F(TransactionsTest, AWrongAnswerIsFound) {
  const size_t a = Put("a", 1), b = Put("b", 2);
  Commit(a);
  Commit(b);
  PutReturns(a, 2);
  PutReturns(b, 2);
  EXPECT_FALSE(Holds());
}

TEST_F(TransactionsTest, TheOrderKeepsRealTime) {
  const size_t a = Put("a", 1);
  PutReturns(a, 3);
  const size_t b = Put("b", 2);
  Commit(b);
  Commit(a);
  PutReturns(b, 2);
  EXPECT_FALSE(Holds());
}

// Skew: each transaction read the other's key before the other wrote it. Each key alone is correct.
TEST_F(TransactionsTest, SkewOverTwoKeysIsFound) {
  const auto txn = [](const std::string& reads, const std::string& writes, Value value) {
    etcdserverpb::TxnRequest request;
    request.add_success()->mutable_request_range()->set_key(reads);
    auto* put = request.add_success()->mutable_request_put();
    put->set_key(writes);
    put->set_value(ValueText(value));
    return request;
  };
  const auto reply = [](int64_t revision) {
    etcdserverpb::TxnResponse response;
    response.mutable_header()->set_revision(revision);
    response.set_succeeded(true);
    response.add_responses()->mutable_response_range()->mutable_header()->set_revision(revision -
                                                                                       1);
    response.add_responses()->mutable_response_put()->mutable_header()->set_revision(revision);
    return response;
  };
  const size_t one = Ask(command::Kind::kTxn, txn("a", "b", 1));
  const size_t two = Ask(command::Kind::kTxn, txn("b", "a", 2));
  Commit(one);
  Return(one, reply(2));
  EXPECT_TRUE(Holds());
  Commit(two);
  Return(two, reply(3));  // did not read b
  EXPECT_FALSE(Holds());
}

TEST_F(TransactionsTest, RefusalsAreTheModels) {
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_ignore_value(true);
  const size_t a = Ask(command::Kind::kPut, put);
  Commit(a);
  history_.at(a).error = "InvalidArgument: key not found";
  history_.Return(a, Outcome::kFailed);
  EXPECT_TRUE(Holds());
  EXPECT_TRUE(applied_.empty());
  history_.at(a).error = "Unavailable: request timed out";
  EXPECT_FALSE(Holds());
}

TEST(HistoryTest, ValuesAreFoundWithinOtherBytes) {
  EXPECT_EQ(ParseValue(ValueText(42)), 42u);
  EXPECT_EQ(ParseValue("no value"), 0u);
  EXPECT_EQ(FindValues("xx" + ValueText(7) + std::string("\0y", 2) + ValueText(8) + "value<9"),
            (std::vector<Value>{7, 8}));
}

TEST(OperationTag, AnExpiryThatEndsLikeATagHasNone) {
  std::string expiry, put;
  const lease::Expire expire{Term(3), LogIndex(8001), {7}};
  command::Encode(command::Kind::kLeaseExpire, lease::Encode(expire), &expiry);
  command::Encode(command::Kind::kPut, "", &put);
  TagOperation(7, &put);
  ASSERT_TRUE(expiry.ends_with(put.substr(1)));
  EXPECT_EQ(TaggedOperation(put), 7u);
  EXPECT_EQ(TaggedOperation(expiry), std::nullopt);
}

}  // namespace
}  // namespace cairn::sim::history_checkers_test
