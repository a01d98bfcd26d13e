#include "src/config/memory.h"

#include <unistd.h>

#include <algorithm>

namespace cairn::config {
namespace {

constexpr uint64_t kMostValues = 160 << 20;
// A larger window saves merges, but a restart applies it again, and the log needs more segments.
constexpr uint64_t kMostWindow = 64 << 20;
constexpr uint64_t kMostFileBlocks = 32 << 20;
constexpr uint64_t kMostClientBytes = 512 << 20;
constexpr uint64_t kMostAnswers = 512 << 20;
constexpr uint64_t kMostWatches = 512 << 20;
constexpr uint64_t kMostCommands = 256 << 20;
constexpr uint64_t kMostBuffers = 512 << 20;
// The memory of all else, whatever the limit: kLeastIndexes, the log, connections. A member with
// little more than this exceeds its limit.
constexpr uint64_t kRest = 96 << 20;
constexpr uint64_t kLeastIndexes = 16 << 20;
// The limits above suit a member with this much. The caches and buffers get a share of all beyond.
constexpr uint64_t kAmple = uint64_t{4} << 30;
// They fill 25 Gbit/s and a few dozen disks.
constexpr uint64_t kMostFurtherBuffers = uint64_t{7} << 29;

}  // namespace

uint64_t PhysicalMemoryBytes() {
  return static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) *
         static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

uint64_t MemoryGiven(uint64_t limit, uint64_t machine) {
  return limit == 0 || limit >= machine ? machine / 4 : limit;
}

Memory ShareMemory(uint64_t given, bool with_buffers) {
  given = std::max(given, 2 * kRest) - kRest;
  const auto part = [](uint64_t share, uint64_t most) {
    return static_cast<size_t>(std::min(share, most));
  };
  const size_t further = given - std::min(given, kAmple);
  const size_t buffers =
      with_buffers ? part(given / 4, kMostBuffers) + part(further / 8, kMostFurtherBuffers) : 0;
  given -= buffers;
  return {.key_table = part(given / 16 * 7, UINT64_MAX),
          .value_cache = part(given / 8, kMostValues) + further / 16,
          .window = part(given / 32, kMostWindow),
          .file_blocks = part(given / 32, kMostFileBlocks) + further / 32,
          .file_indexes = kLeastIndexes + given / 48 + further / 16,
          .clients = part(given / 12, kMostClientBytes),
          .answers = part(given / 16, kMostAnswers),
          .watches = part(given / 32, kMostWatches),
          .commands = part(given / 24, kMostCommands),
          .buffers = buffers};
}

}  // namespace cairn::config
