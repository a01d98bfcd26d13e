// Who is in a group, and where. The bytes are described in
// docs/reference/formats/disk.md#ready-node.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/base/wire.h"
#include "src/raft/types.h"

namespace cairn::node {

using Addresses = std::map<NodeId, std::string>;

// "node 3", for messages.
std::string NameOf(NodeId id);

// How a group began. It is the same on all its nodes. Only a shared id changes, once: see OwnId.
struct Charter {
  ClusterId cluster;  // random, so that groups that were founded apart never mix
  std::string name;
  Addresses founders;

  // The id that version 0.2 gave to every group with this name and these founders' ids.
  ClusterId SharedId() const;
  bool has_own_id() const { return cluster != SharedId(); }

  void Put(WireWriter& to) const;
  static Charter Read(WireReader& from);
};

// The command of an entry that changes the members.
struct Change {
  enum class Kind : uint8_t { kPromote = 0, kAddLearner = 1, kRemove = 2, kMove = 3 };

  Kind kind;
  NodeId node;
  std::string address = {};  // for kAddLearner and kMove

  std::string Encode() const;
  static std::optional<Change> Decode(std::string_view command);
};

// The members as of an applied entry. It is part of the replicated state.
struct Roster {
  raft::ConfState conf;
  Addresses addresses;  // of all in `conf`
  std::set<NodeId> removed;
  std::set<NodeId> moved;  // members whose address a kMove has set

  static Roster First(const Charter& charter);
  // `command` is a Change, or empty if the leader finishes or undoes one.
  void Apply(const raft::ConfState& next, std::string_view command);
  bool IsVoter(NodeId id) const;

  void Put(WireWriter& to) const;
  static Result<Roster> Read(WireReader& from);
};

}  // namespace cairn::node
