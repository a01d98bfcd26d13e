#include "src/services/volumes/api/pending_commits.h"

#include <gtest/gtest.h>

#include <array>

namespace cairn::volumes::pending_commits_test {
namespace {

constexpr Snapshot kHead{{5, 55}, 100 * kBlockBytes};

class PendingCommitsTest : public testing::Test {
 protected:
  // The commit with the id N gets the revision N, and the log's index N.
  bool Add(uint64_t id, Commit base, std::vector<Block> blocks = {}, uint64_t size = kHead.size) {
    const Write write{.id = id, .base = base, .size = size, .blocks = std::move(blocks)};
    return pending_.MaybeAdd(kHead, {1, 1}, write, LogIndex(id));
  }

  PendingCommits pending_;
};

TEST_F(PendingCommitsTest, JoinsTheChangesOfAChain) {
  const std::string zeros(kBlockBytes, '\0');
  const std::string first = "a" + zeros.substr(1), second = first.substr(0, kBlockBytes - 1) + "z";
  std::string one, two, three;
  ASSERT_TRUE(
      Add(6, kHead.commit, {ChangeOf(1, zeros, first, &one), ChangeOf(2, "", first, &two)}));
  ASSERT_TRUE(
      Add(7, {6, 6}, {ChangeOf(1, first, second, &two), ChangeOf(2, first, second, &three)}));
  const std::string described = pending_.Describe(kHead);
  Reply turn;
  ASSERT_TRUE(Decode(described, &turn));
  EXPECT_EQ(turn.snapshot, kHead);
  EXPECT_EQ(turn.pending, (Snapshot{{7, 7}, kHead.size}));
  ASSERT_EQ(turn.pending_blocks.size(), 2u);
  for (const Block& change : turn.pending_blocks) {
    std::array<char, kBlockBytes> bytes{};
    EXPECT_TRUE(ApplyChange(change, bytes));
    EXPECT_EQ(std::string_view(bytes.data(), bytes.size()), second);
  }
}

TEST_F(PendingCommitsTest, TakesOnlyFewSmallCommitsThatFollowEachOther) {
  const std::string whole(kBlockBytes, 'w');
  EXPECT_FALSE(Add(6, {5, 56}));
  EXPECT_FALSE(Add(6, kHead.commit, {}, kHead.size - 1));
  EXPECT_FALSE(Add(6, kHead.commit, std::vector(20, Block{.bytes = whole})));
  ASSERT_TRUE(Add(6, kHead.commit));
  EXPECT_FALSE(Add(7, kHead.commit));
  for (int64_t last = 6; last < 30; ++last) Add(last + 1, {last, static_cast<uint64_t>(last)});
  EXPECT_EQ(pending_.entries().size(), kMaxPendingCommits);
}

TEST_F(PendingCommitsTest, ForgetsTheSuccessorsOfARefusedCommit) {
  ASSERT_TRUE(Add(6, kHead.commit) && Add(7, {6, 6}) && Add(8, {7, 7}));
  const Snapshot next{{6, 6}, kHead.size};
  EXPECT_TRUE(pending_.MaybeRetire(next, LogIndex(6)));
  EXPECT_EQ(pending_.entries().size(), 2u);
  EXPECT_FALSE(pending_.MaybeRetire(next, LogIndex(7)));
  EXPECT_TRUE(pending_.empty());
}

}  // namespace
}  // namespace cairn::volumes::pending_commits_test
