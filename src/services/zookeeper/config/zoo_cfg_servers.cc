// The lines server.N of a zoo.cfg. They make no cluster here, so they become advice for the flags
// that do. Every member must get the same --initial-cluster from them.
#include <algorithm>
#include <set>

#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/values.h"
#include "src/services/zookeeper/config/zoo_cfg_keys.h"

namespace cairn::config {
namespace {

using ZooServers = std::map<int64_t, ZooServer>;

bool IsLoopback(const std::string& host) {
  return host == "localhost" || host == "[::1]" || host.starts_with("127.");
}

bool IsWildcardHost(const std::string& host) {
  return host == "0.0.0.0" || host.find_first_not_of("[0:]") == std::string::npos;
}

// The file myid in dataDir has this member's N.
void ReadMyId(ZooKeys& keys, TextOfFile read) {
  const std::optional<Setting> folder = keys.Peek("dataDir");
  if (!folder) return;
  const std::string path = folder->value + "/myid";
  const Result<std::string> text = read(path);
  if (!text.ok()) return;
  // A server by itself needs no number. Debian's package has a sentence there.
  const std::string lines = PlainText(*text);
  if (const auto id = ParsePadded(Trim(Split(Trim(lines), '\n')[0]))) {
    keys.Set("zookeeper-server-id", {std::to_string(*id), path});
  }
}

ZooServers TakeServers(ZooKeys& keys) {
  ZooServers servers;
  for (const auto& [suffix, line] : keys.TakeAll("server.")) {
    const std::optional<int64_t> number = ParsePadded(suffix);
    const auto spec = zookeeper::ServerSpec::Parse(line.value);
    if (!number) {
      keys.Warn(line, " has no effect");
    } else if (spec) {
      servers[*number] = {*spec, line};
    } else {
      keys.Doubt(line, "=" + Quoted(line.value) +
                           " is not of the form HOST:PORT:PORT[:observer][;[HOST:]PORT]; an IPv6 "
                           "address needs brackets");
    }
  }
  return servers;
}

// Leaves out observers, and servers whose vote weighs nothing.
ZooServers TakeVoters(ZooKeys& keys, ZooServers servers) {
  std::erase_if(servers, [](const auto& server) { return server.second.spec.observer; });
  const auto groups = keys.TakeAll("group."), weights = keys.TakeAll("weight.");
  for (const auto& [suffix, weight] : weights) {
    if (ParsePadded(weight.value) == 0) servers.erase(ParsePadded(suffix).value_or(-1));
  }
  for (const auto* const kind : {&groups, &weights}) {
    if (kind->empty()) continue;
    keys.Warn(kind->begin()->second,
              " and its like have no effect: each member has one vote, and a majority decides");
  }
  return servers;
}

// Gives the ports of etcd, not those of the lines, because ZooKeeper runs until the import is done.
// Each further member on a machine gets ports that are 10 higher.
class ClusterAdvice {
 public:
  ClusterAdvice(const ZooServers& servers, bool tls)
      : servers_(servers), scheme_(tls ? "https://" : "http://") {
    std::map<std::string, int> taken;
    for (const auto& [number, server] : servers) {
      const std::string& host = server.spec.peers[0].host;
      shifts_[number] = 10 * taken[IsLoopback(host) ? "localhost" : host]++;
    }
  }

  std::string PeerUrls(int64_t number, const std::string& before = "") const {
    std::set<std::string> urls;
    for (const auto& place : servers_.at(number).spec.peers) {
      urls.insert(before + PeerUrl(number, place.host));
    }
    return Join({urls.begin(), urls.end()}, ",");
  }

  std::string InitialCluster(const ZooServers& voters) const {
    std::vector<std::string> members;
    members.reserve(voters.size());
    for (const auto& [number, server] : voters) {
      members.push_back(PeerUrls(number, "m" + std::to_string(number) + "="));
    }
    return "--initial-cluster=" + Join(members, ",");
  }

  // A member cannot listen on a name, nor on an address that a router translates.
  std::string ListenFlags(int64_t number, const FlagValues& given) const {
    const auto& peers = servers_.at(number).spec.peers;
    const bool local = peers.size() == 1 && IsLoopback(peers[0].host);
    const bool v6 = peers[0].host.starts_with('[');
    std::string flags = "--listen-peer-urls=" + PeerUrl(number, local ? peers[0].host
                                                                : v6  ? "[::]"
                                                                      : "0.0.0.0");
    if (shifts_.at(number) == 0 || given.Given("listen-client-urls")) return flags;
    const std::string url = "http://localhost:" + std::to_string(2379 + shifts_.at(number));
    return flags + " --listen-client-urls=" + url + " --advertise-client-urls=" + url;
  }

 private:
  std::string PeerUrl(int64_t number, const std::string& host) const {
    return scheme_ + host + ":" + std::to_string(2380 + shifts_.at(number));
  }

  const ZooServers& servers_;
  const std::string scheme_;
  std::map<int64_t, int> shifts_;
};

void AdviseCluster(ZooKeys& keys, const ZooServers& servers, const ZooServers& voters, int64_t own,
                   bool tls) {
  const std::string problem = " does not make a cluster here";
  for (const auto& [number, server] : servers) {
    if (!voters.contains(number) && number != own) continue;
    if (std::ranges::none_of(server.spec.peers, IsWildcardHost,
                             &zookeeper::ServerSpec::Place::host)) {
      continue;
    }
    return keys.Doubt(server.line,
                      problem +
                          ", and does not say where the others reach this server; give "
                          "--initial-cluster, or write the server's host into this line to "
                          "get a suggestion");
  }
  const ClusterAdvice advice(servers, tls);
  const std::string name = "m" + std::to_string(own);
  if (voters.contains(own)) {
    keys.Doubt(servers.at(own).line, problem + "; give --name=" + name + " " +
                                         advice.InitialCluster(voters) +
                                         " --initial-advertise-peer-urls=" + advice.PeerUrls(own) +
                                         " " + advice.ListenFlags(own, keys.flags()));
  } else if (servers.contains(own)) {
    keys.Doubt(servers.at(own).line,
               " has no vote, but only members with a vote serve ZooKeeper's clients. Leave this "
               "server out, or let it vote: once the others run, do `etcdctl member add " +
                   name + " --peer-urls=" + advice.PeerUrls(own) +
                   "`, and start it with the printed variables and " +
                   advice.ListenFlags(own, keys.flags()));
  } else {
    keys.Doubt(servers.begin()->second.line,
               problem + "; give " + advice.InitialCluster(voters) +
                   " with --name, --listen-peer-urls and --initial-advertise-peer-urls. With "
                   "--zookeeper-server-id=N, this message has their values");
  }
}

}  // namespace

std::optional<ZooServer> ReadZooServers(ZooKeys& keys, TextOfFile read) {
  ReadMyId(keys, read);
  const int64_t own = ParseInteger(keys.flags().Get("zookeeper-server-id")).value_or(0);
  const ZooServers servers = TakeServers(keys), voters = TakeVoters(keys, servers);
  const bool listed = keys.flags().Given("initial-cluster");
  const bool has_peers = servers.size() > 1 || keys.flags().Given("listen-peer-urls");
  const bool tls = ReadZooPeerProtection(keys, has_peers);
  if (servers.size() > 1 && !listed) AdviseCluster(keys, servers, voters, own, tls);
  if (!servers.contains(own)) return std::nullopt;
  if (listed && !voters.contains(own)) {
    keys.Warn(servers.at(own).line,
              " has no vote in ZooKeeper; here a member votes, or is a learner and serves no "
              "ZooKeeper clients");
  }
  return servers.at(own);
}

}  // namespace cairn::config
