// Machine: what the replica applies entries to. It is the user's state and the roster, and becomes
// durable by snapshots, which a worker writes.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "src/env/executor.h"
#include "src/library/node/directory.h"
#include "src/library/node/user_state.h"
#include "src/replication/replica/state_machine.h"

namespace cairn::node {

class Machine final : public replica::StateMachine {
 public:
  struct Callbacks {
    std::function<void()> on_roster;
    std::function<void(const Status&)> on_failure;  // must stop the replica
  };

  // `user` holds at least `from`.
  Machine(env::Executor& executor, const Directory& directory, UserState& user,
          const LoadedSnapshot& from, uint64_t snapshot_after_bytes, Callbacks callbacks);
  // Waits until the snapshot that is being saved has noticed the end.
  ~Machine() override { ending_ = true; }

  Reply Apply(raft::EntryId id, std::string_view command, bool reply_wanted) override;
  Reply Continue() override;
  Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                std::string_view command, bool reply_wanted) override;
  void Skip(raft::EntryId id) override { Advance(id, 0); }
  raft::EntryId applied() const override { return applied_; }
  raft::EntryId durable() const override { return newest_.last; }
  // Takes a snapshot at the turn's end, unless one is being written.
  void Flush() override { take_.Request(); }
  uint64_t snapshot_bytes() const override { return newest_.bytes; }
  bool overloaded() const override { return false; }

  const Roster& roster() const { return roster_; }
  const SnapshotFile& newest() const { return newest_; }
  const raft::ConfState& newest_conf() const { return newest_conf_; }
  // Counts the snapshots that found the disk full, and has the last of those errors.
  uint64_t unsaved() const { return unsaved_; }
  const Status& why_unsaved() const { return why_unsaved_; }
  // Keeps this one file beside newer snapshots, because a node fetches it. Empty: none.
  void Keep(std::string name);

 private:
  void Advance(raft::EntryId id, size_t bytes);
  void Take();
  void OnSaved(const Result<SnapshotFile>& saved);
  void RemoveOldSnapshots();
  void Fail(const Status& why);

  const Directory& directory_;
  UserState& user_;
  const uint64_t snapshot_after_bytes_;
  const Callbacks callbacks_;

  raft::EntryId applied_;
  Roster roster_;
  bool failed_ = false;  // a command may be half applied

  SnapshotFile newest_;
  raft::ConfState newest_conf_;
  std::string kept_;
  uint64_t bytes_since_snapshot_ = 0;
  uint64_t unsaved_ = 0;
  Status why_unsaved_;
  std::optional<Image> saving_;  // the worker reads it, but the user's saver ends on this thread
  std::atomic<bool> ending_ = false;
  env::TurnTask take_;
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::node
