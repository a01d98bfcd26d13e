// World: some nodes of the real core, their disks and the messages in transit, as a value. It lists
// the actions that are possible next, and returns the world after an action. Worlds share equal
// parts, so a step only copies one node.
//
// Elections start, and leaders run out of patience, when the explorer says so. Messages may arrive
// in any order or not at all. The options limit how many may arrive twice.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "src/raft/raw_node.h"
#include "src/raft/testing/cluster.h"
#include "tests/model/spec.h"

namespace cairn::raft::model {

// The maximum number of each kind of event on one path. These limits make the search finite.
struct Options {
  std::string name;
  ConfState conf;
  uint64_t nodes = 3;  // their ids are 1, 2, ...
  bool pre_vote = false;
  bool slow_disks = false;  // writes take time, and a crash loses pending ones
  int campaigns = 2;
  int proposals = 0;
  int crashes = 0;
  int duplicates = 0;
  std::vector<ConfProposal> changes;  // in this order, each at most once
  int undos = 0;
  int transfers = 0;
  int waits = 0;              // a leader waits so long that a witness may stand in for a voter
  size_t max_messages = 100;  // in transit at the same time; paths with more are not followed
};

enum class Kind : uint8_t {
  kDeliver,
  kDeliverAndKeep,
  kWrite,
  kCampaign,
  kPropose,
  kCrash,
  kChange,
  kUndo,
  kTransfer,
  kWait,
};

struct Action {
  Kind kind = Kind::kDeliver;
  NodeId node;   // for all actions except deliveries
  size_t i = 0;  // the message, the number of writes that survive a crash, or the new leader
};

class World {
 public:
  explicit World(const Options& options);

  std::vector<Action> Actions() const;
  // Fails a CHECK if the specification does not allow the action.
  World After(const Action& action) const;
  std::string Describe(const Action& action) const;

  // Equal worlds have equal hashes, regardless of the path.
  uint64_t Hash() const;
  bool too_many_messages() const { return network_.size() > options_->max_messages; }
  size_t committed() const { return spec_->committed().size(); }
  // Whether the first leader uses a joint configuration. False if there is no leader.
  bool AnyJoint() const;
  // Whether a witness knows of an entry.
  bool AnyNoted() const;

 private:
  struct Node {
    RawNode raw;
    testing::Disk disk;     // durable
    testing::Disk written;  // the disk after all pending writes
    std::deque<Persist> pending;
    AbstractNode abstract;
    std::string fingerprint;
  };
  struct Sent {
    Message message;
    std::string bytes;
  };

  const Node& node(NodeId id) const { return *nodes_[id.value - 1]; }
  std::shared_ptr<Node> Start(NodeId id, testing::Disk disk) const;
  static std::shared_ptr<Node> Copy(const Node& n);
  void Apply(const Action& action, Node& n);
  void Crash(const Action& action);
  void Deliver(const Action& action, Node& n);
  void Drain(Node& n);
  void Persisted(Node& n, Persist p);
  void Send(std::vector<Message>& messages);
  void Finish(NodeId id, std::shared_ptr<Node> n, Kind kind);
  AbstractNode Abstract(const Node& n) const;
  std::string Remember(const Node& n) const;

  const Options* options_;
  // How much of each limit is used.
  int campaigns_ = 0, proposals_ = 0, crashes_ = 0, duplicates_ = 0, undos_ = 0, transfers_ = 0;
  int waits_ = 0;
  size_t changes_ = 0;
  std::vector<std::shared_ptr<const Node>> nodes_;
  std::vector<std::shared_ptr<const Sent>>
      network_;  // sorted by their bytes, because the order of sending is not part of the state
  std::shared_ptr<const Spec> spec_;
};

}  // namespace cairn::raft::model
