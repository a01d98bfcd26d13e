#include "src/services/zookeeper/admin/figures.h"

#include <array>
#include <utility>

#include "src/base/text.h"
#include "src/services/frontend/process_stats.h"

namespace cairn::zookeeper::figures {
namespace {

class Collector {
 public:
  explicit Collector(const Question& q) : room_(q.admin.settings.max_list_bytes) {}

  // Returns false if there is no room.
  bool Add(std::string_view group, std::string_view item) {
    const size_t bytes = group.size() + item.size() + 2 * sizeof(std::string);
    groups_.cut = bytes > room_;
    if (groups_.cut) return false;
    room_ -= bytes;
    groups_.by_name[std::string(group)].emplace_back(item);
    return true;
  }
  Groups Take() { return std::move(groups_); }

 private:
  size_t room_;
  Groups groups_;
};

}  // namespace

double AverageMs(const Traffic& traffic) {
  return std::chrono::duration<double, std::milli>(traffic.total_latency).count() /
         static_cast<double>(std::max<uint64_t>(1, traffic.answered));
}

std::string_view ModeName(ServerFacts::Mode mode) {
  constexpr std::array kNames = {"standalone", "leader", "follower", "observer"};
  return kNames.at(static_cast<size_t>(mode));
}

std::string_view ShortName(Op op) {
  using Named = std::pair<Op, std::string_view>;
  static constexpr auto kNames = std::to_array<Named>({
      {Op::kCloseSession, "CLOS"},    {Op::kCreate, "CREA"},    {Op::kCreate2, "CREA"},
      {Op::kCreateContainer, "CREA"}, {Op::kCreateTtl, "CREA"}, {Op::kDelete, "DELE"},
      {Op::kExists, "EXIS"},          {Op::kGetData, "GETD"},   {Op::kSetData, "SETD"},
      {Op::kGetAcl, "GETA"},          {Op::kSetAcl, "SETA"},    {Op::kGetChildren, "GETC"},
      {Op::kGetChildren2, "GETC"},    {Op::kSync, "SYNC"},      {Op::kPing, "PING"},
      {Op::kMulti, "MULT"},           {Op::kMultiRead, "MLTR"}, {Op::kSetWatches, "SETW"},
      {Op::kSetWatches2, "STW2"},     {Op::kAddWatch, "ADDW"},
  });
  const auto* found = std::ranges::find(kNames, op, &Named::first);
  return found == kNames.end() ? "NA" : found->second;
}

Fields Monitor(const Question& q) {
  const ServerFacts& s = q.server;
  const frontend::ProcessStats process = frontend::ReadProcessStats();
  Fields fields = {{"version", kVersion},
                   {"server_state", ModeName(s.mode)},
                   {"avg_latency", AverageMs(s.traffic)},
                   {"max_latency", Ms(s.traffic.max_latency)},
                   {"min_latency", Ms(s.traffic.min_latency)},
                   {"packets_received", s.traffic.received},
                   {"packets_sent", s.traffic.sent},
                   {"num_alive_connections", s.connections},
                   {"outstanding_requests", s.outstanding},
                   {"znode_count", s.nodes},
                   {"watch_count", s.watches},
                   {"ephemerals_count", s.ephemerals},
                   {"global_sessions", s.sessions},
                   {"approximate_data_size", s.data_bytes},
                   {"open_file_descriptor_count", process.open_fds},
                   {"max_file_descriptor_count", process.max_fds},
                   {"uptime", Ms(s.uptime)}};
  if (q.leads()) {
    // A sync never waits in a queue of the leader.
    fields.insert(fields.end(), {{"followers", s.followers},
                                 {"learners", s.followers},
                                 {"synced_followers", s.synced_followers},
                                 {"pending_syncs", 0}});
  }
  return fields;
}

Fields Environment(const Question& q) {
  return {{"zookeeper.version", kVersion},
          {"cairn.version", CAIRN_VERSION},
          {"cairn.name", q.admin.settings.member_name},
          {"os.name", "Linux"}};
}

Fields Folders(const Question& q) {
  return {{"datadir_size", q.server.data_bytes}, {"logdir_size", q.admin.log_bytes()}};
}

std::string Configuration(const Question& q) {
  const AdminSettings& settings = q.admin.settings;
  const Options& options = q.admin.options;
  Fields fields = {{"clientPort", settings.port},
                   {"secureClientPort", settings.secure_port},
                   {"dataDir", settings.data_dir},
                   {"dataLogDir", settings.log_dir},
                   {"tickTime", Ms(settings.tick)},
                   {"maxClientCnxns", options.max_connections_per_address},
                   {"minSessionTimeout", Ms(options.min_session_timeout)},
                   {"maxSessionTimeout", Ms(options.max_session_timeout)},
                   {"serverId", q.server.server_id}};
  const ServerLine self = FindServer(q.server, q.server.server_id);
  if (!self.id.empty()) {
    // Tools expect the first three, which mean nothing here.
    fields.insert(fields.end(), {{"initLimit", 0},
                                 {"syncLimit", 0},
                                 {"electionAlg", 3},
                                 {"electionPort", self.election_port},
                                 {"quorumPort", self.peer_port},
                                 {"peerType", self.role == "observer" ? 1 : 0}});
  }
  std::string text;
  for (const log::Field& field : fields) text += std::string(field.key) + "=" + field.value + "\n";
  return text + "membership: \n" + q.server.config;
}

std::vector<ServerLine> ServerLines(const ServerFacts& server) {
  std::vector<ServerLine> lines;
  // server.ID=HOST:PORT:PORT:ROLE;CLIENT, from its end, because a host may have colons.
  for (std::string_view line : Split(server.config, '\n')) {
    if (!line.starts_with("server.")) continue;
    const auto behind = [&line](char sign) {
      const size_t at = line.rfind(sign);
      if (at == std::string_view::npos) return std::string();
      return std::string(std::exchange(line, line.substr(0, at)).substr(at + 1));
    };
    ServerLine& parsed = lines.emplace_back();
    parsed.client = behind(';');
    parsed.role = behind(':');
    parsed.election_port = behind(':');
    parsed.peer_port = behind(':');
    parsed.host = behind('=');
    parsed.id = behind('.');
  }
  return lines;
}

ServerLine FindServer(const ServerFacts& server, int64_t id) {
  const std::vector<ServerLine> lines = ServerLines(server);
  const auto found = std::ranges::find(lines, std::to_string(id), &ServerLine::id);
  return found == lines.end() ? ServerLine() : *found;
}

Groups WatchesBySession(const Question& q, SessionName name) {
  Collector all(q);
  q.facts.VisitWatches([&](int64_t id, std::string_view path) { return all.Add(name(id), path); });
  return all.Take();
}

Groups WatchesByPath(const Question& q, SessionName name) {
  Collector all(q);
  q.facts.VisitWatches([&](int64_t id, std::string_view path) { return all.Add(path, name(id)); });
  return all.Take();
}

Groups EphemeralsBySession(const Question& q, SessionName name) {
  Collector all(q);
  q.facts.VisitEphemerals(
      [&](int64_t id, std::string_view path) { return all.Add(name(id), path); });
  return all.Take();
}

Groups SessionsByTimeout(const Question& q, SessionName name) {
  Collector all(q);
  q.facts.VisitSessions(
      [&](int64_t id, int32_t ms) { return all.Add(std::to_string(ms), name(id)); });
  return all.Take();
}

}  // namespace cairn::zookeeper::figures
