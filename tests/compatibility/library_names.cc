// Uses every name in docs/using/library.md, like a program that was written for an earlier release. It
// must compile and run with every later release, so only add to it. The example program of each
// release is kept next to it.
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/check.h"
#include "src/raft/codec.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/wal.h"

namespace {

using cairn::kFirstGroup;
using cairn::kNobody;
using cairn::LogIndex;
using cairn::NodeId;
using cairn::Result;
using cairn::SharedBytes;
using cairn::Status;
using cairn::StatusCode;
using cairn::Term;
namespace raft = cairn::raft;
namespace replica = cairn::replica;

constexpr NodeId kSelf(1);
constexpr NodeId kOther(2);

// A program with its own encoding visits each of these, and would not compile with one more.
static_assert(std::is_same_v<
              raft::MessageBody,
              std::variant<raft::RequestPreVote, raft::RequestPreVoteReply, raft::RequestVote,
                           raft::RequestVoteReply, raft::AppendEntries, raft::AppendEntriesReply,
                           raft::Heartbeat, raft::HeartbeatReply, raft::ReadIndex,
                           raft::ReadIndexReply, raft::TimeoutNow, raft::InstallSnapshot,
                           raft::InstallSnapshotReply, raft::Plea, raft::Readmission>>);

raft::Config MakeConfig() {
  raft::Config config;
  config.id = kSelf;
  config.election_ticks = 10;
  config.election_spread_ticks = 5;
  config.heartbeat_ticks = 1;
  config.pre_vote = true;
  config.check_quorum = true;
  config.seed = 7;
  config.election_delay_ticks = 0;
  config.vote_promise = 10;
  config.lease_drift_percent = 10;
  config.max_append_bytes = config.max_committed_bytes = 1 << 20;
  config.max_inflight_messages = 8;
  config.max_inflight_bytes = config.max_uncommitted_bytes = config.max_cache_bytes = 8 << 20;
  config.max_early_bytes = 0;
  config.max_pending_reads = 8;
  return config;
}

raft::Restored Begin() {
  raft::Restored restored;
  restored.hard_state = {
      .term = Term(0), .vote = kNobody, .commit = LogIndex(0), .vote_promise = 0};
  restored.conf = {.voters = {kSelf},
                   .voters_outgoing = {},
                   .learners = {},
                   .learners_next = {},
                   .auto_leave = false};
  restored.applied = LogIndex(0);
  restored.log = {.base = {Term(0), LogIndex(0)}, .last = LogIndex(0), .runs = {}};
  restored.log.runs = std::vector<raft::TermRun>();
  restored.conf_entries = std::vector<raft::Entry>();
  restored.plea = 0;
  restored.clock = 1;
  return restored;
}

// A single node, which is its own majority. Its writes are durable immediately.
class Node {
 public:
  Node() : node_(MakeConfig(), Begin()) {}

  void Work() {
    raft::Ready ready;
    while (node_.HasReady()) {
      node_.TakeReady(&ready);
      CHECK(!ready.promises_lost && !ready.readmitted && !ready.fetch.has_value());
      Send(ready.messages);
      if (ready.persist.has_value()) {
        const raft::Persist& persist = *ready.persist;
        if (persist.hard_state.has_value()) CHECK_EQ(persist.hard_state->vote, kSelf);
        CHECK(persist.must_sync || persist.entries.empty());
        CHECK(!persist.reset.has_value());
        Send(persist.messages);
        node_.Step(raft::Appended{persist.id, persist.term});
      }
      for (const raft::Entry& entry : ready.committed) {
        if (entry.type == raft::EntryType::kNormal) applied_.emplace_back(entry.data.view());
        last_ = entry.id();
      }
      if (!ready.committed.empty()) node_.Step(raft::Applied{last_.index});
      for (const raft::ReadState& read : ready.reads) {
        CHECK(read.index <= last_.index);
        served_.push_back(read.id);
      }
      CHECK(ready.dropped_reads.empty() && ready.log_reads.empty());
      for (const NodeId peer : ready.snapshot_requests) {
        node_.Step(raft::SnapshotOffer{peer, raft::Snapshot{last_, node_.status().conf}});
      }
      if (ready.soft_state.has_value()) soft_state_ = *ready.soft_state;
      if (ready.conf.has_value()) conf_ = *ready.conf;
    }
  }

  void Run() {
    node_.Step(raft::Campaign{});  // no effect: it may have promised its vote before a restart
    for (uint64_t now = 2; now < 100 && node_.role() != raft::Role::kLeader; ++now) {
      node_.Step(raft::Clock{now});
      node_.Step(raft::Tick{});
      Work();
    }
    CHECK(soft_state_.role == raft::Role::kLeader && soft_state_.leader == kSelf);
    CHECK(node_.role() == raft::Role::kLeader && node_.leader() == kSelf);

    const Result<raft::EntryId> entry = node_.Propose(SharedBytes::Copy("command"));
    CHECK(entry.ok(), entry.status().ToString());
    Work();
    CHECK(applied_ == std::vector<std::string>{"command"});
    CHECK(node_.TermAt(entry->index) == std::optional(entry->term));
    CHECK(node_.term() == entry->term && node_.commit_index() == entry->index);

    node_.Step(raft::ReadRequest{raft::ReadId(5)});
    Work();
    CHECK(served_ == std::vector<raft::ReadId>{raft::ReadId(5)});
    ChangeMembers();
    node_.Compact(last_.index);
    CHECK(!node_.Install({last_, conf_}), "it has that already");
    node_.Step(raft::SnapshotFailed{kOther, last_.index});
    node_.Step(raft::LogReadDone{1, {}});
    Work();
  }

 private:
  void ChangeMembers() {
    raft::ConfProposal change;
    change.changes = {{raft::ConfChangeKind::kAddLearner, kOther}};
    change.transition = raft::Transition::kShortest;
    change.context = SharedBytes::Static("for the state machine");
    CHECK(node_.ProposeConfChange(change).ok());
    Work();
    CHECK(conf_.learners == std::vector<NodeId>{kOther});
    change.changes = {{raft::ConfChangeKind::kAddVoter, kOther}};
    change.transition = raft::Transition::kJoint;
    const Result<raft::EntryId> refused = node_.ProposeConfChange(change);
    CHECK(refused.status().code() == StatusCode::kFailedPrecondition, "it has not caught up");
    const raft::NodeStatus status = node_.status();
    CHECK_EQ(status.ignored_messages, 0u);
    for (const raft::PeerStatus& peer : status.peers) {
      if (peer.id != kOther) continue;
      CHECK(!peer.leaving && peer.match.value == 0);
      CHECK(peer.recent_active || !peer.caught_up);
      CHECK(peer.next.value > 0 || peer.needs_snapshot);
    }
    change.changes = {{raft::ConfChangeKind::kRemove, kOther}};
    CHECK(node_.ProposeConfChange(change).ok());
    Work();
    CHECK(conf_.learners.empty() && conf_.voters == std::vector<NodeId>{kSelf});
    CHECK(!node_.UndoConfChange(SharedBytes()).ok(), "nothing is under way");
    change.changes.clear();
    change.only_context = true;
    const Result<raft::EntryId> note = node_.ProposeConfChange(change);
    Work();
    CHECK(note.ok() && last_ == *note && conf_.voters == std::vector<NodeId>{kSelf});
  }

  // Encodes and decodes each message.
  static void Send(const std::vector<raft::Message>& messages) {
    for (const raft::Message& message : messages) {
      const raft::EncodedMessage encoded = raft::Encode(kFirstGroup, message);
      std::string bytes = encoded.head;
      for (const SharedBytes& piece : encoded.body) bytes += piece.view();
      const Result<raft::DecodedMessage> decoded = raft::Decode(SharedBytes::Copy(bytes));
      CHECK(decoded.ok(), decoded.status().ToString());
      CHECK(decoded->group == kFirstGroup && decoded->message.to == message.to);
    }
  }

  raft::RawNode node_;
  raft::SoftState soft_state_;
  raft::ConfState conf_;
  raft::EntryId last_;
  std::vector<std::string> applied_;
  std::vector<raft::ReadId> served_;
};

// What a user of the whole replica writes: everything that the interfaces require, and nothing
// more.
class Machine final : public replica::StateMachine {
 public:
  Reply Apply(raft::EntryId id, std::string_view command, bool) override {
    applied_ = id;
    return Result<std::string>(std::string(command));
  }
  Reply Continue() override { return std::nullopt; }
  Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState&, std::string_view,
                                bool) override {
    applied_ = id;
    return std::string();
  }
  void Skip(raft::EntryId id) override { applied_ = id; }
  raft::EntryId applied() const override { return applied_; }
  raft::EntryId durable() const override { return applied_; }
  void Flush() override {}
  bool overloaded() const override { return false; }

 private:
  raft::EntryId applied_;
};

class Hooks final : public replica::SnapshotHooks {
 public:
  void OnWanted(NodeId) override {}
  void OnOffered(const raft::Snapshot&, NodeId) override {}
  void OnStateNeeded(std::optional<LogIndex>) override {}
  void OnFrame(NodeId, replica::FrameKind, const SharedBytes&) override {}
};

// Only compiled, not called, because a replica needs a log and a network.
[[maybe_unused]] Status Serve(cairn::env::Env env, cairn::wal::Wal& wal,
                              cairn::transport::Sender& sender, Machine& machine, Hooks& hooks) {
  replica::Options options;
  options.self = kSelf;
  options.group = kFirstGroup;
  options.conf = Begin().conf;
  Result<std::unique_ptr<replica::Replica>> made =
      replica::Replica::Create(env, options, wal, sender, machine);
  if (!made.ok()) return made.status();
  replica::Replica& replica = **made;
  const cairn::env::Time deadline = env.executor.Now() + cairn::env::seconds(1);
  replica.SetSnapshotHooks(&hooks);
  replica.Propose("command", deadline, [](const Result<std::string>&) {});
  replica.ReadIndex(deadline, [](const Status&) {});
  replica.TransferLeadership(kNobody, [](const Status&) {});
  replica.OfferSnapshot(kOther, {machine.applied(), options.conf});
  replica.SnapshotFailed(kOther, machine.applied().index);
  replica.HoldLog(std::nullopt);
  return replica.health();
}

}  // namespace

int main() {
  Node node;
  node.Run();
  Machine machine;
  const replica::StateMachine::Reply reply = machine.Apply({Term(1), LogIndex(1)}, "x", true);
  CHECK(reply.has_value() && reply->ok() && **reply == "x");
  return 0;
}
