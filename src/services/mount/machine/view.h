// View: the xattrs, chunks, entries, nodes and subtrees of a file system, as a snapshot has them.
//
// The first change of such a record after a snapshot saves its old *version* under that snapshot's
// number. An empty version means that there was no record. A view reads the first version at or after
// its own number, or else the live record.
//
// Segments and inline data have no versions. Their records stay while any version of a chunk names
// them. The cleaner may still move the bytes of a live chunk, so read them at the chunk's revision.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

// No name has a NUL, so versions sort as their records do.
inline std::string VersionKey(std::string_view record, uint64_t snapshot) {
  return OrderedKey(Table::kVersions, record, '\0', snapshot);
}
inline std::string_view RecordOfVersion(std::string_view key) {
  return key.substr(1, key.size() - 10);
}
inline uint64_t SnapshotOfVersion(std::string_view key) { return NumberInKey(key, key.size() - 8); }

class View {
 public:
  // As ReadPage. With an empty `to`, it visits only the key `from`.
  using Reader = std::function<Result<std::optional<std::string>>(
      std::string_view from, std::string_view to, size_t max, mvcc::RecordVisitor visit)>;

  // The snapshot must exist whenever the view is used. With 0, it shows the live records.
  View(mvcc::Store& store, uint64_t snapshot);
  View(Reader read, uint64_t snapshot) : read_(std::move(read)), snapshot_(snapshot) {}

  // As ReadRecord.
  Result<bool> Get(std::string_view key, auto* record) const {
    const Result<std::string> value = Find(key);
    if (!value.ok()) return value.status();
    if (!value->empty() && !DecodeRecord(*value, record)) return DamagedRecord();
    return !value->empty();
  }
  // As ReadPage, but a page may be short or empty although more follows.
  Result<std::optional<std::string>> Page(std::string_view from, std::string_view to, size_t max,
                                          mvcc::RecordVisitor visit) const;

  // Follows the names of `path` from the folder `from`. 0: they lead to no folder.
  Result<Ino> FolderAt(std::string_view path, Ino from = kRootIno) const;
  // The reverse, with a slash before each name. It searches the entries of all folders on the way.
  Result<std::string> PathOf(Ino folder, Ino from = kRootIno) const;

 private:
  // Empty: there is no such record.
  Result<std::string> Find(std::string_view key) const;

  Reader read_;
  uint64_t snapshot_;
};

}  // namespace cairn::mount
