// The flags of ZooKeeper's service, and its files of settings.
#include <algorithm>
#include <array>

#include "src/services/zookeeper/config/zookeeper_flags.h"

namespace cairn::config {
namespace {

using enum FlagKind;
using enum FlagTopic;

constexpr std::array kZooKeeperFlags = std::to_array<FlagSpec>({
    {"advertise-zookeeper-url", kText, "", kOwn,
     "where ZooKeeper's clients reach this member, for /zookeeper/config; or none, or like-others "
     "(default: where it listens, but none with TLS)"},
    {"listen-zookeeper-admin-urls", kList, "", kOwn,
     "where to serve ZooKeeper's admin pages, /commands"},
    {"listen-zookeeper-urls", kList, "", kOwn,
     "where to listen for ZooKeeper's clients, comma-separated: HOST:PORT, tls://HOST:PORT or "
     "tls+plain://HOST:PORT"},
    {"zookeeper-admin-pages-off", kList, "", kOwn,
     "admin pages that are refused: snapshot, restore"},
    {"zookeeper-admin-path", kText, "/commands", kOwn, "the path of the admin pages"},
    {"zookeeper-config-file", kPath, "", kOwn,
     "an existing zoo.cfg; flags take precedence over its keys"},
    {"zookeeper-digest-algorithm", kText, "SHA1", kOwn,
     "the hash in ids of the scheme digest, such as SHA-256 or SHA3-256; none: no such logins"},
    {"zookeeper-enforce-quota", kBool, "false", kOwn,
     "refuse writes that exceed a quota's hard limit"},
    {"zookeeper-ensemble-names", kList, "", kOwn,
     "names of this cluster; a client that asks for another with `addauth ensemble` is refused"},
    {"zookeeper-jaas-file", kPath, "", kOwn,
     "a JAAS file whose section Server has the users for SASL with DIGEST-MD5"},
    {"zookeeper-jaas-section", kText, "Server", kOwn,
     "the section of --zookeeper-jaas-file that has the users"},
    {"zookeeper-max-connections", kInteger, "0", kOwn,
     "maximum number of connections to this member; 0: as many as its open files allow"},
    {"zookeeper-max-connections-per-address", kInteger, "60", kOwn,
     "connections that one IP address may have to this member; 0: no limit"},
    {"zookeeper-max-frame-bytes", kInteger, "1048575", kOwn,
     "the largest request, as jute.maxbuffer"},
    {"zookeeper-max-session-timeout", kDuration, "0s", kOwn,
     "the longest timeout that a session gets; 0: 20 ticks"},
    {"zookeeper-min-session-timeout", kDuration, "0s", kOwn,
     "the shortest timeout that a session gets; 0: 2 ticks"},
    {"zookeeper-reads", kText, "linearizable", kOwn,
     "linearizable, or session: a read may be old, but not older than its session has seen"},
    {"zookeeper-reconfig", kBool, "false", kOwn, "clients may change the members with reconfig"},
    {"zookeeper-require-sasl", kBool, "false", kOwn, "clients must log in with SASL"},
    {"zookeeper-require-schemes", kList, "", kOwn,
     "clients must log in with one of these: digest, ip, sasl, x509; ip admits everybody, and "
     "digest any password"},
    {"zookeeper-server-id", kInteger, "0", kOwn,
     "this member's number in /zookeeper/config; 0: the first free one"},
    {"zookeeper-skip-acl", kBool, "false", kOwn, "every client of this member bypasses all ACLs"},
    {"zookeeper-super-digest", kText, "", kOwn,
     "USER:DIGEST of the user who bypasses all ACLs, as in a digest ACL"},
    {"zookeeper-super-subject", kText, "", kOwn,
     "the subject of a client's certificate that bypasses all ACLs, as in an x509 ACL"},
    {"zookeeper-super-users", kList, "", kOwn, "the SASL users who bypass all ACLs"},
    {"zookeeper-sweep-interval", kDuration, "1m", kOwn,
     "how often empty containers and expired TTL nodes are deleted"},
    {"zookeeper-tick-time", kDuration, "2s", kOwn,
     "the unit of the default bounds for session timeouts"},
    {"zookeeper-ttl-nodes", kBool, "true", kOwn, "clients may create nodes with a TTL"},
    {"zookeeper-unused-container-age", kDuration, "0s", kOwn,
     "when a container that never had a child is deleted; 0: never"},
    {"zookeeper-words", kList, "srvr", kOwn,
     "the four-letter words that are answered besides srvr, or *"},
});

static_assert(std::ranges::is_sorted(kZooKeeperFlags, {}, &FlagSpec::name));

bool IsLineOfZooCfg(std::string_view key, std::string_view /*line*/) {
  return key == "clientport" || key == "secureclientport" || key == "ticktime" ||
         key == "initlimit" || key == "dynamicconfigfile" || key.starts_with("server.");
}

bool IsLineOfJaas(std::string_view /*key*/, std::string_view line) {
  return line.find("LoginModule") != std::string_view::npos;
}

constexpr std::array kZooKeeperFiles = {
    SettingsKind{"zookeeper-config-file", "ZooKeeper's zoo.cfg", IsLineOfZooCfg},
    SettingsKind{"zookeeper-jaas-file", "a JAAS file", IsLineOfJaas}};

}  // namespace

FlagSet ZooKeeperFlags() { return {kZooKeeperFlags, "ZooKeeper's protocol:", kZooKeeperFiles}; }

}  // namespace cairn::config
