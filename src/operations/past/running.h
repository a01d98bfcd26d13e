// RunningStores: the cluster that runs, as Sources. All calls block.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "src/env/file.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/operations/past/copy_calls.h"

namespace cairn::past {

class RunningStores {
 public:
  // The references outlive it, and it outlives its sources.
  RunningStores(backup::Cluster& cluster, env::FileSystem& files, std::string master_key_file)
      : cluster_(cluster), files_(files), master_key_file_(std::move(master_key_file)) {}

  // Unless it is pinned before, the source stays at the revision of its first read.
  std::shared_ptr<Source> Open(uint64_t group) const;
  Result<CopyReply> Ask(const CopyQuery& query) const;
  // They also open the cluster's older backups, whose master key may be gone.
  Result<backup::SavedKeys> Keys() const;
  backup::Cluster& cluster() const { return cluster_; }

 private:
  backup::Cluster& cluster_;
  env::FileSystem& files_;
  const std::string master_key_file_;
};

}  // namespace cairn::past
