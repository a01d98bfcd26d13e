#include "sim/simulation.h"

#include <fmt/format.h>

#include <cstdio>

#include "src/base/log.h"

namespace cairn::sim {
namespace {

void SetLog(const env::sim::World& world, bool print) {
  if (!print) {
    return log::SetSink([](log::Level, std::string_view, std::span<const log::Field>) {},
                        log::Level::kError);
  }
  log::SetSink(
      [&world](log::Level level, std::string_view message, std::span<const log::Field> fields) {
        std::string line = fmt::format("{:10.6f} {:>3} {} {}", Seconds(world.now().since_start),
                                       world.running() != nullptr ? world.running()->name() : "-",
                                       "DIWE"[static_cast<int>(level)], message);
        for (const log::Field& f : fields) line += fmt::format(" {}={}", f.key, f.value);
        std::fprintf(stderr, "%s\n", line.c_str());
      },
      log::Level::kDebug);
}

}  // namespace

Simulation::Simulation(const RunOptions& options, Rules rules)
    : options_(options),
      world_(options.seed, options.world),
      random_(rules.seed_order == SeedOrder::kRunFirst ? world_.random().Fork()
                                                       : Random(options.seed ^ 0x72756e)),
      cluster_(world_, options, violations_),
      rules_(std::move(rules)) {
  for (const std::string_view name : rules_.counted) counts_[name] = 0;
  if (rules_.seed_order != SeedOrder::kNemesisLast) nemesis_.emplace(world_, cluster_, options_);
}

RunResult Simulation::Go(bool log) {
  if (!nemesis_) nemesis_.emplace(world_, cluster_, options_);
  SetLog(world_, log);
  for (size_t i = 0; i < options_.members; ++i) cluster_.Start(i);
  SetUp();
  if (violations_.empty()) {
    nemesis_->Start();
    UnderFaults();
  }
  if (violations_.empty()) {
    nemesis_->Heal();
    AfterFaults();
  }
  CheckHistory();
  RunResult result = Report();
  // Processes use parts of the derived class, which are destroyed before the world.
  EndClients();
  for (size_t i = 0; i < cluster_.size(); ++i) cluster_.host(i).Kill(env::sim::CrashKind::kProcess);
  log::SetSink(nullptr, log::Level::kWarn);
  return result;
}

RunResult Simulation::Report() {
  RunResult result;
  result.violations = violations_.found();
  result.hash = world_.hash();
  result.events = world_.events();
  result.virtual_time = world_.now().since_start;
  result.faults = nemesis().faults();
  result.faults_by_kind = nemesis().counts();
  result.entries = cluster_.committed().entries().size();
  result.terms = cluster_.elections().terms_with_leader();
  result.workload = options_.workload;
  result.counts = counts_;
  if (!violations_.empty()) result.members = cluster_.Describe();
  Summarize(result);
  result.summary += "; " + nemesis().Summary();
  return result;
}

void Simulation::Summarize(RunResult& result) {
  result.summary =
      fmt::format("{} s, {} events", result.virtual_time / env::seconds(1), result.events);
  for (const auto& [name, count] : counts_) result.summary += fmt::format(", {} {}", count, name);
}

// ---- Time

bool Simulation::Wait(env::Duration time) {
  RunUntil(time, [] { return false; });
  return violations_.empty();
}

bool Simulation::RunUntil(env::Duration bound, Condition done) {
  const auto over = [&] {
    AfterEvent();
    return !violations_.empty() || done();
  };
  return world_.RunUntil(world_.now() + bound, over) && violations_.empty();
}

bool Simulation::Until(env::Duration bound, Condition done) {
  if (rules_.look_every == env::Duration(0)) return RunUntil(bound, done);
  for (const env::Time end = world_.now() + bound; world_.now() < end && Wait(rules_.look_every);) {
    BeforeLook();
    if (violations_.empty() && done()) return violations_.empty();
  }
  return false;
}

bool Simulation::Must(env::Duration bound, const std::string& what, Condition done) {
  return Until(bound, done) ||
         Stalls("liveness", fmt::format("{} (waited {:.1f} s)", what, Seconds(bound)));
}

bool Simulation::Stalls(std::string_view checker, const std::string& what) {
  if (violations_.empty()) violations_.Report(checker, what);
  return false;
}

// ---- Hosts

void Simulation::EndClients() {
  for (size_t i = cluster_.size(); i < world_.hosts().size(); ++i) {
    world_.hosts()[i]->Kill(env::sim::CrashKind::kProcess);
  }
}

void Simulation::PauseFor(env::sim::Host& host, env::Duration length) {
  host.process()->Pause();
  world_.After(length, [&host] {
    if (host.process() != nullptr) host.process()->Resume();
  });
}

void Simulation::BlockFor(env::sim::Host& from, env::sim::Host& to, env::Duration length) {
  world_.network().Block(from, to);
  world_.After(length, [this, &from, &to] { world_.network().Unblock(from, to); });
}

void Simulation::ResetConnections(env::sim::Host& host) {
  for (size_t i = 0; i < options_.members; ++i)
    world_.network().ResetBetween(host, cluster_.host(i));
}

void Simulation::SetWallClocks(env::Duration offset) {
  for (size_t i = 0; i < options_.members; ++i) cluster_.host(i).SetWallClockOffset(offset);
}

}  // namespace cairn::sim
