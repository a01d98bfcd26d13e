// The identity and the folder of a new member, for the commands that create one.
#pragma once

#include "src/base/random.h"
#include "src/config/config.h"
#include "src/config/data_dir.h"
#include "src/env/posix/limits.h"
#include "src/operations/offline/offline.h"

namespace cairn::offline {

// The same member as at a first start with these settings.
inline config::Identity NewIdentity(const config::Config& config, Random& random) {
  const bool alone = config.initial_cluster.size() == 1;
  return {.cluster = alone ? datadir::DrawClusterId(random) : config.cluster,
          .self = config.self,
          .name = config.name,
          .token = config.initial_cluster_token,
          .first_members = config.initial_cluster};
}

inline OfflineFolder NewFolder(const config::Config& config) {
  OfflineFolder folder = RealFolder(config.data_dir, config.wal_dir, env::posix::MemoryLimit());
  folder.files = member::RealFilesKind();
  return folder;
}

}  // namespace cairn::offline
