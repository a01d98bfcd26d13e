// The rules by which a store splits and merges its shards by itself.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/reshard/options.h"

namespace cairn::sharding::reshard {

// Sets `divide` or `why`, from the keys of a shard's latest requests in their order. The key is taken
// from the earlier half of them, and must also divide the later half.
void Divide(std::vector<std::string> keys, AskSample::Answer* sample);

// One Shape looks at a store again and again.
class Shape {
 public:
  struct Seen {
    GroupId group;
    AskSample::Answer sample;
  };
  struct Cluster {
    size_t members = 0, copies = 0;  // with data; of each shard
    std::string obstacle = {};       // why nothing may begin now
  };

  explicit Shape(const ReshardOptions& options) : options_(options) {}

  // `shards` are all, in key order. Returns the next step, if there is one.
  std::optional<ReshardRequest> Poll(std::span<const Seen> shards, const Cluster& cluster);
  // Why shards that are hot or large were not split at the last poll.
  const std::map<GroupId, std::string>& notes() const { return notes_; }

 private:
  Result<ReshardRequest> SplitOf(const Seen& shard, std::span<const Seen> all,
                                 const Cluster& cluster) const;
  std::optional<ReshardRequest> Merge(std::span<const Seen> shards);

  const ReshardOptions& options_;
  std::map<GroupId, std::string> notes_;
  std::map<std::pair<GroupId, GroupId>, int> quiet_;  // adjacent shards; for how many polls
};

}  // namespace cairn::sharding::reshard
