#include "src/config/tls_flags.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/net/tls/ciphers.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {
namespace {

constexpr int64_t kMostYears = 100;

// Reads the flags of one network. Those for the peers begin with "peer-".
class NetworkFlags {
 public:
  NetworkFlags(const FlagValues& values, bool peers) : values_(values), peers_(peers) {}

  std::string Name(std::string_view flag) const {
    return (peers_ ? "peer-" : "") + std::string(flag);
  }
  std::string Shown(std::string_view flag) const { return values_.Shown(Name(flag)); }
  std::string Text(std::string_view flag) const { return std::string(values_.Get(Name(flag))); }
  bool Bool(std::string_view flag) const {
    return ParseBool(values_.Get(Name(flag))).value_or(false);
  }
  Status CheckPair(std::string_view certificate, std::string_view key) const {
    const bool has_certificate = !Text(certificate).empty();
    if (has_certificate == !Text(key).empty()) return OkStatus();
    return Invalid(Shown(has_certificate ? certificate : key) + " is given, and --" +
                   Name(has_certificate ? key : certificate) + " is not; they go together");
  }

 private:
  const FlagValues& values_;
  const bool peers_;
};

// The certificate that a member makes for itself. Unlike etcd's, it is also for the advertised
// hosts, so that clients can check it if the member listens on 0.0.0.0.
void UseOwnCertificate(const Config& config, int64_t years, tls::Settings* settings) {
  const bool peers = settings->peers;
  const std::string folder = config.data_dir + (peers ? "/fixtures/peer" : "/fixtures/client");
  settings->self_signed = true;
  settings->cert_file = folder + "/cert.pem";
  settings->key_file = folder + "/key.pem";
  settings->own_validity = std::chrono::hours(24 * 365 * years);
  std::vector<std::string>& hosts = settings->own_hosts;
  for (const Urls& urls : {peers ? config.listen_peer_urls : config.listen_client_urls,
                           peers ? config.advertise_peer_urls : config.advertise_client_urls}) {
    for (const membership::Url& url : urls) {
      const bool known = std::ranges::find(hosts, url.host) != hosts.end();
      if (!url.port.empty() && !known) hosts.push_back(url.host);
    }
  }
}

tls::WrongSource ReadWrongSource(const FlagValues& values) {
  for (const std::string_view flag :
       {"peer-skip-client-san-verification", "experimental-peer-skip-client-san-verification"}) {
    if (!values.Given(flag)) continue;
    const bool skip = ParseBool(values.Get(flag)).value_or(false);
    return skip ? tls::WrongSource::kAccept : tls::WrongSource::kRefuse;
  }
  return tls::WrongSource::kRefuse;
}

Result<tls::Settings> ReadNetwork(const FlagValues& values, bool peers, const Config& config) {
  const NetworkFlags flags(values, peers);
  tls::Settings settings;
  settings.peers = peers;
  if (Status s = flags.CheckPair("cert-file", "key-file"); !s.ok()) return s;
  settings.cert_file = flags.Text("cert-file");
  settings.key_file = flags.Text("key-file");
  settings.ca_file = flags.Text("trusted-ca-file");
  settings.client_cert_auth = flags.Bool("client-cert-auth");
  settings.cert_optional = !peers && flags.Bool("client-cert-optional");
  settings.crl_file = values.Get(peers ? "peer-crl-file" : "client-crl-file");
  settings.allowed_host_names =
      values.GetList(peers ? "peer-cert-allowed-hostname" : "client-cert-allowed-hostname");
  if (peers) {
    if (Status s = flags.CheckPair("client-cert-file", "client-key-file"); !s.ok()) return s;
    settings.client_cert_file = flags.Text("client-cert-file");
    settings.client_key_file = flags.Text("client-key-file");
    settings.wrong_source = ReadWrongSource(values);
    settings.allowed_common_names = values.GetList("peer-cert-allowed-cn");
    if (!settings.allowed_common_names.empty() && !settings.allowed_host_names.empty()) {
      return Invalid("--peer-cert-allowed-cn and --peer-cert-allowed-hostname exclude each other");
    }
  }
  if (flags.Bool("auto-tls") && settings.cert_file.empty()) {
    if (peers && (settings.client_cert_auth || !settings.ca_file.empty())) {
      return Invalid(
          "with --peer-auto-tls nobody can check the members' certificates; give --peer-cert-file "
          "and --peer-key-file, or leave out --peer-client-cert-auth and --peer-trusted-ca-file");
    }
    const std::optional<int64_t> years = ParseInteger(values.Get("self-signed-cert-validity"));
    if (!years || *years < 1 || *years > kMostYears) {
      return Invalid("--self-signed-cert-validity is out of range; give a number from 1 to " +
                     std::to_string(kMostYears));
    }
    UseOwnCertificate(config, *years, &settings);
  }
  return settings;
}

Status ReadVersions(const FlagValues& values, tls::Settings* settings) {
  const auto read = [&](std::string_view flag, tls::Version* to) {
    const std::string_view text = values.Get(flag);
    if (text.empty()) return OkStatus();
    const std::optional<tls::Version> version = tls::ParseVersion(text);
    if (!version) {
      return Invalid(values.Shown(flag) + "=" + Quoted(text) + ": give TLS1.2 or TLS1.3");
    }
    *to = *version;
    return OkStatus();
  };
  if (Status s = read("tls-min-version", &settings->min_version); !s.ok()) return s;
  if (Status s = read("tls-max-version", &settings->max_version); !s.ok()) return s;
  if (settings->min_version > settings->max_version) {
    return Invalid("--tls-min-version is above --tls-max-version");
  }
  settings->cipher_suites = values.GetList("cipher-suites");
  if (settings->cipher_suites.empty()) return OkStatus();
  if (settings->min_version == tls::Version::kTls13) {
    return Invalid(
        "--cipher-suites cannot restrict TLS 1.3, and --tls-min-version allows no other");
  }
  return tls::OpensslCiphers(settings->cipher_suites).status();
}

// Lists and names only restrict certificates that are shown.
void WarnOfMissingCertificates(const tls::Settings& settings, Config* config) {
  if (settings.ChecksCertificates()) return;
  const std::string flag = !settings.allowed_common_names.empty() ? "--peer-cert-allowed-cn"
                           : !settings.allowed_host_names.empty() ? settings.HostNamesFlag()
                           : !settings.crl_file.empty()           ? settings.CrlFlag()
                                                                  : "";
  if (flag.empty()) return;
  config->warnings.push_back(flag + " does not refuse clients without a certificate; give " +
                             settings.Flag("client-cert-auth") + " too");
}

}  // namespace

Status ReadTls(const FlagValues& values, Config* config) {
  tls::Settings common;
  if (Status s = ReadVersions(values, &common); !s.ok()) return s;
  for (const bool peers : {false, true}) {
    auto settings = ReadNetwork(values, peers, *config);
    if (!settings.ok()) return settings.status();
    settings->min_version = common.min_version;
    settings->max_version = common.max_version;
    settings->cipher_suites = common.cipher_suites;
    if (peers) {
      settings->protocols = {"cairn-peer"};
    } else {
      settings->protocols = {"h2", "http/1.1"};
    }
    (peers ? config->peer_tls : config->client_tls) = *std::move(settings);
  }
  const tls::Settings& peers = config->peer_tls;
  const tls::Settings& clients = config->client_tls;
  WarnOfMissingCertificates(peers, config);
  WarnOfMissingCertificates(clients, config);
  WarnOfPlainText(config->listen_peer_urls, peers, config);
  WarnOfPlainText(config->listen_client_urls, clients, config);
  for (const Status& s :
       {NeedCertificate("listen-peer-urls", config->listen_peer_urls, peers),
        NeedCertificate("listen-client-urls", config->listen_client_urls, clients),
        NeedCertificate("listen-metrics-urls", config->listen_metrics_urls, clients)}) {
    if (!s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace cairn::config
