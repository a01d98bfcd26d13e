// The feeds: what the root has decided, until the shards have applied it. They are part of the
// root's state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/services/sharding/state/shards.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/mvcc/store.h"

namespace cairn::sharding {

// A shard applies an item only right after `previous`, and answers Refusal::kStale otherwise. An
// item that it has applied before does nothing. Items need no stamp, and their replies are empty.
struct Item {
  enum class Kind : uint8_t { kOpen = 1, kFinish, kDropParts, kLeasesEnd, kCommand, kSeal };
  int64_t revision = 0;
  int64_t previous = 0;
  Kind kind{};
  std::string_view body;
};
void Fields(auto& io, Is<Item> auto& v) {
  io(v.revision, v.previous, codec::Fixed(v.kind), codec::Rest(v.body));
}

// The body of Item::Kind::kOpen.
struct Opening {
  std::vector<Shard> shards;  // all that open together
  int64_t compacted = 0;
  std::string users;                // auth::Directory::Export
  std::vector<std::string> alarms;  // alarm::RaiseCommand
};
void Fields(auto& io, Is<Opening> auto& v) {
  io(v.shards, v.compacted, v.users, codec::Rest(v.alarms));
}

// With the settings that a group has now.
Opening OpeningOf(std::vector<Shard> shards, const mvcc::Store& store,
                  const auth::Directory& directory, const alarm::Alarms& alarms);

class Feeds {
 public:
  Status Load(mvcc::Store& store);

  // ---- For the root's leader

  bool Has(GroupId shard) const { return feeds_.contains(shard); }
  // Whether it has a feed in which nothing is held back.
  bool Flows(GroupId shard) const;
  // The revision of the shard's newest item, also if that is trimmed or held back. 0: it has no feed.
  int64_t Newest(GroupId shard) const;
  // The same for its last item at or below `revision`, or for the last trimmed one if that is later.
  int64_t LastUpTo(GroupId shard, int64_t revision) const;
  // The last item that is trimmed. A TrimCommand is due if the shard has applied a later one.
  int64_t Trimmed(GroupId shard) const;
  // Appends the shard's items above `after` and below `before`, as commands for its log. Returns
  // false if it stopped early, after about `most_bytes`. Items after a seal are held back.
  bool Commands(GroupId shard, int64_t after, int64_t before, size_t most_bytes,
                std::vector<std::string>* to) const;
  size_t size() const { return size_; }  // items that some shard may still need

  // ---- For entries

  void Add(mvcc::WriteTxn& txn, GroupId shard);
  void Remove(mvcc::WriteTxn& txn, GroupId shard);
  void Push(mvcc::WriteTxn& txn, std::span<const GroupId> shards, int64_t revision, Item::Kind kind,
            std::string_view body);
  // Holds back the items after `seal`. 0 ends that.
  void Hold(mvcc::WriteTxn& txn, GroupId shard, int64_t seal);
  void Trim(mvcc::WriteTxn& txn, GroupId shard, int64_t item);

 private:
  struct Stored {
    int64_t revision;
    Item::Kind kind;
    std::string body;
  };
  struct Feed {
    int64_t trimmed = 0;
    int64_t seal = 0;
    std::deque<std::shared_ptr<const Stored>> items;  // its last owner erases an item's record
  };

  static void Save(mvcc::WriteTxn& txn, GroupId shard, const Feed& feed);

  std::map<GroupId, Feed> feeds_;
  std::string record_;  // a member only to avoid allocations
  size_t size_ = 0;
};

}  // namespace cairn::sharding
