#include "src/services/volumes/api/writer_queue.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace cairn::volumes::writer_queue_test {
namespace {

class WriterQueueTest : public testing::Test {
 protected:
  // Sessions are letters.
  void Acquire(char session, uint64_t tag, bool blocking = true) {
    queue_.Acquire({static_cast<uint64_t>(session), tag}, blocking, early_, now_,
                   [this, session](WriterQueue::Place place) {
                     told_ += {session, "+?-"[static_cast<size_t>(place)]};
                   });
  }
  void TickAfter(int seconds) { queue_.Tick(now_ = now_ + env::seconds(seconds)); }
  // "a+" holds, "a?" waits, "a-" is outdated.
  std::string Told() { return std::exchange(told_, {}); }

  WriterQueue queue_{env::seconds(10)};
  env::Time now_;
  std::string told_;
  bool early_ = false;
};

TEST_F(WriterQueueTest, GrantsInOrderAndKeepsPlaces) {
  Acquire('a', 1);
  Acquire('b', 1, /*blocking=*/false);
  Acquire('c', 1);
  Acquire('b', 2);
  Acquire('a', 2);
  EXPECT_EQ(Told(), "a+b?a+");
  queue_.Release({'a', 3}, now_);
  Acquire('a', 4);
  queue_.Release({'b', 3}, now_);
  EXPECT_EQ(Told(), "b+c+");
}

TEST_F(WriterQueueTest, IgnoresLateMessages) {
  queue_.Release({'a', 2}, now_);
  Acquire('a', 1);
  queue_.Hear({'a', 1}, now_);
  Acquire('b', 5);
  queue_.Release({'b', 4}, now_);
  Acquire('b', 3);
  Acquire('c', 1);
  EXPECT_EQ(Told(), "a-b+b-");
}

TEST_F(WriterQueueTest, DropsSilentWriters) {
  Acquire('a', 1);
  Acquire('b', 1, /*blocking=*/false);
  TickAfter(9);
  queue_.Hear({'a', 1}, now_);
  Acquire('c', 1);
  TickAfter(9);
  Acquire('c', 1);
  EXPECT_EQ(Told(), "a+b?c?");
  TickAfter(1);
  EXPECT_EQ(Told(), "c+");
}

TEST_F(WriterQueueTest, TakesAHolderBackAndWaitsForAnUpload) {
  queue_.Hear({'a', 1}, now_);
  Acquire('b', 1);
  queue_.SetGate(WriterQueue::Gate::kClosed, now_);
  queue_.Release({'a', 2}, now_);
  EXPECT_EQ(Told(), "");
  queue_.SetGate(WriterQueue::Gate::kOpen, now_);
  EXPECT_EQ(Told(), "b+");
}

TEST_F(WriterQueueTest, TellsNothingUntilTheHolderHasReportedOrItsGraceIsOver) {
  queue_.Doubt(now_ + env::seconds(3));
  Acquire('b', 1, /*blocking=*/false);
  Acquire('b', 1, /*blocking=*/false);
  TickAfter(1);
  queue_.Hear({'a', 1}, now_);
  EXPECT_EQ(Told(), "");
  TickAfter(1);
  EXPECT_EQ(Told(), "b?");
  queue_.Clear();
  queue_.Doubt(now_ + env::seconds(3));
  Acquire('b', 1);
  TickAfter(3);
  EXPECT_EQ(Told(), "b+");
}

TEST_F(WriterQueueTest, NoEarlyWriterOvertakesOneThatNeedsDurableCommits) {
  queue_.SetGate(WriterQueue::Gate::kOnlyEarly, now_);
  for (const char session : {'a', 'b', 'c'}) {
    early_ = session != 'b';
    Acquire(session, 1);
  }
  queue_.Release({'a', 2}, now_);
  EXPECT_EQ(Told(), "a+");
  queue_.SetGate(WriterQueue::Gate::kOpen, now_);
  EXPECT_EQ(Told(), "b+");
}

TEST_F(WriterQueueTest, TellsOneWriterToWait) {
  for (const char session : {'a', 'b', 'c'}) Acquire(session, 2);
  queue_.TellToWait({'a', 2}, now_);
  queue_.TellToWait({'b', 1}, now_);
  queue_.TellToWait({'c', 2}, now_);
  EXPECT_EQ(Told(), "a+c?");
}

TEST_F(WriterQueueTest, OneWritersCommitDoesNotEndADoubtAboutAll) {
  queue_.DoubtAll(now_ + env::seconds(3));
  Acquire('c', 1);
  queue_.Hear({'a', 1}, now_);
  queue_.Release({'a', 2}, now_);
  queue_.EndDoubt(now_);
  queue_.Hear({'b', 1}, now_);
  queue_.EndAllDoubt(now_);
  EXPECT_EQ(Told(), "");
  queue_.Release({'b', 2}, now_);
  EXPECT_EQ(Told(), "c+");
}

TEST_F(WriterQueueTest, AHolderMayComeBackOnAnotherStream) {
  Acquire('a', 1);
  Acquire('b', 1);
  queue_.Close({'a', 1}, env::seconds(3), now_);
  TickAfter(2);
  queue_.Hear({'a', 2}, now_);
  TickAfter(2);
  EXPECT_EQ(Told(), "a+b?");
  Acquire('b', 1);
  queue_.Close({'a', 2}, env::seconds(3), now_);
  queue_.Hear({'a', 2}, now_);  // from the closed stream
  TickAfter(3);
  EXPECT_EQ(Told(), "b+");
}

}  // namespace
}  // namespace cairn::volumes::writer_queue_test
