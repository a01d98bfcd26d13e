// The tasks with which a standby applies a backup.
#include <algorithm>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/base/log.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/sites/files_feed.h"
#include "src/operations/sites/followed_bytes.h"
#include "src/operations/sites/site_job.h"

namespace cairn::standby {
namespace {

constexpr env::Duration kBetweenStageScrubs = env::seconds(24 * 3600);

std::string AppliedFile(const std::string& stage) { return stage + "/applied"; }

}  // namespace

Result<Offer> SiteJob::Survey() {
  const apply::SiteRecord& site = view_.site;
  if (Status s = sources_.Refresh(*repository_, site); !s.ok()) return s;
  const bool ordered = site.role == apply::SiteRole::kPromoting || site.rehearses;
  const Result<std::optional<HandOver>> open =
      ordered ? marks().OpenHandOver(sources_.last()) : std::optional<HandOver>();
  if (!open.ok()) return open.status();
  Result<backup::Manifest> chosen = sources_.Newest(*repository_, site);
  {
    const std::lock_guard lock(mutex_);
    progress_.rival = sources_.rival();
  }
  if (!site.wanted_backup.empty()) chosen = backup::Choose(*repository_, site.wanted_backup);
  if (!chosen.ok()) return chosen.status();
  manifest_ = *std::move(chosen);
  if (Status s = *open && site.wanted_backup.empty() ? Load((*open)->backup) : OkStatus(); !s.ok())
    return s;
  if (ActorOf(view_) == view_.self) ServeLogins();
  if (!manifest_.missing_stores.empty()) {
    return Status(StatusCode::kFailedPrecondition,
                  "that backup lacks " + GapsOf(manifest_) + "; promote with another --backup");
  }
  return Offer{{.backup = SiteBackupOf(manifest_),
                .from = sources_.last(),
                .hand_over = *open ? (*open)->fence : NodeId(),
                .planned = *open && (*open)->backup.run == manifest_.id.run,
                .takeovers = sources_.CountSince(manifest_)},
               sources_.rival()};
}

void SiteJob::ServeLogins() {
  for (const Status& outcome : {card_.Write(*cluster_, view_, *repository_, sources_.last()),
                                card_.CopyRevocations(*cluster_, view_, *repository_, manifest_)}) {
    if (!outcome.ok() && card_warnings_.Allow(cluster_->Now()))
      log::Warn("cannot keep the logins in step with the other site", {{"error", outcome}});
  }
}

Status SiteJob::CheckLocks() {
  if (!view_.has_files) return OkStatus();
  const Result<FilesView> files = ReadFencedFiles();
  return files.ok() ? member_.CheckFilesRemovable(*cluster_) : files.status();
}

placement::StoreMap SiteJob::MapFor(const backup::Manifest& manifest) const {
  return MapOf(manifest, view_.MemberIds(), view_.site.away, view_.has_files);
}

void SiteJob::NoteStores(const placement::StoreMap& map) {
  found_.stores.clear();
  for (const auto& [group, store] : map.all()) {
    if (!store.is_shard()) found_.stores.push_back({store.name, store.holders});
  }
}

// The earlier pin stays until the later backup is applied, because the changes are read from both.
Status SiteJob::Pin(NodeId reader, const backup::Manifest& manifest) {
  if (pinned_[reader] == manifest.id) return OkStatus();
  return marks().Pin(view_.site.owner, reader, manifest);
}

Status SiteJob::Unpin(NodeId reader, const backup::Manifest& kept) {
  if (pinned_[reader] == kept.id) return OkStatus();
  const Status unpinned = marks().Unpin(view_.site.owner, reader, kept.id);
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
  NoteStores(map);
  if (Status s = Pin(view_.self, manifest); !s.ok()) return s;
  const Status staged =
      stage_.Advance(*repository_, manifest, map, view_.self, [this] { return cluster_->stops(); });
  return staged.ok() ? Unpin(view_.self, manifest) : staged;
}

Result<FilesView> SiteJob::ReadFencedFiles() {
  Result<FilesView> files = member_.ReadFilesView(*cluster_);
  if (!files.ok() || files->fenced) return files;
  return Status(StatusCode::kAborted, "the store `files` is not fenced yet");
}

Result<std::string> SiteJob::ApplyFiles(const backup::Manifest& manifest) {
  const Result<FilesView> files = ReadFencedFiles();
  if (!files.ok()) return files.status();
  if (Status s = Pin(kNobody, manifest); !s.ok()) return s;
  return FeedFiles(*repository_, Label::Of(manifest, objects::kStoreName), files->following,
                   version::Version(view_.format), [this](const objects::follow::Command& step) {
                     return member_.Propose(*cluster_, step);
                   });
}

Result<uint64_t> SiteJob::Feed(const backup::Manifest& manifest) {
  if (!view_.has_files) return uint64_t{0};
  if (Status s = ApplyFiles(manifest).status(); !s.ok()) return s;
  const Result<FilesView> files = member_.ReadFilesView(*cluster_);
  if (!files.ok()) return files.status();
  return files->master_key;
}

// The older pin ends only now, so a site that hands over can tell when the bytes are here.
Status SiteJob::Fetch(const backup::Manifest& manifest) {
  if (!view_.has_files) return OkStatus();
  const Result<FilesView> files = member_.ReadFilesView(*cluster_);
  if (!files.ok()) return files.status();
  // The ledger still counts the copies on a disk that has just gone. So a proof must ask the disks.
  const bool has_all = files->lacking == 0 && view_.site.phase == apply::SitePhase::kNone;
  const Status fetched = has_all ? OkStatus() : FetchBytes(*cluster_, *repository_, manifest);
  // The refill has tried for a minute by then, so that is no longer a matter of a moment.
  if (fetched.code() == StatusCode::kAborted) return {StatusCode::kUnavailable, fetched.message()};
  if (!fetched.ok() && fetched.code() != StatusCode::kDataLoss) return fetched;
  (void)Unpin(kNobody, manifest);  // the next pass tries again
  return fetched;
}

// The bytes stay encrypted, so only a client of the promoted site would miss the key.
Status SiteJob::CheckMasterKey() {
  if (!view_.members.contains(view_.self) || !view_.has_files) return OkStatus();
  uint64_t needed = view_.site.master_key;
  if (view_.site.phase == apply::SitePhase::kNone) {
    const Result<FilesView> files = member_.ReadFilesView(*cluster_);
    if (!files.ok()) return files.status();
    needed = files->master_key;
  }
  if (needed == 0) return OkStatus();
  const auto keys = objects::ReadMasterKeys(files_, options_.master_key_file);
  if (keys.ok() && std::ranges::count(*keys, needed, &objects::MasterKey::id) > 0)
    return OkStatus();
  return {StatusCode::kFailedPrecondition, "the followed objects and files need the master key " +
                                               log::Hex(needed) + "; add it to --master-key-file"};
}

void SiteJob::ReadApplied() {
  const Result<std::string> noted = env::ReadWholeFile(files_, AppliedFile(options_.stage));
  progress_.applied =
      codec::Parse<apply::SiteBackup>(noted.ok() ? *noted : "").value_or(apply::SiteBackup());
}

Status SiteJob::NoteApplied(const backup::Manifest& manifest) {
  if (cluster_->Now() >= next_scrub_) {
    next_scrub_ = cluster_->Now() + kBetweenStageScrubs;
    stage_.BeginScrub();
  }
  const apply::SiteBackup before = progress().applied;
  apply::SiteBackup applied = SiteBackupOf(manifest);
  if (before.run == applied.run) return stage_.ScrubSome();
  // A backup by hand has no interval, but the schedule's next one is still due.
  if (applied.every_seconds == 0) applied.every_seconds = before.every_seconds;
  if (before.number == 0) log::Info("applied the first backup", {{"number", applied.number}});
  {
    const std::lock_guard lock(mutex_);
    progress_.applied = applied;
  }
  const Status noted =
      env::ReplaceFile(files_, AppliedFile(options_.stage), codec::Encode(applied));
  return noted.ok() ? stage_.ScrubSome() : noted;
}

}  // namespace cairn::standby
