// `cairn fs fsck`. First the disks read each extent that has a segment of the file system. As in
// `cairn objects check`, damaged copies are reported, so that they get repaired. Then Fsck runs.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/cleaner/tenancy.h"

namespace cairn::mount {

struct CheckOrder {
  objects::Node& node;
  uint64_t id;  // random
  uint64_t memory_bytes;
  std::shared_ptr<const std::atomic<bool>> abandoned;
};

// For CopyRoutines. It takes half of the loop's time at most. It does without the store `files` if it
// finds no segments.
env::Routine<Result<FsckReport>> CheckFileSystem(const CheckOrder& order, member::HostView& host,
                                                 member::StoreCopy& copy);

}  // namespace cairn::mount
