// The tasks of a promotion and of its rehearsal.
#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/apply/skip.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/sites/files_feed.h"
#include "src/operations/sites/followed_bytes.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/site_job.h"
#include "src/operations/sites/switch.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::standby {
namespace {

// From the takeover until the members have restarted, apart from their election.
constexpr env::Duration kUsualSwitch = env::seconds(1), kSwitchOfAStore = env::milliseconds(20);

// The followed site's settings, but for those that name this site's own files and hosts.
apply::SettingsRecord PromotedSettings(apply::SettingsRecord theirs, apply::SettingsRecord own,
                                       const apply::SiteRecord& site) {
  const auto is_place = [](const std::string& name) {
    return name == "backup-repository" || name == "backup-credentials-file" ||
           name == "backup-encryption-key-file";
  };
  const auto is_local = [&](const auto& setting) {
    return is_place(setting.first) || setting.first.starts_with("certificate-");
  };
  std::erase_if(theirs.values, is_local);
  std::erase_if(own.values, [&](const auto& setting) {
    return !is_local(setting) || (is_place(setting.first) && own.owner != site.owner);
  });
  theirs.values.merge(own.values);
  return {own.number + 1, site.successor, std::move(theirs.values)};
}

}  // namespace

Status SiteJob::VerifyStage(const backup::Manifest& manifest) {
  if (stage_verified_for_ == view_.site.order) return OkStatus();
  if (Status s = stage_.ScrubAll([this] { return cluster_->stops(); }); !s.ok()) return s;
  if (Status s = Apply(manifest, MapFor(manifest)); !s.ok()) return s;
  stage_verified_for_ = view_.site.order;
  return OkStatus();
}

Result<apply::Rehearsal> SiteJob::Rehearse() {
  if (rehearsed_.first == view_.site.order) return rehearsed_.second;
  const Result<uint64_t> bytes = view_.has_files ? VerifyBytes(*cluster_) : uint64_t{0};
  if (!bytes.ok()) return bytes.status();
  const env::Duration time = kUsualSwitch + options_.election_timeout +
                             kSwitchOfAStore * static_cast<int64_t>(found_.stores.size());
  rehearsed_ = {view_.site.order, {*bytes, static_cast<uint64_t>(time / env::milliseconds(1))}};
  return rehearsed_.second;
}

Result<uint64_t> SiteJob::TakeOver() {
  const apply::SiteRecord& site = view_.site;
  Result<uint64_t> successor = marks().TakeOver(site.candidate.from, site.successor);
  if (successor.ok() && *successor == site.successor) {
    log::Warn("this cluster has taken over the repository",
              {{"from", log::Hex(site.candidate.from)}});
  }
  return successor;
}

Result<std::string> SiteJob::MakePlan(const backup::Manifest& manifest) {
  const apply::SiteRecord& site = view_.site;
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
  plan.planned = site.planned;
  plan.takeovers = site.takeovers;
  plan.skips = !site.planned && view_.format >= apply::kSkips.value;
  plan.map = placement::EncodeMap(MapFor(manifest));
  plan.records = view_.own_records;
  plan.records[std::string(apply::kSettingsKey)] = codec::Encode(
      PromotedSettings(settings.value_or(apply::SettingsRecord()), view_.settings, site));
  plan.records[std::string(apply::kSiteKey)] =
      codec::Encode(apply::SiteRecord{.number = 1,
                                      .owner = site.successor,
                                      .backup = site.backup,
                                      .planned = site.planned,
                                      .settles = site.owner,
                                      .lacks = site.lacks});
  return codec::Encode(plan);
}

// Afterwards this member can switch without the others.
Status SiteJob::Prepare(const apply::SiteBackup& backup) {
  const auto plan = codec::Parse<SwitchPlan>(view_.site.plan);
  const auto map = placement::DecodeMap(plan ? plan->map : "");
  if (!map) return {StatusCode::kFailedPrecondition, "this member does not know the plan"};
  NoteStores(*map);
  if (view_.has_plan) return OkStatus();
  if (Status s = Load(backup); !s.ok()) return s;
  if (Status s = Apply(manifest_, *map); !s.ok()) return s;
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

Status SiteJob::Switch(uint64_t identity) {
  if (Status s = OrderSwitch(files_, options_.stage, identity); !s.ok()) return s;
  log::Warn("the standby is promoted, so this member restarts",
            {{"has-stores", HasPlan(files_, options_.stage) ? "yes" : "no"}});
  member_.Restart();
  return OkStatus();
}

}  // namespace cairn::standby
