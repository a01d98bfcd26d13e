#include "src/convert/conversion.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/store/mvcc/tables/folder.h"
#include "src/store/mvcc/tables/stored_file.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::convert {
namespace {

// Damage in a draft says nothing about the set.
Status OfDraft(const Status& s) {
  return s.code() == StatusCode::kDataLoss ? Status(StatusCode::kInternal, s.message()) : s;
}

// What an interrupted conversion has left. The next one removes it first.
uint64_t BytesOfDraft(env::FileSystem& system, const std::string& set) {
  const auto names = system.List(mvcc::DataFolder(set));
  if (!names.ok()) return 0;
  uint64_t bytes = 0;
  for (const std::string& name : *names) {
    if (!mvcc::tables::IsStoredFileName(name)) continue;
    const auto file = system.Open(mvcc::DataFolder(set) + "/" + name, env::OpenMode::kRead);
    if (!file.ok()) continue;
    if (const auto size = (*file)->Size(); size.ok()) bytes += *size;
  }
  return bytes;
}

Status CopyFamilies(mvcc::SortedFiles& old, mvcc::SortedFiles& draft) {
  const auto batch = draft.NewBatch();
  for (int i = 0; i < mvcc::kFamilies; ++i) {
    const auto family = static_cast<mvcc::Family>(i);
    const auto cursor = old.NewCursor(family);
    for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
      batch->Put(family, cursor->key(), cursor->value());
    }
    if (Status s = cursor->status(); !s.ok()) return s;
  }
  return OfDraft(batch->Commit());
}

Status WriteTables(mvcc::SortedFiles& old, env::FileSystem& system, const std::string& set,
                   const mvcc::tables::Options& options) {
  auto opened = mvcc::tables::Folder::Open(system, set, options, mvcc::tables::Access::kDraft);
  if (!opened.ok()) return opened.status();
  if (Status s = CheckRoomToConvert(old, system, set); !s.ok()) return s;
  mvcc::tables::Folder& folder = **opened;
  const std::unique_ptr<mvcc::SortedFiles> draft = mvcc::tables::FilesIn(*std::move(opened));
  if (MUTATION("conversion-published-early")) (void)folder.Publish();
  if (Status s = CopyFamilies(old, *draft); !s.ok()) return s;
  // The old files may be the only other copy, so the draft is read once before they go.
  for (const auto& [number, file] : folder.manifest()->Files()) {
    if (Status s = file->Verify(); !s.ok()) return OfDraft(s);
  }
  return folder.Publish();
}

}  // namespace

// The log and the flushes of other stores must never meet a full disk because of a conversion.
Status CheckRoomToConvert(const mvcc::SortedFiles& old, env::FileSystem& system,
                          const std::string& set) {
  const auto space = system.Space(set);
  if (!space.ok()) return OkStatus();
  const uint64_t bytes =
      old.SizeBytes() / 4 * 5 + std::min<uint64_t>(space->total_bytes / 20, 1 << 30);
  if (space->free_bytes >= bytes || BytesOfDraft(system, set) >= bytes - space->free_bytes)
    return OkStatus();
  return {StatusCode::kResourceExhausted, "store: converting its files needs " +
                                              std::to_string(bytes) +
                                              " free bytes on the disk of " + set};
}

Result<std::unique_ptr<mvcc::SortedFiles>> Convert(std::unique_ptr<mvcc::SortedFiles> old,
                                                   env::FileSystem& system, const std::string& set,
                                                   const mvcc::tables::Options& options) {
  if (Status s = WriteTables(*old, system, set, options); !s.ok()) return s;
  old.reset();
  // This removes all that the manifest does not name.
  return mvcc::tables::Open(system, set, options);
}

}  // namespace cairn::convert
