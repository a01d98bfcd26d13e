#include "sim/simulation.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "sim/log.h"
#include "src/base/log.h"

namespace cairn::sim {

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
    if (MendLink()) AfterFaults();
  }
  CheckHistory();
  if (cluster_.invariants().entries() == 0) Stalls("vacuity", "no invariant was checked");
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
  result.skipped = cluster_.excuses().skipped();
  result.excused = cluster_.excuses().excused();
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

bool Simulation::BreakLink() {
  Random random(options_.seed ^ 0x6c696e6b);
  if (!random.Chance(0.25) || options_.rolling_upgrade) return true;
  std::vector<size_t> voters;
  const auto all_run = [&] {
    voters = cluster_.Voters();
    return cluster_.Leader() && cluster_.AgreedOnVersion() &&
           std::ranges::all_of(voters, [this](size_t i) { return cluster_.member(i) != nullptr; });
  };
  if (!Must("a voter does not return", all_run)) return false;
  if (voters.size() < 3) return true;
  const size_t first = random.Below(voters.size());
  const size_t a = voters[first], b = voters[(first + 1) % voters.size()];
  broken_link_ = {a, b};
  ++counts_["broken links"];
  const auto goes_around = [this](size_t from, size_t to) {
    // The end of an earlier fault may have opened it.
    world_.network().Block(cluster_.host(from), cluster_.host(to));
    member::Host* host = cluster_.process(from);
    return host != nullptr && host->IsBridged(cluster_.id(to)) &&
           std::ranges::any_of(host->peer_stats(), [&](const transport::PeerStats& peer) {
             return peer.peer == cluster_.id(to) && peer.connected;
           });
  };
  const auto bridged = [&] {
    const bool there = goes_around(a, b), back = goes_around(b, a);
    return (there && back) || cluster_.Voters() != voters;
  };
  bridged();
  // Silence takes six seconds to show, which would make the run much longer.
  world_.network().ResetBetween(cluster_.host(a), cluster_.host(b));
  if (!Must("no bridge leads around a broken link", bridged)) return false;
  return cluster_.Voters() == voters || MendLink();
}

bool Simulation::MendLink() {
  if (const auto link = std::exchange(broken_link_, std::nullopt)) {
    world_.network().Unblock(cluster_.host(link->first), cluster_.host(link->second));
    world_.network().Unblock(cluster_.host(link->second), cluster_.host(link->first));
  }
  const auto all_direct = [this] {
    for (size_t from = 0; from < cluster_.size(); ++from) {
      for (size_t to = 0; cluster_.process(from) != nullptr && to < cluster_.size(); ++to) {
        if (cluster_.process(from)->IsBridged(cluster_.id(to))) return false;
      }
    }
    return true;
  };
  return all_direct() || Must("a bridge outlasts its broken link", all_direct);
}

void Simulation::SetWallClocks(env::Duration offset) {
  for (size_t i = 0; i < options_.members; ++i) cluster_.host(i).SetWallClockOffset(offset);
}

}  // namespace cairn::sim
