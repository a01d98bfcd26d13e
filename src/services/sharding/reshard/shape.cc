#include "src/services/sharding/reshard/shape.h"

#include <algorithm>

namespace cairn::sharding::reshard {
namespace {

constexpr size_t kLeastSample = 32;
constexpr size_t kMostPercentInAHalf = 80;

double LoadIn(const Shape::Seen& shard) {
  return static_cast<double>(shard.sample.load_permille) / 1000;
}

Status NotSplit(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

}  // namespace

void Divide(std::vector<std::string> keys, AskSample::Answer* sample) {
  if (keys.size() < kLeastSample) {
    sample->why = "few of its requests read or change a key";
    return;
  }
  const std::span earlier = std::span(keys).first(keys.size() / 2);
  const std::span later = std::span(keys).subspan(earlier.size());
  std::ranges::sort(earlier);
  const std::string& median = earlier[earlier.size() / 2];
  // The median's own requests can go to either half.
  size_t least = later.size();
  for (const std::string& key : {median, median + '\0'}) {
    const auto below = static_cast<size_t>(
        std::ranges::count_if(later, [&](const std::string& each) { return each < key; }));
    const size_t larger = std::max(below, later.size() - below);
    if (larger >= least || larger * 100 >= kMostPercentInAHalf * later.size()) continue;
    least = larger;
    sample->divide = key;
  }
  if (!sample->divide.empty()) return;
  sample->why = static_cast<size_t>(std::ranges::count(later, median)) * 2 > later.size()
                    ? "one key gets most of its requests"
                    : "its requests wander through the keys, as with keys that grow at one end";
}

std::optional<ReshardRequest> Shape::Poll(std::span<const Seen> shards, const Cluster& cluster) {
  notes_.clear();
  std::vector<const Seen*> hottest;
  for (const Seen& shard : shards) {
    if (shard.sample.bytes >= options_.split_bytes || LoadIn(shard) >= options_.split_load)
      hottest.push_back(&shard);
  }
  std::ranges::stable_sort(hottest, std::greater(), [](const Seen* s) { return LoadIn(*s); });
  std::optional<ReshardRequest> next;
  for (const Seen* shard : hottest) {
    Result<ReshardRequest> split = SplitOf(*shard, shards, cluster);
    if (split.ok() && !next) {
      next = *std::move(split);
    } else {
      notes_[shard->group] = split.ok() ? "another shard is split first" : split.status().message();
    }
  }
  const std::optional<ReshardRequest> merge = Merge(shards);
  return next || !cluster.obstacle.empty() ? next : merge;
}

Result<ReshardRequest> Shape::SplitOf(const Seen& shard, std::span<const Seen> all,
                                      const Cluster& cluster) const {
  const AskSample::Answer& sample = shard.sample;
  if (!cluster.obstacle.empty()) return NotSplit(cluster.obstacle);
  if (sample.bytes >= options_.split_bytes) {
    if (sample.keys < 2) return NotSplit("it has fewer than two keys; compact its history");
    return ReshardRequest{.shard = shard.group.value};
  }
  if (sample.divide.empty()) return NotSplit(sample.why);
  // More shards would only make smaller batches on the same members.
  if (cluster.members <= cluster.copies) return NotSplit("each member has a copy; add members");
  const auto is_busy = [&](const Seen& other) { return LoadIn(other) * 2 >= LoadIn(shard); };
  if (static_cast<size_t>(std::ranges::count_if(all, is_busy)) >= cluster.members)
    return NotSplit("there is a busy shard for each member; add members");
  return ReshardRequest{.keys = {sample.divide}};
}

std::optional<ReshardRequest> Shape::Merge(std::span<const Seen> shards) {
  std::optional<ReshardRequest> merge;
  auto before = std::exchange(quiet_, {});
  for (size_t i = 1; i < shards.size(); ++i) {
    const Seen &a = shards[i - 1], &b = shards[i];
    if (a.sample.bytes + b.sample.bytes >= options_.merge_bytes ||
        LoadIn(a) + LoadIn(b) >= options_.merge_load) {
      continue;
    }
    const int polls = quiet_[{a.group, b.group}] = before[{a.group, b.group}] + 1;
    if (!merge && polls * options_.poll_every > options_.merge_after)
      merge = ReshardRequest{.merge = true, .shard = a.group.value};
  }
  return merge;
}

}  // namespace cairn::sharding::reshard
