#include "src/cluster/archive/saved_records.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/fields.h"
#include "src/cluster/archive/parts.h"
#include "src/store/mvcc/codec.h"

namespace cairn::archive {
namespace {

constexpr size_t kRecordBlockBytes = 16 << 10;

Status TemporaryFileError(const Status& why) {
  return {StatusCode::kInternal,
          "a temporary file has failed: " + why.message() + "; TMPDIR chooses its folder"};
}

Result<std::unique_ptr<env::File>> NamelessFileIn(env::FileSystem& files,
                                                  const std::string& folder) {
  for (int attempt = 0;; ++attempt) {
    const std::string path = folder + "/cairn-records-" + std::to_string(attempt);
    auto file = files.Open(path, env::OpenMode::kCreateNew);
    if (file.status().code() == StatusCode::kAlreadyExists) continue;
    if (Status s = file.ok() ? files.Remove(path) : OkStatus(); !s.ok()) return s;
    return file;
  }
}

}  // namespace

Result<std::unique_ptr<env::File>> TemporaryFile(env::FileSystem& files,
                                                 const std::string& folder) {
  // /tmp is often in memory.
  auto file = NamelessFileIn(files, folder.empty() ? "/var/tmp" : folder);
  if (!file.ok() && folder.empty()) file = NamelessFileIn(files, "/tmp");
  if (!file.ok()) return TemporaryFileError(file.status());
  return file;
}

Result<SavedRecords> SavedRecords::Load(Reader& reader, env::FileSystem& files,
                                        const std::string& folder, const Filter& keep) {
  auto file = TemporaryFile(files, folder);
  if (!file.ok()) return file.status();
  SavedRecords records;
  records.file_ = *std::move(file);
  std::string block, last_key, unescaped;
  for (uint8_t part = 0; part != kPointPart;) {
    const Result<std::string_view> piece = reader.NextPiece();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) return reader.Explain(Malformed());
    WireReader r(*piece);
    part = r.U8();
    while ((part == kVersionsPart || part == kRecordsPart) && !r.rest().empty()) {
      std::string_view key, stored, value;
      if (!codec::Read(r, key, stored)) return reader.Explain(Malformed());
      if (part == kRecordsPart) {
        if (key.starts_with(mvcc::kSystemRecordPrefix))
          records.system_.emplace(key.substr(1), stored);
        continue;
      }
      const std::optional<mvcc::VersionKey> version = mvcc::DecodeVersionKey(key, &unescaped);
      const std::optional<mvcc::VersionMeta> meta = mvcc::DecodeVersion(stored, &value);
      if (!version || !meta || version->key < last_key) return reader.Explain(Malformed());
      if (version->key == last_key) continue;  // the newest comes first
      last_key = version->key;
      if (!meta->live() || (keep && !keep(last_key, value))) continue;
      codec::Append(&block, last_key, value);
      if (block.size() < kRecordBlockBytes) continue;
      if (Status s = records.Append(last_key, &block); !s.ok()) return s;
    }
  }
  if (Status s = block.empty() ? OkStatus() : records.Append(last_key, &block); !s.ok()) return s;
  return records;
}

Status SavedRecords::Append(std::string_view last_key, std::string* block) {
  const uint64_t offset = blocks_.empty() ? 0 : blocks_.back().offset + blocks_.back().bytes;
  if (Status s = file_->WriteAt(offset, *block); !s.ok()) return TemporaryFileError(s);
  blocks_.push_back({std::string(last_key), offset, block->size(), Checksum(*block)});
  block->clear();
  return OkStatus();
}

Result<std::optional<std::string>> SavedRecords::Get(std::string_view key) const {
  std::optional<std::string> found;
  const Status scanned = Scan(key, [&](std::string_view first, std::string_view value) {
    if (first == key) found = value;
    return false;
  });
  if (!scanned.ok()) return scanned;
  return found;
}

Status SavedRecords::Scan(std::string_view prefix, Visit visit, std::string_view from) const {
  const std::string first(std::max(prefix, from));
  std::string bytes;
  for (auto block = std::ranges::lower_bound(blocks_, first, {}, &Block::last_key);
       block != blocks_.end(); ++block) {
    bytes.resize(block->bytes);
    const Result<size_t> read = file_->ReadAt(block->offset, bytes);
    if (!read.ok()) return TemporaryFileError(read.status());
    if (Checksum(bytes) != block->checksum)
      return TemporaryFileError({StatusCode::kDataLoss, "it is damaged"});
    for (WireReader r(bytes); !r.rest().empty();) {
      const std::string_view key = r.String();
      const std::string_view value = r.String();
      if (key >= first && (!key.starts_with(prefix) || !visit(key, value))) return OkStatus();
    }
  }
  return OkStatus();
}

}  // namespace cairn::archive
