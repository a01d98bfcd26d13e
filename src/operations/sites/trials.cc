#include "src/operations/sites/trials.h"

#include <utility>

#include "src/env/worker.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/sources.h"

namespace cairn::standby {

TrialOutcome Trials::Poll(const Trial& trial, const config::BackupConfig& config,
                          const apply::SiteRecord& site) {
  if (wanted_.exchange(trial.id) == trial.id) return outcome_;
  outcome_ = {.pending = true};
  if (worker_ == nullptr) worker_ = executor_.NewWorker("backup-probe", env::Priority::kOrdinary);
  env::OnWorker(
      *worker_, [this, trial, config, site] { return Run(trial, config, site); },
      [this, id = trial.id](TrialOutcome outcome) {
        if (wanted_ == id) outcome_ = std::move(outcome);
      });
  return outcome_;
}

TrialOutcome Trials::Run(const Trial& trial, const config::BackupConfig& config,
                         apply::SiteRecord site) const {
  const auto repository =
      OpenRepository(files_, config, [this, id = trial.id] { return wanted_ != id; });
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
  // A site that has taken over is followed anyway.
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
