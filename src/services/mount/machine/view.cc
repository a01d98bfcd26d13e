#include "src/services/mount/machine/view.h"

#include <map>
#include <utility>

namespace cairn::mount {

Result<std::string> View::Find(std::string_view key) const {
  std::optional<std::string> value;
  const auto take = [&](const mvcc::KeyValue& kv) { value = kv.value; };
  Status read =
      ReadPage(store_, VersionKey(key, snapshot_), VersionKey(key, UINT64_MAX), 1, take).status();
  if (read.ok() && !value) read = store_.Range({.keys = {key, {}}}, take).status();
  if (!read.ok()) return read;
  return std::move(value).value_or("");
}

Result<std::optional<std::string>> View::Page(std::string_view from, std::string_view to,
                                              size_t max, mvcc::RecordVisitor visit) const {
  if (snapshot_ == 0) {
    return ReadPage(store_, from, to, max,
                    [&](const mvcc::KeyValue& kv) { visit(kv.key, kv.value); });
  }
  std::map<std::string, std::string> records;
  auto versions = ReadPage(store_, OrderedKey(Table::kVersions, from),
                           OrderedKey(Table::kVersions, to), max, [&](const mvcc::KeyValue& kv) {
                             if (SnapshotOfVersion(kv.key) >= snapshot_)
                               records.emplace(RecordOfVersion(kv.key), kv.value);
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
  auto live = ReadPage(store_, from, rest ? std::string_view(*rest) : to, max,
                       [&](const mvcc::KeyValue& kv) { records.emplace(kv.key, kv.value); });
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

}  // namespace cairn::mount
