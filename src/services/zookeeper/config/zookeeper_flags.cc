#include "src/services/zookeeper/config/zookeeper_flags.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <openssl/evp.h>

#include "src/net/tls/shared_port.h"
#include "src/services/frontend/config/flag_reader.h"

namespace cairn::config {
namespace {

constexpr std::string_view kListenFlag = "listen-zookeeper-urls";
constexpr std::string_view kAdminFlag = "listen-zookeeper-admin-urls";
constexpr std::string_view kAdvertiseFlag = "advertise-zookeeper-url";
// An entry of the log has at most 32 MiB. It also holds the client's ids, and earlier requests.
constexpr int64_t kMostFrameBytes = 31 << 20;

void ReadZooKeeperUrls(const FlagValues& values, Reader& reader, const Common& member,
                       ZooKeeperConfig& to) {
  for (const std::string& text : values.GetList(kListenFlag)) {
    auto url = ParseZooKeeperUrl(text);
    if (!url.ok()) return reader.Refuse(kListenFlag, ": " + url.status().message());
    const bool only_tls = url->tls() && !url->text.starts_with(kSharedPortScheme);
    int& port = only_tls ? to.admin.secure_port : to.admin.port;
    if (port < 0) port = std::stoi(url->port);
    AddPlace(*std::move(url), &to.listen_urls);
  }
  for (const std::string& text : values.GetList(kAdminFlag)) {
    auto url =
        text.starts_with(kSharedPortScheme) ? ParseZooKeeperUrl(text) : membership::ParseUrl(text);
    if (!url.ok()) return reader.Refuse(kAdminFlag, ": " + url.status().message());
    AddPlace(*std::move(url), &to.admin_urls);
  }
  for (const auto& [flag, urls] :
       {std::pair(kListenFlag, to.listen_urls), std::pair(kAdminFlag, to.admin_urls)}) {
    if (std::ranges::any_of(urls, &membership::Url::tls) && !member.client_tls.CanListen()) {
      reader.Refuse(flag, " asks for TLS, which needs --cert-file and --key-file");
    }
  }
  to.options.address_like_others = reader.Word(kAdvertiseFlag) == "like-others";
  if (values.Get(kAdvertiseFlag).empty() || to.options.address_like_others) return;
  to.advertise = "";
  if (reader.Word(kAdvertiseFlag) == "none") return;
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
  options.unused_container_age = reader.NotNegative("zookeeper-unused-container-age");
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

void ReadZooKeeperDigests(Reader& reader, zookeeper::Options& to) {
  constexpr std::string_view kAlgorithm = "zookeeper-digest-algorithm";
  constexpr std::string_view kSuper = "zookeeper-super-digest";
  to.super_digest = reader.Text(kSuper);
  // Java writes SHA, SHA-1 and SHA-256.
  std::string name = absl::StrReplaceAll(reader.Word(kAlgorithm), {{"sha-", "sha"}, {"/", "-"}});
  if (name == "sha") name = "sha1";
  if (name == "none") {
    to.digest_algorithm = to.super_digest = "";
    return;
  }
  const EVP_MD* const kind = EVP_get_digestbyname(name.c_str());
  if (kind == nullptr || !name.starts_with("sha") || name.starts_with("shake")) {
    return reader.RefuseValue(kAlgorithm, ": give SHA1, SHA-256, SHA3-256 or the like, or none");
  }
  to.digest_algorithm = name;
  if (to.super_digest.empty()) return;
  const size_t colon = to.super_digest.find(':');
  std::string digest;
  if (colon == std::string::npos ||
      !absl::Base64Unescape(to.super_digest.substr(colon + 1), &digest) ||
      std::ssize(digest) != EVP_MD_size(kind)) {
    reader.Refuse(kSuper,
                  " is not USER:DIGEST; this prints the digest: printf USER:PASSWORD | openssl " +
                      name + " -binary | base64 -w0");
  }
}

void ReadZooKeeperAccess(const FlagValues& values, Reader& reader, Common* member,
                         zookeeper::Options& to) {
  to.super_subject = reader.Text("zookeeper-super-subject");
  to.super_sasl_users = values.GetList("zookeeper-super-users");
  to.ensemble_names = values.GetList("zookeeper-ensemble-names");
  to.skip_acl = reader.Bool("zookeeper-skip-acl");
  if (to.skip_acl) {
    member->warnings.push_back(
        values.Shown("zookeeper-skip-acl") +
        " switches ACLs off: every ZooKeeper client of this member may read and change all nodes" +
        (to.reconfig ? ", and may add and remove members of the cluster" : ""));
  }
  const auto need_users = [&reader](std::string_view flag) {
    if (!reader.Text("zookeeper-jaas-file").empty()) return;
    reader.Refuse(flag, " needs users; give --zookeeper-jaas-file");
  };
  to.require_sasl = reader.Bool("zookeeper-require-sasl");
  if (to.require_sasl) need_users("zookeeper-require-sasl");
  constexpr std::string_view kSchemes = "zookeeper-require-schemes";
  to.required_schemes = values.GetList(kSchemes);
  for (const std::string& scheme : to.required_schemes) {
    if (scheme == "sasl") {
      need_users(kSchemes);
    } else if (scheme == "x509") {
      if (member->client_tls.ChecksCertificates()) continue;
      reader.Refuse(kSchemes, " needs the certificates of clients; give --trusted-ca-file");
    } else if (scheme != "digest" && scheme != "ip") {
      reader.RefuseValue(kSchemes, ": the schemes are digest, ip, sasl and x509");
    }
  }
}

void ReadZooKeeperAdmin(const FlagValues& values, Reader& reader, zookeeper::AdminSettings& to) {
  to.words = values.GetList("zookeeper-words");
  to.path = reader.Text("zookeeper-admin-path");
  if (!to.path.starts_with('/')) to.path.insert(0, "/");
  if (to.path.ends_with('/')) to.path.pop_back();
  to.pages_off = values.GetList("zookeeper-admin-pages-off");
  for (const std::string& page : to.pages_off) {
    if (page == "snapshot" || page == "restore") continue;
    reader.RefuseValue("zookeeper-admin-pages-off", ": give snapshot, restore or both");
  }
}

void ReadZooKeeperOptions(Reader& reader, zookeeper::Options& to) {
  to.max_connections_per_address =
      static_cast<size_t>(reader.Integer("zookeeper-max-connections-per-address", 0, INT32_MAX));
  to.max_frame_bytes =
      static_cast<size_t>(reader.Limit("zookeeper-max-frame-bytes", 64, kMostFrameBytes));
  to.server_id = reader.Integer("zookeeper-server-id", 0, INT64_MAX);
  const int64_t connections = reader.Integer("zookeeper-max-connections", 0, INT32_MAX);
  to.max_connections = connections == 0 ? SIZE_MAX : static_cast<size_t>(connections);
  const std::string reads = reader.Word("zookeeper-reads");
  to.linearizable_reads = reads == "linearizable";
  if (!to.linearizable_reads && reads != "session") {
    reader.RefuseValue("zookeeper-reads", ": give linearizable or session");
  }
  to.ttl_nodes = reader.Bool("zookeeper-ttl-nodes");
  to.enforce_quota = reader.Bool("zookeeper-enforce-quota");
  to.reconfig = reader.Bool("zookeeper-reconfig");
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
  const bool shared = scheme + "://" == kSharedPortScheme;
  const bool tls = scheme == "tls" || scheme == "https" || shared;
  const bool plain = scheme == "tcp" || scheme == "zk" || scheme == "zookeeper" || scheme == "http";
  auto url = membership::ParseUrl((tls ? "https://" : "http://") + place);
  if (!url.ok() || (!tls && !plain)) {
    return Invalid(Quoted(text) + " is not of the form HOST:PORT or tls://HOST:PORT");
  }
  url->text = std::string(shared ? kSharedPortScheme : tls ? "tls://" : "") + place;
  return url;
}

env::Address ZooKeeperAddress(const membership::Url& url) {
  env::Address address = url.ToAddress();
  if (url.text.starts_with(kSharedPortScheme)) {
    address.text.replace(0, tls::kPrefix.size(), tls::kSharedPortPrefix);
  }
  return address;
}

Result<ZooKeeperConfig> ReadZooKeeper(const FlagValues& values, TextOfFile read, Common* member) {
  ZooKeeperConfig to;
  Reader reader(values, &member->warnings);
  ReadZooKeeperUrls(values, reader, *member, to);
  ReadZooKeeperTimes(reader, to);
  ReadZooKeeperOptions(reader, to.options);
  ReadZooKeeperDigests(reader, to.options);
  ReadZooKeeperAccess(values, reader, member, to.options);
  ReadZooKeeperAdmin(values, reader, to.admin);
  to.admin.member_name = member->name;
  to.admin.data_dir = member->data_dir;
  to.admin.log_dir = member->wal_dir;
  if (!reader.status().ok()) return reader.status();
  if (Status s = ReadSaslUsers(values, read, &to); !s.ok()) return s;
  if (!to.listen_urls.empty()) return to;
  to.admin_urls.clear();
  for (const FlagSpec& flag : ZooKeeperFlags().rows) {
    if (!values.Given(flag.name) || values.Get(flag.name).empty()) continue;
    member->warnings.push_back(values.Shown(flag.name) +
                               " has no effect without --listen-zookeeper-urls");
  }
  return to;
}

}  // namespace cairn::config
