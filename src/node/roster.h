// Who is in a group, and where. The bytes are described in docs/formats/node.md.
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

// How a group began. It never changes, and is the same on all its nodes.
struct Charter {
  ClusterId cluster;
  std::string name;
  Addresses founders;

  void Put(WireWriter& to) const;
  static Charter Read(WireReader& from);
};

// The command of an entry that changes the members.
struct Change {
  raft::ConfChange what;
  std::string address;  // of a new learner

  std::string Encode() const;
  static std::optional<Change> Decode(std::string_view command);
};

// The members as of an applied entry. It is part of the replicated state.
struct Roster {
  raft::ConfState conf;
  Addresses addresses;  // of all in `conf`
  std::set<NodeId> removed;

  static Roster First(const Charter& charter);
  // `command` is a Change, or empty if the leader finishes or undoes one.
  void Apply(const raft::ConfState& next, std::string_view command);
  bool IsVoter(NodeId id) const;

  void Put(WireWriter& to) const;
  static Result<Roster> Read(WireReader& from);
};

}  // namespace cairn::node
