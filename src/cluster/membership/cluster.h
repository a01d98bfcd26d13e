// Cluster: the list of members. Every member starts with the same first configuration, from which
// the cluster's id is computed. Later changes come from the log and are records in the store, next
// to the keys:
//
//     "member/" and the id    the member as it is now; replaces its first configuration
//     "removed/" and the id   the member was removed; its id is never used again
//
// There is no second copy: each question reads the store's records, which are in memory.
//
// Use on the executor's thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/types.h"
#include "src/cluster/membership/member.h"
#include "src/store/mvcc/store.h"

namespace cairn::membership {

class Cluster {
 public:
  // `store` must outlive the cluster. The names in `first` are hidden until the members publish
  // them.
  Cluster(ClusterId id, const mvcc::Store& store, std::vector<Member> first);

  ClusterId id() const { return id_; }
  // Sorted by id.
  std::vector<Member> Members() const;
  std::optional<Member> Find(NodeId id) const;
  // Whether this was a member once and has been removed.
  bool Removed(NodeId id) const;
  // The members of the first configuration, without names.
  std::vector<Member> FirstMembers() const;

  // Both write the member's record in an entry's transaction.
  void Save(mvcc::WriteTxn& txn, const Member& member);
  void Remove(mvcc::WriteTxn& txn, NodeId id);

  // For a group other than the first, whose store has no such records: these are its members now.
  void Assign(const std::vector<Member>& members);

  // Increases with every change since the process started, so that callers can cache what they read
  // here.
  uint64_t version() const { return version_; }
  // Runs inside Save and Remove, before the transaction ends. The observer should only note that
  // something has changed.
  void SetObserver(std::function<void()> observer) { observer_ = std::move(observer); }
  // Runs the observer. The entry that raises the format version calls this too.
  void Changed();

 private:
  const ClusterId id_;
  std::map<NodeId, Member> first_;
  const mvcc::Store& store_;
  uint64_t version_ = 1;
  std::function<void()> observer_;
};

}  // namespace cairn::membership
