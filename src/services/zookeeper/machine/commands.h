// The commands of ZooKeeper's store. docs/reference/formats/records.md#zookeeper is the
// specification.
//
// Encode makes a whole command. Decode takes what follows the byte for the kind, and returns false
// if that is malformed. Views point into those bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"
#include "src/services/zookeeper/tree/caller.h"

namespace cairn::zookeeper {

// The store also takes the commands for alarms, compaction and the time of leases. So
// command::Kind (src/store/command/command.h) leaves these numbers free.
enum class CommandKind : uint8_t {
  kStart = 96,
  kOpen = 97,
  kAttach = 98,
  kRequests = 99,
  kSweep = 100,
  kServer = 101,
};

// Makes the first nodes. Only the first such command counts.
struct StartCommand {
  std::string_view secret{};  // from which the passwords of sessions are made
};

// kOpen begins a session. kAttach gives it to another connection, and ignores the timeout.
struct SessionCommand {
  int64_t session = 0;
  uint64_t owner = 0;  // a random tag of the connection
  int32_t timeout_ms = 0;
};

// Writes of one connection. The reply is the frames for its client. If it answers only the first
// requests, the others have not been carried out.
struct RequestsCommand {
  int64_t session = 0;
  uint64_t owner = 0;
  int64_t time_ms = 0;
  bool ttl_nodes = false;
  bool enforce_quota = false;
  bool only_super_imports = false;
  Caller caller{};
  std::string_view frames{};  // as the client sent them, with their lengths
};

// Deletes those of the containers and TTL nodes that have not changed since they were judged.
struct SweepCommand {
  struct Item {
    std::string path;
    int64_t mzxid = 0, pzxid = 0;
  };
  std::vector<Item> items{};
};

// Sets the line of a member in /zookeeper/config.
struct ServerCommand {
  NodeId member{};
  int64_t number = 0;  // the wanted N of server.N; 0: any
  int64_t time_ms = 0;
  std::string_view address{};  // what follows "server.N="; empty: removes the line
};

std::string Encode(const StartCommand& command);
std::string Encode(CommandKind kind, const SessionCommand& command);
// Replaces *to. A caller that reuses the string avoids allocations.
void Encode(const RequestsCommand& command, std::string* to);
std::string Encode(const SweepCommand& command);
std::string Encode(const ServerCommand& command);

bool Decode(std::string_view body, StartCommand* command);
bool Decode(std::string_view body, SessionCommand* command);
bool Decode(std::string_view body, RequestsCommand* command);
bool Decode(std::string_view body, SweepCommand* command);
bool Decode(std::string_view body, ServerCommand* command);

}  // namespace cairn::zookeeper
