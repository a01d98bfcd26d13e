// The cut: the highest revision at which one member's copies of a root and its shards agree. Each
// may be ahead of the others. docs/internals/sharding.md#recovery has the rules.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::sharding::recovery {

// The copies of a member that does not run. They have applied their whole logs, in memory.
struct KeptRoot {
  RootMachine* machine = nullptr;
  const mvcc::Store* store = nullptr;
  const lease::Lessor* lessor = nullptr;
  int64_t committed = 0;  // its revision after the last entry that is known to be committed
};
struct KeptShard {
  GroupId group;
  ShardMachine* machine = nullptr;
  mvcc::Store* store = nullptr;
  bool lacks_entries = false;  // that it once had, or that it was still fetching
  std::function<Status(std::string_view command)> apply = {};
  // These two are from before the log was applied: the store's files, and all changes after them.
  std::function<Result<std::unique_ptr<mvcc::SortedFiles>>()> open_files = {};
  std::shared_ptr<const mvcc::ChangesHold> changes = {};
};

struct Cut {
  struct Piece {
    Bounds bounds;
    const KeptShard* source;
  };
  std::vector<Piece> pieces;  // in key order; together they own all keys
  int64_t revision = 0;
  std::string why;        // for people: what keeps it from being higher; empty: nothing is higher
  int64_t complete = 0;   // above this, a write to one shard may be missing without a trace
  int64_t compacted = 0;  // not above `revision`
  int64_t next = 0;       // above all revisions that the old cluster has handed out
  const mvcc::Store* settings = nullptr;  // the copy with the newest users and alarms
};

// Also gives the shards the items that they can take. FailedPrecondition: there is no such revision,
// and why.
Result<Cut> FindCut(const KeptRoot& root, std::span<const KeptShard> shards);

// Visits the shard's changes above the revision `after`, as far as it has them.
Status VisitChanges(const KeptShard& shard, int64_t after,
                    absl::FunctionRef<Status(const mvcc::Change&)> visit);

}  // namespace cairn::sharding::recovery
