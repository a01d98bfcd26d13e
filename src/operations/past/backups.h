// Backups: one cluster's backups in a repository, as Sources. A source reads only the nodes of its trees
// that lead to the wanted records. All calls block, and one thread at a time may make them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/operations/backups/repository/windows.h"
#include "src/operations/past/permit.h"
#include "src/operations/past/source.h"

namespace cairn::past {

class Backups {
 public:
  // Gives the keys for a backup. `read` gives its own record of them.
  using LoadKeys =
      std::function<Result<backup::SavedKeys>(const std::function<Result<std::string>()>& read)>;

  // It has the backups of the cluster that has made `newest`, up to that one.
  Backups(std::unique_ptr<backup::Repository> repository, backup::Manifest newest,
          LoadKeys load_keys);

  // Those without a gap in place of the name's store, back to the first that is not after `at_ms`.
  Result<std::vector<Origin>> Moments(const Name& name, int64_t at_ms);
  // Null: the backup lacks the name's store. The source must not outlive this object.
  Result<std::shared_ptr<Source>> Open(const Origin& origin, const Name& name,
                                       const Permit& permit);
  // The last call of Moments has failed.
  bool failed() const { return failed_; }

 private:
  struct Summary {
    bool is_own = false;
    int64_t time_ms = 0;
    std::vector<std::string> missing_stores = {};
  };
  struct Opened;
  class SavedSource;

  bool IsOwn(const backup::Manifest& manifest) const;

  const std::unique_ptr<backup::Repository> repository_;
  const backup::Manifest newest_;
  const LoadKeys load_keys_;
  backup::BlobReader blobs_;  // backups share most of their nodes
  std::map<backup::BackupId, Summary> summaries_;
  std::shared_ptr<Opened> opened_;  // the last one
  bool failed_ = false;
};

}  // namespace cairn::past
