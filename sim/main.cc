// cairn-sim: runs seeds and reports for each whether all checks passed. For a failed seed it prints
// the command that replays it, and the exit code is 1. The exit code is also 1 if a large range of
// seeds, with randomly drawn options, did not cover what it should, or if no seed reached the probe of
// --reach.
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "sim/coverage.h"
#include "sim/run.h"
#include "sim/workload.h"
#include "src/base/mutation.h"
#include "src/base/mutation_list.h"

namespace cairn::sim {
namespace {

char replay_line[256];

// A failed CHECK in a member aborts the process, so print the seed.
extern "C" void OnAbort(int) {
  const char* parts[] = {"\nFAILED by a CHECK. Replay: ", replay_line, "\n"};
  for (const char* part : parts) {
    if (write(STDERR_FILENO, part, std::strlen(part)) < 0) break;
  }
}

struct Arguments {
  std::optional<uint64_t> seed;
  std::string seeds;
  uint64_t count = 1;
  double duration = 0;  // 0: the seed decides
  std::string only, mutation;
  std::string reach;  // the text of a probe
  bool list_mutations = false;
  bool verbose = false;
  bool quiet = false;
  uint64_t twice_every = 0;
  bool stop = false;  // at the first failed seed
  Overrides overrides;
  std::string extra;  // what a replay needs besides the seed and the kind of run
};

// The option that selects this kind of run, after a blank. Empty for the usual kind.
std::string KindOfRun(const Overrides& overrides) {
  if (overrides.workload != nullptr) return fmt::format(" --{}", overrides.workload->name);
  return overrides.with_users ? " --users" : "";
}

// Returns 0 if all checks passed.
int RunSeed(uint64_t seed, const Arguments& arguments, Coverage* coverage) {
  const std::string replay =
      fmt::format("./x sim --seed {}{}{}", seed, KindOfRun(arguments.overrides), arguments.extra);
  replay.copy(replay_line, sizeof replay_line - 1);
  replay_line[std::min(replay.size(), sizeof replay_line - 1)] = '\0';
  const RunOptions options = DrawOptions(seed, arguments.overrides);
  if (!arguments.quiet) fmt::print("seed {}: {}\n", seed, options.ToString());
  std::fflush(stdout);
  RunResult result = Run(options, arguments.verbose);
  coverage->Add(result);
  if (arguments.twice_every > 0 && seed % arguments.twice_every == 0) {
    const RunResult again = Run(options, false);
    if (again.hash != result.hash)
      result.violations.push_back({"determinism", "the same seed gave a different run"});
  }
  if (!arguments.quiet)
    fmt::print("seed {}: hash {:016x}; {}\n", seed, result.hash, result.summary);
  if (result.violations.empty()) return 0;
  if (arguments.quiet)
    fmt::print("seed {}: {}\nseed {}: {}\n", seed, options.ToString(), seed, result.summary);
  for (size_t i = 0; i < result.violations.size() && i < 5; ++i) {
    fmt::print("seed {}: VIOLATION of {}: {}\n", seed, result.violations[i].checker,
               result.violations[i].what);
  }
  fmt::print("{}FAILED. Replay: {}\n", result.members, replay);
  std::fflush(stdout);
  return 1;
}

struct Mutation {
  base::MutationInfo info;
  const Workload* workload;  // null for those of the core
};

std::vector<Mutation> AllMutations() {
  std::vector<Mutation> all;
  for (const base::MutationInfo& info : base::kMutations) all.push_back({info, nullptr});
  for (const auto& [name, workload] : Workloads()) {
    for (const base::MutationInfo& info : workload->mutations) all.push_back({info, workload});
  }
  return all;
}

// Returns false, and prints why, if this build has no mutation of that name.
bool SwitchOn(std::string_view name, Overrides& overrides) {
  const std::vector<Mutation> all = AllMutations();
  const auto found = std::ranges::find(all, name, [](const Mutation& m) { return m.info.name; });
  if (found == all.end()) {
    fmt::print(stderr, "--mutation {}: no such mutation; see --list-mutations\n", name);
    return false;
  }
  if (KindOfRun(overrides).empty()) overrides.workload = found->workload;
#ifdef CAIRN_MUTATIONS
  base::active_mutation = found->info.name;
  return true;
#else
  fmt::print(stderr,
             "--mutation: this build has no mutations; ./x mutations makes one that has them\n");
  return false;
#endif
}

// They exclude each other.
void AddKindsOfRun(CLI::App& app, Overrides& to) {
  std::vector<CLI::Option*> kinds = {
      app.add_flag("--users", to.with_users,
                   "whole servers with users, changing permissions and expiring tokens")};
  for (const auto& named : Workloads()) {
    const Workload* workload = named.second;
    CLI::Option* kind = app.add_flag_callback(
        fmt::format("--{}", workload->name), [&to, workload] { to.workload = workload; },
        std::string(workload->help));
    for (CLI::Option* other : kinds) kind->excludes(other);
    kinds.push_back(kind);
  }
}

void AddOptions(CLI::App& app, Arguments& to) {
  app.add_option("--seed", to.seed,
                 "the first seed; random when neither this nor --seeds is given");
  app.add_option("--seeds", to.seeds, "a range of seeds, A..B, both included");
  app.add_option("--count", to.count, "how many seeds, from --seed on");
  app.add_option("--members", to.overrides.members,
                 "number of members, 3 or 5; by default the seed decides");
  app.add_option("--clients", to.overrides.clients,
                 "number of clients; by default the seed decides");
  app.add_option("--group-loops", to.overrides.group_loops, "of each member; by default 1")
      ->check(CLI::Range(1, 16));
  app.add_option("--duration", to.duration, "seconds of virtual time with faults");
  app.add_flag("--no-faults", to.overrides.no_faults, "inject no faults");
  app.add_option("--only", to.only, "inject only this kind of fault");
  AddKindsOfRun(app, to.overrides);
  app.add_option("--twice-every", to.twice_every,
                 "run every Nth seed twice and compare the hashes");
  app.add_option("--mutation", to.mutation,
                 "activate this bug; requires a build with mutations (./x mutations)");
  app.add_flag("--list-mutations", to.list_mutations, "print the names of all mutations");
  app.add_option("--reach", to.reach,
                 "run seeds until one reaches the probe with this text, and fail if none does");
  app.add_flag("--stop", to.stop, "stop at the first seed that fails");
  app.add_flag("-v,--verbose", to.verbose, "the members' log on stderr, with virtual time");
  app.add_flag("-q,--quiet", to.quiet, "only report failing seeds");
}

// Sets what the arguments fix for all seeds, and `extra`. Returns false after printing an error.
bool ApplyToAllSeeds(Arguments& a) {
  if (!a.mutation.empty()) {
    if (!SwitchOn(a.mutation, a.overrides)) return false;
    a.extra += " --mutation " + a.mutation;
  }
  if (a.overrides.members) a.extra += fmt::format(" --members {}", *a.overrides.members);
  if (a.overrides.clients) a.extra += fmt::format(" --clients {}", *a.overrides.clients);
  if (a.overrides.group_loops)
    a.extra += fmt::format(" --group-loops {}", *a.overrides.group_loops);
  if (a.duration > 0) {
    a.overrides.safety_phase = env::milliseconds(static_cast<int64_t>(a.duration * 1000));
    a.extra += fmt::format(" --duration {}", a.duration);
  }
  if (a.overrides.no_faults) a.extra += " --no-faults";
  if (a.only.empty()) return true;
  for (int i = 0; i < kFaults; ++i) {
    if (a.only == FaultName(static_cast<Fault>(i))) a.overrides.only = static_cast<Fault>(i);
  }
  if (!a.overrides.only) {
    fmt::print(stderr, "--only {}: no such fault; see the names that a run prints\n", a.only);
    return false;
  }
  a.extra += " --only " + a.only;
  return true;
}

struct Seeds {
  uint64_t first = 0, last = 0;
};

// nullopt after printing an error.
std::optional<Seeds> SeedsToRun(const Arguments& a) {
  Seeds seeds;
  if (!a.seeds.empty()) {
    if (std::sscanf(a.seeds.c_str(), "%lu..%lu", &seeds.first, &seeds.last) != 2 ||
        seeds.last < seeds.first) {
      fmt::print(stderr, "--seeds {}: not a range, say 1..200\n", a.seeds);
      return std::nullopt;
    }
    return seeds;
  }
  const auto now = std::chrono::system_clock::now().time_since_epoch().count();
  seeds.first = a.seed.value_or(static_cast<uint64_t>(now) % 1'000'000'000);
  seeds.last = seeds.first + a.count - 1;
  return seeds;
}

// Null if no probe has this text.
const base::Probe* FindProbe(std::string_view branch) {
  const base::Probe* probe = base::Probe::first;
  while (probe != nullptr && probe->branch != branch) probe = probe->next;
  return probe;
}

// Returns their sum.
size_t PrintCounts(std::string_view title, const Counts& counts) {
  size_t sum = 0;
  for (const auto& [name, count] : counts) {
    fmt::print("{}: {} {}\n", title, count, name);
    sum += count;
  }
  return sum;
}

// Returns the exit code.
int RunSeeds(Seeds seeds, const Arguments& arguments) {
  const base::Probe* const goal = FindProbe(arguments.reach);
  if (goal == nullptr && !arguments.reach.empty()) {
    fmt::print(stderr, "--reach \"{}\": no such probe; give the second text of a PROBE\n",
               arguments.reach);
    return 2;
  }
  const auto begin = std::chrono::steady_clock::now();
  uint64_t failed = 0;
  Coverage coverage(base::Probe::first);
  for (uint64_t s = seeds.first; s <= seeds.last; ++s) {
    failed += RunSeed(s, arguments, &coverage) != 0 ? 1 : 0;
    if ((arguments.stop && failed > 0) || (goal != nullptr && goal->reached)) seeds.last = s;
  }
  const double took =
      std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
  const size_t skipped = PrintCounts("skipped", coverage.skipped());
  const size_t excused = PrintCounts("excused", coverage.excused());
  const std::vector<std::string> not_reached = coverage.NotReached();
  if (seeds.last > seeds.first) {  // a single seed leaves out most things
    for (const std::string& what : not_reached) fmt::print("not reached: {}\n", what);
  }
  // Fixed options or a mutation may make some things impossible, so coverage is not checked then.
  bool vacuous = false;
  if (goal != nullptr && goal->reached) {
    fmt::print("seed {}: {}\n", seeds.last, goal->branch);
  } else if (goal != nullptr) {
    fmt::print(
        "VACUITY: it never happened that {0}. A change of timing makes a seed another run. Find a "
        "new one: ./x sim{1}{2} --quiet --seeds 1..10000 --reach \"{0}\"\n",
        goal->branch, KindOfRun(arguments.overrides), arguments.extra);
    vacuous = true;
  } else if (arguments.extra.empty()) {
    for (const std::string& missing : coverage.Missing()) {
      fmt::print("VACUITY: in all these seeds {}\n", missing);
      vacuous = true;
    }
  }
  fmt::print("{} seeds, {} failed, {} skipped, {} excused, {} not reached, {:.1f} s\n",
             seeds.last - seeds.first + 1, failed, skipped, excused, not_reached.size(), took);
  return failed == 0 && !vacuous ? 0 : 1;
}

int Main(int argc, char** argv) {
  Arguments arguments;
  CLI::App app(
      "Simulates a cluster: the released code in a simulated world, with one thread and one seed.");
  AddOptions(app, arguments);
  CLI11_PARSE(app, argc, argv);
  if (arguments.list_mutations) {
    for (const Mutation& m : AllMutations()) fmt::print("{}: {}\n", m.info.name, m.info.what);
    return 0;
  }
  if (!ApplyToAllSeeds(arguments)) return 2;
  const std::optional<Seeds> seeds = SeedsToRun(arguments);
  if (!seeds) return 2;
  signal(SIGABRT, OnAbort);
  return RunSeeds(*seeds, arguments);
}

}  // namespace
}  // namespace cairn::sim

int main(int argc, char** argv) { return cairn::sim::Main(argc, argv); }
