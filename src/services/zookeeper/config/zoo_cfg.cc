#include "src/services/zookeeper/config/zoo_cfg.h"

#include <absl/strings/match.h>

#include <array>
#include <optional>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/settings_kind.h"
#include "src/services/frontend/config/values.h"
#include "src/services/zookeeper/config/zoo_cfg_keys.h"

namespace cairn::config {
namespace {

using KeyAndText = std::pair<std::string_view, std::string_view>;

// Keys that mean the same as a flag. Times are in milliseconds.
constexpr auto kZooCfgFlags = std::to_array<KeyAndText>({
    {"4lw.commands.whitelist", "zookeeper-words"},
    {"admin.commandURL", "zookeeper-admin-path"},
    {"DigestAuthenticationProvider.superDigest", "zookeeper-super-digest"},
    {"enforceQuota", "zookeeper-enforce-quota"},
    {"ensembleAuthName", "zookeeper-ensemble-names"},
    {"extendedTypesEnabled", "zookeeper-ttl-nodes"},
    {"jute.maxbuffer", "zookeeper-max-frame-bytes"},
    {"maxClientCnxns", "zookeeper-max-connections-per-address"},
    {"maxCnxns", "zookeeper-max-connections"},
    {"maxSessionTimeout", "zookeeper-max-session-timeout"},
    {"minSessionTimeout", "zookeeper-min-session-timeout"},
    {"reconfigEnabled", "zookeeper-reconfig"},
    {"sasl.serverconfig", "zookeeper-jaas-section"},
    {"tickTime", "zookeeper-tick-time"},
    {"X509AuthenticationProvider.superUser", "zookeeper-super-subject"},
    {"znode.container.checkIntervalMs", "zookeeper-sweep-interval"},
    {"znode.container.maxNeverUsedIntervalMs", "zookeeper-unused-container-age"},
});

// Keys whose loss somebody would notice, unless they are false. Each gets a warning of its own.
constexpr auto kZooCfgLosses = std::to_array<KeyAndText>({
    {"allowSaslFailedClients", "a client whose login fails is always disconnected"},
    {"audit.enable", "use --audit-log=FOLDER with --audit-log-data"},
    {"kerberos.removeHostFromPrincipal", "a SASL id is always the user's whole name"},
    {"kerberos.removeRealmFromPrincipal", "a SASL id is always the user's whole name"},
    {"letAnySaslUserDoX", "an ACL of the scheme sasl admits only the user that it names"},
    {"localSessionsEnabled", "all sessions are known to the whole cluster"},
    {"oraclePath", "two machines need `cairn witness` on a third to outlast the loss of one"},
    {"readonlymode.enabled", "a member without a majority serves no ZooKeeper clients"},
});

// An empty host means all addresses.
std::string HostAndPort(const std::string& host, const std::string& port) {
  const bool bare_v6 = host.find(':') != std::string::npos && !host.starts_with('[');
  return (host.empty() ? "0.0.0.0" : bare_v6 ? "[" + host + "]" : host) + ":" + port;
}

std::string TakeHost(ZooKeys& keys, std::string_view key) {
  return keys.Take(key).value_or(Setting()).value;
}

// A port for clients: from this member's line, or else from `key` and its key for the address.
std::optional<Setting> TakePort(ZooKeys& keys, const std::string& key,
                                const std::optional<zookeeper::ServerSpec::Place>& in_line,
                                const std::string& line_shown) {
  std::optional<Setting> port = keys.Take(key);
  if (port && port->value == "0") port.reset();  // ZooKeeper does not open it
  if (!port && !in_line) return std::nullopt;
  const std::string host = TakeHost(keys, key + "Address");
  if (!in_line) return Setting{HostAndPort(host, port->value), port->shown};
  if (port && ParsePadded(port->value) != ParsePadded(in_line->port)) {
    keys.Doubt(*port, " differs from the port in this member's line server.N; remove one of them");
  }
  const bool everywhere = in_line->host.empty() || in_line->host == "0.0.0.0";
  return Setting{HostAndPort(everywhere ? host : in_line->host, in_line->port), line_shown};
}

bool HasCertificate(const ZooKeys& keys) {
  return keys.Has("cert-file") || ParseBool(keys.flags().Get("auto-tls")) == true;
}

// Unless told otherwise, ZooKeeper admits no client with TLS that lacks a certificate.
std::optional<std::string> WhatClientTlsLacks(const ZooKeys& keys) {
  const std::string wanted = keys.Peek("ssl.clientAuth").value_or(Setting()).value;
  if (!absl::EqualsIgnoreCase(wanted, "none") && !absl::EqualsIgnoreCase(wanted, "want") &&
      !keys.Has("trusted-ca-file")) {
    return " needs --cert-file, --key-file and --trusted-ca-file, because Java's key stores are "
           "not read. If clients show no certificates, write ssl.clientAuth=none";
  }
  if (HasCertificate(keys)) return std::nullopt;
  return " needs --cert-file and --key-file, because Java's key stores are not read";
}

// Returns whether the file has a port.
bool ReadClientPorts(ZooKeys& keys, const ZooServer& own) {
  std::optional<Setting> urls = TakePort(keys, "clientPort", own.spec.clients, own.line.shown);
  const auto tls = TakePort(keys, "secureClientPort", own.spec.tls_clients, own.line.shown);
  // ZooKeeper tells clients only of an address in the line. Without one, they keep their own.
  // But a list that lacks only some members would steer clients away from those.
  if (tls) {
    keys.Set("advertise-zookeeper-url", {"none", tls->shown});
  } else if (urls) {
    keys.Set("advertise-zookeeper-url",
             {own.spec.clients ? urls->value : "like-others", urls->shown});
  }
  const std::optional<std::string> lack = WhatClientTlsLacks(keys);
  if (const auto shared = urls ? keys.TakeIf("client.portUnification", true) : std::nullopt) {
    if (lack) {
      keys.Doubt(*shared, *lack);
    } else {
      urls->value.insert(0, kSharedPortScheme);
    }
  }
  if (tls) {
    if (lack) keys.Refuse(*tls, *lack);
    urls = {(urls ? urls->value + "," : "") + "tls://" + tls->value, tls->shown};
  }
  if (urls) keys.Set("listen-zookeeper-urls", *urls);
  return urls.has_value();
}

// Unlike that of ZooKeeper 3.9, it is off unless the file mentions it.
void ReadAdminServer(ZooKeys& keys) {
  Setting off;
  for (const std::string page : {"snapshot", "restore"}) {
    const auto key = keys.TakeIf("admin." + page + ".enabled", false);
    if (key) off = {off.value + "," + page, key->shown};
  }
  if (!off.value.empty()) keys.Set("zookeeper-admin-pages-off", off);
  const std::optional<Setting> enable = keys.Peek("admin.enableServer");
  if (keys.TakeIf("admin.enableServer", false)) return;
  const std::optional<Setting> port = keys.Take("admin.serverPort");
  if (!enable && !port) return;
  std::string scheme = "http://";
  if (keys.TakeIf("admin.forceHttps", true)) {
    scheme = "https://";
  } else if (const auto shared = keys.TakeIf("admin.portUnification", true)) {
    if (HasCertificate(keys)) {
      scheme = kSharedPortScheme;
    } else {
      keys.Doubt(*shared, " needs --cert-file and --key-file");
    }
  }
  const auto certificates = keys.TakeIf("admin.needClientAuth", true);
  if (certificates && !keys.Has("trusted-ca-file")) {
    const std::string why = " needs --trusted-ca-file, because Java's key stores are not read";
    if (scheme == "https://") keys.Refuse(*certificates, why);
    if (scheme == kSharedPortScheme) keys.Doubt(*certificates, why);
  }
  const std::string host = TakeHost(keys, "admin.serverAddress");
  keys.Set("listen-zookeeper-admin-urls", {scheme + HostAndPort(host, port ? port->value : "8080"),
                                           (port ? port : enable)->shown});
}

void ReadPrometheus(ZooKeys& keys) {
  const std::optional<Setting> provider = keys.Peek("metricsProvider.className");
  if (!provider || !provider->value.ends_with(".PrometheusMetricsProvider")) return;
  if (keys.flags().Given("listen-metrics-urls")) return;
  keys.Take("metricsProvider.className");
  const std::optional<Setting> host = keys.Take("metricsProvider.httpHost");
  const std::string place = host ? host->value : "";
  if (place != "localhost" && place.find(':') == std::string::npos &&
      place.find_first_not_of("0123456789.") != std::string::npos) {
    return keys.Doubt(*host, " is a name; write the IP address to listen on");
  }
  const std::optional<Setting> tls = keys.Take("metricsProvider.httpsPort");
  std::optional<Setting> plain = keys.Take("metricsProvider.httpPort");
  if (!plain && !tls) plain = {"7000", provider->shown};
  Setting urls;
  if (plain && plain->value != "-1") {
    urls = {"http://" + HostAndPort(place, plain->value), plain->shown};
  }
  if (tls && tls->value != "-1") {
    const bool anybody = keys.TakeIf("metricsProvider.ssl.need.client.auth", false).has_value();
    if (HasCertificate(keys) && (anybody || keys.Has("trusted-ca-file"))) {
      urls = {urls.value + ",https://" + HostAndPort(place, tls->value), tls->shown};
    } else {
      keys.Doubt(*tls, " needs --cert-file, --key-file and --trusted-ca-file");
    }
  }
  if (!urls.value.empty()) keys.Set("listen-metrics-urls", urls);
}

// Without a flag in their place, these keys would promise data that is not there.
void NeedOwnFolder(ZooKeys& keys) {
  for (const char* const key : {"dataDir", "dataLogDir"}) {
    const std::optional<Setting> folder = keys.Peek(key);
    if (!folder || keys.flags().Given("data-dir")) continue;
    keys.Doubt(*folder,
               " holds ZooKeeper's files, which are not read; give another folder as --data-dir. "
               "`cairn import-zookeeper` copies the nodes");
  }
}

void ReadSimpleKeys(ZooKeys& keys, const Setting& file) {
  for (const auto& [key, flag] : kZooCfgFlags) {
    if (const auto setting = keys.Take(key)) keys.Set(flag, *setting);
  }
  // ZooKeeper's own default, which differs from that of its sample file.
  keys.Set("zookeeper-tick-time", {"3000", file.value + ": tickTime"});
  for (const auto& [key, loss] : kZooCfgLosses) {
    const std::optional<Setting> setting = keys.Take(key);
    if (!setting || ParseBool(setting->value) == false) continue;
    keys.Warn(*setting, " has no effect: " + std::string(loss));
  }
}

Status LoadZooCfg(ZooKeys& keys, const Setting& file, TextOfFile read) {
  const Result<std::string> text = read(file.value);
  if (!text.ok()) return Invalid(file.shown + ": " + text.status().message());
  if (const auto other =
          OtherKindOfSettings(*keys.flags().table, *text, file.value, "zookeeper-config-file")) {
    if (!keys.Has("listen-zookeeper-urls")) return Invalid(file.shown + ": " + *other);
    keys.Doubt(file, ": " + *other);
    return OkStatus();  // its lines may be passwords, which a warning would show as keys
  }
  keys.Add(*text, file.value);
  return OkStatus();
}

}  // namespace

Status AddZooCfg(TextOfFile read, FlagValues* values) {
  const auto given = values->given.extract("zookeeper-config-file");
  if (given.empty() || given.mapped().value.empty()) return OkStatus();
  const Setting& file = given.mapped();
  ZooKeys keys(values);
  if (Status s = LoadZooCfg(keys, file, read); !s.ok()) return s;
  if (const auto dynamic = keys.Take("dynamicConfigFile")) {
    if (Status s = LoadZooCfg(keys, *dynamic, read); !s.ok()) return s;
  }
  NeedOwnFolder(keys);
  ReadSimpleKeys(keys, file);
  ReadZooLogins(keys);
  const std::optional<ZooServer> own = ReadZooServers(keys, read);
  const bool own_ports = !values->Given("listen-zookeeper-urls");
  if (!own_ports) {
    if (!keys.Has("listen-zookeeper-urls")) {
      keys.Doubt(values->given.at("listen-zookeeper-urls"),
                 " is empty, so the ports of " + Quoted(file.value) + " stay closed; leave it out");
    }
  } else if (!ReadClientPorts(keys, own.value_or(ZooServer()))) {
    keys.Refuse(file, ": " + Quoted(file.value) +
                          " has no clientPort; add it, or choose its line server.N with "
                          "--zookeeper-server-id");
  }
  ReadZooClientTls(keys, own_ports);
  ReadAdminServer(keys);
  ReadPrometheus(keys);
  if (const std::vector<std::string> rest = keys.Rest(); !rest.empty()) {
    values->warnings.push_back(file.value + ": these keys have no effect: " + Join(rest, ", "));
  }
  return keys.status();
}

}  // namespace cairn::config
