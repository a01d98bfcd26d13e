#include "src/store/mvcc/tables/manifest.h"

#include <utility>

#include "src/base/file_fields.h"

namespace cairn::mvcc::tables {
namespace {

constexpr std::string_view kManifestMagic = "cairntbl";
constexpr uint8_t kManifestFormat = 1;

void PutTable(const Table& table, WireWriter& w) {
  const TableFacts& facts = table.facts();
  w.String(facts.first);
  w.String(facts.last);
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
    const bool follows = run->tables.empty() || run->tables.back()->facts().last < facts.first;
    if (!follows || facts.first > facts.last) return nullptr;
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
  w.U8(kManifestFormat);
  for (const Runs& runs : manifest.families) {
    w.Varint(runs.size());
    for (const auto& run : runs) {
      w.Varint(run->tables.size());
      for (const auto& table : run->tables) PutTable(*table, w);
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
  if (r.U8() > kManifestFormat) {
    return Status(StatusCode::kUnimplemented,
                  path + " was written by a later version of cairn: start that version");
  }
  Manifest manifest;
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
  if (!damaged) return manifest;
  Result<Manifest> copy = ReadManifestAt(site, site.system, second);
  if (copy.status().code() == StatusCode::kDataLoss) return manifest;
  return copy;
}

}  // namespace cairn::mvcc::tables
