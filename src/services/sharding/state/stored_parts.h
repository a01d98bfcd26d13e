// StoredParts: the parts that a shard has prepared and not ended yet, and the keys that they hold.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/footprint.h"
#include "src/store/mvcc/store.h"

namespace cairn::sharding {

class StoredParts {
 public:
  Status Load(mvcc::Store& store);

  size_t size() const { return parts_.size(); }
  // These two as in ShardMachine.
  int64_t oldest() const { return by_revision_.empty() ? 0 : by_revision_.begin()->first; }
  Refusal Obstacle(const Footprint& command) const;
  // The PrepareCommand of a part, until it is erased. Empty: there is none.
  std::string_view Find(const TryId& id) const;

  // `prepare` must have a footprint, and an id that no stored part has.
  void Add(mvcc::WriteTxn& txn, int64_t revision, std::string_view prepare);
  void Erase(mvcc::WriteTxn& txn, const TryId& id);
  void EraseBelow(mvcc::WriteTxn& txn, int64_t revision);

 private:
  struct Part {
    int64_t prepared = 0;
    std::string command;
    Footprint footprint;  // refers to `command`
  };
  using Holders = absl::btree_multimap<std::string_view, const Part*>;

  // False: the command is no prepare.
  bool Keep(int64_t revision, std::string_view prepare);
  // Visits the part's single keys and its request id. False: it also holds a range.
  bool VisitKeys(const Part& part, absl::FunctionRef<void(Holders&, std::string_view)> visit);

  std::map<TryId, Part> parts_;
  absl::btree_map<int64_t, TryId> by_revision_;
  Holders compared_, written_, request_ids_;
  absl::btree_set<const Part*> with_ranges_;  // rare, so each of them is asked
};

}  // namespace cairn::sharding
