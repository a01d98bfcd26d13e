// Tree: the rules by which requests change the nodes. It knows no log, connection or clock.
//
// A request begins with BeginRequest. Its operations change a draft. It ends with Abandon, or with
// calls of WriteSome until that returns false. Then it has taken one revision of the store.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/zookeeper/tree/caller.h"
#include "src/services/zookeeper/tree/changes.h"
#include "src/services/zookeeper/tree/draft.h"
#include "src/services/zookeeper/tree/operation.h"
#include "src/services/zookeeper/tree/quota.h"
#include "src/store/mvcc/store.h"

namespace cairn::zookeeper {

// The numbers of the whole tree. The owner makes them durable with each entry.
struct TreeTotals {
  int64_t zxid_base = 0;  // a zxid is this plus the store's revision
  int64_t nodes = 0;
  int64_t quota_nodes = 0;  // below /zookeeper/quota
  friend bool operator==(const TreeTotals&, const TreeTotals&) = default;
};

// The writer's identity, and the conditions of the write.
struct Author {
  const Caller& caller;
  int64_t session = 0;
  int64_t time_ms = 0;
  bool ttl_nodes = true;
  bool enforce_quota = false;
};

class Tree {
 public:
  // Both must outlive the tree.
  Tree(mvcc::Store& store, TreeTotals& totals) : store_(store), totals_(totals), draft_(txn_) {}

  // Begin it for each entry.
  RecordTxn& txn() { return txn_; }
  // The owner clears them after each entry.
  Changes& changes() { return changes_; }
  // The last path that was written in spite of its quota, or "".
  std::string TakeOverQuota() { return std::exchange(over_quota_, {}); }

  void BeginRequest();
  // The zxid that this request gets if it changes something.
  int64_t zxid() const { return zxid_; }
  // The zxid of the last change so far.
  int64_t last_zxid() { return totals_.zxid_base + txn_.raw().revision(); }
  void Abandon();
  bool WriteSome();

  // After an error, the request must be abandoned.
  Error Do(const Operation& operation, const Author& author);
  // The node that the last operation has created or changed.
  const Draft::Entry& subject() const { return *subject_; }
  bool Allows(std::string_view path, const Caller& caller, int32_t permission);

  // ---- What no client asks for
  void MakeFirstNodes();
  void SetConfig(std::string text, int64_t time_ms);
  void DeleteEphemeral(std::string_view path, int64_t session);
  // Deletes a container or TTL node, unless it has changed or has children.
  void Sweep(std::string_view path, int64_t mzxid, int64_t pzxid);

 private:
  using Entry = Draft::Entry;

  Error Create(const Operation& operation, const Author& author);
  Error Delete(const Operation& operation, const Author& author);
  Error SetData(const Operation& operation, const Author& author);
  Error SetAcl(const Operation& operation, const Author& author);
  Error Import(const Operation& operation);
  // Makes the operation's node the subject, and checks the permission and the version.
  Error Open(const Operation& operation, const Author& author, int32_t permission);
  bool MayImport(std::string_view path, const Caller& caller);
  bool Settle(std::string_view acl, const Caller& caller);
  void Remove(Entry& entry, Entry& parent);
  void MarkWritten(Entry& entry, int64_t time_ms);
  // Records a change for watches and quotas.
  Excess Note(EventType type, const Entry& entry, int64_t added_bytes = 0);
  Error Judge(Excess excess, const Author& author);

  mvcc::Store& store_;
  TreeTotals& totals_;
  RecordTxn txn_;
  Draft draft_;
  Changes changes_;
  std::string over_quota_;

  // Of the present request:
  int64_t zxid_ = 0;
  size_t settled_ = 0;    // changes before this one are in the totals
  size_t acl_bytes_ = 0;  // that it has made
  Entry* subject_ = nullptr;
  std::optional<QuotaCount> count_;
  std::string acl_, path_;  // members only to avoid allocations
};

}  // namespace cairn::zookeeper
