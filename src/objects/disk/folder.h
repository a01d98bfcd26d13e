// DiskFolder: the names in a disk's folder, and what is done with it as a whole. Calls that can
// fail wait for the disk, so they belong on a worker. Any number of threads may share it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/bulk_file.h"
#include "src/objects/disk/disk.h"

namespace cairn::objects {

struct DiskLabel {
  DiskId id;
  uint64_t store = 0;
};
// Whose disk a folder is. It changes nothing. NotFound: it is missing or empty, so it may become a disk.
Result<DiskLabel> ReadDiskLabel(env::FileSystem& files, const std::string& folder);

class DiskFolder {
 public:
  struct Claim {
    std::unique_ptr<env::FileLock> lock;
    DiskId id;
    bool beside_log = false;
    env::DiskSpace space;
    uint64_t device = 0;
  };

  DiskFolder(env::FileSystem& files, DiskOptions options);

  env::FileSystem& files() const { return files_; }
  env::BulkFiles& bulk() const { return bulk_; }
  const DiskOptions& options() const { return options_; }
  std::string PathOf(CopyId copy) const;
  // Until a repair has finished it.
  std::string PartPathOf(CopyId copy) const;

  // The errors are those of Disk::Open. A new disk gets `fresh`.
  Result<Claim> Open(DiskId fresh) const;
  // Fails if the folder was emptied, or is no longer the disk `id`. Internal: it cannot be read.
  Result<env::DiskSpace> Measure(DiskId id) const;
  Result<std::vector<CopyId>> List() const;
  // Opens the file of a copy. NotFound: the folder is there, and lacks it.
  Result<std::unique_ptr<env::BulkFile>> OpenCopy(CopyId copy, env::OpenMode mode,
                                                  env::Caching caching) const;
  // Makes the names of the copies durable.
  Status SyncNames() const { return files_.SyncDirectory(extents_); }

 private:
  Status MayBecomeNew() const;
  Result<DiskId> Identify(DiskId fresh) const;
  Status Tidy() const;
  std::string MountNote() const;
  Status NoteMount(const std::string& point) const;

  env::FileSystem& files_;
  env::BulkFiles& bulk_;
  const DiskOptions options_;
  const std::string extents_;
};

}  // namespace cairn::objects
