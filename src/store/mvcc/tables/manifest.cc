#include "src/store/mvcc/tables/manifest.h"

#include <algorithm>
#include <utility>

#include "src/base/file_fields.h"
#include "src/store/mvcc/tables/cursors.h"

namespace cairn::mvcc::tables {
namespace {

constexpr std::string_view kManifestMagic = "cairntbl";
constexpr uint8_t kWithAllKeys = 1, kWithShortKeys = 2;  // formats
constexpr size_t kMostKeyBytes = 4096;                   // of a table's first and last key together

bool IsLong(const TableFacts& facts) {
  return facts.first.size() + facts.last.size() > kMostKeyBytes;
}

void PutTable(const Table& table, bool omits_long_keys, WireWriter& w) {
  const TableFacts& facts = table.facts();
  const bool omits = omits_long_keys && IsLong(facts);
  w.String(omits ? std::string_view() : facts.first);
  w.String(omits ? std::string_view() : facts.last);
  for (const uint64_t number :
       {facts.index.offset, facts.index.bytes, facts.filter.offset, facts.filter.bytes,
        facts.entries, facts.deletions, static_cast<uint64_t>(facts.lowest_revision),
        static_cast<uint64_t>(facts.highest_revision), table.file()->number(),
        table.file()->bytes()}) {
    w.Varint(number);
  }
}

std::shared_ptr<const StoredFile> TakeFile(const Site& site, FileKind kind, WireReader& r) {
  const uint64_t number = r.Varint(), bytes = r.Varint();
  return std::make_shared<const StoredFile>(site, number, kind, bytes);
}

// Null if it contradicts itself.
std::shared_ptr<const Run> TakeRun(const Site& site, WireReader& r) {
  auto run = std::make_shared<Run>();
  for (uint64_t tables = r.Varint(); tables > 0 && r.ok(); --tables) {
    TableFacts facts{.first = std::string(r.String()),
                     .last = std::string(r.String()),
                     .index = {r.Varint(), r.Varint()},
                     .filter = {r.Varint(), r.Varint()},
                     .entries = r.Varint(),
                     .deletions = r.Varint(),
                     .lowest_revision = static_cast<int64_t>(r.Varint()),
                     .highest_revision = static_cast<int64_t>(r.Varint())};
    run->tables.push_back(
        std::make_shared<const Table>(TakeFile(site, FileKind::kTable, r), std::move(facts)));
  }
  for (uint64_t files = r.Varint(); files > 0 && r.ok(); --files) {
    const ValueFile file{TakeFile(site, FileKind::kValues, r), r.Varint()};
    if (file.live_bytes > file.file->bytes()) return nullptr;
    run->values[file.file->number()] = file;
  }
  return run->tables.empty() ? nullptr : run;
}

// The last key of an index is that of its table.
Result<std::shared_ptr<const Table>> WithKeys(const std::shared_ptr<const Table>& table) {
  const Run run{{table}, {}};
  RunCursor entries(run);
  entries.SeekIn(run.tables, "");
  if (!entries.status().ok()) return entries.status();
  const Result<SharedString> index = table->Index(Wait::kYes);
  if (!index.ok()) return index.status();
  TableFacts facts = table->facts();
  BlockCursor blocks;
  blocks.Reset(**index);
  for (blocks.SeekToFirst(); blocks.Valid(); blocks.Next()) facts.last = blocks.key();
  if (blocks.damaged() || !entries.Valid())
    return Inconsistent(table->file()->path(), "its keys cannot be decoded");
  facts.first = entries.key();
  return std::make_shared<const Table>(table->file(), std::move(facts));
}

Status ReadOmittedKeys(std::shared_ptr<const Run>& run) {
  auto whole = std::make_shared<Run>(*run);
  for (std::shared_ptr<const Table>& table : whole->tables) {
    if (!table->facts().last.empty()) continue;
    auto found = WithKeys(table);
    if (!found.ok()) return found.status();
    table = *std::move(found);
  }
  run = std::move(whole);
  return OkStatus();
}

bool IsInOrder(const Tables& tables) {
  for (size_t i = 0; i < tables.size(); ++i) {
    const TableFacts& facts = tables[i]->facts();
    if (facts.first > facts.last || (i > 0 && tables[i - 1]->facts().last >= facts.first))
      return false;
  }
  return true;
}

Result<Manifest> Complete(Result<Manifest> manifest, const std::string& path) {
  if (!manifest.ok()) return manifest;
  for (Runs& runs : manifest->families) {
    for (std::shared_ptr<const Run>& run : runs) {
      if (Status s = manifest->omits_long_keys ? ReadOmittedKeys(run) : OkStatus(); !s.ok())
        return s;
      if (!IsInOrder(run->tables)) return Damaged(path, "it contradicts itself");
    }
  }
  return manifest;
}

}  // namespace

std::map<uint64_t, std::shared_ptr<const StoredFile>> Manifest::Files() const {
  std::map<uint64_t, std::shared_ptr<const StoredFile>> files;
  for (const Runs& runs : families) {
    for (const auto& run : runs) {
      for (const auto& table : run->tables) files[table->file()->number()] = table->file();
      for (const auto& [number, values] : run->values) files[number] = values.file;
    }
  }
  return files;
}

bool Manifest::HasLongKeys() const {
  for (const Runs& runs : families) {
    for (const auto& run : runs) {
      if (std::ranges::any_of(run->tables, IsLong, &Table::facts)) return true;
    }
  }
  return false;
}

std::string ManifestIn(const std::string& folder) {
  return folder + "/" + std::string(kManifestName);
}

std::string ManifestCopyIn(const std::string& folder) {
  return folder + "/" + std::string(kManifestCopyName);
}

std::string EncodeManifest(const Manifest& manifest) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Bytes(kManifestMagic);
  w.U8(manifest.omits_long_keys ? kWithShortKeys : kWithAllKeys);
  for (const Runs& runs : manifest.families) {
    w.Varint(runs.size());
    for (const auto& run : runs) {
      w.Varint(run->tables.size());
      for (const auto& table : run->tables) PutTable(*table, manifest.omits_long_keys, w);
      w.Varint(run->values.size());
      for (const auto& [number, values] : run->values) {
        w.Varint(number);
        w.Varint(values.file->bytes());
        w.Varint(values.live_bytes);
      }
    }
  }
  return codec::WithChecksum(std::move(bytes));
}

Result<Manifest> ReadManifestAt(const Site& site, env::FileSystem& system,
                                const std::string& path) {
  const Result<std::string> read = env::ReadWholeFile(system, path);
  if (!read.ok()) return AsDamage(path, read.status());
  const std::optional<std::string_view> body = codec::WithoutChecksum(*read);
  if (!body) return Damaged(path, "it has a wrong checksum");
  WireReader r(*body);
  if (r.Bytes(kManifestMagic.size()) != kManifestMagic) return Damaged(path, "it is no manifest");
  const uint8_t format = r.U8();
  if (format > kWithShortKeys) {
    return Status(StatusCode::kUnimplemented,
                  path + " was written by a later version of cairn: start that version");
  }
  Manifest manifest;
  manifest.omits_long_keys = format == kWithShortKeys;
  for (Runs& runs : manifest.families) {
    for (uint64_t count = r.Varint(); count > 0 && r.ok(); --count) {
      runs.push_back(TakeRun(site, r));
      if (runs.back() == nullptr) return Damaged(path, "it contradicts itself");
    }
  }
  if (!r.done()) return Damaged(path, "it cannot be decoded");
  return manifest;
}

Result<Manifest> ReadManifest(const Site& site, std::string* unused) {
  const std::string first = ManifestIn(site.folder), second = ManifestCopyIn(site.folder);
  Result<Manifest> manifest = ReadManifestAt(site, site.system, first);
  const bool damaged = manifest.status().code() == StatusCode::kDataLoss;
  if (unused != nullptr) *unused = damaged ? first : second;
  if (!damaged) return Complete(std::move(manifest), first);
  Result<Manifest> copy = ReadManifestAt(site, site.system, second);
  if (copy.status().code() == StatusCode::kDataLoss) return manifest;
  return Complete(std::move(copy), second);
}

}  // namespace cairn::mvcc::tables
