// OwnWrites: the revisions of the writes that this gateway has acknowledged. A copy that is behind
// them must not answer a serializable read, or a client would miss its own write.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "src/services/sharding/order/sharded_store.h"
#include "src/services/sharding/state/shards.h"

namespace cairn::sharding {

class OwnWrites {
 public:
  // Shards that have left `list` are forgotten. Their successors open with all of their writes.
  void Note(const ShardList& list, GroupId shard, int64_t revision) {
    int64_t& newest = in_shard_[shard];
    newest = std::max(newest, revision);
    if (in_shard_.size() > 2 * list.shards.size())
      std::erase_if(in_shard_, [&](const auto& each) { return list.Find(each.first) == nullptr; });
  }
  // For an entry of the root that any shard may get as an item.
  void NoteInAll(int64_t revision) { in_all_ = std::max(in_all_, revision); }

  // A later Now tells which shards have none. They may never reach that revision.
  void Narrow(const Now& now) {
    if (in_all_ == 0 || now.revision < in_all_) return;
    for (size_t i = 0; i < now.items.size(); ++i)
      Note(*now.list, now.list->shards[i].group, std::min(now.items[i], in_all_));
    in_all_ = 0;
  }

  int64_t NewestIn(GroupId shard) const {
    const auto found = in_shard_.find(shard);
    return found == in_shard_.end() ? in_all_ : std::max(in_all_, found->second);
  }

 private:
  std::map<GroupId, int64_t> in_shard_;
  int64_t in_all_ = 0;
};

}  // namespace cairn::sharding
