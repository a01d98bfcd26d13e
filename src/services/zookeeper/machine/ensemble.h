// Ensemble: what ZooKeeper's store knows of the servers that serve it. It is a system record.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "src/base/types.h"
#include "src/services/zookeeper/machine/commands.h"

namespace cairn::zookeeper {

struct Ensemble {
  struct Server {
    NodeId member;
    std::string address;  // what follows "server.N="
    friend bool operator==(const Server&, const Server&) = default;
  };

  std::string secret;                 // empty until the tree has started
  int64_t version = 0;                // the zxid of the last change of the servers
  std::map<int64_t, Server> servers;  // by their N

  // 0: the member has no line.
  int64_t NumberOf(NodeId member) const;
  // Returns whether the command has changed anything.
  bool Apply(const ServerCommand& command);
  // The data of /zookeeper/config.
  std::string ConfigText() const;
};

std::string Encode(const Ensemble& ensemble);
bool Decode(std::string_view record, Ensemble* ensemble);

}  // namespace cairn::zookeeper
