#include "src/operations/backups/transfer/caretaker.h"

#include <algorithm>
#include <string>

#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/store_fetcher.h"

namespace cairn::backup {
namespace {

constexpr int kRestPerWork = 50;
// Each slice costs a walk of all indexes, so a round has at most this many.
constexpr int64_t kMostSlices = 4096;
// And about this many at least, so that a restart loses little, also after a long pause.
constexpr int64_t kFewestSlices = 16;
// Says where the last slice has ended, and when. So any member goes on from there.
constexpr char kCheckedFile[] = "checked";

}  // namespace

Status Caretaker::Run(Cluster& cluster, const Repository& repository) {
  const Result<cairnpb::BackupPlan> plan = StoreFetcher(cluster, /*held=*/true).Plan();
  if (!plan.ok()) return plan.status();
  // An outage says nothing about the cost.
  const auto rest = [&cluster](env::Time began, const Status& outcome) {
    return (outcome.code() == StatusCode::kUnavailable ? 0 : kRestPerWork) *
           (cluster.Now() - began);
  };
  if (const env::Time began = cluster.Now(); options_.keep && began >= next_prune_) {
    pruned_ = Prune(repository, *plan);
    next_prune_ = began + rest(began, pruned_);
  }
  const env::Duration round = env::seconds(options_.check_every_seconds);
  if (const env::Time began = cluster.Now();
      options_.check_every_seconds > 0 && began >= next_check_ &&
      MaybeCheck(cluster, repository, plan->head().unix_seconds())) {
    next_check_ = began + std::min(rest(began, checked_), round / (2 * kFewestSlices));
  }
  return pruned_.ok() ? checked_ : pruned_;
}

// Backups that a command has made stay, and so do those of other clusters. One without an identity
// may be of any cluster that had the same flags.
Status Caretaker::Prune(const Repository& repository, const cairnpb::BackupPlan& plan) const {
  const uint64_t identity = plan.head().identity();
  const auto expired = Expired(repository, *options_.keep, [&](const Manifest& manifest) {
    return manifest.cluster == plan.cluster() && manifest.identity == identity &&
           !manifest.scheduled_by.empty();
  });
  if (!expired.ok()) return expired.status();
  if (Status s = identity == 0 ? OkStatus() : RemoveUnpinned(repository, *expired).status();
      !s.ok())
    return s;
  return Sweep(repository).status();
}

// The slice is the share of a round that has passed since the last one.
bool Caretaker::MaybeCheck(Cluster& cluster, const Repository& repository, int64_t now) {
  const int64_t round = options_.check_every_seconds, every = options_.every_seconds;
  Slice slice;
  int64_t last = 0;
  const Result<std::string> noted = repository.ReadFile(kCheckedFile, repository.cipher());
  if (noted.status().code() == StatusCode::kUnavailable) {
    checked_ = noted.status();
    return true;
  }
  if (checked_.code() == StatusCode::kUnavailable) checked_ = OkStatus();
  if (!noted.ok() || !codec::Decode(*noted, slice.begin, last) || last > now + every)
    last = now - std::max(every, round / kMostSlices + 1);
  if ((now - last) * kMostSlices < round) return false;
  const int64_t seconds = std::min({now - last, std::max(2 * every, round / kFewestSlices), round});
  slice.length = static_cast<uint32_t>((seconds * Slice::kCircle + round - 1) / round);

  Meter meter(cluster, options_.bytes_a_second);
  const Result<Checked> checked = Check(
      repository, [&](const Checked& so_far) { meter.Pass(so_far.bytes - meter.bytes()); }, slice);
  checked_ = checked.status();
  if (!checked.ok()) return true;
  const uint32_t end = (slice.begin + slice.length) % Slice::kCircle;
  checked_ = repository.WriteFile(kCheckedFile, codec::Encode(end, now), repository.cipher());
  if (const Status& news = checked->news; !news.ok()) {
    const bool is_damage = news.code() == StatusCode::kDataLoss;
    checked_ = {news.code(), news.message() + (is_damage ? "; later backups do without it" : "")};
  }
  return true;
}

}  // namespace cairn::backup
