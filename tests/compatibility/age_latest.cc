// Usage: age_latest FOLDER [older KEY...] [gone KEY...]
//
// Changes the files of a stopped member into a state that RocksDB could leave behind: the family
// `latest` is older than `versions`. FOLDER contains the current set of files
// (docs/reference/formats/store.md).
//
// For each key after "older", `latest` names the newest version but one that is not a deletion. So
// a deleted key exists again. For each key after "gone", `latest` has no entry.
#include <cstdio>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/check.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/rocksdb/rocksdb_files.h"

namespace cairn::mvcc {
namespace {

// The newest version but one, not counting deletions.
std::string Older(SortedFiles& files, std::string_view key) {
  std::string start, scratch;
  EncodeKeyStart(key, &start);
  const auto cursor = files.NewCursor(Family::kVersions);
  cursor->Seek(start);
  CHECK(cursor->Valid(), "the key is in the files");
  for (cursor->Next(); cursor->Valid(); cursor->Next()) {
    const std::optional<VersionKey> version = DecodeVersionKey(cursor->key(), &scratch);
    CHECK(version.has_value() && version->key == key, "the key has an older version");
    std::string_view value;
    const std::optional<VersionMeta> meta = DecodeVersion(cursor->value(), &value);
    CHECK(meta.has_value(), "the version is whole");
    if (!meta->live()) continue;
    std::string latest;
    EncodeLatest({.mod = version->revision, .meta = *meta}, &latest);
    return latest;
  }
  CHECK(false, "the key has an older version");
  return {};
}

int Run(int count, char** arguments) {
  auto files = OpenRocksDbFiles(arguments[1], {});
  CHECK(files.ok(), files.status().ToString());
  // Sorted, because a batch needs its keys in order.
  std::map<std::string, std::optional<std::string>> entries;
  bool gone = false;
  for (int i = 2; i < count; ++i) {
    const std::string_view word = arguments[i];
    if (word == "older" || word == "gone") {
      gone = word == "gone";
    } else {
      entries[std::string(word)] = gone ? std::nullopt : std::optional(Older(**files, word));
    }
  }
  const auto batch = (*files)->NewBatch();
  for (const auto& [key, latest] : entries) {
    if (latest.has_value()) {
      batch->Put(Family::kLatest, key, *latest);
    } else {
      batch->Delete(Family::kLatest, key);
    }
  }
  const Status written = batch->Commit();
  CHECK(written.ok(), written.ToString());
  return 0;
}

}  // namespace
}  // namespace cairn::mvcc

int main(int count, char** arguments) {
  if (count < 4) {
    std::fputs("usage: age_latest FOLDER [older KEY...] [gone KEY...]\n", stderr);
    return 2;
  }
  return cairn::mvcc::Run(count, arguments);
}
