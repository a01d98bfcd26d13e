#include "src/services/etcd/api/kv/validate.h"

#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/base/random.h"

namespace cairn::etcd::validate_test {
namespace {

using etcdserverpb::TxnRequest;

Status Check(const TxnRequest& txn, uint64_t limit = 128) {
  const std::string bytes = txn.SerializeAsString();
  etcd::TxnRequest parsed;
  EXPECT_EQ(Parse(bytes, kNoOperationLimit, &parsed), ParseOutcome::kOk);
  return Validate(parsed, limit);
}

const Status kNoKey = Invalid("etcdserver: key is not provided");
const Status kDuplicate = Invalid("etcdserver: duplicate key given in txn request");
const Status kTooMany = Invalid("etcdserver: too many operations in txn request");

using Ops = google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>;

void Put(Ops* ops, const char* key) { ops->Add()->mutable_request_put()->set_key(key); }
void Delete(Ops* ops, const char* key, std::string range_end = "") {
  auto& erase = *ops->Add()->mutable_request_delete_range();
  erase.set_key(key);
  erase.set_range_end(std::move(range_end));
}
TxnRequest& Nested(Ops* ops) { return *ops->Add()->mutable_request_txn(); }

TEST(Validate, Range) {
  RangeRequest range;
  EXPECT_EQ(Validate(range), kNoKey);
  range.key = "k";
  EXPECT_TRUE(Validate(range).ok());
  const Status bad = Invalid("etcdserver: invalid sort option");
  for (const int wrong : {-1, 3}) {
    range.sort_order = SortOrder{wrong};
    EXPECT_EQ(Validate(range), bad);
  }
  range.sort_order = SortOrder::kDescend;
  for (const int wrong : {-1, 5}) {
    range.sort_target = SortTarget{wrong};
    EXPECT_EQ(Validate(range), bad);
  }
  range.sort_target = SortTarget::kValue;
  EXPECT_TRUE(Validate(range).ok());
}

TEST(Validate, PutAndDelete) {
  PutRequest put;
  EXPECT_EQ(Validate(put), kNoKey);
  put.key = "k";
  EXPECT_TRUE(Validate(put).ok());
  put.value = "v";
  put.ignore_value = true;
  EXPECT_EQ(Validate(put), Invalid("etcdserver: value is provided"));
  put.value = "";
  EXPECT_TRUE(Validate(put).ok());
  put.lease = 1;
  put.ignore_lease = true;
  EXPECT_EQ(Validate(put), Invalid("etcdserver: lease is provided"));
  EXPECT_EQ(Validate(DeleteRangeRequest{}), kNoKey);
}

TEST(Validate, EveryOperationOfATransactionIsLookedAt) {
  TxnRequest txn;
  EXPECT_TRUE(Check(txn).ok());
  txn.add_failure();
  EXPECT_EQ(Check(txn), Invalid("etcdserver: key not found"));
  txn.mutable_failure(0)->mutable_request_range();
  EXPECT_EQ(Check(txn), kNoKey);
  txn.clear_failure();
  txn.add_compare();
  EXPECT_EQ(Check(txn), kNoKey);
  txn.mutable_compare(0)->set_key("k");
  Put(Nested(Nested(txn.mutable_success()).mutable_failure()).mutable_success(), "");
  EXPECT_EQ(Check(txn), kNoKey);
}

// A simple model of the rule with one-letter keys: deletes of a level, then nested transactions,
// then its puts.
struct Seen {
  std::string puts, deletes;
};
bool Overlaps(const Ops& ops, Seen* seen) {
  const auto holds = [](const std::string& all, char key) { return all.find(key) != all.npos; };
  for (const auto& op : ops) {
    if (!op.has_request_delete_range()) continue;
    const auto& erase = op.request_delete_range();
    const char end =
        erase.range_end().empty() ? static_cast<char>(erase.key()[0] + 1) : erase.range_end()[0];
    for (char key = erase.key()[0]; key < end; ++key) seen->deletes += key;
  }
  for (const auto& op : ops) {
    if (!op.has_request_txn()) continue;
    Seen both[2];
    if (Overlaps(op.request_txn().success(), &both[0])) return true;
    if (Overlaps(op.request_txn().failure(), &both[1])) return true;
    for (const char key : both[0].puts + both[1].puts) {
      if (holds(seen->deletes, key) || holds(seen->puts, key)) return true;
    }
    seen->puts += both[0].puts + both[1].puts;
    seen->deletes += both[0].deletes + both[1].deletes;
  }
  for (const auto& op : ops) {
    if (!op.has_request_put()) continue;
    const char key = op.request_put().key()[0];
    if (holds(seen->deletes, key) || holds(seen->puts, key)) return true;
    seen->puts += key;
  }
  return false;
}

void Fill(Random& random, int depth, Ops* ops) {
  for (uint64_t n = random.Below(3); n > 0; --n) {
    const char key[] = {static_cast<char>('a' + random.Below(12)), '\0'};
    const uint64_t kind = random.Below(depth > 0 ? 4 : 2);
    if (kind == 0) {
      Put(ops, key);
    } else if (kind == 1) {
      const char end[] = {static_cast<char>(key[0] + 1 + random.Below(2)), '\0'};
      Delete(ops, key, random.Chance(0.5) ? end : "");
    } else {
      TxnRequest& nested = Nested(ops);
      Fill(random, depth - 1, nested.mutable_success());
      Fill(random, depth - 1, nested.mutable_failure());
    }
  }
}

TEST(Validate, OverlapsAreThoseThatTheRuleFinds) {
  Random random(1);
  int overlap = 0;
  constexpr int kTries = 20'000;
  for (int i = 0; i < kTries; ++i) {
    TxnRequest txn;
    Fill(random, 4, txn.mutable_success());
    Seen seen;
    const bool overlaps = Overlaps(txn.success(), &seen);
    overlap += overlaps ? 1 : 0;
    ASSERT_EQ(Check(txn), overlaps ? kDuplicate : OkStatus()) << txn.ShortDebugString();
  }
  EXPECT_GT(overlap, kTries / 10);
  EXPECT_LT(overlap, kTries / 10 * 9);
}

TEST(Validate, NestedTransactionsShareTheLimit) {
  TxnRequest txn;
  for (int i = 0; i < 3; ++i) txn.add_compare()->set_key("k");
  EXPECT_TRUE(Check(txn, 3).ok());
  EXPECT_EQ(Check(txn, 2), kTooMany);
  TxnRequest& nested = Nested(txn.mutable_success());
  Put(nested.mutable_failure(), "a");
  Put(nested.mutable_failure(), "b");
  EXPECT_TRUE(Check(txn, 5).ok());
  EXPECT_EQ(Check(txn, 4), kTooMany);
}

TEST(Validate, NoKeyTwice) {
  TxnRequest txn;
  Put(txn.mutable_success(), "a");
  Put(txn.mutable_failure(), "a");  // the other branch
  EXPECT_TRUE(Check(txn).ok());
  Put(txn.mutable_failure(), "a");
  EXPECT_EQ(Check(txn), kDuplicate);
}

TEST(Validate, NoPutOfADeletedKey) {
  const struct {
    const char *key, *put;
    std::string end;
    bool ok;
  } cases[] = {
      {"a", "a", "", false},
      {"a", "b", "", true},
      {"a", "b", "c", false},
      {"a", "c", "c", true},
      {"b", "a", "c", true},
      {"b", "bzzz", "c", false},
      {"c", "b", "a", true},                   // this range is empty
      {"a", "b", std::string("\0", 1), true},  // as in etcd
  };
  for (const auto& c : cases) {
    TxnRequest txn;
    Put(txn.mutable_success(), c.put);
    Delete(txn.mutable_success(), c.key, c.end);
    EXPECT_EQ(Check(txn), c.ok ? OkStatus() : kDuplicate) << c.key << " " << c.end << " " << c.put;
  }
}

TEST(Validate, ManyDeletesThatTouchEachOther) {
  TxnRequest txn;
  Delete(txn.mutable_success(), "m", "n");
  Delete(txn.mutable_success(), "a", "c");
  Delete(txn.mutable_success(), "b", "d");
  Delete(txn.mutable_success(), "d", "e");
  Delete(txn.mutable_success(), "g");
  Delete(txn.mutable_success(), "f", "z");
  for (const auto& [key, ok] :
       {std::pair("A", true), std::pair("a", false), std::pair("cc", false), std::pair("dd", false),
        std::pair("e", true), std::pair("y", false), std::pair("z", true)}) {
    TxnRequest with = txn;
    Put(with.mutable_success(), key);
    EXPECT_EQ(Check(with), ok ? OkStatus() : kDuplicate) << key;
  }
}

TEST(Validate, OverlapsThroughNesting) {
  TxnRequest both_branches;
  TxnRequest& nested = Nested(both_branches.mutable_success());
  Put(nested.mutable_success(), "a");
  Put(nested.mutable_failure(), "a");
  EXPECT_TRUE(Check(both_branches).ok());
  TxnRequest outer_put = both_branches;
  Put(outer_put.mutable_success(), "a");
  EXPECT_EQ(Check(outer_put), kDuplicate);
  TxnRequest sibling = both_branches;
  Put(Nested(sibling.mutable_success()).mutable_success(), "a");
  EXPECT_EQ(Check(sibling), kDuplicate);
  TxnRequest outer_delete = both_branches;
  Delete(outer_delete.mutable_success(), "a", "b");
  EXPECT_EQ(Check(outer_delete), kDuplicate);
  TxnRequest inner_delete;
  Delete(Nested(inner_delete.mutable_success()).mutable_failure(), "a", "b");
  Put(inner_delete.mutable_success(), "aa");
  EXPECT_EQ(Check(inner_delete), kDuplicate);
  // A delete in a later sibling is not compared with earlier puts. etcd checks in the same order.
  TxnRequest later = both_branches;
  Delete(Nested(later.mutable_success()).mutable_success(), "a");
  EXPECT_TRUE(Check(later).ok());
}

}  // namespace
}  // namespace cairn::etcd::validate_test
