#include "src/services/etcd/config/etcd_flags.h"

#include <algorithm>
#include <set>
#include <span>

#include "src/cluster/placement/store_map.h"
#include "src/services/etcd/config/login_flags.h"
#include "src/services/frontend/config/address.h"
#include "src/services/frontend/config/flag_reader.h"

namespace cairn::config {
namespace {

void ReadStoreUrls(const FlagValues& values, Reader* reader, Common* member, EtcdConfig* config) {
  constexpr std::string_view kFlag = "listen-store";
  Urls taken = member->listen_client_urls;
  for (const std::string_view entry : SplitList(values.Get(kFlag))) {
    const size_t equals = entry.find('=');
    if (equals == std::string_view::npos)
      return reader->Refuse(kFlag,
                            ": " + Quoted(entry) + " is not of the form name=http://host:port");
    const std::string name(Trim(entry.substr(0, equals)));
    const auto url = membership::ParseUrl(entry.substr(equals + 1));
    const Status wrong = url.ok() ? placement::CheckName(name) : url.status();
    if (!wrong.ok()) return reader->Refuse(kFlag, ": " + wrong.message());
    if (url->port != "0" && Has(taken, *url))
      return reader->Refuse(
          kFlag, ": " + Quoted(url->text) + " serves another store too; each needs its own");
    CheckListenUrls(kFlag, {*url}, reader);
    taken.push_back(*url);
    config->listen_stores.push_back({name, *url});
  }
  const auto stores = std::span(taken).last(config->listen_stores.size());
  WarnOfPlainText(stores, member->client_tls, member);
  const Status secure = NeedCertificate(kFlag, stores, member->client_tls);
  if (!secure.ok()) reader->Fail(secure.message());
}

void ReadStoreDomain(Reader* reader, const Common& member, EtcdConfig* config) {
  std::string& domain = config->store_domain = reader->Word("store-domain");
  if (domain.empty()) return;
  // As people know it from certificates and from DNS.
  domain.erase(0, domain.find_first_not_of("*."));
  if (domain.ends_with('.')) domain.pop_back();
  if (domain.empty() ||
      domain.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) {
    return reader->RefuseValue("store-domain",
                               ": give a domain such as etcd.example, without scheme and port");
  }
  for (const membership::Url& url : member.advertise_client_urls) {
    if (!absl::AsciiStrToLower(url.host).ends_with("." + domain)) continue;
    reader->RefuseValue("store-domain",
                        " would make this member's host " + Quoted(url.host) +
                            " the name of a store; give the stores a domain of their own");
  }
}

// The flag has had two names. 0 means the default, and values below etcd's minimum are raised to
// it.
env::Duration ReadWatchProgress(Reader* reader) {
  constexpr env::Duration kDefault = std::chrono::minutes(10);
  constexpr env::Duration kShortest = env::milliseconds(100);
  env::Duration interval = reader->NotNegative("watch-progress-notify-interval");
  if (interval == kDefault) {
    interval = reader->NotNegative("experimental-watch-progress-notify-interval");
  }
  if (interval == env::Duration(0)) interval = kDefault;
  return std::max(interval, kShortest);
}

etcd::Limits ReadEtcdLimits(Reader* reader, const Common& member) {
  // An entry, with its tag, may take at most half a segment of the log (32 MiB). Half of that
  // leaves room.
  constexpr int64_t kMostRequestBytes = 16 << 20;
  etcd::Limits limits;
  limits.watch_progress_interval = ReadWatchProgress(reader);
  limits.serializable_max_staleness = reader->NotNegative("serializable-max-staleness");
  if (limits.serializable_max_staleness != env::Duration(0) &&
      limits.serializable_max_staleness < member.heartbeat_interval) {
    reader->Refuse("serializable-max-staleness",
                   " is too short: give 0 or at least the " +
                       std::to_string(member.heartbeat_interval / env::milliseconds(1)) +
                       " ms of --heartbeat-interval");
  }
  limits.max_txn_ops = static_cast<uint64_t>(reader->Limit("max-txn-ops", 1, 1'000'000));
  limits.max_request_bytes =
      static_cast<uint64_t>(reader->Limit("max-request-bytes", 1, kMostRequestBytes));
  limits.election_timeout = member.election_timeout;
  limits.request_timeout = etcd::Limits::RequestTimeout(member.election_timeout);
  limits.min_lease_ttl =
      etcd::Limits::MinLeaseTtl(member.heartbeat_interval, member.election_timeout);
  if (member.quota_backend_bytes != 0) limits.quota_backend_bytes = member.quota_backend_bytes;
  return limits;
}

bool IsForAllHosts(const membership::Url& url) { return url.host == "0.0.0.0" || url.host == "::"; }

std::string UrlLike(const membership::Url& like, const std::string& host) {
  return UrlOf(host, like.port, like.tls() ? "https" : "http");
}

}  // namespace

Result<EtcdConfig> ReadEtcd(const FlagValues& values, Common* member) {
  EtcdConfig config;
  Reader reader(values, &member->warnings);
  ReadStoreUrls(values, &reader, member, &config);
  ReadStoreDomain(&reader, *member, &config);
  config.limits = ReadEtcdLimits(&reader, *member);
  config.json_gateway = reader.Bool("enable-grpc-gateway");
  if (!reader.status().ok()) return reader.status();
  if (Status s = ReadLogin(values, &config.login, &member->warnings); !s.ok()) return s;
  return config;
}

Result<Urls> ListenUrlsOf(const EtcdConfig& config, const Common& member, const std::string& store,
                          uint16_t port) {
  if (std::ranges::count(config.listen_stores, store, &StoreUrl::store) > 0) return Urls();
  const bool tls = std::ranges::count(member.listen_client_urls, membership::Scheme::kHttps,
                                      &membership::Url::scheme) > 0;
  Urls urls;
  for (membership::Url url : member.listen_client_urls) {
    if (url.port.empty() || url.tls() != tls) continue;
    url.port = std::to_string(port);
    url.text = UrlLike(url, url.host);
    if (IsForAllHosts(url)) return Urls{url};
    const auto is_same = [&url](const membership::Url& other) {
      return membership::SamePlaces({url.text}, {other.text}, nullptr);
    };
    if (std::ranges::none_of(urls, is_same)) urls.push_back(url);
  }
  if (!urls.empty()) return urls;
  return Status(StatusCode::kFailedPrecondition, "its --listen-client-urls are all Unix sockets");
}

std::vector<std::string> ClientUrlsOf(const EtcdConfig& config, const Common& member,
                                      const std::string& store, uint16_t open_port) {
  std::set<std::string> urls;
  const auto add = [&urls](const membership::Url& like, const std::string& host) {
    urls.insert(UrlLike(like, host));
  };
  const Result<Urls> own = open_port != 0 ? ListenUrlsOf(config, member, store, open_port) : Urls();
  if (own.ok() && !own->empty()) {
    for (const membership::Url& url : member.advertise_client_urls) {
      if (!url.port.empty() && url.tls() == own->front().tls()) add(own->front(), url.host);
    }
  }
  for (const StoreUrl& listen : config.listen_stores) {
    if (listen.store != store) continue;
    if (!IsForAllHosts(listen.url)) {
      urls.insert(listen.url.text);
      continue;
    }
    for (const membership::Url& url : member.advertise_client_urls) {
      if (!url.port.empty()) add(listen.url, url.host);
    }
  }
  if (urls.empty() && !config.store_domain.empty()) {
    for (const membership::Url& url : member.advertise_client_urls) {
      if (!url.port.empty()) add(url, store + "." + config.store_domain);
    }
  }
  return {urls.begin(), urls.end()};
}

}  // namespace cairn::config
