#include "src/store/mvcc/files/checkpoint.h"

#include "src/store/mvcc/codec.h"

namespace cairn::mvcc {

Result<Store::CheckpointInfo> MakeCheckpoint(SortedFiles& files, const std::string& folder,
                                             const std::string& system_key) {
  if (Status s = files.Checkpoint(folder); !s.ok()) return s;
  const auto point = ReadDurablePoint(files);
  if (!point.ok()) return point.status();
  Store::CheckpointInfo info;
  if (*point) info.applied = (*point)->applied;
  std::string encoded;
  const Result<bool> found = files.Get(Family::kSystem, kSystemRecordPrefix + system_key, &encoded);
  if (!found.ok()) return found.status();
  if (*found) info.system = std::move(encoded);
  return info;
}

}  // namespace cairn::mvcc
