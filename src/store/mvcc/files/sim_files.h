// SimFiles: SortedFiles as plain files on env::FileSystem, held in memory while open. Tests use it,
// and so does the simulator. In the simulator, windows, flushes and recovery work as in the
// product, and the power may fail at any file operation.
//
// Its folder contains:
// - NNNNNN.run: one batch, or several that were merged. It is written once.
// - MANIFEST: the names and checksums of the runs that count. It is replaced in one step.
//
// A batch is durable together with its manifest. A crash may leave a run that no manifest names,
// which the next Open removes.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/env/file.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

class SimFiles final : public SortedFiles {
 public:
  // `folder` is created if missing. DataLoss when something in it is damaged. `files` outlives it.
  static Result<std::unique_ptr<SimFiles>> Open(env::FileSystem& files, std::string folder);

  Result<bool> Get(Family family, std::string_view key, std::string* value) override;
  // Pretends at every third call that it would have to wait for the disk.
  Result<std::optional<bool>> GetNow(Family family, std::string_view key,
                                     std::string* value) override;
  using SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) override;
  std::unique_ptr<Batch> NewBatch() override;
  uint64_t SizeBytes() const override;
  Status Checkpoint(const std::string& folder) override;
  void DropHiddenBelow(int64_t bound) override { hidden_below_ = bound; }
  Result<uint64_t> CountVersions() override;
  Status RemoveHidden() override;
  Status Verify() override;
  Result<std::vector<Part>> Parts() override;
  Status VerifyPart(const Part& part) override;

  // One entry of a run. No value: the key is deleted.
  using Entry = std::pair<std::string, std::optional<std::string>>;
  struct Run {
    uint64_t number = 0;
    uint64_t size = 0;
    uint64_t checksum = 0;
    std::array<std::vector<Entry>, kFamilies> families;
  };
  using Runs = std::vector<std::shared_ptr<const Run>>;  // oldest first

 private:
  class BatchImpl;

  SimFiles(env::FileSystem& files, std::string folder)
      : files_(files), folder_(std::move(folder)) {}
  Status Load();
  Status LoadRun(Run* run) const;
  Status VerifyRun(const Run& run) const;
  Status Commit(std::shared_ptr<Run> run);
  std::shared_ptr<Run> Merge(const Runs& runs, size_t from) const;
  // Writes `run`, and replaces all runs from `from` on by it.
  Status Replace(size_t from, std::shared_ptr<Run> run);
  Status WriteRun(Run* run);
  Status WriteManifest(const Runs& runs);
  std::string RunPath(uint64_t number) const;
  std::shared_ptr<const Runs> runs() const;

  env::FileSystem& files_;
  const std::string folder_;
  std::atomic<int64_t> hidden_below_ = 0;
  std::mutex changing_;       // held while the runs on the disk change
  uint64_t next_number_ = 1;  // under changing_, like the next one
  bool merge_all_next_ = false;
  uint64_t asked_now_ = 0;  // the owner's thread only
  // Readers take the current runs, which a batch on another thread may replace.
  mutable std::mutex mutex_;
  std::shared_ptr<const Runs> runs_ = std::make_shared<Runs>();
};

}  // namespace cairn::mvcc
