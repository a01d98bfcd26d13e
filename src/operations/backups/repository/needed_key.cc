#include "src/operations/backups/repository/needed_key.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/cluster/archive/parts.h"
#include "src/cluster/archive/state.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/chain.h"
#include "src/store/mvcc/codec.h"

namespace cairn::backup {
namespace {

std::string EntryOfRecord(std::string_view name) {
  return std::string{static_cast<char>(archive::kRecordsPart), mvcc::kSystemRecordPrefix}.append(
      name);
}

}  // namespace

NeededKey NeededKey::Of(const Repository& repository, const Manifest& manifest) {
  NeededKey key;
  const SavedStore* store = manifest.Find(objects::kStoreName);
  if (store == nullptr) return key;
  BlobReader blobs(repository);
  for (const std::string_view name : {objects::kLedgerKeysRecord, objects::kKeyHolderPrefix}) {
    const Status read =
        StoreReader(blobs, *store, EntryOfRecord(name)).Visit([&](const Entry& entry) {
          key.AddEntry(entry.key, entry.value);
          return OkStatus();
        });
    if (!read.ok()) key.skipped_ = read;
  }
  return key;
}

NeededKey NeededKey::Of(env::FileSystem& files, const std::string& path) {
  NeededKey key;
  const auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return key;
  auto reader = archive::Reader::Open(path, archive::InputOf(**file));
  if (!reader.ok()) return key;
  for (auto store = reader->NextStore(); store.ok() && *store; store = reader->NextStore()) {
    if ((*store)->kind() != objects::kStoreName) continue;
    for (auto piece = reader->NextPiece(); piece.ok() && !piece->empty();
         piece = reader->NextPiece())
      key.AddPiece(*piece);
    break;
  }
  return key;
}

void NeededKey::AddPiece(std::string_view piece) {
  if (!piece.starts_with(static_cast<char>(archive::kRecordsPart))) return;
  (void)archive::VisitEntries(piece, [this](std::string_view key, std::string_view value) {
    AddEntry(key, value);
    return OkStatus();
  });
}

void NeededKey::AddEntry(std::string_view key, std::string_view value) {
  if (key == EntryOfRecord(objects::kLedgerKeysRecord)) {
    objects::pb::WrappedKeys keys;
    if (keys.ParseFromString(std::string(value))) id_ = keys.master();
  } else if (key.starts_with(EntryOfRecord(objects::kKeyHolderPrefix))) {
    objects::pb::KeyHolder holder;
    // After a restart, a writer's earlier session lasts for a while.
    if (holder.ParseFromString(std::string(value)) &&
        holder.session() > holders_[holder.name()].session)
      holders_[holder.name()] = {holder.session(),
                                 {holder.masters().begin(), holder.masters().end()}};
  }
}

Status NeededKey::CheckKept() const {
  const auto has_it = [this](const auto& each) {
    return std::ranges::count(each.second.masters, id_) > 0;
  };
  if (id_ == 0 || holders_.empty() || std::ranges::any_of(holders_, has_it)) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the backup needs the master key " + log::Hex(id_) +
              ", which no --master-key-file has. Restart no member; put the key back, or run "
              "`cairn objects rotate-key` and back up again"};
}

}  // namespace cairn::backup
