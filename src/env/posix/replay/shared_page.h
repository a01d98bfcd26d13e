// The memory that `cairn pair` shares with the library in its program (preload.cc).
//
// The program's time must change at the same point of its execution in every copy. That point is
// when it has read the last byte of a request. The library cannot see all reads, because those of
// stdio stay inside libc. So it asks the kernel whether the input pipe is empty.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace cairn::env::posix {

// The program inherits these descriptors. Shells leave such high numbers alone.
inline constexpr int kLibraryDescriptor = 200;
inline constexpr int kPageDescriptor = 201;

struct SharedPage {
  // Odd while `cairn pair` writes to the pipe and sets the two times.
  std::atomic<uint64_t> turn = 0;
  // The program sets it before it waits for the next turn, with `turn` as a futex.
  std::atomic<bool> sleeping = false;
  // Nanoseconds since 1970: while the pipe has bytes, and once it is empty.
  std::atomic<int64_t> before = 0;
  std::atomic<int64_t> after = 0;
  std::atomic<uint64_t> used_blocks = 0;  // of the cipher

  int64_t start = 0;  // the first time
  uint64_t pipe_inode = 0;
  std::array<char, 32> seed = {};
};

}  // namespace cairn::env::posix
