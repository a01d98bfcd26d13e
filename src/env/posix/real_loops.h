// RealLoops: side loops as threads, each with a RealEnv of its own.
#pragma once

#include <memory>
#include <string_view>

#include "src/env/posix/real_env.h"
#include "src/env/side_loop.h"

namespace cairn::env::posix {

class RealLoops final : public Loops {
 public:
  explicit RealLoops(RealEnv& main) : main_(main) {}

  Env env() override { return main_.env(); }
  std::unique_ptr<SideLoop> NewLoop(std::string_view name) override;
  std::unique_ptr<SideLoop> NewLane(Lane lane) override;

 private:
  RealEnv& main_;
};

}  // namespace cairn::env::posix
