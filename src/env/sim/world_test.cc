#include "src/env/sim/world.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>

#include "src/env/sim/process.h"

namespace cairn::env::sim::world_test {
namespace {

TEST(SimWorldTest, TurnRunsHandlersThenTurnEndTasksInOrder) {
  World world(1);
  Host& host = world.AddHost("a");
  std::string order;
  host.Start([&](Process& p) {
    p.Post([&] { order += "3"; });  // a later turn
    p.AtTurnEnd([&] {
      order += "1";
      p.AtTurnEnd([&] { order += "2"; });
    });
    order += "0";
  });
  world.RunFor(seconds(1));
  EXPECT_EQ(order, "0123");
}

TEST(SimWorldTest, TimersRunInOrderOfTimeAndNotWhenCancelled) {
  World world(1);
  Host& host = world.AddHost("a");
  std::string order;
  host.Start([&](Process& p) {
    p.Schedule(p.Now() + milliseconds(2), [&] { order += "b"; });
    p.Schedule(p.Now() + milliseconds(1), [&] { order += "a"; });
    const TimerId dropped = p.Schedule(p.Now() + milliseconds(3), [&] { order += "x"; });
    EXPECT_TRUE(p.Cancel(dropped));
    EXPECT_FALSE(p.Cancel(dropped));
    // A timer that is already due can still be cancelled by a handler that runs before it.
    const auto late = std::make_shared<TimerId>();
    p.Schedule(p.Now() + milliseconds(4), [&p, &order, late] {
      order += "c";
      EXPECT_TRUE(p.Cancel(*late));
    });
    *late = p.Schedule(p.Now() + milliseconds(4), [&] { order += "x"; });
  });
  world.RunFor(seconds(1));
  EXPECT_EQ(order, "abc");
}

TEST(SimWorldTest, EventsDuringALongTurnShareTheNextTurn) {
  World world(1);
  Host& host = world.AddHost("a");
  int turns_with_work = 0;
  host.Start([&](Process& p) {
    for (int i = 1; i <= 3; ++i) {
      p.Schedule(p.Now() + milliseconds(i), [&] { p.AtTurnEnd([] {}); });
    }
    p.Spend(milliseconds(10));
  });
  world.SetObserver([&](Host&) { ++turns_with_work; });
  world.RunFor(seconds(1));
  EXPECT_EQ(turns_with_work, 2);
}

TEST(SimWorldTest, EachStepOfWorkMayTakeTime) {
  WorldOptions options;
  options.step_time = milliseconds(1);
  World world(1, options);
  int steps = 0;
  world.AddHost("a").Start([&](Process& p) {
    for (const Time end = p.NowExact() + milliseconds(5); p.NowExact() < end;) ++steps;
  });
  world.RunFor(seconds(1));
  EXPECT_EQ(steps, 4);
}

TEST(SimWorldTest, ALateTurnTakesWhatArrivedBeforeTimersThatWereDueEarlier) {
  World world(1);
  Host& host = world.AddHost("a");
  std::string order;
  host.Start([&](Process& p) {
    p.Schedule(p.Now() + milliseconds(1), [&] { order += "t"; });
    p.Schedule(p.Now() + milliseconds(3), [&] { order += "u"; });
    world.At(world.now() + milliseconds(2), [&] { p.Post([&] { order += "m"; }); });
    p.Spend(milliseconds(10));
  });
  world.RunFor(seconds(1));
  EXPECT_EQ(order, "mtu");
}

TEST(SimWorldTest, KillInsideATurnDropsTheRestOfIt) {
  for (uint64_t at = 1; at <= 4; ++at) {
    World world(1);
    Host& host = world.AddHost("a");
    uint64_t ran = 0;
    bool buried = false;
    host.Start([&](Process& p) {
      p.OnDeath([&] { buried = true; });
      p.CrashAtTask(at, CrashKind::kProcess);
      for (int i = 0; i < 2; ++i) {
        p.AtTurnEnd([&] {
          ++ran;
          p.AtTurnEnd([&] { ++ran; });
        });
      }
    });
    world.RunFor(seconds(1));
    EXPECT_EQ(ran, at - 1);
    EXPECT_TRUE(buried);
    EXPECT_EQ(host.process(), nullptr);
  }
}

TEST(SimWorldTest, DeadProcessKeepsNoTimerWorkerOrTask) {
  std::unique_ptr<Worker> worker;  // declared before the world, whose end destroys the process
  World world(1);
  Host& host = world.AddHost("a");
  bool ran = false;
  host.Start([&](Process& p) {
    worker = p.NewWorker("w", Priority::kOrdinary);
    p.OnDeath([&] { worker.reset(); });
    p.Schedule(p.Now() + milliseconds(1), [&] { ran = true; });
    worker->Run([&] { ran = true; }, [&] { ran = true; });
    p.Post([&] { ran = true; });
    p.Crash(CrashKind::kPower);
    p.Post([&] { ran = true; });
  });
  world.RunFor(seconds(1));
  EXPECT_FALSE(ran);
}

TEST(SimWorldTest, WorkerWorksInOrderAndDoneComesLater) {
  std::unique_ptr<Worker> worker;  // declared before the world, whose end destroys the process
  World world(3);
  Host& host = world.AddHost("a");
  std::string order;
  host.Start([&](Process& p) {
    worker = p.NewWorker("w", Priority::kOrdinary);
    p.OnDeath([&] { worker.reset(); });
    worker->Run(
        [&] {
          order += "a";
          p.Spend(milliseconds(5));
        },
        [&] { order += "A"; });
    worker->Run([&] { order += "b"; }, [&] { order += "B"; });
    order += "0";
  });
  world.RunFor(milliseconds(2));
  EXPECT_EQ(order, "0a");
  world.RunFor(seconds(1));
  EXPECT_EQ(order, "0aAbB");
}

TEST(SimWorldTest, PausedProcessRunsNothingAndCatchesUp) {
  World world(1);
  Host& host = world.AddHost("a");
  int ticks = 0;
  host.Start([&](Process& p) {
    for (int i = 1; i <= 3; ++i) p.Schedule(p.Now() + milliseconds(i), [&] { ++ticks; });
  });
  world.RunFor(microseconds(100));
  host.process()->Pause();
  world.RunFor(seconds(1));
  EXPECT_EQ(ticks, 0);
  host.process()->Resume();
  world.RunFor(milliseconds(1));
  EXPECT_EQ(ticks, 3);
}

TEST(SimWorldTest, TimersFollowAClockThatRunsFasterOrSlower) {
  World world(1);
  Host& fast = world.AddHost("fast");
  Host& slow = world.AddHost("slow");
  fast.SetClockRate(250'000);
  Time rang_fast, rang_slow;
  const auto ring = [&world](Time* rang) {
    return [&world, rang](Process& p) {
      const Time at = p.Now() + seconds(10);
      p.Schedule(at, [&world, &p, at, rang] {
        EXPECT_GE(p.Now(), at);
        *rang = world.now();
      });
    };
  };
  fast.Start(ring(&rang_fast));
  slow.Start(ring(&rang_slow));
  world.RunFor(seconds(5));
  slow.SetClockRate(-500'000);  // while its timer is armed
  world.RunFor(seconds(60));
  EXPECT_NEAR(static_cast<double>(rang_fast.since_start.count()), 8e9, 1e6);
  EXPECT_NEAR(static_cast<double>(rang_slow.since_start.count()), 15e9, 1e6);
}

TEST(SimWorldTest, OnlyTheBootClockRunsWhileAMachineIsSuspended) {
  World world(1);
  Host& host = world.AddHost("a");
  Time rang, now, boot;
  host.Start([&](Process& p) {
    now = p.NowExact();
    boot = p.BootTime();
    p.Schedule(p.Now() + seconds(3), [&] { rang = world.now(); });
  });
  world.RunFor(seconds(1));
  host.process()->Suspend();
  world.RunFor(seconds(10));
  EXPECT_TRUE(host.process()->paused());
  host.process()->Resume();
  world.RunFor(seconds(10));
  EXPECT_NEAR(static_cast<double>(rang.since_start.count()), 13e9, 1e6);
  EXPECT_NEAR(static_cast<double>((host.process()->NowExact() - now).count()), 11e9, 1e6);
  EXPECT_NEAR(static_cast<double>((host.process()->BootTime() - boot).count()), 21e9, 1e6);
}

TEST(SimWorldTest, TheRateOfASuspendedMachinesClocksMayChange) {
  World world(1);
  Host& host = world.AddHost("a");
  host.Start([](Process&) {});
  world.RunFor(seconds(1));
  const Time now = host.process()->NowExact(), boot = host.process()->BootTime();
  host.process()->Suspend();
  world.RunFor(seconds(10));
  host.SetClockRate(500'000);
  world.RunFor(seconds(10));
  host.process()->Resume();
  EXPECT_NEAR(static_cast<double>((host.process()->NowExact() - now).count()), 0, 1e6);
  EXPECT_NEAR(static_cast<double>((host.process()->BootTime() - boot).count()), 25e9, 1e6);
}

TEST(SimWorldTest, WallClockFollowsItsOffsetAndTheMonotonicOneDoesNot) {
  World world(1);
  Host& host = world.AddHost("a");
  host.Start([](Process&) {});
  world.RunFor(seconds(1));
  const int64_t wall = host.process()->UnixNanos();
  const Time now = host.process()->Now();
  host.SetWallClockOffset(-seconds(60));
  EXPECT_EQ(host.process()->UnixNanos(), wall - 60'000'000'000);
  EXPECT_EQ(host.process()->Now(), now);
}

// A small program with timers, random numbers, files and a worker.
uint64_t HashOfARun(uint64_t seed) {
  std::unique_ptr<Worker> worker;  // declared before the world, whose end destroys the process
  World world(seed);
  Host& host = world.AddHost("a");
  const auto program = [&](Process& p) {
    worker = p.NewWorker("w", Priority::kOrdinary);
    p.OnDeath([&] { worker.reset(); });
    for (int i = 0; i < 20; ++i) {
      p.Schedule(p.Now() + microseconds(p.random().Below(5000)), [&p, &worker] {
        worker->Run(
            [&p] {
              auto file = p.env().files.Open("/f", OpenMode::kCreate);
              if (!file.ok()) return;
              (void)(*file)->WriteAt(p.random().Below(4096), "0123456789");
              (void)(*file)->Sync();
            },
            [] {});
      });
    }
  };
  for (int life = 0; life < 3; ++life) {
    host.Start(program);
    world.RunFor(milliseconds(4));
    host.Kill(CrashKind::kPower);
    world.RunFor(milliseconds(1));
  }
  return world.hash();
}

TEST(SimWorldTest, SameSeedSameHashOtherSeedOtherHash) {
  EXPECT_EQ(HashOfARun(7), HashOfARun(7));
  EXPECT_NE(HashOfARun(7), HashOfARun(8));
}

TEST(SimWorldTest, OneMillionEventsTakeSeconds) {
  World world(1);
  Host& host = world.AddHost("a");
  uint64_t count = 0;
  absl::AnyInvocable<void()> tick;
  host.Start([&](Process& p) {
    tick = [&p, &count, &tick] {
      ++count;
      p.Schedule(p.Now() + microseconds(1), [&] { tick(); });
    };
    tick();
  });
  const auto begin = std::chrono::steady_clock::now();
  while (world.events() < 1'000'000 && world.Step()) {
  }
  const auto took = std::chrono::steady_clock::now() - begin;
  EXPECT_GT(count, 300'000u);
  // Far below the real speed, so that only a broken queue fails.
  EXPECT_LT(took, std::chrono::seconds(30));
  RecordProperty("events_per_second",
                 static_cast<int>(1e6 / std::chrono::duration<double>(took).count()));
}

}  // namespace
}  // namespace cairn::env::sim::world_test
