#include "src/services/backup/repository/upkeep.h"

#include <algorithm>
#include <map>
#include <utility>

#include "src/services/backup/repository/windows.h"

namespace cairn::backup {
namespace {

constexpr size_t kMostRemembered = 1 << 18;
constexpr size_t kMostProblems = 100;

// Visits the blobs of backups. It skips most of those that it has seen, with all below them.
class Walk {
 public:
  // Gets each blob, and the outcome of reading it.
  using Visitor = std::function<void(const Blob&, const Status&)>;

  // Without `reads_data`, it reads only the blobs that name other packs.
  Walk(const Repository& repository, bool reads_data, Visitor visit)
      : blobs_(repository), reads_data_(reads_data), visit_(std::move(visit)) {}

  // It goes on after damage, and returns DataLoss at the end.
  Status Through(const Manifest& manifest) {
    Status status = Node(manifest.windows.root.blob, manifest.windows.levels, /*of_windows=*/true);
    for (const SavedStore& store : manifest.stores) {
      if (GoesOn(status)) Note(Node(store.tree.root.blob, store.tree.levels, false), &status);
    }
    return status;
  }

 private:
  static bool GoesOn(const Status& s) { return s.ok() || s.code() == StatusCode::kDataLoss; }
  static void Note(const Status& outcome, Status* worst) {
    if (!outcome.ok()) *worst = outcome;
  }

  Status Node(const Blob& blob, size_t levels, bool of_windows) {
    if (levels == 0 || seen_.contains(blob)) return OkStatus();
    if (levels == 1 && !of_windows) return reads_data_ ? Seen(blob, Data(blob)) : Data(blob);
    const auto entries = ReadNode(blobs_, blob);
    Status status = entries.status();
    visit_(blob, status);
    for (size_t i = 0; entries.ok() && i < entries->size() && GoesOn(status); ++i) {
      const std::string& value = (*entries)[i].value;
      Child child;
      if (levels > 1 && !codec::Decode(value, child)) return blobs_.Damaged(blob);
      Note(levels > 1 ? Node(child.blob, levels - 1, of_windows) : Window(value), &status);
    }
    return Seen(blob, status, /*is_node=*/true);
  }

  Status Window(std::string_view value) {
    const Result<std::vector<Part>> parts = DecodeParts(value);
    Status status = parts.status();
    for (size_t i = 0; parts.ok() && i < parts->size() && GoesOn(status); ++i)
      Note(reads_data_ ? Frames((*parts)[i]) : Data((*parts)[i].index), &status);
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
    const Status status = reads_data_ ? blobs_.Read(blob).status() : OkStatus();
    visit_(blob, status);
    return status;
  }

  // When the set is full, forget the blobs that name no others: they save the least.
  Status Seen(const Blob& blob, const Status& status, bool is_node = false) {
    if (seen_.size() >= kMostRemembered) {
      std::erase_if(seen_, [](const auto& each) { return !each.second; });
      if (seen_.size() >= kMostRemembered / 2) seen_.clear();
    }
    if (status.ok()) seen_[blob] = is_node;
    return status;
  }

  BlobReader blobs_;
  const bool reads_data_;
  const Visitor visit_;
  std::map<Blob, bool> seen_;
};

// Only the cluster's times are compared. A mistake here fails a backup, but spoils none.
Status RemoveAbandoned(const Repository& repository) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  std::optional<int64_t> newest;
  for (const auto& [id, stages] : *contents) {
    if (newest && !stages.has[kBegun] && !stages.has[kProgress]) continue;
    const Result<Manifest> manifest = repository.Read(id, stages);
    if (!manifest.ok()) continue;
    if (!newest) newest = manifest->unix_seconds;
    if (manifest->unix_seconds >= *newest - kLongestSilenceSeconds) continue;
    if (stages.has[kDone] && !stages.has[kCopy]) continue;  // it may be finishing just now
    if (Status s = repository.Remove(id, kDone); !s.ok()) return s;
  }
  return OkStatus();
}

// The packs of some folders, and whether a backup names each, or may yet name it.
struct ListedPacks {
  uint32_t first_folder = 0, end_folder = 0;
  std::map<PackId, bool> named = {};
};

Status ListNext(const Repository& repository, size_t most, ListedPacks* packs) {
  *packs = {packs->end_folder, packs->end_folder};
  for (; packs->end_folder < kPackFolders && packs->named.size() < most; ++packs->end_folder) {
    const auto names = repository.place().List(PackFolder(packs->end_folder));
    if (!names.ok()) return repository.Explain(names.status());
    for (const std::string& name : *names) {
      const std::optional<PackId> pack = ParsePackName(name);
      if (pack && FolderOf(*pack) == packs->end_folder) packs->named[*pack] = false;
    }
  }
  return OkStatus();
}

// A pack that is not listed is new, or missing.
Status MarkPack(const Repository& repository, PackId pack, ListedPacks* packs) {
  if (FolderOf(pack) < packs->first_folder || FolderOf(pack) >= packs->end_folder)
    return OkStatus();
  const bool listed = !packs->named.insert_or_assign(pack, true).second;
  if (!listed &&
      repository.place().Get(PackFile(pack), 0, 1).status().code() == StatusCode::kNotFound) {
    return repository.Damaged(PackFile(pack), "missing");
  }
  return OkStatus();
}

Status MarkNamed(const Repository& repository, ListedPacks* packs) {
  Status missing;
  Walk walk(repository, /*reads_data=*/false, [&](const Blob& blob, const Status&) {
    if (Status s = MarkPack(repository, blob.pack, packs); !s.ok()) missing = s;
  });
  // While one backup is read, another may begin on it, and it may go. So list until nothing changes.
  for (std::optional<Contents> walked;;) {
    const Result<Contents> contents = repository.List();
    if (!contents.ok()) return contents.status();
    if (*contents == walked) return OkStatus();
    for (const auto& [id, stages] : *contents) {
      if (walked && walked->contains(id) && walked->at(id) == stages) continue;
      if (!stages.finished() && !stages.has[kBegun]) continue;
      for (auto own = packs->named.lower_bound({id.run, 0});
           !stages.finished() && own != packs->named.end() && own->first.run == id.run; ++own) {
        own->second = true;
      }
      const auto manifest =
          stages.finished() ? repository.Read(id, stages) : repository.Read(id, kBegun);
      missing = OkStatus();
      Status status = manifest.ok() ? walk.Through(*manifest) : manifest.status();
      if (status.ok()) status = missing;
      if (status.ok()) continue;
      const Result<Contents> now = repository.List();
      if (now.ok() && (!now->contains(id) || now->at(id) != stages)) continue;
      if (status.code() != StatusCode::kDataLoss) return status;
      if (Status s = repository.Distrust(id); !s.ok()) return s;
      return {status.code(), status.message() + ". No space is freed while the backup " +
                                 NameIn(*contents, id) + " exists; run `cairn repository check`"};
    }
    walked = *contents;
  }
}

}  // namespace

Result<Checked> Check(const Repository& repository,
                      const std::function<void(const Checked&)>& progress) {
  Checked checked;
  const auto note = [&](const Status& status) {
    std::vector<std::string>& all = checked.problems;
    if (!status.ok() && all.size() < kMostProblems &&
        std::ranges::count(all, status.message()) == 0)
      all.push_back(status.message());
  };
  Walk walk(repository, /*reads_data=*/true, [&](const Blob& blob, const Status& status) {
    note(status);
    checked.bytes += blob.length;
    progress(checked);
  });
  std::ranges::for_each(repository.CheckConfig(), note);
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  for (const auto& [id, stages] : *contents) {
    if (!stages.finished()) continue;
    const size_t earlier_problems = checked.problems.size();
    note(repository.Read(id, kDone).status());
    if (stages.has[kCopy]) note(repository.Read(id, kCopy).status());
    const Result<Manifest> manifest = repository.Read(id, stages);
    const Status status = manifest.ok() ? walk.Through(*manifest) : manifest.status();
    note(status);
    if (!status.ok() || checked.problems.size() > earlier_problems) {
      const Result<Contents> now = repository.List();
      if (!now.ok()) return now.status();
      if (!now->contains(id)) {  // a prune has removed it
        checked.problems.resize(earlier_problems);
        continue;
      }
      if (!status.ok() && status.code() != StatusCode::kDataLoss) return status;
      if (!status.ok()) note(repository.Distrust(id));
    }
    (status.ok() ? checked.sound : checked.damaged).push_back(NameIn(*contents, id));
  }
  return checked;
}

Status FindBytes(const Repository& repository, Manifest manifest) {
  manifest.stores.clear();
  Status missing;
  for (ListedPacks packs; missing.ok() && packs.end_folder < kPackFolders;) {
    if (Status s = ListNext(repository, kMostListedPacks, &packs); !s.ok()) return s;
    Walk walk(repository, /*reads_data=*/false, [&](const Blob& blob, const Status&) {
      if (missing.ok()) missing = MarkPack(repository, blob.pack, &packs);
    });
    if (Status s = walk.Through(manifest); !s.ok()) return s;
  }
  return missing;
}

Result<std::vector<BackupId>> Expired(const Repository& repository, const frontend::Retention& rule,
                                      const std::function<bool(const Manifest&)>& counts) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  const Result<uint64_t> distrusted = repository.ReadDistrusted();
  if (!distrusted.ok()) return distrusted.status();
  struct Series {
    bool has_trusted = false;
    std::vector<std::pair<BackupId, bool>> all;  // and whether it is whole
    std::vector<int64_t> times, whole_times;
  };
  std::map<std::pair<uint64_t, uint64_t>, Series> by_series;
  for (const auto& [id, stages] : *contents) {
    if (!stages.finished()) continue;
    const Result<Manifest> manifest = repository.Read(id, stages);
    if (!manifest.ok() || !counts(*manifest)) continue;  // Sweep reports the error
    Series& series = by_series[manifest->series()];
    series.has_trusted |= *distrusted == 0 || (manifest->whole() && id.number > *distrusted);
    series.times.push_back(manifest->unix_seconds);
    if (manifest->whole()) series.whole_times.push_back(manifest->unix_seconds);
    series.all.emplace_back(id, manifest->whole());
  }
  std::vector<BackupId> expired;
  for (const auto& [key, series] : by_series) {
    if (!series.has_trusted) continue;
    const std::vector<bool> kept = rule.Keeps(series.times);
    const std::vector<bool> kept_whole = rule.Keeps(series.whole_times);
    for (size_t i = 0, whole = 0; i < series.all.size(); ++i) {
      if (!(series.all[i].second ? kept_whole[whole++] : kept[i]))
        expired.push_back(series.all[i].first);
    }
  }
  std::ranges::sort(expired);
  return expired;
}

Result<uint64_t> Sweep(const Repository& repository, size_t most_packs) {
  if (Status s = RemoveAbandoned(repository); !s.ok()) return s;
  uint64_t removed = 0;
  for (ListedPacks packs; packs.end_folder < kPackFolders;) {
    if (Status s = ListNext(repository, most_packs, &packs); !s.ok()) return s;
    if (Status s = MarkNamed(repository, &packs); !s.ok()) return s;
    if (Status s = repository.CheckIdentity(); !s.ok()) return s;
    for (const auto& [pack, named] : packs.named) {
      if (named) continue;
      if (Status s = repository.place().Remove(PackFile(pack)); !s.ok())
        return repository.Explain(s);
      ++removed;
    }
  }
  return removed;
}

}  // namespace cairn::backup
