// Gather: collects a store whose data is in several groups, for a backup.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "src/base/status.h"

namespace cairn::member {

// Destroying it ends the work, and drops `done`. Its owner removes the folder.
class Gathering {
 public:
  virtual ~Gathering() = default;
  virtual uint64_t bytes() const = 0;  // so far
  // Valid once `done` runs.
  virtual bool partial() const { return false; }
};

// Makes the files of one plain store in `folder`, as mvcc::Store::Checkpoint does. They have every
// write that was acknowledged before the call. `done` runs in a later turn, and may destroy the
// result.
//
// If `since` is not 0, the files may lack the versions up to that revision (Gathering::partial).
using Gather = std::function<std::unique_ptr<Gathering>(const std::string& folder, int64_t since,
                                                        std::function<void(const Status&)> done)>;

}  // namespace cairn::member
