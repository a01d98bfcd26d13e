#include "src/operations/sites/lookout.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/protocol/invariants.h"

namespace cairn::standby {
namespace {

constexpr env::Duration kShortestBetweenLooks = env::seconds(1);

}  // namespace

void Lookout::Use(const config::BackupConfig& config) {
  const auto own = std::make_shared<config::BackupConfig>(config);
  own->access.outage = kShortOutage;
  *wanted_.Lock() = own;
}

Status Lookout::Pass(backup::Cluster& cluster, backup::MemberJob::Turn& turn) {
  const std::shared_ptr<const config::BackupConfig> config = *wanted_.Lock();
  if (std::exchange(config_, config) != config) place_.reset();
  const env::Time began = cluster.Now();
  const Result<MemberView> view = member_.ReadSiteView(cluster);
  turn.pause = kShortestBetweenLooks;
  if (!view.ok() || config->access.place.empty()) return view.status();
  const std::vector<uint64_t> identities = IdentitiesToWatch(*view);
  bool clear = !identities.empty();
  for (const uint64_t identity : identities) {
    const Status seen = Look(cluster, *config, identity);
    if (seen.ok()) {
      const Status stopped = Stop(cluster, *config, identity);
      ReadCards(cluster, *view);  // for the last time
      return stopped;
    }
    if (seen.code() == StatusCode::kNotFound) continue;
    // The schedule reports a repository that it cannot reach. The credentials may have changed.
    place_.reset();
    clear = false;
  }
  if (clear) {
    ++looks_;
    ReadCards(cluster, *view);
  }
  if (clear && view->site.role == apply::SiteRole::kActive) {
    const env::Duration interval =
        std::min<env::Duration>(env::seconds(config->schedule.every_seconds), kLongestBetweenLooks);
    turn.pause = std::max(began + interval - cluster.Now(), env::Duration(0));
  }
  return OkStatus();
}

void Lookout::ReadCards(backup::Cluster& cluster, const MemberView& view) {
  const Status read = cards_.Read(cluster, view, *config_, *place_);
  // A standby may just be replacing its card.
  if (!read.ok() && read.code() != StatusCode::kNotFound && warnings_.Allow(cluster.Now()))
    log::Warn("cannot keep the logins in step with the other site", {{"error", read}});
}

// NotFound: nobody has taken over.
Status Lookout::Look(backup::Cluster& cluster, const config::BackupConfig& config,
                     uint64_t identity) {
  if (place_ == nullptr) {
    const Result<backup::Access> access = config.PresentAccess(files_);
    auto place = access.ok() ? access->Reach(files_, [&cluster] { return cluster.stops(); })
                             : access.status();
    if (!place.ok()) return {StatusCode::kUnavailable, place.status().message()};
    place_ = *std::move(place);
  }
  return place_->Get(SuccessorFile(identity), 0, 1).status();
}

// Only a sealed mark counts. Otherwise whoever can write into the bucket could stop the cluster.
Status Lookout::Stop(backup::Cluster& cluster, const config::BackupConfig& config,
                     uint64_t identity) {
  const auto repository = OpenRepository(files_, config, [&cluster] { return cluster.stops(); });
  if (!repository.ok()) return repository.status();
  const Result<uint64_t> successor = SiteMarks(**repository).SuccessorOf(identity);
  if (!successor.ok() || *successor == 0) return successor.status();
  for (;;) {
    const Result<MemberView> view = member_.ReadSiteView(cluster);
    if (!view.ok() || IdentitiesToWatch(*view).empty()) return view.status();
    const Status changed = member_.Change(cluster, Superseded(view->site, identity, *successor));
    if (changed.code() == StatusCode::kAborted) continue;
    if (changed.ok()) {
      log::Warn("another site has taken over the repository, so this cluster takes no writes",
                {{"successor", log::Hex(*successor)}});
    }
    return changed;
  }
}

}  // namespace cairn::standby
