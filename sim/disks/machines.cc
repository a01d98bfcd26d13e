#include "sim/disks/machines.h"

#include <utility>

#include "src/env/sim/loops.h"

namespace cairn::sim::fleet {

void Machines::Add(env::sim::Host& host, objects::StandaloneOptions options, std::string identity) {
  CHECK(options.token.name == host.name());
  Start(machines_.emplace_back(Machine{host, std::move(options), std::move(identity)}));
}

void Machines::Start(Machine& machine) {
  if (machine.host.observed() != nullptr) return;
  machine.host
      .Start([&machine](env::sim::Process& process) {
        if (!machine.identity.empty()) {
          env::FileSystem& files = process.env().files;
          const std::string& disk = machine.options.disks.front();
          CHECK(files.CreateDirectories(disk).ok() &&
                env::ReplaceFile(files, disk + "/identity", machine.identity).ok());
        }
        env::sim::SimLoops loops(process);
        machine.node = objects::StandaloneNode::Make(loops, machine.options);
        const env::Address address{machine.host.name() + ":2390"};
        if (machine.node->server().Listen(address).ok()) machine.node->Begin(address);
      })
      .OnDeath([this, &machine] {
        machine.node.reset();
        world_.After(env::sim::Upto(world_.random(), down_max_),
                     [this, &machine] { Start(machine); });
      });
}

void Machines::Crash(Random& random) {
  env::sim::Host& host = machines_[random.Below(machines_.size())].host;
  if (host.process() == nullptr) return;
  const auto kind =
      random.Chance(0.5) ? env::sim::CrashKind::kPower : env::sim::CrashKind::kProcess;
  if (random.Chance(0.2)) return host.Kill(kind);
  host.process()->CrashAtFileOperation(random.Between(1, 25), kind);
}

void Machines::Heal() {
  for (Machine& machine : machines_) {
    if (machine.host.process() != nullptr) {
      machine.host.process()->CrashAtFileOperation(UINT64_MAX, env::sim::CrashKind::kProcess);
    }
    Start(machine);
  }
}

}  // namespace cairn::sim::fleet
