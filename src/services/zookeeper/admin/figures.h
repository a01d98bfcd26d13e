// What four-letter words and admin pages both show.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/services/zookeeper/admin/admin.h"

namespace cairn::zookeeper::figures {

// Clients choose features by the number in front, and tools expect a date at the end.
inline constexpr std::string_view kVersion =
    "3.9.3-cairn-" CAIRN_VERSION ", built on 1970-01-01 00:00 UTC";
inline constexpr std::string_view kNotServing =
    "This ZooKeeper instance is not currently serving requests";

using Fields = std::vector<log::Field>;

// Everything that an answer is made from.
struct Question {
  const Admin& admin;
  Facts& facts;
  ServerFacts server = facts.Server();

  bool leads() const { return server.mode == ServerFacts::Mode::kLeader; }
};

inline int64_t Ms(env::Duration d) { return d / env::milliseconds(1); }
double AverageMs(const Traffic& traffic);
std::string_view ModeName(ServerFacts::Mode mode);
std::string_view ShortName(Op op);

Fields Monitor(const Question& q);
Fields Environment(const Question& q);
Fields Folders(const Question& q);
// The text of `conf`.
std::string Configuration(const Question& q);

// A line of /zookeeper/config.
struct ServerLine {
  std::string id, host, peer_port, election_port, role, client;
};
std::vector<ServerLine> ServerLines(const ServerFacts& server);
// All texts are empty if there is no such line.
ServerLine FindServer(const ServerFacts& server, int64_t id);

// Texts in groups, such as the paths of each session. Only AdminSettings::max_list_bytes are kept.
struct Groups {
  std::map<std::string, std::vector<std::string>> by_name;
  bool cut = false;
};
using SessionName = std::string (*)(int64_t);
Groups WatchesBySession(const Question& q, SessionName name);
Groups WatchesByPath(const Question& q, SessionName name);
Groups EphemeralsBySession(const Question& q, SessionName name);
Groups SessionsByTimeout(const Question& q, SessionName name);

}  // namespace cairn::zookeeper::figures
