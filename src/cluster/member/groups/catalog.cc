#include "src/cluster/member/groups/catalog.h"

#include <optional>
#include <string_view>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/base/wire.h"

namespace cairn::member {
namespace {

constexpr std::string_view kCatalogMagic = "cairncat";
constexpr uint8_t kCatalogFormat = 1;
// Each copy fills whole blocks, so that a bad block damages only one.
constexpr size_t kCatalogBlock = 4096;

std::string CatalogPath(const std::string& groups) { return groups + "/catalog"; }

std::string EncodeCatalog(const Catalog& catalog) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Bytes(kCatalogMagic);
  w.U8(kCatalogFormat);
  w.U8(catalog.doubtful ? 1 : 0);
  w.String(placement::EncodeMap(catalog.map));
  w.Varint(catalog.rejoining.size());
  for (const GroupId group : catalog.rejoining) w.Varint(group.value);
  w.U64(Checksum(bytes));
  bytes.resize((bytes.size() + kCatalogBlock - 1) / kCatalogBlock * kCatalogBlock);
  return bytes + bytes;
}

// Decodes one copy, and ignores what follows it.
std::optional<Catalog> DecodeCatalog(std::string_view bytes) {
  WireReader r(bytes);
  if (r.Bytes(kCatalogMagic.size()) != kCatalogMagic || r.U8() != kCatalogFormat) {
    return std::nullopt;
  }
  Catalog catalog;
  catalog.doubtful = r.U8() != 0;
  auto map = placement::DecodeMap(r.String());
  for (uint64_t left = r.Varint(); left > 0 && r.ok(); --left)
    catalog.rejoining.emplace(r.Varint());
  const std::string_view body = bytes.substr(0, bytes.size() - r.rest().size());
  if (r.U64() != Checksum(body) || !r.ok() || !map) return std::nullopt;
  catalog.map = *std::move(map);
  return catalog;
}

}  // namespace

void Catalog::Doubt(NodeId self) {
  doubtful = true;
  if (MUTATION("rejoin-in-first-group-only")) return;
  for (const auto& [group, store] : map.all()) {
    if (store.HasCopyOn(self)) rejoining.insert(group);
  }
}

// Only a first member that has certainly never had a copy begins without a rejoin request. Any
// other copy might have forgotten a vote or an acknowledgement.
void Catalog::Advance(placement::StoreMap newer, NodeId self) {
  std::set<GroupId> rejoins;
  for (const auto& [group, store] : newer.all()) {
    if (!store.HasCopyOn(self)) continue;
    const placement::StoreRecord* before = map.Find(group);
    const bool had = before != nullptr && before->HasCopyOn(self);
    const bool founds = store.first.Has(self) && !doubtful &&
                        (group > map.last_group() || MUTATION("returning-copy-votes"));
    if (had ? rejoining.contains(group) : !founds) rejoins.insert(group);
  }
  *this = {std::move(newer), std::move(rejoins), false};
}

Result<Catalog> ReadCatalog(env::FileSystem& files, const std::string& groups, bool* whole) {
  const auto bytes = env::ReadWholeFileAround(files, CatalogPath(groups));
  if (!bytes.ok()) return bytes.status();
  std::optional<Catalog> catalog = DecodeCatalog(*bytes);
  if (!catalog) catalog = DecodeCatalog(std::string_view(*bytes).substr(bytes->size() / 2));
  if (!catalog) {
    return Status(StatusCode::kDataLoss, "both copies in " + CatalogPath(groups) + " are damaged");
  }
  if (whole != nullptr) *whole = *bytes == EncodeCatalog(*catalog);
  return *std::move(catalog);
}

Status WriteCatalog(env::FileSystem& files, const std::string& groups, const Catalog& catalog) {
  if (!files.Exists(CatalogPath(groups))) {
    if (Status s = files.CreateDirectories(groups); !s.ok()) return s;
    if (Status s = files.SyncDirectory(env::ParentOf(groups)); !s.ok()) return s;
  }
  return env::ReplaceFile(files, CatalogPath(groups), EncodeCatalog(catalog));
}

}  // namespace cairn::member
