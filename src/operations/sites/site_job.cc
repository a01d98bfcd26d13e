#include "src/operations/sites/site_job.h"

#include <algorithm>
#include <set>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/base/log.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/transfer/refill.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/disks/calls.h"
#include "src/operations/sites/files_feed.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/switch.h"

namespace cairn::standby {
namespace {

using apply::SiteRecord;
using apply::SiteRole;

constexpr env::Duration kBusyPollInterval = env::milliseconds(200),
                        kIdlePollInterval = env::seconds(1);
// A site that has lost the repository should stop soon, however seldom it makes backups.
constexpr env::Duration kLongestInterval = env::seconds(15);
// Such a failure may come only after a whole store was read.
constexpr int kRestAfterDamage = 4;
constexpr env::Duration kBetweenStageScrubs = env::seconds(24 * 3600);

std::string AppliedFile(const std::string& stage) { return stage + "/applied"; }

}  // namespace

SiteJob::SiteJob(env::FileSystem& files, SiteMember& member, Options options)
    : files_(files),
      member_(member),
      options_(std::move(options)),
      stage_(files, options_.open, options_.stage) {
  const Result<std::string> noted = env::ReadWholeFile(files_, AppliedFile(options_.stage));
  progress_.applied =
      codec::Parse<apply::SiteBackup>(noted.ok() ? *noted : "").value_or(apply::SiteBackup());
}

void SiteJob::Use(config::BackupConfig config) {
  const std::lock_guard lock(mutex_);
  wanted_ = std::move(config);
}

SiteJob::Progress SiteJob::progress() const {
  const std::lock_guard lock(mutex_);
  return progress_;
}

Status SiteJob::Pass(backup::Cluster& cluster, backup::MemberJob::Turn& turn) {
  cluster_ = &cluster;
  Result<SiteView> view = member_.ReadSiteView(cluster);
  if (!view.ok()) return view.status();
  bool news = view->site.number != view_.site.number || view->leads != view_.leads;
  view_ = *std::move(view);
  if (const std::lock_guard lock(mutex_); wanted_) {
    config_ = *std::exchange(wanted_, std::nullopt);
    place_.reset();
    repository_.reset();
    sources_ = {};
    pinned_.clear();
    news = true;
  }
  const bool idle = view_.site.role == SiteRole::kActive && view_.site.settles == 0;
  turn.pause = idle ? kIdlePollInterval : kBusyPollInterval;
  const env::Time began = cluster.Now();
  if (view_.site.owner == 0 || (!news && began < next_attempt_)) return progress().outcome;

  Status outcome = Attempt();
  next_attempt_ = began + Interval();
  if (outcome.code() == StatusCode::kDataLoss)
    next_attempt_ = cluster.Now() + kRestAfterDamage * (cluster.Now() - began) + kIdlePollInterval;
  if (!outcome.ok()) {
    // The credentials may have changed.
    place_.reset();
    if (outcome.code() != StatusCode::kAborted) repository_.reset();
    next_attempt_ = std::max(next_attempt_, cluster.Now() + kIdlePollInterval);
  }
  // The schedule reports a repository that it cannot reach.
  if (idle || outcome.code() == StatusCode::kAborted) outcome = OkStatus();
  const std::lock_guard lock(mutex_);
  progress_.outcome = outcome;
  return outcome;
}

env::Duration SiteJob::Interval() const {
  const SiteRecord& site = view_.site;
  const auto within_limits = [](env::Duration time) {
    return std::clamp<env::Duration>(time, kIdlePollInterval, kLongestInterval);
  };
  if (site.role == SiteRole::kStandby)
    return within_limits(env::seconds(static_cast<int64_t>(progress().applied.every_seconds / 10)));
  if (site.role == SiteRole::kActive && site.settles == 0)
    return within_limits(env::seconds(config_.schedule.every_seconds));
  return site.role == SiteRole::kHandedOver ? kIdlePollInterval : kBusyPollInterval;
}

Status SiteJob::Attempt() {
  if (!view_.site.follows() && !view_.leads) return OkStatus();
  if (view_.site.successor != 0 && !view_.site.follows()) return OkStatus();
  if (config_.access.place.empty()) {
    if (view_.site.role == SiteRole::kActive) return OkStatus();
    return {StatusCode::kFailedPrecondition, "the setting backup-repository names no repository"};
  }
  if (!view_.site.follows()) return Serve();
  if (Status s = Open(); !s.ok()) return s;
  // This member may have missed the whole promotion.
  const Result<uint64_t> identity = SiteMarks(*repository_).SwitchOf(view_.site.owner);
  if (!identity.ok()) return identity.status();
  if (*identity != 0) return Switch(*identity);
  return view_.site.role == SiteRole::kStandby ? Follow() : Promote();
}

Status SiteJob::Open() {
  // Later backups need the new key.
  if (repository_ != nullptr && repository_->HasNewKey()) repository_.reset();
  if (repository_ != nullptr) return OkStatus();
  const Result<backup::Access> access = config_.PresentAccess(files_);
  if (!access.ok()) return access.status();
  auto opened = access->Open(files_, backup::Repository::Mode::kOpen,
                             [cluster = cluster_] { return cluster->stops(); });
  if (!opened.ok()) return opened.status();
  repository_ = *std::move(opened);
  return OkStatus();
}

Status SiteJob::Change(SiteRecord next) {
  next.number = view_.site.number + 1;
  const Status changed = member_.Change(*cluster_, next);
  return changed.code() == StatusCode::kAborted ? OkStatus() : changed;
}

// ---- The site that serves ----

Status SiteJob::Serve() {
  if (place_ == nullptr) {
    const Result<backup::Access> access = config_.PresentAccess(files_);
    auto place = access.ok()
                     ? access->Reach(files_, [cluster = cluster_] { return cluster->stops(); })
                     : access.status();
    if (!place.ok()) return place.status();
    place_ = *std::move(place);
  }
  const Status taken = place_->Get(SuccessorFile(view_.site.owner), 0, 1).status();
  if (taken.code() != StatusCode::kNotFound) return taken.ok() ? NoteSuccessor() : taken;
  if (view_.site.role != SiteRole::kActive) return HandOver();
  return view_.site.settles != 0 ? Settle() : OkStatus();
}

Status SiteJob::NoteSuccessor() {
  if (Status s = Open(); !s.ok()) return s;
  const Result<uint64_t> successor = SiteMarks(*repository_).SuccessorOf(view_.site.owner);
  if (!successor.ok() || *successor == 0) return successor.status();
  log::Warn("another site has taken over the repository, so this cluster takes no writes",
            {{"successor", log::Hex(*successor)}});
  const bool planned = view_.site.role == SiteRole::kHandedOver;
  SiteRecord next = planned ? view_.site : view_.site.Become(SiteRole::kSuperseded);
  next.successor = *successor;
  next.cancels = false;
  return Change(std::move(next));
}

Status SiteJob::HandOver() {
  SiteRecord site = view_.site;
  if (site.role == SiteRole::kHandedOver && !site.cancels) return OkStatus();
  if (Status s = Open(); !s.ok()) return s;
  const SiteMarks marks(*repository_);
  if (site.cancels) {
    const Result<Verdict> verdict = marks.Decide(site.owner, site.fence, Verdict::kCancelled);
    if (!verdict.ok()) return verdict.status();
    if (*verdict == Verdict::kCancelled) return Change(site.Become(SiteRole::kActive));
    site.cancels = false;
    return Change(std::move(site));
  }
  const std::set<uint64_t> fenced(site.done.begin(), site.done.end());
  if (!std::ranges::all_of(view_.groups, [&](GroupId id) { return fenced.contains(id.value); }))
    return OkStatus();
  backup::SaveOptions options;
  options.scheduled_by = options_.member;
  options.every_seconds = static_cast<uint64_t>(config_.schedule.every_seconds);
  const Result<backup::Manifest> last = backup::Save(*cluster_, *repository_, options);
  if (!last.ok()) return last.status();
  if (!last->whole()) return {StatusCode::kUnavailable, "the last backup lacks " + GapsOf(*last)};
  site.backup = SiteBackupOf(*last);
  if (Status s = marks.Announce(site.owner, {site.fence, site.backup}); !s.ok()) return s;
  log::Info("made the last backup of a hand-over", {{"number", last->id.number}});
  site.role = SiteRole::kHandedOver;
  site.done.clear();
  return Change(std::move(site));
}

// After the switch, the object store is frozen until the file systems have claimed their bytes.
Status SiteJob::Settle() {
  if (Status s = Open(); !s.ok()) return s;
  if (view_.has_files) {
    if (Status s = Refill(nullptr); !s.ok()) return s;
    const Status resumed = cluster_->Call(objects::calls::kResume.path, "").status();
    if (!resumed.ok()) return resumed;
  }
  std::vector<NodeId> readers = view_.members;
  readers.push_back(kNobody);
  for (const NodeId reader : readers) {
    if (Status s = SiteMarks(*repository_).Unpin(view_.site.settles, reader); !s.ok()) return s;
  }
  SiteRecord next = view_.site;
  next.settles = 0;
  return Change(std::move(next));
}

// ---- The standby ----

Status SiteJob::Follow() {
  // After a start, the record may be older than the stage.
  if (HasPlan(files_, options_.stage)) return OkStatus();
  if (view_.site.source == 0) {
    const Result<uint64_t> source = ChooseSource(*repository_, view_.site);
    if (!source.ok() || !view_.leads) return source.status();
    SiteRecord next = view_.site;
    next.source = *source;
    next.replaces_data = true;
    return Change(std::move(next));
  }
  if (Status s = sources_.Refresh(*repository_, view_.site); !s.ok()) return s;
  const Result<backup::Manifest> newest = sources_.Newest(*repository_);
  if (!newest.ok()) return newest.status();
  if (Status s = Apply(*newest, MapOf(*newest, view_.members, view_.has_files)); !s.ok()) return s;
  if (view_.leads && view_.has_files) {
    if (Status s = ApplyFiles(*newest).status(); !s.ok()) return s;
    if (Status s = RefillFollowed(*newest); !s.ok()) return s;
  }
  if (Status s = NoteApplied(*newest); !s.ok()) return s;
  if (cluster_->Now() >= next_scrub_) {
    next_scrub_ = cluster_->Now() + kBetweenStageScrubs;
    stage_.BeginScrub();
  }
  stage_.ScrubSome();
  return CheckMasterKey();
}

// The earlier pin stays until the later backup is applied, because the changes are read from both.
Status SiteJob::Pin(NodeId reader, const backup::Manifest& manifest) {
  if (pinned_[reader] == manifest.id) return OkStatus();
  return SiteMarks(*repository_).Pin(view_.site.owner, reader, manifest);
}

Status SiteJob::Unpin(NodeId reader, const backup::Manifest& kept) {
  if (pinned_[reader] == kept.id) return OkStatus();
  const Status unpinned = SiteMarks(*repository_).Unpin(view_.site.owner, reader, kept.id);
  if (unpinned.ok()) pinned_[reader] = kept.id;
  return unpinned;
}

Status SiteJob::Apply(const backup::Manifest& manifest, const placement::StoreMap& map) {
  cairnpb::BackupHead head;
  if (!head.ParseFromString(manifest.head) || head.format_version() > view_.format) {
    return {StatusCode::kFailedPrecondition,
            "the followed site has a newer format version; upgrade all members of this one"};
  }
  if (!view_.has_files && manifest.Find(objects::kStoreName) != nullptr) {
    return {StatusCode::kFailedPrecondition,
            "the followed site has objects or files, but this cluster has no disks; start its "
            "members with --listen-s3-urls, --listen-mount-urls or --disk"};
  }
  if (Status s = Pin(view_.self, manifest); !s.ok()) return s;
  const Status staged =
      stage_.Advance(*repository_, manifest, map, view_.self, [this] { return cluster_->stops(); });
  return staged.ok() ? Unpin(view_.self, manifest) : staged;
}

Result<std::string> SiteJob::ApplyFiles(const backup::Manifest& manifest) {
  const Result<FilesView> files = member_.ReadFilesView(*cluster_);
  if (!files.ok()) return files.status();
  if (!files->fenced) return Status(StatusCode::kAborted, "the store `files` is not fenced yet");
  if (Status s = Pin(kNobody, manifest); !s.ok()) return s;
  Result<std::string> label = FeedFiles(
      *repository_, Label::Of(manifest, objects::kStoreName), files->following,
      [this](const objects::follow::Command& step) { return member_.Propose(*cluster_, step); });
  if (Status s = label.ok() ? Unpin(kNobody, manifest) : OkStatus(); !s.ok()) return s;
  return label;
}

Status SiteJob::Refill(const backup::Manifest* manifest) {
  const Result<FilesView> files = member_.ReadFilesView(*cluster_);
  if (!files.ok() || files->lacking == 0) return files.status();
  return backup::Refill(*cluster_, *repository_, backup::RefillOptions{.first = manifest}).status();
}

// A backup from before this standby's first pin has left out its trash, which the records still name.
// The next backup brings those bytes or removes the records, and so does a promotion.
Status SiteJob::RefillFollowed(const backup::Manifest& manifest) {
  if (manifest.id == refilled_without_trash_) return OkStatus();
  Status refilled = Refill(&manifest);
  cairnpb::BackupHead head;
  if (refilled.code() != StatusCode::kDataLoss || !manifest.whole() ||
      !head.ParseFromString(manifest.head) || head.trimmed_extents().empty())
    return refilled;
  refilled_without_trash_ = manifest.id;
  return OkStatus();
}

// The bytes stay encrypted, so only a promotion would show that the key is missing.
Status SiteJob::CheckMasterKey() {
  if (std::ranges::count(view_.members, view_.self) == 0 || !view_.has_files) return OkStatus();
  const Result<FilesView> files = member_.ReadFilesView(*cluster_);
  if (!files.ok() || files->master_key == 0) return files.status();
  const auto keys = objects::ReadMasterKeys(files_, options_.master_key_file);
  if (keys.ok() && std::ranges::count(*keys, files->master_key, &objects::MasterKey::id) > 0)
    return OkStatus();
  return {StatusCode::kFailedPrecondition, "the followed objects and files need the master key " +
                                               log::Hex(files->master_key) +
                                               "; add it to --master-key-file"};
}

Status SiteJob::NoteApplied(const backup::Manifest& manifest) {
  const apply::SiteBackup before = progress().applied, applied = SiteBackupOf(manifest);
  if (before.run == applied.run) return OkStatus();
  if (before.number == 0) log::Info("applied the first backup", {{"number", applied.number}});
  {
    const std::lock_guard lock(mutex_);
    progress_.applied = applied;
  }
  return env::ReplaceFile(files_, AppliedFile(options_.stage), codec::Encode(applied));
}

}  // namespace cairn::standby
