// Sandbox: where a worker runs the programs of its attempts (docs/operating/workers.md).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/jobs/programs/child_programs.h"
#include "src/services/jobs/programs/confinement.h"
#include "src/services/jobs/sandbox/bubblewrap.h"

namespace cairn::jobs {

struct SandboxOptions {
  bool isolates = true;  // false: programs have their limits, but see all that the worker sees
  bool allow_network = false;
  std::vector<std::string> read_only{};  // what programs may read besides the system
  std::vector<std::string> secrets{};    // no sandbox is made in which one of these is visible
  // For each attempt. Its job limits the memory.
  uint64_t processes = 1024;
  uint64_t disk_bytes = uint64_t{10} << 30;
};

// Gets the bytes that the programs have on the disk, at each measurement. An error ends them.
using ChargeDisk = std::function<Status(uint64_t bytes)>;

// The sandboxes and the limits of an attempt. Each running program has a sandbox to itself, which the
// next program gets if it is as good as new. Use it on one thread, which starts no other children.
class Cell : public Confinement {
 public:
  // Whether all programs have ended, and have left nothing but files in their writable folder. It is
  // never so without isolation.
  virtual bool IsClean() const = 0;
  // If it is clean, it may serve another attempt of the same job.
  virtual void Continue(ChargeDisk charge) = 0;
  // For the error of a failed program: names the limit or the rule that it seems to have run into.
  // Otherwise empty.
  virtual std::string HintFor(std::string_view error) const = 0;
};

class Sandbox {
 public:
  // Runs a program in it once. An error says why that is impossible, and what to do. Call it before
  // any thread or child is started: it may move this process to another control group.
  static Result<std::unique_ptr<Sandbox>> Make(SandboxOptions options);
  explicit Sandbox(SandboxOptions options);  // for Make

  // Not Ok: why limits are measured, and not set by control groups.
  Status control_groups() const { return groups_.status(); }

  // Any thread may call these three. The sandbox outlives the results.
  std::unique_ptr<Cell> NewCell(uint64_t memory_bytes, ChargeDisk charge) const;
  static uint64_t DiskBytesOf(const std::string& folder);
  ProgramSetting SettingFor(Cell& cell) const;

 private:
  class LimitedCell;

  Status TryOut() const;

  const SandboxOptions options_;
  const Result<std::string> groups_;                // the folder for those of the attempts
  mutable std::atomic<bool> lacks_groups_ = false;  // the last one could not be made
  const uint64_t spare_address_bytes_;
  std::unique_ptr<env::posix::Guardian> guardian_;
  std::optional<Bubblewrap> bubblewrap_;
};

}  // namespace cairn::jobs
