#include "src/services/volumes/state/history.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "src/base/mutation.h"
#include "src/services/volumes/state/records.h"

namespace cairn::volumes {
namespace {

constexpr size_t kMostChangeBytes = 1 << 20;
// More commits than this would exceed kMostChangeBytes.
constexpr int64_t kMostChangeRevisions = 8192;
// So few new images are sent along. They are likely hot, and would each cost a Read.
constexpr size_t kMostImages = 8;

Status BeyondHistory() {
  return {StatusCode::kOutOfRange, Reason::kCompacted,
          "the volume's history does not reach back that far"};
}

// The last commit that is `early`, and the one after it. `low` is early, and `high` is not.
Result<std::pair<Snapshot, Snapshot>> Bisect(mvcc::Store& store, Snapshot low, Snapshot high,
                                             absl::FunctionRef<bool(const Snapshot&)> early) {
  for (int64_t known = low.commit.revision; high.commit.revision - known > 1;) {
    const int64_t middle = known + (high.commit.revision - known) / 2;
    const Result<Snapshot> found = ReadHead(store, middle);
    if (!found.ok()) return found.status();
    if (early(*found)) {
      low = *found;
      known = middle;
    } else {
      high = *found;
    }
  }
  return std::pair(low, high);
}

// The change of one block.
struct BlockNews {
  bool replaced = false;  // its patch alone does not tell
  std::string patch;      // the newest value of that key
};

Status AppendNews(mvcc::Store& store, int64_t revision, const std::map<uint32_t, BlockNews>& all,
                  std::string* reply) {
  const auto replaced =
      std::ranges::count_if(all, [](const auto& each) { return each.second.replaced; });
  const auto append = [reply](const Block& block) { AppendBlock(block, reply); };
  for (const auto& [index, news] : all) {
    if (!news.replaced) {
      const Result<Block> patch = DecodeBlockValue({index, BlockKey::kPatch}, news.patch);
      if (!patch.ok()) return patch.status();
      append(*patch);
    } else if (static_cast<size_t>(replaced) > kMostImages) {
      append({index, Block::Form::kDrop});
    } else if (Status s = ReadBlocks(store, revision, index, 1, append); !s.ok()) {
      return s;
    }
  }
  return OkStatus();
}

}  // namespace

Result<Snapshot> FindCommit(mvcc::Store& store, const Snapshot& head, const Commit& commit) {
  if (commit == head.commit) return head;
  if (commit.revision < store.compacted_revision()) return BeyondHistory();
  if (commit.revision > 0 && commit.revision < head.commit.revision) {
    Result<Snapshot> found = ReadHead(store, commit.revision);
    if (!found.ok() || found->commit == commit) return found;
  }
  return Status(StatusCode::kNotFound, Reason::kKeyNotFound,
                "the volume was restored or replaced, and lacks a commit that this program has "
                "seen; open it again");
}

Result<Snapshot> OldestCommit(mvcc::Store& store) {
  return ReadHead(store, std::max<int64_t>(store.compacted_revision(), 1));
}

Result<Snapshot> CommitAt(mvcc::Store& store, const Snapshot& head, uint64_t time_ms) {
  const auto early = [time_ms](const Snapshot& commit) { return commit.time_ms <= time_ms; };
  Result<Snapshot> found = early(head) ? head : OldestCommit(store);
  if (!found.ok()) return found;
  if (!early(*found)) return BeyondHistory();
  const auto around = Bisect(store, *found, head, early);
  if (!around.ok()) return around.status();
  // A mistyped year must not pass for an empty database.
  if (around->first.commit.id == 0) return BeyondHistory();
  return around->first;
}

Result<Snapshot> CommitAfter(mvcc::Store& store, const Snapshot& head, const Commit& base) {
  const Result<Snapshot> low = FindCommit(store, head, base);
  if (!low.ok()) return low.status();
  const auto around =
      Bisect(store, *low, head, [&base](const Snapshot& each) { return each.commit == base; });
  if (!around.ok()) return around.status();
  return around->second;
}

Result<bool> AppendChanges(mvcc::Store& store, int64_t from, const Snapshot& to,
                           std::string* reply) {
  const int64_t last = to.commit.revision;
  if (from == last) return true;
  if (from > last || last - from > kMostChangeRevisions) return false;
  std::map<uint32_t, BlockNews> all;
  const auto note = [&](const mvcc::Change& change) {
    const std::optional<BlockKey> key = BlockKey::Parse(change.kv.key);
    if (!key || key->index() >= BlocksIn(to.size)) return;
    if (change.deleted && MUTATION("volumes-cut-stays-cached")) return;
    BlockNews& news = all[key->index()];
    news.replaced |= change.deleted || key->part() == BlockKey::kImage;
    if (!news.replaced) news.patch = change.kv.value;
  };
  const auto wanted = [](std::string_view key) { return BlockKey::Parse(key).has_value(); };
  const auto next = store.Changes({from + 1, 0}, last, kMostChangeBytes, note, nullptr, wanted);
  if (!next.ok()) return next.status();
  if (next->main <= last) return false;
  if (Status s = AppendNews(store, last, all, reply); !s.ok()) return s;
  return true;
}

}  // namespace cairn::volumes
