#include "src/services/sharding/reshard/chunks.h"

#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/services/sharding/state/import.h"

namespace cairn::sharding::reshard {

std::deque<Chunk> Cut(std::string_view versions, const Bounds& bounds, int64_t after,
                      int64_t through, size_t most_bytes) {
  std::deque<Chunk> chunks = {{.after = after}};
  int64_t revision = 0;
  std::vector<std::string> parts(1);  // of that revision
  const auto end_revision = [&] {
    if (parts.size() == 1) {
      chunks.back().versions += parts.front();
      return parts.front().clear();
    }
    chunks.back().through = revision - 1;
    if (chunks.back().after == revision - 1) chunks.pop_back();
    for (size_t i = 0; i < parts.size(); ++i)
      chunks.push_back({revision - 1, 0, i, std::move(parts[i])});
    chunks.back().through = revision;
    chunks.push_back({.after = revision});
    parts.assign(1, {});
  };
  for (WireReader from(versions); !from.rest().empty();) {
    const std::string_view rest = from.rest();
    const mvcc::Change change = ReadVersion(from);
    if (change.revision.main <= after || !bounds.Has(change.kv.key)) continue;
    if (change.deleted && MUTATION("shard-import-loses-tombstones")) continue;
    if (change.revision.main != revision) end_revision();
    revision = change.revision.main;
    if (parts.back().size() >= most_bytes) parts.emplace_back();
    parts.back() += rest.substr(0, rest.size() - from.rest().size());
  }
  end_revision();
  chunks.back().through = through;
  if (chunks.back().after >= through) chunks.pop_back();
  return chunks;
}

}  // namespace cairn::sharding::reshard
