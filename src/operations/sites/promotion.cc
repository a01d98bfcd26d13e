// The steps of a promotion. The leader takes those that change the site's record, and all members
// stage the backup and prepare their switch.
#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/apply/skip.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/sites/files_feed.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/site_job.h"
#include "src/operations/sites/switch.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::standby {
namespace {

// A member that is not ready by then must copy all stores from the others.
constexpr env::Duration kWaitForStragglers = env::seconds(5);

// The followed site's settings, but for those that name this site's own files and hosts.
apply::SettingsRecord PromotedSettings(apply::SettingsRecord theirs, apply::SettingsRecord own,
                                       const apply::SiteRecord& site) {
  const auto is_place = [](const std::string& name) {
    return name == "backup-repository" || name == "backup-credentials-file" ||
           name == "backup-encryption-key-file";
  };
  std::erase_if(theirs.values, [&](const auto& setting) {
    return is_place(setting.first) || setting.first.starts_with("certificate-");
  });
  if (own.owner != site.owner)
    std::erase_if(own.values, [&](const auto& setting) { return is_place(setting.first); });
  theirs.values.merge(own.values);
  return {own.number + 1, site.successor, std::move(theirs.values)};
}

}  // namespace

Status SiteJob::Promote() {
  const apply::SiteRecord& site = view_.site;
  if (site.backup.number == 0) return view_.leads ? TakeOver() : OkStatus();
  const Result<backup::Manifest> target = Target();
  if (!target.ok()) return target.status();
  if (site.plan.empty()) {
    if (HasPlan(files_, options_.stage)) return OkStatus();  // the record is older than the stage
    const placement::StoreMap map = MapOf(*target, view_.members, view_.has_files);
    if (Status s = Apply(*target, map); !s.ok()) return s;
    if (!view_.leads || !HasQuorum(map)) return MarkDone();
    return site.is_final ? MakePlan(*target) : MakeFinal(*target);
  }
  if (Status s = Prepare(*target); !s.ok()) return s;
  const auto plan = codec::Parse<SwitchPlan>(site.plan);
  const auto map = placement::DecodeMap(plan ? plan->map : "");
  if (!view_.leads || !map || !HasQuorum(*map)) return MarkDone();
  const auto is_done = [&](NodeId id) { return std::ranges::count(site.done, id.value) > 0; };
  if (!quorum_since_) quorum_since_ = cluster_->Now();
  if (!std::ranges::all_of(view_.members, is_done) &&
      cluster_->Now() < *quorum_since_ + kWaitForStragglers)
    return MarkDone();
  const Status decided = SiteMarks(*repository_).Switch(site.owner, site.successor);
  return decided.ok() ? Switch(site.successor) : decided;
}

Result<backup::Manifest> SiteJob::Target() const {
  const backup::BackupId id{view_.site.backup.number, view_.site.backup.run};
  Result<backup::Manifest> manifest = repository_->Read(id, backup::kDone);
  return manifest.ok() ? manifest : repository_->Read(id, backup::kCopy);
}

Status SiteJob::MarkDone() {
  if (std::ranges::count(view_.site.done, view_.self.value) > 0) return OkStatus();
  apply::SiteRecord next = view_.site;
  next.done.push_back(view_.self.value);
  return Change(std::move(next));
}

// A witness has no stage, so it counts as a voter that is not ready.
bool SiteJob::HasQuorum(const placement::StoreMap& map) const {
  const auto has_majority = [this](const std::vector<NodeId>& voters) {
    const auto ready = std::ranges::count_if(
        voters, [this](NodeId id) { return std::ranges::count(view_.site.done, id.value) > 0; });
    return 2 * static_cast<size_t>(ready) > voters.size();
  };
  return view_.conf.voters_outgoing.empty() && has_majority(view_.conf.voters) &&
         std::ranges::all_of(map.all(),
                             [&](const auto& store) { return has_majority(store.second.holders); });
}

// The takeover comes before the choice of the backup, so that the other site stops as early as it can.
// But a wrong order must not stop it.
Status SiteJob::TakeOver() {
  apply::SiteRecord next = view_.site;
  const SiteMarks marks(*repository_);
  const auto choose = [&] {
    return next.wanted_backup.empty() ? sources_.Newest(*repository_)
                                      : backup::Choose(*repository_, next.wanted_backup);
  };
  if (Status s = sources_.Refresh(*repository_, next); !s.ok()) return s;
  if (const auto possible = choose(); !possible.ok() || !possible->missing_stores.empty()) {
    if (!possible.ok()) return possible.status();
    return {StatusCode::kFailedPrecondition,
            "that backup lacks " + GapsOf(*possible) + "; promote with another --backup"};
  }
  const uint64_t from = sources_.last();
  const Result<std::optional<standby::HandOver>> last = marks.LastHandOver(from);
  if (!last.ok()) return last.status();
  const Result<Verdict> verdict =
      *last ? marks.Decide(from, (*last)->fence, Verdict::kTaken) : Verdict::kCancelled;
  if (!verdict.ok()) return verdict.status();
  const bool handed_over = *verdict == Verdict::kTaken;
  if (next.only_planned && !handed_over) {
    next.role = apply::SiteRole::kStandby;
    next.wanted_backup.clear();
    return Change(std::move(next));
  }
  const Result<uint64_t> successor = marks.TakeOver(from, next.successor);
  // If another standby was faster, the next pass takes over from that one.
  if (!successor.ok() || *successor != next.successor) return successor.status();
  log::Warn("this cluster has taken over the repository", {{"from", log::Hex(from)}});
  next.backup = handed_over ? (*last)->backup : apply::SiteBackup();
  next.takeovers = 1;
  if (!handed_over || !next.wanted_backup.empty()) {
    const Result<backup::Manifest> target = choose();
    if (!target.ok()) return target.status();
    if (Status s = Pin(kNobody, *target); !s.ok()) return s;
    next.backup = SiteBackupOf(*target);
    next.takeovers = sources_.CountSince(*target);
  }
  next.planned = handed_over && next.backup.run == (*last)->backup.run;
  next.only_planned = false;
  return Change(std::move(next));
}

// Until all of the backup has been read, the operator can still choose another.
Status SiteJob::MakeFinal(const backup::Manifest& manifest) {
  if (view_.has_files) {
    if (Status s = ApplyFiles(manifest).status(); !s.ok()) return s;
    // Bytes that do not come must not keep all other data from serving. Settle asks again.
    const Status refilled = Refill(&manifest);
    if (refilled.code() == StatusCode::kCancelled) return refilled;
    if (!refilled.ok())
      log::Warn("the promotion goes on without some bytes", {{"error", refilled}});
  }
  apply::SiteRecord next = view_.site;
  next.is_final = true;
  return Change(std::move(next));
}

Status SiteJob::MakePlan(const backup::Manifest& manifest) {
  apply::SiteRecord next = view_.site;
  SwitchPlan plan;
  if (view_.has_files) {
    const Result<std::string> label = ApplyFiles(manifest);
    if (!label.ok()) return label.status();
    const auto sealed = member_.Propose(*cluster_, objects::follow::Seal{*label});
    const Result<FilesView> files =
        sealed.ok() ? member_.ReadFilesView(*cluster_) : sealed.status();
    if (!files.ok()) return files.status();
    plan.files_index = files->index;
  }
  const Label first = Label::Of(manifest, placement::kDefaultStore);
  auto saved = ReadSystemRecords(*repository_, first.store(), apply::kSettingsKey);
  if (!saved.ok()) return saved.status();
  const auto settings =
      codec::Parse<apply::SettingsRecord>((*saved)[std::string(apply::kSettingsKey)]);
  plan.term = Term(view_.term.value + 1);
  plan.planned = next.planned;
  plan.takeovers = next.takeovers;
  plan.skips = !next.planned && view_.format >= apply::kSkips.value;
  plan.map = placement::EncodeMap(MapOf(manifest, view_.members, view_.has_files));
  plan.records = view_.own_records;
  plan.records[std::string(apply::kSettingsKey)] = codec::Encode(
      PromotedSettings(settings.value_or(apply::SettingsRecord()), view_.settings, next));
  plan.records[std::string(apply::kSiteKey)] =
      codec::Encode(apply::SiteRecord{.number = 1,
                                      .owner = next.successor,
                                      .backup = next.backup,
                                      .planned = next.planned,
                                      .settles = next.owner});
  next.plan = codec::Encode(plan);
  next.done.clear();
  return Change(std::move(next));
}

// Afterwards this member can switch without the others.
Status SiteJob::Prepare(const backup::Manifest& manifest) {
  if (HasPlan(files_, options_.stage)) return OkStatus();
  const auto plan = codec::Parse<SwitchPlan>(view_.site.plan);
  const auto map = placement::DecodeMap(plan ? plan->map : "");
  if (!map) return {StatusCode::kFailedPrecondition, "this member does not know the plan"};
  if (Status s = Apply(manifest, *map); !s.ok()) return s;
  const placement::StoreRecord* store = map->Find(objects::kStoreName);
  if (store != nullptr && store->IsHolder(view_.self)) {
    const Result<FilesView> files = member_.ReadFilesView(*cluster_);
    if (!files.ok()) return files.status();
    if (!files->following || !files->following->sealed)
      return {StatusCode::kAborted, "this member's replica of `files` is behind"};
    const std::string folder = StagedFolder(options_.stage, *store);
    if (Status s = env::RemoveTree(files_, folder); !s.ok()) return s;
    const auto home = mvcc::FilesHome::Open(files_, folder);
    if (!home.ok()) return home.status();
    if (Status s = env::RemoveTree(files_, home->current()); !s.ok()) return s;
    if (Status s = member_.CopyFiles(*cluster_, home->current()); !s.ok()) return s;
    if (Status s = files_.SyncDirectory(folder); !s.ok()) return s;
  }
  return WritePlan(files_, options_.stage, view_.site.plan);
}

// A majority of each store is ready, so a member that cannot get ready may start empty.
Status SiteJob::Switch(uint64_t identity) {
  if (!view_.site.plan.empty()) {
    const Result<backup::Manifest> target = Target();
    const Status ready = target.ok() ? Prepare(*target) : target.status();
    if (ready.code() == StatusCode::kCancelled) return ready;
  }
  if (Status s = OrderSwitch(files_, options_.stage, identity); !s.ok()) return s;
  log::Warn("the standby is promoted, so this member restarts",
            {{"has-stores", HasPlan(files_, options_.stage) ? "yes" : "no"}});
  member_.Restart();
  return OkStatus();
}

}  // namespace cairn::standby
