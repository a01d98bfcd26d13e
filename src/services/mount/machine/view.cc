#include "src/services/mount/machine/view.h"

#include <map>
#include <utility>

#include "src/base/text.h"

namespace cairn::mount {

View::View(mvcc::Store& store, uint64_t snapshot) : snapshot_(snapshot) {
  read_ = [&store](std::string_view from, std::string_view to, size_t max,
                   mvcc::RecordVisitor visit) -> Result<std::optional<std::string>> {
    const auto take = [&](const mvcc::KeyValue& kv) { visit(kv.key, kv.value); };
    if (!to.empty()) return ReadPage(store, from, to, max, take);
    if (const auto read = store.Range({.keys = {from, {}}}, take); !read.ok()) return read.status();
    return std::optional<std::string>();
  };
}

Result<std::string> View::Find(std::string_view key) const {
  std::optional<std::string> value;
  const auto take = [&](std::string_view, std::string_view found) { value = found; };
  Status read;
  if (snapshot_ != 0)
    read = read_(VersionKey(key, snapshot_), VersionKey(key, UINT64_MAX), 1, take).status();
  if (read.ok() && !value) read = read_(key, {}, 1, take).status();
  if (!read.ok()) return read;
  return std::move(value).value_or("");
}

Result<std::optional<std::string>> View::Page(std::string_view from, std::string_view to,
                                              size_t max, mvcc::RecordVisitor visit) const {
  if (snapshot_ == 0) return read_(from, to, max, visit);
  std::map<std::string, std::string> records;
  auto versions = read_(OrderedKey(Table::kVersions, from), OrderedKey(Table::kVersions, to), max,
                        [&](std::string_view key, std::string_view value) {
                          if (SnapshotOfVersion(key) >= snapshot_)
                            records.emplace(RecordOfVersion(key), value);
                        });
  if (!versions.ok()) return versions;
  std::optional<std::string> rest;
  if (*versions) {
    // The page may have ended among the versions of this record.
    const std::string last(RecordOfVersion(**versions));
    Result<std::string> value = Find(last);
    if (!value.ok()) return value.status();
    records[last] = *std::move(value);
    rest = last + '\1';
  }
  auto live =
      read_(from, rest ? std::string_view(*rest) : to, max,
            [&](std::string_view key, std::string_view value) { records.emplace(key, value); });
  if (!live.ok()) return live;
  if (*live) rest = *live;
  for (const auto& [key, value] : records) {
    if (rest && key >= *rest) break;
    if (value.empty() || key < from) continue;
    if (max-- == 0) return std::optional(key);
    visit(key, value);
  }
  return rest;
}

Result<Ino> View::FolderAt(std::string_view path, Ino from) const {
  Entry entry{from};
  for (const std::string_view name : Split(path, '/')) {
    if (name.empty()) continue;
    const Result<bool> found = Get(EntryKey(entry.ino, name), &entry);
    if (!found.ok()) return found.status();
    if (!*found || entry.type != FileType::kDirectory) return Ino();
  }
  return entry.ino;
}

Result<std::string> View::PathOf(Ino folder, Ino from) const {
  constexpr size_t kEntriesPerPage = 256;
  std::string path;
  Node node;
  for (Ino at = folder; at != kRootIno && at != from; at = node.inode.parent) {
    if (path.size() > kMaxTargetBytes) return "..." + path;
    const Result<bool> exists = Get(KeyOf(Table::kNodes, at.value), &node);
    if (!exists.ok() || !*exists) return exists.ok() ? DamagedRecord() : exists.status();
    std::string found;
    const auto on_record = [&](std::string_view key, std::string_view value) {
      if (Entry entry; DecodeRecord(value, &entry) && entry.ino == at) found = NameIn(key);
    };
    for (std::optional<std::string> next = EntryKey(node.inode.parent, "");
         next && found.empty();) {
      auto rest = Page(*next, KeyOf(Table::kEntries, node.inode.parent.value + 1), kEntriesPerPage,
                       on_record);
      if (!rest.ok()) return rest.status();
      next = *std::move(rest);
    }
    path.insert(0, "/" + found);
  }
  return path;
}

}  // namespace cairn::mount
