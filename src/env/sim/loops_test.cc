#include "src/env/sim/loops.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "src/env/loops.h"

namespace cairn::env::sim::loops_test {
namespace {

// A process with two side loops.
struct Machine {
  explicit Machine(uint64_t seed, bool lanes = false) : world(seed) {
    process = &host.Start([this, lanes](Process& p) {
      p.OnDeath([this] { sides.clear(); });
      SimLoops loops(p);
      for (Lane lane = 1; lane <= 2; ++lane)
        sides.emplace_back(lanes ? loops.NewLane(lane) : loops.NewLoop("side"))->Start();
    });
    world.RunFor(milliseconds(1));
  }
  // The main loop posts to each side loop three tasks, which note their letters.
  void PostLetters() {
    process->Post([this] {
      for (const char letter : {'a', 'A', 'b', 'B', 'c', 'C'}) {
        sides[letter < 'a' ? 1 : 0]->env().executor.Post([this, letter] { ran += letter; });
      }
    });
    world.RunFor(milliseconds(1));
  }

  std::vector<std::unique_ptr<SideLoop>> sides;
  std::string ran;
  World world;
  Host& host = world.AddHost("a");
  Process* process = nullptr;
};

TEST(SimLoops, TheSeedOrdersTheLoopsButNotTheTasksOfOne) {
  std::set<std::string> orders;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Machine machine(seed), twin(seed);
    machine.PostLetters();
    twin.PostLetters();
    EXPECT_EQ(machine.ran, twin.ran);
    orders.insert(machine.ran);
    std::stable_partition(machine.ran.begin(), machine.ran.end(),
                          [](char letter) { return letter >= 'a'; });
    EXPECT_EQ(machine.ran, "abcABC");
  }
  EXPECT_GT(orders.size(), 3u);
}

TEST(SimLoops, AStallHoldsOneLoopAndAPauseAll) {
  Machine machine(1);
  machine.process->loops()[1]->StallFor(seconds(1));
  machine.PostLetters();
  EXPECT_EQ(machine.ran, "ABC");
  machine.process->Pause();
  machine.world.RunFor(seconds(2));
  EXPECT_EQ(machine.ran, "ABC");
  machine.process->Resume();
  machine.world.RunFor(milliseconds(1));
  EXPECT_EQ(machine.ran, "ABCabc");
}

TEST(SimLoops, ACrashOfOneEndsAll) {
  Machine machine(1);
  machine.process->loops()[1]->StallFor(seconds(1));
  machine.process->loops()[2]->CrashAtTask(2, CrashKind::kProcess);
  machine.PostLetters();
  machine.world.RunFor(seconds(2));
  EXPECT_EQ(machine.ran, "A");
  EXPECT_EQ(machine.host.process(), nullptr);
}

TEST(SimLanes, ASlowOneDelaysOnlyItsOwnMessages) {
  Machine machine(1, /*lanes=*/true);
  Process& main = *machine.process;
  main.loops()[1]->Post([&] {
    main.Post([&] { machine.ran += 'a'; });
    main.Spend(seconds(1));  // as a file does
    main.Post([&] { machine.ran += 'c'; });
  });
  machine.world.RunFor(milliseconds(1));
  main.loops()[2]->Post([&] { main.Post([&] { machine.ran += 'b'; }); });
  machine.world.RunFor(milliseconds(900));
  EXPECT_EQ(machine.ran, "ab");
  machine.world.RunFor(milliseconds(200));
  EXPECT_EQ(machine.ran, "abc");
}

TEST(SimLanes, AQuestionIsACallWithinALoopAndAMessageBetweenTwo) {
  Machine machine(1, /*lanes=*/true);
  Process &main = *machine.process, &lane = *main.loops()[1];
  const auto note = [&](char letter) {
    EXPECT_TRUE(main.IsCurrent() && !lane.IsCurrent());
    machine.ran += letter;
  };
  const auto twice = [&](const Reply<char>& reply) {
    reply(main.IsCurrent() ? 'a' : 'c');
    reply('x');
  };
  main.Post([&] {
    Ask<char>(main, lane, twice, note);
    Ask<char>(main, main, twice, note);
    note('b');
  });
  machine.world.RunFor(milliseconds(10));
  EXPECT_EQ(machine.ran, "abc");
}

TEST(SimLanesDeathTest, ATaskMustNotUseAnotherLoop) {
  Machine machine(1, /*lanes=*/true);
  machine.process->Post([&] { machine.process->loops()[1]->AtTurnEnd([] {}); });
  EXPECT_DEATH(machine.world.RunFor(milliseconds(1)), "another loop");
}

TEST(SimLanes, TheyShareTheCrashPointsOfTheMainLoop) {
  Machine tasks(1, /*lanes=*/true), files(1, /*lanes=*/true);
  tasks.process->CrashAtTask(4, CrashKind::kProcess);
  tasks.PostLetters();
  EXPECT_EQ(tasks.ran.size(), 2u);
  files.process->CrashAtFileOperation(1, CrashKind::kProcess);
  const Env lane = files.sides[0]->env();
  lane.executor.Post([&] { EXPECT_FALSE(lane.files.CreateDirectories("/a").ok()); });
  files.world.RunFor(milliseconds(1));
  EXPECT_EQ(files.host.process(), nullptr);
}

}  // namespace
}  // namespace cairn::env::sim::loops_test
