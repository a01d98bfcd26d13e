// Clients: the machines of the programs, and their faults. A program moves to another member, is
// paused, dies, or is cut off from some members, often for longer than its session lasts.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "sim/options.h"
#include "sim/zookeeper/program.h"

namespace cairn::sim::zk {

inline env::Address AddressOf(size_t member) { return {"m" + std::to_string(member) + ":2181"}; }

class Clients {
 public:
  // The members must be the first hosts of the world.
  Clients(env::sim::World& world, const RunOptions& options, env::Duration session_timeout)
      : world_(world),
        options_(options),
        session_timeout_(session_timeout),
        random_(world.random().Fork()) {}
  ~Clients() { KillAll(); }

  void StartWithFaults();
  // Ends the faults, and forgets the progress so far.
  void Heal();
  void ResetProgress();
  // Their sessions are left to expire.
  void KillAll();
  // One for each member.
  void StartSurveyors();

  // The name of a program that has achieved nothing. Empty if there is none.
  std::string Stuck() const;
  const Ledger& ledger() const { return ledger_; }

 private:
  struct Machine {
    env::sim::Host& host;
    MakeProgram make;
    std::vector<env::Address> servers;
    std::unique_ptr<Program> program{};
    size_t rounds = 0;
  };

  void Add(const std::string& name, MakeProgram make, size_t count = 1);
  // Starts or resumes its program.
  void Revive(Machine& machine);
  void Strike();
  void Cut(const env::sim::Host& host);
  // Unless the faults have ended by then.
  void Within(env::Duration longest, env::Task task);

  env::sim::World& world_;
  const RunOptions& options_;
  const env::Duration session_timeout_;
  Random random_;
  Ledger ledger_;
  std::deque<Machine> machines_;
  bool faults_ = false;
};

}  // namespace cairn::sim::zk
