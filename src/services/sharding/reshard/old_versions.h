// OldVersions: the versions in a checkpoint of a shard, in the order of their revisions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "src/services/etcd/backup/backups.h"
#include "src/services/etcd/backup/bucket_records.h"

namespace cairn::sharding::reshard {

class OldVersions final : public etcd::backup::Content {
 public:
  struct Wanted {
    int64_t compacted;  // it leaves out what this hides
    mvcc::Revision from;
    size_t piece_bytes;
    bool changes = false;  // as in AskVersions
  };
  // Temporary files go to `folder`.
  OldVersions(std::unique_ptr<mvcc::SortedFiles> files, env::FileSystem& system, std::string folder,
              const Wanted& wanted);

  // Each piece is an AskVersions::Answer. The first ones have no versions, because they are sorted.
  Result<std::string> Next() override;

 private:
  Status Sort();
  Status OpenChanges();
  Result<bool> ListChanges(size_t bytes);
  Status Append(const etcd::backup::ListedVersion& version, std::string* to);

  const std::unique_ptr<mvcc::SortedFiles> files_;
  const Wanted wanted_;
  etcd::backup::VersionLister lister_;
  std::unique_ptr<mvcc::SortedFiles::Cursor> changes_;  // instead of the lister
  etcd::backup::RevisionOrder order_;
  std::optional<etcd::backup::RevisionOrder::Cursor> cursor_;  // once they are sorted
  mvcc::Revision next_;
  bool ended_ = false;
  std::string key_, stored_;
};

}  // namespace cairn::sharding::reshard
