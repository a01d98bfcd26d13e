// cairn-model: an exhaustive search of small worlds of the core, of an extent and of sites, and
// random walks through a sharded store. See `./x model --help`.
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

#include "src/base/mutation.h"
#include "src/base/mutation_list.h"
#include "tests/model/explorer.h"
#include "tests/model/extent_model.h"
#include "tests/model/race_model.h"
#include "tests/model/sharding_model.h"
#include "tests/model/sites_model.h"

namespace {

constexpr char kUsage[] =
    "cairn-model [--scale N] [--max-states N] [--only NAME] [--mutation NAME]\n"
    "  --scale N       how much may happen in a world: 0 (seconds) and up (1)\n"
    "  --max-states N  at most so many states of each (20000000: about 200 bytes each)\n"
    "  --only NAME     of the scenarios only this one, or all of the sites with \"sites\"\n"
    "  --mutation NAME with this bug switched on; in a build with mutations\n";

struct Arguments {
  int scale = 1;
  uint64_t max_states = 20'000'000;
  std::string only, mutation;
};

bool Parse(int argc, char** argv, Arguments* a) {
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string name = argv[i];
    if (name == "--scale") {
      a->scale = std::atoi(argv[i + 1]);
    } else if (name == "--max-states") {
      a->max_states = std::strtoull(argv[i + 1], nullptr, 10);
    } else if (name == "--only") {
      a->only = argv[i + 1];
    } else if (name == "--mutation") {
      a->mutation = argv[i + 1];
    } else {
      return false;
    }
  }
  return argc % 2 == 1;
}

bool SwitchOn([[maybe_unused]] const std::string& name) {
#ifdef CAIRN_MUTATIONS
  for (const cairn::base::MutationInfo& mutation : cairn::base::kMutations) {
    if (mutation.name != name) continue;
    cairn::base::active_mutation = mutation.name;
    return true;
  }
#endif
  return false;
}

bool Print(const std::string& name, const cairn::model::Searched& e) {
  if (!e.fault.empty()) {
    std::fprintf(stderr, "model '%s': %s\n", name.c_str(), e.fault.c_str());
    return false;
  }
  std::printf("%-28s %10llu states %11llu steps%s\n", name.c_str(),
              static_cast<unsigned long long>(e.states), static_cast<unsigned long long>(e.steps),
              e.complete ? "" : ", not all: more states than --max-states");
  std::fflush(stdout);
  return true;
}

bool SearchExtents(const Arguments& a) {
  for (const auto& world : cairn::objects::model::ExtentWorlds(a.scale)) {
    if (!a.only.empty() && world.name != a.only) continue;
    const auto e = cairn::objects::model::Search(world, a.max_states);
    if (!Print(world.name, {e.states, e.steps, e.complete, e.loss})) return false;
  }
  return true;
}

bool SearchSites(const Arguments& a) {
  namespace model = cairn::standby::model;
  const auto wanted = [&](const std::string& name) {
    return a.only.empty() || a.only == name || a.only == "sites";
  };
  for (const auto& world : model::SitesWorlds(a.scale)) {
    if (wanted(world.name) && !Print(world.name, Search(world, a.max_states))) return false;
  }
  const model::RaceWorld race{{1, 2, 3}, static_cast<uint64_t>(4 + a.scale)};
  return !wanted("sites: race") || Print("sites: race", Search(race, a.max_states));
}

bool WalkShards(const Arguments& a) {
  if (!a.only.empty() && a.only != "sharding") return true;
  const auto w = cairn::sharding::model::Walk({}, a.scale == 0 ? 10'000 : a.scale * 300'000);
  std::printf("%-28s %10llu histories, %llu commits, %llu replacements\n", "sharding",
              static_cast<unsigned long long>(w.histories),
              static_cast<unsigned long long>(w.commits),
              static_cast<unsigned long long>(w.switches));
  if (w.failure.empty()) return true;
  std::fprintf(stderr, "model 'sharding', last history: %s\n", std::string(w.failure).c_str());
  return false;
}

}  // namespace

int main(int argc, char** argv) {
  Arguments a;
  if (!Parse(argc, argv, &a) || (!a.mutation.empty() && !SwitchOn(a.mutation))) {
    std::fputs(kUsage, stderr);
    return 2;
  }
  for (const auto& options : cairn::raft::model::Scenarios(a.scale)) {
    if (!a.only.empty() && options.name != a.only) continue;
    const auto e = cairn::raft::model::Explore(options, a.max_states);
    std::printf(
        "%-28s %10llu states %11llu steps, %llu not followed, deepest %zu, committed %zu%s\n",
        options.name.c_str(), static_cast<unsigned long long>(e.states),
        static_cast<unsigned long long>(e.steps), static_cast<unsigned long long>(e.not_followed),
        e.deepest, e.most_committed, e.complete ? "" : ", not all: more states than --max-states");
    std::fflush(stdout);
  }
  return SearchExtents(a) && SearchSites(a) && WalkShards(a) ? 0 : 1;
}
