// Observation: what one member sees at one moment, without asking anybody.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/base/types.h"
#include "src/cluster/membership/member.h"
#include "src/env/time.h"

namespace cairn::monitor {

// The connection to another member.
struct Link {
  NodeId peer;
  std::optional<env::Time> connected_since = {};
  env::Duration round_trip{0};  // 0: unknown
  std::string last_error = {};
  bool bridged = false;  // only through a third member, or only for small packets
};

struct Observation {
  struct Alarm {
    std::string type;
    NodeId member;
  };
  struct Store {
    GroupId group;
    std::string name, kind;
    std::vector<NodeId> wanted;
    std::vector<NodeId> leaving = {};
    NodeId witness = kNobody;
    bool moving = false;
    bool balanced = false;
    GroupId owner = {};       // of a shard
    int64_t quota_bytes = 0;  // by this member's flags; it counts until a copy tells its own
    uint16_t port = 0;
  };

  env::Time now;
  int64_t unix_ms = 0;
  ClusterId cluster;
  NodeId self;
  // This member's own, without `reaches` and `misses`. Its `work` counts from the start.
  cairnpb::Vitals vitals;
  std::vector<membership::Member> members;
  std::vector<membership::Member> listed;  // --initial-cluster, for names that are not published
  // Of the configuration in force. A joint one needs a majority of each.
  std::vector<NodeId> voters, voters_outgoing;
  std::vector<Link> links;
  std::vector<Alarm> alarms;
  std::vector<Store> stores;  // the named ones
  uint32_t format_version = 0;
  int64_t revision = 0;
  int64_t keys = 0;
  uint64_t leases = 0;
  bool users = false;
};

}  // namespace cairn::monitor
