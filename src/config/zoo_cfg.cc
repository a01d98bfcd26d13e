#include "src/config/zoo_cfg.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/config/plain_text.h"
#include "src/config/properties.h"
#include "src/config/values.h"

namespace cairn::config {
namespace {

// Keys that mean the same as a flag. Times are in milliseconds.
constexpr auto kZooCfgFlags = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"4lw.commands.whitelist", "zookeeper-words"},
    {"DigestAuthenticationProvider.superDigest", "zookeeper-super-digest"},
    {"enforceQuota", "zookeeper-enforce-quota"},
    {"extendedTypesEnabled", "zookeeper-ttl-nodes"},
    {"jute.maxbuffer", "zookeeper-max-frame-bytes"},
    {"maxClientCnxns", "zookeeper-max-connections-per-address"},
    {"maxSessionTimeout", "zookeeper-max-session-timeout"},
    {"minSessionTimeout", "zookeeper-min-session-timeout"},
    {"reconfigEnabled", "zookeeper-reconfig"},
    {"sessionRequireClientSASLAuth", "zookeeper-require-sasl"},
    {"tickTime", "zookeeper-tick-time"},
    {"znode.container.checkIntervalMs", "zookeeper-sweep-interval"},
});

struct LessIgnoringCase {
  bool operator()(const std::string& a, const std::string& b) const {
    return absl::AsciiStrToLower(a) < absl::AsciiStrToLower(b);
  }
};

// People put comments behind values, and quotes around them.
std::string_view BareValue(std::string_view value) {
  value = Trim(value.substr(0, std::min(value.find(" #"), value.find("\t#"))));
  const bool quoted =
      value.size() > 1 && value.find_first_of("\"'") == 0 && value.back() == value[0];
  return quoted ? value.substr(1, value.size() - 2) : value;
}

// Takes the keys one by one, and keeps the first error. The keys that remain have no effect.
class ZooCfg {
 public:
  ZooCfg(TextOfFile read, FlagValues* values) : read_(read), values_(*values) {}

  Status Read(const Setting& file) {
    Load(file);
    if (const auto dynamic = Take("dynamicConfigFile")) Load(*dynamic);
    if (!status_.ok()) return status_;
    // ZooKeeper's own default, which differs from that of its sample file.
    keys_.emplace("tickTime", Setting{"3000", file.value + ": tickTime"});
    ReadAccess();
    for (const auto& [key, flag] : kZooCfgFlags) {
      if (const auto setting = Take(key)) Set(flag, *setting);
    }
    ReadPorts(file, OwnClientAddress());
    ReadAdminServer();
    NeedOwnPlaces();
    std::vector<std::string> rest;
    rest.reserve(keys_.size());
    for (const auto& [key, setting] : keys_) rest.push_back(key);
    if (!rest.empty()) {
      values_.warnings.push_back(file.value + ": these keys have no effect: " + Join(rest, ", "));
    }
    return status_;
  }

 private:
  void Load(const Setting& file) {
    const Result<std::string> text = read_(file.value);
    if (!text.ok()) return Refuse(file, ": " + text.status().message());
    for (Property& property : ReadProperties(*text)) {
      // People copy the names of system properties.
      constexpr std::string_view kSystem = "zookeeper.";
      if (property.key.starts_with(kSystem)) property.key.erase(0, kSystem.size());
      const std::string_view value = BareValue(property.value);
      keys_[property.key] = {
          std::string(value),
          file.value + ", line " + std::to_string(property.line) + ": " + property.key};
      if (value.empty()) keys_.erase(property.key);
    }
  }

  std::optional<Setting> Take(std::string_view key) {
    auto found = keys_.extract(std::string(key));
    return found.empty() ? std::nullopt : std::optional(std::move(found.mapped()));
  }
  std::string TakeOr(std::string_view key, const std::string& fallback) {
    return Take(key).value_or(Setting{fallback, ""}).value;
  }
  std::optional<Setting> TakeIf(std::string_view key, bool value) {
    const auto setting = Take(key);
    return setting && IsOn(*setting) == value ? setting : std::nullopt;
  }
  bool IsOn(const Setting& setting) {
    const std::optional<bool> on = ParseBool(setting.value);
    if (!on) Refuse(setting, "=" + Quoted(setting.value) + " is not true or false");
    return on.value_or(false);
  }

  void Refuse(const Setting& setting, const std::string& what) {
    if (status_.ok()) status_ = Invalid(setting.shown + what);
  }

  void Set(std::string_view name, Setting setting) {
    if (values_.Given(name) || !status_.ok()) return;
    const FlagSpec& flag = *FindFlag(name);
    if (flag.kind == FlagKind::kDuration) {
      const std::optional<int64_t> ms = ParsePadded(setting.value);
      if (!ms)
        return Refuse(setting, "=" + Quoted(setting.value) + " is not a number of milliseconds");
      if (*ms == -1) return;  // the default
      setting.value = std::to_string(*ms) + "ms";
    }
    if (name == "zookeeper-max-connections-per-address" && setting.value == "-1")
      setting.value = "0";
    status_ = values_.Set(flag, setting.shown, setting.value);
  }

  void ReadAccess() {
    if (const auto skip = TakeIf("skipACL", true)) {
      Refuse(*skip, " cannot be used, because ACLs always count; remove it");
    }
    if (const auto enforce = TakeIf("enforce.auth.enabled", true)) {
      if (TakeOr("enforce.auth.schemes", "") != "sasl") {
        Refuse(*enforce, " works only with enforce.auth.schemes=sasl");
      }
      Set("zookeeper-require-sasl", *enforce);
    }
    // Many files have this key, but ZooKeeper ignores it. Either guess would surprise somebody.
    const auto scheme = Take("requireClientAuthScheme");
    if (scheme && !keys_.contains("sessionRequireClientSASLAuth") &&
        !values_.Given("zookeeper-require-sasl")) {
      Refuse(*scheme,
             " keeps no client out of ZooKeeper; say what you want with "
             "--zookeeper-require-sasl=true or =false");
    }
    if (const auto digests = TakeIf("DigestAuthenticationProvider.enabled", false)) {
      Refuse(*digests, " cannot be used, because logins with digests always work; remove it");
    }
    const auto algorithm = Take("DigestAuthenticationProvider.digestAlg");
    if (algorithm && algorithm->value != "SHA1" && algorithm->value != "SHA-1") {
      Refuse(*algorithm, " cannot be used: digests are always made with SHA1");
    }
    std::erase_if(keys_, [this](const auto& entry) {
      const bool provider = absl::StartsWithIgnoreCase(entry.first, "authProvider.");
      if (provider) CheckProvider(entry.second);
      return provider;
    });
  }

  void CheckProvider(const Setting& provider) {
    const auto is = [&](const std::string& name) {
      return provider.value ==
             "org.apache.zookeeper.server.auth." + name + "AuthenticationProvider";
    };
    if (is("X509") || is("Digest") || is("IP")) return;
    if (!is("SASL"))
      return Refuse(provider, " cannot be used: the schemes are digest, ip, x509 and sasl");
    if (values_.Get("zookeeper-jaas-file").empty()) {
      Refuse(provider, " needs users; give ZooKeeper's JAAS file as --zookeeper-jaas-file");
    }
  }

  // The part behind ';' of this member's line server.N. The file myid in dataDir has the N.
  std::optional<Setting> OwnClientAddress() {
    if (const auto folder = keys_.find("dataDir"); folder != keys_.end()) {
      const std::string path = folder->second.value + "/myid";
      const Result<std::string> text = read_(path);
      // A server by itself needs no number. Debian's package has a sentence there.
      if (const auto id = text.ok() ? ParsePadded(Trim(PlainText(*text))) : std::nullopt)
        Set("zookeeper-server-id", {std::to_string(*id), path});
    }
    const auto line = keys_.find("server." + std::string(values_.Get("zookeeper-server-id")));
    if (line == keys_.end()) return std::nullopt;
    const std::vector<std::string_view> parts = Split(line->second.value, ';');
    if (parts.size() < 2) return std::nullopt;
    return Setting{std::string(parts[1]), line->second.shown};
  }

  // Ends with a colon.
  std::string TakeHost(std::string_view key) {
    const std::string host = TakeOr(key, "0.0.0.0");
    const bool bare_v6 = host.find(':') != std::string::npos && !host.starts_with('[');
    return (bare_v6 ? "[" + host + "]" : host) + ":";
  }

  void ReadPorts(const Setting& file, std::optional<Setting> urls) {
    if (values_.Given("listen-zookeeper-urls")) return;
    // ZooKeeper does not open a port 0.
    if (const auto port = Take("clientPort"); port && port->value != "0" && !urls) {
      urls = {TakeHost("clientPortAddress") + port->value, port->shown};
    }
    if (const auto port = Take("secureClientPort"); port && port->value != "0") {
      const std::string url = "tls://" + TakeHost("secureClientPortAddress") + port->value;
      urls = {urls ? urls->value + "," + url : url, port->shown};
      if (absl::AsciiStrToLower(TakeOr("ssl.clientAuth", "need")) == "need" &&
          values_.Get("trusted-ca-file").empty()) {
        Refuse(
            *port,
            " needs --cert-file, --key-file and --trusted-ca-file, because Java's key stores are "
            "not read. If clients show no certificates, write ssl.clientAuth=none");
      }
    }
    if (urls) return Set("listen-zookeeper-urls", *urls);
    Refuse(
        file,
        ": " + Quoted(file.value) +
            " has no clientPort; add it, or choose its line server.N with --zookeeper-server-id");
  }

  // Unlike ZooKeeper's, it is off unless the file mentions it.
  void ReadAdminServer() {
    const std::optional<Setting> enable = Take("admin.enableServer");
    if (enable && !IsOn(*enable)) return;
    const std::optional<Setting> port = Take("admin.serverPort");
    if (!enable && !port) return;
    const std::string scheme = TakeIf("admin.forceHttps", true) ? "https://" : "http://";
    const auto certificates = TakeIf("admin.needClientAuth", true);
    if (certificates && scheme == "https://" && values_.Get("trusted-ca-file").empty()) {
      Refuse(*certificates, " needs --trusted-ca-file, because Java's key stores are not read");
    }
    Set("listen-zookeeper-admin-urls",
        {scheme + TakeHost("admin.serverAddress") + (port ? port->value : "8080"),
         port ? port->shown : enable->shown});
  }

  // Without flags in their place, these keys would promise data or members that are not there. So a
  // member without data refuses to start.
  void NeedOwnPlaces() {
    std::vector<std::string> members;
    std::string shown;
    for (const auto& [key, setting] : keys_) {
      const bool folder =
          absl::EqualsIgnoreCase(key, "dataDir") || absl::EqualsIgnoreCase(key, "dataLogDir");
      if (folder && !values_.Given("data-dir")) {
        values_.doubts.push_back(
            setting.shown +
            " holds ZooKeeper's files, which are not read; give another folder as "
            "--data-dir. `cairn import-zookeeper` copies the nodes");
      }
      if (!absl::StartsWithIgnoreCase(key, "server.")) continue;
      const std::string& line = setting.value;
      const std::string host = line.substr(0, line.find(':', line[0] == '[' ? line.find(']') : 0));
      members.push_back("m" + key.substr(key.find('.') + 1) + "=http://" + host + ":2380");
      shown = setting.shown;
    }
    if (members.size() > 1 && !values_.Given("initial-cluster")) {
      values_.doubts.push_back(
          shown + " does not make a cluster here; give --initial-cluster=" + Join(members, ",") +
          " with --name, --listen-peer-urls and --initial-advertise-peer-urls");
    }
  }

  TextOfFile read_;
  FlagValues& values_;
  std::map<std::string, Setting, LessIgnoringCase> keys_;  // no value is empty
  Status status_;
};

}  // namespace

Status AddZooCfg(TextOfFile read, FlagValues* values) {
  const auto file = values->given.extract("zookeeper-config-file");
  if (file.empty() || file.mapped().value.empty()) return OkStatus();
  return ZooCfg(read, values).Read(file.mapped());
}

}  // namespace cairn::config
