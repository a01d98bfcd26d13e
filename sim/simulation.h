// Simulation: the phases that every run has. A kind of run derives from it, and brings its clients
// and checks.
//
//   1. The members start. SetUp makes what the clients need, and starts them.
//   2. The nemesis begins. UnderFaults lets the clients work.
//   3. The nemesis heals everything. AfterFaults waits for progress, and checks the final state.
//   4. CheckHistory and Summarize end the run. Only these two also follow a violation.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/cluster.h"
#include "sim/nemesis.h"
#include "sim/run.h"

namespace cairn::sim {

class Simulation {
 public:
  // The order in which the parts of a run fork their generators from the world's. Another order
  // gives each seed another run, so the recorded seeds of tests and planted bugs depend on it.
  enum class SeedOrder : uint8_t {
    kRunFirst,      // random_, members, nemesis, clients
    kMembersFirst,  // members, nemesis, clients
    kNemesisLast,   // members, the clients that the constructor makes, nemesis
  };

  struct Rules {
    // How long anything may take without faults.
    env::Duration patience;
    // How often Until looks at its condition. 0: after each event.
    env::Duration look_every{0};
    SeedOrder seed_order = SeedOrder::kRunFirst;
    // A range of seeds must see each of these things.
    std::vector<std::string_view> counted = {};
  };

  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;
  virtual ~Simulation() = default;

  // Call this once. `log` is that of Run.
  RunResult Go(bool log);

 protected:
  using Condition = absl::FunctionRef<bool()>;

  Simulation(const RunOptions& options, Rules rules);

  // ---- The phases

  virtual void SetUp() = 0;
  virtual void UnderFaults() { Wait(options_.safety_phase); }
  virtual void AfterFaults() = 0;
  virtual void CheckHistory() {}
  // By default, the summary lists the counts. That of the nemesis is appended.
  virtual void Summarize(RunResult& result);

  // ---- Time. A violation ends each wait at once, and it then returns false.

  bool Wait(env::Duration time);
  // Calls `done` after each event. False if the time runs out.
  bool RunUntil(env::Duration bound, Condition done);
  // The same, but it calls `done` as often as the rules say.
  bool Until(env::Duration bound, Condition done);
  // Like Until, but `what` is a violation of liveness if the time runs out.
  bool Must(env::Duration bound, const std::string& what, Condition done);
  bool Must(const std::string& what, Condition done) { return Must(patience(), what, done); }
  // Reports a violation, unless an earlier one has ended the wait. Returns false.
  bool Stalls(std::string_view checker, const std::string& what);
  env::Duration patience() const { return rules_.patience; }

  // These let a run follow the members while it waits. BeforeLook needs Rules::look_every.
  virtual void AfterEvent() {}
  virtual void BeforeLook() {}

  // ---- Hosts

  // Starts a process on `host`, in which `start` fills `slot`. The process's end empties it.
  template <class Slot, class Start>
  static void StartClient(env::sim::Host& host, Slot& slot, Start start) {
    host.Start([&slot, start = std::move(start)](env::sim::Process& process) {
      process.OnDeath([&slot] { slot.reset(); });
      start(process);
    });
  }
  // Ends the processes of all hosts but the members.
  void EndClients();
  // `host` must have a process.
  void PauseFor(env::sim::Host& host, env::Duration length);
  // The held messages arrive afterwards.
  void BlockFor(env::sim::Host& from, env::sim::Host& to, env::Duration length);
  // Breaks the connections between `host` and all members.
  void ResetConnections(env::sim::Host& host);
  // In every fourth run, two voters lose their link until MendLink. Both wait until the members'
  // connections have followed. All progress that a run demands in between must come nonetheless.
  bool BreakLink();
  bool MendLink();
  // Of all members.
  void SetWallClocks(env::Duration offset);

  const Nemesis& nemesis() const { return *nemesis_; }

  const RunOptions& options_;
  Counts counts_;
  Violations violations_;
  env::sim::World world_;
  Random random_;
  Cluster cluster_;

 private:
  RunResult Report();

  const Rules rules_;
  std::optional<std::pair<size_t, size_t>> broken_link_;
  std::optional<Nemesis> nemesis_;  // SeedOrder says when it is made
};

inline double Seconds(env::Duration time) { return static_cast<double>(time.count()) / 1e9; }

// Rules::patience of most workloads.
inline env::Duration UsualTimeout(const RunOptions& options) {
  return 40 * options.election + env::seconds(40);
}

}  // namespace cairn::sim
