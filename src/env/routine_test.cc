#include "src/env/routine.h"

#include <gtest/gtest.h>

#include <functional>
#include <vector>

namespace cairn::env::routine_test {
namespace {

using Callbacks = std::vector<std::function<void(int)>>;

Routine<int> Ask(Callbacks* asked) {
  const Future<int> answer;
  asked->emplace_back(answer.Setter());
  co_return co_await answer;
}

Routine<int> Add(Callbacks* asked, std::shared_ptr<int> /*held*/ = nullptr) {
  const int first = co_await Ask(asked);
  const int second = co_await Ask(asked);
  co_return first + second;
}

TEST(RoutineTest, ItStartsWhenToldAndGoesOnInsideTheFirstCallOfEachCallback) {
  Callbacks asked;
  asked.reserve(2);
  Routine<int> sum = Add(&asked);
  EXPECT_TRUE(asked.empty());
  bool ended = false;
  sum.Start([&] { ended = true; });
  asked[0](1);
  asked[0](100);
  EXPECT_FALSE(ended || sum.done());
  asked[1](2);
  EXPECT_TRUE(ended);
  EXPECT_EQ(sum.result(), 3);
}

TEST(RoutineTest, DestroyingItFreesWhatItHoldsAndALateCallbackDoesNothing) {
  Callbacks asked;
  const auto held = std::make_shared<int>();
  std::optional<Routine<int>> sum = Add(&asked, held);
  sum->Start([] { ADD_FAILURE(); });
  sum.reset();
  EXPECT_EQ(held.use_count(), 1);
  asked[0](1);
  EXPECT_EQ(asked.size(), 1u);
}

Routine<int> AnswerAtOnce() {
  const Future<int> answer;
  answer.Setter()(1);
  co_return co_await answer;
}

Routine<int> Count(int times) {
  int sum = 0;
  for (int i = 0; i < times; ++i) sum += co_await AnswerAtOnce();
  co_return sum;
}

TEST(RoutineTest, ManyWaitsThatAreOverAtOnceDoNotFillTheStack) {
  Routine<int> count = Count(300'000);
  count.Start();
  EXPECT_EQ(count.result(), 300'000);
}

Routine<int> AskBoth(Callbacks* asked) {
  Routine<int> first = Ask(asked), second = Ask(asked);
  first.Start();
  second.Start();
  const int tens = co_await first;
  const int ones = co_await second;
  co_return 10 * tens + ones;
}

TEST(RoutineTest, RoutinesThatRunSideBySideMayEndInAnyOrder) {
  Callbacks asked;
  Routine<int> both = AskBoth(&asked);
  both.Start();
  asked[1](2);
  asked[0](1);
  EXPECT_EQ(both.result(), 12);
}

Routine<> AskAndDrop(Callbacks* asked) { co_await Ask(asked); }

Routine<> TwoAtATime(Callbacks* asked) {
  RoutineSet<int> running;
  for (const int key : {1, 1, 2, 3}) {
    while (running.size() >= 2) co_await running.OneEnded();
    running.Start(key, AskAndDrop(asked));
  }
  co_await running.AllEnded();
}

TEST(RoutineTest, ASetRunsOneForEachKeyAndItsOwnerMayEndWithTheLast) {
  Callbacks asked;
  asked.reserve(3);
  std::optional<Routine<>> all = TwoAtATime(&asked);
  all->Start([&] { all.reset(); });
  EXPECT_EQ(asked.size(), 2u);
  asked[1](0);
  ASSERT_EQ(asked.size(), 3u);
  asked[2](0);
  EXPECT_TRUE(all.has_value());
  asked[0](0);
  EXPECT_FALSE(all.has_value());
}

}  // namespace
}  // namespace cairn::env::routine_test
