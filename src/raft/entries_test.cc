#include "src/raft/entries.h"

#include <gtest/gtest.h>

#include <vector>

#include "src/raft/entry_cache.h"

namespace cairn::raft::entries_test {
namespace {

std::vector<Entry> Make(uint64_t first, size_t count) {
  std::vector<Entry> entries;
  entries.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    entries.push_back({Term(1), LogIndex(first + i), EntryType::kNormal, SharedBytes::Copy("d")});
  }
  return entries;
}

TEST(EntriesTest, NeighboursInABlockBecomeOneSpan) {
  const Entries all(Make(1, 6));
  Entries joined;
  joined.Append(all.span(0).Sub(0, 2));
  joined.Append(all.span(0).Sub(2, 3));
  EXPECT_EQ(joined.spans(), 1u);
  joined.Append(all.span(0).Sub(0, 1));  // from the same block, but not adjacent
  joined.Append(Entries(Make(7, 2)).span(0));
  EXPECT_EQ(joined.spans(), 3u);
  EXPECT_EQ(joined.size(), 8u);
  EXPECT_EQ(joined[5].index, LogIndex(1));
  EXPECT_EQ(joined[7].index, LogIndex(8));
  EXPECT_EQ(joined.back().index, LogIndex(8));
  size_t seen = 0;
  for (const Entry& e : joined) EXPECT_EQ(&e, &joined[seen++]);
  EXPECT_EQ(seen, 8u);
}

// Entries handed out earlier do not change, whatever happens to the cache.
TEST(EntryCacheTest, ASharedStretchSurvivesTruncationAndEviction) {
  EntryCache cache;
  for (Entry& e : Make(1, 10)) cache.Append(std::move(e));
  size_t bytes = 0;
  const Entries shared = cache.Share(LogIndex(4), LogIndex(10), SIZE_MAX, &bytes);
  const std::vector<Entry> before(shared.begin(), shared.end());
  cache.DropAfter(LogIndex(5));
  Entry other{Term(2), LogIndex(6), EntryType::kNormal, SharedBytes::Copy("other")};
  cache.Append(other);
  EXPECT_EQ(cache.At(LogIndex(6)), other);
  cache.DropTo(LogIndex(6));
  EXPECT_TRUE(cache.empty());
  EXPECT_EQ(cache.bytes(), 0u);
  EXPECT_TRUE(std::equal(shared.begin(), shared.end(), before.begin(), before.end()));
}

// An emptied cache keeps filling its current block, so appending one entry at a time does not
// allocate a block each time.
TEST(EntryCacheTest, ProposalsFillABlock) {
  EntryCache cache;
  const Entry* last = nullptr;
  size_t neighbours = 0;
  for (Entry& e : Make(1, 200)) {
    const LogIndex index = e.index;
    cache.Append(std::move(e));
    const Entry* at = &cache.At(index);
    neighbours += last != nullptr && at == last + 1;
    last = at;
    cache.DropTo(index);
  }
  EXPECT_EQ(neighbours, 199u);
}

}  // namespace
}  // namespace cairn::raft::entries_test
