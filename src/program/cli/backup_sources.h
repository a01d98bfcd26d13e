// How commands reach the cluster, a repository, and one backup.
#pragma once

#include <functional>
#include <memory>

#include "src/services/backup/transfer/cluster.h"
#include "src/services/backup/wiring/access.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/saved_cluster.h"

namespace cairn::cli {

inline constexpr frontend::Flag kLimitRateFlag = {"limit-rate", "SIZE",
                                                  "the most bytes in a second, such as 50MB"};

// InvalidArgument: the command line is wrong.
Result<uint64_t> ReadRate(const frontend::Invocation& call);
// From the file that this flag names.
Result<std::string> ReadPassphrase(const frontend::Invocation& call, const std::string& flag);
Result<backup::Access> ReadAccess(const frontend::Invocation& call);
Result<std::unique_ptr<backup::Repository>> OpenRepository(
    const backup::Access& access, backup::Repository::Mode mode = backup::Repository::Mode::kOpen);
// Refuses the flags that only go with --repository, if that is not given.
Status CheckRepositoryFlags(const frontend::Invocation& call);

// It reports to stderr. With `retries`, its calls outlast an election.
Result<std::unique_ptr<backup::Cluster>> ReachCluster(const frontend::Invocation& call,
                                                      bool retries);
// Keeps prunes away from a backup, and returns Pin::restore. `purpose` is the same for each attempt
// of a restore. If the repository takes no pin, it warns and returns 0.
Result<uint64_t> PinForRestore(const backup::Repository& repository, backup::BackupId id,
                               const std::string& purpose);
// See frontend::Invocation::open_backup. It may set `on_success`, which unpins the backup.
Result<std::shared_ptr<frontend::SavedCluster>> OpenBackup(const frontend::Invocation& call,
                                                           std::function<void()>* on_success);

}  // namespace cairn::cli
