#include "src/services/volumes/session/shared_cache.h"

#include <gtest/gtest.h>

#include <array>

#include "src/services/volumes/session/heap_memory.h"

namespace cairn::volumes::shared_cache_test {
namespace {

class SharedCaches : public testing::Test {
 protected:
  // The member has found the offered tip in the past of `commit`, or has not.
  static void Answer(SharedCache& cache, Commit commit, bool covers,
                     std::initializer_list<uint64_t> changed = {}, uint64_t blocks = 300) {
    cache.OnReply({.drop_all = true, .covers_shared = covers});
    for (const uint64_t block : changed) cache.NoteChange(block);
    cache.MoveTo({commit, blocks * kBlockBytes}, {}, /*newest=*/true);
  }
  static void Begin(SharedCache& cache, Commit commit, bool covers,
                    std::initializer_list<uint64_t> changed = {}, uint64_t blocks = 300) {
    cache.Offer();
    Answer(cache, commit, covers, changed, blocks);
  }
  static bool Put(SharedCache& cache, uint64_t block, char letter) {
    return cache.Put(block, std::string(kBlockBytes, letter).data());
  }
  // '-' for a miss.
  static char Get(const SharedCache& cache, uint64_t block) {
    std::array<char, kBlockBytes> bytes;
    return cache.Get(block, bytes) ? bytes.back() : '-';
  }

  void SetUp() override {
    Begin(old_, {5, 55}, false);
    ASSERT_TRUE(Put(old_, 1, 'a') && Put(old_, 2, 'b'));
  }

  std::shared_ptr<HeapMemory> memory_ = std::make_shared<HeapMemory>(300);
  SharedCache old_{memory_}, new_{memory_};
};

TEST_F(SharedCaches, EachSnapshotGetsItsOwnBytes) {
  Begin(new_, {6, 66}, true, {2});
  EXPECT_EQ(Get(new_, 1), 'a');
  EXPECT_EQ(Get(new_, 2), '-');
  ASSERT_TRUE(Put(new_, 2, 'B') && Put(new_, 3, 'c'));
  EXPECT_EQ(Get(old_, 2), '-');
  EXPECT_EQ(Get(old_, 3), 'c');
  EXPECT_FALSE(Put(old_, 2, 'b'));
  EXPECT_EQ(Get(new_, 2), 'B');
  EXPECT_EQ(Get(new_, 302), '-');
}

TEST_F(SharedCaches, AForkSharesNothingWhateverItsRevision) {
  for (const int64_t revision : {4, 5, 9}) {
    Begin(new_, {revision, 77}, false);
    EXPECT_EQ(Get(new_, 1), '-');
    ASSERT_TRUE(Put(new_, 1, 'x'));
    EXPECT_EQ(Get(old_, 1), '-');
  }
}

TEST_F(SharedCaches, TheLoserOfARaceKeepsItsChangesApart) {
  SharedCache fork(memory_);
  fork.Offer();
  Begin(new_, {6, 66}, true, {2});
  ASSERT_TRUE(Put(new_, 2, 'B'));
  Answer(fork, {7, 77}, true, {3});
  EXPECT_EQ(Get(fork, 1), 'a');
  EXPECT_EQ(Get(fork, 2), '-');
  EXPECT_FALSE(Put(fork, 3, 'x'));
  EXPECT_EQ(fork.Offer(), (Commit{6, 66}));
}

TEST_F(SharedCaches, ABlockThatWasCutOffDoesNotComeBack) {
  Begin(new_, {6, 66}, true, {}, /*blocks=*/2);
  Begin(new_, {7, 77}, true);
  EXPECT_EQ(Get(new_, 1), 'a');
  EXPECT_EQ(Get(new_, 2), '-');
}

TEST_F(SharedCaches, ACommitWithTooManyBlocksChangesThemAll) {
  for (uint64_t block = 2; block < 70'000; ++block) old_.NoteChange(block);
  old_.MoveTo({{6, 66}, 70'000 * kBlockBytes}, {}, false);
  EXPECT_EQ(Get(old_, 2), '-');
}

// A program may die after any part of what it writes.
TEST_F(SharedCaches, AHalfWrittenSlotIsAMiss) {
  const std::string before = memory_->bytes;
  ASSERT_TRUE(Put(old_, 301, 'x'));
  const std::string after = memory_->bytes;
  for (size_t at = 0; at < after.size(); ++at) {
    if (before[at] == after[at]) continue;
    memory_->bytes[at] = before[at];
    ASSERT_EQ(Get(old_, 1), '-') << at;
    ASSERT_EQ(Get(old_, 301), '-') << at;
    memory_->bytes[at] = after[at];
  }
}

TEST_F(SharedCaches, WithoutRoomItKeepsWhatItHas) {
  memory_->room = memory_->bytes.size() - 1;
  EXPECT_FALSE(Put(old_, 299, 'x'));
  EXPECT_EQ(old_.capacity(), 0u);
  EXPECT_EQ(Get(old_, 1), 'a');
  memory_->room = 0;
  SharedCache late(memory_);
  Begin(late, {5, 55}, true);
  EXPECT_EQ(Get(late, 1), '-');
}

}  // namespace
}  // namespace cairn::volumes::shared_cache_test
