// One frame of each type, for tests and as seeds of the fuzz target.
#pragma once

#include <vector>

#include "src/services/mount/wire/frames.h"

namespace cairn::mount::wire {

// Only the Change has file data: 3 bytes.
inline std::vector<Frame> SampleFrames() {
  const LockId content{Ino(7)}, of_file_locks{Ino(8), LockPart::kFileLocks};
  const Inode inode{.mode = 0100644, .links = 1, .xattr_bytes = 7, .size = 9, .mtime = -1};
  return {
      Hello{kOldestProtocolVersion, "home", "ann", "secret", "laptop", true, {1, 2}, SessionId(3)},
      Join{"ticket"},
      KeepAlive{1},
      LockRequest{{{content, LockMode::kShared}, {of_file_locks, LockMode::kExclusive}}},
      Release{2, {{content, 9, LockMode::kPin}}},
      List{3, Ino(7), "from", 10},
      Probe{4, SessionId(5)},
      Goodbye{},
      Change{6, {7, item::Write{Ino(7), 100, 3}}},
      Read{7, Ino(7), 100, 200},
      Welcome{{1, 2}, SessionId(3), 4, 10'000, false, "ticket"},
      Farewell{Farewell::Cause::kDenied, "no"},
      Alive{1, {100, 50, 3, true}},
      Granted{content, LockMode::kExclusive, 9, false, inode, {{"user.a", "b"}}},
      Revoke{content, 9, LockMode::kShared},
      Released{2},
      Listed{3, {{"a", {Ino(9), FileType::kRegular}}, {"b", {Ino(10), FileType::kFifo}}}, true},
      Probed{4, true},
      Confirmed{6},
      Data{7, true},
      Inspect{8, 2, Ino(7)},
      Flushed{3},
      Inspected{8, false, inode, {{"user.a", "b"}}},
      Flush{3},
      Seek{9, 2, Ino(7), 100, true},
      Sought{9, 4096, true, false, 5},
      Paused{3},
      Granted{.id = of_file_locks, .grant = 2, .file_locks = {{SessionId(3), 4, 5}}},
      Granted{.id = content, .gone = true}};
}

inline size_t SampleDataBytes(const Frame& frame) {
  return std::holds_alternative<Change>(frame) ? 3 : 0;
}

}  // namespace cairn::mount::wire
