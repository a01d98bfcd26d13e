// Cluster: the members of a run, with the real product code, each on a simulated host. All checkers
// of logs and states are attached. After each turn of a member, its state is compared with what
// must hold.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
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
#include "sim/lossy_link.h"
#include "sim/options.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/http/server.h"
#include "src/member/host.h"
#include "src/server/etcd_front_end.h"
#include "src/server/first_start.h"

namespace cairn::sim {

class Cluster {
 public:
  Cluster(env::sim::World& world, const RunOptions& options, Violations& violations);
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;
  ~Cluster();

  // The number of machines, including those of members to be added and of removed members.
  size_t size() const { return nodes_.size(); }
  // It has been started at some time.
  bool used(size_t i) const { return nodes_[i]->life > 0; }
  // Its member found out that it was removed, and ended for good.
  bool gone(size_t i) const { return nodes_[i]->gone; }
  // It was removed, as far as any member has applied the log.
  bool removed(size_t i) const { return removed_.contains(id(i)); }
  // Ends removed members that know no one left who could tell them of their removal.
  void EndWhoCannotKnow();
  NodeId id(size_t i) const { return nodes_[i]->id; }
  std::string url(size_t i) const;
  // According to the member that has applied most.
  bool IsMember(size_t i);
  // The voters, according to the member that has applied most.
  std::vector<size_t> Voters();
  // Picks a machine in use. Prefers one whose member has not ended for good.
  size_t AnyMember(Random& random) const;
  // Checks that the Raft configuration and the member records agree on all members.
  void CheckMembers();
  env::sim::Host& host(size_t i) { return *nodes_[i]->host; }
  // Null while the member is down or still opening.
  member::GroupMember* member(size_t i) { return nodes_[i]->member; }

  // Starts a member that is down.
  void Start(size_t i);
  // The member's disk failed, so it cannot continue and must be restarted.
  bool Stopped(size_t i);
  // The disk is known to be faulty. Until it is healed, it is not a violation if the member stops
  // or fails to open.
  void SetDiskTrouble(size_t i, bool on) { nodes_[i]->disk_trouble = on; }
  bool disk_trouble(size_t i) const { return nodes_[i]->disk_trouble; }

  // The member is damaged until it is seen running with everything intact.
  void SetHurt(size_t i) { nodes_[i]->hurt = true; }
  // Whether the other members are intact and form a majority without this one. Otherwise the
  // cluster may not recover: see docs/damage.md.
  bool OthersWhole(size_t i) const;
  // Empties the disk of a member that is down. Returns false if that is not allowed now, because
  // the others must be able to tell that it has run before (docs/damage.md, "Everything lost").
  bool LoseAll(size_t i);
  size_t repairs() const { return repairs_; }  // repairs of damage that was noticed

  LinkFaults& link_faults() { return link_faults_; }

  // The leader that most members with the highest term follow. Nothing if there is none.
  std::optional<size_t> Leader();
  // Every member is running and has applied everything that is committed.
  bool CaughtUp();
  // No member needs a snapshot.
  bool NoSnapshots();
  // The commands of the committed log, in order.
  std::vector<Committed> CommittedCommands() const;
  // The revision of the member that has applied most. At least one must be running.
  int64_t revision() { return Furthest()->store().revision(); }
  // No member has a lease.
  bool NoLeases();
  // Every member knows that the highest version supported by all is agreed on.
  bool AgreedOnVersion();

  // The agreed version, according to the first running member.
  version::Version version();
  const CommittedLog& committed() const { return committed_; }
  const ElectionSafety& elections() const { return elections_; }
  const ReplicaHashes& hashes() const { return hashes_; }
  std::string Describe();

 private:
  struct Node {
    env::sim::Host* host = nullptr;
    NodeId id;
    std::unique_ptr<server::FirstStart> first_start;  // while it asks the other members
    std::unique_ptr<member::Host> process;
    member::GroupMember* member = nullptr;  // the process's
    // What users call, in runs that have them.
    std::unique_ptr<http::Server> http;
    std::unique_ptr<server::EtcdFrontEnd> api;
    uint64_t life = 0;
    bool fresh = false;  // not seen since its last start
    bool disk_trouble = false;
    // From this life on, it supports the next version.
    uint64_t upgraded_in_life = UINT64_MAX;
    bool gone = false;
    // Damaged by the nemesis, or according to the member itself, until it is intact.
    bool hurt = false;
    bool has_data = false;  // its data says which member it is
    bool lost_all = false;  // at some time in the past
    bool had_log = false;
    bool alone = false;  // as it recorded itself
    bool repairing = false;
    // The entries whose data was lost, as known at the end of its last turn.
    std::vector<raft::EntryId> lost;
    bool has_lost = false;      // since its last start
    bool doubtful = false;      // the log could not be read since `log` was updated
    std::vector<LogEntry> log;  // the harness's copy of the log
    // The first change of the copy that no view has shown yet.
    LogIndex dirty_from{UINT64_MAX};
    // The source of the last view. If it is unchanged, there is nothing to do.
    raft::NodeStatus status;
    uint64_t records = 0;
    LogIndex hashed;
    uint64_t members_version = 0;  // the version of the records last checked
  };

  // The running member that has applied most. Null if none is running.
  member::GroupMember* Furthest();
  size_t NumberOf(NodeId id) const;
  bool CanFindOut(size_t i);
  void Open(size_t i, env::sim::Process& process);
  bool AsksFirst(size_t i) const;
  void AskOthers(size_t i, env::sim::Process& process);
  void OpenMember(size_t i, env::sim::Process& process);
  Status ServeUsers(size_t i, env::sim::Process& process);
  void Fail(size_t i, env::sim::Process& process, const Status& why);
  member::MemberOptions OptionsOf(size_t i, env::sim::Process& process);
  void Observe(env::sim::Host& host);
  void ObserveRepair(Node& node);
  // Updates the copy of the log with what is durable. Nobody else may rely on the rest, and the log
  // may not hold it yet. Returns the first index that changed, or nothing if the log cannot be
  // read.
  std::optional<LogIndex> Mirror(Node& node, const raft::NodeStatus& status);
  void CheckState(size_t i, Node& node);
  void CheckVersions(size_t i);
  version::Range Speaks(size_t i) const;
  void NoteRemoved(Node& node);
  void CheckKnowledge(const NodeView& view, const raft::NodeStatus& status);
  void CheckMajority(const NodeView& view, const raft::NodeStatus& status);
  Impairment ImpairmentOf(size_t i) const;

  env::sim::World& world_;
  const RunOptions& options_;
  LinkFaults link_faults_;
  Violations& violations_;
  ElectionSafety elections_{violations_};
  LeaderAppendOnly append_only_{violations_};
  LeaderCommit leader_commit_{violations_};
  LeaderKnowledge leader_knowledge_{violations_};
  LogMatching matching_{violations_};
  CommittedLog committed_{violations_};
  Promises promises_{violations_};
  ImpairedPromises impaired_{violations_};
  std::optional<Configurations> configurations_;  // set once the initial members are known
  ReplicaHashes hashes_{violations_};
  Listeners listeners_;
  ClusterId cluster_id_;
  std::vector<membership::Member> members_;  // the initial ones
  std::set<NodeId> removed_;                 // as far as any member has applied the log
  std::vector<std::unique_ptr<Node>> nodes_;
  // The newest version that members support until they are upgraded.
  version::Version began_with_ = version::kManyGroups;
  size_t repairs_ = 0;
  std::map<raft::EntryId, std::string> commands_;  // the commands of all entries seen in any log
  // When each entry of committed_.entries() was first seen as committed.
  std::vector<int64_t> committed_at_;
};

}  // namespace cairn::sim
