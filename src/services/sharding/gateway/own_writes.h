// OwnWrites: the revisions of the writes that this gateway has acknowledged. A copy that is behind
// them must not answer a serializable read, or a client would miss its own write.
//
// Each loop has a copy of this object, and all copies share the revisions.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "src/env/guarded.h"
#include "src/services/sharding/order/sharded_store.h"
#include "src/services/sharding/state/shards.h"

namespace cairn::sharding {

class OwnWrites {
 public:
  // `shard` is in `list`, or in an older one. Its successors open with all of its writes.
  void Note(const ShardList& list, GroupId shard, int64_t revision) {
    if (Newest* const newest = Find(list, shard)) newest->Raise(revision);
  }
  // For an entry of the root that any shard may get as an item.
  void NoteInAll(int64_t revision) { shared_->in_all.Raise(revision); }

  // A later Now tells which shards have none. They may never reach that revision.
  void Narrow(const Now& now) {
    int64_t in_all = shared_->in_all.revision;
    if (in_all == 0 || now.revision < in_all) return;
    for (size_t i = 0; i < now.items.size(); ++i)
      Note(*now.list, now.list->shards[i].group, std::min(now.items[i], in_all));
    shared_->in_all.revision.compare_exchange_strong(in_all, 0);
  }

  // Nothing: another loop has a newer list, and may have written to the shard's successors.
  std::optional<int64_t> NewestIn(const ShardList& list, GroupId shard) {
    const Newest* const newest = Find(list, shard);
    const int64_t in_all = shared_->in_all.revision;  // first, because Narrow clears it last
    if (newest == nullptr || shared_->version != list.version) return std::nullopt;
    return std::max(in_all, newest->revision.load());
  }

 private:
  struct alignas(64) Newest {
    void Raise(int64_t to) {
      for (int64_t old = revision; old < to;) {
        if (revision.compare_exchange_weak(old, to)) return;
      }
    }
    std::atomic<int64_t> revision{0};
  };
  using Shards = std::map<GroupId, std::shared_ptr<Newest>>;
  struct Shared {
    Newest in_all;
    env::Guarded<Shards> shards;       // of the newest list
    std::atomic<int64_t> version{-1};  // of that; it changes under the same lock
  };

  Newest* Find(const ShardList& list, GroupId shard) {
    if (list.version > version_) [[unlikely]]
      Follow(list);
    const auto found = shards_.find(shard);
    return found == shards_.end() ? nullptr : found->second.get();
  }
  void Follow(const ShardList& list) {
    const auto shards = shared_->shards.Lock();
    if (list.version > shared_->version) {
      Shards old = std::exchange(*shards, {});
      for (const Shard& shard : list.shards) {
        const std::shared_ptr<Newest>& kept = old[shard.group];
        (*shards)[shard.group] = kept != nullptr ? kept : std::make_shared<Newest>();
      }
      shared_->version = list.version;
    }
    shards_ = *shards;
    version_ = shared_->version;
  }

  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  // As they were in `shared_`, so that writes need no lock.
  Shards shards_;
  int64_t version_ = -1;
};

}  // namespace cairn::sharding
