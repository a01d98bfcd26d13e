// The flags of the process and its member. Most are etcd's. Each service has a table of its own.
#include <algorithm>
#include <array>

#include "src/config/config.h"

namespace cairn::config {
namespace {

using enum FlagKind;
using enum FlagTopic;

constexpr std::string_view kNoDiscovery =
    "there is no discovery, list the members in --initial-cluster";
constexpr std::string_view kNoProxy = "there is no proxy mode";

constexpr SettingGroup kCompactionSettings;

constexpr std::array kFlags = std::to_array<FlagSpec>({
    {"address", kText, "", kMember,
     "where others reach this machine; the member then serves all protocols on their usual ports, "
     "except where a flag gives other URLs, or none"},
    {"advertise-client-urls", kList, "http://localhost:2379", kMember,
     "where clients reach this member, comma-separated"},
    {"audit-log", kPath, "", kLog,
     "folder for the audit log: who changed something, or was refused"},
    {"audit-log-data", kBool, "false", kLog, "the audit log also has each access to data"},
    {"audit-log-size", kText, "256MiB", kLog,
     "size limit of each of the four audit logs; refusals get at most 32 MiB"},
    {"auto-compaction-mode", kText, "periodic", kData,
     "periodic or revision; whether the retention is a time or a number of revisions",
     &kCompactionSettings},
    {"auto-compaction-retention", kText, "0", kData,
     "how much history to keep: hours (or a duration such as 30m), or revisions; 0 keeps all",
     &kCompactionSettings},
    {"auto-tls", kBool, "false", kClientTls,
     "use a self-signed certificate for https:// client URLs, unless --cert-file is given"},
    {"busy-store-rate", kInteger, "0", kClients,
     "throttle a busy store to this many small writes, and reads, a second while a much quieter "
     "store writes, but not below four times that store's rate; 0: no limit"},
    {"cert-file", kPath, "", kClientTls,
     "server certificate for https:// client URLs, in PEM format"},
    {"cipher-suites", kList, "", kClientTls,
     "suites for TLS 1.2, under their names in Go; those of TLS 1.3 are always on"},
    {"client-cert-allowed-hostname", kList, "", kClientTls,
     "a client's certificate must be for one of these host names"},
    {"client-cert-auth", kBool, "false", kClientTls,
     "clients must show a certificate, as with --trusted-ca-file; its common name is their user"},
    {"client-cert-optional", kBool, "false", kClientTls,
     "clients without a certificate may connect all the same, to log in with a password"},
    {"client-crl-file", kPath, "", kClientTls,
     "revoked certificates of clients, in PEM or DER format"},
    {"config-file", kPath, "", kMember,
     "YAML file with these flags as keys; every other flag and variable is then ignored"},
    {"connection-loops", kText, "auto", kClients,
     "threads for the sockets, TLS and HTTP of clients; auto: one for every four cores, up to 8; "
     "at least 1 with several --group-loops"},
    {"corrupt-check-time", kDuration, "0s", kData,
     "how often the members compare hashes of their data; 0: every hour"},
    {"cors", kList, "", kClients,
     "origins whose pages may use the JSON gateway, comma-separated; none unless given"},
    {"data-dir", kPath, "", kMember, "the member's data directory (default: <name>.etcd)"},
    {"debug", kBool, "false", kLog, "the same as --log-level=debug"},
    {"discovery", kText, "", kNoEffect, kNoDiscovery},
    {"discovery-cacert", kPath, "", kNoEffect, kNoDiscovery},
    {"discovery-cert", kPath, "", kNoEffect, kNoDiscovery},
    {"discovery-dial-timeout", kDuration, "2s", kNoEffect, kNoDiscovery},
    {"discovery-endpoints", kList, "", kNoEffect, kNoDiscovery},
    {"discovery-fallback", kText, "exit", kNoEffect, kNoDiscovery},
    {"discovery-insecure-skip-tls-verify", kBool, "false", kNoEffect, kNoDiscovery},
    {"discovery-insecure-transport", kBool, "true", kNoEffect, kNoDiscovery},
    {"discovery-keepalive-time", kDuration, "2s", kNoEffect, kNoDiscovery},
    {"discovery-keepalive-timeout", kDuration, "6s", kNoEffect, kNoDiscovery},
    {"discovery-key", kPath, "", kNoEffect, kNoDiscovery},
    {"discovery-password", kText, "", kNoEffect, kNoDiscovery},
    {"discovery-proxy", kText, "", kNoEffect, kNoDiscovery},
    {"discovery-request-timeout", kDuration, "5s", kNoEffect, kNoDiscovery},
    {"discovery-srv", kText, "", kNoEffect, kNoDiscovery},
    {"discovery-srv-name", kText, "", kNoEffect, kNoDiscovery},
    {"discovery-token", kText, "", kNoEffect, kNoDiscovery},
    {"discovery-user", kText, "", kNoEffect, kNoDiscovery},
    {"election-delay", kInteger, "0", kElections,
     "extra milliseconds before this member starts an election, so that the others usually win"},
    {"election-timeout", kInteger, "1000", kElections,
     "milliseconds without a leader until an election; at least 5 heartbeats, at most 50000"},
    {"enable-log-rotation", kBool, "false", kLog,
     "rotate the files of --log-outputs when they are full"},
    {"experimental-corrupt-check-time", kDuration, "0s", kData, "as --corrupt-check-time"},
    {"experimental-max-learners", kInteger, "1", kCluster, "the same as --max-learners"},
    {"experimental-peer-skip-client-san-verification", kBool, "false", kPeerTls,
     "as --peer-skip-client-san-verification"},
    {"experimental-snapshot-catchup-entries", kInteger, "", kData, "as --snapshot-catchup-entries"},
    {"force-new-cluster", kBool, "false", kCluster,
     "turn this member, whose cluster has lost its majority for good, into a new cluster of one "
     "(docs/operating/recovery.md)"},
    {"group-loops", kText, "1", kMember,
     "threads that the stores spread over; 1: the main one; auto: one for every four cores, from 1 "
     "to 8"},
    {"grpc-keepalive-interval", kDuration, "2h", kClients,
     "a client that sends nothing for this long is pinged; if this or grpc-keepalive-timeout is 0, "
     "gRPC's own values apply, 2h and 20s, as in etcd"},
    {"grpc-keepalive-min-time", kDuration, "5s", kClients,
     "a client that keeps pinging more often is disconnected; with no open call, the limit is 2h"},
    {"grpc-keepalive-timeout", kDuration, "20s", kClients,
     "a client that does not answer a ping for this long is disconnected; 0: see "
     "grpc-keepalive-interval"},
    {"heartbeat-interval", kInteger, "100", kElections, "milliseconds between heartbeats"},
    {"host-whitelist", kList, "*", kClients,
     "host names that HTTP/1 requests without TLS may be sent to, comma-separated; *: all"},
    {"initial-advertise-peer-urls", kList, "http://localhost:2380", kMember,
     "where the other members reach this one, comma-separated"},
    {"initial-cluster", kList, "", kCluster,
     "the first members: name=peer-url,... (default: this member alone)"},
    {"initial-cluster-needs-all", kBool, "false", kCluster,
     "begin a new cluster only when all first members answer, as members with --address do unless "
     "this is false; not with a witness"},
    {"initial-cluster-state", kText, "new", kCluster,
     "whether a member without data begins a cluster (new), joins one (existing), or does what "
     "fits, and also adds or replaces itself (auto)"},
    {"initial-cluster-token", kText, "etcd-cluster", kCluster,
     "any text, the same on all members; it keeps two clusters with the same URLs apart"},
    {"key-file", kPath, "", kClientTls, "private key for --cert-file"},
    {"leader-lease", kBool, "false", kElections,
     "the leader serves linearizable reads under a lease, without a round of heartbeats; a "
     "majority of the members needs this flag"},
    {"leader-lease-drift", kInteger, "10", kElections,
     "percent by which the members' clocks may differ in speed; for --leader-lease"},
    {"listen-client-http-urls", kList, "", kMember,
     "more addresses for clients (each address serves gRPC and HTTP)"},
    {"listen-client-urls", kList, "http://localhost:2379", kMember,
     "where to listen for clients, comma-separated; port 0 lets the system choose"},
    {"listen-metrics-urls", kList, "", kLog,
     "more addresses, for /metrics, /version and the health checks"},
    {"listen-peer-urls", kList, "http://localhost:2380", kMember,
     "where to listen for the other members, comma-separated"},
    {"log-format", kText, "json", kLog,
     "text, json or console; not given: text on a terminal, json elsewhere"},
    {"log-level", kText, "info", kLog, "debug, info, warn or error"},
    {"log-outputs", kPaths, "default", kLog,
     "stderr (the default), stdout or paths of files, comma-separated"},
    {"log-rotation-config-json", kText, "", kLog,
     "megabytes in a file, days and files to keep (0: all); default: "
     R"({"maxsize":100,"maxage":0,"maxbackups":0})"},
    {"max-concurrent-streams", kInteger, "4294967295", kClients,
     "maximum number of concurrent requests on one client connection"},
    {"max-learners", kInteger, "1", kCluster, "maximum number of learners at a time"},
    {"name", kText, "default", kMember, "this member's name in --initial-cluster"},
    {"peer-auto-tls", kBool, "false", kPeerTls,
     "use a self-signed certificate for https:// peer URLs, unless --peer-cert-file is given"},
    {"peer-cert-allowed-cn", kList, "", kPeerTls,
     "the certificate of another member must have one of these common names"},
    {"peer-cert-allowed-hostname", kList, "", kPeerTls,
     "the certificate of another member must be for one of these host names"},
    {"peer-cert-file", kPath, "", kPeerTls,
     "this member's certificate for https:// peer URLs, in PEM format"},
    {"peer-client-cert-auth", kBool, "false", kPeerTls,
     "members must show a certificate; --peer-trusted-ca-file implies it"},
    {"peer-client-cert-file", kPath, "", kPeerTls,
     "certificate to show when connecting to members, if it is another one"},
    {"peer-client-key-file", kPath, "", kPeerTls, "private key for --peer-client-cert-file"},
    {"peer-crl-file", kPath, "", kPeerTls, "revoked certificates of members, in PEM or DER format"},
    {"peer-key-file", kPath, "", kPeerTls, "private key for --peer-cert-file"},
    {"peer-skip-client-san-verification", kBool, "false", kPeerTls,
     "admit a member from an address that its certificate is not for, as behind NAT, or with a "
     "certificate that only a client could use"},
    {"peer-trusted-ca-file", kPath, "", kPeerTls,
     "members must show a certificate from one of the CAs in this file"},
    {"pre-vote", kBool, "true", kElections,
     "ask whether an election could be won before starting it"},
    {"proxy", kText, "off", kNoEffect, kNoProxy},
    {"proxy-dial-timeout", kInteger, "1000", kNoEffect, kNoProxy},
    {"proxy-failure-wait", kInteger, "5000", kNoEffect, kNoProxy},
    {"proxy-read-timeout", kInteger, "0", kNoEffect, kNoProxy},
    {"proxy-refresh-interval", kInteger, "30000", kNoEffect, kNoProxy},
    {"proxy-write-timeout", kInteger, "5000", kNoEffect, kNoProxy},
    {"quota-backend-bytes", kInteger, "0", kData,
     "space quota of the default store, and of each named store or shard without its own; 0: 2 "
     "GiB, below 0: no limit",
     &kSingleSetting},
    {"self-signed-cert-validity", kInteger, "1", kClientTls,
     "years for which --auto-tls and --peer-auto-tls make certificates"},
    {"snapshot-catchup-entries", kInteger, "", kData,
     "the most log entries to keep for a lagging member (default: only their size is limited, to "
     "that of a snapshot, within 256 MiB to 1 GiB)"},
    {"snapshot-count", kInteger, "", kData,
     "writes between two flushes of the store, after which the log can be cut (default: flush by "
     "size)"},
    {"strict-reconfig-check", kBool, "true", kCluster,
     "refuse membership changes that would lose the quorum"},
    {"tls-max-version", kText, "", kClientTls, "TLS1.2 or TLS1.3; empty: the highest"},
    {"tls-min-version", kText, "TLS1.2", kClientTls, "TLS1.2 or TLS1.3"},
    {"trusted-ca-file", kPath, "", kClientTls,
     "clients must show a certificate from one of the CAs in this file"},
    {"wal-dir", kPath, "", kMember, "where the Raft log is kept (default: <data-dir>/member/wal)"},
    {"witness-after", kText, "300ms", kElections,
     "with a witness: how long a write waits for the second replica before it commits with one; "
     "never: it always waits"},
});

static_assert(std::ranges::is_sorted(kFlags, {}, &FlagSpec::name));

}  // namespace

const FlagTable& ProcessFlags() {
  static const FlagTable kTable = [] {
    FlagTable table;
    table.Add({kFlags});
    return table;
  }();
  return kTable;
}

}  // namespace cairn::config
