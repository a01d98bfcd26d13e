#include "src/services/sharding/state/feed.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/base/fields.h"
#include "src/base/ordered_key.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {
namespace {

constexpr std::string_view kFeedPrefix = "feed/";  // a system record for each shard
constexpr std::string_view kItemPrefix = "item/";

// A seal and an opening share their revision.
std::string ItemKey(int64_t revision, Item::Kind kind) {
  return OrderedKey(kItemPrefix, static_cast<uint64_t>(revision), kind);
}

template <class Items>
auto FirstItemAbove(const Items& items, int64_t revision) {
  return std::ranges::partition_point(items,
                                      [=](const auto& item) { return item->revision <= revision; });
}

}  // namespace

Opening OpeningOf(std::vector<Shard> shards, const mvcc::Store& store,
                  const auth::Directory& directory, const alarm::Alarms& alarms) {
  Opening opening{std::move(shards), store.compacted_revision(), directory.Export(), {}};
  for (const alarm::Alarm& alarm : alarms.Get(alarm::Type::kNone))
    opening.alarms.push_back(alarm::RaiseCommand(alarm));
  return opening;
}

Status Feeds::Load(mvcc::Store& store) {
  bool sound = true;
  store.VisitSystem(kFeedPrefix, [&](std::string_view, std::string_view record) {
    WireReader reader(record);
    Feed& feed = feeds_[GroupId(reader.Varint())];
    sound = sound && codec::Decode(reader.rest(), feed.trimmed, feed.seal);
  });
  Status read = store.VisitRecords(kItemPrefix, [&](std::string_view, std::string_view record) {
    WireReader reader(record);
    const auto item = std::make_shared<Stored>();
    codec::Read(reader, item->revision, codec::Fixed(item->kind), item->body);
    while (!reader.rest().empty()) {
      const auto feed = feeds_.find(GroupId(reader.Varint()));
      if (feed == feeds_.end() || feed->second.trimmed >= item->revision) continue;
      feed->second.items.push_back(item);
    }
    sound = sound && reader.ok() && item.use_count() > 1;
    ++size_;
  });
  return !read.ok() || sound ? read : coding::Damaged("a feed");
}

bool Feeds::Flows(GroupId shard) const {
  const auto feed = feeds_.find(shard);
  return feed != feeds_.end() && feed->second.seal == 0;
}

int64_t Feeds::Newest(GroupId shard) const { return LastUpTo(shard, INT64_MAX); }

int64_t Feeds::LastUpTo(GroupId shard, int64_t revision) const {
  const auto found = feeds_.find(shard);
  if (found == feeds_.end()) return 0;
  const Feed& feed = found->second;
  if (!feed.items.empty() && feed.items.back()->revision <= revision) {
    return feed.items.back()->revision;
  }
  const auto above = FirstItemAbove(feed.items, revision);
  return above == feed.items.begin() ? feed.trimmed : (*std::prev(above))->revision;
}

int64_t Feeds::Trimmed(GroupId shard) const { return LastUpTo(shard, 0); }

bool Feeds::Commands(GroupId shard, int64_t after, int64_t before, size_t most_bytes,
                     std::vector<std::string>* to) const {
  const auto found = feeds_.find(shard);
  if (found == feeds_.end()) return true;
  const Feed& feed = found->second;
  if (feed.seal != 0) before = std::min(before, feed.seal + 1);
  int64_t previous = LastUpTo(shard, after);
  size_t bytes = 0;
  for (auto at = FirstItemAbove(feed.items, after);
       at != feed.items.end() && (*at)->revision < before; ++at) {
    if (bytes > most_bytes) return false;
    const Stored& item = **at;
    to->push_back(coding::Command(kItem, Item{item.revision, previous, item.kind, item.body}));
    previous = item.revision;
    bytes += to->back().size();
  }
  return true;
}

void Feeds::Save(mvcc::WriteTxn& txn, GroupId shard, const Feed& feed) {
  txn.SetSystem(OrderedKey(kFeedPrefix, shard.value),
                codec::Encode(shard, feed.trimmed, feed.seal));
}

void Feeds::Add(mvcc::WriteTxn& txn, GroupId shard) { Save(txn, shard, feeds_[shard]); }

void Feeds::Remove(mvcc::WriteTxn& txn, GroupId shard) {
  Trim(txn, shard, INT64_MAX);
  feeds_.erase(shard);
  txn.EraseSystem(OrderedKey(kFeedPrefix, shard.value));
}

void Feeds::Push(mvcc::WriteTxn& txn, std::span<const GroupId> shards, int64_t revision,
                 Item::Kind kind, std::string_view body) {
  if (shards.empty()) return;
  const auto item = std::make_shared<const Stored>(Stored{revision, kind, std::string(body)});
  record_.clear();
  codec::Append(&record_, revision, codec::Fixed(kind), body, codec::Rest(shards));
  for (const GroupId shard : shards) feeds_.at(shard).items.push_back(item);
  txn.AddRecord(ItemKey(revision, kind), record_);
  ++size_;
}

void Feeds::Hold(mvcc::WriteTxn& txn, GroupId shard, int64_t seal) {
  Feed& feed = feeds_.at(shard);
  feed.seal = seal;
  Save(txn, shard, feed);
}

void Feeds::Trim(mvcc::WriteTxn& txn, GroupId shard, int64_t item) {
  const auto found = feeds_.find(shard);
  if (found == feeds_.end()) return;
  Feed& feed = found->second;
  for (; !feed.items.empty() && feed.items.front()->revision <= item; feed.items.pop_front()) {
    const auto& first = feed.items.front();
    feed.trimmed = first->revision;
    if (first.use_count() > 1) continue;
    txn.EraseRecord(ItemKey(first->revision, first->kind));
    --size_;
  }
  Save(txn, shard, feed);
}

}  // namespace cairn::sharding
