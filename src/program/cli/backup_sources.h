// How commands reach the cluster, a repository, and one backup.
#pragma once

#include <memory>

#include "src/services/backup/transfer/cluster.h"
#include "src/services/backup/wiring/access.h"
#include "src/services/common/client/options.h"
#include "src/services/common/saved_cluster.h"

namespace cairn::cli {

inline constexpr frontend::Flag kLimitRateFlag = {"limit-rate", "SIZE",
                                                  "the most bytes in a second, such as 50MB"};

// InvalidArgument: the command line is wrong.
Result<uint64_t> ReadRate(const frontend::Invocation& call);
Result<backup::Access> ReadAccess(const frontend::Invocation& call);
Result<std::unique_ptr<backup::Repository>> OpenRepository(
    const backup::Access& access, backup::Repository::Mode mode = backup::Repository::Mode::kOpen);
// Refuses the flags that only go with --repository, if that is not given.
Status CheckRepositoryFlags(const frontend::Invocation& call);

// It reports to stderr. With `patient`, its calls outlast an election.
Result<std::unique_ptr<backup::Cluster>> ReachCluster(const frontend::Invocation& call,
                                                      bool patient);
// See frontend::Invocation::open_backup.
Result<std::shared_ptr<frontend::SavedCluster>> OpenBackup(const frontend::Invocation& call);

}  // namespace cairn::cli
