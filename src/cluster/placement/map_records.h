// MapRecords: the map of stores as system records of the first group, and what commands do to it.
// The effect of a command depends on the log alone.
#pragma once

#include <cstdint>

#include "src/cluster/membership/cluster.h"
#include "src/cluster/placement/map_commands.h"
#include "src/cluster/placement/store_map.h"
#include "src/store/mvcc/store.h"

namespace cairn::placement {

class MapRecords {
 public:
  explicit MapRecords(const mvcc::Store& store) : store_(store) {}

  // As StoreMap::version, without reading the stores.
  uint64_t version() const { return ReadHead().version(); }
  StoreMap Read() const;

  // Returns the store's record as the command left it. After an error nothing has changed.
  Result<StoreRecord> Apply(const MapCommand& command, const membership::Cluster& cluster,
                            mvcc::WriteTxn& txn) const;

 private:
  StoreMap ReadHead() const;  // a map without its stores
  // Writes one record as the map's next version.
  void Save(const StoreRecord& record, mvcc::WriteTxn& txn) const;
  void Erase(const StoreRecord& record, mvcc::WriteTxn& txn) const;
  void CountChange(GroupId group, mvcc::WriteTxn& txn) const;
  Result<StoreRecord> After(const Create& create, const membership::Cluster& cluster) const;
  static Result<StoreRecord> After(const Replace&, const membership::Cluster&) {
    return StoreRecord();
  }
  template <class Change>
  Result<StoreRecord> After(const Change& change, const membership::Cluster& cluster) const;

  const mvcc::Store& store_;
};

}  // namespace cairn::placement
