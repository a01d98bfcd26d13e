// Where the files of a member are, for work on them while it does not run.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "src/cluster/member/snapshots/snapshots.h"
#include "src/env/file.h"
#include "src/replication/wal/wal.h"

namespace cairn::datadir {

struct OfflineFolder {
  std::string data_dir;
  std::string wal_dir;  // empty: in data_dir
  GroupId group = kFirstGroup;
  member::FilesKind files;
  uint64_t memory = uint64_t{4} << 30;                    // limit for the inspection
  uint64_t segment_bytes = wal::Options().segment_bytes;  // for a log that is begun again
};

std::string LogFolder(const OfflineFolder& folder);
std::string GroupsFolder(const OfflineFolder& folder);
std::string StoreFolder(const OfflineFolder& folder, GroupId group);

// Keeps other processes from using the folder while it exists.
using FolderLock = std::vector<std::unique_ptr<env::FileLock>>;

}  // namespace cairn::datadir
