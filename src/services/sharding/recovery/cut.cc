#include "src/services/sharding/recovery/cut.h"

#include <algorithm>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/apply/skip.h"

namespace cairn::sharding::recovery {
namespace {

// Entries that only others have may have reserved more revisions. This allows for 256 blocks.
constexpr int64_t kLeap = int64_t{1} << 32;
constexpr size_t kChangesBytes = 1 << 20;

Status NoCut(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

std::string ShardAt(const std::string& first_key) {
  return first_key.empty() ? "the first shard" : "the shard at " + Quoted(first_key);
}

// Before its first item, a shard may lack any part of its history.
bool HasOpened(const KeptShard& shard) {
  return shard.machine->phase() != ShardMachine::Phase::kImporting;
}

bool CanApply(const KeptShard& shard, const Item& item) {
  // A shard that has passed an item shows that the root's entry was never committed.
  if (item.revision <= shard.store->revision()) return false;
  WireReader body(item.body);
  return item.kind != Item::Kind::kFinish || shard.machine->HasPart(codec::Take<TryId>(body));
}

class CutSearch {
 public:
  CutSearch(const KeptRoot& root, std::span<const KeptShard> shards)
      : root_(root), shards_(shards), list_(root.machine->list()) {}

  Result<Cut> Run() {
    if (list_.shards.empty()) return NoCut("this member's copy of the root knows no shards");
    cut_.revision = root_.store->revision();
    for (const KeptShard& shard : shards_)
      cut_.revision = std::max(cut_.revision, shard.store->revision());
    cut_.complete = cut_.revision;
    cut_.next = std::max(cut_.revision, root_.machine->reserved());
    // The new root also skips to the clock, so it must not get ahead of that.
    if (cut_.next < apply::kLeastClockToken) cut_.next += kLeap;
    InspectRoot();
    FindSettings();
    for (const Shard& listed : list_.shards) {
      const auto copy = std::ranges::find(shards_, listed.group, &KeptShard::group);
      const bool usable = copy != shards_.end() && HasOpened(*copy);
      if (Status s = usable ? Take(*copy) : TakeOthers(listed.bounds); !s.ok()) return s;
    }
    if (cut_.compacted > cut_.revision)
      return NoCut(cut_.why + ", and another shard has compacted its history beyond that point");
    cut_.complete = std::min(cut_.complete, cut_.revision);
    return std::move(cut_);
  }

 private:
  void Limit(int64_t revision, std::string why) {
    if (revision >= cut_.revision) return;
    cut_.revision = revision;
    cut_.why = std::move(why);
  }

  // If the root lacks entries, nobody knows which shards they concern. The end of its log may then
  // have been replaced too. An item that a shard has applied was committed.
  void InspectRoot() {
    const int64_t newest = root_.store->revision();
    int64_t committed = root_.committed;
    bool behind = false;
    for (const KeptShard& shard : shards_) {
      if (!HasOpened(shard)) continue;
      const bool listed = list_.Find(shard.group) != nullptr;
      const int64_t known = listed ? shard.machine->item() : shard.store->revision();
      behind = behind || known > newest;
      if (shard.machine->item() <= newest) committed = std::max(committed, shard.machine->item());
    }
    if (behind) Limit(committed, "the root is behind the shards");
  }

  // Each change of users or alarms is an item for all shards. A root that lags would open the store
  // to those whom it has shut out since.
  void FindSettings() {
    cut_.settings = root_.store;
    int64_t newest = root_.store->revision();
    for (const KeptShard& shard : shards_) {
      if (!HasOpened(shard) || shard.machine->item() <= newest) continue;
      newest = shard.machine->item();
      cut_.settings = shard.store;
    }
  }

  void AddPiece(Bounds bounds, const KeptShard& source) {
    cut_.pieces.push_back({std::move(bounds), &source});
    cut_.complete = std::min(cut_.complete, source.store->revision());
    cut_.compacted = std::max(cut_.compacted, source.store->compacted_revision());
  }

  Status Take(const KeptShard& shard) {
    const std::string name = ShardAt(shard.machine->bounds().begin);
    AddPiece(shard.machine->bounds(), shard);
    if (shard.lacks_entries) Limit(shard.store->revision(), name + " lacks entries of its log");
    const Feeds& feeds = root_.machine->feeds();
    std::vector<std::string> commands;
    feeds.Commands(shard.group, shard.machine->item(), INT64_MAX, SIZE_MAX, &commands);
    for (const std::string_view command : commands) {
      const Item item = codec::Parse<Item>(command.substr(1)).value();
      if (item.previous != shard.machine->item()) break;
      if (!CanApply(shard, item)) {
        Limit(item.revision - 1, name + " cannot follow the root any further");
        return OkStatus();
      }
      if (Status s = shard.apply(command); !s.ok()) return s;
    }
    // The next item is trimmed or held back, so its revision is not known.
    if (feeds.Newest(shard.group) > shard.machine->item())
      Limit(shard.store->revision(), name + " is behind the root");
    return OkStatus();
  }

  // Around a replacement, the shards on its other side have the same history, as far as they go.
  Status TakeOthers(const Bounds& wanted) {
    for (std::string at = wanted.begin;;) {
      const KeptShard* best = nullptr;
      for (const KeptShard& shard : shards_) {
        if (!HasOpened(shard) || !shard.machine->bounds().Has(at)) continue;
        if (best == nullptr || shard.store->revision() > best->store->revision()) best = &shard;
      }
      if (best == nullptr)
        return NoCut("this member has no usable copy of " + ShardAt(wanted.begin));
      Limit(best->store->revision(), ShardAt(wanted.begin) + " was being split or merged");
      const std::string& end = best->machine->bounds().end;
      const bool last = end.empty() || (!wanted.end.empty() && end >= wanted.end);
      AddPiece({at, last ? wanted.end : end}, *best);
      if (last) return OkStatus();
      at = end;
    }
  }

  const KeptRoot& root_;
  const std::span<const KeptShard> shards_;
  const ShardList& list_;
  Cut cut_;
};

}  // namespace

Result<Cut> FindCut(const KeptRoot& root, std::span<const KeptShard> shards) {
  return CutSearch(root, shards).Run();
}

Status VisitChanges(const KeptShard& shard, int64_t after,
                    absl::FunctionRef<Status(const mvcc::Change&)> visit) {
  Status visited;
  const auto each = [&](const mvcc::Change& change) {
    if (visited.ok()) visited = visit(change);
  };
  const int64_t last = shard.store->revision();
  mvcc::Revision from{std::max(after + 1, shard.changes->revision()), 0};
  while (visited.ok() && from.main <= last) {
    const auto next = shard.store->Changes(from, last, kChangesBytes, each, shard.changes.get());
    if (!next.ok()) return next.status();
    from = *next;
  }
  return visited;
}

}  // namespace cairn::sharding::recovery
