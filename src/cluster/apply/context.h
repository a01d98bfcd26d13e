// Context: what the code of a command gets while its entry is applied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/apply/stats.h"
#include "src/raft/types.h"
#include "src/replication/replica/state_machine.h"
#include "src/store/mvcc/store.h"

namespace cairn::apply {

// The maximum size of an answer that is made in one step. A client that exceeds it must ask for
// less at a time.
inline constexpr size_t kMaxAnswerBytes = 256u << 20;

class Context;

// A command that is done in slices.
class LongWork {
 public:
  virtual ~LongWork() = default;
  // Does one slice. Returns nothing while there is more to do.
  virtual replica::StateMachine::Reply Go(Context& context) = 0;
};

// The state of one entry while it is being applied.
class Context {
 public:
  Context(mvcc::Store& store, raft::EntryId entry, ClusterId cluster_id, NodeId member, bool wanted,
          size_t slice, size_t answer, Stats& totals)
      : cluster(cluster_id),
        self(member),
        reply_wanted(wanted),
        slice_keys(slice),
        answer_bytes(answer),
        stats(totals),
        store_(store),
        entry_(entry) {}

  // A reply may name the cluster and this member. The effect of an entry must not depend on them.
  const ClusterId cluster;
  const NodeId self;
  bool reply_wanted;          // an applier that stores the reply sets it on all members
  const size_t slice_keys;    // how many keys to change in a slice, roughly
  const size_t answer_bytes;  // maximum size of the reply
  Stats& stats;
  // The unfinished part of the command, set when its applier returns. The applier's result is then
  // ignored.
  std::unique_ptr<LongWork> rest;
  const raft::ConfState* conf = nullptr;  // the new configuration, if the entry changes it
  // Set by an applier when the store fails. The entry then counts as neither applied nor refused.
  Status store_failure;
  // Set by an applier if this program must stop before the entry. Says why.
  Status halt;

  // The entry's transaction. The first call starts it, and the Applier ends it.
  mvcc::WriteTxn& txn() {
    if (txn_ == nullptr) txn_ = &store_.Begin(entry_);
    return *txn_;
  }
  bool begun() const { return txn_ != nullptr; }
  raft::EntryId entry() const { return entry_; }
  // Does the first slice. Any unfinished work is stored in `rest`.
  Result<std::string> Do(std::unique_ptr<LongWork> work) {
    replica::StateMachine::Reply reply = work->Go(*this);
    if (reply.has_value()) return *std::move(reply);
    rest = std::move(work);
    return std::string();
  }
  // The store as it was before this entry.
  mvcc::Store& store() { return store_; }
  // The revision for an answer that is given now.
  int64_t revision() const { return txn_ != nullptr ? txn_->revision() : store_.revision(); }

 private:
  mvcc::Store& store_;
  raft::EntryId entry_;
  mvcc::WriteTxn* txn_ = nullptr;
};

}  // namespace cairn::apply
