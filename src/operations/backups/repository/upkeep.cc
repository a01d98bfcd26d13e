#include "src/operations/backups/repository/upkeep.h"

#include <algorithm>
#include <map>
#include <utility>

#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/needed_key.h"
#include "src/operations/backups/repository/windows.h"

namespace cairn::backup {
namespace {

constexpr size_t kMostRemembered = 1 << 18;
constexpr size_t kMostProblems = 100;

// Visits the blobs of backups. It skips most of those that it has seen, with all below them.
class Walk {
 public:
  // Gets each blob, and the outcome of reading it.
  using Visitor = std::function<void(const Blob&, const Status&)>;

  // Without `reads_data`, it reads only the blobs that name other packs. A backup that needs
  // one of the packs `suspect` counts as damaged.
  Walk(const Repository& repository, bool reads_data, Visitor visit, std::set<PackId> suspect = {})
      : blobs_(repository),
        reads_data_(reads_data),
        visit_(std::move(visit)),
        suspect_(std::move(suspect)) {}

  void ReadDataOnlyIn(Slice slice) { slice_ = slice; }

  // It goes on after damage, and returns DataLoss at the end.
  Status Through(const Manifest& manifest) {
    Status status = Node(manifest.windows.root.blob, manifest.windows.levels, /*of_windows=*/true);
    for (const Tree& tree : manifest.StoreTrees()) {
      if (GoesOn(status)) Note(Node(tree.root.blob, tree.levels, false), &status);
    }
    return status;
  }

 private:
  bool Reads(const Blob& blob) const { return reads_data_ && slice_.Has(blob.pack); }
  static bool GoesOn(const Status& s) { return s.ok() || s.code() == StatusCode::kDataLoss; }
  static void Note(const Status& outcome, Status* worst) {
    if (!outcome.ok()) *worst = outcome;
  }

  Status Node(const Blob& blob, size_t levels, bool of_windows) {
    if (levels == 0 || seen_.contains(blob)) return OkStatus();
    if (suspect_.contains(blob.pack)) return blobs_.Damaged(blob);
    if (levels == 1 && !of_windows) return Reads(blob) ? Seen(blob, Data(blob)) : Data(blob);
    const auto entries = ReadNode(blobs_, blob);
    Status status = entries.status();
    visit_(blob, status);
    for (size_t i = 0; entries.ok() && i < entries->size() && GoesOn(status); ++i) {
      const std::string& value = (*entries)[i].value;
      Child child;
      if (levels > 1 && !codec::Decode(value, child)) return blobs_.Damaged(blob);
      Note(levels > 1 ? Node(child.blob, levels - 1, of_windows) : Window(value), &status);
    }
    return Seen(blob, status, levels);
  }

  Status Window(std::string_view value) {
    const Result<std::vector<Part>> parts = DecodeParts(value);
    Status status = parts.status();
    for (size_t i = 0; parts.ok() && i < parts->size() && GoesOn(status); ++i)
      Note(Reads((*parts)[i].index) ? Frames((*parts)[i]) : Data((*parts)[i].index), &status);
    return status;
  }

  Status Frames(const Part& part) {
    if (seen_.contains(part.index)) return OkStatus();
    const auto frames = ReadFrames(blobs_, part);
    Status status = frames.status();
    visit_(part.index, status);
    for (size_t i = 0; status.ok() && i < frames->size(); ++i) status = Data((*frames)[i]);
    return Seen(part.index, status);
  }

  Status Data(const Blob& blob) {
    if (suspect_.contains(blob.pack)) return blobs_.Damaged(blob);
    const Status status = Reads(blob) ? blobs_.Read(blob).status() : OkStatus();
    visit_(blob, status);
    return status;
  }

  // When the set is full, forget the lowest blobs: they save the least. A prune must get through a
  // new backup before the next one is there.
  Status Seen(const Blob& blob, const Status& status, size_t levels = 0) {
    const bool full = seen_.size() >= kMostRemembered;
    for (size_t lowest = 0; full && seen_.size() >= kMostRemembered / 2; ++lowest)
      std::erase_if(seen_, [lowest](const auto& each) { return each.second == lowest; });
    if (status.ok()) seen_[blob] = levels;
    return status;
  }

  BlobReader blobs_;
  const bool reads_data_;
  Slice slice_;
  const Visitor visit_;
  const std::set<PackId> suspect_;
  std::map<Blob, size_t> seen_;  // with the levels of nodes
};

// Only the cluster's times are compared. A mistake here fails a backup, but spoils none.
Status RemoveAbandoned(const Repository& repository) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  for (const auto& [id, stages] : *contents) {
    if (!stages.has[kBegun] && !stages.has[kProgress]) continue;
    const Result<Manifest> manifest = repository.Read(id, stages);
    if (!manifest.ok()) continue;
    const int64_t now = LatestTimeOfCluster(repository, *contents, *manifest);
    if (manifest->unix_seconds >= now - kLongestSilenceSeconds) continue;
    if (stages.has[kDone] && !stages.has[kCopy]) continue;  // it may be finishing just now
    if (Status s = repository.Remove(id, kDone); !s.ok()) return s;
  }
  return OkStatus();
}

// The packs in a range of names, and whether a backup names each, or may yet name it.
struct ListedPacks {
  bool Covers(PackId pack) const {
    return (after.empty() || PackName(pack) > after) && (is_last || PackName(pack) <= last);
  }

  std::string after = {}, last = {};
  bool is_last = false;
  std::map<PackId, bool> named = {};
  bool is_outdated = false;  // the backups at hand are newer, so it lacks their own packs
};

Status ListNext(const Repository& repository, size_t most, ListedPacks* packs) {
  const auto names = repository.place().ListAfter(kPackFolder, packs->last, most);
  if (!names.ok()) return repository.Explain(names.status());
  *packs = {packs->last, names->empty() ? "" : names->back(), names->size() < most};
  for (const std::string& name : *names) {
    // The rest of an interrupted write may follow a pack of the previous range.
    const std::optional<PackId> pack = ParsePackName(name);
    if (pack && packs->Covers(*pack)) packs->named[*pack] = false;
  }
  return OkStatus();
}

// Returns whether the pack has turned out to be missing. One that is not listed may also be new.
bool NamePack(const Repository& repository, PackId pack, ListedPacks* packs) {
  if (!packs->Covers(pack)) return false;
  const bool listed = !packs->named.insert_or_assign(pack, true).second;
  return !listed && !packs->is_outdated &&
         repository.place().Get(PackFile(pack), 0, 1).status().code() == StatusCode::kNotFound;
}

// Bad packs, and what is wrong with each.
using Damage = std::map<PackId, Status>;

Walk NamingWalk(const Repository& repository, ListedPacks* packs, Damage* found) {
  return {repository, /*reads_data=*/false,
          [&repository, packs, found](const Blob& blob, const Status& read) {
            if (read.code() == StatusCode::kDataLoss) found->emplace(blob.pack, read);
            if (NamePack(repository, blob.pack, packs))
              found->emplace(blob.pack, repository.Damaged(PackFile(blob.pack), "missing"));
          }};
}

// Finds missing packs and damaged branches, without reading the data.
Result<Damage> CheckForDamage(const Repository& repository, const std::vector<Manifest>& backups) {
  Damage found;
  for (ListedPacks packs; !backups.empty() && !packs.is_last;) {
    if (Status s = ListNext(repository, kMostListedPacks, &packs); !s.ok()) return s;
    Walk walk = NamingWalk(repository, &packs, &found);
    for (const Manifest& backup : backups) {
      if (Status s = walk.Through(backup); !s.ok() && s.code() != StatusCode::kDataLoss) return s;
    }
  }
  return found;
}

// Sets `news` to the error of a pack that had no mark yet.
Status MarkDamage(const Repository& repository, const Damage& found, Marks* marks, Status* news) {
  for (const auto& [pack, error] : found) {
    if (!marks->damaged.insert(pack).second) continue;
    if (Status s = SetMark(repository, DamageMark(pack)); !s.ok()) return s;
    if (news != nullptr) *news = error;
  }
  return OkStatus();
}

Status NameAllPacks(const Repository& repository, ListedPacks* packs, Marks* marks, Status* news) {
  Damage found;
  Walk walk = NamingWalk(repository, packs, &found);
  // A backup that begins after a listing names only newer packs, and those of a listed backup. So a
  // listing counts if none of its backups goes before it is walked. It takes two in a row, because a
  // listing may miss a backup whose files change meanwhile.
  Contents walked;
  for (int whole_listings = 0; whole_listings < 2;) {
    const Result<Contents> contents = repository.List();
    if (!contents.ok()) return contents.status();
    ++whole_listings;
    for (const auto& [id, stages] : *contents) {
      if (walked.contains(id) && walked.at(id) == stages) continue;
      if (!stages.finished() && !stages.has[kBegun]) continue;
      for (auto own = packs->named.lower_bound({id.run, 0});
           !stages.finished() && own != packs->named.end() && own->first.run == id.run; ++own) {
        own->second = true;
      }
      auto manifest = stages.finished() ? repository.Read(id, stages) : repository.Read(id, kBegun);
      if (!stages.finished() && manifest.status().code() == StatusCode::kNotFound)
        manifest = repository.Read(id, kDone);
      found.clear();
      const Status status = manifest.ok() ? walk.Through(*manifest) : manifest.status();
      if (status.ok()) walked[id] = stages;
      if (status.ok() && found.empty()) continue;
      const Result<Contents> now = repository.List();
      if (now.ok() && (!now->contains(id) || now->at(id) != stages)) {
        whole_listings = 0;
        continue;
      }
      if (Status s = MarkDamage(repository, found, marks, news); !s.ok()) return s;
      if (status.ok()) continue;  // the missing packs name no others
      if (status.code() != StatusCode::kDataLoss) return status;
      return {status.code(), status.message() + ". No space is freed while the backup " +
                                 NameIn(*contents, id) + " exists; run `cairn repository check`"};
    }
    packs->is_outdated = true;
  }
  return OkStatus();
}

// The backups that nobody may be able to decrypt.
Result<std::set<BackupId>> WithoutMasterKey(const Repository& repository,
                                            const std::vector<Manifest>& backups) {
  std::set<BackupId> ids;
  for (const Manifest& backup : backups) {
    const NeededKey key = NeededKey::Of(repository, backup);
    // Damage is left to CheckForDamage and Check.
    if (!key.skipped().ok() && key.skipped().code() != StatusCode::kDataLoss) return key.skipped();
    if (!key.CheckKept().ok()) ids.insert(backup.id);
  }
  return ids;
}

// Adds to `expired`, and returns the newest backup of the series that is whole and sound, if any.
const Manifest* ApplyRule(const frontend::Retention& rule,
                          const std::vector<const Manifest*>& series,
                          const std::set<BackupId>& damaged, std::vector<BackupId>* expired) {
  // A backup competes only with those that are at least as good.
  enum Grade : uint8_t { kDamaged, kGaps, kSound };
  const auto grade_of = [&](const Manifest* backup) {
    if (damaged.contains(backup->id)) return kDamaged;
    return backup->whole() ? kSound : kGaps;
  };
  const auto first_sound = std::ranges::find(series, kSound, grade_of);
  const Manifest* sound = first_sound == series.end() ? nullptr : *first_sound;
  for (const Grade grade : {kDamaged, kGaps, kSound}) {
    std::vector<const Manifest*> rivals = series;
    std::erase_if(rivals, [&](const Manifest* each) { return grade_of(each) < grade; });
    std::vector<int64_t> times(rivals.size());
    std::ranges::transform(rivals, times.begin(), &Manifest::unix_seconds);
    const std::vector<bool> kept = rule.Keeps(times);
    for (size_t i = 0; i < rivals.size(); ++i) {
      const bool replaced = grade != kDamaged || (sound != nullptr && sound->id > rivals[i]->id);
      if (grade_of(rivals[i]) == grade && !kept[i] && replaced) expired->push_back(rivals[i]->id);
    }
  }
  return sound;
}

// Nothing tells the cluster of such a backup. So none is returned if the repository has backups of a
// cluster without any that `counts`.
std::vector<BackupId> LostManifests(const Repository& repository, Contents contents,
                                    const std::vector<Manifest>& readable,
                                    const std::function<bool(const Manifest&)>& counts) {
  for (const Manifest& each : readable) contents.erase(each.id);
  std::vector<BackupId> lost;
  for (const auto& [id, stages] : contents) {
    if (stages.finished() && HasLostManifest(repository, id)) lost.push_back(id);
  }
  const auto is_foreign = [&](const Manifest& each) {
    return std::ranges::none_of(
        readable, [&](const Manifest& own) { return IsSameCluster(own, each) && counts(own); });
  };
  if (!lost.empty() && std::ranges::any_of(readable, is_foreign)) lost.clear();
  return lost;
}

void NoteProblem(const Status& status, Checked* checked) {
  std::vector<std::string>& all = checked->problems;
  if (!status.ok() && all.size() < kMostProblems && std::ranges::count(all, status.message()) == 0)
    all.push_back(status.message());
}

// These files have no marks, so their damage is news each time.
void NoteSmallFile(const Status& status, Checked* checked) {
  NoteProblem(status, checked);
  if (!status.ok()) checked->news = status;
}

}  // namespace

Result<Checked> Check(const Repository& repository,
                      const std::function<void(const Checked&)>& progress, Slice slice) {
  Checked checked;
  Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  Damage found;
  std::set<PackId> read_again;  // of those with a mark
  Walk walk(repository, /*reads_data=*/true, [&](const Blob& blob, const Status& status) {
    if (status.code() == StatusCode::kDataLoss) found.emplace(blob.pack, status);
    NoteProblem(status, &checked);
    if (!slice.Has(blob.pack)) return;
    if (status.ok() && marks->damaged.contains(blob.pack)) read_again.insert(blob.pack);
    checked.bytes += blob.length;
    progress(checked);
  });
  walk.ReadDataOnlyIn(slice);
  for (const Status& error : repository.CheckConfig()) NoteSmallFile(error, &checked);
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  for (const auto& [id, stages] : *contents) {
    if (!stages.finished()) continue;
    const size_t earlier_problems = checked.problems.size();
    const Status earlier_news = checked.news;
    found.clear();
    if (slice.Has({id.run, 0})) {
      NoteSmallFile(repository.Read(id, kDone).status(), &checked);
      // A prune removes the copy first.
      const Status copy = stages.has[kCopy] ? repository.Read(id, kCopy).status() : OkStatus();
      if (copy.code() != StatusCode::kNotFound) NoteSmallFile(copy, &checked);
    }
    const Result<Manifest> manifest = repository.Read(id, stages);
    const Status status = manifest.ok() ? walk.Through(*manifest) : manifest.status();
    NoteProblem(status, &checked);
    if (!status.ok() || checked.news != earlier_news) {
      const Result<Contents> now = repository.List();
      if (!now.ok()) return now.status();
      if (!now->contains(id)) {  // a prune has removed it
        checked.problems.resize(earlier_problems);
        checked.news = earlier_news;
        continue;
      }
      if (!status.ok() && status.code() != StatusCode::kDataLoss) return status;
      NoteSmallFile(MarkDamage(repository, found, &*marks, &checked.news), &checked);
    }
    (status.ok() ? checked.sound : checked.damaged).push_back(NameIn(*contents, id));
  }
  if (!checked.damaged.empty()) return checked;
  // Somebody has put good files back. In a read-only repository, the marks stay.
  for (const PackId pack : read_again) (void)ClearMark(repository, DamageMark(pack));
  return checked;
}

Status FindBytes(const Repository& repository, Manifest manifest) {
  manifest.stores.clear();
  const Result<Damage> found = CheckForDamage(repository, {manifest});
  if (!found.ok()) return found.status();
  if (!found->empty()) return found->begin()->second;
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok() || marks->damaged.empty()) return marks.status();
  return Walk(
             repository, /*reads_data=*/false, [](const Blob&, const Status&) {}, marks->damaged)
      .Through(manifest);
}

Result<std::set<BackupId>> NeedingAny(const Repository& repository, const std::set<PackId>& packs,
                                      const std::vector<Manifest>& backups) {
  std::set<BackupId> needing;
  if (packs.empty()) return needing;
  Walk walk(
      repository, /*reads_data=*/false, [](const Blob&, const Status&) {}, packs);
  for (const Manifest& backup : backups) {
    const Status status = walk.Through(backup);
    if (status.ok()) continue;
    if (status.code() != StatusCode::kDataLoss) return status;
    needing.insert(backup.id);
  }
  return needing;
}

Result<std::set<BackupId>> KnownDamaged(const Repository& repository, const Contents& contents) {
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  if (marks->damaged.empty()) return std::set<BackupId>();
  const Result<std::vector<Manifest>> all = repository.ReadFinished(contents);
  return all.ok() ? NeedingAny(repository, marks->damaged, *all) : all.status();
}

Result<std::vector<BackupId>> Expired(const Repository& repository, const frontend::Retention& rule,
                                      const std::function<bool(const Manifest&)>& counts) {
  CHECK(!repository.is_partial());
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  Result<std::vector<Manifest>> all = repository.ReadFinished(*contents);
  if (!all.ok()) return all.status();
  const std::vector<BackupId> lost = LostManifests(repository, *contents, *all, counts);
  std::erase_if(*all, std::not_fn(counts));
  std::map<Series, std::vector<const Manifest*>> by_series;
  for (const Manifest& each : *all) by_series[each.series()].push_back(&each);
  std::set<BackupId> keyless;
  bool knows_keys = false;
  while (true) {
    Result<std::set<BackupId>> damaged = NeedingAny(repository, marks->damaged, *all);
    if (!damaged.ok()) return damaged.status();
    for (const Manifest& each : *all) {
      if (each.id.number <= marks->distrusted || keyless.contains(each.id))
        damaged->insert(each.id);
    }
    std::vector<BackupId> expired;
    std::vector<Manifest> successors;
    for (const auto& [key, series] : by_series) {
      const size_t before = expired.size();
      const Manifest* sound = ApplyRule(rule, series, *damaged, &expired);
      for (const BackupId id : lost) {
        if (sound != nullptr && sound->id > id && std::ranges::count(expired, id) == 0)
          expired.push_back(id);
      }
      std::erase_if(expired, [&](BackupId id) { return marks->IsPinned(id); });
      if (sound != nullptr && expired.size() > before) successors.push_back(*sound);
    }
    // A backup must have its master key and all its files before it pushes out another.
    if (!expired.empty() && !knows_keys) {
      const Result<std::set<BackupId>> without = WithoutMasterKey(repository, *all);
      if (!without.ok()) return without.status();
      keyless = *without;
      knows_keys = true;
      if (!keyless.empty()) continue;
    }
    const Result<Damage> found = CheckForDamage(repository, successors);
    if (!found.ok()) return found.status();
    std::ranges::sort(expired);
    if (found->empty()) return expired;
    for (const auto& [pack, error] : *found) marks->damaged.insert(pack);
  }
}

Result<uint64_t> Sweep(const Repository& repository, size_t most_packs) {
  CHECK(!repository.is_partial());
  if (Status s = RemoveAbandoned(repository); !s.ok()) return s;
  if (Status s = ClearStaleMarks(repository); !s.ok()) return s;
  Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  uint64_t removed = 0;
  Status news;
  for (ListedPacks packs; !packs.is_last;) {
    if (Status s = ListNext(repository, most_packs, &packs); !s.ok()) return s;
    if (Status s = NameAllPacks(repository, &packs, &*marks, &news); !s.ok()) return s;
    if (Status s = repository.CheckIdentity(); !s.ok()) return s;
    for (const auto& [pack, named] : packs.named) {
      if (named) continue;
      if (Status s = repository.place().Remove(PackFile(pack)); !s.ok())
        return repository.Explain(s);
      ++removed;
    }
    for (const PackId pack : marks->damaged) {
      if (!packs.Covers(pack) || packs.named[pack]) continue;
      if (Status s = ClearMark(repository, DamageMark(pack)); !s.ok()) return s;
    }
  }
  if (news.ok()) return removed;
  return Status(news.code(),
                news.message() + ". The next backup replaces it; run `cairn repository check`");
}

}  // namespace cairn::backup
