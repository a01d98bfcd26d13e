// Control groups (version 2) below one that was delegated to this process, as systemd does with
// Delegate=. Any thread may make one.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "src/base/status.h"

namespace cairn::env::posix {

// Moves this process into a leaf of its own group, so that further groups can be made beside it, and
// returns the folder for those. Call it before any child is started. FailedPrecondition: the group
// has other processes, is not ours, or cannot limit memory and processes. `root` is "" except in
// tests.
Result<std::string> TakeOwnControlGroup(const std::string& root = "");

class ControlGroup {
 public:
  struct Limits {
    uint64_t memory_bytes =
        0;                   // without swap; when they are used up, its largest process is killed
    uint64_t processes = 0;  // threads count too
    uint32_t cpu_weight = 100;  // ignored if the parent cannot share the CPU
  };
  // How often a limit has been hit.
  struct Hits {
    uint64_t memory = 0;
    uint64_t processes = 0;
  };

  // `parent` comes from TakeOwnControlGroup.
  static Result<std::unique_ptr<ControlGroup>> Make(const std::string& parent,
                                                    const Limits& limits);
  explicit ControlGroup(std::string folder) : folder_(std::move(folder)) {}  // for Make
  ControlGroup(const ControlGroup&) = delete;
  ControlGroup& operator=(const ControlGroup&) = delete;
  // Kills its processes, waits a moment for their end, and removes it.
  ~ControlGroup();

  const std::string& folder() const { return folder_; }
  Hits ReadHits() const;

 private:
  const std::string folder_;
};

}  // namespace cairn::env::posix
