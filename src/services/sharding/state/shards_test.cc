#include "src/services/sharding/state/shards.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "src/services/sharding/state/footprint.h"

namespace cairn::sharding::shards_test {
namespace {

const std::string kZero(1, '\0');
const ShardList kList{7,
                      {{GroupId(2), {"", "b"}}, {GroupId(3), {"b", "d"}}, {GroupId(4), {"d", ""}}}};

TEST(Shards, ThePiecesOfARangeHaveExactlyItsKeys) {
  const std::vector<std::string> keys = {kZero, "a", "b", "b" + kZero, "c", "d", "e"};
  std::vector<std::string> ends = keys;
  ends.emplace_back();
  for (const std::string& key : keys) {
    for (const std::string& end : ends) {
      const mvcc::KeyRange range{key, end};
      const std::span<const Shard> owners = kList.Owners(range);
      for (const Shard& shard : kList.shards) {
        const std::optional<mvcc::KeyRange> piece = shard.bounds.Clip(range);
        EXPECT_EQ(piece.has_value(), std::ranges::count(owners, shard) == 1) << key << " " << end;
        EXPECT_EQ(shard.bounds.HasAll(range), piece.has_value() && owners.size() == 1);
        for (const std::string& each : keys) {
          EXPECT_EQ(piece.has_value() && Contains(*piece, each),
                    Contains(range, each) && shard.bounds.Has(each));
        }
      }
    }
  }
}

TEST(Shards, LargeFootprintsConflictLikeSmallOnes) {
  std::vector<mvcc::KeyRange> ranges;
  for (const char* key : {"b", "c", "d"}) {
    for (const char* end : {"", "b", "c", "d", "e"}) ranges.push_back({key, end});
    ranges.push_back({key, kZero});
  }
  for (const mvcc::KeyRange& compared : ranges) {
    for (const mvcc::KeyRange& written : ranges) {
      Footprint part{TryId(), {compared}, {}, {}, {}}, write{{}, {}, {written}, {}, {}};
      const bool small = Conflict(part, write);
      part.compares.resize(40, {"a1", ""});
      write.writes.resize(40, {"a2", ""});
      EXPECT_EQ(Conflict(part, write), small);
    }
  }
}

TEST(Shards, AListHasNoGapNoEmptyShardAndNoGroupTwice) {
  EXPECT_EQ(codec::Parse<ShardList>(codec::Encode(kList)), kList);
  const GroupId a(2), b(3);
  for (const std::vector<Shard>& bad : {std::vector<Shard>{{a, {"", "b"}}},
                                        {{a, {"", "b"}}, {b, {"c", ""}}},
                                        {{a, {"", "b"}}, {a, {"b", ""}}},
                                        {{a, {"", ""}}, {b, {"", ""}}},
                                        {{a, {"", kZero}}, {b, {kZero, ""}}}}) {
    EXPECT_EQ(codec::Parse<ShardList>(codec::Encode(ShardList{1, bad})), std::nullopt);
  }
}

}  // namespace
}  // namespace cairn::sharding::shards_test
