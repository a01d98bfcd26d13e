// Machine: a simulated process with its disk and network, for parsers that need an env::Env.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::fuzz {

// It must outlive everything that uses it.
class Machine {
 public:
  env::Env env() { return process_.env(); }
  void Wait(env::Duration duration) { world_.RunFor(duration); }
  bool WaitUntil(absl::FunctionRef<bool()> done) {
    return done() || world_.RunUntil(world_.now() + env::seconds(600), done);
  }

  std::unique_ptr<env::File> WriteFile(const std::string& path, std::string_view bytes) {
    auto file = env().files.Open(path, env::OpenMode::kCreateNew).value();
    CHECK(file->WriteAt(0, bytes).ok());
    return file;
  }

 private:
  // The input alone decides how bytes are split.
  env::sim::World world_{1, {.disk = {}, .network = {.split_chance = 0, .short_write_chance = 0}}};
  env::sim::Process& process_ = world_.AddHost("m").Start([](env::sim::Process&) {});
};

}  // namespace cairn::fuzz
