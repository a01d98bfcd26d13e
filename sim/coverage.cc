#include "sim/coverage.h"

#include "sim/workload.h"

namespace cairn::sim {
namespace {

size_t Of(const RunResult& result, Fault fault) {
  return result.faults_by_kind[static_cast<size_t>(fault)];
}

}  // namespace

void Coverage::Add(const RunResult& result) {
  for (const auto& [name, count] : result.skipped) skipped_[name] += count;
  for (const auto& [name, count] : result.excused) excused_[name] += count;
  if (result.workload != nullptr) {
    workload_ = result.workload;
    ++runs_with_workload_;
    for (const auto& [name, count] : result.counts) counts_[name] += count;
    return;
  }
  if (result.with_users) {
    ++runs_with_users_;
    access_ += result.access;
    return;
  }
  ++runs_;
  if (result.succeeded_under_fire < kFewRequests) ++idle_;
  if (result.trial.held) ++trials_[static_cast<size_t>(result.trial.trial)];
  for (size_t i = 0; i < kFaults; ++i) faults_[i] += result.faults_by_kind[i];
  for (size_t i = 0; i < kDamages; ++i) damages_[i] += result.damages[i];
  member_changes_ += result.member_changes;
  reopened_ += result.stores.reopened;
  lost_stores_ += result.stores.lost ? 1 : 0;
  repairs_ += result.repairs;
  const size_t damages = Of(result, Fault::kDamageStore) + Of(result, Fault::kDamageLog);
  members_and_damage_ += result.member_changes > 0 && damages > 0 ? 1 : 0;
}

std::vector<std::string> Coverage::Missing() const {
  std::vector<std::string> missing = Absent(/*all=*/false);
  if (runs_ < kRunsForFaults) return missing;
  if (lost_stores_ * kRunsForOneLoss > runs_)
    missing.emplace_back("many runs in which a store lost its majority");
  if (idle_ * kRunsForOneIdle > runs_)
    missing.emplace_back("many runs in which next to no request succeeded under faults");
  return missing;
}

std::vector<std::string> Coverage::Absent(bool all) const {
  const auto enough = [all](size_t runs, size_t least) { return runs >= (all ? 1 : least); };
  std::vector<std::string> missing;
  const auto need = [&](size_t seen, const std::string& what) {
    if (seen == 0) missing.push_back(what);
  };
  if (enough(runs_, kRunsForTrials)) {
    for (int i = 0; i < kTrials; ++i) {
      const auto trial = static_cast<Trial>(i);
      if (trial == Trial::kNone) continue;
      need(trials_[static_cast<size_t>(i)],
           std::string("the trial ") + TrialName(trial) + " was never held");
    }
  }
  if (enough(runs_, kRunsForFaults)) {
    for (int i = 0; i < kFaults; ++i) {
      need(faults_[static_cast<size_t>(i)],
           std::string("the fault ") + FaultName(static_cast<Fault>(i)) + " never came about");
    }
    for (int i = 0; i < kDamages; ++i) {
      need(damages_[static_cast<size_t>(i)],
           std::string("the damage ") + DamageName(static_cast<Damage>(i)) + " never came about");
    }
    need(member_changes_, "the members never changed");
    need(repairs_, "nothing was ever repaired");
    need(reopened_, "no group was ever closed on purpose");
    need(members_and_damage_, "changes of the members and damage never met in a run");
  }
  if (enough(runs_with_users_, kRunsForUsers)) {
    need(access_.denied, "no user was ever denied anything");
    need(access_.invalid_tokens, "no token was ever invalid");
    need(access_.expired_tokens, "no token ever expired");
    need(access_.wrong_passwords, "no password was ever wrong");
    need(access_.events, "no watch ever showed an event");
    need(access_.ended_watches, "no watch ever ended with its permission");
  }
  if (workload_ != nullptr && enough(runs_with_workload_, workload_->runs_for_coverage)) {
    for (const auto& [name, count] : counts_) need(count, "there were no " + std::string(name));
  }
  const std::string_view simulator = workload_ != nullptr ? workload_->name : "keys";
  if (!enough(runs_ + runs_with_workload_, kRunsForProbes)) return missing;
  for (const base::Probe* probe = probes_; probe != nullptr; probe = probe->next) {
    if (probe->simulator == simulator && (all || probe->required) && !probe->reached)
      missing.push_back("it never happened that " + std::string(probe->branch));
  }
  return missing;
}

}  // namespace cairn::sim
