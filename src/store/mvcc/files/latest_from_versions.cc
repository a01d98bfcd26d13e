#include "src/store/mvcc/files/latest_from_versions.h"

#include "src/store/mvcc/codec.h"

namespace cairn::mvcc {
Result<bool> LatestFromVersions::Get(Family family, std::string_view key, std::string* value) {
  if (!Replaces(family)) return files().Get(family, key, value);
  std::string start;
  EncodeKeyStart(key, &start);
  const auto cursor = files().NewCursor(Family::kVersions, Reach::kOneKey);
  cursor->Seek(start);
  if (!cursor->Valid() || !cursor->key().starts_with(start)) {
    if (Status s = cursor->status(); !s.ok()) return s;
    return false;
  }
  std::string scratch;
  std::string_view bytes;
  const auto version = DecodeVersionKey(cursor->key(), &scratch);
  const auto meta = DecodeVersion(cursor->value(), &bytes);
  if (!version || !meta) {
    return Status(StatusCode::kDataLoss, "store: a version cannot be decoded");
  }
  if (!meta->live()) return false;
  EncodeLatest({version->revision, *meta}, value);
  return true;
}

// This needs a cursor, and cursors always wait for the disk.
Result<std::optional<bool>> LatestFromVersions::GetNow(Family family, std::string_view key,
                                                       std::string* value) {
  if (!Replaces(family)) return files().GetNow(family, key, value);
  return std::optional<bool>();
}

}  // namespace cairn::mvcc
