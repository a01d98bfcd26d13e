// Settings: the user's options, and what follows from them for the parts of a node.
#pragma once

#include <string>

#include "cairn/node.h"
#include "src/library/node/clients.h"
#include "src/library/node/roster.h"
#include "src/net/transport/transport.h"

namespace cairn::node {

// A group that runs calls a missing member at least once a second. So after this time it has.
inline constexpr env::Duration kTimeToBeCalled = env::seconds(3);

// The version of the entries in a group that has clients. Version 0.2 knows only 1.
inline constexpr uint32_t kFormatWithClients = 2;

struct Settings : NodeOptions {
  // The same on all nodes, because it limits the size of an entry. Only tests change it.
  uint64_t segment_bytes = 4 * Node::kMaxCommandBytes;
  ClientLimits client_limits = {};

  NodeId self() const { return NodeId(id); }
  env::Duration heartbeat() const { return env::Duration(election_timeout) / 10; }

  Addresses listed() const {
    Addresses addresses;
    for (const auto& [member, address] : members) addresses[NodeId(member)] = address;
    return addresses;
  }

  transport::Options TransportOptions(ClusterId cluster) const {
    transport::Options options;
    options.cluster = cluster;
    options.self = self();
    options.self_name = NameOf(self());
    options.self_urls = {members.at(id)};
    options.listen = {{listen.empty() ? members.at(id) : listen}};
    options.formats.highest = kFormatWithClients;
    options.advice.wrong_cluster =
        "check the options `members` and `directory` of both. A node of an abandoned group joins "
        "the new one with an empty directory";
    options.advice.wrong_node = "check the addresses in the option `members` of both";
    return options;
  }
};

}  // namespace cairn::node
