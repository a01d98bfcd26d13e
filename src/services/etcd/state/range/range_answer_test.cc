// Compares answers made in slices with answers made in one step.
#include "src/services/etcd/state/range/range_answer.h"

#include <gmock/gmock.h>

#include <functional>

#include "src/base/random.h"
#include "src/services/etcd/state/apply_harness.h"

namespace cairn::etcd::range_answer_test {
namespace {

constexpr HeaderBase kHeader{kCluster, kMember, Term(1)};

class RangeAnswerTest : public ::testing::Test {
 protected:
  // One step per slice, as if each step took a whole turn.
  TimeSlice NewSlice() { return TimeSlice(*apply_.harness().host().process(), slice_); }

  std::string Oracle(const RangeRequest& request) {
    StoreView view(apply_.store());
    std::string answer;
    const Status status = AppendRange(view, request, kHeader, &answer).status();
    EXPECT_TRUE(status.ok()) << status;
    return answer;
  }
  std::unique_ptr<RangeAnswer> Open(const RangeRequest& request) {
    auto answer = RangeAnswer::Open(apply_.store(), *apply_.harness().host().process(), request,
                                    kHeader, limits_, budget_);
    EXPECT_TRUE(answer.ok()) << answer.status();
    return answer.ok() ? *std::move(answer) : nullptr;
  }
  // `between` runs after each slice.
  std::string Whole(
      RangeAnswer& answer, const std::function<void()>& between = [] {}) {
    for (;;) {
      TimeSlice slice = NewSlice();
      const Result<bool> done = answer.Measure(slice);
      EXPECT_TRUE(done.ok()) << done.status();
      if (!done.ok() || *done) break;
      between();
    }
    const uint64_t size = answer.size();
    std::string text;
    if (answer.whole() && take_whole_) {
      text = answer.TakeWhole();
    } else {
      for (;;) {
        TimeSlice slice = NewSlice();
        std::string piece;
        const Result<bool> done = answer.Next(slice, piece_bytes_, &piece);
        EXPECT_TRUE(done.ok()) << done.status();
        // The limit may be exceeded by one step.
        EXPECT_LE(piece.size(), piece_bytes_ + 30'000);
        text += piece;
        if (!done.ok() || *done) break;
        between();
      }
    }
    EXPECT_EQ(text.size(), size);
    return text;
  }
  // Merges the messages of RangeStream in the same way as protobuf.
  std::string Streamed(RangeAnswer& answer) {
    etcdserverpb::RangeStreamResponse merged;
    for (bool last = false; !last;) {
      TimeSlice slice = NewSlice();
      std::string message;
      const Result<bool> done = answer.NextMessage(slice, piece_bytes_, &message);
      EXPECT_TRUE(done.ok()) << done.status();
      if (!done.ok()) break;
      last = *done;
      if (message.empty()) continue;
      etcdserverpb::RangeStreamResponse parsed;
      EXPECT_TRUE(parsed.ParseFromString(message));
      EXPECT_EQ(parsed.range_response().has_header(), last);
      merged.MergeFrom(parsed);
    }
    return merged.range_response().SerializeAsString();
  }

  ApplyHarness apply_;
  RangeLimits limits_;
  std::shared_ptr<IndexBudget> budget_ = std::make_shared<IndexBudget>();
  env::Duration slice_{0};
  size_t piece_bytes_ = 1000;
  bool take_whole_ = true;
};

TEST_F(RangeAnswerTest, IsWhatOneGoGives) {
  Random random(7);
  mvcc::WriteTxn& grant = apply_.store().Begin(apply_.harness().next());
  ASSERT_TRUE(apply_.lessor().Grant(grant, 1, 60).ok());
  grant.Commit();
  const auto key = [&] { return "k" + std::to_string(random.Below(300)); };
  for (int i = 0; i < 1500; ++i) {
    if (random.Chance(0.1)) {
      apply_.harness().Delete(key());
    } else {
      apply_.harness().Put(key(), std::string(random.Below(100), static_cast<char>('a' + i % 5)),
                           static_cast<int64_t>(random.Below(2)));
    }
    if (i == 700) apply_.harness().FlushAll();
  }
  for (int i = 0; i < 2000; ++i) {
    const std::string from = random.Chance(0.3) ? std::string("\0", 1) : key(), to = key();
    const auto revision = [&] {
      return random.Chance(0.7) ? 0 : static_cast<int64_t>(random.Below(1200));
    };
    RangeRequest request;
    request.key = from;
    request.range_end = random.Chance(0.5) ? std::string_view("\0", 1) : to;
    if (random.Chance(0.1)) request.range_end = {};
    if (random.Chance(0.5)) request.limit = static_cast<int64_t>(random.Below(200));
    if (random.Chance(0.3)) request.revision = static_cast<int64_t>(random.Between(1, 1300));
    if (random.Chance(0.4)) {
      request.sort_order = static_cast<SortOrder>(random.Below(3));
      request.sort_target = static_cast<SortTarget>(random.Below(5));
    }
    request.keys_only = random.Chance(0.2);
    request.count_only = random.Chance(0.1);
    if (random.Chance(0.3)) {
      request.min_mod_revision = revision();
      request.max_mod_revision = revision();
      request.min_create_revision = revision();
      request.max_create_revision = revision();
    }
    static constexpr size_t kWhole[] = {0, 500, 5'000, 1 << 20};
    limits_.whole_bytes = kWhole[random.Below(4)];
    static constexpr size_t kIndex[] = {1'000, 10'000, 1 << 20};
    limits_.index_bytes = kIndex[random.Below(3)];
    piece_bytes_ = random.Between(1, 3000);
    slice_ = random.Chance(0.5) ? env::Duration(0) : env::seconds(1);
    take_whole_ = random.Chance(0.7);
    const std::string expected = Oracle(request);
    if (auto answer = Open(request); answer != nullptr) {
      ASSERT_EQ(Whole(*answer), expected) << "request " << i;
    }
    if (auto answer = Open(request); answer != nullptr) {
      ASSERT_EQ(Streamed(*answer), expected) << "request " << i;
    }
    ASSERT_EQ(budget_->used, 0u);
  }
}

TEST_F(RangeAnswerTest, ReverseKeyOrderCrossesBlocks) {
  for (int i = 0; i < 100; ++i) {
    apply_.harness().Put("k" + std::to_string(i), std::string(8'000, 'v'));
  }
  RangeRequest request;
  request.key = "k";
  request.range_end = "l";
  request.sort_order = SortOrder::kDescend;
  const std::string expected = Oracle(request);
  EXPECT_TRUE(Whole(*Open(request)) == expected);
  EXPECT_TRUE(Streamed(*Open(request)) == expected);
  EXPECT_EQ(budget_->used, 0u);
}

TEST_F(RangeAnswerTest, StaysAtItsRevision) {
  for (int i = 0; i < 200; ++i) {
    apply_.harness().Put("k" + std::to_string(i), std::string(50, 'v'));
  }
  limits_.whole_bytes = 500;
  for (const SortTarget target : {SortTarget::kKey, SortTarget::kMod, SortTarget::kValue}) {
    RangeRequest request;
    request.key = "k";
    request.range_end = "l";
    request.sort_target = target;
    request.sort_order = SortOrder::kDescend;
    const std::string expected = Oracle(request);
    auto answer = Open(request);
    int n = 0;
    EXPECT_EQ(Whole(*answer,
                    [&] {
                      ++n;
                      apply_.harness().Put("k" + std::to_string(n % 250), "changed");
                      apply_.harness().Delete("k" + std::to_string((7 * n) % 200));
                      if (n % 20 == 0) apply_.harness().FlushAll();
                    }),
              expected);
    EXPECT_GT(n, 10);
  }
}

// For any order and number of keys, the memory must be bounded and the answer the same.
TEST_F(RangeAnswerTest, AnIndexHoldsNoMoreThanItMay) {
  for (int i = 0; i < 1000; ++i) {
    apply_.harness().Put("k" + std::to_string((7 * i) % 1000), "v" + std::to_string(i));
  }
  limits_ = {.whole_bytes = 500, .index_bytes = 10'000};
  RangeRequest request;
  request.key = "k";
  request.range_end = "l";
  request.sort_order = SortOrder::kDescend;
  for (const SortTarget target : {SortTarget::kKey, SortTarget::kMod, SortTarget::kValue}) {
    request.sort_target = target;
    for (const int64_t limit : {0, 20, 900}) {
      request.limit = limit;
      size_t most_used = 0;
      auto answer = Open(request);
      EXPECT_EQ(Whole(*answer, [&] { most_used = std::max(most_used, budget_->used.load()); }),
                Oracle(request));
      EXPECT_GT(most_used, 0u);
      EXPECT_LE(most_used, limits_.index_bytes);
    }
  }
}

TEST_F(RangeAnswerTest, WhereOthersHaveAllMemoryNothingIsSorted) {
  for (int i = 0; i < 200; ++i) apply_.harness().Put("k" + std::to_string(i), "v");
  RangeRequest request;
  request.key = "k";
  request.range_end = "l";
  request.sort_target = SortTarget::kMod;
  BudgetShare others(budget_);
  ASSERT_TRUE(others.Take(budget_->limit - 5'000));
  const size_t used = budget_->used;
  auto answer = Open(request);
  Result<bool> done = false;
  while (done.ok() && !*done) {
    TimeSlice slice = NewSlice();
    done = answer->Measure(slice);
  }
  EXPECT_EQ(done.status().code(), StatusCode::kResourceExhausted);
  answer.reset();
  EXPECT_EQ(budget_->used, used);
}

TEST_F(RangeAnswerTest, RevisionsThatAreNotThere) {
  apply_.harness().Put("k", "v");
  RangeRequest request;
  request.key = "k";
  request.range_end = "l";
  request.revision = 3;
  EXPECT_EQ(RangeAnswer::Open(apply_.store(), *apply_.harness().host().process(), request, kHeader,
                              limits_, budget_)
                .status(),
            Status(StatusCode::kOutOfRange, Reason::kFutureRevision,
                   "required revision is a future revision"));
}

}  // namespace
}  // namespace cairn::etcd::range_answer_test
