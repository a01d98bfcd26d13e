#include "src/config/zookeeper_flags.h"

#include <absl/strings/escaping.h>

#include "src/config/config.h"
#include "src/config/flag_reader.h"

namespace cairn::config {
namespace {

constexpr std::string_view kListenFlag = "listen-zookeeper-urls";
constexpr std::string_view kAdminFlag = "listen-zookeeper-admin-urls";
constexpr std::string_view kAdvertiseFlag = "advertise-zookeeper-url";

void ReadZooKeeperUrls(const FlagValues& values, Reader& reader, Config* config) {
  ZooKeeperConfig& to = config->zookeeper;
  for (const std::string& text : values.GetList(kListenFlag)) {
    auto url = ParseZooKeeperUrl(text);
    if (!url.ok()) return reader.Refuse(kListenFlag, ": " + url.status().message());
    int& port = url->tls() ? to.admin.secure_port : to.admin.port;
    if (port < 0) port = std::stoi(url->port);
    AddPlace(*std::move(url), &to.listen_urls);
  }
  to.admin_urls = reader.ReadOptionalUrls(kAdminFlag);
  for (const auto& [flag, urls] :
       {std::pair(kListenFlag, to.listen_urls), std::pair(kAdminFlag, to.admin_urls)}) {
    if (std::ranges::any_of(urls, &membership::Url::tls) && !config->client_tls.CanListen()) {
      reader.Refuse(flag, " asks for TLS, which needs --cert-file and --key-file");
    }
  }
  if (values.Get(kAdvertiseFlag).empty()) return;
  const auto url = ParseZooKeeperUrl(values.Get(kAdvertiseFlag));
  if (!url.ok()) return reader.Refuse(kAdvertiseFlag, ": " + url.status().message());
  to.advertise = url->text.substr(url->text.rfind('/') + 1);
}

void ReadZooKeeperTimes(Reader& reader, ZooKeeperConfig& to) {
  // The protocol has 32 bits for milliseconds.
  constexpr env::Duration kLongest = env::milliseconds(INT32_MAX);
  const auto time = [&](std::string_view flag, env::Duration for_zero) {
    env::Duration value = reader.NotNegative(flag);
    if (value == env::Duration(0)) value = for_zero;
    if (value < env::milliseconds(1)) reader.RefuseValue(flag, " is too short; give 1ms at least");
    return std::min(value, kLongest);
  };
  zookeeper::Options& options = to.options;
  to.admin.tick = time("zookeeper-tick-time", {});
  options.sweep_interval = time("zookeeper-sweep-interval", {});
  options.min_session_timeout = time("zookeeper-min-session-timeout", 2 * to.admin.tick);
  options.max_session_timeout = time("zookeeper-max-session-timeout", 20 * to.admin.tick);
  if (options.min_session_timeout <= options.max_session_timeout) return;
  const auto text = [](env::Duration d) {
    return std::to_string(d / env::milliseconds(1)) + " ms";
  };
  reader.Refuse("zookeeper-min-session-timeout",
                " is " + text(options.min_session_timeout) + ", which is above the maximum of " +
                    text(options.max_session_timeout) + "; change one of them");
}

bool IsDigestId(const std::string& id) {
  constexpr size_t kSha1Bytes = 20;
  const size_t colon = id.find(':');
  std::string digest;
  return colon != std::string::npos && absl::Base64Unescape(id.substr(colon + 1), &digest) &&
         digest.size() == kSha1Bytes;
}

void ReadZooKeeperOptions(Reader& reader, zookeeper::Options& to) {
  to.max_connections_per_address =
      static_cast<size_t>(reader.Integer("zookeeper-max-connections-per-address", 0, INT32_MAX));
  to.max_frame_bytes = static_cast<size_t>(reader.Limit("zookeeper-max-frame-bytes", 64, 16 << 20));
  to.server_id = reader.Integer("zookeeper-server-id", 0, INT32_MAX);
  const std::string reads = reader.Word("zookeeper-reads");
  to.linearizable_reads = reads == "linearizable";
  if (!to.linearizable_reads && reads != "session") {
    reader.RefuseValue("zookeeper-reads", ": give linearizable or session");
  }
  to.ttl_nodes = reader.Bool("zookeeper-ttl-nodes");
  to.enforce_quota = reader.Bool("zookeeper-enforce-quota");
  to.reconfig = reader.Bool("zookeeper-reconfig");
  to.super_digest = reader.Text("zookeeper-super-digest");
  if (!to.super_digest.empty() && !IsDigestId(to.super_digest)) {
    reader.Refuse("zookeeper-super-digest",
                  " is not USER:DIGEST; this prints the digest: "
                  "printf USER:PASSWORD | openssl sha1 -binary | base64");
  }
  to.require_sasl = reader.Bool("zookeeper-require-sasl");
  if (to.require_sasl && reader.Text("zookeeper-jaas-file").empty()) {
    reader.Refuse("zookeeper-require-sasl", " needs users; give --zookeeper-jaas-file");
  }
}

}  // namespace

Result<membership::Url> ParseZooKeeperUrl(std::string_view text) {
  std::string scheme = "tcp", place(Trim(text));
  if (const size_t end = place.find("://"); end != std::string::npos) {
    scheme = absl::AsciiStrToLower(place.substr(0, end));
    place.erase(0, end + 3);
  }
  if (place.ends_with('/')) place.pop_back();
  if (ParsePadded(place)) place = ":" + place;
  if (place.starts_with(':')) place = "0.0.0.0" + place;
  if (place.find(':') == std::string::npos || place.ends_with(']')) place += ":2181";
  const bool tls = scheme == "tls" || scheme == "https";
  const bool plain = scheme == "tcp" || scheme == "zk" || scheme == "zookeeper" || scheme == "http";
  auto url = membership::ParseUrl((tls ? "https://" : "http://") + place);
  if (!url.ok() || (!tls && !plain)) {
    return Invalid(Quoted(text) + " is not of the form HOST:PORT or tls://HOST:PORT");
  }
  url->text = (tls ? "tls://" : "") + place;
  return url;
}

Status ReadZooKeeper(const FlagValues& values, Config* config) {
  ZooKeeperConfig& to = config->zookeeper;
  Reader reader(values, &config->warnings);
  ReadZooKeeperUrls(values, reader, config);
  ReadZooKeeperTimes(reader, to);
  ReadZooKeeperOptions(reader, to.options);
  to.admin.words = values.GetList("zookeeper-words");
  to.admin.member_name = config->name;
  to.admin.data_dir = config->data_dir;
  to.admin.log_dir = config->wal_dir;
  if (!to.listen_urls.empty()) return reader.status();
  to.admin_urls.clear();
  for (const auto& [flag, setting] : values.given) {
    if (FindFlag(flag)->topic != FlagTopic::kZooKeeper || setting.value.empty()) continue;
    config->warnings.push_back(setting.shown + " has no effect without --listen-zookeeper-urls");
  }
  return reader.status();
}

}  // namespace cairn::config
