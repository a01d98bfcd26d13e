#include "src/services/sharding/state/shards.h"

#include <algorithm>
#include <set>

#include "src/base/check.h"

namespace cairn::sharding {
namespace {

// As the end of a range, it means no end.
constexpr std::string_view kLowestKey("\0", 1);

bool IsOfOneOwner(mvcc::KeyRange range) {
  return range.range_end != kLowestKey && range.range_end <= range.key;
}

}  // namespace

bool Bounds::HasAll(mvcc::KeyRange range) const {
  if (!Has(range.key)) return false;
  return end.empty() || (range.range_end != kLowestKey && range.range_end <= end);
}

std::optional<mvcc::KeyRange> Bounds::Clip(mvcc::KeyRange range) const {
  if (IsOfOneOwner(range)) return Has(range.key) ? std::optional(range) : std::nullopt;
  range.key = std::max<std::string_view>(range.key, begin);
  if (!end.empty() && (range.range_end == kLowestKey || range.range_end > end))
    range.range_end = end;
  return IsOfOneOwner(range) ? std::nullopt : std::optional(range);
}

mvcc::KeyRange Bounds::range() const {
  return {begin.empty() ? kLowestKey : begin, end.empty() ? kLowestKey : end};
}

const Shard& ShardList::Owner(std::string_view key) const {
  CHECK(!shards.empty());
  return *std::ranges::partition_point(shards, [key](const Shard& shard) {
    return !shard.bounds.end.empty() && shard.bounds.end <= key;
  });
}

std::span<const Shard> ShardList::Owners(mvcc::KeyRange range) const {
  const std::span<const Shard> rest(&Owner(range.key), shards.data() + shards.size());
  if (IsOfOneOwner(range)) return rest.first(1);
  if (range.range_end == kLowestKey) return rest;
  return {rest.begin(), std::ranges::partition_point(rest, [&](const Shard& shard) {
            return shard.bounds.begin < range.range_end;
          })};
}

const Shard* ShardList::Find(GroupId group) const {
  const auto found = std::ranges::find(shards, group, &Shard::group);
  return found == shards.end() ? nullptr : &*found;
}

bool AreAdjacent(std::span<const Shard> shards) {
  std::set<GroupId> groups;
  const Bounds* before = nullptr;
  for (const auto& [group, bounds] : shards) {
    if (!groups.insert(group).second) return false;
    if (!bounds.end.empty() && bounds.end <= bounds.range().key) return false;
    if (before != nullptr && (before->end.empty() || before->end != bounds.begin)) return false;
    before = &bounds;
  }
  return !shards.empty();
}

bool OwnAllKeys(std::span<const Shard> shards) {
  return AreAdjacent(shards) && shards.front().bounds.begin.empty() &&
         shards.back().bounds.end.empty();
}

}  // namespace cairn::sharding
