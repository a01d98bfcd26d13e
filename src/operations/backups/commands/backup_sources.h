// How commands reach the cluster, a repository, and one backup.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/operations/backups/wiring/access.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/saved_cluster.h"

namespace cairn::backup {

inline constexpr frontend::Flag kLimitRateFlag = {"limit-rate", "SIZE",
                                                  "the most bytes in a second, such as 50MB"};
inline constexpr frontend::Flag kPlainFlag = {
    "plain", "",
    "a new repository needs no key, and is not encrypted; CAIRN_BACKUP_PLAIN=true means the same"};

// InvalidArgument: the command line is wrong.
Result<uint64_t> ReadRate(const frontend::Invocation& call);
// From the file that this flag names.
Result<std::string> ReadPassphrase(const frontend::Invocation& call, const std::string& flag);
// Only a refill may name a file of `cairn backup`.
Result<Access> ReadAccess(const frontend::Invocation& call);
Result<std::unique_ptr<Repository>> OpenRepository(const Access& access,
                                                   Repository::Mode mode = Repository::Mode::kOpen);
// Refuses the flags that only go with --repository, if that is not given.
Status CheckRepositoryFlags(const frontend::Invocation& call);

// It reports to stderr. With `retries`, its calls outlast an election.
Result<std::unique_ptr<Cluster>> ReachCluster(const frontend::Invocation& call, bool retries);

// Keeps prunes away from the backup of a restore. Unless the restore Keeps it, the pin ends with this
// object. Those of earlier attempts stay then.
class RestorePin {
 public:
  // `purpose` is the same for each attempt of a restore.
  RestorePin(Repository repository, const std::string& purpose);
  RestorePin(const RestorePin&) = delete;
  RestorePin& operator=(const RestorePin&) = delete;
  ~RestorePin();

  // If the repository takes no pin, it only warns.
  Status Set(BackupId id);
  void Keep() { earlier_.reset(); }
  // The restore is complete, so the pins of all its attempts end.
  void End() { earlier_.emplace(); }
  // As in Pin. 0: it has none.
  uint64_t restore() const { return is_set_ ? restore_ : 0; }

 private:
  const Repository repository_;
  const uint64_t restore_;
  bool is_set_ = false;
  std::optional<std::set<std::string>> earlier_;  // the marks that stay; no value: all
};

// See frontend::Invocation::open_backup. It may set `on_success`, which owns the backup's pin. So
// destroy that when the command has ended.
Result<std::shared_ptr<frontend::SavedCluster>> OpenBackup(const frontend::Invocation& call,
                                                           std::function<void()>* on_success);

}  // namespace cairn::backup
