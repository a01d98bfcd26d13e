#include "src/services/zookeeper/wiring/service.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/monitor/risks.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/cluster/monitor/words.h"
#include "src/net/http/server.h"
#include "src/services/console/calls.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/frontend/quota.h"
#include "src/services/zookeeper/admin/admin_server.h"
#include "src/services/zookeeper/config/zoo_cfg.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/tree/reader.h"
#include "src/services/zookeeper/wiring/hosted_front_end.h"

namespace cairn::zookeeper {
namespace {

std::vector<std::string> AclAsJson(std::string_view stored) {
  std::string shown;
  JuteWriter writer(&shown);
  ShowAcl(stored, /*administrator=*/false, writer);
  std::vector<std::string> entries;
  JuteReader reader(shown);
  for (size_t n = reader.Count(); n > 0; --n) {
    const AclEntry entry = ReadAclEntry(reader);
    JsonObject row;
    row.Text("scheme", entry.scheme).Text("id", entry.id).Number("may", entry.permissions);
    entries.push_back(row.End());
  }
  return entries;
}

Status AddPageOfChildren(mvcc::Store& store, const console::ConsoleRequest& request,
                         JsonObject* to) {
  constexpr size_t kPage = 200, kMostBytes = 256 << 10;
  const KeySpan all = ChildKeys(request.Get("key"));
  const std::string from = all.from + request.Get("after") + '\0';
  const auto scan = store.Scan({.keys = {from, all.to}, .keys_only = true});
  if (!scan.ok()) return scan.status();
  std::vector<std::string> names;
  Result<bool> more = true;
  while (names.empty() && more.ok() && *more) {
    more = (*scan)->Step(kPage, kMostBytes, [&](const mvcc::KeyValue& child) {
      names.push_back(Quoted(child.key.substr(all.from.size())));
    });
  }
  if (more.ok()) to->List("children", names).Bool("more", *more);
  return more.status();
}

// The console keeps no password, so it has no identity that an ACL could name.
Result<std::string> NodeAsJson(bool skip_acl, const console::ConsoleRequest& request,
                               member::StoreCopy& group) {
  const Rights& rights = static_cast<Machine&>(group.kind_applier()).rights();
  const Caller caller{.super = skip_acl, .user = request.user};
  const std::string path = request.Get("key");
  if (!IsValidPath(path)) return Invalid(Quoted(path) + " is not the path of a node");
  if (!rights.closed() && !request.root)
    return console::NoRight("see this: until `cairn user close`, only root has");
  if (!rights.MayRead(caller, path)) return console::NoRight("read this node");
  JsonObject json;
  Reader reader(group.store());
  Node node;
  bool permitted = false;
  const Reader::Found found = reader.Read(path, {}, &node, [&](const NodeRecord& record) {
    permitted = Permits(record.acl, caller, kMayRead);
    json.Bytes("data", record.data.value_or("")).List("acl", AclAsJson(record.acl));
  });
  if (found == Reader::Found::kFailed) return reader.failure();
  if (found != Reader::Found::kYes) return Status(StatusCode::kNotFound, "there is no such node");
  if (!permitted) return console::NoRight("read this node here: its ACL lacks world:anyone");
  json.Number("created_ms", node.ctime).Number("changed_ms", node.mtime);
  json.Number("version", node.version).Number("child_count", node.counters.children);
  if (node.owner != 0) json.Text("session", log::Hex(static_cast<uint64_t>(node.owner)));
  if (node.swept) json.Number("ttl_ms", node.ttl_ms);
  if (Status s = AddPageOfChildren(group.store(), request, &json); !s.ok()) return s;
  return json.End();
}

// The console's call for ZooKeeper's nodes.
void AddNodeCalls(bool skip_acl, console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kNodes{"nodes", "key after", console::Level::kRead,
                                        audit::Kind::kAccess};
  calls.Add(kNodes, [&host = calls.host, skip_acl](const console::ConsoleRequest& request) {
    return console::ReadStore(host, std::string(kStoreName), kStoreName, request.deadline,
                              std::bind_front(NodeAsJson, skip_acl, request));
  });
}

using config::ZooKeeperConfig;

// Whether it takes clients without a login or a certificate.
bool IsOpen(const ZooKeeperConfig& settings, const tls::Settings& client_tls) {
  // Anybody can get an id of the other schemes.
  const auto is_proof = [](const std::string& id) { return id == "sasl" || id == "x509"; };
  const std::vector<std::string>& schemes = settings.options.required_schemes;
  if (settings.options.require_sasl || (!schemes.empty() && std::ranges::all_of(schemes, is_proof)))
    return false;
  return std::ranges::any_of(settings.listen_urls, [&](const membership::Url& url) {
    if (url.port.empty()) return false;  // the permissions of its file protect a Unix socket
    const bool only_tls = url.tls() && !url.text.starts_with(config::kSharedPortScheme);
    return !only_tls || !client_tls.AsksForCertificates();
  });
}

// The front end, its four-letter words and its admin pages.
class Ports final : public frontend::Running {
 public:
  Status Open(const ZooKeeperConfig& settings, const frontend::Process& process);

  void Stop(env::Duration grace, env::Task done) override {
    front_end_->Shutdown(grace, std::move(done));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    const FrontEnd::Load load = front_end_->load();
    monitor::AddRow({.service = "ZooKeeper",
                     .requests = load.answered + load.failed,
                     .failed = load.failed,
                     .time = load.total_latency,
                     .own = {{"connections", load.connections}},
                     .shared = {{"sessions", load.sessions}}},
                    vitals);
    vitals->set_zookeeper_open(open_ && !host_->users().closed());
  }
  void AddConsoleCalls(console::ConsoleCalls& calls) override {
    AddNodeCalls(admin_.options.skip_acl, calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override {
    const FrontEnd::Load load = front_end_->load();
    page->Counter("cairn_zookeeper_requests_total", "Requests that were answered, except pings",
                  static_cast<double>(load.answered));
    page->Gauge("cairn_zookeeper_connections", "Connections of ZooKeeper's clients to this member",
                static_cast<double>(load.connections));
    page->Gauge("cairn_zookeeper_sessions", "Sessions in the whole cluster",
                static_cast<double>(load.sessions));
  }

 private:
  Status ServePages(const ZooKeeperConfig& settings, const frontend::Process& process,
                    size_t connections);

  member::HostView* host_ = nullptr;
  bool open_ = false;
  Admin admin_;
  std::unique_ptr<HostedFrontEnd> front_end_;
  std::unique_ptr<AdminServer> pages_;  // null without --listen-zookeeper-admin-urls
};

Status Ports::Open(const ZooKeeperConfig& settings, const frontend::Process& process) {
  constexpr size_t kMostPageConnections = 32;
  const frontend::Budget& budget = process.budget;
  const size_t for_pages =
      settings.admin_urls.empty() ? 0 : std::min(kMostPageConnections, budget.connections / 2);
  member::HostView& host = process.host;
  host_ = &host;
  open_ = IsOpen(settings, process.config.client_tls);
  admin_ = {settings.admin, settings.options, [&host] { return host.log_stats().retained_bytes; }};
  admin_.snapshot_sent = [&host, sent = process.backup_sent] {
    if (const placement::StoreRecord* tree = host.stores().Find(kStoreName)) sent(tree->group);
  };
  Options& limits = admin_.options;
  limits.max_connections = std::min(limits.max_connections, budget.connections - for_pages);
  // A client with the largest requests and replies must fit.
  limits.memory_bytes = std::max(budget.client_bytes, 8 * limits.max_frame_bytes);
  limits.meter = &process.meter;
  limits.memory = budget.pool->Add("zookeeper", limits.memory_bytes);

  const int64_t quota = process.config.quota_backend_bytes;
  HostedFrontEndOptions options{
      .self = process.self,
      .options = admin_.options,
      .advertise = settings.advertise,
      .words = [this](std::string_view word,
                      Facts& facts) { return AnswerWord(word, admin_, facts); },
      .quota_bytes = quota != 0 ? quota : frontend::kDefaultQuotaBytes,
      .login_for = process.login_for};
  for (const membership::Url& url : settings.listen_urls) {
    options.listen.push_back(config::ZooKeeperAddress(url));
  }
  auto front_end = HostedFrontEnd::Make(process.env, host, std::move(options));
  if (!front_end.ok()) return front_end.status();
  front_end_ = *std::move(front_end);
  return settings.admin_urls.empty() ? OkStatus() : ServePages(settings, process, for_pages);
}

Status Ports::ServePages(const ZooKeeperConfig& settings, const frontend::Process& process,
                         size_t connections) {
  http::Options options = process.http;
  options.max_connections = connections;
  pages_ = AdminServer::Create(process.env, options, admin_, front_end_->facts());
  for (const membership::Url& url : settings.admin_urls) {
    const auto bound = pages_->Listen(config::ZooKeeperAddress(url));
    if (!bound.ok()) return bound.status();
    log::Info("serving ZooKeeper's admin pages", {{"address", bound->text}});
  }
  return OkStatus();
}

void WarnOfOpenPorts(const cairnpb::Report& report, monitor::Risks* risks) {
  std::vector<std::string> open;
  for (const cairnpb::Member& member : report.members()) {
    if (member.zookeeper_open()) open.push_back(member.name());
  }
  if (open.empty() || !monitor::HasUsers(report)) return;
  risks->push_back({"ZooKeeper's port is open to everybody",
                    "ZooKeeper",
                    {cairnpb::Problem::NOTE, "zookeeper_open",
                     "ZooKeeper's port is open to everybody on " + monitor::Listed(open) +
                         ". The cluster's users do not apply there.",
                     "Run `cairn user close`. Or give --zookeeper-jaas-file and "
                     "--zookeeper-require-sasl, or serve it only "
                     "with TLS and --client-cert-auth.",
                     "docs/using/zookeeper.md#permissions"}});
}

Result<frontend::Setup> Configure(const config::FlagValues& values, config::TextOfFile read,
                                  config::Common* member) {
  const auto checked = config::ReadZooKeeper(values, read, member);
  if (!checked.ok()) return checked.status();
  frontend::Setup setup{.largest_request = checked->options.max_frame_bytes,
                        .add_store_kinds = AddStoreKind,
                        .add_risks = WarnOfOpenPorts,
                        .home = kStoreName};
  if (checked->listen_urls.empty()) return setup;
  setup.weight = 1;
  setup.start =
      [settings = *checked](
          const frontend::Process& process) -> Result<std::unique_ptr<frontend::Running>> {
    auto ports = std::make_unique<Ports>();
    if (Status s = ports->Open(settings, process); !s.ok()) return s;
    return std::unique_ptr<frontend::Running>(std::move(ports));
  };
  return setup;
}

}  // namespace

frontend::Service AsService() {
  return {
      .flags = config::ZooKeeperFlags(), .add_files = config::AddZooCfg, .configure = Configure};
}

}  // namespace cairn::zookeeper
