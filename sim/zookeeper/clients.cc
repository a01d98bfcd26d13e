#include "sim/zookeeper/clients.h"

#include <algorithm>

namespace cairn::sim::zk {

void Clients::StartWithFaults() {
  Add("scribbler", MakeScribbler, options_.clients);
  if (random_.Chance(0.6)) Add("locker", MakeLocker, 3);
  if (random_.Chance(0.6)) Add("candidate", MakeCandidate, 2);
  if (random_.Chance(0.6)) {
    Add("keeper", MakeBarrierKeeper);
    Add("waiter", MakeBarrierWaiter);
  }
  if (random_.Chance(0.4)) {
    Add("producer", MakeProducer);
    Add("consumer", MakeConsumer, 2);
  }
  faults_ = options_.AnyFault();
  Within(session_timeout_, [this] { Strike(); });
}

void Clients::StartSurveyors() { Add("surveyor", MakeSurveyor, options_.members); }

void Clients::Add(const std::string& name, MakeProgram make, size_t count) {
  for (size_t n = 0; n < count; ++n) {
    std::vector<env::Address> servers(options_.members);
    for (size_t i = 0; i < servers.size(); ++i)
      servers[i] = AddressOf((machines_.size() + i) % servers.size());
    machines_.push_back({world_.AddHost(name + std::to_string(n)), make, servers});
    Revive(machines_.back());
  }
}

void Clients::Revive(Machine& machine) {
  if (machine.host.process() != nullptr) return machine.host.process()->Resume();
  machine.host.Start([this, &machine](env::sim::Process& process) {
    process.OnDeath([&machine] { machine.program.reset(); });
    zookeeper::Client::Options client;
    client.servers = machine.servers;
    client.session_timeout = session_timeout_;
    machine.program =
        machine.make({process, ledger_, client, options_.think_time_max, machine.rounds});
  });
}

void Clients::Within(env::Duration longest, env::Task task) {
  world_.After(env::sim::Upto(random_, longest), [this, run = std::move(task)]() mutable {
    if (faults_) run();
  });
}

void Clients::Strike() {
  using env::sim::CrashKind;
  Within(session_timeout_ / 2, [this] { Strike(); });
  Machine& machine = machines_[random_.Below(machines_.size())];
  env::sim::Process* process = machine.host.process();
  if (process == nullptr || process->paused()) return;
  const uint64_t kind = random_.Below(10);
  if (kind < 2) return process->Post([&machine] { machine.program->Move(); });
  if (kind < 6) return Cut(machine.host);
  if (kind < 8) {
    process->Pause();
  } else {
    machine.host.Kill(kind == 8 ? CrashKind::kProcess : CrashKind::kPower);
  }
  Within(2 * session_timeout_, [this, &machine] { Revive(machine); });
}

void Clients::Cut(const env::sim::Host& host) {
  const double share = random_.Chance(0.5) ? 1 : 0.4;
  std::vector<std::pair<const env::sim::Host*, const env::sim::Host*>> links;
  for (const auto& member : std::span(world_.hosts()).first(options_.members)) {
    if (random_.Chance(share)) links.emplace_back(&host, member.get());
    if (random_.Chance(share)) links.emplace_back(member.get(), &host);
  }
  for (const auto& [from, to] : links) world_.network().Block(*from, *to);
  Within(2 * session_timeout_, [this, links] {
    for (const auto& [from, to] : links) world_.network().Unblock(*from, *to);
  });
}

void Clients::Heal() {
  faults_ = false;
  world_.network().HealAll();
  for (Machine& machine : machines_) Revive(machine);
}

void Clients::ResetProgress() {
  for (Machine& machine : machines_) machine.rounds = 0;
}

void Clients::KillAll() {
  faults_ = false;
  for (Machine& machine : machines_) machine.host.Kill(env::sim::CrashKind::kPower);
}

std::string Clients::Stuck() const {
  const auto found = std::ranges::find(machines_, size_t{0}, &Machine::rounds);
  return found == machines_.end() ? "" : found->host.name();
}

}  // namespace cairn::sim::zk
