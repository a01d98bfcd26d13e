// DiskReader: the reads of a Disk, and the files that stay open for them. Reads go through the page
// cache, but Verify does not. Use it on one loop.
#pragma once

#include <absl/functional/any_invocable.h>

#include <list>
#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "src/objects/disk/folder.h"
#include "src/objects/disk/worker_pool.h"

namespace cairn::objects {

class DiskReader {
 public:
  using OnBlocks = absl::AnyInvocable<void(Result<SharedBytes>)>;

  DiskReader(env::Executor& executor, const DiskFolder& folder, std::string_view threads);

  // These three are as Disk's.
  void Read(CopyId copy, BlockRange blocks, OnBlocks done);
  void Verify(CopyId copy, std::vector<BlockRange> blocks,
              absl::AnyInvocable<void(Result<std::vector<BlockRange>>)> done);
  env::Time busy_since() const { return workers_.busy_since(); }
  // Later reads open the file anew. Returns the open one, if any, so that a worker can close it.
  std::shared_ptr<env::BulkFile> Forget(CopyId copy);

 private:
  struct OpenCopy {
    CopyId copy;
    std::shared_ptr<env::BulkFile> file;  // null until a read has opened it
  };
  using Recent = std::list<std::shared_ptr<OpenCopy>>;  // the last used first
  struct Request {
    CopyId copy;
    BlockRange blocks;
    OnBlocks done;
  };
  struct Job;

  const std::shared_ptr<OpenCopy>& Use(CopyId copy);
  void BeginRequests();
  // In these two, the requests follow each other in one file.
  bool MaybeReadCached(std::span<Request> row);
  void Begin(std::vector<Request> requests);
  void End(const Job& job, std::vector<Request> requests);
  Status ReadOnWorker(Job& job) const;
  void AnswerSoon(OnBlocks done, Result<SharedBytes> result);

  const DiskFolder& folder_;
  Recent recent_;
  std::map<CopyId, Recent::iterator> open_;
  std::vector<std::pair<OnBlocks, Result<SharedBytes>>> answers_;
  std::vector<Request> requests_;  // of this turn
  env::TurnTask answer_;
  env::TurnTask begin_;
  WorkerPool workers_;
};

}  // namespace cairn::objects
