#include "src/replication/replica/group_loops.h"

#include <algorithm>
#include <utility>

namespace cairn::replica {

GroupLoops::GroupLoops(env::Executor& main, const Options& options)
    : options_(options), round_(main, [this] { RunRound(); }) {
  while (sides_.size() + 1 < options.count)
    sides_.emplace_back(options.source->NewLoop("group-loop"))->Start();
}

void GroupLoops::Add(GroupId group, Job& job, uint64_t weight) {
  waiting_[group] = {&job, weight};
  round_.Request();
}

void GroupLoops::RunRound() {
  std::vector<Job*> jobs;
  uint64_t weight = 0;
  for (const auto& [group, each] : std::exchange(waiting_, {})) {
    jobs.push_back(each.job);
    weight += each.weight;
  }
  const size_t loops = std::clamp<size_t>(
      std::min<size_t>(jobs.size(), weight / options_.least_for_loop), 1, options_.count);
  const auto run_part = [&jobs, loops](size_t loop) {
    for (size_t i = loop; i < jobs.size(); i += loops) jobs[i]->RunAside();
  };
  in_round_ = true;
  for (size_t i = 0; i + 1 < loops; ++i) sides_[i]->Fork([&run_part, i] { run_part(i); });
  run_part(loops - 1);
  for (size_t i = 0; i + 1 < loops; ++i) sides_[i]->Join();
  in_round_ = false;
  for (Job* job : jobs) job->Settle();
}

}  // namespace cairn::replica
