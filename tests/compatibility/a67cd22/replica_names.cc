// A program of the release a67cd22 that uses the replica, with a log and an executor of its own. It
// compiles with that release, and must compile and run with every later one. Never change it.
#include <memory>
#include <string_view>
#include <type_traits>
#include <vector>

#include "src/base/check.h"
#include "src/replica/replica.h"
#include "src/transport/introduction.h"
#include "src/transport/log_limit.h"

namespace cairn::released {

// These implement what that release required, and nothing more.
struct OwnExecutor : env::Executor {
  env::Time Now() const override;
  env::Time NowExact() const override;
  env::Time BootTime() const override;
  int64_t UnixNanos() const override;
  void Post(env::Task) override;
  void AtTurnEnd(env::Task) override;
  env::TimerId Schedule(env::Time, env::Task) override;
  bool Cancel(env::TimerId) override;
  std::unique_ptr<env::Worker> NewWorker(std::string_view, env::Priority) override;
  Random& random() override;
};

struct OwnLog : wal::Wal {
  std::vector<GroupId> Groups() const override;
  wal::GroupState Recovered(GroupId) const override;
  void Append(wal::Write, Done) override;
  size_t max_entry_bytes() const override;
  Result<std::vector<raft::Entry>> Read(GroupId, LogIndex, LogIndex, size_t) override;
  std::vector<raft::EntryId> Lost(GroupId) const override;
  bool Mend(GroupId, const raft::Entry&, Done) override;
  void Check(wal::CheckPlace, uint64_t, CheckDone) override;
  LogIndex DamagedUpTo(GroupId) const override;
  void Cut(GroupId, raft::EntryId) override;
  wal::Stats stats() const override;
  void SetSyncObserver(SyncObserver) override;
};

struct OwnTransport : transport::Transport {
  bool Send(NodeId, transport::Channel, transport::Frame) override;
  void Flush() override;
  void AddPeer(NodeId, std::vector<env::Address>) override;
  void UpdatePeer(NodeId, std::vector<env::Address>) override;
  void RemovePeer(NodeId) override;
  std::vector<transport::PeerStats> stats() const override;
  std::vector<env::Address> BoundTo() const override;
};

struct OwnReplica : replica::Replica {
  void Propose(std::string_view, env::Time, ProposeDone) override;
  void ProposeConfChange(std::string_view, env::Time, ProposeDone) override;
  void SetConfHandler(ConfHandler) override;
  Status UndoConfChange(std::string_view) override;
  std::vector<replica::UnappliedConf> UnappliedConfs() const override;
  void SetConfObserver(Observer) override;
  void ReadIndex(env::Time, ReadDone) override;
  void AskLeader(std::string_view, env::Time, QueryDone) override;
  void SetQueryHandler(QueryHandler) override;
  void SetQueryWitness(QueryWitness) override;
  void Campaign() override;
  void TransferLeadership(NodeId, TransferDone) override;
  void SetSnapshotHooks(replica::SnapshotHooks*) override;
  void OfferSnapshot(NodeId, const raft::Snapshot&) override;
  void SnapshotFailed(NodeId, LogIndex) override;
  void HoldLog(std::optional<LogIndex>) override;
  Status health() const override;
  void Stop(const Status&) override;
  raft::NodeStatus status() const override;
  NodeId leader() const override;
  Term term() const override;
  replica::Stats stats() const override;
  void SetObserver(Observer) override;
  void OnFrame(NodeId, uint8_t, SharedBytes) override;
  void OnPeerConnected(NodeId) override;
  void OnPeerDisconnected(NodeId, const Status&) override;
};

static_assert(!std::is_abstract_v<OwnExecutor> && !std::is_abstract_v<OwnLog> &&
              !std::is_abstract_v<OwnTransport> && !std::is_abstract_v<OwnReplica>);
static_assert(std::is_constructible_v<transport::Introduction, env::Env, std::vector<env::Address>,
                                      transport::Introduction::Done>);

void Listen(replica::Replica& replica) {
  replica.SetQueryWitness([](Term, std::string_view) {});
}

}  // namespace cairn::released

int main() {
  using cairn::kFirstGroup;
  using cairn::NodeId;
  namespace env = cairn::env;
  namespace replica = cairn::replica;
  namespace transport = cairn::transport;
  const replica::Options options{.self = NodeId(1),
                                 .group = kFirstGroup,
                                 .conf = {},
                                 .installed = {},
                                 .installed_known = {},
                                 .damage = {},
                                 .plea = 7,
                                 .readmitted = {},
                                 .promises_lost = {},
                                 .heartbeat_interval = env::milliseconds(5),
                                 .election_timeout = env::milliseconds(50),
                                 .ticks_per_heartbeat = 1,
                                 .pre_vote = true,
                                 .check_quorum = true,
                                 .election_delay = {},
                                 .leader_leases = true,
                                 .lease_drift_percent = 1,
                                 .disk_stall_after = env::seconds(1),
                                 .max_pending_commands = 1,
                                 .max_pending_bytes = 1,
                                 .max_log_ahead_bytes = 1,
                                 .flush_entries = 1,
                                 .least_log_behind_bytes = 1,
                                 .max_log_behind_bytes = 1,
                                 .max_entries_behind = 1,
                                 .least_cut_entries = 1,
                                 .raft = {}};
  CHECK(options.self == NodeId(1) && options.leader_leases && options.plea == 7);
  CHECK(transport::LogLimit().Allow(env::Time()).has_value());
  return 0;
}
