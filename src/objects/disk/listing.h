// DiskListing: gives the copies of a folder page by page, but reads a large folder only for the
// first page. Later pages are as recent as if it read the folder again, because it looks once more
// for each file that this process has made or deleted since. Use it on the disk's loop.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <memory>
#include <set>
#include <vector>

#include "src/env/executor.h"
#include "src/objects/disk/folder.h"

namespace cairn::objects {

class DiskListing {
 public:
  using Work = absl::AnyInvocable<Result<std::vector<CopyId>>()>;

  // Returns the work, for a worker, that gives the first `most` copies above `after`. `writing` has
  // those whose files may appear at any moment.
  Work Plan(const DiskFolder& folder, CopyId after, size_t most, std::set<CopyId> writing,
            env::Time now);
  // Call it when the copy's writer or its deletion has ended.
  void NoteChange(CopyId copy);
  // Frees the memory of a listing that nobody goes on with.
  void Expire(env::Time now);

 private:
  struct Kept;

  std::shared_ptr<Kept> kept_;
  std::set<CopyId> changed_;  // since its reading began
  env::Time used_;
};

}  // namespace cairn::objects
