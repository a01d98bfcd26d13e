// BlockSaver: saves the bytes of objects and files that a forerunner lacks, a few windows at once.
#pragma once

#include <deque>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "src/services/backup/repository/windows.h"
#include "src/services/backup/transfer/cluster.h"

namespace cairn::backup {

class BlockSaver {
 public:
  // Runs between windows, and each second. `in_doubt`: a call has failed. An error ends the work.
  using Tick = std::function<Status(bool in_doubt)>;

  BlockSaver(Cluster& cluster, Meter& meter, NewPacks& packs, const Tree& base, Tick tick);

  // The caller holds the cluster's bytes. Those that no disk gives are counted, and left out.
  Result<Tree> Run();
  // The windows so far, and then the rest of the forerunner's. Call it from `tick`.
  Result<Tree> Progress();

  uint64_t bytes() const { return blocks_ * objects::kBlockDataBytes; }
  uint64_t missing_bytes() const { return missing_blocks_ * objects::kBlockDataBytes; }

 private:
  struct Window {
    objects::ExtentId extent;
    uint32_t first = 0;  // block
    BlockSet live = {};
    BlockSet lacked = {};  // by the forerunner
    std::vector<Part> parts = {};
    uint64_t missing = 0;
    Status unanswered = {};
  };

  Status AddExtent(const blockspb::Blocks& extent);
  Status AddWindow(Window window);
  Result<Window> Save(Window window, bool anew);
  Status EndFirst();

  Cluster& cluster_;
  Meter& meter_;
  NewPacks& packs_;
  const Tick tick_;
  BlobReader blobs_;
  TreeReader base_;
  TreeWriter writer_;
  std::string last_key_;  // in `writer_`
  uint64_t blocks_ = 0, missing_blocks_ = 0, total_bytes_ = 0;
  struct Open {
    std::future<Result<Window>> window;
    bool has_thread;
  };
  size_t threads_ = 0;
  std::deque<Open> open_;  // in order of keys; last, because it waits for the threads
};

}  // namespace cairn::backup
