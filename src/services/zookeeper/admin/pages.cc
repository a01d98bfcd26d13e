#include <array>

#include "src/base/text.h"
#include "src/services/zookeeper/admin/json.h"

namespace cairn::zookeeper::figures {
namespace {

std::string DecimalId(int64_t id) { return std::to_string(id); }

Fields Concatenated(Fields a, const Fields& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

// Items are paths or numbers.
Fields Lists(std::vector<std::pair<std::string_view, Groups>> lists) {
  Fields fields;
  bool cut = false;
  for (auto& [key, groups] : lists) {
    Fields list;
    for (auto& [name, items] : groups.by_name) {
      if (key.ends_with("paths")) std::ranges::transform(items, items.begin(), Quoted);
      list.push_back(Json(name, Array(items)));
    }
    fields.push_back(Json(key, Object(list)));
    cut |= groups.cut;
  }
  if (cut) fields.emplace_back("truncated", true);
  return fields;
}

Fields TrafficFields(const Traffic& t, uint64_t outstanding) {
  return {{"packets_received", t.received},      {"packets_sent", t.sent},
          {"outstanding_requests", outstanding}, {"min_latency", Ms(t.min_latency)},
          {"avg_latency", AverageMs(t)},         {"max_latency", Ms(t.max_latency)}};
}

Fields Connections(const Question& q) {
  std::vector<std::string> plain, secure;
  q.facts.VisitConnections([&](const ConnectionFacts& c) {
    const Fields own = {{"remote_socket_address", c.peer},
                        {"interest_ops", c.session != 0 ? 1 : 0},
                        {"session_id", c.session},
                        {"last_operation", ShortName(c.last_op)},
                        {"established", c.established_ms},
                        {"session_timeout", c.timeout_ms},
                        {"last_cxid", c.last_xid},
                        {"last_zxid", c.last_zxid},
                        {"last_response_time", c.last_reply_ms},
                        {"last_latency", Ms(c.traffic.last_latency)}};
    (c.encrypted ? secure : plain)
        .push_back(Object(Concatenated(own, TrafficFields(c.traffic, c.queued))));
    return true;
  });
  return {Json("connections", Array(plain)), Json("secure_connections", Array(secure))};
}

Fields ServerStats(const Question& q) {
  const ServerFacts& s = q.server;
  const Fields stats = {{"server_state", ModeName(s.mode)},
                        {"last_processed_zxid", s.zxid},
                        {"num_alive_client_connections", s.connections},
                        {"data_dir_size", s.data_bytes},
                        {"log_dir_size", q.admin.log_bytes()},
                        {"uptime", Ms(s.uptime)}};
  return {
      {"version", kVersion},
      {"read_only", false},
      Json("server_stats", Object(Concatenated(stats, TrafficFields(s.traffic, s.outstanding)))),
      {"node_count", s.nodes}};
}

Fields Stats(const Question& q) { return Concatenated(ServerStats(q), Connections(q)); }

Fields Settings(const Question& q) {
  const AdminSettings& settings = q.admin.settings;
  const Options& options = q.admin.options;
  return {{"client_port", settings.port},
          {"data_dir", settings.data_dir},
          {"data_log_dir", settings.log_dir},
          {"tick_time", Ms(settings.tick)},
          {"max_client_cnxns", options.max_connections_per_address},
          {"min_session_timeout", Ms(options.min_session_timeout)},
          {"max_session_timeout", Ms(options.max_session_timeout)},
          {"server_id", q.server.server_id}};
}

Fields SettingsAsText(const Question& q) { return {{"initial_configuration", Configuration(q)}}; }

Fields Sessions(const Question& q) {
  return Lists({{"timeout_to_session_ids", SessionsByTimeout(q, DecimalId)},
                {"session_id_to_ephemeral_paths", EphemeralsBySession(q, DecimalId)}});
}

Fields Watches(const Question& q) {
  return Lists({{"session_id_to_watched_paths", WatchesBySession(q, DecimalId)}});
}

Fields Watchers(const Question& q) {
  return Lists({{"path_to_session_ids", WatchesByPath(q, DecimalId)}});
}

Fields WatchSummary(const Question& q) {
  return {{"num_connections", q.server.watching_connections},
          {"num_paths", q.server.watched_paths},
          {"num_total_watches", q.server.watches}};
}

Fields Leader(const Question& q) {
  return {{"is_leader", q.leads()},
          {"leader_id", q.server.leader_id},
          {"leader_ip", FindServer(q.server, q.server.leader_id).host}};
}

Fields VotingView(const Question& q) {
  const std::vector<ServerLine> lines = ServerLines(q.server);
  Fields view;
  for (const ServerLine& line : lines) {
    if (line.role == "observer") continue;
    const auto at = [&](const std::string& port) {
      return Array({Quoted(line.host + ":" + port)});
    };
    view.push_back(Json(line.id, Object({Json("server_addresses", at(line.peer_port)),
                                         Json("election_addresses", at(line.election_port)),
                                         {"client_address", line.client},
                                         {"learner_type", line.role}})));
  }
  return {Json("current_config", Object(view))};
}

Fields Observers(const Question& q) {
  std::vector<std::string> observers;
  for (const ServerLine& line : ServerLines(q.server)) {
    if (line.role != "observer") continue;
    observers.push_back(Object(
        {Json("sid", line.id), {"remote_socket_address", line.host + ":" + line.peer_port}}));
  }
  return {Json("observers", Array(observers))};
}

Fields ZabState(const Question& q) {
  const ServerFacts& s = q.server;
  return {{"myid", s.server_id},
          {"is_leader", q.leads()},
          {"voting", s.mode != ServerFacts::Mode::kObserver},
          {"last_zxid", s.zxid},
          {"zab_epoch", s.zxid >> 32},
          {"zab_counter", static_cast<uint32_t>(s.zxid)},
          {"zabstate", s.serving ? "broadcast" : "election"}};
}

template <void (Facts::*kReset)()>
Fields Reset(const Question& q) {
  (q.facts.*kReset)();
  return {};
}

struct Page {
  std::string_view names;           // the main one is first
  Fields (*make)(const Question&);  // null: AdminServer answers it
  bool always = false;              // also while the member does not serve
};

constexpr auto kPages = std::to_array<Page>({
    {"configuration conf config", Settings},
    {"connection_stat_reset crst", Reset<&Facts::ResetConnectionTraffic>},
    {"connections cons", Connections},
    {"dirs", Folders},
    {"dump", Sessions},
    {"environment env envi", Environment, true},
    {"hash", nullptr},
    {"initial_configuration icfg", SettingsAsText},
    {"is_read_only isro",
     [](const Question&) {
       return Fields{{"read_only", false}};
     }},
    {"last_snapshot lsnp", nullptr},
    {"leader lead", Leader},
    {"monitor mntr", Monitor},
    {"observers obsr", Observers},
    {"restore rest", nullptr},
    {"ruok", [](const Question&) { return Fields(); }},
    {"server_stats srvr", ServerStats},
    {"shed_connections shed", nullptr},
    {"snapshot snap", nullptr},
    {"stat_reset srst", Reset<&Facts::ResetServerTraffic>},
    {"stats stat", Stats},
    {"system_properties sysp", Environment, true},
    {"voting_view", VotingView},
    {"watch_summary wchs", WatchSummary},
    {"watches wchc", Watches},
    {"watches_by_path wchp", Watchers},
    {"zabstate", ZabState, true},
});

AdminPage Answer(std::string_view name, const Question& q) {
  std::vector<std::string> served;
  for (const Page& page : kPages) {
    const std::vector<std::string_view> names = Split(page.names, ' ');
    served.push_back(Quoted(names[0]));
    if (page.make == nullptr || std::ranges::count(names, name) == 0) continue;
    // With ZooKeeper's status. Otherwise liveness probes would end members that wait for a leader.
    if (!q.server.serving && !page.always) return Failure(200, name, kNotServing);
    return Success(names[0], page.make(q));
  }
  if (name.empty()) return {200, Object({Json("commands", Array(served))})};
  return Failure(404, name, "Unknown command: " + std::string(name));
}

}  // namespace
}  // namespace cairn::zookeeper::figures

namespace cairn::zookeeper {

AdminPage MakeAdminPage(std::string_view name, const Admin& admin, Facts& facts) {
  return figures::Answer(name, {admin, facts});
}

std::string_view MainPageName(std::string_view name) {
  for (const figures::Page& page : figures::kPages) {
    const std::vector<std::string_view> names = Split(page.names, ' ');
    if (std::ranges::count(names, name) > 0) return names[0];
  }
  return name;
}

}  // namespace cairn::zookeeper
