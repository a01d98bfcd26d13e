#include <absl/strings/str_format.h>

#include <array>

#include "src/services/zookeeper/admin/figures.h"

namespace cairn::zookeeper::figures {
namespace {

std::string HexId(int64_t id) { return "0x" + log::Hex(static_cast<uint64_t>(id)); }

std::string Lines(const Fields& fields, const std::string& before, const std::string& between) {
  std::string text;
  for (const log::Field& f : fields) text += before + std::string(f.key) + between + f.value + "\n";
  return text;
}

std::string Lines(const Groups& groups, const std::string& after_name = "") {
  std::string text;
  for (const auto& [name, items] : groups.by_name) {
    text += name + after_name + "\n";
    for (const std::string& item : items) text += "\t" + item + "\n";
  }
  return groups.cut ? text + "(the list is too long and ends here)\n" : text;
}

std::string ConnectionLines(const Question& q, bool full) {
  std::string text;
  q.facts.VisitConnections([&](const ConnectionFacts& c) {
    const Traffic& t = c.traffic;
    absl::StrAppendFormat(&text, " /%s[%d](queued=%d,recved=%d,sent=%d", std::string(c.peer),
                          c.session != 0 ? 1 : 0, c.queued, t.received, t.sent);
    if (full && c.session != 0) {
      absl::StrAppendFormat(&text,
                            ",sid=%s,lop=%s,est=%d,to=%d,lcxid=%s,lzxid=%s,lresp=%d,llat=%d,minlat="
                            "%d,avglat=%.0f,maxlat=%d",
                            HexId(c.session), std::string(ShortName(c.last_op)), c.established_ms,
                            c.timeout_ms, HexId(std::max(0, c.last_xid)), HexId(c.last_zxid),
                            c.last_reply_ms, Ms(t.last_latency), Ms(t.min_latency), AverageMs(t),
                            Ms(t.max_latency));
    }
    text += ")\n";
    return true;
  });
  return text + "\n";
}

std::string Summary(const Question& q, const std::string& clients) {
  const ServerFacts& s = q.server;
  const std::string latency = absl::StrFormat("%d/%.4f/%d", Ms(s.traffic.min_latency),
                                              AverageMs(s.traffic), Ms(s.traffic.max_latency));
  Fields fields = {{"Latency min/avg/max", latency}, {"Received", s.traffic.received},
                   {"Sent", s.traffic.sent},         {"Connections", s.connections},
                   {"Outstanding", s.outstanding},   {"Zxid", HexId(s.zxid)},
                   {"Mode", ModeName(s.mode)},       {"Node count", s.nodes}};
  // That is how ZooKeeper shows sizes that it has not measured.
  if (q.leads()) fields.emplace_back("Proposal sizes last/min/max", "-1/-1/-1");
  return "Zookeeper version: " + std::string(kVersion) + "\n" + clients + Lines(fields, "", ": ");
}

std::string Dump(const Question& q) {
  const Groups ephemerals = EphemeralsBySession(q, HexId);
  return absl::StrFormat(
      "SessionTracker dump:\nGlobal Sessions(%d):\n%sephemeral nodes dump:\n"
      "Sessions with Ephemerals (%d):\n%s",
      q.server.sessions, Lines(SessionsByTimeout(q, HexId), "ms:"), ephemerals.by_name.size(),
      Lines(ephemerals, ":"));
}

std::string CountWatches(const Question& q) {
  return absl::StrFormat("%d connections watching %d paths\nTotal watches:%d\n",
                         q.server.watching_connections, q.server.watched_paths, q.server.watches);
}

std::string ResetConnections(const Question& q) {
  q.facts.ResetConnectionTraffic();
  return "Connection stats reset.\n";
}

std::string ResetServer(const Question& q) {
  q.facts.ResetServerTraffic();
  return "Server stats reset.\n";
}

struct Word {
  std::string_view name;
  std::string (*answer)(const Question&);
  bool always = false;  // also while the member does not serve
};

constexpr auto kWords = std::to_array<Word>({
    {"conf", Configuration},
    {"cons", [](const Question& q) { return ConnectionLines(q, true); }},
    {"crst", ResetConnections},
    {"dirs", [](const Question& q) { return Lines(Folders(q), "", ": "); }},
    {"dump", Dump},
    {"envi", [](const Question& q) { return "Environment:\n" + Lines(Environment(q), "", "="); },
     true},
    {"isro", [](const Question& q) { return std::string(q.server.serving ? "rw" : "null"); }, true},
    {"mntr", [](const Question& q) { return Lines(Monitor(q), "zk_", "\t"); }},
    {"ruok", [](const Question&) { return std::string("imok"); }, true},
    {"srst", ResetServer},
    {"srvr", [](const Question& q) { return Summary(q, ""); }},
    {"stat",
     [](const Question& q) { return Summary(q, "Clients:\n" + ConnectionLines(q, false)); }},
    {"wchc", [](const Question& q) { return Lines(WatchesBySession(q, HexId)) + "\n"; }},
    {"wchp", [](const Question& q) { return Lines(WatchesByPath(q, HexId)) + "\n"; }},
    {"wchs", CountWatches},
});

}  // namespace
}  // namespace cairn::zookeeper::figures

namespace cairn::zookeeper {

std::string AnswerWord(std::string_view word, const Admin& admin, Facts& facts) {
  const auto* found = std::ranges::find(figures::kWords, word, &figures::Word::name);
  if (found == figures::kWords.end()) return "";
  const auto allows = [word](const std::string& item) { return item == word || item == "*"; };
  if (word != "srvr" && std::ranges::none_of(admin.settings.words, allows)) {
    return std::string(word) + " is not executed because it is not in the whitelist.\n";
  }
  const figures::Question question{admin, facts};
  if (!question.server.serving && !found->always) return std::string(figures::kNotServing) + "\n";
  // These show paths and sessions, or change something.
  if (question.server.closed &&
      std::string_view("cons crst dump srst wchc wchp").find(word) != word.npos)
    return std::string(word) +
           " is not executed because the cluster is closed; use the admin pages.\n";
  return found->answer(question);
}

}  // namespace cairn::zookeeper
