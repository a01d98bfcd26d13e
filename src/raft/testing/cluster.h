// Cluster: several RawNodes with a disk each and a network between them. The test decides every
// step: take a Ready, make a write durable, deliver a message, tick, crash. Scripts and random
// worlds build on it. An Oracle may watch it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/raft/raw_node.h"

namespace cairn::raft::testing {

// The contents of a log on disk.
struct Disk {
  HardState hard_state;
  EntryId base;
  std::vector<Entry> entries;  // after base

  void Write(const Persist& p);
  void Cut(LogIndex upto);
  LogIndex last_index() const { return base.index + entries.size(); }
  LogShape Shape() const;
  bool Holds(EntryId id) const;
  const Entry& At(LogIndex index) const { return entries[index.value - base.index.value - 1]; }
};

struct Node {
  NodeId id;
  bool witness = false;
  std::unique_ptr<RawNode> raw;  // null while the node is down
  Disk disk;                     // what is durable
  Disk written;                  // the disk after all pending writes
  // Not 0: the node lost its disk and was not readmitted since. `forgotten` is what the disk held,
  // because other nodes may still rely on it.
  uint64_t rejoin_nonce = 0;
  Disk forgotten;
  std::deque<Persist> pending;
  std::deque<LogRead> log_reads;
  std::deque<NodeId> snapshot_requests;  // peers that need a snapshot from this node
  std::optional<SnapshotFetch> fetch;    // from another node
  // The state machine: the applied entries from index 1 on, and how many of them survive a crash.
  std::vector<Entry> applied;
  LogIndex applied_durable;
  std::vector<ReadState> reads;  // answered
  std::vector<ReadId> dropped_reads;
  uint64_t lives = 0;
  uint64_t clock = 0;  // the last lease clock value passed to it
};

class Watcher {
 public:
  virtual ~Watcher() = default;
  // After each step that touched `node`.
  virtual void OnStep(const Node& node) = 0;
  virtual void OnApplied(const Node& node, const Entry& entry) = 0;
  // A snapshot replaced the node's state machine.
  virtual void OnInstalled(const Node& node) = 0;
  virtual void OnReadAsked(ReadId id) = 0;
  virtual void OnReadAnswered(const Node& node, const ReadState& read) = 0;
};

class Cluster {
 public:
  // `config` applies to every node, except for the id. Start nodes with Start.
  Cluster(Config config, ConfState conf) : config_(config), conf_(std::move(conf)) {}

  Config& config() { return config_; }
  // Gives this node its own configuration from its next start on.
  void Configure(NodeId id, const Config& config) { own_configs_.insert_or_assign(id, config); }
  void set_watcher(Watcher* watcher) { watcher_ = watcher; }
  // Receives a description of every message sent and every role change.
  void set_trace(std::function<void(const std::string&)> trace) { trace_ = std::move(trace); }

  // Creates a node from the contents of its disk and state machine, and starts it. A node that is
  // not in the first configuration starts without one.
  void Add(NodeId id, Disk disk, LogIndex applied, bool witness = false);
  Node& node(NodeId id);
  Node* Find(NodeId id);  // null if it was never started
  std::vector<Node>& nodes() { return nodes_; }
  bool up(NodeId id) { return node(id).raw != nullptr; }
  // The leader of the highest term, or kNobody.
  NodeId leader();

  // ---- Single steps. Those that return bool tell whether there was anything to do ----
  bool TakeReady(NodeId id);
  bool CompleteWrite(NodeId id);
  bool AnswerLogRead(NodeId id);
  void Step(NodeId id, Event event);
  Result<EntryId> Propose(NodeId id, SharedBytes data);
  Result<EntryId> ChangeConf(NodeId id, const ConfProposal& proposal);
  Result<EntryId> UndoConf(NodeId id);
  void Read(NodeId id, ReadId read);
  // Delivers message number `i`. The message is lost if the receiver is down or the link is cut.
  void Deliver(size_t i);
  // Makes everything durable that the state machine has applied.
  void Flush(NodeId id);
  void Compact(NodeId id, LogIndex upto);
  // Answers the oldest snapshot request with a snapshot of the durably applied state.
  bool OfferSnapshot(NodeId id);
  // Ends the snapshot fetch of `id`, with success or failure. It fails, for example, if the source
  // is down.
  bool FinishFetch(NodeId id, bool ok);
  // The first `writes_kept` pending writes reach the disk. The others are lost.
  void Crash(NodeId id, size_t writes_kept);
  void Restart(NodeId id);
  // A node that is down loses all its data.
  void Forget(NodeId id);

  // ---- Network: messages in flight, in the order of sending ----
  std::deque<Message>& network() { return network_; }
  void Cut(NodeId from, NodeId to) { cut_.insert({from, to}); }
  void Heal() { cut_.clear(); }
  bool IsCut(NodeId from, NodeId to) const { return cut_.contains({from, to}); }

  // ---- To a fixed point ----
  // Run does not complete writes on these disks.
  std::set<NodeId>& held_disks() { return held_disks_; }
  // Run neither takes nor fetches snapshots.
  void hold_snapshots(bool hold) { held_snapshots_ = hold; }
  // Takes Readys, completes writes, answers log reads and delivers messages in order, until nothing
  // is left to do.
  void Run();

 private:
  void StartRaw(Node& n);
  // The configuration as of entry `index`, which the node has applied.
  ConfState ConfAt(const Node& n, LogIndex index) const;
  void Accept(Node& n, Ready ready);
  void SendAll(std::vector<Message> messages);
  void Touched(const Node& n);

  Config config_;
  std::map<NodeId, Config> own_configs_;
  ConfState conf_;
  std::vector<Node> nodes_;
  std::deque<Message> network_;
  std::set<std::pair<NodeId, NodeId>> cut_;
  std::set<NodeId> held_disks_;
  bool held_snapshots_ = false;
  Watcher* watcher_ = nullptr;
  std::function<void(const std::string&)> trace_;
};

}  // namespace cairn::raft::testing
