#include "tests/soak/files_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "src/store/mvcc/codec.h"

namespace cairn::tests {
namespace {

using mvcc::Family;

const std::string kTombstone(1, '\0');

// Whether reads at `bound` or later do not need this change. See "Compaction" in
// docs/reference/formats/disk.md#store.
bool IsHidden(const std::vector<Change>& changes, size_t i, int64_t bound) {
  if (changes[i].revision >= bound) return false;
  const bool replaced = i + 1 < changes.size() && changes[i + 1].revision <= bound;
  return replaced || !changes[i].live;
}

}  // namespace

std::string FilesModel::KeyOf(size_t key) {
  std::string name = fmt::format("key{:07}", key);
  if (key % 5 == 0) name += '\0';  // must be escaped in `versions`
  return name;
}

std::string FilesModel::ValueOf(size_t key, int64_t revision) {
  const size_t filler = (key * 31 + static_cast<size_t>(revision) * 17) % 100;
  return fmt::format("{}@{}{}", key, revision, std::string(filler, '.'));
}

void FilesModel::Add(int64_t revision, const std::map<size_t, bool>& live_by_key,
                     mvcc::SortedFiles::Batch* batch) {
  std::lock_guard lock(mutex_);
  std::string encoded;
  for (const auto& [key, live] : live_by_key) {
    changes_[key].push_back({revision, live});
    const std::string name = KeyOf(key);
    const std::string value = live ? ValueOf(key, revision) : kTombstone;
    mvcc::EncodeVersionKey(name, {revision, 0}, &encoded);
    batch->Put(Family::kVersions, encoded, value);
    if (live) {
      batch->Put(Family::kLatest, name, value);
    } else {
      batch->Delete(Family::kLatest, name);
    }
  }
  mvcc::EncodeRevision({revision, 0}, &encoded);
  batch->Put(Family::kRevisions, encoded, "");
  batch->Put(Family::kSystem, "d", std::to_string(revision));
}

Change FilesModel::Newest(size_t key, int64_t revision) const {
  std::lock_guard lock(mutex_);
  const std::vector<Change>& changes = changes_[key];
  const auto newer = std::ranges::upper_bound(changes, revision, {}, &Change::revision);
  return newer == changes.begin() ? Change() : *std::prev(newer);
}

FilesModel::Entries FilesModel::Latest(size_t from, size_t limit, int64_t revision) const {
  Entries entries;
  for (size_t key = from; key < keys() && entries.size() < limit; ++key) {
    const Change newest = Newest(key, revision);
    if (newest.live) entries.emplace_back(KeyOf(key), ValueOf(key, newest.revision));
  }
  return entries;
}

std::string FilesModel::Compare(mvcc::SortedFiles& files, int64_t revision, int64_t bound,
                                bool merged) const {
  std::string durable;
  const Result<bool> found = files.Get(Family::kSystem, "d", &durable);
  if (!found.ok()) return found.status().ToString();
  if (*found ? durable != std::to_string(revision) : revision != 0) {
    return fmt::format("the files say that they hold batch {}, not {}", durable, revision);
  }
  std::string problem = CompareLatest(files, revision);
  if (problem.empty()) problem = CompareVersions(files, revision, bound, merged);
  if (problem.empty()) problem = CompareRevisions(files, revision, bound);
  return problem;
}

std::string FilesModel::CompareLatest(mvcc::SortedFiles& files, int64_t revision) const {
  auto cursor = files.NewCursor(Family::kLatest);
  cursor->Seek("");
  for (const auto& [key, value] : Latest(0, keys(), revision)) {
    if (!cursor->Valid()) {
      return fmt::format("latest ends before {}: {}", key, cursor->status().ToString());
    }
    if (cursor->key() != key || cursor->value() != value) {
      return fmt::format("latest has {} = {}, not {} = {}", cursor->key(), cursor->value(), key,
                         value);
    }
    cursor->Next();
  }
  if (cursor->Valid()) return fmt::format("latest has {}, which was deleted", cursor->key());
  return cursor->status().ok() ? "" : "latest: " + cursor->status().ToString();
}

std::string FilesModel::CompareVersions(mvcc::SortedFiles& files, int64_t revision, int64_t bound,
                                        bool merged) const {
  std::lock_guard lock(mutex_);
  auto cursor = files.NewCursor(Family::kVersions);
  cursor->Seek("");
  std::string encoded;
  for (size_t key = 0; key < keys(); ++key) {
    const std::vector<Change>& changes = changes_[key];
    for (size_t i = changes.size(); i-- > 0;) {
      if (changes[i].revision > revision) continue;
      mvcc::EncodeVersionKey(KeyOf(key), {changes[i].revision, 0}, &encoded);
      const bool is_there = cursor->Valid() && cursor->key() == encoded;
      const bool hidden = IsHidden(changes, i, bound);
      if (is_there ? hidden && merged : !hidden) {
        return fmt::format("versions {} {} of revision {}, and {} is hidden: {}",
                           is_there ? "has" : "lacks", KeyOf(key), changes[i].revision, bound,
                           cursor->status().ToString());
      }
      if (!is_there) continue;
      if (cursor->value() != (changes[i].live ? ValueOf(key, changes[i].revision) : kTombstone)) {
        return fmt::format("versions has {} as {} at revision {}", cursor->value(), KeyOf(key),
                           changes[i].revision);
      }
      cursor->Next();
    }
  }
  if (cursor->Valid()) return fmt::format("versions has {}, never written", cursor->key());
  return cursor->status().ok() ? "" : "versions: " + cursor->status().ToString();
}

std::string FilesModel::CompareRevisions(mvcc::SortedFiles& files, int64_t revision,
                                         int64_t bound) const {
  auto cursor = files.NewCursor(Family::kRevisions);
  std::string from;
  mvcc::EncodeRevision({bound, 0}, &from);
  cursor->Seek(from);
  for (int64_t at = std::max<int64_t>(bound, 1); at <= revision; ++at, cursor->Next()) {
    if (!cursor->Valid()) {
      return fmt::format("revisions ends before {}: {}", at, cursor->status().ToString());
    }
    const auto found = mvcc::DecodeRevision(cursor->key());
    if (!found || found->main != at) return fmt::format("revisions lacks {}", at);
  }
  if (cursor->Valid()) return "revisions has one that was never written";
  return cursor->status().ok() ? "" : "revisions: " + cursor->status().ToString();
}

}  // namespace cairn::tests
