// The worker's files: the budget for them all, and the share of one attempt.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "src/base/bytes.h"
#include "src/env/file.h"
#include "src/env/forwarding_file_system.h"

namespace cairn::jobs {

// Any thread may use it.
class DiskBudget {
 public:
  // The last two are WorkerOptions::disk_bytes and free_bytes.
  DiskBudget(env::FileSystem& files, std::string folder, uint64_t limit, uint64_t keep_free);

  uint64_t limit() const { return limit_; }
  // ResourceExhausted: nothing was taken. With Reason::kNoSpace, the limit is the cause, not the disk.
  Status Take(uint64_t bytes);
  void Return(uint64_t bytes) { used_ -= bytes; }

 private:
  Status CheckFreeSpace(uint64_t bytes);

  env::FileSystem& files_;
  const std::string folder_;
  const uint64_t limit_;
  const uint64_t keep_free_;
  std::atomic<uint64_t> used_ = 0;
  std::atomic<uint64_t> unchecked_;  // taken since the disk last had room
};

// Charges the files that are written through it, until they are removed through it. One thread uses
// it at a time, and it outlives its files.
class ScratchFiles final : public env::ForwardingFileSystem {
 public:
  ScratchFiles(env::FileSystem& files, DiskBudget& budget)
      : ForwardingFileSystem(files), budget_(budget) {}

  // Its files' part of the budget. Whoever removes them later must return it.
  // Any thread may ask these three.
  uint64_t held() const { return held_; }
  uint64_t most_wanted() const { return most_wanted_; }  // at once, also if that was refused
  bool over_budget() const { return over_budget_; }
  // For a folder that programs write: it now takes so much.
  Status SetCharge(const std::string& path, uint64_t bytes);
  // Removes the files that were written through it, and whose paths begin so. It ignores failures.
  void RemoveAll(const std::string& prefix);
  // An operation has failed, so a task's error is this machine's fault.
  bool troubled() const { return troubled_; }
  void ForgetTrouble() { troubled_ = false; }

  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override;
  Status CreateDirectories(const std::string& path) override {
    return Note(inner().CreateDirectories(path));
  }
  Status Rename(const std::string& from, const std::string& to) override;
  Status Remove(const std::string& path) override;

 private:
  class ChargedFile;
  // Shared with the open files, since one may be removed while it is open.
  struct Charge {
    uint64_t bytes = 0;
    bool removed = false;
  };

  Status Note(Status status);
  Status Resize(Charge& charge, uint64_t bytes);
  void Discharge(const std::string& path);

  DiskBudget& budget_;
  std::map<std::string, std::shared_ptr<Charge>> charges_;
  bool troubled_ = false;
  std::atomic<uint64_t> held_ = 0, most_wanted_ = 0;
  std::atomic<bool> over_budget_ = false;
};

// Creates the file if it is missing.
Status WritePieces(env::FileSystem& files, const std::string& path, uint64_t offset,
                   std::span<const SharedBytes> pieces);
// DataLoss: the file ends too early.
Status ReadPiece(env::File& file, uint64_t offset, std::span<char> into);

}  // namespace cairn::jobs
