#include "src/env/posix/loop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "src/env/posix/signals.h"
#include "src/env/posix/test_loop.h"
#include "src/env/posix/timers.h"

namespace cairn::env::posix::loop_test {
namespace {

using testing::ElementsAre;

TEST(TimerQueueTest, AgreesWithAnOrderedMap) {
  TimerQueue queue;
  std::map<std::pair<Time, uint64_t>, TimerId> twin;
  Random random(7);
  std::vector<uint64_t> ran;
  for (int step = 0; step < 20'000; ++step) {
    const uint64_t what = random.Below(10);
    if (what < 5) {
      const Time at{Duration(static_cast<int64_t>(random.Below(50)))};
      const uint64_t sequence = queue.next_sequence();
      twin[{at, sequence}] = queue.Add(at, [&ran, sequence] { ran.push_back(sequence); });
    } else if (what < 8 && !twin.empty()) {
      auto victim = twin.begin();
      std::advance(victim, static_cast<long>(random.Below(twin.size())));
      EXPECT_TRUE(queue.Cancel(victim->second));
      EXPECT_FALSE(queue.Cancel(victim->second));
      twin.erase(victim);
    } else if (!twin.empty()) {
      const auto first = twin.begin();
      ASSERT_EQ(queue.Next(), first->first.first);
      Task task = queue.PopDue(first->first.first, queue.next_sequence());
      ASSERT_TRUE(task);
      task();
      EXPECT_EQ(ran.back(), first->first.second);
      EXPECT_FALSE(queue.Cancel(first->second));
      twin.erase(first);
    }
    ASSERT_EQ(queue.size(), twin.size());
  }
}

TEST(TimerQueueTest, GivesOnlyWhatIsDueAndOldEnough) {
  TimerQueue queue;
  const Time t{Duration(5)};
  queue.Add(t, [] {});
  const uint64_t limit = queue.next_sequence();
  queue.Add(t, [] {});
  EXPECT_FALSE(queue.PopDue(Time{Duration(4)}, limit));
  EXPECT_TRUE(queue.PopDue(t, limit));
  EXPECT_FALSE(queue.PopDue(t, limit));
  EXPECT_EQ(queue.size(), 1u);
}

TEST(LoopTest, TimersRunInOrderOfTimeThenOfScheduling) {
  Loop loop;
  std::string order;
  const Time start = loop.Now();
  loop.Schedule(start + milliseconds(3), [&] { order += 'c'; });
  loop.Schedule(start + milliseconds(1), [&] { order += 'a'; });
  loop.Schedule(start + milliseconds(1), [&] { order += 'b'; });
  EXPECT_TRUE(TurnUntil(loop, [&] { return order.size() == 3; }));
  EXPECT_EQ(order, "abc");
  EXPECT_GE(loop.Now(), start + milliseconds(3));
}

TEST(LoopTest, TimerThatIsDueDoesNotRunInsideSchedule) {
  Loop loop;
  int runs = 0;
  loop.Schedule(loop.Now() - seconds(1), [&] { ++runs; });
  EXPECT_EQ(runs, 0);
  loop.RunTurn(Duration(0));
  EXPECT_EQ(runs, 1);
}

TEST(LoopTest, TimerThatSchedulesItselfAtOnceLetsTheTurnEnd) {
  Loop loop;
  int runs = 0;
  Task* again = nullptr;
  Task body = [&] {
    ++runs;
    loop.Schedule(loop.Now(), [&] { (*again)(); });
  };
  again = &body;
  loop.Schedule(loop.Now(), [&] { body(); });
  loop.RunTurn(Duration(0));
  EXPECT_EQ(runs, 1);
  loop.RunTurn(Duration(0));
  EXPECT_EQ(runs, 2);
}

TEST(LoopTest, CancelledTimerDoesNotRun) {
  Loop loop;
  bool ran = false;
  const TimerId id = loop.Schedule(loop.Now(), [&] { ran = true; });
  EXPECT_TRUE(loop.Cancel(id));
  EXPECT_FALSE(loop.Cancel(id));
  EXPECT_FALSE(loop.Cancel(TimerId{}));
  loop.RunTurn(Duration(0));
  EXPECT_FALSE(ran);
}

TEST(LoopTest, ATimerMayCancelAnotherOneDueAtTheSameTime) {
  Loop loop;
  bool ran = false;
  TimerId second;
  loop.Schedule(loop.Now(), [&] { EXPECT_TRUE(loop.Cancel(second)); });
  second = loop.Schedule(loop.Now(), [&] { ran = true; });
  loop.RunTurn(Duration(0));
  loop.RunTurn(Duration(0));
  EXPECT_FALSE(ran);
}

TEST(LoopTest, TurnEndTasksRunInOrderAndInTheTurnThatAskedForThem) {
  Loop loop;
  std::string order;
  loop.Post([&] {
    order += 'p';
    loop.AtTurnEnd([&] {
      order += '1';
      loop.AtTurnEnd([&] { order += '3'; });
    });
    loop.AtTurnEnd([&] { order += '2'; });
  });
  loop.Post([&] { order += 'q'; });
  loop.RunTurn(Duration(0));
  EXPECT_EQ(order, "pq123");
}

TEST(LoopTest, PostInsideATurnRunsInALaterOne) {
  Loop loop;
  int runs = 0;
  loop.Schedule(loop.Now(), [&] { loop.Post([&] { ++runs; }); });
  loop.RunTurn(Duration(0));
  EXPECT_EQ(runs, 0);
  loop.RunTurn(Duration::max());  // does not sleep, because a task is waiting
  EXPECT_EQ(runs, 1);
}

TEST(LoopTest, TurnTaskRunsOnceATurnHoweverOftenAsked) {
  Loop loop;
  int runs = 0;
  auto task = std::make_unique<TurnTask>(loop, [&] { ++runs; });
  loop.Post([&] {
    task->Request();
    task->Request();
  });
  loop.RunTurn(Duration(0));
  EXPECT_EQ(runs, 1);
  loop.Post([&] {
    task->Request();
    task.reset();
  });
  loop.RunTurn(Duration(0));
  EXPECT_EQ(runs, 1);
}

TEST(LoopTest, PostsOfManyThreadsAllArriveInTheOrderOfEach) {
  Loop loop;
  constexpr int kThreads = 4;
  constexpr int kPosts = 20'000;
  std::vector<int> seen(kThreads, 0);
  bool ordered = true;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&loop, &seen, &ordered, t] {
      for (int i = 0; i < kPosts; ++i) {
        loop.Post([&seen, &ordered, t, i] { ordered = ordered && seen[t]++ == i; });
      }
    });
  }
  EXPECT_TRUE(TurnUntil(loop, [&] {
    for (const int s : seen) {
      if (s < kPosts) return false;
    }
    return true;
  }));
  for (std::thread& t : threads) t.join();
  EXPECT_TRUE(ordered);
}

TEST(LoopTest, PostWakesASleepingLoop) {
  // Each task is posted only after the previous one ran, so the loop goes to sleep every time.
  Loop loop;
  constexpr int kRounds = 2'000;
  std::atomic<int> ran{0};
  std::thread poster([&] {
    for (int i = 0; i < kRounds; ++i) {
      while (ran.load() < i) std::this_thread::yield();
      loop.Post([&] { ++ran; });
    }
    while (ran.load() < kRounds) std::this_thread::yield();
    loop.Stop();
  });
  loop.Run();
  poster.join();
  EXPECT_EQ(ran.load(), kRounds);
}

TEST(LoopTest, StopBeforeRunEndsTheNextRunOnly) {
  Loop loop;
  loop.Stop();
  loop.Run();
  bool ran = false;
  loop.Post([&] {
    ran = true;
    loop.Stop();
  });
  loop.Run();
  EXPECT_TRUE(ran);
}

TEST(LoopTest, NowIsConstantWithinATurn) {
  Loop loop;
  bool equal = false;
  bool moved = false;
  loop.Post([&] {
    const Time before = loop.Now();
    const Time exact = loop.NowExact();
    while (loop.NowExact() == exact) {
    }
    moved = loop.NowExact() > exact;
    equal = loop.Now() == before;
  });
  loop.RunTurn(Duration(0));
  EXPECT_TRUE(equal);
  EXPECT_TRUE(moved);
}

TEST(LoopTest, EverySecretIsNew) {
  Loop loop;
  std::array<char, 32> first{};
  std::array<char, 32> second{};
  loop.FillSecret(first);
  loop.FillSecret(second);
  EXPECT_NE(first, (std::array<char, 32>{}));
  EXPECT_NE(first, second);
}

TEST(LoopTest, TasksLeftOverMayComeBackToTheLoopAsTheyDie) {
  struct Comes {
    Loop* loop;
    int* died;
    Comes(Loop* its_loop, int* count) : loop(its_loop), died(count) {}
    ~Comes() {
      loop->Post([] {});
      loop->AtTurnEnd([] {});
      ++*died;
    }
  };
  int died = 0;
  {
    Loop loop;
    auto hold = [&] { return std::make_shared<Comes>(&loop, &died); };
    loop.Schedule(Time::Never(), [held = hold()] { (void)held; });
    loop.Post([held = hold()] { (void)held; });
    loop.AtTurnEnd([held = hold()] { (void)held; });
  }
  EXPECT_EQ(died, 3);
}

TEST(WorkerTest, WorkRunsInOrderOnItsThreadAndDoneOnTheLoop) {
  Loop loop;
  auto worker = loop.NewWorker("test", Priority::kOrdinary);
  const std::thread::id here = std::this_thread::get_id();
  std::vector<int> worked;
  std::vector<int> done;
  for (int i = 0; i < 3; ++i) {
    worker->Run(
        [&, i] {
          EXPECT_NE(std::this_thread::get_id(), here);
          worked.push_back(i);
        },
        [&, i] {
          EXPECT_EQ(std::this_thread::get_id(), here);
          done.push_back(i);
        });
  }
  EXPECT_TRUE(done.empty());
  EXPECT_TRUE(TurnUntil(loop, [&] { return done.size() == 3; }));
  EXPECT_THAT(worked, ElementsAre(0, 1, 2));
  EXPECT_THAT(done, ElementsAre(0, 1, 2));
}

TEST(WorkerTest, WorkersOfOneNameShareThreadsAndPassABlockedOne) {
  Loop loop;
  std::atomic<bool> finish{false};
  const auto blocked = loop.NewWorker("shared", Priority::kBackground);
  blocked->Run([&] { finish.wait(false); }, nullptr);
  constexpr size_t kWorkers = 100, kJobs = 5;
  std::vector<std::vector<std::thread::id>> ran_on(kWorkers);
  std::vector<std::unique_ptr<Worker>> workers;
  size_t done = 0;
  for (auto& ids : ran_on) {
    workers.push_back(loop.NewWorker("shared", Priority::kBackground));
    for (size_t job = 0; job < kJobs; ++job) {
      workers.back()->Run(
          [&ids, job] {
            EXPECT_EQ(ids.size(), job);
            ids.push_back(std::this_thread::get_id());
          },
          [&] { ++done; });
    }
  }
  EXPECT_TRUE(TurnUntil(loop, [&] { return done == kWorkers * kJobs; }));
  workers.clear();  // does not wait for the blocked one
  finish = true;
  finish.notify_one();
  std::set<std::thread::id> threads;
  for (const auto& ids : ran_on) threads.insert(ids.begin(), ids.end());
  EXPECT_LT(threads.size(), WorkerPools::kMostBackground);
}

void ExpectThatABackgroundWorkerGivesWay() {
  Loop loop;
  int ordinary = 0, background = 0;
  int done = 0;
  const auto ordinary_worker = loop.NewWorker("ordinary", Priority::kOrdinary);
  const auto background_worker = loop.NewWorker("background", Priority::kBackground);
  // Reads the priority of the calling thread.
  ordinary_worker->Run([&] { ordinary = getpriority(PRIO_PROCESS, 0); }, [&] { ++done; });
  background_worker->Run([&] { background = getpriority(PRIO_PROCESS, 0); }, [&] { ++done; });
  EXPECT_TRUE(TurnUntil(loop, [&] { return done == 2; }));
  EXPECT_EQ(ordinary, getpriority(PRIO_PROCESS, 0));
  // 19 is the lowest priority.
  EXPECT_TRUE(background > ordinary || ordinary == 19) << background;
}

TEST(WorkerTest, ABackgroundWorkerGivesWay) { ExpectThatABackgroundWorkerGivesWay(); }

TEST(WorkerTest, ABackgroundWorkerGivesWayUnderNiceToo) {
  // On a thread of its own, because only root could take its priority back.
  std::thread([] {
    ASSERT_EQ(setpriority(PRIO_PROCESS, 0, std::max(getpriority(PRIO_PROCESS, 0), 12)), 0);
    ExpectThatABackgroundWorkerGivesWay();
  }).join();
}

TEST(WorkerTest, DestroyingItWaitsForWhatRunsAndDropsTheRest) {
  Loop loop;
  auto worker = loop.NewWorker("test", Priority::kOrdinary);
  std::atomic<bool> started{false};
  std::atomic<bool> finish{false};
  std::atomic<bool> finished{false};
  bool second = false;
  bool any_done = false;
  worker->Run(
      [&] {
        started = true;
        while (!finish) std::this_thread::yield();
        finished = true;
      },
      [&] { any_done = true; });
  // The first job ends only after the second one was dropped.
  std::shared_ptr<void> dropped(nullptr, [&](void*) { finish = true; });
  worker->Run([&, dropped = std::move(dropped)] { second = true; }, [&] { any_done = true; });
  while (!started) std::this_thread::yield();
  worker.reset();
  EXPECT_TRUE(finished);
  loop.RunTurn(Duration(0));
  loop.RunTurn(Duration(0));
  EXPECT_FALSE(second);
  EXPECT_FALSE(any_done);
}

TEST(SignalWatcherTest, SignalsArriveOnTheLoop) {
  Loop loop;
  std::vector<int> seen;
  {
    SignalWatcher watcher(loop, {SIGUSR1, SIGUSR2}, [&](int s) { seen.push_back(s); });
    ::raise(SIGUSR2);
    ASSERT_TRUE(TurnUntil(loop, [&] { return seen.size() == 1; }));
    ::raise(SIGUSR1);
    ::raise(SIGUSR2);
    ASSERT_TRUE(TurnUntil(loop, [&] { return seen.size() == 3; }));
  }
  EXPECT_THAT(seen, ElementsAre(SIGUSR2, SIGUSR1, SIGUSR2));
}

// As when somebody sends SIGTERM twice: the exit status must stay that of an orderly stop.
TEST(SignalWatcherTest, ASignalThatComesTooLateDoesNotKill) {
  const auto stop = [] {
    Loop loop;
    {
      SignalWatcher watcher(loop, {SIGTERM}, [](int) {});
      ::raise(SIGTERM);
    }
    ::raise(SIGTERM);
    std::_Exit(0);
  };
  EXPECT_EXIT(stop(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace cairn::env::posix::loop_test
