// Cluster: the members of a run, with the real product code, each on a simulated host. Each of
// their groups has GroupChecks attached.
#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/excuses.h"
#include "sim/group_checks.h"
#include "sim/invariants.h"
#include "sim/lossy_link.h"
#include "sim/options.h"
#include "src/cluster/member/host.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/http/loops/loop_server.h"
#include "src/program/server/first_start.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::sim {

class Cluster {
 public:
  Cluster(env::sim::World& world, const RunOptions& options, Violations& violations);
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;
  ~Cluster();

  // A workload's hooks for each member. Each may be empty. Set it before the first start.
  struct Extension {
    std::function<void(size_t i, member::MemberOptions&)> adjust = {};
    // The result is destroyed right before the Host.
    std::function<std::shared_ptr<void>(size_t i, env::sim::Process&, member::Host&)> attach = {};
  };
  void SetExtension(Extension extension) { extension_ = std::move(extension); }
  // For `attach`: the member's port for etcd's clients, which does not listen yet. Keep it until the process dies.
  std::unique_ptr<http::Server> NewClientPort(env::sim::Process& process,
                                              std::string_view site_field = router::kStoreField);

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
  size_t NumberOf(NodeId id) const;
  std::string url(size_t i) const;
  // According to the member that has applied most.
  bool IsMember(size_t i);
  // The voters, according to the member that has applied most.
  std::vector<size_t> Voters();
  // Picks a machine in use. Prefers one whose member has not ended for good, and has this group.
  size_t AnyMember(Random& random, GroupId group = kFirstGroup) const;
  // Checks that the Raft configuration and the member records agree on all members.
  void CheckMembers();
  env::sim::Host& host(size_t i) { return *nodes_[i]->host; }
  // Null while the member is down or still opening.
  member::Host* process(size_t i) { return nodes_[i]->process.get(); }
  // Null also while that group is closed.
  member::GroupMember* member(size_t i) { return nodes_[i]->member; }
  member::GroupMember* member(size_t i, GroupId group) const;
  // The loop that this member has for the group. Null while the member is down.
  env::sim::Process* LoopOf(size_t i, GroupId group = kFirstGroup);
  // Runs `task` on that loop, unless the member is down. `copy` is null if the group is not open there.
  using CopyTask = absl::AnyInvocable<void(env::sim::Process& loop, member::GroupMember* copy)>;
  bool Post(size_t i, GroupId group, CopyTask task);
  // The group must have been open on some member, or have been named to ChecksOf.
  GroupChecks& checks(GroupId group) { return groups_.at(group); }
  GroupChecks& ChecksOf(const placement::StoreRecord& store);

  // Starts a member that is down.
  void Start(size_t i);
  // A group closes and opens again after this many turns and jobs of its process.
  struct Reopening {
    GroupId group;
    uint64_t after = 0;
    bool busy = false;  // only those count after which the group has work under way
  };
  void ReopenSoon(size_t i, Reopening reopening) { nodes_[i]->reopening = reopening; }
  void CancelReopenings();
  // The member's disk failed, so it cannot continue and must be restarted.
  bool Stopped(size_t i);
  // The disk is known to be faulty. Until it is healed, it is not a violation if the member stops
  // or fails to open.
  void SetDiskTrouble(size_t i, bool on) {
    nodes_[i]->disk_trouble = on;
    if (!on) excuses_.OnDiskSound(i, world_.now());
  }
  bool disk_trouble(size_t i) const { return nodes_[i]->disk_trouble; }

  // The member is damaged until it is seen running with everything intact.
  void SetHurt(size_t i);
  // Damage in a table shows only when it is read. So it also counts while the member has that file.
  void NoteDamagedFile(size_t i, const std::string& path);
  bool was_damaged(size_t i) const { return nodes_[i]->was_damaged; }
  // Whether the other members are intact and form a majority without this one. Otherwise the
  // cluster may not recover: see docs/internals/snapshots.md#damage. With a service, every store
  // counts. Runs of keys count only the first group, so they also test the loss of a store.
  bool OthersWhole(size_t i) const;
  // Empties the disk of a member that is down. Returns false if that is not allowed now, because
  // the others must be able to tell that it has run before (docs/internals/snapshots.md,
  // "Everything lost").
  bool LoseAll(size_t i);
  size_t repairs() const { return repairs_; }  // repairs of damage that was noticed

  LinkFaults& link_faults() { return link_faults_; }
  Excuses& excuses() { return excuses_; }
  const Invariants& invariants() const { return invariants_; }

  // The leader that most members with the highest term follow. Nothing if there is none.
  std::optional<size_t> Leader();
  // Every member is running and has applied everything that is committed.
  bool CaughtUp();
  // No member needs a snapshot.
  bool NoSnapshots();
  // The commands of the committed log, in order.
  std::vector<Committed> CommittedCommands(GroupId group = kFirstGroup) const;
  // The revision of the member that has applied most. At least one must be running.
  int64_t revision() { return Furthest()->store().revision(); }
  // No member has a lease.
  bool NoLeases();
  // Every member knows that the highest version supported by all is agreed on.
  bool AgreedOnVersion();

  // The agreed version, according to the first running member.
  version::Version version();
  const CommittedLog& committed() const { return first_->committed(); }
  const ElectionSafety& elections() const { return first_->elections(); }
  const ReplicaHashes& hashes() const { return first_->hashes(); }
  std::string Describe();

 private:
  struct Node final : member::GroupObserver {
    void OnOpened(member::StoreCopy& group) override {
      cluster->OnOpened(host->index(), member::GroupMember::Of(group));
    }
    void OnClosing(member::StoreCopy& group) override {
      cluster->OnClosing(host->index(), member::GroupMember::Of(group));
    }

    Cluster* cluster = nullptr;
    env::sim::Host* host = nullptr;
    NodeId id;
    std::unique_ptr<server::FirstStart> first_start;  // while it asks the other members
    std::unique_ptr<member::Host> process;
    member::GroupMember* member = nullptr;  // the process's first group
    std::vector<GroupChecks*> open;         // of all its groups
    std::shared_ptr<void> attached;
    http::LoopServer* loop_server = nullptr;  // the port, if that has connection loops
    // What users call, in runs that have them.
    std::unique_ptr<http::Server> http;
    std::unique_ptr<router::EtcdFrontEnd> api;
    uint64_t life = 0;
    bool disk_trouble = false;
    // From this life on, it supports the next version.
    uint64_t upgraded_in_life = UINT64_MAX;
    bool gone = false;
    // Damaged by the nemesis, or according to the member itself, until it is intact.
    bool hurt = false;
    std::set<std::pair<std::string, uint64_t>> damaged_tables;  // names and sizes
    bool has_data = false;                                      // its data says which member it is
    bool lost_all = false;                                      // at some time in the past
    bool had_log = false;
    bool alone = false;  // as it recorded itself
    bool repairing = false;
    bool was_damaged = false;  // by the nemesis, at some time
    std::optional<Reopening> reopening;
    uint64_t map_version = 0;      // the newest that it has had
    uint64_t members_version = 0;  // the version of the records last checked
  };

  // The running member that has applied most. Null if none is running.
  member::GroupMember* Furthest();
  bool AllCopiesWhole(const Node& node) const;
  bool CanFindOut(size_t i);
  void Open(size_t i, env::sim::Process& process);
  bool AsksFirst(size_t i) const;
  void AskOthers(size_t i, env::sim::Process& process);
  void OpenMember(size_t i, env::sim::Process& process);
  Status ServeUsers(size_t i, env::sim::Process& process);
  void Fail(size_t i, env::sim::Process& process, const Status& why);
  void Restart(size_t i, env::sim::Process& process);
  member::MemberOptions OptionsOf(size_t i, env::sim::Process& process);
  void Observe(env::sim::Host& host);
  void ObserveRepair(Node& node);
  void OnOpened(size_t i, member::GroupMember& group);
  void OnClosing(size_t i, member::GroupMember& group);
  void MaybeReopen(size_t i);
  version::Range Speaks(size_t i) const;
  void NoteRemoved(Node& node);

  env::sim::World& world_;
  const RunOptions& options_;
  LinkFaults link_faults_;
  Violations& violations_;
  // Two cuts or pauses in a row, and the longest stall of a disk.
  Excuses excuses_{2 * options_.fault_length_max + 6 * options_.election};
  Invariants invariants_{violations_};
  Extension extension_;
  std::map<GroupId, GroupChecks> groups_;
  GroupChecks* first_ = nullptr;
  ClusterId cluster_id_;
  std::vector<membership::Member> members_;  // the initial ones
  std::set<NodeId> removed_;                 // as far as any member has applied the log
  std::vector<std::unique_ptr<Node>> nodes_;
  // The newest version that members support until they are upgraded.
  version::Version began_with_ = version::kSeventh;
  bool born_ = false;  // a member has been seen to serve
  size_t repairs_ = 0;
};

}  // namespace cairn::sim
