// Which backup a restore takes. A test copy or an empty cluster may save into the same repository as
// production, and nothing in a backup says which cluster matters. So only the operator decides that.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "src/operations/backups/repository/repository.h"

namespace cairn::backup {

// Whether one cluster has made both, perhaps across an upgrade.
bool IsSameCluster(const Manifest& later, const Manifest& earlier);
// Whether its history has also not gone back between them.
bool Continues(const Manifest& later, const Manifest& earlier);
// The time of the newest backup of the cluster that has made `backup`. Ages count up to this,
// because the clock of another cluster may be ahead.
int64_t LatestTimeOfCluster(const Repository& repository, const Contents& contents,
                            const Manifest& backup);

// `name` is a backup's number, or a cluster's identity, which stands for its newest backup. Empty or
// "latest" means the newest of the only cluster. If there are several, `own_identity` may name the one
// that receives the data. Otherwise FailedPrecondition lists them.
Result<Manifest> Choose(const Repository& repository, std::string_view name,
                        const std::function<uint64_t()>& own_identity = nullptr);

}  // namespace cairn::backup
