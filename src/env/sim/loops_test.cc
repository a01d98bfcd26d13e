#include "src/env/sim/loops.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

namespace cairn::env::sim::loops_test {
namespace {

// A process with two side loops.
struct Machine {
  explicit Machine(uint64_t seed) : world(seed) {
    process = &host.Start([this](Process& p) {
      p.OnDeath([this] { sides.clear(); });
      for (int i = 0; i < 2; ++i) sides.emplace_back(SimLoops(p).NewLoop("side"))->Start();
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

}  // namespace
}  // namespace cairn::env::sim::loops_test
