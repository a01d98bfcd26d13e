// Copies: the machines that run `cairn pair`, with the code that ships, and their faults.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/checkers/violations.h"
#include "sim/counts.h"
#include "sim/options.h"
#include "src/services/primary/pair/options.h"

namespace cairn::sim::pair {

// The choices of the seed besides the RunOptions.
struct Settings {
  size_t copies;
  primary::PairOptions options;  // without the URL
  env::Duration slowest_answer;
};

inline std::string CopyAddress(size_t copy) { return "p" + std::to_string(copy) + ":7000"; }

class Copies {
 public:
  Copies(env::sim::World& world, const RunOptions& options, const Settings& settings,
         Counts& counts, Violations& violations);
  Copies(const Copies&) = delete;
  Copies& operator=(const Copies&) = delete;
  ~Copies();

  void StartFaults();
  // Ends the faults, and starts all copies that are down.
  void Heal();
  // One is the primary, and all others have replayed what it has run.
  bool Level();

 private:
  struct Copy;

  void Start(size_t i);
  void Strike();
  size_t Victim();
  void Cut(size_t i, env::Duration length);

  env::sim::World& world_;
  const RunOptions& options_;
  const Settings& settings_;
  Counts& counts_;
  Violations& violations_;
  Random random_;
  bool faults_ = false;
  std::vector<env::sim::Host*> hosts_;
  std::vector<std::unique_ptr<Copy>> running_;  // null: down
  env::Time slow_until_{};                      // for backups
};

}  // namespace cairn::sim::pair
