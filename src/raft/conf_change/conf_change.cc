#include "src/raft/conf_change/conf_change.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/check.h"

namespace cairn::raft::conf_change {
namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kAutoLeave = 1;
constexpr uint8_t kHasWitnesses = 2;

using Nodes = std::vector<NodeId>;

bool Has(const Nodes& nodes, NodeId id) { return std::ranges::binary_search(nodes, id); }

void Insert(Nodes& nodes, NodeId id) {
  const auto at = std::ranges::lower_bound(nodes, id);
  if (at == nodes.end() || *at != id) nodes.insert(at, id);
}

bool Erase(Nodes& nodes, NodeId id) {
  const auto at = std::ranges::lower_bound(nodes, id);
  if (at == nodes.end() || *at != id) return false;
  nodes.erase(at);
  return true;
}

bool IsSet(const Nodes& nodes) {
  return std::ranges::adjacent_find(nodes, std::greater_equal<>()) == nodes.end() &&
         (nodes.empty() || nodes[0] != kNobody);
}

bool Disjoint(const Nodes& a, const Nodes& b) {
  return std::ranges::none_of(a, [&](NodeId id) { return Has(b, id); });
}

Status Refused(StatusCode code, NodeId node, const char* why) {
  return {code, "node " + std::to_string(node.value) + " " + why};
}

// Applies one change to the lists of the final configuration.
Status Apply(const ConfChange& change, ConfState& conf) {
  Nodes& voters = conf.voters;
  Nodes& learners = conf.learners;
  const NodeId id = change.node;
  if (id == kNobody) return {StatusCode::kInvalidArgument, "0 names no node"};
  switch (change.kind) {
    case ConfChangeKind::kAddVoter:
      if (Has(voters, id)) return Refused(StatusCode::kAlreadyExists, id, "is a voter already");
      Erase(learners, id);
      Insert(voters, id);
      return OkStatus();
    case ConfChangeKind::kAddLearner:
      if (Has(learners, id)) return Refused(StatusCode::kAlreadyExists, id, "is a learner already");
      Erase(voters, id);
      Insert(learners, id);
      return OkStatus();
    case ConfChangeKind::kRemove:
      if (Erase(voters, id) || Erase(learners, id)) return OkStatus();
      return Refused(StatusCode::kNotFound, id, "is no member");
    case ConfChangeKind::kAddWitness:
      if (IsWitness(conf, id))
        return Refused(StatusCode::kAlreadyExists, id, "is a witness already");
      if (!Has(voters, id)) Insert(learners, id);
      Insert(conf.witnesses, id);
      return OkStatus();
  }
  return {StatusCode::kInvalidArgument, "unknown kind of change"};
}

// Then every majority of `voters` has a voter with data.
bool HasEnoughData(const Nodes& voters, const Nodes& witnesses) {
  const auto count = std::ranges::count_if(voters, [&](NodeId id) { return Has(witnesses, id); });
  return count == 0 || (count == 1 && voters.size() > 1);
}

bool WitnessesAreValid(const ConfState& conf) {
  return IsSet(conf.witnesses) && HasEnoughData(conf.voters, conf.witnesses) &&
         HasEnoughData(conf.voters_outgoing, conf.witnesses) &&
         std::ranges::all_of(conf.witnesses, [&](NodeId id) { return Holds(conf, id); });
}

// Those of `nodes` that are members of `conf`.
Nodes HeldBy(const ConfState& conf, Nodes nodes) {
  std::erase_if(nodes, [&](NodeId id) { return !Holds(conf, id); });
  return nodes;
}

size_t Differing(const Nodes& a, const Nodes& b) {
  Nodes difference;
  std::ranges::set_symmetric_difference(a, b, std::back_inserter(difference));
  return difference.size();
}

Status Malformed(const char* what) {
  return {StatusCode::kInvalidArgument, std::string("malformed configuration: ") + what};
}

void PutNodes(WireWriter& to, const Nodes& nodes) {
  to.Varint(nodes.size());
  for (const NodeId id : nodes) to.U64(id.value);
}

Nodes ReadNodes(WireReader& from) {
  const uint64_t count = from.Varint();
  Nodes nodes;
  for (uint64_t i = 0; i < count && from.ok(); ++i) nodes.emplace_back(from.U64());
  return nodes;
}

}  // namespace

bool IsValid(const ConfState& conf) {
  const Nodes& outgoing = conf.voters_outgoing;
  return !conf.voters.empty() && IsSet(conf.voters) && IsSet(outgoing) && IsSet(conf.learners) &&
         IsSet(conf.learners_next) && Disjoint(conf.learners, conf.voters) &&
         Disjoint(conf.learners, outgoing) && Disjoint(conf.learners_next, conf.voters) &&
         std::ranges::all_of(conf.learners_next, [&](NodeId id) { return Has(outgoing, id); }) &&
         (IsJoint(conf) || !conf.auto_leave) && WitnessesAreValid(conf);
}

bool Holds(const ConfState& conf, NodeId id) {
  return Has(conf.voters, id) || Has(conf.voters_outgoing, id) || Has(conf.learners, id);
}

bool IsWitness(const ConfState& conf, NodeId id) { return Has(conf.witnesses, id); }

Result<ConfState> Enter(const ConfState& now, std::span<const ConfChange> changes,
                        Transition transition) {
  CHECK(!IsJoint(now), "one change at a time");
  ConfState next{.voters = now.voters,
                 .voters_outgoing = {},
                 .learners = now.learners,
                 .learners_next = {},
                 .auto_leave = false,
                 .witnesses = now.witnesses};
  for (size_t i = 0; i < changes.size(); ++i) {
    for (size_t j = 0; j < i; ++j) {
      if (changes[j].node == changes[i].node)
        return Refused(StatusCode::kInvalidArgument, changes[i].node, "is changed twice");
    }
    if (Status s = Apply(changes[i], next); !s.ok()) return s;
  }
  if (next.voters.empty()) return Status(StatusCode::kInvalidArgument, "no voter would be left");
  if (next.voters.size() + next.learners.size() > kMaxMembers)
    return Status(StatusCode::kResourceExhausted, "too many members");
  if (transition != Transition::kShortest || Differing(now.voters, next.voters) > 1) {
    next.voters_outgoing = now.voters;
    next.auto_leave = transition != Transition::kStayJoint;
    // A voter that becomes a learner keeps its vote until the old half is gone.
    for (const NodeId id : now.voters) {
      if (Erase(next.learners, id)) Insert(next.learners_next, id);
    }
  }
  next.witnesses = HeldBy(next, next.witnesses);
  if (!WitnessesAreValid(next)) {
    return Status(StatusCode::kInvalidArgument,
                  "only one witness may vote, and only beside a voter with data");
  }
  return next;
}

ConfState Leave(const ConfState& joint) {
  CHECK(IsJoint(joint));
  ConfState next;
  next.voters = joint.voters;
  next.learners = joint.learners;
  for (const NodeId id : joint.learners_next) Insert(next.learners, id);
  next.witnesses = HeldBy(next, joint.witnesses);
  return next;
}

ConfState Undo(const ConfState& joint) {
  CHECK(IsJoint(joint));
  ConfState next;
  next.voters = joint.voters_outgoing;
  next.witnesses = joint.witnesses;
  next.learners = joint.learners;
  for (const NodeId id : joint.voters) {
    if (!Has(next.voters, id)) Insert(next.learners, id);
  }
  return next;
}

void PutConfState(WireWriter& to, const ConfState& conf) {
  to.U8(static_cast<uint8_t>((conf.auto_leave ? kAutoLeave : 0) |
                             (conf.witnesses.empty() ? 0 : kHasWitnesses)));
  for (const Nodes* nodes :
       {&conf.voters, &conf.voters_outgoing, &conf.learners, &conf.learners_next}) {
    PutNodes(to, *nodes);
  }
  if (!conf.witnesses.empty()) PutNodes(to, conf.witnesses);
}

Result<ConfState> ReadConfState(WireReader& from) {
  const uint8_t flags = from.U8();
  ConfState conf;
  conf.auto_leave = (flags & kAutoLeave) != 0;
  for (Nodes* nodes : {&conf.voters, &conf.voters_outgoing, &conf.learners, &conf.learners_next}) {
    *nodes = ReadNodes(from);
  }
  if ((flags & kHasWitnesses) != 0) conf.witnesses = ReadNodes(from);
  if (!from.ok()) return Malformed("cut short");
  if ((flags & ~(kAutoLeave | kHasWitnesses)) != 0) return Malformed("unknown flags");
  if (!IsValid(conf)) return Malformed("its lists contradict each other");
  return conf;
}

SharedBytes Encode(const ConfEntry& entry) {
  std::string bytes;
  WireWriter to(&bytes);
  to.U8(kVersion);
  PutConfState(to, entry.conf);
  to.Varint(entry.changes.size());
  for (const ConfChange& change : entry.changes) {
    to.U8(static_cast<uint8_t>(change.kind));
    to.U64(change.node.value);
  }
  to.Bytes(entry.context.view());
  return SharedBytes::Copy(bytes);
}

Result<ConfEntry> Decode(const SharedBytes& data) {
  WireReader from(data.view());
  if (from.U8() != kVersion) return Malformed("unknown version");
  ConfEntry entry;
  Result<ConfState> conf = ReadConfState(from);
  if (!conf.ok()) return conf.status();
  entry.conf = std::move(*conf);
  const uint64_t count = from.Varint();
  for (uint64_t i = 0; i < count && from.ok(); ++i) {
    const uint8_t kind = from.U8();
    if (kind > static_cast<uint8_t>(ConfChangeKind::kAddWitness))
      return Malformed("unknown change");
    entry.changes.push_back({static_cast<ConfChangeKind>(kind), NodeId(from.U64())});
  }
  if (!from.ok()) return Malformed("cut short");
  entry.context = data.Slice(data.size() - from.rest().size(), from.rest().size());
  return entry;
}

}  // namespace cairn::raft::conf_change
