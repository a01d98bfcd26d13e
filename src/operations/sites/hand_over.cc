// The tasks of a site that hands over, or has just been promoted.
#include "src/base/log.h"
#include "src/operations/backups/transfer/refill.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/disks/calls.h"
#include "src/operations/sites/site_job.h"

namespace cairn::standby {
namespace {

// While a large backup was made and applied, clients may have written much again.
constexpr uint64_t kSmallBackupBytes = 64 << 20;
constexpr int kMostCatchUps = 3;
// A standby may be down or stuck. Its promotion then proves what it has, so these only bound a wait.
constexpr env::Duration kStandbyBegins = env::seconds(2), kStandbyApplies = env::seconds(20);
constexpr int kApplyingPerSaving = 4;
constexpr env::Duration kBetweenLooksAtPins = env::milliseconds(200);

}  // namespace

Status SiteJob::CatchUp() {
  if (caught_up_for_ == view_.site.order) return OkStatus();
  for (int round = 0; round < kMostCatchUps; ++round) {
    const env::Time began = cluster_->Now();
    const Result<backup::Manifest> made = SaveWhole();
    if (!made.ok()) return made.status();
    if (Status s = AwaitStandbys(*made, cluster_->Now() - began); !s.ok()) return s;
    if (made->added_bytes < kSmallBackupBytes) break;
  }
  caught_up_for_ = view_.site.order;
  return OkStatus();
}

Status SiteJob::AwaitStandbys(const backup::Manifest& made, env::Duration took) {
  using Applying = SiteMarks::Applying;
  const env::Time begins = cluster_->Now() + PollIntervalFor(made.every_seconds) + kStandbyBegins;
  const env::Time ends = begins + kStandbyApplies + kApplyingPerSaving * took;
  for (;; cluster_->Pause(kBetweenLooksAtPins)) {
    const Result<Applying> progress = marks().ProgressWith(made.id);
    if (!progress.ok() || *progress == Applying::kDone) return progress.status();
    if (cluster_->Now() >= (*progress == Applying::kNotBegun ? begins : ends)) return OkStatus();
  }
}

Result<apply::SiteBackup> SiteJob::SaveLast() {
  if (saved_last_.first == view_.site.fence) return saved_last_.second;
  const Result<backup::Manifest> last = SaveWhole();
  if (!last.ok()) return last.status();
  log::Info("made the last backup of a hand-over", {{"number", last->id.number}});
  saved_last_ = {view_.site.fence, SiteBackupOf(*last)};
  return saved_last_.second;
}

Result<backup::Manifest> SiteJob::SaveWhole() {
  backup::SaveOptions options;
  options.scheduled_by = options_.member;
  options.every_seconds = static_cast<uint64_t>(config_.schedule.every_seconds);
  Result<backup::Manifest> made = backup::Save(*cluster_, *repository_, options);
  if (!made.ok() || made->whole()) return made;
  return Status(StatusCode::kUnavailable, "the backup lacks " + GapsOf(*made));
}

// After the switch, the object store is frozen until the file systems have claimed their bytes.
Status SiteJob::Settle() {
  if (view_.has_files) {
    const backup::RefillOptions options{.first =
                                            Load(view_.site.backup).ok() ? &manifest_ : nullptr};
    if (Status s = backup::Refill(*cluster_, *repository_, options).status(); !s.ok()) return s;
    const Status resumed = cluster_->Call(objects::calls::kResume.path, "").status();
    if (!resumed.ok()) return resumed;
  }
  std::vector<NodeId> readers = view_.MemberIds();
  readers.push_back(kNobody);
  for (const NodeId reader : readers) {
    if (Status s = marks().Unpin(view_.site.settles, reader); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace cairn::standby
