#include "sim/jobs/workers.h"

#include <utility>
#include <vector>

namespace cairn::sim::batch {

using env::sim::CrashKind;
using env::sim::Upto;

Workers::Workers(env::sim::World& world, Shared& shared, const WorkerSettings& settings,
                 std::function<env::sim::Host*()> leader)
    : world_(world), shared_(shared), settings_(settings), leader_(std::move(leader)) {}

void Workers::Start(const objects::RemoteOptions& remote,
                    const std::vector<objects::Token>& tokens) {
  tokens_ = tokens;
  remote_ = remote;
  for (size_t i = 0; i < settings_.count; ++i) {
    machines_.emplace_back(world_.AddHost("w" + std::to_string(i)));
    Launch(i);
  }
  faulty_ = shared_.options.AnyFault();
  ScheduleFault();
}

void Workers::Launch(size_t i) {
  Machine& machine = machines_[i];
  env::sim::Process& started = machine.host.Start([this, i](env::sim::Process& process) {
    objects::RemoteOptions remote = remote_;
    remote.token = tokens_[i];
    machines_[i].process.emplace(
        process, shared_, remote, settings_.slots, uint64_t{i % 2 == 0 ? 1200U : 4000U} << 20,
        WorkerProcess::Tap{[this, i] { OnStep(i); }, std::bind_front(&Workers::OnVerdict, this),
                           std::bind_front(&Workers::OnBeat, this)});
  });
  started.OnDeath([this, i] {
    machines_[i].process.reset();
    world_.After(random_.Chance(0.5) ? Length() : Length() / 20, [this, i] { Launch(i); });
  });
}

void Workers::Heal() {
  faulty_ = false;
  for (Machine& machine : machines_) {
    machine.host.disk().faults() = {};
    if (env::sim::Process* process = machine.host.process()) {
      process->CrashAtFileOperation(0, CrashKind::kProcess);  // disabled
      process->CrashAtTask(0, CrashKind::kProcess);
    }
  }
}

void Workers::BreakLink() {
  if (machines_.size() < 2) return;
  ++shared_.counts["broken links of workers"];
  env::sim::Host& other = random_.Chance(0.6) ? machines_[1].host : *world_.hosts().front();
  world_.network().Block(machines_[0].host, other);
  world_.network().Block(other, machines_[0].host);
}

std::string Workers::Leftover() {
  for (Machine& machine : machines_) {
    for (const std::string& path : machine.host.disk().Paths()) {
      if (!path.ends_with(".lock")) return path + " on " + machine.host.name();
    }
  }
  return "";
}

void Workers::OnVerdict(const jobspb::Report& report, jobspb::Reply::Verdict verdict) {
  Counts& counts = shared_.counts;
  if (verdict == jobspb::Reply::REFUSED) ++counts["refused reports"];
  if (verdict != jobspb::Reply::ACCEPTED) return;
  if (report.failure().blame() == jobspb::Report::Failure::MACHINE) ++counts["machine failures"];
  if (!report.has_success()) return;
  const jobspb::Attempt& attempt = report.attempt();
  const jobspb::TaskId& task = attempt.task();
  if (attempt.round() > 0) ++counts[task.reduce() ? "repeated reduces" : "repeated maps"];
  const auto first = accepted_.try_emplace(
      {task.job(), task.reduce(), task.index(), attempt.round()}, attempt.id());
  if (first.first->second == attempt.id()) return;
  shared_.violations.Report("one attempt",
                            "a second one is accepted: " + attempt.ShortDebugString());
}

void Workers::OnBeat(const jobspb::Beat& beat) {
  uint64_t memory = 0;
  for (const jobspb::Beat::Running& running : beat.running()) {
    if (running.phase() != jobspb::Beat::Running::REPORTING) memory += running.memory_bytes();
  }
  if (memory > beat.memory_bytes())
    shared_.violations.Report("budget", "a worker lacks memory: " + beat.ShortDebugString());
}

// ---- Faults

env::Duration Workers::Length() { return Upto(random_, shared_.options.fault_length_max); }

// A fault at a random moment seldom falls between a request and its answer. These do.
void Workers::OnStep(size_t i) {
  if (!faulty_ || !random_.Chance(settings_.step_chance)) return;
  world_.After(Upto(random_, 6 * shared_.options.world.network.latency_max), [this, i] {
    env::sim::Host* victim = random_.Chance(0.3) ? leader_() : &machines_[i].host;
    if (!faulty_ || victim == nullptr) return;
    ++shared_.counts[victim == &machines_[i].host ? "faults of workers" : "faults of leaders"];
    KillOrStall(*victim);
  });
}

void Workers::KillOrStall(env::sim::Host& host) {
  if (host.process() == nullptr) return;
  if (random_.Chance(0.4)) return host.process()->StallFor(Length());
  host.Kill(random_.Chance(0.7) ? CrashKind::kProcess : CrashKind::kPower);
}

void Workers::ScheduleFault() {
  world_.After(Upto(random_, settings_.fault_gap_max), [this] {
    if (!faulty_) return;
    Strike(machines_[random_.Below(machines_.size())]);
    ScheduleFault();
  });
}

void Workers::Strike(Machine& machine) {
  env::sim::Process* process = machine.host.process();
  if (process == nullptr || !machine.process) return;
  ++shared_.counts["faults of workers"];
  env::sim::Disk& disk = machine.host.disk();
  const uint64_t kind = random_.Below(12);
  if (kind < 2) return KillOrStall(machine.host);
  if (kind < 3) return process->CrashAtTask(random_.Between(1, 200), CrashKind::kProcess);
  if (kind < 4) return process->CrashAtFileOperation(random_.Between(1, 50), CrashKind::kPower);
  if (kind < 5) return process->Post([&machine] { machine.process->Leave(); });
  if (kind < 7) return Cut(machine.host);
  if (kind < 11) return DamageMapFile(disk);
  if (random_.Chance(0.5)) {
    disk.faults().capacity_bytes = disk.used_bytes() + random_.Below(2000);
  } else {
    disk.faults().read_error = disk.faults().write_error = 0.05;
  }
  world_.After(Length() / 4, [&disk] { disk.faults() = {}; });
}

// From all other machines, or from about half of them. Sometimes only in one direction.
void Workers::Cut(env::sim::Host& host) {
  const double share = OneOf(random_, {0.5, 1.0});
  const bool both_ways = random_.Chance(0.8);
  std::vector<std::pair<env::sim::Host*, env::sim::Host*>> links;
  for (const auto& other : world_.hosts()) {
    if (other.get() == &host || !random_.Chance(share)) continue;
    links.emplace_back(other.get(), &host);
    if (both_ways) links.emplace_back(&host, other.get());
  }
  for (const auto& [from, to] : links) world_.network().Block(*from, *to);
  world_.After(Length(), [this, links] {
    for (const auto& [from, to] : links) world_.network().Unblock(*from, *to);
  });
}

// Also a reducer's copy of its ranges.
void Workers::DamageMapFile(env::sim::Disk& disk) {
  for (const std::string& path : disk.Paths()) {
    const bool fetched = path.ends_with("-fetched");
    const uint64_t bytes = disk.FileBytes(path);
    if (!fetched && path.find("/map-") == std::string::npos) continue;
    if (bytes == 0 || random_.Chance(0.5)) continue;
    const bool done = !fetched && random_.Chance(0.3) ? disk.Lose(path)
                                                      : disk.FlipBit(path, random_.Below(bytes), 3);
    if (done) ++shared_.counts["damaged map files"];
  }
}

}  // namespace cairn::sim::batch
