#include "tests/model/world.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/raft/codec.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/testing/describe.h"
#include "src/raft/tracker/tracker.h"
#include "tests/model/fingerprint.h"

namespace cairn::raft::model {
namespace {

std::string BytesOf(const Message& m) {
  const EncodedMessage encoded = Encode(kFirstGroup, m);
  std::string bytes = encoded.head;
  for (const SharedBytes& piece : encoded.body) bytes += piece.view();
  return bytes;
}

void PutId(WireWriter& w, EntryId id) {
  w.Varint(id.term.value);
  w.Varint(id.index.value);
}

void PutIds(WireWriter& w, const auto& entries) {
  for (const Entry& e : entries) PutId(w, e.id());
  w.U8(0);
}

std::vector<Term> TermsOf(const testing::Disk& disk) {
  std::vector<Term> terms;
  for (const Entry& e : disk.entries) terms.push_back(e.term);
  return terms;
}

}  // namespace

World::World(const Options& options) : options_(&options), spec_(std::make_shared<Spec>()) {
  for (uint64_t i = 1; i <= options.nodes; ++i) {
    std::shared_ptr<Node> n = Start(NodeId(i), {});
    n->abstract = Abstract(*n);
    n->fingerprint = Remember(*n);
    nodes_.push_back(std::move(n));
  }
}

std::shared_ptr<World::Node> World::Start(NodeId id, testing::Disk disk) const {
  Config config;
  config.id = id;
  config.pre_vote = options_->pre_vote;
  config.check_quorum = false;
  config.check_invariants = true;
  config.witness = conf_change::IsWitness(options_->conf, id);
  config.witness_after_ticks = 1;
  const std::vector<NodeId> first = tracker::Members(options_->conf);
  const bool member = std::ranges::binary_search(first, id);
  Restored restored{disk.hard_state, member ? options_->conf : ConfState{}, disk.Shape(), {}, {}};
  for (const Entry& e : disk.entries) {
    if (e.type == EntryType::kConfChange) restored.conf_entries.push_back(e);
  }
  RawNode raw(config, restored);
  return std::make_shared<Node>(Node{std::move(raw), disk, disk, {}, {}, {}});
}

std::shared_ptr<World::Node> World::Copy(const Node& n) {
  return std::make_shared<Node>(
      Node{n.raw.Clone(), n.disk, n.written, n.pending, n.abstract, n.fingerprint});
}

std::vector<Action> World::Actions() const {
  std::vector<Action> actions;
  for (size_t i = 0; i < network_.size(); ++i) {
    if (i > 0 && network_[i]->bytes == network_[i - 1]->bytes) continue;  // an identical message
    actions.push_back({Kind::kDeliver, kNobody, i});
    if (duplicates_ < options_->duplicates) actions.push_back({Kind::kDeliverAndKeep, kNobody, i});
  }
  for (uint64_t i = 1; i <= nodes_.size(); ++i) {
    const NodeId id(i);
    const Node& n = node(id);
    const bool leads = n.abstract.leads;
    if (!n.pending.empty()) actions.push_back({Kind::kWrite, id, 0});
    if (!leads && campaigns_ < options_->campaigns) actions.push_back({Kind::kCampaign, id, 0});
    if (leads && proposals_ < options_->proposals) actions.push_back({Kind::kPropose, id, 0});
    if (leads && changes_ < options_->changes.size()) actions.push_back({Kind::kChange, id, 0});
    if (leads && undos_ < options_->undos) actions.push_back({Kind::kUndo, id, 0});
    if (leads && waits_ < options_->waits) actions.push_back({Kind::kWait, id, 0});
    for (size_t kept = 0; crashes_ < options_->crashes && kept <= n.pending.size(); ++kept) {
      actions.push_back({Kind::kCrash, id, kept});
    }
    for (size_t to = 1; leads && transfers_ < options_->transfers && to <= nodes_.size(); ++to) {
      if (to != i) actions.push_back({Kind::kTransfer, id, to});
    }
  }
  return actions;
}

World World::After(const Action& action) const {
  World next = *this;
  if (action.kind == Kind::kCrash) {
    next.Crash(action);
    return next;
  }
  const bool delivery = action.kind == Kind::kDeliver || action.kind == Kind::kDeliverAndKeep;
  const NodeId id = delivery ? network_[action.i]->message.to : action.node;
  std::shared_ptr<Node> n = Copy(node(id));
  next.Apply(action, *n);
  next.Drain(*n);
  next.Finish(id, std::move(n), action.kind);
  return next;
}

void World::Apply(const Action& action, Node& n) {
  switch (action.kind) {
    case Kind::kDeliver:
    case Kind::kDeliverAndKeep:
      return Deliver(action, n);
    case Kind::kWrite: {
      Persist p = std::move(n.pending.front());
      n.pending.pop_front();
      return Persisted(n, std::move(p));
    }
    case Kind::kCampaign:
      ++campaigns_;
      return n.raw.Step(Campaign{});
    case Kind::kPropose:
      ++proposals_;
      CHECK(n.raw.Propose(SharedBytes::Static("v")).ok() || n.raw.status().transfer_to != kNobody);
      return;
    case Kind::kChange:
      if (n.raw.ProposeConfChange(options_->changes[changes_]).ok()) ++changes_;
      return;
    case Kind::kUndo:
      if (n.raw.UndoConfChange({}).ok()) ++undos_;
      return;
    case Kind::kTransfer:
      ++transfers_;
      return n.raw.Step(TransferLeadership{NodeId(action.i)});
    case Kind::kWait:
      ++waits_;
      n.raw.Step(Tick{});  // the first tick notes what the others owe
      return n.raw.Step(Tick{});
    case Kind::kCrash:
      return;
  }
}

void World::Deliver(const Action& action, Node& n) {
  Message m = network_[action.i]->message;
  if (action.kind == Kind::kDeliver) {
    network_.erase(network_.begin() + static_cast<std::ptrdiff_t>(action.i));
  } else {
    ++duplicates_;
  }
  n.raw.Step(std::move(m));
}

void World::Crash(const Action& action) {
  ++crashes_;
  const Node& old = node(action.node);
  testing::Disk disk = old.disk;
  for (size_t i = 0; i < action.i; ++i) disk.Write(old.pending[i]);
  std::shared_ptr<Node> n = Start(action.node, std::move(disk));
  n->abstract = old.abstract;
  Drain(*n);
  Finish(action.node, std::move(n), Kind::kCrash);
}

// Does immediately what the core asks for, except for writes to slow disks.
void World::Drain(Node& n) {
  while (n.raw.HasReady()) {
    Ready ready = n.raw.TakeReady();
    Send(ready.messages);
    if (ready.persist.has_value()) {
      n.written.Write(*ready.persist);
      if (options_->slow_disks) {
        n.pending.push_back(std::move(*ready.persist));
      } else {
        Persisted(n, std::move(*ready.persist));
      }
    }
    if (!ready.committed.empty()) n.raw.Step(Applied{ready.committed.back().index});
    for (const LogRead& read : ready.log_reads) {
      LogReadDone done{read.id, {}};
      for (LogIndex i = read.first; i <= read.last; i = i.Next()) {
        done.entries.push_back(n.written.At(i));
      }
      n.raw.Step(std::move(done));
    }
  }
}

void World::Persisted(Node& n, Persist p) {
  n.disk.Write(p);
  Send(p.messages);
  n.raw.Step(Appended{p.id, p.term});
}

void World::Send(std::vector<Message>& messages) {
  for (Message& m : messages) {
    if (m.to.value > options_->nodes) continue;
    auto sent = std::make_shared<Sent>(Sent{std::move(m), {}});
    sent->bytes = BytesOf(sent->message);
    const auto at = std::ranges::lower_bound(
        network_, sent->bytes, {}, [](const auto& s) -> const std::string& { return s->bytes; });
    network_.insert(at, std::move(sent));
  }
}

void World::Finish(NodeId id, std::shared_ptr<Node> n, Kind kind) {
  const AbstractNode before = std::move(n->abstract);
  n->abstract = Abstract(*n);
  n->fingerprint = Remember(*n);
  nodes_[id.value - 1] = n;
  if (kind == Kind::kCrash) return spec_->Restarted(before, n->abstract);
  auto spec = std::make_shared<Spec>(*spec_);
  std::vector<const AbstractNode*> all;
  for (const auto& other : nodes_) all.push_back(&other->abstract);
  spec->Stepped(id, before, n->abstract, all, kind == Kind::kChange || kind == Kind::kUndo);
  if (kind == Kind::kWait) spec->RanOutOfPatience(before.term);
  spec_ = std::move(spec);
}

AbstractNode World::Abstract(const Node& n) const {
  const NodeStatus s = n.raw.status();
  AbstractNode a;
  a.term = s.term;
  a.vote = s.vote;
  a.leads = s.role == Role::kLeader;
  for (LogIndex i(1); i <= s.last_index; i = i.Next()) a.log.push_back(*n.raw.TermAt(i));
  a.commit = s.commit_index;
  a.conf = s.conf;
  a.durable_term = n.disk.hard_state.term;
  a.durable_vote = n.disk.hard_state.vote;
  a.durable_log = TermsOf(n.disk);
  a.witness = conf_change::IsWitness(options_->conf, s.id);
  if (a.witness) {
    a.log = spec_->LogUpTo(s.noted);
    a.durable_log = spec_->LogUpTo(n.disk.base);
  }
  return a;
}

std::string World::Remember(const Node& n) const {
  std::string bytes;
  WireWriter w(&bytes);
  const auto put_hard_state = [&](const HardState& hs) {
    w.Varint(hs.term.value);
    w.Varint(hs.vote.value);
    w.Varint(hs.commit.value);
  };
  put_hard_state(n.disk.hard_state);
  PutId(w, n.disk.base);
  PutIds(w, n.disk.entries);
  for (const Persist& p : n.pending) {
    w.U8(p.hard_state.has_value());
    if (p.hard_state.has_value()) put_hard_state(*p.hard_state);
    PutId(w, p.reset.value_or(EntryId()));
    PutIds(w, p.entries);
    for (const Message& m : p.messages) w.String(BytesOf(m));
  }
  Fingerprint::Append(n.raw, &bytes);
  return bytes;
}

uint64_t World::Hash() const {
  std::string bytes;
  WireWriter w(&bytes);
  for (const int used : {campaigns_, proposals_, crashes_, duplicates_, undos_, transfers_, waits_,
                         static_cast<int>(changes_)}) {
    w.U8(static_cast<uint8_t>(used));
  }
  for (const auto& n : nodes_) w.String(n->fingerprint);
  for (const auto& s : network_) w.String(s->bytes);
  spec_->AppendTo(&bytes);
  return Checksum(bytes);
}

bool World::AnyJoint() const {
  return std::ranges::any_of(
      nodes_, [](const auto& n) { return !n->abstract.conf.voters_outgoing.empty(); });
}

bool World::AnyNoted() const {
  return std::ranges::any_of(
      nodes_, [](const auto& n) { return n->abstract.witness && !n->abstract.log.empty(); });
}

std::string World::Describe(const Action& action) const {
  const std::string who = std::to_string(action.node.value);
  switch (action.kind) {
    case Kind::kDeliver:
      return "deliver " + testing::Describe(network_[action.i]->message);
    case Kind::kDeliverAndKeep:
      return "deliver, to come again, " + testing::Describe(network_[action.i]->message);
    case Kind::kWrite:
      return who + "'s oldest write is durable";
    case Kind::kCampaign:
      return who + " campaigns";
    case Kind::kPropose:
      return "a proposal to " + who;
    case Kind::kCrash:
      return who + " crashes and is back; writes kept: " + std::to_string(action.i);
    case Kind::kChange:
      return who + " is asked to change the members";
    case Kind::kUndo:
      return who + " is asked to take the change back";
    case Kind::kTransfer:
      return who + " hands over to " + std::to_string(action.i);
    case Kind::kWait:
      return who + " has waited long";
  }
  return "?";
}

}  // namespace cairn::raft::model
