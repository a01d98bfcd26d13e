#include "src/operations/sites/trials.h"

#include <algorithm>
#include <utility>

#include "src/env/worker.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/sources.h"

namespace cairn::standby {

TrialOutcome Trials::Poll(const Trial& trial, const config::BackupConfig& config,
                          const apply::SiteRecord& site) {
  constexpr size_t kMostTrials = 8;
  const auto known = [this](uint64_t id) {
    return std::ranges::find_if(recent_, [id](const auto& each) { return each.first == id; });
  };
  if (known(trial.id) != recent_.end()) return known(trial.id)->second;
  if (recent_.size() == kMostTrials && !recent_.front().second.pending) recent_.pop_front();
  if (recent_.size() == kMostTrials) return {.pending = true};
  if (worker_ == nullptr) worker_ = executor_.NewWorker("backup-probe", env::Priority::kOrdinary);
  recent_.emplace_back(trial.id, TrialOutcome{.pending = true});
  env::OnWorker(
      *worker_, [this, trial, config, site] { return Run(trial, config, site); },
      [known, id = trial.id](TrialOutcome outcome) { known(id)->second = std::move(outcome); });
  return {.pending = true};
}

TrialOutcome Trials::Run(const Trial& trial, config::BackupConfig config,
                         apply::SiteRecord site) const {
  config.access.outage = kShortOutage;
  const auto repository = OpenRepository(files_, config, [this] { return stops_.load(); });
  if (!repository.ok()) return {.refusal = repository.status()};
  const bool follows = site.role == apply::SiteRole::kStandby;
  const uint64_t present = follows                                 ? site.source
                           : site.role != apply::SiteRole::kActive ? site.name()
                                                                   : 0;
  site.wanted_source = trial.wanted_source != 0 ? trial.wanted_source : present;
  Result<Source> source = ChooseSource(**repository, site);
  if (!source.ok()) return {.refusal = source.status()};
  if (Status s = SiteMarks(**repository).ProveTarget(); !s.ok()) return {.refusal = s};
  if (present == 0) return {.source = source->identity, .others = std::move(source->others)};

  Sources sources;
  site.source = present;
  site.successor = 0;
  if (Status s = sources.Refresh(**repository, site); !s.ok()) return {.refusal = s};
  // On the way back, the marks lead from this site to its successor. No lock is lost by that.
  if (trial.wanted_source != 0) {
    const bool same = !follows && sources.Has(source->identity);
    return {.source = same ? present : source->identity, .others = std::move(source->others)};
  }
  if (Status s = sources.Newest(**repository, site).status(); !s.ok()) return {.refusal = s};
  if (follows && sources.rival().identity != 0)
    return {.refusal = {StatusCode::kFailedPrecondition, ChoiceOf(sources.rival(), present)}};
  return {.source = present};
}

}  // namespace cairn::standby
