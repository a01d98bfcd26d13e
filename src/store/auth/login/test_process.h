// A simulated process for tests of passwords and tokens.
#pragma once

#include <utility>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::auth {

class TestProcess {
 public:
  // `at_end` destroys what was made on the executor.
  explicit TestProcess(env::Task at_end = [] {}) { executor().OnDeath(std::move(at_end)); }

  env::sim::Process& executor() { return *host_.process(); }
  // Time passes, for all clocks.
  void Wait(env::Duration duration) { world_.RunFor(duration); }
  // Somebody sets the wall clock, this much ahead of the time at the start.
  void SetWallClock(env::Duration ahead) { host_.SetWallClockOffset(ahead); }

 private:
  env::sim::World world_{1};
  env::sim::Host& host_ = Start(world_);

  static env::sim::Host& Start(env::sim::World& world) {
    env::sim::Host& host = world.AddHost("m");
    host.Start([](env::sim::Process&) {});
    return host;
  }
};

}  // namespace cairn::auth
