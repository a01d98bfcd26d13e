// SimLoops: the side loops of a simulated process. Each has turns and timers of its own, and shares
// the process's clock and fate. A task from another loop arrives after a random delay.
#pragma once

#include <memory>
#include <string_view>

#include "src/env/side_loop.h"
#include "src/env/sim/process.h"

namespace cairn::env::sim {

class SimLoops final : public Loops {
 public:
  explicit SimLoops(Process& process) : process_(process) {}

  Env env() override { return process_.env(); }
  std::unique_ptr<SideLoop> NewLoop(std::string_view name) override;
  std::unique_ptr<SideLoop> NewLane(Lane lane) override;

 private:
  Process& process_;
};

}  // namespace cairn::env::sim
