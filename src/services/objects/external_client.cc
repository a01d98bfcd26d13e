#include "src/services/objects/external_client.h"

#include <utility>

#include "src/base/log.h"
#include "src/net/tls/network.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/frontend/process_stats.h"

namespace cairn::objects {
namespace {

constexpr char kMembersName[] = "/members";  // the last known data ports, for the next start
constexpr uint64_t kMaxTokenBytes = 64 << 10;

bool IsEverywhere(const membership::Url& url) { return url.host == "0.0.0.0" || url.host == "::"; }

void ReadExternalClientTls(config::Reader& reader, tls::Settings& settings) {
  settings.peers = true;
  settings.protocols = {"cairn-data"};
  settings.cert_file = reader.Text("peer-cert-file");
  settings.key_file = reader.Text("peer-key-file");
  settings.ca_file = reader.Text("peer-trusted-ca-file");
  settings.self_signed = reader.Bool("peer-auto-tls") && settings.cert_file.empty();
  if (settings.cert_file.empty() != settings.key_file.empty())
    reader.Fail("--peer-cert-file and --peer-key-file go together");
  if (settings.self_signed && !settings.ca_file.empty())
    reader.Fail("with --peer-auto-tls nobody can check certificates; drop --peer-trusted-ca-file");
}

config::FlagKind KindOfValue(std::string_view value) {
  if (value.empty()) return config::FlagKind::kBool;
  if (value == "DIR...") return config::FlagKind::kPaths;
  if (value == "DIR" || value == "FILE") return config::FlagKind::kPath;
  if (value == "N") return config::FlagKind::kInteger;
  return value == "TIME" ? config::FlagKind::kDuration : config::FlagKind::kText;
}

Status TakeMembersAddress(env::FileSystem& files, config::FlagValues* values) {
  const std::string path(values->Get("address-from")), shown = values->Shown("address-from");
  if (path.empty() || values->Given("address")) return OkStatus();
  const Result<std::string> text = env::ReadWholeFile(files, path);
  const Result<std::string> address = text.ok() ? config::ReadAddressFrom(*text, path) : text;
  if (!address.ok())
    return Invalid(shown + ": " + address.status().message() + "; give `address` instead");
  values->given["address"] = {*address, path + ": address"};
  return OkStatus();
}

}  // namespace

frontend::FlagGroup NodeFlags() {
  return {"",
          {{"config-file", "FILE", "YAML with these flags as keys; the command line wins over it"},
           {"address", "HOST", "where others reach this machine; it then opens its usual ports"},
           {"address-from", "FILE", "take --address from the file of this machine's member"},
           {"listen-metrics-urls", "URLS", "where it answers /health and /metrics, without TLS"}},
          "As a service",
          /*lenient=*/true};
}

frontend::FlagGroup PeerTlsFlags() {
  return {
      "",
      {{"peer-cert-file", "FILE", "its certificate, for the address that it advertises"},
       {"peer-key-file", "FILE", "the private key of that certificate"},
       {"peer-trusted-ca-file", "FILE", "the CA that signed the members' certificates"},
       {"pki-dir", "DIR",
        "where `cairn join` has put these; the members then renew them. "
        "With --address, it replaces the three flags above"},
       {"peer-auto-tls", "", "use a self-signed certificate, if the members have this flag too"}},
      "If the members use TLS among themselves",
      /*lenient=*/true};
}

Status ReadAsSettings(env::FileSystem& files, const frontend::Invocation& call,
                      config::Runs process,
                      const std::function<void(config::Reader&, const config::FlagValues&)>& read) {
  std::vector<config::FlagSpec> rows;
  for (const frontend::FlagGroup& group : call.command->flags) {
    for (const frontend::Flag& flag : group.flags) {
      rows.push_back({flag.names, KindOfValue(flag.value), flag.fallback, config::FlagTopic::kOwn,
                      flag.help, /*setting=*/nullptr, /*adds_up=*/flag.value.ends_with("...")});
    }
  }
  config::FlagTable table;
  table.Add({rows});
  std::vector<std::string> words, warnings;
  words.reserve(call.flags.size());
  for (const frontend::Invocation::Given& given : call.flags) words.push_back(given.Word());
  Result<config::FlagValues> values = config::ReadFlags(table, words, {});
  if (!values.ok()) return values.status();
  if (const std::string path(values->Get("config-file")); !path.empty()) {
    const Result<std::string> text = env::ReadWholeFile(files, path);
    if (!text.ok()) return Invalid("--config-file: " + text.status().message());
    Result<config::FlagValues> file = config::ReadConfigFile(table, *text, path);
    if (!file.ok()) return file.status();
    if (!file->doubts.empty()) return Invalid(file->doubts.front());
    for (const std::string& warning : file->warnings) log::Warn(warning);
    values->given.merge(file->given);
  }
  if (Status s = TakeMembersAddress(files, &*values); !s.ok()) return s;
  if (Status s = config::FollowAddress(process, &*values); !s.ok()) return s;
  config::Reader reader(*values, &warnings);
  read(reader, *values);
  return reader.status();
}

ExternalClientFlags ReadExternalClientFlags(config::Reader& reader, const std::string& listen_flag,
                                            const std::string& advertise_flag) {
  ExternalClientFlags flags;
  flags.listen_flag = listen_flag;
  const config::Urls listen = reader.ReadOptionalUrls(listen_flag);
  const config::Urls advertise = reader.ReadOptionalUrls(advertise_flag);
  config::CheckListenUrls(listen_flag, listen, &reader);
  if (listen.size() > 1 || advertise.size() > 1)
    reader.Fail("--" + listen_flag + " and --" + advertise_flag + " each take one URL");
  if (!listen.empty()) flags.listen = listen.front();
  if (!advertise.empty()) {
    flags.advertise = advertise.front();
    if (listen.empty() || listen.front().port == "0")
      reader.Refuse(advertise_flag, " needs --" + listen_flag + " with a port");
    if (IsEverywhere(advertise.front()))
      reader.RefuseValue(advertise_flag, ": give a URL that other machines can reach");
  }
  ReadExternalClientTls(reader, flags.tls);
  flags.pki_dir = reader.Text("pki-dir");
  if (!reader.Text("address-from").empty()) flags.own_member = reader.Text("address");
  flags.metrics = reader.ReadOptionalUrls("listen-metrics-urls");
  config::CheckListenUrls("listen-metrics-urls", flags.metrics, &reader);
  if (std::ranges::any_of(flags.metrics, &membership::Url::tls))
    reader.RefuseValue("listen-metrics-urls", ": this port has no TLS; write http://");
  return flags;
}

Result<Token> ReadToken(env::FileSystem& files, const std::string& path) {
  const auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return Invalid("--token: " + file.status().message());
  const Result<std::string> text = env::ReadUpTo(**file, 0, kMaxTokenBytes);
  if (!text.ok()) return Invalid("--token: " + text.status().message());
  Result<Token> token = ParseToken(*text);
  if (token.ok()) return token;
  return Invalid("--token=" + Quoted(path) + ": " + token.status().message() +
                 "; `cairn node add NAME` makes one");
}

ExternalClient::ExternalClient(const env::Env& env, ExternalClientFlags flags, Token token,
                               std::string folder)
    : env_(env),
      flags_(std::move(flags)),
      token_(std::move(token)),
      folder_(std::move(folder)),
      secure_(token_.members.front().text.starts_with(tls::kPrefix)) {}

Status ExternalClient::Open(std::function<void(frontend::MetricsText*)> more_metrics) {
  tls::Settings settings = flags_.tls;
  if (settings.self_signed) {
    settings.cert_file = folder_ + "/tls/cert.pem";
    settings.key_file = folder_ + "/tls/key.pem";
    settings.own_hosts = {"localhost"};
    settings.own_validity = std::chrono::hours(24 * 365);
  }
  if (secure_ && !settings.CanListen()) {
    return Invalid(
        "the members use TLS; give --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, "
        "or --peer-auto-tls");
  }
  for (const auto& url : {flags_.listen, flags_.advertise}) {
    if (!url || url->tls() == secure_) continue;
    return Invalid(Quoted(url->text) + " must begin as the members' data URLs do, with " +
                   (secure_ ? "https://" : "http://"));
  }
  auto network = tls::Wrap(env_, settings);
  if (!network.ok()) return network.status();
  network_ = *std::move(network);

  const Result<std::string> known = env::ReadWholeFile(env_.files, folder_ + kMembersName);
  if (known.ok()) members_ = Trim(*known);
  for (const std::string_view address : SplitList(members_))
    token_.members.push_back({std::string(address)});
  // If this machine has moved, its member may be the only one, and is at no known address.
  const auto own = membership::ParseUrl(
      config::UrlOf(flags_.own_member, config::kMemberDataPort, secure_ ? "https" : "http"));
  if (own.ok() && std::ranges::count(token_.members, own->ToAddress()) == 0)
    token_.members.insert(token_.members.begin(), own->ToAddress());
  return flags_.metrics.empty() ? OkStatus() : ServeMetrics(std::move(more_metrics));
}

void ExternalClient::WhenCertified(std::function<void(const Status&)> begin) {
  if (flags_.pki_dir.empty()) return begin(OkStatus());
  const std::optional<membership::Url>& url = flags_.advertise ? flags_.advertise : flags_.listen;
  renewal_.emplace(env_, flags_.pki_dir, url && !IsEverywhere(*url) ? url->host : "",
                   token_.members);
  renewal_->Start(std::move(begin));
}

Status ExternalClient::ServeMetrics(std::function<void(frontend::MetricsText*)> more) {
  http::Options options;
  options.http2 = false;
  options.max_connections = 16;
  options.max_request_bytes = 4096;
  metrics_ = http::Server::Create(env_, options);
  metrics_->HandleHttp("/health", [this](const http::HttpRequest&, http::HttpCall call) {
    call.Reply(serves_ ? 200 : 503, "application/json",
               serves_ ? R"({"health":"true"})" : R"({"health":"false"})");
  });
  metrics_->HandleHttp("/metrics", [this, add = std::move(more), expiry = tls::Expiry(*network_)](
                                       const http::HttpRequest&, http::HttpCall call) mutable {
    frontend::MetricsText page;
    page.Gauge("cairn_node_connected", "Whether a member accepts this node", serves_ ? 1 : 0);
    frontend::AddCertificateMetrics(expiry.ReadValidities(), &page);
    frontend::AddProcessMetrics(&page);
    add(&page);
    call.Reply(200, "text/plain; version=0.0.4", page.Text());
  });
  for (const membership::Url& url : flags_.metrics) {
    if (const auto bound = metrics_->Listen(url.ToAddress()); !bound.ok())
      return {bound.status().code(), bound.status().message() + "; see --listen-metrics-urls"};
  }
  return OkStatus();
}

void ExternalClient::NoteMembers(const std::vector<env::Address>& addresses) {
  if (!addresses.empty()) token_.members = addresses;
  std::vector<std::string> texts;
  texts.reserve(addresses.size());
  for (const env::Address& address : addresses) texts.push_back(address.text);
  const std::string before = std::exchange(members_, Join(texts, ","));
  if (members_ == before) return;
  const Status noted = env::ReplaceFile(env_.files, folder_ + kMembersName, members_ + "\n");
  if (!noted.ok()) log::Warn("cannot note the members for the next start", {{"error", noted}});
}

Result<env::Address> ExternalClient::Listen(DataNode& server, const std::string& own_host) const {
  const std::string own =
      std::string(secure_ ? tls::kPrefix : "") + (own_host.empty() ? "127.0.0.1" : own_host) + ":";
  Result<env::Address> bound =
      server.Listen(flags_.listen ? flags_.listen->ToAddress() : env::Address{own + "0"});
  if (!bound.ok())
    return Status(bound.status().code(),
                  bound.status().message() + "; see --" + flags_.listen_flag);
  if (flags_.advertise) return flags_.advertise->ToAddress();
  if (!flags_.listen || !IsEverywhere(*flags_.listen)) return bound;
  return env::Address{own + bound->text.substr(bound->text.rfind(':') + 1)};
}

Status ExternalClient::Judge(const Status& link, bool joined) {
  serves_ = joined && link.ok();
  // Its CAs may have been replaced while it was switched off.
  if (renewal_ && !renewal_->settled()) return OkStatus();
  const StatusCode code = link.code();
  if (!joined && (code == StatusCode::kUnauthenticated || code == StatusCode::kAlreadyExists))
    return {code, link.message() + ". Make a new token with `cairn " +
                      (renewal_ ? "invite`" : "node add`")};
  const bool lasts = !std::exchange(had_member_, link.ok()) && !link.ok();
  if (lasts && waiting_.Allow(env_.executor.Now()))
    log::Warn("waiting for the cluster", {{"error", link.message()}});
  return OkStatus();
}

}  // namespace cairn::objects
