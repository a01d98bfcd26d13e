// GroupChecks: all checkers of logs and states, attached to the copies of one group. After each
// turn of a member, its copy is compared with what must hold.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/committed_log.h"
#include "sim/checkers/configurations.h"
#include "sim/checkers/election_safety.h"
#include "sim/checkers/history.h"
#include "sim/checkers/impaired.h"
#include "sim/checkers/leader_append_only.h"
#include "sim/checkers/leader_commit.h"
#include "sim/checkers/leader_knowledge.h"
#include "sim/checkers/log_matching.h"
#include "sim/checkers/promises.h"
#include "sim/checkers/reference.h"
#include "sim/checkers/replica_hashes.h"
#include "sim/checkers/violations.h"
#include "src/cluster/member/group_member.h"
#include "src/env/sim/process.h"

namespace cairn::sim {

class GroupChecks {
 public:
  // `machines`: the ids of all members that the run may have, by number.
  GroupChecks(Violations& violations, std::string store, std::vector<NodeId> machines,
              const raft::ConfState& first);
  GroupChecks(const GroupChecks&) = delete;
  GroupChecks& operator=(const GroupChecks&) = delete;

  void OnOpened(size_t i, member::GroupMember& member, wal::Wal& wal);
  // The copy is told to close. When it does, the writes that are under way now must be durable.
  void OnReopening(size_t i);
  void CheckWritesEnded(size_t i);
  // Also when its process has died.
  void OnClosed(size_t i);
  // The member is about to delete its copy, although the store goes on.
  void OnMovedAway(size_t i);
  // The member says this to another.
  void OnSent(size_t i, const raft::Message& m);
  void Observe(size_t i, env::sim::Process& process);

  // Gets each command when its entry is first seen in any log. May be null.
  using CommandObserver = std::function<void(std::string_view command)>;
  void SetCommandObserver(CommandObserver observer) { command_observer_ = std::move(observer); }

  // Null unless the copy is open.
  member::GroupMember* member(size_t i) const { return copies_[i].member; }
  // How often it has been opened.
  uint64_t life(size_t i) const { return copies_[i].life; }
  bool has_entries(size_t i) const { return !copies_[i].log.empty(); }
  // Reports name the store.
  Violations& violations() { return violations_; }
  const CommittedLog& committed() const { return committed_; }
  const raft::ConfState& committed_conf() const { return committed_conf_; }
  const ElectionSafety& elections() const { return elections_; }
  const ReplicaHashes& hashes() const { return hashes_; }
  // The commands of the committed log, in order.
  std::vector<Committed> CommittedCommands() const;
  // The copy is open, and its log is the committed one, all of it applied.
  bool CaughtUp(size_t i) const;
  // The copy must be open.
  std::string Describe(size_t i) const;

 private:
  struct Copy {
    member::GroupMember* member = nullptr;
    wal::Wal* wal = nullptr;
    uint64_t life = 0;
    bool fresh = false;  // not seen since it was opened
    // The entries whose data was lost, as known at the end of its last turn.
    std::vector<raft::EntryId> lost;
    bool has_lost = false;      // since it was opened
    bool doubtful = false;      // the log could not be read since `log` was updated
    std::vector<LogEntry> log;  // the harness's copy of the log
    // The first change of the copy that no view has shown yet.
    LogIndex dirty_from{UINT64_MAX};
    // The source of the last view. If it is unchanged, there is nothing to do.
    raft::NodeStatus status;
    uint64_t records = 0;
    LogIndex hashed;
    uint64_t syncs_needed = 0;  // of the log, before it may close
  };

  size_t NumberOf(NodeId id) const;
  // Updates the copy of the log with what is durable. Nobody else may rely on the rest, and the log
  // may not hold it yet. Returns the first index that changed, or nothing if the log cannot be
  // read.
  std::optional<LogIndex> Mirror(Copy& copy, const raft::NodeStatus& status);
  void NoteCommitted(env::Time now);
  void CheckState(size_t i, Copy& copy);
  void CheckVersions(size_t i);
  void CheckKnowledge(const NodeView& view, const raft::NodeStatus& status);
  void CheckMajority(const NodeView& view, const raft::NodeStatus& status);
  Impairment ImpairmentOf(size_t i) const;

  const std::string store_;
  const std::vector<NodeId> machines_;
  Violations violations_;
  ElectionSafety elections_{violations_};
  LeaderAppendOnly append_only_{violations_};
  LeaderCommit leader_commit_{violations_};
  LeaderKnowledge leader_knowledge_{violations_};
  LogMatching matching_{violations_};
  CommittedLog committed_{violations_};
  Promises promises_{violations_};
  ImpairedPromises impaired_{violations_};
  ReplicaHashes hashes_{violations_};
  Configurations configurations_;
  std::vector<Copy> copies_;
  CommandObserver command_observer_;
  // Of all entries seen in any log.
  std::map<raft::EntryId, std::vector<std::string>> commands_;
  std::map<raft::EntryId, raft::ConfState> confs_;
  // When each entry of committed_.entries() was first seen as committed.
  std::vector<int64_t> committed_at_;
  raft::ConfState committed_conf_;
};

}  // namespace cairn::sim
