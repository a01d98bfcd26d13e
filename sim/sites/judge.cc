#include "sim/sites/judge.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "sim/sites/stages.h"
#include "src/base/log.h"
#include "src/cluster/apply/settings_applier.h"
#include "src/operations/backups/repository/repository.h"
#include "src/operations/sites/protocol/invariants.h"

namespace cairn::sim::sites {
namespace {

using apply::SiteRecord;
using apply::SiteRole;

// For what a calm site does without the repository. Fencing all stores may need an election.
constexpr env::Duration kLongestFencing = env::seconds(4), kLongestResume = env::seconds(1);

std::optional<backup::BackupId> BackupOfFile(const std::string& name) {
  backup::BackupId id;
  if (std::sscanf(name.c_str(), "backups/%lu-%lx", &id.number, &id.run) != 2) return std::nullopt;
  const bool finishes = name == FileOf(id, backup::kDone) || name == FileOf(id, backup::kCopy);
  return finishes ? std::optional(id) : std::nullopt;
}

bool HasRepository(member::HostView& member) {
  member::StoreCopy* const first = member.Find(kFirstGroup);
  if (first == nullptr) return false;
  const apply::SettingsRecord settings = apply::ReadSettings(first->store());
  return settings.values.contains("backup-repository") && settings.owner == member.identity();
}

}  // namespace

Judge::Judge(Scene& scene) : scene_(scene) {
  for (Machine& machine : scene_.machines) {
    machine.on_switched = [this, &machine] { OnSwitched(machine); };
    machine.on_recovered = [this, &machine] { OnRecovered(machine); };
    machine.on_ended = [this, &machine] {
      applied_.erase(&machine);
      scene_.sites[machine.plan().site].calm_since = scene_.now();
    };
  }
  scene_.world.SetObserver([this](env::sim::Host& host) {
    for (Machine& machine : scene_.machines) {
      if (&machine.host() == &host) Observe(machine);
    }
  });
  scene_.share.on_written = std::bind_front(&Judge::OnFileWritten, this);
  scene_.share.on_rotten = [this](const std::string& name) {
    for (Backup& backup : scene_.backups) backup.rotten |= BackupOfFile(name) == backup.manifest.id;
  };
  Tick();
}

void Judge::Check(const char* broken, const Site& site, const std::string& detail) {
  if (broken == nullptr) return;
  scene_.violations.Report("sites", fmt::format("{}: site {} {}", broken, site.name, detail));
}

// ---- What happens

void Judge::Observe(Machine& machine) {
  member::HostView* const view = machine.view();
  member::StoreCopy* const first = view != nullptr ? view->Find(kFirstGroup) : nullptr;
  Site& site = scene_.sites[machine.plan().site];
  if (first == nullptr || view->identity() == 0 || machine.era != site.era) return;
  const LogIndex applied = first->store().applied().index;
  if (std::exchange(applied_[&machine], applied) == applied) return;
  site.era->identity = view->identity();
  SiteRecord record = apply::ReadSite(first->store(), view->identity());
  if (record.number <= site.record.number) return;
  if (std::exchange(notes_[site.index].awaits_record, false)) {
    site.record = record;
    OnPromoted(site, first->store());
  }
  OnRecord(site, std::move(record));
}

void Judge::OnRecord(Site& site, SiteRecord record) {
  const SiteRecord before = std::exchange(site.record, std::move(record));
  const SiteRecord& now = site.record;
  log::Info("sim: record", {{"site", site.name},
                            {"number", now.number},
                            {"role", static_cast<int>(now.role)},
                            {"phase", static_cast<int>(now.phase)},
                            {"backup", now.backup.number},
                            {"candidate", now.candidate.backup.number},
                            {"source", log::Hex(now.source)},
                            {"cancels", now.cancels},
                            {"done", now.done.size()},
                            {"refusal", now.refusal},
                            {"lacks", now.lacks}});
  if (now.number == before.number + 1 && now.owner == before.owner)
    Check(standby::BrokenBy(before, now), site, "in record " + std::to_string(now.number));
  Notes& notes = notes_[site.index];
  if (now.role != before.role || (now.order != 0 && now.order != before.order))
    site.role_since = scene_.now();
  if (now.follows()) notes.is_standby = true;
  if (now.replaces_data) notes.may_resume = false;
  if (!now.follows() && notes.is_standby && notes.may_resume)
    notes.is_standby = notes.is_fenced = false;
  if (now.role == SiteRole::kPromoting) {
    if (before.role != now.role || before.order != now.order) notes.promoting_since = scene_.now();
    notes.promotion = now;
    if (now.phase == apply::SitePhase::kClaim && before.phase != now.phase) CheckClaim(site);
  }
  const bool hands_over =
      before.role == SiteRole::kHandingOver || before.role == SiteRole::kHandedOver;
  if (hands_over && site.serves()) ++scene_.counts["hand-overs taken back"];
  if (before.rehearses && !now.rehearses && now.refusal.empty()) ++scene_.counts["rehearsals"];
  if (before.role == SiteRole::kPromoting && now.role == SiteRole::kStandby)
    ++scene_.counts["promotions given up"];
  if (now.role == SiteRole::kSuperseded && before.role != now.role)
    ++scene_.counts["sites superseded"];
  scene_.world.After({}, [this, &site, before] { on_change(site, before); });
}

void Judge::OnSwitched(Machine& machine) {
  Site& site = scene_.sites[machine.plan().site];
  if (machine.era->promoted == nullptr) {
    site.era = machine.era->promoted =
        &scene_.history.Begin({.site = site.index, .origin = Era::Origin::kPromoted});
    site.record.number = 0;
    notes_[site.index].awaits_record = true;
  }
  machine.era = machine.era->promoted;
}

void Judge::OnRecovered(Machine& machine) {
  Site& site = scene_.sites[machine.plan().site];
  site.era = machine.era = &scene_.history.Begin({.site = site.index,
                                                  .origin = Era::Origin::kRecovered,
                                                  .parent = site.era,
                                                  .lacks_bytes = true});
  site.has_repository = false;
  ++scene_.counts[notes_[site.index].is_standby ? "recovered standbys" : "recovered sites"];
}

void Judge::OnPromoted(Site& site, const mvcc::Store& first) {
  const SiteRecord& record = site.record;
  const SiteRecord& promotion = notes_[site.index].promotion;
  const Backup* const served = Find(record.backup);
  if (served == nullptr) return;
  const bool planned = record.planned && record.lacks.empty();
  Era& era = *site.era;
  era.parent = served->era;
  era.has_until = planned ? env::Time::Never() : served->began;
  era.may_have_until = served->finished;
  era.lacks_bytes = !record.lacks.empty();
  ++scene_.counts[planned ? "planned promotions" : "forced promotions"];
  if (era.lacks_bytes) ++scene_.counts["promotions that name a lack"];
  if (site.index == 0) ++scene_.counts["ways back"];
  log::Info("sim: promoted", {{"site", site.name}, {"planned", planned}, {"lacks", record.lacks}});

  const Era* const from = EraOf(promotion.candidate.from);
  takeovers_.push_back({from != nullptr ? from : served->era, scene_.now(), planned});
  for (const Write& write : scene_.history.writes()) {
    if (planned && write.era != nullptr && write.era->Continues(*served->era) &&
        write.sent > served->finished)
      return Check(standby::BrokenBy({.planned = true, .has_all_acknowledged = false}), site,
                   "lacks " + write.key());
  }
  Check(standby::BrokenBy({.planned = record.planned,
                           .names_lacks = era.lacks_bytes,
                           .chosen = !promotion.wanted_backup.empty(),
                           .has_bytes = !era.lacks_bytes}),
        site, "says: " + record.lacks);
  if (!planned) CheckRivals(site, *served);
  if (era.root().site == 0 && apply::ReadSettings(first).values.contains(kOwnSetting))
    Check("a promotion does not serve its backup", site, "keeps a setting of its own");
  site.role_since = scene_.now();
  notes_[site.index] = {};
}

void Judge::OnFileWritten(const std::string& name) {
  const std::optional<backup::BackupId> id = BackupOfFile(name);
  const auto id_of = [](const Backup& backup) { return backup.manifest.id; };
  if (!id || std::ranges::count(scene_.backups, *id, id_of) > 0) return;
  const backup::Repository repository(
      backup::FolderPlace(scene_.share.files(), kRepository, [] { return false; }), kRepository);
  const Result<backup::Manifest> manifest =
      repository.Read(*id, name == FileOf(*id, backup::kDone) ? backup::kDone : backup::kCopy);
  CHECK(manifest.ok(), manifest.status().message());
  const env::Duration age =
      env::Duration(scene_.share.UnixNanos()) - env::seconds(manifest->unix_seconds);
  scene_.backups.push_back(
      {*manifest, EraOf(manifest->identity), scene_.now() - age, scene_.now()});
  CHECK(scene_.backups.back().era != nullptr);
  ++scene_.counts[manifest->scheduled_by.empty() ? "backups by hand" : "backups"];
}

const Backup* Judge::Find(const apply::SiteBackup& wanted) {
  for (const Backup& backup : scene_.backups) {
    if (backup.manifest.id == backup::BackupId{wanted.number, wanted.run}) return &backup;
  }
  scene_.violations.Report("sites",
                           fmt::format("nobody has finished the backup {}", wanted.number));
  return nullptr;
}

const Era* Judge::EraOf(uint64_t identity) const {
  const auto& eras = scene_.history.eras();
  const auto found = std::ranges::find(eras, identity, &Era::identity);
  return found != eras.end() && identity != 0 ? &*found : nullptr;
}

void Judge::OnOrderSent(const Site& site, const standby::SiteOrder& order) {
  if (order.kind == standby::SiteOrder::Kind::kResume && !site.record.replaces_data)
    notes_[site.index].may_resume = true;
}

void Judge::OnOrderAnswered(const Site& site, const standby::SiteOrder& order,
                            const SiteRecord& record) {
  Notes& notes = notes_[site.index];
  if (order.kind != standby::SiteOrder::Kind::kResume || record.role != SiteRole::kHandingOver ||
      record.backup.number != 0 || notes.resumed_fence == record.fence)
    return;
  notes.resumed_fence = record.fence;
  notes.resumed_at = scene_.now();
}

void Judge::Tick() {
  const env::Time now = scene_.now();
  for (Site& site : scene_.sites) {
    for (const Machine* member : site.members) {
      const env::sim::Process* const process = member->host().process();
      const bool runs = member->view() != nullptr && member->era == site.era;
      // A store that had no majority can get its fence only after its member is back.
      const bool began = !std::exchange(ran_[member], runs) && runs;
      if (began || member->cuts > 0 || (process != nullptr && (process->paused() || !runs)))
        site.calm_since = now;
      if (!runs || !HasRepository(*member->view()) || !member->link.is_sound() ||
          !scene_.share.KeepsMarks())
        reaches_since_[member] = now;
      if (runs && HasRepository(*member->view())) site.has_repository = true;
    }
    if (2 * site.running() <= site.members.size()) site.calm_since = now;
    Notes& notes = notes_[site.index];
    const auto has_had_time = [&](env::Time since, env::Duration time) {
      return now - std::max(since, site.calm_since) > time;
    };
    // The named store may live on a member that is down.
    if (notes.is_standby && has_had_time(site.role_since, kLongestFencing) &&
        site.running() == site.members.size())
      notes.is_fenced = true;
    if (site.record.role == SiteRole::kHandingOver && site.record.backup.number == 0 &&
        site.record.fence == notes.resumed_fence && has_had_time(notes.resumed_at, kLongestResume))
      Check("3: resume fails before the point of no return", site, "keeps its hand-over");
  }
  scene_.world.After(env::milliseconds(100), [this] { Tick(); });
}

// ---- The checks

bool Judge::IsOverdue(const Site& site) const {
  return site.serves() && std::ranges::any_of(takeovers_, [&](const Takeover& takeover) {
           return site.era->Continues(*takeover.from);
         });
}

void Judge::OnAcknowledged(Write& write, const Machine& by) {
  write.acknowledged = scene_.now();
  write.era = by.era;
  const Site& site = scene_.sites[write.site];
  standby::Writer writer{.follows = notes_[site.index].is_fenced};
  env::Time reaches = env::Time::Never();
  for (const Machine* member : site.members) reaches = std::min(reaches, reaches_since_[member]);
  for (const Takeover& takeover : takeovers_) {
    if (!write.era->Continues(*takeover.from)) continue;
    ++scene_.counts["writes after a takeover"];
    const env::Time since = std::max({takeover.at, reaches, site.calm_since, site.role_since});
    writer.has_switched |= takeover.planned;
    writer.overlap = std::max(writer.overlap, write.sent - since);
  }
  Check(BrokenBy(writer), site, "acknowledges " + write.key() + " in " + NameOf(write.store));
}

void Judge::CheckClaim(const Site& site) {
  const apply::SiteBackup& wanted = site.record.candidate.backup;
  Check(standby::BrokenBy({.planned = site.record.candidate.planned,
                           .names_lacks = !site.record.lacks.empty(),
                           .chosen = !site.record.wanted_backup.empty(),
                           .has_bytes = !LacksBytes(site)}),
        site, "claims backup " + std::to_string(wanted.number));
  const Backup* const backup = Find(wanted);
  if (backup == nullptr) return;
  if (const auto store = FindUnstagedStore(scene_, site, backup->manifest)) {
    Check(standby::BrokenBy({.has_majorities = false}), site,
          fmt::format("has not staged the store {} of backup {}", *store, wanted.number));
  }
}

void Judge::CheckRivals(const Site& site, const Backup& served) {
  const Notes& notes = notes_[site.index];
  if (!notes.promotion.wanted_backup.empty()) return;
  // The newest, because a prune may have removed the others.
  const Backup* rival = nullptr;
  for (const Backup& backup : scene_.backups) {
    if (backup.era != served.era && backup.era->Continues(*served.era) && backup.manifest.whole() &&
        backup.began > served.finished && backup.finished < notes.promoting_since)
      rival = &backup;
  }
  if (rival == nullptr || rival->rotten) return;
  if (std::ranges::count(notes.promotion.passed_over, rival->era->identity) > 0) return;
  Check(standby::BrokenBy({.passes_over_rival = true}), site,
        fmt::format("serves backup {}, and passes over backup {} of the recovered site",
                    served.manifest.id.number, rival->manifest.id.number));
}

}  // namespace cairn::sim::sites
