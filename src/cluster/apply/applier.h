// Applier: the state machine of a group, as its replica sees it. It begins and ends each entry, and
// leaves the meaning of the command to a KindApplier.
//
// It is deterministic: the effect of an entry depends only on the entries before it. The answer is
// written only on the member where a client waits for it.
//
// A command that may change many keys is done in slices. Their size is counted in keys, not in
// time. Apply does the first slice. The rest (LongWork) stays in the Context, and each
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

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/apply/context.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/apply/stats.h"
#include "src/cluster/membership/cluster.h"
#include "src/env/executor.h"
#include "src/raft/types.h"
#include "src/replication/replica/state_machine.h"
#include "src/store/mvcc/store.h"

namespace cairn::alarm {
class Alarms;
}
namespace cairn::auth {
class Directory;
}

namespace cairn::apply {

class Applier final : public replica::StateMachine {
 public:
  using FailureObserver = absl::AnyInvocable<void(const Status&)>;
  // Takes about 200 us.
  static constexpr size_t kSliceKeys = 256;

  // Everything passed here must outlive the applier.
  Applier(mvcc::Store& store, membership::Cluster& cluster, KindApplier& kind, NodeId self,
          size_t slice_keys = kSliceKeys, GroupId group = kFirstGroup);

  // The observer runs once, inside Apply, for one of two reasons. Either the store could not be
  // read (with its status), or the cluster moves to a version that this program does not support.
  // The owner must then stop the replica. From then on nothing is applied, answered or flushed. The
  // entry's transaction stays open for ever, so its changes can reach neither the files nor a later
  // transaction.
  void SetFailureObserver(FailureObserver observer) { failure_observer_ = std::move(observer); }
  // For a machine that does not apply command::Kind::kClusterUsers itself.
  void KeepUsersIn(auth::Directory* directory) { directory_ = directory; }
  // For a machine that does not enforce the alarm FENCED itself.
  void FenceBy(const alarm::Alarms* alarms) { alarms_ = alarms; }

  Reply Apply(raft::EntryId id, std::string_view command, bool reply_wanted) override;
  Reply Continue() override;
  Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                std::string_view command, bool reply_wanted) override;
  // Runs `work` now. If an entry is being applied in several calls, runs it right after that entry,
  // because nobody may see a half-applied entry. If the replica stops within the entry, `work`
  // never runs.
  void BetweenEntries(env::Task work);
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
  bool MayBatch(std::string_view command) const override;
  void BeginBatch() override;
  void EndBatch(raft::EntryId id) override;
  raft::EntryId applied() const override { return store_.applied(); }
  raft::EntryId durable() const override { return store_.durable(); }
  void Flush() override {
    if (failed_.ok()) store_.Flush();
  }
  bool overloaded() const override { return store_.overloaded(); }
  uint64_t snapshot_bytes() const override { return store_.stats().files_bytes; }

  const Stats& stats() const { return stats_; }

 private:
  void RemoveDeparted(const raft::ConfState& now);
  Result<std::string> SkipTokens(std::string_view body);
  // Ends the entry, unless it has unfinished work.
  Reply End(Result<std::string> reply);
  void AfterEntry();

  mvcc::Store& store_;
  membership::Cluster& cluster_;
  KindApplier& kind_;
  auth::Directory* directory_ = nullptr;
  const alarm::Alarms* alarms_ = nullptr;
  const NodeId self_;
  const size_t slice_keys_;
  const bool first_group_;
  size_t answer_bytes_ = kMaxAnswerBytes;
  std::optional<Context> context_;  // of the current or the last entry
  bool busy_ = false;               // an entry is unfinished: Continue must be called
  bool in_batch_ = false;
  bool skip_due_;  // the store has mvcc::kSkipDueRecord
  std::vector<env::Task> between_entries_;
  uint64_t tell_beyond_ = UINT64_MAX;
  env::Task growth_observer_;
  FailureObserver failure_observer_;
  Status failed_;
  Stats stats_;
};

}  // namespace cairn::apply
