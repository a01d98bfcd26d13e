#include "src/config/memory.h"

#include <gtest/gtest.h>

#include "src/store/mvcc/memory/key_table.h"

namespace cairn::config::memory_test {
namespace {

TEST(MemoryTest, ALimitIsGivenWholeAMachineIsShared) {
  EXPECT_EQ(MemoryGiven(1 << 30, uint64_t{16} << 30), 1u << 30);
  EXPECT_EQ(MemoryGiven(UINT64_MAX, uint64_t{16} << 30), uint64_t{4} << 30);
  EXPECT_EQ(MemoryGiven(0, uint64_t{16} << 30), uint64_t{4} << 30);
  // A limit above the machine's memory has no effect.
  EXPECT_EQ(MemoryGiven(uint64_t{32} << 30, uint64_t{16} << 30), uint64_t{4} << 30);
}

TEST(MemoryTest, TheSumLeavesRoomForTheRest) {
  for (const uint64_t given : {192 << 20, 256 << 20, 500 << 20, 1 << 30, INT32_MAX}) {
    const Memory share = ShareMemory(given);
    const uint64_t store =
        share.key_table + share.value_cache + 4 * share.window + share.file_blocks;
    EXPECT_GE(store, given / 4) << given;
    const uint64_t caused_by_clients =
        share.clients + share.answers + share.watches + 2 * share.commands;
    EXPECT_GE(caused_by_clients, store / 4) << given;
    EXPECT_LE(store + share.file_indexes + caused_by_clients + (80 << 20), given) << given;
  }
}

// 4 GiB of values of 1 KiB in 1 GiB of memory: with keys of 16 bytes, no put looks up its key in
// the files.
TEST(MemoryTest, KeysOfFourTimesTheMemoryFit) {
  EXPECT_GE(ShareMemory(1 << 30).key_table, (size_t{4} << 20) * mvcc::KeyTable::Cost(16));
}

TEST(MemoryTest, WithPlentyTheCachesAndBuffersGrowButNotTheWindows) {
  constexpr uint64_t kPlenty = uint64_t{128} << 30;
  const Memory some = ShareMemory(uint64_t{4} << 30, true), plenty = ShareMemory(kPlenty, true);
  EXPECT_EQ(plenty.window, some.window);
  EXPECT_EQ(plenty.buffers, uint64_t{4} << 30);
  uint64_t sum = plenty.buffers;
  for (const auto cache :
       {&Memory::value_cache, &Memory::file_blocks, &Memory::file_indexes, &Memory::key_table}) {
    EXPECT_GT(plenty.*cache, 32 * some.*cache);
    sum += plenty.*cache;
  }
  EXPECT_LT(sum, kPlenty / 3 * 2) << "the page cache needs the rest";
}

}  // namespace
}  // namespace cairn::config::memory_test
