// Compares read-only transactions answered in slices with answers made in one step.
#include "src/services/etcd/state/txn/txn_answer.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>

#include "proto/etcd/rpc.pb.h"
#include "src/base/random.h"
#include "src/services/etcd/state/apply_harness.h"
#include "src/services/etcd/state/range/free_in_slices.h"
#include "src/store/mvcc/files/failing_files_harness.h"

namespace cairn::etcd::txn_answer_test {
namespace {

constexpr HeaderBase kHeader{kCluster, kMember, Term(1)};

class TxnAnswerTest : public ::testing::Test {
 protected:
  std::string Oracle(const std::string& bytes, Status* status) {
    TxnRequest request;
    EXPECT_EQ(Parse(bytes, kNoOperationLimit, &request), ParseOutcome::kOk);
    StoreView view(apply_.store());
    std::string answer;
    *status = AppendReadOnlyTxn(view, request, kHeader, &answer).status();
    ranges_ = view.ranges();
    return answer;
  }
  // One step per slice. `between` runs after each slice.
  Result<std::string> InSlices(
      const std::string& bytes, const std::function<void()>& between = [] {}) {
    env::Executor& executor = *apply_.harness().host().process();
    auto answer = TxnAnswer::Open(apply_.store(), executor, bytes, kHeader, budget_);
    if (!answer.ok()) return answer.status();
    Pieces pieces;
    for (;;) {
      TimeSlice slice(executor, slice_);
      const Result<bool> whole = (*answer)->Run(slice, &pieces);
      if (!whole.ok()) return whole.status();
      if (*whole) break;
      between();
    }
    EXPECT_EQ((*answer)->ranges(), ranges_);
    return pieces.Join();
  }
  void Fill() {
    for (int i = 0; i < 600; ++i) {
      apply_.harness().Put(Key(random_.Below(300)), std::string(random_.Below(3000), 'v'));
      if (i == 300) apply_.harness().FlushAll();
    }
  }
  static std::string Key(uint64_t i) { return "k" + std::to_string(i); }
  static std::string End(Random& random) {
    return random.Chance(0.3) ? std::string() : random.Chance(0.5) ? Key(random.Below(300)) : "l";
  }

  etcdserverpb::TxnRequest RandomTxn(int depth) {
    etcdserverpb::TxnRequest txn;
    for (uint64_t n = random_.Below(3); n > 0; --n) {
      auto* compare = txn.add_compare();
      compare->set_key(Key(random_.Below(310)));
      compare->set_range_end(End(random_));
      if (random_.Chance(0.3)) {
        compare->set_target(etcdserverpb::Compare::VALUE);
        compare->set_value("v");
      } else {
        compare->set_target(etcdserverpb::Compare::MOD);
        compare->set_mod_revision(static_cast<int64_t>(random_.Below(600)));
      }
      compare->set_result(static_cast<etcdserverpb::Compare::CompareResult>(random_.Below(4)));
    }
    for (auto* ops : {txn.mutable_success(), txn.mutable_failure()}) {
      for (uint64_t n = random_.Below(4); n > 0; --n) {
        if (depth > 0 && random_.Chance(0.3)) {
          *ops->Add()->mutable_request_txn() = RandomTxn(depth - 1);
          continue;
        }
        auto* range = ops->Add()->mutable_request_range();
        range->set_key(Key(random_.Below(310)));
        range->set_range_end(End(random_));
        if (random_.Chance(0.3)) range->set_limit(static_cast<int64_t>(random_.Below(100)));
        if (random_.Chance(0.2)) range->set_revision(static_cast<int64_t>(random_.Below(700)) - 20);
        if (random_.Chance(0.2)) range->set_count_only(true);
        if (random_.Chance(0.2)) {
          range->set_sort_order(etcdserverpb::RangeRequest::DESCEND);
          range->set_sort_target(etcdserverpb::RangeRequest::VALUE);
        }
      }
    }
    return txn;
  }

  ApplyHarness apply_;
  Random random_{11};
  std::shared_ptr<IndexBudget> budget_ = std::make_shared<IndexBudget>();
  env::Duration slice_{0};
  uint64_t ranges_ = 0;
};

TEST_F(TxnAnswerTest, IsWhatOneGoGives) {
  Fill();
  int refused = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::string bytes = RandomTxn(3).SerializeAsString();
    slice_ = random_.Chance(0.5) ? env::Duration(0) : env::seconds(1);
    Status status;
    const std::string expected = Oracle(bytes, &status);
    const Result<std::string> answer = InSlices(bytes);
    ASSERT_EQ(answer.status(), status) << "request " << i;
    if (status.ok()) {
      ASSERT_EQ(*answer, expected) << "request " << i;
    } else {
      ++refused;
    }
    ASSERT_EQ(budget_->used, 0u);
  }
  EXPECT_GT(refused, 20);
  EXPECT_LT(refused, 500);
}

// All conditions and ranges must see the same revision, even if there are writes and compactions
// between the slices.
TEST_F(TxnAnswerTest, StaysAtItsRevision) {
  Fill();
  etcdserverpb::TxnRequest txn;
  auto* compare = txn.add_compare();
  compare->set_key("k");
  compare->set_range_end("l");
  compare->set_target(etcdserverpb::Compare::MOD);
  compare->set_result(etcdserverpb::Compare::LESS);
  compare->set_mod_revision(apply_.store().revision() + 1);
  for (const int64_t revision : {int64_t{0}, apply_.store().revision() - 100, int64_t{0}}) {
    auto* range = txn.add_success()->mutable_request_range();
    range->set_key("k");
    range->set_range_end("l");
    range->set_revision(revision);
  }
  const std::string bytes = txn.SerializeAsString();
  Status status;
  const std::string expected = Oracle(bytes, &status);
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_GT(expected.size(), size_t{600} << 10);
  int writes = 0;
  const Result<std::string> answer = InSlices(bytes, [&] {
    apply_.harness().Put(Key(static_cast<uint64_t>(++writes) % 300), "later");
    if (writes % 10 == 0) {
      etcdserverpb::CompactionRequest compact;
      compact.set_revision(apply_.store().revision());
      ASSERT_TRUE(
          apply_.Apply<etcdserverpb::CompactionResponse>(command::Kind::kCompact, compact).ok());
    }
  });
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(*answer, expected);
  EXPECT_GT(writes, 30);
}

// Applies a request that deletes keys and shows them, and opens the unfinished answer.
template <class Request>
std::unique_ptr<TxnAnswer> OpenAfterEntry(ApplyHarness& h, command::Kind kind,
                                          const Request& request,
                                          size_t budget = IndexBudget().limit) {
  std::string command;
  command::Encode(kind, request.SerializeAsString(), &command);
  apply::Applier::Reply reply = h.applier().Apply(h.harness().next(), command, true);
  while (!reply.has_value()) reply = h.applier().Continue();
  EXPECT_TRUE(reply->ok()) << reply->status();
  std::unique_ptr<LateTxn> late = h.machine().TakeLateTxn();
  EXPECT_NE(late, nullptr);
  auto answer = TxnAnswer::Open(h.store(), *h.harness().host().process(), std::move(*late),
                                std::make_shared<IndexBudget>(budget));
  EXPECT_TRUE(answer.ok()) << answer.status();
  return *std::move(answer);
}

etcdserverpb::DeleteRangeRequest DeleteAndShow() {
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k");
  erase.set_range_end("l");
  erase.set_prev_kv(true);
  return erase;
}

// Others write, compact and flush between the slices.
TEST_F(TxnAnswerTest, DeletedKeysAreShownAsTheyWere) {
  for (const bool in_txn : {false, true}) {
    SCOPED_TRACE(in_txn);
    Fill();
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    range.set_range_end("l");
    const auto before = apply_.Range(range);
    ASSERT_TRUE(before.ok());
    ASSERT_GT(before->count(), 200);
    etcdserverpb::TxnRequest txn;
    txn.add_success()->mutable_request_put()->set_key("a");
    *txn.add_success()->mutable_request_delete_range() = DeleteAndShow();
    const auto answer = in_txn
                            ? OpenAfterEntry(apply_, command::Kind::kTxn, txn)
                            : OpenAfterEntry(apply_, command::Kind::kDeleteRange, DeleteAndShow());
    const int64_t revision = apply_.store().revision();
    Pieces pieces;
    int slices = 1;
    for (;; ++slices) {
      TimeSlice slice(*apply_.harness().host().process(), env::Duration(0));
      const Result<bool> whole = answer->Run(slice, &pieces);
      ASSERT_TRUE(whole.ok()) << whole.status();
      if (*whole) break;
      apply_.harness().Put(Key(static_cast<uint64_t>(slices)), "later");
      apply_.harness().Compact(apply_.store().revision());
      apply_.harness().FlushAll();
      apply_.store().RemoveHidden();
      apply_.harness().world().RunFor(env::milliseconds(10));
    }
    EXPECT_GT(slices, 5);
    etcdserverpb::DeleteRangeResponse shown;
    if (in_txn) {
      const auto all = ApplyHarness::Parsed<etcdserverpb::TxnResponse>(pieces.Join());
      ASSERT_EQ(all.responses_size(), 2);
      shown = all.responses(1).response_delete_range();
    } else {
      shown = ApplyHarness::Parsed<etcdserverpb::DeleteRangeResponse>(pieces.Join());
    }
    EXPECT_EQ(shown.header().revision(), revision);
    EXPECT_EQ(shown.deleted(), before->count());
    ASSERT_EQ(shown.prev_kvs_size(), before->kvs_size());
    for (int i = 0; i < shown.prev_kvs_size(); ++i) {
      ASSERT_EQ(shown.prev_kvs(i).SerializeAsString(), before->kvs(i).SerializeAsString());
    }
  }
}

TEST(LateDeletion, AnErrorOfTheFilesEndsTheAnswer) {
  Status error;
  ApplyHarness h(1, {}, [&error](std::unique_ptr<mvcc::SortedFiles> files) {
    return std::make_unique<mvcc::FailingFiles>(std::move(files), &error);
  });
  for (int i = 0; i < 300; ++i) h.harness().Put("k" + std::to_string(i), "v");
  h.harness().FlushAll();
  const auto answer = OpenAfterEntry(h, command::Kind::kDeleteRange, DeleteAndShow());
  Pieces pieces;
  env::Executor& executor = *h.harness().host().process();
  for (int i = 0; i < 2; ++i) {
    TimeSlice slice(executor, env::Duration(0));
    ASSERT_FALSE(answer->Run(slice, &pieces).value());
  }
  error = Status(StatusCode::kInternal, "the disk is gone");
  TimeSlice slice(executor, env::Duration(0));
  EXPECT_EQ(answer->Run(slice, &pieces).status(), error);
}

// Each response shows 20 keys, one of which the transaction has changed before. The budget suffices
// for the changes of these keys, but not for the 300 deleted ones.
TEST(LateDeletion, NeedsMemoryOnlyForChangesThatItShows) {
  ApplyHarness h;
  for (int i = 0; i < 300; ++i) h.harness().Put("a" + std::to_string(i), "v");
  for (int i = 10; i < 30; ++i) {
    for (const char* prefix : {"b", "c"}) h.harness().Put(prefix + std::to_string(i), "v");
  }
  etcdserverpb::TxnRequest txn;
  const auto erase = [](etcdserverpb::TxnRequest* to, const char* from, const char* end) {
    auto* op = to->add_success()->mutable_request_delete_range();
    op->set_key(from);
    op->set_range_end(end);
    return op;
  };
  const auto put = [](etcdserverpb::TxnRequest* to, const char* key) {
    auto* op = to->add_success()->mutable_request_put();
    op->set_key(key);
    op->set_value("new");
  };
  put(&txn, "c15");
  auto* range = txn.add_success()->mutable_request_range();
  range->set_key("c");
  range->set_range_end("d");
  erase(&txn, "a", "b");
  erase(&txn, "c", "d");  // nothing reads this range again
  auto* nested = txn.add_success()->mutable_request_txn();
  put(nested, "b15");
  erase(nested, "b", "c")->set_prev_kv(true);
  put(&txn, "z");
  const auto answer = OpenAfterEntry(h, command::Kind::kTxn, txn, /*budget=*/400);
  Pieces pieces;
  TimeSlice slice(*h.harness().host().process(), env::seconds(1));
  const Result<bool> whole = answer->Run(slice, &pieces);
  ASSERT_TRUE(whole.ok()) << whole.status();
  ASSERT_TRUE(*whole);
  const auto all = ApplyHarness::Parsed<etcdserverpb::TxnResponse>(pieces.Join());
  ASSERT_EQ(all.responses_size(), 6);
  EXPECT_EQ(all.responses(2).response_delete_range().deleted(), 300);
  const auto& read = all.responses(1).response_range().kvs();
  const auto& erased =
      all.responses(4).response_txn().responses(1).response_delete_range().prev_kvs();
  for (const auto* shown : {&read, &erased}) {
    ASSERT_EQ(shown->size(), 20);
    for (int i = 0; i < 20; ++i) EXPECT_EQ(shown->Get(i).value(), i == 5 ? "new" : "v");
  }
}

// Responses that are not in the answer yet count from the start, and only once.
TEST_F(TxnAnswerTest, TellsWhatItHolds) {
  apply_.harness().Put("k", "v");
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 2; ++i) txn.add_success()->mutable_request_range()->set_key("k");
  LateTxn late;
  late.header = kHeader;
  late.request = txn.SerializeAsString();
  late.path = {true};
  for (int i = 0; i < 2; ++i) late.responses.push_back({.bytes = std::string(100'000, 'r')});
  env::Executor& executor = *apply_.harness().host().process();
  auto answer = TxnAnswer::Open(apply_.store(), executor, std::move(late), budget_);
  ASSERT_TRUE(answer.ok());
  const size_t request = txn.ByteSizeLong();
  EXPECT_EQ((*answer)->held_bytes(), request + 200'000);
  Pieces pieces;
  for (bool whole = false; !whole;) {
    TimeSlice slice(executor, env::Duration(0));
    whole = (*answer)->Run(slice, &pieces).value();
    const size_t held = (*answer)->held_bytes() - request + pieces.bytes();
    EXPECT_GE(held, 200'000u);
    EXPECT_LT(held, 200'100u);
  }
  EXPECT_EQ((*answer)->held_bytes(), request);
}

TEST_F(TxnAnswerTest, ManyChangesAreNotLetGoInOneTurn) {
  const auto held = std::make_shared<int>();
  std::map<int, std::shared_ptr<int>> many;
  for (int i = 0; i < 10'000; ++i) many.emplace(i, held);
  FreeInSlices(*apply_.harness().host().process(), std::move(many));
  EXPECT_EQ(held.use_count(), 8001);
  apply_.harness().world().RunFor(env::milliseconds(1));
  EXPECT_EQ(held.use_count(), 1);
}

TEST_F(TxnAnswerTest, OnlyRangesNeedSlices) {
  const auto reads_ranges = [](const etcdserverpb::TxnRequest& txn) {
    const std::string bytes = txn.SerializeAsString();
    TxnRequest request;
    EXPECT_EQ(Parse(bytes, kNoOperationLimit, &request), ParseOutcome::kOk);
    return ReadsRanges(request);
  };
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("a");
  txn.add_success()->mutable_request_range()->set_key("a");
  auto* nested = txn.add_failure()->mutable_request_txn();
  nested->add_success()->mutable_request_range()->set_key("a");
  EXPECT_FALSE(reads_ranges(txn));
  nested->mutable_success(0)->mutable_request_range()->set_range_end("b");
  EXPECT_TRUE(reads_ranges(txn));
  txn.clear_failure();
  txn.mutable_compare(0)->set_range_end("b");
  EXPECT_TRUE(reads_ranges(txn));
}

}  // namespace
}  // namespace cairn::etcd::txn_answer_test
