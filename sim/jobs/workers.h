// Workers: the workers of a run, and the faults that hit them. It also checks the verdicts on their
// reports.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "sim/jobs/worker_process.h"

namespace cairn::sim::batch {

struct WorkerSettings {
  size_t count;
  uint32_t slots;
  env::Duration fault_gap_max;
  double step_chance;  // that a step of a worker brings a fault for it or for the leader
};

class Workers {
 public:
  // `leader` gives the host that leads the store, or null.
  Workers(env::sim::World& world, Shared& shared, const WorkerSettings& settings,
          std::function<env::sim::Host*()> leader);

  // The faults begin too, if the run has any.
  void Start(const objects::RemoteOptions& remote, const std::vector<objects::Token>& tokens);
  size_t count() const { return settings_.count; }
  void Heal();
  // For good, between a worker and another one or a member.
  void BreakLink();
  // Returns the path of a file left on any worker, or "".
  std::string Leftover();

 private:
  struct Machine {
    explicit Machine(env::sim::Host& its_host) : host(its_host) {}

    env::sim::Host& host;
    std::optional<WorkerProcess> process;
  };

  void Launch(size_t i);
  void OnVerdict(const jobspb::Report& report, jobspb::Reply::Verdict verdict);
  void OnBeat(const jobspb::Beat& beat);
  void OnStep(size_t i);
  void ScheduleFault();
  void Strike(Machine& machine);
  void KillOrStall(env::sim::Host& host);
  void Cut(env::sim::Host& host);
  void DamageMapFile(env::sim::Disk& disk);
  env::Duration Length();

  env::sim::World& world_;
  Shared& shared_;
  const WorkerSettings settings_;
  const std::function<env::sim::Host*()> leader_;
  Random random_ = world_.random().Fork();
  objects::RemoteOptions remote_;
  std::vector<objects::Token> tokens_;
  std::deque<Machine> machines_;
  bool faulty_ = false;
  // The attempts whose success was accepted, by job, stage, task and round.
  std::map<std::tuple<uint64_t, bool, uint32_t, uint32_t>, uint64_t> accepted_;
};

}  // namespace cairn::sim::batch
