// The manifest says which runs a set has. docs/reference/formats/disk.md#tables has
// the bytes.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/store/mvcc/tables/table.h"

namespace cairn::mvcc::tables {

inline constexpr std::string_view kManifestName = "TABLES", kManifestCopyName = "TABLES.copy";

struct Manifest {
  std::array<Runs, kFamilies> families;
  bool omits_long_keys = false;  // on the disk; release 0.3 cannot read that

  Runs& operator[](Family family) { return families[static_cast<size_t>(family)]; }
  const Runs& operator[](Family family) const { return families[static_cast<size_t>(family)]; }
  // Tables and files of values, by their numbers.
  std::map<uint64_t, std::shared_ptr<const StoredFile>> Files() const;
  bool HasLongKeys() const;
};

std::string ManifestIn(const std::string& folder);
std::string ManifestCopyIn(const std::string& folder);
std::string EncodeManifest(const Manifest& manifest);
// Reads no other file, so omitted keys are empty. DataLoss: it is damaged or missing.
// Unimplemented: a later release wrote it.
Result<Manifest> ReadManifestAt(const Site& site, env::FileSystem& system, const std::string& path);
// The same with all keys, and from the copy if need be. `unused` gets the path of the file
// that it is not from.
Result<Manifest> ReadManifest(const Site& site, std::string* unused = nullptr);

}  // namespace cairn::mvcc::tables
