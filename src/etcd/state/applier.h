// Applier: the state machine of a group. It is a chain of small appliers on top of the
// store. Each applier handles its own kinds of command and passes on all others. The appliers that
// may refuse commands (alarms, permissions) come first.
//
// It is deterministic: the effect of an entry depends only on the entries before it. The answer is
// written only on the member where a client waits for it.
//
// A command that may change many keys is done in slices. Their size is counted in keys, not in
// time. Apply does the first slice. The rest (LongWork) stays in the ApplyContext, and each
// Continue does another slice.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/alarm/alarms.h"
#include "src/auth/directory.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/command/command.h"
#include "src/env/executor.h"
#include "src/etcd/state/answer.h"
#include "src/etcd/state/late_txn.h"
#include "src/etcd/state/operations.h"
#include "src/etcd/state/space_cost.h"
#include "src/lease/lessor.h"
#include "src/membership/cluster.h"
#include "src/mvcc/store.h"
#include "src/raft/types.h"
#include "src/replica/replica.h"
#include "src/version/versions.h"

namespace cairn::etcd {

// Totals since the process started.
struct ApplyStats {
  Operations operations;
  uint64_t refused = 0;  // commands that could not be done and changed nothing
  uint64_t leases_granted = 0;

  // How much all of these have added to the data, by the estimates of src/etcd/state/space_cost.h.
  uint64_t SpaceCost() const {
    return operations.puts * kKeyRecordCost + operations.put_bytes +
           leases_granted * kLeaseGrantCost;
  }
};

class ApplyContext;

// A command that is done in slices.
class LongWork {
 public:
  virtual ~LongWork() = default;
  // Does one slice. Returns nothing while there is more to do.
  virtual replica::StateMachine::Reply Go(ApplyContext& context) = 0;
};

// The state of one entry while it is being applied.
class ApplyContext {
 public:
  ApplyContext(mvcc::Store& store, raft::EntryId entry, const HeaderBase& base, bool wanted,
               size_t slice, size_t answer, ApplyStats& totals)
      : header(base),
        reply_wanted(wanted),
        slice_keys(slice),
        answer_bytes(answer),
        stats(totals),
        store_(store),
        entry_(entry) {}

  const HeaderBase header;
  const bool reply_wanted;
  const size_t slice_keys;    // how many keys to change in a slice, roughly
  const size_t answer_bytes;  // maximum size of the reply
  ApplyStats& stats;
  // The unfinished part of the command, set when its applier returns. The applier's result is then
  // ignored.
  std::unique_ptr<LongWork> rest;
  const raft::ConfState* conf = nullptr;  // the new configuration, if the entry changes it
  // The part of the answer that must still be made. The reply is then empty.
  std::unique_ptr<LateTxn> late;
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

class CommandApplier {
 public:
  virtual ~CommandApplier() = default;
  // Applies the command, or passes it on. After an error the command has changed nothing. The
  // exception is an error with outcome_unknown(): the command was applied, but its answer could not
  // be made.
  virtual Result<std::string> Apply(ApplyContext& context, command::Kind kind,
                                    std::string_view body) = 0;
};

// The state machine of a store of another kind than etcd (src/member/store_kind.h). It sees each
// command first, and leaves those that all groups have to `common`.
class KindApplier {
 public:
  virtual ~KindApplier() = default;
  // As CommandApplier::Apply.
  virtual Result<std::string> Apply(ApplyContext& context, command::Kind kind,
                                    std::string_view body, CommandApplier& common) = 0;
  // As StateMachine::Expect.
  virtual void Expect(command::Kind /*kind*/, std::string_view /*body*/) {}
  // The entry is applied and visible to readers. Its client has no reply yet.
  virtual void Committed() {}
};

class GuardApplier;

class Applier final : public replica::StateMachine {
 public:
  using FailureObserver = absl::AnyInvocable<void(const Status&)>;
  // Takes about 200 us.
  static constexpr size_t kSliceKeys = 256;

  // Everything passed here must outlive the applier. `lessor` must be loaded. `self` goes into the
  // headers of answers. Only the first group has commands for members, versions and the map.
  Applier(mvcc::Store& store, membership::Cluster& cluster, alarm::Alarms& alarms,
          auth::Directory& directory, lease::Lessor& lessor, version::Versions& versions,
          NodeId self, size_t slice_keys = kSliceKeys, GroupId group = kFirstGroup);
  ~Applier() override;

  // Call it before the first entry. `kind` must outlive the applier.
  void SetKind(KindApplier* kind) { kind_ = kind; }
  // Runs inside each entry that changes the map of stores. It should only note that.
  void SetMapObserver(env::Task observer) { map_observer_ = std::move(observer); }

  // The observer runs once, inside Apply, for one of two reasons. Either the store could not be
  // read (with its status), or the cluster moves to a version that this program does not support.
  // The owner must then stop the replica. From then on nothing is applied, answered or flushed. The
  // entry's transaction stays open for ever, so its changes can reach neither the files nor a later
  // transaction.
  void SetFailureObserver(FailureObserver observer) { failure_observer_ = std::move(observer); }

  Reply Apply(raft::EntryId id, std::string_view command, bool reply_wanted) override;
  Reply Continue() override;
  Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                std::string_view command, bool reply_wanted) override;
  // Runs `work` now. If an entry is being applied in several calls, runs it right after that entry,
  // because nobody may see a half-applied entry. If the replica stops within the entry, `work`
  // never runs.
  void BetweenEntries(env::Task work);
  // Returns null if the reply to the last entry is complete. Otherwise that reply was empty, and
  // TxnAnswer must make it from the returned value. It must be opened before a later entry is
  // applied.
  std::unique_ptr<LateTxn> TakeLate() { return std::move(context_->late); }
  // The maximum size of a reply with values. A command with a longer reply is done but gets no
  // answer. Each member may have its own limit, because the effect of an entry does not depend on
  // it.
  void SetMostAnswerBytes(size_t bytes) { answer_bytes_ = bytes; }
  // Runs `observer` once, right after the entry that raises SpaceCost by more than `cost` above its
  // present value. A later call replaces an earlier one.
  void TellOfGrowth(uint64_t cost, env::Task observer) {
    tell_beyond_ = stats_.SpaceCost() + cost;
    growth_observer_ = std::move(observer);
  }
  void Skip(raft::EntryId id) override;
  void Expect(std::string_view command) override;
  raft::EntryId applied() const override { return store_.applied(); }
  raft::EntryId durable() const override { return store_.durable(); }
  void Flush() override {
    if (failed_.ok()) store_.Flush();
  }
  bool overloaded() const override { return store_.overloaded(); }
  uint64_t snapshot_bytes() const override { return store_.stats().files_bytes; }

  const ApplyStats& stats() const { return stats_; }

 private:
  void RemoveWhoHasLeft(const raft::ConfState& now);
  // Ends the entry, unless it has unfinished work.
  Reply End(Result<std::string> reply);

  mvcc::Store& store_;
  membership::Cluster& cluster_;
  NodeId self_;
  const size_t slice_keys_;
  const bool first_group_;
  size_t answer_bytes_ = kMaxAnswerBytes;
  std::optional<ApplyContext> context_;  // of the current or the last entry
  bool busy_ = false;                    // an entry is unfinished: Continue must be called
  std::vector<env::Task> between_entries_;
  uint64_t tell_beyond_ = UINT64_MAX;
  env::Task growth_observer_;
  std::unique_ptr<GuardApplier> chain_;  // its first
  KindApplier* kind_ = nullptr;
  FailureObserver failure_observer_;
  env::Task map_observer_ = [] {};
  Status failed_;
  ApplyStats stats_;
};

}  // namespace cairn::etcd
