// Reads a backup, for a restore of everything or of one thing.
#pragma once

#include <memory>
#include <string>

#include "src/operations/backups/repository/repository.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/services/frontend/saved_cluster.h"

namespace cairn::backup {

class BlockReader;

// The bytes of a slice as the disks have them: from a repository, or from the running cluster.
// DataLoss: they are gone.
Result<std::string> ReadSavedSlice(BlockReader& saved, const objects::Slice& slice);
Result<std::string> ReadSliceOnDisks(Cluster& cluster, const objects::Slice& slice);

// The bytes of a file of `cairn backup` with the manifest's stores. They are always the same. The
// repository outlives the result.
archive::Input AsArchive(const Repository& repository, Manifest manifest);

std::shared_ptr<frontend::SavedCluster> SavedInRepository(std::unique_ptr<Repository> repository,
                                                          Manifest manifest);
// It checks the whole file first. `cluster` gives the bytes if the file has none. `files` outlives the result.
Result<std::shared_ptr<frontend::SavedCluster>> SavedInFile(env::FileSystem& files,
                                                            const std::string& path,
                                                            std::unique_ptr<Cluster> cluster);

}  // namespace cairn::backup
