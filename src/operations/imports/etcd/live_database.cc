#include "src/operations/imports/etcd/live_database.h"

#include <cstdint>

namespace cairn::etcd::migration {

Result<bool> ReadLiveDatabase(env::FileSystem& files, const std::string& path,
                              absl::FunctionRef<Status(const bolt::Reader&)> read) {
  // Each read opens it again, because a defragmentation replaces the file.
  const auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  // The file may grow at any moment. If it is too short, reading the missing page fails.
  constexpr uint64_t kAnySize = INT64_MAX;
  const auto before = bolt::Reader::Open(**file, kAnySize);
  if (!before.ok()) return before.status();
  const Status outcome = read(*before);
  const auto after = bolt::Reader::Open(**file, kAnySize);
  if (!after.ok()) return after.status();
  if (after->transaction() != before->transaction()) return false;
  if (!outcome.ok()) return outcome;
  return true;
}

}  // namespace cairn::etcd::migration
